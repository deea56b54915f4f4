//! What runs is monitored, also when its daemon was started anew and when another one leads.

use std::collections::{BTreeMap, BTreeSet};

use super::Checker;
use crate::time::Time;
use crate::truth::{Fact, Host, MONITOR_EVERY, PROMOTED_MONITOR_EVERY, Stage, Truth};

/// So many intervals may pass without a look.
const LATE: u64 = 3;

/// Some single processes have their first look four seconds after it was ordered.
const START_DELAY: Time = 5 * crate::time::SECOND;

/// What agents do for a resource on one machine.
#[derive(Debug, Default)]
struct Watch {
    /// Runs under way: monitors wait for the others, and one of their own that hangs is no silence.
    runs: u32,
    /// When the last one ended.
    last: Time,
    /// A recurring monitor has run since something else was done for the resource.
    is_monitored: bool,
    /// It was to be stopped: where that fails its machine is fenced, or an operator has to see to it.
    is_given_up: bool,
}

/// Follows when each resource was looked at, in the quiet phase.
#[derive(Debug, Default)]
pub struct Monitored {
    watches: BTreeMap<(Host, String), Watch>,
    /// Starts, stops, runs of fence devices and the like under way, and when the last one ended: the next plan may have to wait for them.
    /// What a machine without power was at is not among them: nobody may wait for that.
    acts: BTreeSet<(Host, String)>,
    /// How many runs of a device are among them: one that was given up goes on beside the next.
    asked: BTreeMap<(Host, String), u32>,
    acted: Time,
    /// What is there although its stop has ended: until it is looked for again, or its machine is off, plans wait for a fencing.
    unstopped: BTreeSet<(Host, String)>,
    /// Since when nothing has kept a leader from planning: the quiet phase, or the last word to a fence device in it.
    quiet_since: Time,
}

impl Monitored {
    /// What runs and has not been looked at for too long, a sentence.
    fn unwatched(&self, truth: &Truth) -> Option<String> {
        let unwatched = |host: Host, resource: &String| {
            let machine = &truth.machines[host.0];
            let every = match machine.promoted.contains(resource) {
                true => PROMOTED_MONITOR_EVERY,
                false => MONITOR_EVERY,
            };
            let watch = self.watches.get(&(host, resource.clone()));
            if watch.is_some_and(|watch| watch.runs > 0 || watch.is_given_up) {
                return None;
            }
            // Monitors that run go on without a leader, but for those that a plan has ended for a promotion, which may have to wait. To have them
            // begin takes a leader that nothing keeps from planning.
            let known = truth.resources.get(resource);
            let has_roles = known.is_some_and(|known| known.promoted_max > 0);
            let is_there = |(on, id): &(Host, String)| truth.machines[on.0].stages.contains_key(id);
            let machines = truth.machines.iter();
            let calm_since = machines.map(|machine| machine.disturbed.max(machine.began));
            let acted = match self.acts.is_empty() && !self.unstopped.iter().any(is_there) {
                true => self.acted,
                false => truth.now,
            };
            let calm_since = calm_since.fold(self.quiet_since.max(acted), Time::max);
            let last = match watch {
                Some(watch) if watch.is_monitored && !has_roles => watch.last,
                Some(watch) => watch.last.max(calm_since),
                None => calm_since,
            };
            let since = last.max(machine.disturbed).max(machine.began);
            // Its first look after a maintenance may not be due yet.
            if truth.may_rest
                && truth.now < truth.rested_until + START_DELAY
                && resource.starts_with("worker")
            {
                return None;
            }
            let silence = truth.now.saturating_sub(since);
            (silence > LATE * every).then(|| {
                let seconds = silence / crate::time::SECOND;
                format!(
                    "{resource} runs on {host}, and no monitor has looked at it for {seconds} s"
                )
            })
        };
        truth.hosts().find_map(|host| {
            let machine = &truth.machines[host.0];
            if !machine.daemon || machine.paused {
                return None;
            }
            let stages = machine.stages.iter();
            let mut running = stages.filter(|(_, stage)| **stage == Stage::Running);
            running.find_map(|(resource, _)| unwatched(host, resource))
        })
    }
}

