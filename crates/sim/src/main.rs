//! `cargo xtask sim`: runs seeds of the simulator, replays one, shrinks what fails.
//!
//! The shell around the simulator: it alone reads a clock and prints.
#![allow(
    clippy::disallowed_methods,
    reason = "the time that runs take is told here, outside the simulated world"
)]

mod bugs;
mod figures;

use std::collections::BTreeMap;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Mutex, mpsc};
use std::time::{Duration, Instant, SystemTime};

use bugs::Bitten;
use clap::{Parser, Subcommand};
use quorate_core::base::seeded;
use quorate_sim::brain::Production;
use quorate_sim::checkers::Violation;
use quorate_sim::overheard;
use quorate_sim::scenario::{Scenario, Shapes, rate_names, shares};
use quorate_sim::shrink::shrink;
use quorate_sim::time::{SECOND, Time, show};
use quorate_sim::trace::Trace;
use quorate_sim::world::{Outcome, run};

/// Runs that shrinking one seed may take.
const SHRINK_RUNS_MAX: u32 = 150;

/// The time that one seed may take; they take milliseconds, but on a busy machine this process may have to wait.
const SEED_MAX: Duration = Duration::from_secs(600);

/// Violations after which a run of seeds ends.
const VIOLATIONS_MAX: usize = 20;

/// Columns of a line of the help.
const LINE: usize = 100;

/// Whole clusters under deterministic simulation.
#[derive(Debug, Parser)]
#[command(name = "sim", bin_name = "cargo xtask sim", after_help = rates())]
struct Sim {
    #[command(subcommand)]
    task: Option<Task>,
    /// Seeds to run: `A..B`, `B` not included.
    #[arg(long, default_value = "0..1000", value_parser = seeds, global = true)]
    seeds: (u64, u64),
    /// Run so many seeds that nobody ran before; the first is printed, so that each can be replayed.
    #[arg(long, conflicts_with = "seeds", value_parser = clap::value_parser!(u64).range(1..))]
    fresh: Option<u64>,
    /// Fail only for two owners, two histories or a lost change; what else is found is printed.
    #[arg(long)]
    grave: bool,
    /// Stop after so many minutes.
    #[arg(long, value_parser = clap::value_parser!(u64).range(1..))]
    minutes: Option<u64>,
    /// Only clusters of so many machines: `2`, or `2..6`, 6 not included.
    #[arg(long, global = true, value_parser = sizes)]
    nodes: Option<(u64, u64)>,
    /// Only those of the seeds of whose line in `draws` this text is a part, to search where something has changed. Given several times: all of them.
    #[arg(long, value_name = "TEXT")]
    with: Vec<String>,
    /// Print the result as JSON.
    #[arg(long)]
    json: bool,
    /// Also prove that it bites: after how many seeds each bug that can be put into the core is found.
    #[arg(long)]
    bugs: bool,
    /// Seeds for each of these bugs at most.
    #[arg(long, default_value_t = 20_000)]
    bug_seeds: u64,
    /// Look on until so many seeds have found each of them: the fewest faults that one of these needs count.
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u64).range(1..))]
    finders: u64,
    /// Only these bugs; `replay` puts the first one into the core.
    #[arg(long, global = true, hide_possible_values = true, value_parser = Vec::from_iter(seeded::ALL.iter().map(|(name, _)| *name)))]
    bug: Vec<String>,
    /// Threads; each runs seeds of its own.
    #[arg(long, value_parser = clap::value_parser!(u8).range(1..))]
    jobs: Option<u8>,
}

