//! Invariant 6: no healthy, connected node is fenced for loss of contact; fencing ends.

use std::collections::{BTreeMap, BTreeSet};

use quorate_core::api::event::Outcome;
use quorate_core::state::marks::is_local;

use super::Checker;
use super::steady::has_quorum;
use crate::time::{SECOND, Time};
use crate::truth::{Fact, Host, PowerCause, Truth};

/// A fault may be answered by fencing for so long after it healed.
const ANSWER_TIME: Time = 4 * SECOND;

/// Whoever starts has caught up and votes after so long.
const VOTING_TIME: Time = 10 * SECOND;

/// A failed stop or an operator's wish may be answered for so long after it.
const REASON_TIME: Time = 200 * SECOND;

/// So many fencings of one machine are an answer to the last faults; more are a loop. (A device's random delay may end just when the
/// machine is back, and once more.)
const QUIET_FENCINGS_MAX: u32 = 3;

/// Follows who was fenced although nothing was wrong with it.
#[derive(Debug, Default)]
pub struct Fencing {
    /// Until when there is a reason beside loss of contact: a failed stop of this resource, or an operator's wish.
    reasons: BTreeMap<(Host, Option<String>), Time>,
    /// What has failed to stop, and was not stopped since: a fencing for that may wait for its device for any time.
    unstopped: BTreeSet<(Host, String)>,
    /// Stops that nodes run for want of a leader: none has heard yet of what failed before them.
    own: BTreeSet<(Host, String)>,
    /// What devices were asked for since a machine has booted: when, by whom, and whether nothing was wrong with it then.
    asked: BTreeMap<(Host, Time), (Host, bool)>,
    /// When a device was asked for what it has just done.
    done: BTreeMap<Host, Time>,
    quiet: BTreeMap<Host, u32>,
    /// When each daemon started.
    started: BTreeMap<Host, Time>,
}

impl Checker for Fencing {
    fn name(&self) -> &'static str {
        "fencing"
    }

    fn observe(&mut self, truth: &Truth, fact: &Fact) -> Result<(), String> {
        match fact {
            Fact::DaemonUp { host, .. } => {
                self.started.insert(*host, truth.now);
            }
            Fact::OperatorFences { target } => {
                self.reasons
                    .insert((*target, None), truth.now + REASON_TIME);
            }
            Fact::RunBegins {
                host,
                resource,
                action,
                name,
                ..
            } if action == "stop" && is_local(name) => {
                self.own.insert((*host, resource.clone()));
            }
            Fact::RunEnds {
                host,
                resource,
                action,
                outcome,
                ..
            } if action == "stop" => {
                let is_own = self.own.remove(&(*host, resource.clone()));
                match *outcome == Outcome::Exited(0) {
                    true => self.unstopped.remove(&(*host, resource.clone())),
                    false => self.unstopped.insert((*host, resource.clone())),
                };
                let key = (*host, Some(resource.clone()));
                if *outcome != Outcome::Exited(0) {
                    self.reasons.insert(key, truth.now + REASON_TIME);
                } else if let Some(until) = self.reasons.get_mut(&key)
                    && !truth.devices_may_wait
                    && !is_own
                {
                    // It has stopped after all; what was asked for may be on its way, or wait for its device.
                    *until = (*until).min(truth.now + ANSWER_TIME);
                }
            }
            Fact::FenceAsked {
                by, target, action, ..
            } if action == "off" || action == "reboot" => {
                // While not all have a vote, one that is cut off may be the only voter, and nobody else is company.
                let apart = truth.machines[by.0].apart.get(target);
                let is_apart = apart.is_some_and(|at| truth.now - at <= ANSWER_TIME);
                // A machine that `quorate recover` gave up is refused by the survivor, and so knows that it is running.
                let is_refused = truth.machines[by.0].is_of_former_lineage;
                let may_lead_alone = truth.all_vote_since.is_none() && is_apart && !is_refused;
                let innocent = self.is_innocent(truth, *target) && !may_lead_alone;
                self.asked.insert((*target, truth.now), (*by, innocent));
            }
            // A former request that failed excuses nothing: who was back since must not be switched off by the next one.
            Fact::DeviceActs { target, asked_at } => {
                self.done.insert(*target, *asked_at);
            }
            // Without a quorum it had to stop what it ran; where that takes too long this is what the watchdog is for.
            Fact::WatchdogBites { host }
                if self.is_innocent(truth, *host) && has_quorum(truth, *host) =>
            {
                return Err(format!(
                    "its watchdog resets {host} although it is healthy and connected"
                ));
            }
            // What a boot has failed to stop is gone with it.
            Fact::Booted { host, .. } => {
                self.asked.retain(|(target, _), _| target != host);
                self.reasons.retain(|(on, _), _| on != host);
                self.unstopped.retain(|(on, _)| on != host);
                self.own.retain(|(on, _)| on != host);
            }
            Fact::PowerOff {
                host,
                cause: PowerCause::Fenced,
            } => {
                let asked = self
                    .done
                    .remove(host)
                    .and_then(|at| Some((at, self.asked.get(&(*host, at))?)));
                if let Some((at, (by, true))) = asked {
                    return Err(format!(
                        "{by} had {host} fenced (asked for at {}) although it was healthy and connected",
                        crate::time::show(at).trim()
                    ));
                }
                if truth.quiet {
                    let count = self.quiet.entry(*host).or_default();
                    *count += 1;
                    if *count > QUIET_FENCINGS_MAX {
                        return Err(format!(
                            "{host} was fenced {count} times after the last fault"
                        ));
                    }
                }
            }
            _ => {}
        }
        Ok(())
    }
}

