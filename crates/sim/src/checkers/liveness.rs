//! Invariant 7: after the last fault healed, everything that can run runs within a bound.

use super::Checker;
use super::lag::Lag;
use crate::truth::{Constraint, Fact, Host, LEASED, Stage, Truth};

/// Looks at the end of the quiet phase.
#[derive(Debug, Default)]
pub struct Liveness;

/// What should run and does not, or the other way round, one sentence each.
#[must_use]
pub fn missing(truth: &Truth) -> Vec<String> {
    let mut missing: Vec<String> = truth
        .resources
        .values()
        .filter_map(|resource| {
            let running = truth.running(&resource.name).len();
            let servers = truth
                .machines
                .iter()
                .filter(|machine| !machine.is_witness)
                .count();
            let wanted = resource.copies_max.min(servers);
            let promoted = truth.promoted(&resource.name).len();
            if running != wanted {
                Some(Lag::Copies(resource.name.clone(), running, wanted).to_string())
            } else if promoted != resource.promoted_max {
                Some(format!(
                    "{} is promoted on {promoted} machines",
                    resource.name
                ))
            } else {
                None
            }
        })
        .collect();
    missing.extend(truth.constraints.iter().filter_map(|one| apart(truth, one)));
    let counts = [
        truth.active(LEASED).len(),
        truth.running(LEASED).len(),
        truth.answering().len(),
    ];
    if truth.has_lease && counts != [1; 3] {
        missing.push(format!(
            "{LEASED} is active, running and answered for on {counts:?} machines"
        ));
    }
    for host in truth.hosts() {
        let active = truth.machines[host.0]
            .stages
            .keys()
            .filter(|name| *name != LEASED);
        let deleted = active.filter(|name| {
            !truth.resources.contains_key(*name) && truth.stage(host, name) != Stage::Stopped
        });
        missing.extend(deleted.map(|name| format!("{name} is deleted, and runs on {host}")));
    }
    missing
}

/// What runs without what it is to run with, a sentence.
fn apart(truth: &Truth, constraint: &Constraint) -> Option<String> {
    let Constraint {
        first,
        then,
        demand,
    } = constraint;
    let is_apart = |host: &Host| truth.has(*host, then) && !truth.has(*host, first);
    let host = truth.hosts().find(is_apart)?;
    let is_wrong = demand.is_together();
    is_wrong.then(|| format!("{then} runs on {host} without {first}"))
}

impl Checker for Liveness {
    fn name(&self) -> &'static str {
        "liveness"
    }

    fn observe(&mut self, truth: &Truth, fact: &Fact) -> Result<(), String> {
        if *fact != Fact::End {
            return Ok(());
        }
        let missing = missing(truth);
        if missing.is_empty() {
            Ok(())
        } else {
            Err(format!("after the quiet phase {}", missing.join("; ")))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::bad_worlds::{set, world};
    use super::*;

    #[test]
    fn bites_on_what_does_not_run() {
        let mut truth = world();
        for resource in ["disk", "address", "db"] {
            set(&mut truth, 0, resource, Stage::Running);
        }
        assert_eq!(Liveness.observe(&truth, &Fact::End), Ok(()));
        let mut more = truth.clone();
        set(&mut more, 1, "extra", Stage::Running);
        assert!(Liveness.observe(&more, &Fact::End).is_err());
        set(&mut truth, 0, "db", Stage::Starting);
        assert!(Liveness.observe(&truth, &Fact::End).is_err());
    }
}