#[derive(Debug, Subcommand)]
enum Task {
    /// Prints what each of the seeds would do, one a line, and runs none.
    Draws,
    /// Writes what clusters of these seeds say and write as seeds of the fuzz targets, a directory for each.
    FuzzSeeds {
        /// Where to.
        directory: PathBuf,
    },
    /// Runs one seed again.
    Replay {
        /// The seed.
        seed: u64,
        /// Print who knew what and who decided what.
        #[arg(long)]
        trace: bool,
        /// Shrink it to fewer nodes, faults and steps first.
        #[arg(long)]
        shrink: bool,
    },
    /// Measures elections, commits, messages and the leader's load over the number of members.
    Scale {
        /// Numbers of voters.
        #[arg(long, value_delimiter = ',', default_value = "1,3,5,9,16,32")]
        voters: Vec<usize>,
        /// Numbers of remote members beside three voters.
        #[arg(long, value_delimiter = ',', default_value = "10,100,1000")]
        remote: Vec<usize>,
    },
    /// Measures what the leader of very many members has to do for the resources that they run.
    Load {
        /// Numbers of members, of which three vote.
        #[arg(long, value_delimiter = ',', default_value = "10,100,1000")]
        members: Vec<usize>,
        /// Resources that each member runs and watches.
        #[arg(long, default_value_t = 10)]
        resources: usize,
    },
}

/// The names of all rates, for the help.
fn rates() -> String {
    let shares = shares()
        .map(|(name, rate)| format!("{name}={}%", f64::from((rate.0 + 500) / 1_000) / 10.0));
    format!(
        "What can go wrong, each at a rate that the seed draws (`replay` prints them):{}\n\n\
         What takes several steps or an operator's hand, each in a share of the seeds whose cluster can have it:{}",
        in_lines(rate_names().map(str::to_owned)),
        in_lines(shares)
    )
}

fn in_lines(names: impl Iterator<Item = String>) -> String {
    let mut text = String::new();
    let mut width = LINE;
    for name in names {
        if width + name.len() + 1 > LINE {
            text += "\n ";
            width = 1;
        }
        text += " ";
        text += &name;
        width += name.len() + 1;
    }
    text
}

fn seeds(text: &str) -> Result<(u64, u64), String> {
    let (from, to) = text.split_once("..").ok_or("write two numbers: 0..1000")?;
    let number = |part: &str| {
        part.parse::<u64>()
            .map_err(|error| format!("{part}: {error}"))
    };
    let (from, to) = (number(from)?, number(to)?);
    if from < to {
        Ok((from, to))
    } else {
        Err("the range is empty".to_owned())
    }
}

fn sizes(text: &str) -> Result<(u64, u64), String> {
    let (from, to) = match text.parse::<u64>() {
        Ok(count) => (count, count.saturating_add(1)),
        Err(_) => seeds(text).map_err(|_| "write how many machines, 3, or a range, 2..6")?,
    };
    match (from, to) {
        (1.., ..=10) => Ok((from, to)),
        _ => Err("clusters have 1 to 9 machines".to_owned()),
    }
}

fn fuzz_seeds(seeds: (u64, u64), directory: &Path) -> ExitCode {
    for ((target, name), bytes) in overheard::seeds(seeds.0..seeds.1) {
        let target = directory.join(target);
        let written = std::fs::create_dir_all(&target)
            .and_then(|()| std::fs::write(target.join(&name), bytes));
        if let Err(error) = written {
            eprintln!("{}/{name} cannot be written: {error}", target.display());
            return ExitCode::FAILURE;
        }
    }
    ExitCode::SUCCESS
}

/// What a seed has drawn.
fn line(drawn: &Scenario) -> String {
    let (shape, network) = (&drawn.shape, &drawn.network);
    format!("{shape:?} {network:?} {} {:?}", drawn.sync_max, drawn.steps)
}

fn main() -> ExitCode {
    Sim::parse().run()
}

/// What all threads found.
#[derive(Default)]
struct Found {
    violations: Vec<(u64, Violation, Time)>,
    situations: BTreeMap<&'static str, u64>,
    simulated: Time,
    seeds: u64,
}

