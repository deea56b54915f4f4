//! What operators wish is kept until they take it back: a maintenance, a standby, a ban, a machine that is to stay off, a
//! resource or a fence device that is to stay stopped.

use std::collections::{BTreeMap, BTreeSet};

use super::Checker;
use crate::time::{SECOND, Time};
use crate::truth::{Fact, Host, Truth, Wish, configured};

/// What was decided before may begin so long after the operator's answer.
const GRACE: Time = 2 * SECOND;

/// Whoever was cut off has heard of it so long after that is over.
const HEARING_TIME: Time = 4 * SECOND;

/// Follows who has heard of what.
#[derive(Debug, Default)]
pub struct Wishes {
    /// Since when each wish is known, and who was well since then: that one is held to it, also when it is cut off later.
    heard: BTreeMap<Wish, (Time, BTreeSet<Host>)>,
    /// Operators may have anybody fenced in a maintenance.
    fenced: BTreeSet<Host>,
    /// What each device has begun to switch off, and whether it was asked to switch that on again. Who stops a device meanwhile does not
    /// want the machine to stay off: it reads, and switches on, until the machine is back.
    begun: BTreeMap<(String, Host), bool>,
    /// What each device was asked to switch on before it was stopped: it may read that back.
    asked_on: BTreeSet<(String, Host)>,
}

impl Wishes {
    fn hears(&mut self, truth: &Truth) {
        self.heard
            .retain(|wish, (since, _)| truth.wishes.get(wish) == Some(since));
        let is_calm =
            |host: &Host| truth.now.saturating_sub(truth.machines[host.0].disturbed) > HEARING_TIME;
        for (wish, since) in &truth.wishes {
            if truth.now.saturating_sub(*since) > GRACE {
                let heard = self.heard.entry(wish.clone());
                let (_, heard) = heard.or_insert((*since, BTreeSet::new()));
                heard.extend(truth.hosts().filter(is_calm));
            }
        }
    }

    /// It goes on still, and this machine knows of it.
    fn binds(&self, host: Host, wish: &Wish) -> bool {
        let heard = self.heard.get(wish);
        heard.is_some_and(|(_, heard)| heard.contains(&host))
    }

    /// The device ends what it had begun before it was stopped.
    fn goes_on(&mut self, device: &str, target: Host, action: &str, is_stopped: bool) -> bool {
        let run = (device.to_owned(), target);
        if action == "off" {
            if !is_stopped {
                self.begun.insert(run, false);
            }
            return false;
        }
        if action == "on" && !is_stopped {
            self.asked_on.insert(run.clone());
        } else if action == "power-status" && self.asked_on.contains(&run) {
            return true;
        }
        let begun = self.begun.get_mut(&run);
        begun.is_some_and(|is_asked_on| {
            *is_asked_on |= action == "on";
            true
        })
    }
}

