//! Slow is not dead: what nobody has a reason to move stays where it is.
//!
//! Two things are judged. A machine that a majority can talk to stops nothing for want of a quorum, whatever becomes of the
//! others: they elect a leader in time. And as long as nothing worse than slowness has befallen the cluster (pauses, load and
//! slow disks below the detection time, wrong wall clocks), nobody stops, demotes or fences anything.

use std::collections::{BTreeMap, BTreeSet};

use quorate_core::state::marks::is_local;

use super::Checker;
use crate::time::{SECOND, Time};
use crate::truth::{Fact, Host, Truth};

/// A fault may be answered for so long after it healed.
const ANSWER_TIME: Time = 4 * SECOND;

/// Everything has found its place so long after the last daemon started, and the ticket was granted.
const SETTLING_TIME: Time = 10 * SECOND;

/// Follows when the last daemon started, and whom the others count as lost.
#[derive(Debug, Default)]
pub struct Steady {
    started: Time,
    /// Somebody was asked to power them off. Whoever hears that it was lost stops, however well it can talk since.
    condemned: BTreeSet<Host>,
    /// Since when an agent works on something, by machine and resource.
    works: BTreeMap<(Host, String), Time>,
    /// When a machine last came to the end of work that it had begun long before.
    long_work: BTreeMap<Host, Time>,
    /// Each machine's transitions of its own: what an earlier life of its daemon had decided may go on beside those of the next.
    judged: BTreeSet<(Host, String)>,
}

/// A majority of the voters, this machine among them, was touched by no fault, and could talk to each other, each to each.
/// Where members come and go, or a device has lied about it, nobody can say that from outside. If two others were touched, one may
/// have been the leader and the other the next one: that takes two elections. One takes long, too, where it needs a slow disk; and too long for those
/// that nobody can fence, where it needs a machine under load.
pub(super) fn has_quorum(truth: &Truth, host: Host) -> bool {
    let machine = &truth.machines[host.0];
    let is_over = |last: Time| truth.now.saturating_sub(last) > ANSWER_TIME;
    let is_calm = |host: &Host| is_over(truth.machines[host.0].disturbed);
    // Who has been dead for long was replaced long ago, if it led.
    let is_gone = |host: &Host| {
        let machine = &truth.machines[host.0];
        !machine.daemon && is_over(machine.ended)
    };
    let touched = truth.hosts().filter(|host| !is_calm(host)).count();
    let lately = truth
        .hosts()
        .filter(|host| !is_calm(host) && !is_gone(host));
    if !truth.keeps_members() || machine.belied || lately.count() > 1 {
        return false;
    }
    // A leader that is back already disturbs the election, whatever becomes of it next, and the second one comes too late for those that
    // nobody can fence: others wait for their leases only.
    let is_back = |host: Host| {
        let machine = &truth.machines[host.0];
        let was_back = machine.began > 0 && !is_over(machine.began);
        was_back || machine.powered && machine.daemon && !machine.paused
    };
    if !truth.has_devices && truth.hosts().any(|host| !is_calm(&host) && is_back(host)) {
        return false;
    }
    let meets = |one: Host, other: Host| {
        let apart = truth.machines[one.0].apart.get(&other);
        one == other || apart.is_none_or(|last| is_over(*last))
    };
    let votes_in_time = |host: &Host| {
        let machine = &truth.machines[host.0];
        let is_loaded = !truth.has_devices && machine.loaded.is_some_and(|last| !is_over(last));
        touched == 0 || !(machine.slow_disk || is_loaded)
    };
    let is_in = |set: u32, host: &Host| set & 1 << host.0 != 0;
    let count = truth.machines.len() as u32;
    (0..1_u32 << count).any(|set| {
        let members: Vec<Host> = truth.hosts().filter(|host| is_in(set, host)).collect();
        is_in(set, &host)
            && set.count_ones() > count / 2
            && members.iter().all(is_calm)
            && members.iter().all(votes_in_time)
            && members
                .iter()
                .all(|one| members.iter().all(|other| meets(*one, *other)))
    })
}