/// Waits for the workers. A step of the core that never returns cannot be ended from within: its seed is named, and the
/// whole run ends.
fn watch(over: &mpsc::Receiver<()>, begun_seeds: &Mutex<BTreeMap<u64, Instant>>) {
    while over.recv_timeout(Duration::from_secs(5)) == Err(mpsc::RecvTimeoutError::Timeout) {
        let seeds = begun_seeds
            .lock()
            .expect("no thread panics while it holds it");
        for (seed, since) in seeds.iter() {
            if since.elapsed() > SEED_MAX {
                eprintln!(
                    "\nseed {seed} does not end: a daemon spins. See it with: cargo xtask sim replay {seed}"
                );
                std::process::exit(1);
            }
        }
    }
}

impl Sim {
    /// Runs it.
    fn run(&self) -> ExitCode {
        // A panic of a node is a violation, printed as such; the hook's own words would be noise, but for whoever asks where it was.
        if !matches!(self.task, Some(Task::Replay { trace: true, .. })) {
            std::panic::set_hook(Box::new(|_| {}));
        }
        match &self.task {
            Some(Task::Replay {
                seed,
                trace,
                shrink,
            }) => {
                self.choose_bug();
                replay(*seed, self.shapes(*seed), *trace, *shrink)
            }
            Some(Task::Scale { voters, remote }) => figures::scale(voters, remote, self.json),
            Some(Task::Load { members, resources }) => {
                figures::load(members, *resources, self.json)
            }
            Some(Task::FuzzSeeds { directory }) => fuzz_seeds(self.seeds, directory),
            Some(Task::Draws) => {
                for seed in self.seeds.0..self.seeds.1 {
                    println!("{seed} {}", line(&Scenario::draw(seed, self.shapes(seed))));
                }
                ExitCode::SUCCESS
            }
            None if !self.bug.is_empty() && !self.bugs => {
                eprintln!(
                    "error: --bug goes with --bugs, which looks for it, or with replay SEED, which runs with it"
                );
                ExitCode::from(2)
            }
            None => self.run_seeds(),
        }
    }

    /// The shapes from which a seed draws its cluster's.
    fn shapes(&self, seed: u64) -> Shapes {
        self.nodes.map_or(Shapes::Any, |(from, to)| {
            let count = from + seed % (to - from);
            Shapes::Machines(usize::try_from(count).expect("at most nine"))
        })
    }

    fn run_seeds(&self) -> ExitCode {
        let begun = Instant::now();
        let range = self.range();
        if self.fresh.is_some() {
            eprintln!("fresh seeds: --seeds {}..{}", range.0, range.1);
        }
        let next = AtomicU64::new(range.0);
        let stop = AtomicBool::new(false);
        let found = Mutex::new(Found::default());
        let jobs = self.jobs();
        let begun_seeds = Mutex::new(BTreeMap::new());
        std::thread::scope(|scope| {
            // Closed as soon as the last worker has ended.
            let (working, over) = mpsc::channel::<()>();
            for _ in 0..jobs {
                let working = working.clone();
                let (next, stop, found, begun_seeds) = (&next, &stop, &found, &begun_seeds);
                scope.spawn(move || {
                    self.work((next, range.1), stop, found, begun_seeds, begun);
                    drop(working);
                });
            }
            drop(working);
            watch(&over, &begun_seeds);
        });
        let bugs = if self.bugs {
            self.find_bugs(&found)
        } else {
            Vec::new()
        };
        let seconds = begun.elapsed().as_secs_f64().max(0.001);
        let found = found
            .into_inner()
            .expect("no thread panics while it holds it");
        if found.seeds == 0 && !self.with.is_empty() {
            eprintln!(
                "error: none of these seeds draws that; see what they draw with: cargo xtask sim draws"
            );
            return ExitCode::from(2);
        }
        self.report(&found, (found.seeds.max(range.1 - range.0), seconds), &bugs);
        // Without the feature there are none to be found: that proves nothing either.
        let all_found =
            !self.bugs || !bugs.is_empty() && bugs.iter().all(|(_, bite)| bite.is_some());
        let is_whole = self.bugs && self.bug.is_empty();
        let is_deep = !is_whole || bugs::interleaved(&bugs) >= bugs::INTERLEAVED_MIN;
        if all_found && !is_deep {
            eprintln!(
                "error: fewer than {} of the bugs need three faults or more: they prove too little",
                bugs::INTERLEAVED_MIN
            );
        }
        let fails =
            |(_, violation, _): &(u64, Violation, Time)| !self.grave || violation.is_grave();
        if !found.violations.iter().any(fails) && all_found && is_deep {
            ExitCode::SUCCESS
        } else {
            ExitCode::FAILURE
        }
    }

