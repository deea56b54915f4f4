//! The last of those that were shut down in good order serves on: it does not stop what it runs for want of a quorum.

use std::collections::BTreeSet;

use quorate_core::api::reason::HaltCode;
use quorate_core::state::marks::is_local;

use super::Checker;
use crate::time::{SECOND, Time};
use crate::truth::{Fact, Host, Truth};

/// A fault that touched the last one may be answered for so long.
const ANSWER_TIME: Time = 10 * SECOND;

/// Follows who left in good order.
#[derive(Debug, Default)]
pub struct Survivor {
    left: BTreeSet<Host>,
}

impl Checker for Survivor {
    fn name(&self) -> &'static str {
        "survivor"
    }

    fn observe(&mut self, truth: &Truth, fact: &Fact) -> Result<(), String> {
        match fact {
            Fact::DaemonDown {
                host,
                halt: Some(HaltCode::Drained),
            } => {
                self.left.insert(*host);
            }
            Fact::DaemonUp { host, .. } => {
                self.left.remove(host);
            }
            Fact::RunBegins {
                host,
                resource,
                action,
                name,
                ..
            } if matches!(action.as_str(), "stop" | "demote") && is_local(name) => {
                let others_left = truth
                    .hosts()
                    .all(|other| other == *host || self.left.contains(&other));
                let calm = truth.now.saturating_sub(truth.machines[host.0].disturbed);
                if others_left && truth.machines.len() > 1 && calm > ANSWER_TIME {
                    return Err(format!(
                        "all others were shut down in good order, and {host} stops {resource} for want of a quorum"
                    ));
                }
            }
            _ => {}
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::super::bad_worlds::{begins, world};
    use super::*;

    fn leaves(host: usize) -> Fact {
        Fact::DaemonDown {
            host: Host(host),
            halt: Some(HaltCode::Drained),
        }
    }

    #[test]
    fn bites_when_the_last_one_gives_up() {
        let mut truth = world();
        truth.now = 100 * SECOND;
        let mut survivor = Survivor::default();
        let gives_up = begins(0, "db", "stop", "local.1.1.1.1");
        survivor.observe(&truth, &leaves(1)).expect("one of three");
        assert_eq!(survivor.observe(&truth, &gives_up), Ok(()));
        survivor.observe(&truth, &leaves(2)).expect("two of three");
        assert!(survivor.observe(&truth, &gives_up).is_err());
        let ordered = begins(0, "db", "stop", "1.1.1");
        assert_eq!(survivor.observe(&truth, &ordered), Ok(()));
        truth.machines[0].disturbed = 95 * SECOND;
        assert_eq!(survivor.observe(&truth, &gives_up), Ok(()));
    }
}
