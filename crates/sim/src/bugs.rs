//! `sim --bugs`: puts bugs into the core, one at a time, and tells after how many seeds a checker finds each.

#[cfg(not(feature = "seeded-bugs"))]
use crate::Found;
use crate::Sim;

/// A seeded bug, and what found it.
pub type Bitten = (&'static str, Option<Bite>);

/// How a seeded bug was found.
#[derive(Debug, Clone, Copy)]
pub struct Bite {
    /// The first seed that found it.
    pub seed: u64,
    /// Whose invariant was broken there.
    pub checker: &'static str,
    /// So many faults and operators' actions are left of a seed when it is shrunk: the fewest of those that found it.
    pub faults: usize,
    /// So many seeds that found it were looked at.
    pub finders: u64,
}

/// So many of all bugs must need three faults or more: those that any single fault finds say nothing of interleavings.
pub const INTERLEAVED_MIN: usize = 10;

/// How many of them do.
pub fn interleaved(all: &[Bitten]) -> usize {
    let found = all.iter().filter_map(|(_, bite)| *bite);
    found.filter(|bite| bite.faults >= 3).count()
}

/// As `--json` has them; the search began with the seed `first`.
pub fn json(all: &[Bitten], first: u64) -> serde_json::Value {
    let one = |(name, found): &Bitten| {
        serde_json::json!({
            "name": name,
            "found_after": found.map(|bite| bite.seed - first + 1),
            "by": found.map(|bite| bite.checker),
            "faults": found.map(|bite| bite.faults),
            "finders": found.map(|bite| bite.finders),
        })
    };
    all.iter().map(one).collect()
}

#[cfg(not(feature = "seeded-bugs"))]
impl Sim {
    pub fn find_bugs(&self, _: &std::sync::Mutex<Found>) -> Vec<Bitten> {
        eprintln!("this simulator was built without the feature seeded-bugs");
        Vec::new()
    }
}

#[cfg(feature = "seeded-bugs")]
mod search {
    use std::sync::Mutex;
    use std::sync::atomic::{AtomicU64, Ordering};
    use std::time::Instant;

    use quorate_core::base::seeded;
    use quorate_sim::brain::Production;
    use quorate_sim::scenario::Scenario;
    use quorate_sim::shrink::shrink;
    use quorate_sim::trace::Trace;
    use quorate_sim::world::run;

    use super::{Bite, Bitten, Sim};
    use crate::Found;

    impl Bite {
        fn with(self, earlier: Option<Self>) -> Self {
            let Some(earlier) = earlier else { return self };
            let first = if earlier.seed < self.seed {
                earlier
            } else {
                self
            };
            Self {
                faults: earlier.faults.min(self.faults),
                finders: earlier.finders + self.finders,
                ..first
            }
        }
    }

    impl Sim {
        /// Puts each bug into the core and looks after how many seeds a checker finds it.
        ///
        /// Each seed runs without any bug first: only those whose places it came by can change anything in it. Those runs count
        /// in `plain` like any other.
        pub fn find_bugs(&self, plain: &Mutex<Found>) -> Vec<Bitten> {
            let wanted: Vec<_> = seeded::ALL
                .iter()
                .copied()
                .filter(|(name, _)| self.bug.is_empty() || self.bug.iter().any(|only| only == name))
                .collect();
            let begun = Instant::now();
            // `--seeds` says where to begin.
            let first = self.seeds.0;
            let end = first + self.bug_seeds;
            let next = AtomicU64::new(first);
            let found = Mutex::new(vec![None::<Bite>; wanted.len()]);
            let is_open = |place: usize, seed: u64| {
                let found = found.lock().expect("no thread panics while it holds it");
                found[place].is_none_or(|bite| seed < bite.seed || bite.finders < self.finders)
            };
            let play = |seed| {
                run(
                    &Scenario::draw(seed, self.shapes(seed)),
                    &Production,
                    Trace::default(),
                )
            };
            std::thread::scope(|scope| {
                for _ in 0..self.jobs() {
                    scope.spawn(|| {
                    loop {
                        let seed = next.fetch_add(1, Ordering::Relaxed);
                        let places = 0..wanted.len();
                        let open: Vec<usize> = places.filter(|p| is_open(*p, seed)).collect();
                        if seed >= end || open.is_empty() || self.is_late(begun) {
                            return;
                        }
                        if !self.is_wanted(&Scenario::draw(seed, self.shapes(seed))) {
                            continue;
                        }
                        seeded::choose(None);
                        let outcome = play(seed);
                        let is_violated = outcome.violation.is_some();
                        if seed >= self.seeds.1 || self.fresh.is_some() {
                            let plain = plain.lock();
                            plain.expect("no thread panics while it holds it").add(seed, outcome);
                        }
                        if is_violated {
                            continue;
                        }
                        let asked = |place: &usize| seeded::was_asked(wanted[*place].1);
                        let asked: Vec<usize> = open.into_iter().filter(asked).collect();
                        for place in asked {
                            let (name, bug) = wanted[place];
                            seeded::choose(Some(bug));
                            let Some((violation, _)) = play(seed).violation else {
                                continue;
                            };
                            let checker = violation.checker;
                            let whole = Scenario::draw(seed, self.shapes(seed));
                            let (smaller, _) =
                                shrink(&whole, &Production, checker, crate::SHRINK_RUNS_MAX);
                            let faults = smaller.steps.len();
                            // Each is told as soon as it is known: all of them take an hour.
                            eprintln!(
                                "bug {name}: found after {} seeds by {checker}, {faults} faults are enough: {}",
                                seed - first + 1,
                                violation.what
                            );
                            let bite = Bite {
                                seed,
                                checker,
                                faults,
                                finders: 1,
                            };
                            let mut found =
                                found.lock().expect("no thread panics while it holds it");
                            found[place] = Some(bite.with(found[place]));
                        }
                    }
                });
                }
            });
            let ran = next.into_inner().min(end) - first;
            let found = found
                .into_inner()
                .expect("no thread panics while it holds it");
            let all: Vec<Bitten> = wanted.iter().map(|(name, _)| *name).zip(found).collect();
            if !self.json {
                print(&all, first, ran);
            }
            all
        }
    }

    /// The seeded bugs as a table: the documentation has it.
    fn print(all: &[Bitten], first: u64, ran: u64) {
        println!("| bug | found after | by | faults needed |\n|---|---|---|---|");
        for (name, bite) in all {
            match bite {
                Some(bite) => println!(
                    "| {name} | {} | {} | {} |",
                    bite.seed - first + 1,
                    bite.checker,
                    bite.faults
                ),
                None => println!("| {name} | NOT in {ran} | | |"),
            }
        }
        println!(
            "{} of them need three faults or more.",
            super::interleaved(all)
        );
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scripts_read_after_how_many_seeds_each_was_found() {
        let bite = Bite {
            seed: 14,
            checker: "once",
            faults: 3,
            finders: 1,
        };
        let all = [("runs-twice", Some(bite)), ("no-sync", None)];
        let told = json(&all, 10);
        assert_eq!(told[0]["name"], "runs-twice");
        assert_eq!(told[0]["found_after"], 5);
        assert!(told[1]["found_after"].is_null());
        assert_eq!(interleaved(&all), 1);
    }
}