impl Checker for Wishes {
    fn name(&self) -> &'static str {
        "wishes"
    }

    fn observe(&mut self, truth: &Truth, fact: &Fact) -> Result<(), String> {
        match fact {
            Fact::OperatorFences { target } => {
                self.fenced.insert(*target);
            }
            // What an earlier life has heard may not be on its disk.
            Fact::DaemonUp { host, .. } => {
                for (_, heard) in self.heard.values_mut() {
                    heard.remove(host);
                }
                self.begun
                    .retain(|(_, target), is_asked_on| target != host || !*is_asked_on);
            }
            Fact::RunBegins {
                host,
                resource,
                action,
                ..
            } if !truth.wishes.is_empty() => {
                self.hears(truth);
                let named = || configured(resource).to_owned();
                let starts = matches!(action.as_str(), "start" | "promote" | "migrate_from");
                let why = if matches!(action.as_str(), "monitor" | "notify") {
                    return Ok(());
                } else if self.binds(*host, &Wish::Rest) {
                    "the cluster is in maintenance"
                } else if starts && self.binds(*host, &Wish::Standby(*host)) {
                    "it is in standby"
                } else if starts && self.binds(*host, &Wish::Ban(named(), *host)) {
                    "it is banned from there"
                } else if starts && self.binds(*host, &Wish::Stopped(named())) {
                    "it is to stay stopped"
                } else {
                    return Ok(());
                };
                return Err(format!("{action} of {resource} on {host}, although {why}"));
            }
            Fact::FenceAsked {
                by,
                target,
                device,
                action,
            } => {
                self.hears(truth);
                let is_asked = self.fenced.contains(target);
                let is_stopped = self.binds(*by, &Wish::Stopped(device.clone()));
                let goes_on = self.goes_on(device, *target, action, is_stopped);
                let why = if is_stopped && !goes_on {
                    "that device is to stay stopped"
                } else if action == "on" && self.binds(*by, &Wish::Off(*target)) {
                    "it is to stay off"
                } else if action == "off" && !is_asked && self.binds(*by, &Wish::Rest) {
                    "the cluster is in maintenance"
                } else {
                    return Ok(());
                };
                return Err(format!(
                    "{by} asks {device} for {action} of {target}, although {why}"
                ));
            }
            _ => {}
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use quorate_core::base::ids::Session;

    use super::super::bad_worlds::{begins, world};
    use super::*;

    /// A world in which this was wished for and granted a second ago.
    fn wished(wish: Wish) -> Truth {
        let mut truth = world();
        truth.now = 100 * SECOND;
        truth.wishes.insert(wish, 99 * SECOND);
        truth
    }

    fn asks(device: &str, action: &str) -> Fact {
        Fact::FenceAsked {
            by: Host(0),
            target: Host(1),
            device: device.into(),
            action: action.into(),
        }
    }

    /// What goes against a wish is seen once the answer is known everywhere.
    #[track_caller]
    fn bites(wish: Wish, fact: &Fact) {
        let mut truth = wished(wish);
        assert_eq!(Wishes::default().observe(&truth, fact), Ok(()));
        truth.now += 2 * SECOND;
        assert!(Wishes::default().observe(&truth, fact).is_err());
        truth.wishes.clear();
        assert_eq!(Wishes::default().observe(&truth, fact), Ok(()));
    }

    #[test]
    fn bites_on_whatever_goes_against_a_wish() {
        let start = begins(1, "db", "start", "1.1.1");
        bites(Wish::Rest, &start);
        bites(Wish::Rest, &begins(0, "db", "stop", "local.1.1.1.1"));
        bites(Wish::Rest, &asks("fence-n2", "off"));
        bites(Wish::Standby(Host(1)), &start);
        bites(Wish::Ban("db".into(), Host(1)), &start);
        bites(Wish::Stopped("db".into()), &start);
        bites(Wish::Stopped("fence-n2".into()), &asks("fence-n2", "off"));
        bites(Wish::Off(Host(1)), &asks("fence-n2", "on"));
    }

    #[test]
    fn what_is_no_part_of_it_may_go_on() {
        let mut truth = wished(Wish::Rest);
        truth.wishes.insert(Wish::Standby(Host(1)), 0);
        truth.wishes.insert(Wish::Off(Host(0)), 0);
        truth.now += 10 * SECOND;
        let mut wishes = Wishes::default();
        let by_hand = Fact::OperatorFences { target: Host(1) };
        let fine = [by_hand, asks("fence-n2", "off"), asks("fence-n2", "on")];
        let looks = begins(1, "db", "monitor", "1.1.1");
        for fact in fine.iter().chain([&looks]) {
            assert_eq!(wishes.observe(&truth, fact), Ok(()), "{fact:?}");
        }
    }

    #[test]
    fn a_device_that_was_stopped_ends_what_it_had_begun_and_no_more() {
        let mut truth = wished(Wish::Stopped("fence-n2".into()));
        let mut wishes = Wishes::default();
        assert_eq!(wishes.observe(&truth, &asks("fence-n2", "off")), Ok(()));
        truth.now += 10 * SECOND;
        for action in ["power-status", "on", "on"] {
            assert_eq!(wishes.observe(&truth, &asks("fence-n2", action)), Ok(()));
        }
        assert!(wishes.observe(&truth, &asks("fence-n2", "off")).is_err());
        let back = Fact::DaemonUp {
            host: Host(1),
            session: Session(1),
        };
        assert_eq!(wishes.observe(&truth, &back), Ok(()));
        assert!(wishes.observe(&truth, &asks("fence-n2", "on")).is_err());
    }

    /// Seed 1798316686195.
    #[test]
    fn it_reads_back_what_it_had_begun_to_switch_on() {
        for (has_begun, is_wrong) in [(true, false), (false, true)] {
            let mut truth = wished(Wish::Stopped("fence-n2".into()));
            let mut wishes = Wishes::default();
            if has_begun {
                assert_eq!(wishes.observe(&truth, &asks("fence-n2", "on")), Ok(()));
            }
            truth.now += 10 * SECOND;
            let reads = wishes.observe(&truth, &asks("fence-n2", "power-status"));
            assert_eq!(reads.is_err(), is_wrong);
        }
    }

    /// Who has heard of a maintenance keeps it when it is cut off; who has not cannot.
    #[test]
    fn who_has_heard_of_a_maintenance_keeps_it_alone() {
        let mut truth = wished(Wish::Rest);
        truth.now += 2 * SECOND;
        truth.machines[1].disturbed = truth.now;
        let mut wishes = Wishes::default();
        let looks = begins(0, "db", "monitor", "");
        assert_eq!(wishes.observe(&truth, &looks), Ok(()));
        truth.machines[0].disturbed = truth.now + SECOND;
        truth.now += 2 * SECOND;
        let stops = |host| begins(host, "db", "stop", "local.1.1.1.1");
        assert_eq!(wishes.observe(&truth, &stops(1)), Ok(()));
        assert!(wishes.observe(&truth, &stops(0)).is_err());
    }
}