impl Fencing {
    /// Where members come and go, one that has just started may have no vote yet. The others may be two then, and if they lose each
    /// other, either may have the other one fenced.
    fn may_be_a_pair(&self, truth: &Truth, target: Host) -> bool {
        let since = |then: Time| truth.now.saturating_sub(then);
        let others = || truth.hosts().filter(|host| *host != target);
        let has_no_vote = |host: Host| {
            let started = self.started.get(&host);
            !truth.machines[host.0].daemon || started.is_some_and(|then| since(*then) < VOTING_TIME)
        };
        !truth.keeps_members()
            && others().any(|host| since(truth.machines[host.0].disturbed) <= ANSWER_TIME)
            && others().any(has_no_vote)
    }

    fn is_innocent(&self, truth: &Truth, target: Host) -> bool {
        let machine = &truth.machines[target.0];
        let since = |then: Time| truth.now.saturating_sub(then);
        machine.powered
            && machine.daemon
            && (!machine.paused || machine.hiccup)
            && !machine.belied
            && since(machine.disturbed) > ANSWER_TIME
            && !self.may_be_a_pair(truth, target)
            && !(truth.devices_may_wait && self.unstopped.iter().any(|(on, _)| *on == target))
            && !self
                .reasons
                .iter()
                .any(|((on, _), until)| *on == target && *until >= truth.now)
    }
}

#[cfg(test)]
mod tests {
    use super::super::bad_worlds::{ends, world};
    use super::*;

    fn ask() -> Fact {
        Fact::FenceAsked {
            by: Host(0),
            target: Host(1),
            device: "fence-n2".into(),
            action: "off".into(),
        }
    }

    const OFF: Fact = Fact::PowerOff {
        host: Host(1),
        cause: PowerCause::Fenced,
    };

    /// The device does what it was asked for at that time.
    fn goes_off(fencing: &mut Fencing, truth: &Truth, asked_at: Time) -> Result<(), String> {
        let target = Host(1);
        fencing.observe(truth, &Fact::DeviceActs { target, asked_at })?;
        fencing.observe(truth, &OFF)
    }

    #[test]
    fn a_former_request_that_failed_excuses_no_later_one() {
        let mut truth = world();
        truth.now = 100 * SECOND;
        truth.machines[1].disturbed = truth.now;
        for (later, is_wrong) in [(0, false), (30 * SECOND, true)] {
            let mut fencing = Fencing::default();
            fencing.observe(&truth, &ask()).expect("it is cut off");
            truth.now += later;
            fencing.observe(&truth, &ask()).expect("it harms nobody");
            let verdict = goes_off(&mut fencing, &truth, truth.now);
            assert_eq!(verdict.is_err(), is_wrong);
        }
    }