    /// The seeds to run. Fresh ones begin at the second of the clock, a thousand times.
    fn range(&self) -> (u64, u64) {
        let Some(count) = self.fresh else {
            return self.seeds;
        };
        let base = SystemTime::now()
            .duration_since(SystemTime::UNIX_EPOCH)
            .map_or(0, |since| since.as_secs() * 1_000);
        (base, base.saturating_add(count))
    }

    fn work(
        &self,
        (next, end): (&AtomicU64, u64),
        stop: &AtomicBool,
        found: &Mutex<Found>,
        begun_seeds: &Mutex<BTreeMap<u64, Instant>>,
        begun: Instant,
    ) {
        let seeds = || {
            begun_seeds
                .lock()
                .expect("no thread panics while it holds it")
        };
        while !stop.load(Ordering::Relaxed) {
            let seed = next.fetch_add(1, Ordering::Relaxed);
            if seed >= end || self.is_late(begun) {
                return;
            }
            let drawn = Scenario::draw(seed, self.shapes(seed));
            if !self.is_wanted(&drawn) {
                continue;
            }
            seeds().insert(seed, Instant::now());
            let outcome = run(&drawn, &Production, Trace::default());
            seeds().remove(&seed);
            let mut found = found.lock().expect("no thread panics while it holds it");
            found.add(seed, outcome);
            if found.violations.len() >= VIOLATIONS_MAX {
                stop.store(true, Ordering::Relaxed);
            }
            if !self.json {
                found.progress(begun);
            }
        }
    }

    /// Whether a scenario passes `--with`.
    fn is_wanted(&self, scenario: &Scenario) -> bool {
        self.with.iter().all(|text| line(scenario).contains(text))
    }

    fn is_late(&self, begun: Instant) -> bool {
        self.minutes
            .is_some_and(|minutes| begun.elapsed() > Duration::from_secs(60 * minutes))
    }

    fn jobs(&self) -> usize {
        self.jobs
            .map(usize::from)
            .unwrap_or_else(|| std::thread::available_parallelism().map_or(1, usize::from))
    }

    /// Puts the bug that was named into the core of this thread.
    fn choose_bug(&self) {
        #[cfg(feature = "seeded-bugs")]
        if let Some(name) = self.bug.first() {
            let found = seeded::ALL.iter().find(|(known, _)| known == name);
            quorate_core::base::seeded::choose(found.map(|(_, bug)| *bug));
        }
    }

    fn report(&self, found: &Found, (wanted, seconds): (u64, f64), bugs: &[Bitten]) {
        let hours = found.simulated as f64 / (3_600.0 * SECOND as f64);
        if self.json {
            // What was violated is on the standard error output.
            let report = serde_json::json!({
                "seeds": found.seeds,
                "violations": found.violations.len(),
                "seconds": seconds,
                "simulated_hours": hours,
                "simulated_hours_per_s": hours / seconds,
                "situations": found.situations,
                "seeded_bugs": bugs::json(bugs, self.seeds.0),
            });
            println!("{report:#}");
            return;
        }
        println!(
            "\r{} of {wanted} seeds, {} violations, {hours:.1} simulated hours in {seconds:.1} s ({:.1} seeds/s, {:.2} simulated hours/s)",
            found.seeds,
            found.violations.len(),
            found.seeds as f64 / seconds,
            hours / seconds
        );
        for (name, count) in &found.situations {
            println!("  {count:>7} times {name}");
        }
        for (seed, violation, at) in &found.violations {
            println!(
                "seed {seed}: {} at {} s: {}",
                violation.checker,
                show(*at).trim(),
                violation.what
            );
        }
        if let Some((seed, ..)) = found.violations.first() {
            let nodes = match self.shapes(*seed) {
                Shapes::Any => String::new(),
                Shapes::Machines(count) => format!(" --nodes {count}"),
            };
            println!("replay: cargo xtask sim replay {seed} --shrink --trace{nodes}");
        }
    }
}

