//! What replicating agents rely on: a promotion waits for the starts and probes of its clone, and what is ordered after a clone waits
//! for its notifications.

use std::collections::{BTreeMap, BTreeSet};

use quorate_core::api::event::Outcome;

use super::Checker;
use crate::time::Time;
use crate::truth::{Demand, Fact, Host, Part, Truth};

/// Whether the leader had to count on the machine during all the time since then.
fn was_reachable(truth: &Truth, host: Host, since: Time) -> bool {
    let machine = &truth.machines[host.0];
    let mut faults = machine.apart.values().chain([&machine.disturbed]);
    machine.daemon && !machine.belied && machine.began < since && faults.all(|at| *at < since)
}

/// The term and the number of the transition that ordered a run.
fn transition(name: &str) -> Option<(u64, u64)> {
    let mut parts = name.split('.').map(str::parse);
    Some((parts.next()?.ok()?, parts.next()?.ok()?))
}

/// No promotion begins while a start or probe of the clone runs: that may yet set the best promotion score.
#[derive(Debug, Default)]
pub struct Undecided {
    /// Starts and probes that run, with their beginning.
    running: BTreeMap<(String, Host), (String, Time)>,
}

impl Checker for Undecided {
    fn name(&self) -> &'static str {
        "undecided"
    }

    fn observe(&mut self, truth: &Truth, fact: &Fact) -> Result<(), String> {
        match fact {
            Fact::RunBegins {
                host,
                resource,
                action,
                name,
                recurring: false,
            } if transition(name).is_some() => match action.as_str() {
                "start" | "monitor" => {
                    let run = (action.clone(), truth.now);
                    self.running.insert((resource.clone(), *host), run);
                }
                "promote" => {
                    for ((running, other), (action, since)) in &self.running {
                        if running == resource && was_reachable(truth, *other, *since) {
                            return Err(format!(
                                "{resource} is promoted on {host} during its {action} on {other}"
                            ));
                        }
                    }
                }
                _ => {}
            },
            Fact::RunEnds { host, resource, .. } => {
                self.running.remove(&(resource.clone(), *host));
            }
            Fact::PowerOff { host, .. } => self.running.retain(|(_, on), _| on != host),
            _ => {}
        }
        Ok(())
    }
}

/// A start or promotion of an instance whose notification another instance has not finished.
#[derive(Debug)]
struct Open {
    what: Part,
    on: Host,
    listener: Host,
    began: Begun,
    is_being_notified: bool,
}

#[derive(Debug, Clone, Copy)]
struct Begun {
    at: Time,
    transition: (u64, u64),
}

/// What is ordered after a clone's start or promotion begins after the notifications that follow it.
#[derive(Debug, Default)]
pub struct Notified {
    begun: BTreeMap<(String, Host), Begun>,
    /// Instances whose start has succeeded, and of which nothing has failed or been stopped since.
    well: BTreeSet<(String, Host)>,
    open: Vec<Open>,
}

impl Checker for Notified {
    fn name(&self) -> &'static str {
        "notified"
    }

    fn observe(&mut self, truth: &Truth, fact: &Fact) -> Result<(), String> {
        match fact {
            Fact::RunBegins {
                host,
                resource,
                action,
                name,
                ..
            } => match (part(resource, action), transition(name)) {
                (Some(then), Some(transition)) => {
                    let at = truth.now;
                    let begun = Begun { at, transition };
                    self.begun.insert((resource.clone(), *host), begun);
                    return self.begins(truth, *host, &then, transition);
                }
                _ if matches!(action.as_str(), "stop" | "demote") => {
                    self.forget(*host, Some(resource));
                }
                _ => {}
            },
            Fact::RunEnds {
                host,
                resource,
                action,
                outcome,
                ..
            } if truth.notifies(resource) => self.ended(*host, resource, action, *outcome),
            Fact::Told {
                host,
                resource,
                operation,
                about,
            } => {
                let what = part(resource, operation);
                for open in &mut self.open {
                    open.is_being_notified |= open.listener == *host
                        && Some(&open.what) == what.as_ref()
                        && about.contains(&open.on);
                }
            }
            Fact::ResourceDied { host, resource } => self.forget(*host, Some(resource)),
            Fact::PowerOff { host, .. } => self.forget(*host, None),
            _ => {}
        }
        Ok(())
    }
}