    #[test]
    fn one_of_two_voters_may_be_fenced_while_the_third_has_no_vote_yet() {
        let mut truth = world();
        truth.now = 100 * SECOND;
        truth.machines[0].disturbed = truth.now;
        let starts = Fact::DaemonUp {
            host: Host(2),
            session: quorate_core::base::ids::Session(1),
        };
        for (keeps_members, is_wrong) in [(false, false), (true, true)] {
            truth.all_vote_since = keeps_members.then_some(0);
            let mut fencing = Fencing::default();
            assert_eq!(fencing.observe(&truth, &starts), Ok(()));
            assert_eq!(fencing.observe(&truth, &ask()), Ok(()));
            assert_eq!(goes_off(&mut fencing, &truth, truth.now).is_err(), is_wrong);
        }
    }

    #[test]
    fn a_machine_that_was_given_up_must_not_fence_the_survivor_that_it_hears() {
        let mut truth = world();
        (truth.now, truth.all_vote_since) = (100 * SECOND, None);
        truth.machines[0].apart.insert(Host(1), truth.now);
        for was_given_up in [false, true] {
            truth.machines[0].is_of_former_lineage = was_given_up;
            let mut fencing = Fencing::default();
            assert_eq!(fencing.observe(&truth, &ask()), Ok(()));
            let verdict = goes_off(&mut fencing, &truth, truth.now);
            assert_eq!(verdict.is_err(), was_given_up);
        }
    }

    #[test]
    fn bites_on_fencing_a_healthy_node() {
        let mut truth = world();
        truth.now = 100 * SECOND;
        let mut fencing = Fencing::default();
        fencing
            .observe(&truth, &ask())
            .expect("asking harms nobody");
        assert!(goes_off(&mut fencing, &truth, truth.now).is_err());
    }

    #[test]
    fn a_fault_or_a_failed_stop_excuses_it() {
        let mut truth = world();
        truth.now = 100 * SECOND;
        truth.machines[1].disturbed = 97 * SECOND;
        let mut fencing = Fencing::default();
        fencing
            .observe(&truth, &ask())
            .expect("asking harms nobody");
        assert_eq!(goes_off(&mut fencing, &truth, truth.now), Ok(()));
        truth.machines[1].disturbed = 0;
        fencing
            .observe(&truth, &ends(1, "db", "stop", 1))
            .expect("noted");
        fencing
            .observe(&truth, &ask())
            .expect("asking harms nobody");
        assert_eq!(goes_off(&mut fencing, &truth, truth.now), Ok(()));
    }

    #[test]
    fn a_failed_stop_is_no_reason_any_more_once_that_has_stopped() {
        let mut truth = world();
        truth.now = 100 * SECOND;
        for (stopped, is_wrong) in [("address", false), ("db", true)] {
            let mut fencing = Fencing::default();
            for fact in [ends(1, "db", "stop", 1), ends(1, stopped, "stop", 0)] {
                assert_eq!(fencing.observe(&truth, &fact), Ok(()));
            }
            truth.now += ANSWER_TIME + 1;
            assert_eq!(fencing.observe(&truth, &ask()), Ok(()));
            assert_eq!(goes_off(&mut fencing, &truth, truth.now).is_err(), is_wrong);
        }
    }

    /// Seed 1798272921695: the leader knew of the failure, and not yet of the stop that the node had run by itself.
    #[test]
    fn a_stop_of_which_no_leader_has_heard_takes_no_reason_away() {
        let mut truth = world();
        truth.now = 100 * SECOND;
        let mut fencing = Fencing::default();
        fencing
            .observe(&truth, &ends(1, "db", "stop", 1))
            .expect("noted");
        fencing.own.insert((Host(1), "db".to_owned()));
        fencing
            .observe(&truth, &ends(1, "db", "stop", 0))
            .expect("noted");
        for (later, is_wrong) in [(ANSWER_TIME + 1, false), (REASON_TIME, true)] {
            truth.now += later;
            assert_eq!(fencing.observe(&truth, &ask()), Ok(()));
            assert_eq!(goes_off(&mut fencing, &truth, truth.now).is_err(), is_wrong);
        }
    }

    #[test]
    fn bites_on_a_loop() {
        let mut truth = world();
        truth.quiet = true;
        truth.now = SECOND;
        let mut fencing = Fencing::default();
        let ends_at = (0..10).find(|_| fencing.observe(&truth, &OFF).is_err());
        assert_eq!(ends_at, Some(QUIET_FENCINGS_MAX));
    }
}