impl Found {
    fn add(&mut self, seed: u64, outcome: Outcome) {
        self.seeds += 1;
        self.simulated += outcome.simulated;
        for (name, count) in outcome.situations {
            *self.situations.entry(name).or_default() += count;
        }
        if let Some((violation, at)) = outcome.violation {
            eprintln!("\rseed {seed}: {}: {}", violation.checker, violation.what);
            self.violations.push((seed, violation, at));
        }
    }

    fn progress(&self, begun: Instant) {
        if !self.seeds.is_multiple_of(20) {
            return;
        }
        let seconds = begun.elapsed().as_secs_f64().max(0.001);
        let hours = self.simulated as f64 / (3_600.0 * SECOND as f64);
        let seen = self.situations.values().filter(|count| **count > 0);
        eprint!(
            "\r{} seeds, {:.1} seeds/s, {:.2} simulated hours/s, {} of {} situations, {} violations ",
            self.seeds,
            self.seeds as f64 / seconds,
            hours / seconds,
            seen.count(),
            self.situations.len(),
            self.violations.len()
        );
        // Progress that cannot be shown is no reason to stop.
        let _ = std::io::stderr().flush();
    }
}

fn replay(seed: u64, shapes: Shapes, trace: bool, shrinks: bool) -> ExitCode {
    let mut scenario = Scenario::draw(seed, shapes);
    let mut outcome = run(&scenario, &Production, Trace::kept());
    if shrinks && let Some((violation, _)) = &outcome.violation {
        let (smaller, runs) = shrink(&scenario, &Production, violation.checker, SHRINK_RUNS_MAX);
        eprintln!(
            "shrunk in {runs} runs from {} to {} faults, from {} to {} machines",
            scenario.steps.len(),
            smaller.steps.len(),
            scenario.shape.machines(),
            smaller.shape.machines()
        );
        scenario = smaller;
        outcome = run(&scenario, &Production, Trace::kept());
    }
    println!(
        "seed {seed}: {:?}, clocks off by {:?} ppm",
        scenario.shape, scenario.drift_ppm
    );
    for (name, rate) in scenario.named_rates() {
        println!("  rate of {name}: {} in a million", rate.0);
    }
    for step in &scenario.steps {
        println!(
            "  {} s, {} ms: {:?}{}",
            show(step.at).trim(),
            step.during / 1_000,
            step.fault,
            step.trigger.map_or_else(String::new, |trigger| format!(
                ", {} us after {:?}, upon {:?}",
                trigger.delay, trigger.moment, trigger.whom
            ))
        );
    }
    let digest = outcome.trace.digest();
    if trace {
        for line in outcome.trace.into_lines() {
            println!("{line}");
        }
    }
    println!(
        "{} happenings in {} simulated seconds, trace {digest:016x}",
        outcome.happenings,
        show(outcome.simulated).trim()
    );
    match outcome.violation {
        Some((violation, at)) => {
            println!(
                "{} at {} s: {}",
                violation.checker,
                show(at).trim(),
                violation.what
            );
            ExitCode::FAILURE
        }
        None => {
            println!("no violation");
            ExitCode::SUCCESS
        }
    }
}