impl Steady {
    /// Whether a machine decides now to stop what it runs. What it decides is carried out later: as long as an agent works on a
    /// resource nothing else does, and the rest comes in its order.
    fn decides(&mut self, truth: &Truth, host: Host, name: &str) -> bool {
        // local, term, number, action, session
        let parts: Vec<&str> = name.split('.').collect();
        let transition = match parts.as_slice() {
            [_, term, number, _, session] => format!("{term}.{number}.{session}"),
            _ => name.to_owned(),
        };
        let is_new = self.judged.insert((host, transition));
        is_new && self.long_work.get(&host) != Some(&truth.now)
    }

    fn is_mere_slowness(&self, truth: &Truth) -> bool {
        let unsettled = self.started.max(truth.ticket_asked);
        !truth.has_cause
            && truth.machines.iter().all(|machine| machine.daemon)
            && truth.now.saturating_sub(unsettled) > SETTLING_TIME
    }
}

impl Checker for Steady {
    fn name(&self) -> &'static str {
        "steady"
    }

    fn observe(&mut self, truth: &Truth, fact: &Fact) -> Result<(), String> {
        match fact {
            Fact::DaemonUp { host, .. } => {
                self.started = truth.now;
                self.condemned.remove(host);
            }
            Fact::RunBegins {
                host,
                resource,
                action,
                name,
                recurring,
            } => {
                if !recurring {
                    // What follows long work at once is part of it: a stop that was cut short, and is tried again.
                    let follows = self.long_work.get(host) == Some(&truth.now);
                    let begun = if follows { 0 } else { truth.now };
                    self.works.insert((*host, resource.clone()), begun);
                }
                let is_own = is_local(name) && self.decides(truth, *host, name);
                if !matches!(action.as_str(), "stop" | "demote") {
                    return Ok(());
                }
                if is_own && !self.condemned.contains(host) && has_quorum(truth, *host) {
                    return Err(format!(
                        "{host} stops {resource} for want of a quorum, and is one of a majority that can talk to each other"
                    ));
                }
                if self.is_mere_slowness(truth) {
                    return Err(format!(
                        "{action} of {resource} on {host}, although nothing was worse than slow"
                    ));
                }
            }
            Fact::RunEnds {
                host,
                resource,
                recurring: false,
                ..
            } => {
                let begun = self.works.remove(&(*host, resource.clone()));
                if begun.is_some_and(|begun| truth.now.saturating_sub(begun) > ANSWER_TIME) {
                    self.long_work.insert(*host, truth.now);
                }
            }
            Fact::FenceAsked {
                by, target, action, ..
            } if matches!(action.as_str(), "off" | "reboot") => {
                self.condemned.insert(*target);
                if self.is_mere_slowness(truth) {
                    return Err(format!(
                        "{by} has {target} fenced, although nothing was worse than slow"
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
    use super::super::bad_worlds::{begins, ends, world};
    use super::*;

    /// A world that has been well for long, in which something has happened once.
    fn well() -> Truth {
        let mut truth = world();
        truth.now = 100 * SECOND;
        truth.all_vote_since = Some(0);
        truth.has_cause = true;
        truth.has_devices = true;
        truth
    }

    fn part(truth: &mut Truth, one: usize, other: usize) {
        let now = truth.now;
        truth.machines[one].apart.insert(Host(other), now);
        truth.machines[other].apart.insert(Host(one), now);
    }

    #[test]
    fn bites_when_one_of_a_majority_gives_up() {
        let mut truth = well();
        let gives_up = begins(0, "db", "stop", "local.1.1.1.1");
        let mut steady = Steady::default();
        assert!(steady.observe(&truth, &gives_up).is_err());
        // That another one is gone is no reason.
        part(&mut truth, 0, 2);
        part(&mut truth, 1, 2);
        let gives_up = begins(0, "db", "stop", "local.1.2.1.1");
        assert!(steady.observe(&truth, &gives_up).is_err());
        // Those that it can talk to cannot talk to each other: it leads.
        let mut between = well();
        part(&mut between, 1, 2);
        let gives_up = begins(0, "db", "stop", "local.1.3.1.1");
        assert!(steady.observe(&between, &gives_up).is_err());
        let ordered = begins(0, "db", "stop", "1.1.1");
        assert_eq!(steady.observe(&truth, &ordered), Ok(()));
    }

    #[test]
    fn whoever_was_touched_or_left_alone_may() {
        let gives_up = begins(0, "db", "stop", "local.1.1.1.1");
        let judge = |truth: &Truth| Steady::default().observe(truth, &gives_up);
        let mut touched = well();
        touched.machines[0].disturbed = 97 * SECOND;
        assert_eq!(judge(&touched), Ok(()));
        let mut others = well();
        others.machines[1].disturbed = 97 * SECOND;
        assert!(judge(&others).is_err());
        others.has_devices = false;
        assert_eq!(judge(&others), Ok(()), "it is back, and nobody can wait");
        others.machines[1].daemon = false;
        assert!(judge(&others).is_err(), "it disturbs nobody");
        others.machines[2].disturbed = 97 * SECOND;
        assert_eq!(judge(&others), Ok(()));
        let mut slow = well();
        slow.machines[1].slow_disk = true;
        assert!(judge(&slow).is_err(), "the others do without it");
        slow.machines[2].disturbed = 97 * SECOND;
        assert_eq!(judge(&slow), Ok(()), "the next leader needs it");
        let mut alone = well();
        part(&mut alone, 0, 1);
        part(&mut alone, 0, 2);
        assert_eq!(judge(&alone), Ok(()));
        let mut lost = Steady::default();
        let asked = Fact::FenceAsked {
            by: Host(1),
            target: Host(0),
            device: "fence-n1".into(),
            action: "reboot".into(),
        };
        assert_eq!(lost.observe(&well(), &asked), Ok(()));
        assert_eq!(lost.observe(&well(), &gives_up), Ok(()));
        let mut changing = well();
        changing.all_vote_since = None;
        assert_eq!(judge(&changing), Ok(()));
    }

    #[test]
    fn who_died_long_ago_excuses_nobody() {
        let gives_up = begins(0, "db", "stop", "local.1.1.1.1");
        for (ended, is_wrong) in [(97 * SECOND, false), (50 * SECOND, true)] {
            let mut truth = well();
            truth.machines.resize(5, truth.machines[0].clone());
            for machine in &mut truth.machines[3..] {
                (machine.daemon, machine.ended) = (false, ended);
                machine.disturbed = truth.now;
            }
            let verdict = Steady::default().observe(&truth, &gives_up);
            assert_eq!(verdict.is_err(), is_wrong);
        }
    }

    #[test]
    fn what_was_decided_in_time_may_be_done_late() {
        let mut truth = well();
        let mut steady = Steady::default();
        let starts = begins(0, "db", "start", "1.1.1");
        assert_eq!(steady.observe(&truth, &starts), Ok(()));
        truth.now += 10 * SECOND;
        assert_eq!(steady.observe(&truth, &ends(0, "db", "start", 1)), Ok(()));
        for name in ["local.1.1.1.1", "local.1.1.2.1"] {
            let stops = begins(0, "db", "stop", name);
            assert_eq!(steady.observe(&truth, &stops), Ok(()));
            truth.now += SECOND;
        }
        let again = begins(0, "db", "stop", "local.1.2.1.1");
        assert!(steady.observe(&truth, &again).is_err());
    }

    #[test]
    fn bites_when_anything_moves_for_mere_slowness() {
        let mut truth = well();
        truth.has_cause = false;
        let mut steady = Steady::default();
        let stops = begins(0, "db", "stop", "1.1.1");
        assert!(steady.observe(&truth, &stops).is_err());
        let fences = Fact::FenceAsked {
            by: Host(0),
            target: Host(1),
            device: "fence-n2".into(),
            action: "off".into(),
        };
        assert!(steady.observe(&truth, &fences).is_err());
        truth.has_cause = true;
        assert_eq!(steady.observe(&truth, &stops), Ok(()));
        assert_eq!(steady.observe(&truth, &fences), Ok(()));
    }
}
