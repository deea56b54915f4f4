//! The log accounts for whatever is active, and for whatever is promoted.
//!
//! That is what keeps a second owner away. Where it does not hold, one more fault or wish makes two owners: this sees the hole without waiting
//! for that.

use std::collections::BTreeMap;

use super::Checker;
use crate::truth::{Fact, Holdings, Host, LEASED, Part, Stage, Truth};

/// Compares what nodes show of the log's holders with what machines run.
#[derive(Debug, Default)]
pub struct Accounted {
    /// What is active or promoted, and the last entry that any disk had when it began to be. Its intent is that or an earlier one.
    since: BTreeMap<(Host, Part), u64>,
}

impl Checker for Accounted {
    fn name(&self) -> &'static str {
        "accounted"
    }

    fn observe(&mut self, truth: &Truth, fact: &Fact) -> Result<(), String> {
        match fact {
            Fact::RunBegins {
                resource,
                recurring: false,
                ..
            }
            | Fact::RunEnds {
                resource,
                recurring: false,
                ..
            }
            | Fact::ResourceDied { resource, .. } => self.follow(truth, resource),
            Fact::PowerOff { host, .. } => self.since.retain(|(at, _), _| at != host),
            // What only the lost machines knew is lost, and is looked for.
            Fact::Recovered => self.since.values_mut().for_each(|since| *since = u64::MAX),
            Fact::HoldingsShown { index, holdings } => return self.judge(truth, *index, holdings),
            _ => {}
        }
        Ok(())
    }
}

impl Accounted {
    fn follow(&mut self, truth: &Truth, resource: &str) {
        for (host, is_promoted) in truth.hosts().flat_map(|at| [(at, false), (at, true)]) {
            let is_so = match is_promoted {
                true => truth.machines[host.0].promoted.contains(resource),
                false => truth.stage(host, resource) != Stage::Stopped,
            };
            let resource = resource.to_owned();
            let part = Part {
                resource,
                is_promoted,
            };
            if is_so {
                self.since.entry((host, part)).or_insert(truth.last_entry);
            } else {
                self.since.remove(&(host, part));
            }
        }
    }

    fn judge(&mut self, truth: &Truth, index: u64, holdings: &Holdings) -> Result<(), String> {
        for (held @ (host, part), since) in &mut self.since {
            // No log knows what another lineage starts. `exclusive` and `holders` judge that.
            let machine = &truth.machines[host.0];
            if machine.belied || machine.is_of_former_lineage {
                *since = u64::MAX;
            }
            let is_muted = part.resource == LEASED
                && (!truth.answering().contains(host) || truth.now < truth.astray_until);
            if *since <= index && !holdings.contains(held) && !is_muted {
                return Err(format!(
                    "{host} has {part}, and after entry {index} the log says that it cannot have that"
                ));
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::super::bad_worlds::{begins, set, world};
    use super::*;

    /// The database runs on n1 since entry 5, and is promoted since entry 7.
    fn verdict(index: u64, known: &[bool]) -> Result<(), String> {
        let (mut truth, mut checker) = (world(), Accounted::default());
        truth.last_entry = 5;
        set(&mut truth, 0, "db", Stage::Starting);
        checker.observe(&truth, &begins(0, "db", "start", "a"))?;
        truth.last_entry = 7;
        truth.machines[0].promoted.insert("db".to_owned());
        checker.observe(&truth, &begins(0, "db", "promote", "b"))?;
        let part = |&is_promoted: &bool| Part {
            is_promoted,
            ..Part::of("db")
        };
        let holdings = known.iter().map(|role| (Host(0), part(role))).collect();
        checker.observe(&truth, &Fact::HoldingsShown { index, holdings })
    }

    #[test]
    fn bites_on_what_runs_without_a_holder_unless_the_state_is_older() {
        assert!(verdict(5, &[]).is_err());
        assert_eq!(verdict(5, &[false]), Ok(()));
        assert_eq!(verdict(4, &[]), Ok(()));
    }

    #[test]
    fn bites_on_a_promoted_instance_that_is_taken_for_unpromoted() {
        assert!(verdict(7, &[false]).is_err());
        assert_eq!(verdict(7, &[false, true]), Ok(()));
    }
}
