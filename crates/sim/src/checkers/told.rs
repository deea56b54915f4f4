//! Notifications: who runs an instance of a clone with `notify` hears of every promotion elsewhere, whatever happened meanwhile.
//!
//! Agents act on it: a Galera node that is not told of another one takes no part in its cluster.

use std::collections::BTreeSet;

use quorate_core::api::event::Outcome;

use super::Checker;
use crate::truth::{Fact, Host, Truth};

/// Follows who has still to hear of whom.
#[derive(Debug, Default)]
pub struct Told {
    /// Who is to be told, of whose promotion, of which resource.
    owed: BTreeSet<(Host, Host, String)>,
}

impl Checker for Told {
    fn name(&self) -> &'static str {
        "told"
    }

    fn observe(&mut self, truth: &Truth, fact: &Fact) -> Result<(), String> {
        match fact {
            Fact::RunEnds {
                host,
                resource,
                action,
                outcome: Outcome::Exited(0),
                ..
            } if truth.notifies(resource) => match action.as_str() {
                "promote" => {
                    let others = truth
                        .running(resource)
                        .into_iter()
                        .filter(|other| other != host);
                    self.owed
                        .extend(others.map(|other| (other, *host, resource.clone())));
                }
                // What it did is no news any more, and it hears of all the others when it starts.
                "demote" | "stop" => self.forget(*host, Some(resource)),
                _ => {}
            },
            Fact::ResourceDied { host, resource } => self.forget(*host, Some(resource)),
            Fact::PowerOff { host, .. } => self.forget(*host, None),
            Fact::Told {
                host,
                resource,
                operation,
                about,
            } if operation == "promote" => {
                for other in about {
                    self.owed.remove(&(*host, *other, resource.clone()));
                }
            }
            Fact::End => {
                if let Some((host, other, resource)) = self.owed.first() {
                    return Err(format!(
                        "{resource} on {host} was never told that {other} was promoted"
                    ));
                }
            }
            _ => {}
        }
        Ok(())
    }
}

impl Told {
    fn forget(&mut self, host: Host, resource: Option<&String>) {
        self.owed.retain(|(hears, about, name)| {
            let is_it = *hears == host || *about == host;
            !is_it || resource.is_some_and(|resource| resource != name)
        });
    }
}

#[cfg(test)]
mod tests {
    use super::super::bad_worlds::{ends, set, world};
    use super::*;
    use crate::truth::Stage;

    #[test]
    fn bites_on_a_promotion_that_nobody_was_told_of() {
        let mut truth = world();
        truth.resources.get_mut("db").expect("a database").notifies = true;
        set(&mut truth, 0, "db", Stage::Running);
        set(&mut truth, 1, "db", Stage::Running);
        let mut told = Told::default();
        told.observe(&truth, &ends(0, "db", "promote", 0))
            .expect("it is told in a moment");
        assert!(told.observe(&truth, &Fact::End).is_err());
        let news = Fact::Told {
            host: Host(1),
            resource: "db".into(),
            operation: "promote".into(),
            about: vec![Host(0)],
        };
        told.observe(&truth, &news).expect("it is told");
        assert_eq!(told.observe(&truth, &Fact::End), Ok(()));
    }
}