impl Checker for Monitored {
    fn name(&self) -> &'static str {
        "monitored"
    }

    fn observe(&mut self, truth: &Truth, fact: &Fact) -> Result<(), String> {
        match fact {
            Fact::RunBegins {
                host,
                resource,
                action,
                recurring,
                ..
            } => {
                let key = (*host, resource.clone());
                if !recurring && self.unstopped.remove(&key) {
                    self.acted = truth.now;
                }
                if action != "monitor" {
                    self.acts.insert(key.clone());
                }
                let watch = self.watches.entry(key).or_default();
                watch.runs += 1;
                watch.is_monitored = *recurring;
                if !matches!(action.as_str(), "monitor" | "notify") {
                    watch.is_given_up = action == "stop";
                }
            }
            Fact::RunEnds {
                host,
                resource,
                action,
                ..
            } => {
                let key = (*host, resource.clone());
                if action != "monitor" && self.acts.remove(&key) {
                    self.acted = truth.now;
                }
                if action == "stop" && truth.machines[host.0].stages.contains_key(resource) {
                    self.unstopped.insert(key.clone());
                }
                if let Some(watch) = self.watches.get_mut(&key) {
                    watch.runs = watch.runs.saturating_sub(1);
                    watch.last = truth.now;
                }
            }
            Fact::PowerOff { host, .. } => {
                self.watches.retain(|(on, _), _| on != host);
                self.acts.retain(|(on, _)| on != host);
                self.unstopped.retain(|(on, _)| on != host);
                self.asked.retain(|(on, _), _| on != host);
            }
            // What a plan begins after a fencing waits for its end. Nobody waits until a machine is on again, but for one that is let in.
            Fact::FenceAsked {
                by, device, action, ..
            } => {
                self.quiet_since = truth.now;
                if action != "on" || truth.has_gate {
                    *self.asked.entry((*by, device.clone())).or_default() += 1;
                    self.acts.insert((*by, device.clone()));
                }
            }
            Fact::FenceAnswered { by, device } => {
                let key = (*by, device.clone());
                let left = self.asked.entry(key.clone()).or_default();
                *left = left.saturating_sub(1);
                if *left == 0 && self.acts.remove(&key) {
                    self.acted = truth.now;
                }
            }
            Fact::QuietBegins => self.quiet_since = truth.now,
            // Every machine shows its state again and again.
            Fact::StateShown { .. } if !truth.quiet || truth.may_rest => {}
            Fact::StateShown { .. } | Fact::End => {
                return self.unwatched(truth).map_or(Ok(()), Err);
            }
            _ => {}
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::super::bad_worlds::{begins, ends, set, world};
    use super::*;
    use crate::time::SECOND;
    use crate::truth::PowerCause;

    fn looks(fact: Fact) -> Fact {
        match fact {
            Fact::RunBegins {
                host,
                resource,
                action,
                name,
                ..
            } => Fact::RunBegins {
                host,
                resource,
                action,
                name,
                recurring: true,
            },
            other => other,
        }
    }

    /// The database runs on the first machine, and was looked at there a moment ago.
    fn monitored() -> (Truth, Monitored) {
        let mut truth = world();
        truth.now = 100 * SECOND;
        set(&mut truth, 0, "db", Stage::Running);
        let mut monitored = Monitored::default();
        for fact in [
            begins(0, "db", "start", "1.1.1"),
            ends(0, "db", "start", 0),
            looks(begins(0, "db", "monitor", "")),
            ends(0, "db", "monitor", 0),
        ] {
            monitored.observe(&truth, &fact).expect("fine so far");
        }
        (truth, monitored)
    }

    #[test]
    fn bites_on_what_nobody_looks_at_any_more() {
        let (mut truth, mut monitored) = monitored();
        truth.now += LATE * MONITOR_EVERY;
        assert_eq!(monitored.observe(&truth, &Fact::End), Ok(()));
        truth.now += 1;
        assert!(monitored.observe(&truth, &Fact::End).is_err());
        // Where it does not run nobody has to look.
        set(&mut truth, 0, "db", Stage::Stopped);
        assert_eq!(monitored.observe(&truth, &Fact::End), Ok(()));
    }

    /// The database was started, and no plan has had it monitored yet.
    #[test]
    fn a_device_that_hangs_holds_monitors_up_as_long_as_somebody_asks_it() {
        let (mut truth, mut monitored) = monitored();
        let start = begins(0, "db", "start", "1.2.1");
        let asked = Fact::FenceAsked {
            by: Host(1),
            target: Host(2),
            device: "fence-n3".to_owned(),
            action: "off".to_owned(),
        };
        for fact in [start, ends(0, "db", "start", 0), asked] {
            monitored.observe(&truth, &fact).expect("no judgement");
        }
        truth.now += 30 * SECOND;
        assert_eq!(monitored.observe(&truth, &Fact::End), Ok(()));
        let loss = Fact::PowerOff {
            host: Host(1),
            cause: PowerCause::Outage,
        };
        monitored.observe(&truth, &loss).expect("no judgement");
        assert!(monitored.observe(&truth, &Fact::End).is_err());
    }

    #[test]
    fn a_look_elsewhere_is_none() {
        let (mut truth, mut monitored) = monitored();
        truth.now += LATE * MONITOR_EVERY + 1;
        for fact in [
            looks(begins(1, "db", "monitor", "")),
            ends(1, "db", "monitor", 7),
        ] {
            monitored.observe(&truth, &fact).expect("no judgement");
        }
        assert!(monitored.observe(&truth, &Fact::End).is_err());
        let look = looks(begins(0, "db", "monitor", ""));
        monitored.observe(&truth, &look).expect("no judgement");
        assert_eq!(monitored.observe(&truth, &Fact::End), Ok(()));
    }
}