/// What an action makes run.
fn part(resource: &str, action: &str) -> Option<Part> {
    matches!(action, "start" | "promote").then(|| Part {
        is_promoted: action == "promote",
        ..Part::of(resource)
    })
}

impl Notified {
    fn begins(&self, truth: &Truth, host: Host, then: &Part, by: (u64, u64)) -> Result<(), String> {
        let is_ordered = |first: &Part| {
            let mut constraints = truth.constraints.iter();
            constraints
                .any(|it| it.demand != Demand::Together && it.first == *first && it.then == *then)
        };
        let is_due = |open: &&Open| {
            // What was ordered by an earlier transition may begin late.
            open.began.transition <= by
                && is_ordered(&open.what)
                // No agent is called on a node in maintenance.
                && !truth.machines[open.listener.0].rests
                && was_reachable(truth, open.listener, open.began.at)
                && was_reachable(truth, open.on, open.began.at)
        };
        match self.open.iter().find(is_due) {
            None => Ok(()),
            Some(Open {
                what, on, listener, ..
            }) => Err(format!(
                "{then} starts on {host} before {listener} has been notified of {what} on {on}"
            )),
        }
    }

    fn ended(&mut self, host: Host, resource: &str, action: &str, outcome: Outcome) {
        if action == "notify" {
            return self.open.retain(|open| {
                !(open.is_being_notified && open.listener == host && open.what.resource == resource)
            });
        }
        if !matches!(outcome, Outcome::Exited(0 | 8)) {
            // An instance that is about to be recovered is not notified.
            return self.forget(host, Some(resource));
        }
        let key = (resource.to_owned(), host);
        let (Some(what), Some(began)) = (part(resource, action), self.begun.remove(&key)) else {
            return;
        };
        self.well.insert(key);
        let listeners = self.well.iter().filter(|(of, _)| of == resource);
        self.open.extend(listeners.map(|(_, listener)| Open {
            what: what.clone(),
            on: host,
            listener: *listener,
            began,
            is_being_notified: false,
        }));
    }

    fn forget(&mut self, host: Host, resource: Option<&str>) {
        let is_it = |of: &str, on: Host| on == host && resource.is_none_or(|it| it == of);
        self.well.retain(|(of, on)| !is_it(of, *on));
        self.open.retain(|open| {
            !is_it(&open.what.resource, open.on) && !is_it(&open.what.resource, open.listener)
        });
    }
}

#[cfg(test)]
mod tests {
    use super::super::bad_worlds::{begins, ends, world};
    use super::*;
    use crate::time::SECOND;
    use crate::truth::Constraint;

    fn calm_world() -> Truth {
        let mut truth = world();
        truth.now = 100 * SECOND;
        truth
    }

    #[test]
    fn bites_on_a_promotion_during_a_start_or_probe() {
        for action in ["start", "monitor"] {
            let mut truth = calm_world();
            let mut checker = Undecided::default();
            let promote = begins(1, "db", "promote", "1.2.1");
            let running = begins(0, "db", action, "1.1.1");
            assert_eq!(checker.observe(&truth, &running), Ok(()));
            assert!(checker.observe(&truth, &promote).is_err());
            truth.machines[0].disturbed = truth.now;
            assert_eq!(checker.observe(&truth, &promote), Ok(()), "it may be lost");
            truth.machines[0].disturbed = 0;
            assert_eq!(checker.observe(&truth, &ends(0, "db", action, 0)), Ok(()));
            assert_eq!(checker.observe(&truth, &promote), Ok(()));
        }
    }

    #[test]
    fn bites_on_a_start_before_the_notification_of_a_promotion_has_ended() {
        let mut truth = calm_world();
        truth.resources.get_mut("db").expect("a database").notifies = true;
        truth.constraints.push(Constraint {
            first: part("db", "promote").expect("a promotion"),
            then: Part::of("app"),
            demand: Demand::After,
        });
        let mut checker = Notified::default();
        let app = begins(1, "app", "start", "1.2.1");
        let told = Fact::Told {
            host: Host(0),
            resource: "db".into(),
            operation: "promote".into(),
            about: vec![Host(0)],
        };
        for (fact, is_too_early) in [
            (begins(0, "db", "promote", "1.1.1"), false),
            (ends(0, "db", "promote", 0), true),
            (told, true),
            (ends(0, "db", "notify", 0), false),
        ] {
            assert_eq!(checker.observe(&truth, &fact), Ok(()));
            assert_eq!(checker.observe(&truth, &app).is_err(), is_too_early);
        }
    }
}
