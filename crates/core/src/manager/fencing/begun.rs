//! What this node has begun to switch off, and is to be on again, is on its disk before a device is asked for it.
//!
//! Whoever dies meanwhile leaves a machine off. The next leader has it fenced once more, and powered on after that; but of a pair the
//! one that is left waits for the other (R7), which is off, and one of two outlets may be off while the machine runs on.

use std::collections::BTreeMap;

use super::{Context, FencingCoordinator, Finished, Job, LATE_MS, LOOK_MS, Phase, Waiter};
use crate::api::admin::FenceAction;
use crate::api::event::AgentCall;
use crate::base::cbor;
use crate::base::ids::{Boot, LogIndex, Millis, NodeName};
use crate::base::seeded::{self, Bug};
use crate::state::devices;
use crate::state::facts;
use crate::state::power::stays_off;
use crate::state::{ClusterState, Presence};

/// The name of the record on disk.
pub const KEY: &str = "begun";
/// Whoever comes back later than this finds a machine that somebody may be at work on: it stays as it is.
const KNOWN_FOR_MS: u64 = 900_000;
/// So long after its start a daemon listens for the machine that it would power on.
const LISTEN_MS: u64 = 5_000;
/// A later attempt at the same power-off counts anew after so long.
const FRESH_MS: u64 = 60_000;
/// A slow disk keeps a leader from fencing for no longer than this.
const NOTE_MS: u64 = 250;
/// A device that was asked for it may act until then, whoever answers meanwhile and whoever dies.
const ACTS_WITHIN_MS: u64 = 120_000;
/// Between two attempts: the power-off that an earlier life began may have ended after the first one.
const AGAIN_MS: u64 = 30_000;

/// A machine that is being switched off, and is to be on again.
#[derive(Debug, Clone, PartialEq, Eq, minicbor::Encode, minicbor::Decode)]
#[cbor(map)]
struct Begun {
    #[n(0)]
    target: NodeName,
    #[n(1)]
    boot: Boot,
    /// All that may be asked for it.
    #[n(2)]
    devices: Vec<String>,
    #[n(3)]
    wall_ms: i64,
    /// How far this node's log was applied then: up to there it knows of no later boot.
    #[n(4)]
    #[cbor(default)]
    applied: LogIndex,
    /// It is to stay off: all that counts is that the disk takes this.
    #[n(5)]
    #[cbor(default)]
    stays_off: bool,
}

impl Begun {
    /// Where its machine is back in another boot already, a device that is still at it ends that one.
    fn goes_on_as(&mut self, state: &ClusterState) {
        let status = state.node(&self.target);
        let boot = state.boot(&self.target);
        // The log may not know of the boot yet that was to end, but of the one before.
        if status.is_some_and(|status| status.presence == Presence::Online) && self.boot != boot {
            (self.boot, self.applied) = (boot, state.applied);
        }
    }

    fn is_like(&self, other: &Self) -> bool {
        self.target == other.target && self.boot == other.boot && self.stays_off == other.stays_off
    }
}

/// One that an earlier life of this daemon has begun, or this one for another node.
#[derive(Debug)]
struct Left {
    begun: Begun,
    /// When it is powered on, if it does not answer until then.
    next: Millis,
    /// The log had the end of that boot while a device was still at it here: that may end the next one.
    is_overtaken: bool,
}

/// What is on disk of it.
#[derive(Debug, Default)]
pub(super) struct Notes {
    own: Vec<Begun>,
    left: Vec<Left>,
    written: Vec<Begun>,
    /// Counts what was given to the disk.
    number: u64,
    durable: u64,
}

impl Notes {
    /// From the records of the disk. What this version cannot read is of no use to it.
    pub fn read(records: &BTreeMap<String, Vec<u8>>, now: Millis) -> Self {
        let bytes = records.get(KEY);
        let begun = bytes.and_then(|bytes| minicbor::decode::<Vec<Begun>>(bytes).ok());
        let written = begun.unwrap_or_default();
        let is_to_be_on = |begun: &&Begun| !begun.stays_off;
        let left = written.iter().filter(is_to_be_on).map(|begun| Left {
            begun: begun.clone(),
            next: now.plus(LISTEN_MS),
            is_overtaken: false,
        });
        Self {
            left: left.collect(),
            written,
            ..Self::default()
        }
    }

    /// Takes one in; the number of the note that has it.
    fn add(&mut self, begun: Begun) -> u64 {
        let is_fresh = |known: &Begun| {
            known.is_like(&begun) && begun.wall_ms.abs_diff(known.wall_ms) < FRESH_MS
        };
        let is_written = self.written.iter().any(is_fresh);
        if !self.own.iter().any(is_fresh) {
            self.own.retain(|known| !known.is_like(&begun));
            self.own.push(begun);
        }
        self.number + u64::from(!is_written)
    }

    /// What was to stay off is to be on again.
    pub fn wanted_on(&mut self, job: &Job, context: &Context<'_>) {
        self.add(begun(job, context));
    }

    /// Somebody decides otherwise: it is to stay off, or to be on at once.
    pub fn forget(&mut self, target: &NodeName) {
        self.own.retain(|begun| begun.target != *target);
        self.left.retain(|left| left.begun.target != *target);
    }

    pub fn deadline(&self) -> Option<Millis> {
        self.left.iter().map(|left| left.next).min()
    }
}

/// One of two votes, or the only one: whoever is left has no leader that would look after it.
fn is_of_pair(state: &ClusterState, node: &NodeName) -> bool {
    state.is_voter(node) && state.voters().count() <= 2
}

/// Only a leader's plans want it, and this node leads no more, or may have stood still and have a successor. That one has seen to it, and the
/// machine may be well again.
pub(super) fn may_be_outdated(job: &Job, context: &Context<'_>) -> bool {
    job.is_only_planned() && (job.waiters.is_empty() || !context.has_lease)
}

/// That this boot has ended is in the log, and with it who is to power the machine on.
fn is_logged(begun: &Begun, state: &ClusterState) -> bool {
    state.fencing.iter().any(|record| {
        record.target == begun.target
            && record.boot == begun.boot
            && !record.is_on()
            && record.outcome.is_confirmed()
    })
}

impl FencingCoordinator {
    /// Has the device act, as soon as the disk knows of it.
    pub(super) fn act(&mut self, job: &mut Job, context: &mut Context<'_>) {
        let target = &job.request.target;
        if may_be_outdated(job, context) {
            // Whoever answers meanwhile is spared, and what nobody waits for any more is left off.
            let until = context.now.mono.plus(LOOK_MS);
            job.phase = Phase::Delay { until };
            return;
        }
        // Nobody goes on alone whose disk takes nothing: with that the device waits for the disk, however long that takes.
        let mut waiters = job.waiters.iter();
        let is_for_quorum =
            !job.waiters.is_empty() && waiters.all(|waiter| matches!(waiter, Waiter::Pair(_)));
        if job.request.action == FenceAction::Off {
            self.notes.forget(target);
            self.outlets.forget(target);
        }
        let is_noted = match job.request.action {
            FenceAction::On => false,
            FenceAction::Off => is_for_quorum,
            FenceAction::Reboot => true,
        };
        if is_for_quorum && !job.is_noted {
            // The disk took what was noted for an earlier attempt. Whether it takes anything now is the question.
            self.notes.written.clear();
        }
        if is_noted {
            let note = self.notes.add(begun(job, context));
            // With a third vote another leader has it fenced anew: that is not worth any wait. But nobody would miss one of two
            // outlets, when the machine is back by itself.
            let has_outlets = job.levels.iter().any(|level| level.len() > 1);
            let is_awaited = has_outlets || is_of_pair(context.state, target);
            if note > self.notes.durable && is_awaited && !job.is_noted {
                job.phase = Phase::Noting {
                    note,
                    patience: context.now.mono.plus(NOTE_MS),
                    is_needed: is_for_quorum && !seeded::has(Bug::DiskNotAwaited),
                };
                return;
            }
        }
        let action = match job.request.action {
            FenceAction::On => "on",
            FenceAction::Off | FenceAction::Reboot => "off",
        };
        job.phase = Phase::Acting;
        self.run(job, action, context);
    }

    /// Another node has this one switch a machine off; of a pair that may be its own, and then nobody else is left. Nor does anybody else
    /// know of a slow device that acts when its leader is gone, and the next one has fenced the machine and powered it on.
    pub fn runs_for(&mut self, call: &AgentCall, boot: Boot, context: &Context<'_>) {
        let Some(target) = call.target.as_deref().map(NodeName::from) else {
            return;
        };
        let begun = Begun {
            target,
            boot,
            devices: vec![call.resource.clone()],
            wall_ms: context.now.wall_ms,
            applied: context.state.applied,
            stays_off: false,
        };
        if is_logged(&begun, context.state) {
            // A device has lied about that boot, and this is the next level: nothing has overtaken it.
            return self.notes.left.retain(|left| !left.begun.is_like(&begun));
        }
        let next = context.now.mono.plus(AGAIN_MS);
        let mut left = self.notes.left.iter_mut();
        match left.find(|left| left.begun.is_like(&begun)) {
            // It is asked for again and again until it is done.
            Some(known) if known.begun.devices.contains(&call.resource) => {}
            Some(known) => {
                known.begun.devices.extend(begun.devices);
                known.next = next;
            }
            None => self.notes.left.push(Left {
                begun,
                next,
                is_overtaken: false,
            }),
        }
    }

    /// What is to be on disk now, and its number; `None`: it is.
    pub fn note(&mut self, context: &Context<'_>) -> Option<(u64, Vec<u8>)> {
        let (jobs, outlets, state) = (&self.jobs, &self.outlets, context.state);
        self.notes.own.retain_mut(|begun| {
            let is_to_be_on = outlets.has_doubts_about(&begun.target);
            let is_there = (context.is_reachable)(&begun.target);
            let is_recent = context.now.wall_ms.abs_diff(begun.wall_ms) < ACTS_WITHIN_MS;
            let may_go_on = (is_to_be_on || is_there) && !begun.stays_off;
            if may_go_on && !seeded::has(Bug::NextBootLeftOff) {
                begun.goes_on_as(state);
            }
            let job = jobs.get(&begun.target);
            let wanted = match begun.stays_off {
                true => FenceAction::Off,
                false => FenceAction::Reboot,
            };
            let is_at_it = job
                .is_some_and(|job| job.request.action == wanted && job.request.boot == begun.boot);
            // A device may have said no and switch it off later.
            let is_open = !begun.stays_off
                && begun.target != *context.own
                && (!is_there || is_recent && is_of_pair(state, &begun.target))
                && state.members.contains_key(&begun.target)
                && !is_logged(begun, state);
            is_at_it || is_open || is_to_be_on
        });
        for Left { begun, .. } in &mut self.notes.left {
            // The device may be at it still, and nobody else would power on the other one of a pair.
            let is_recent = context.now.wall_ms.abs_diff(begun.wall_ms) < ACTS_WITHIN_MS;
            if is_recent && (context.is_reachable)(&begun.target) {
                begun.goes_on_as(state);
            }
        }
        let notes = &mut self.notes;
        let left = notes.left.iter().map(|left| &left.begun);
        if notes
            .written
            .iter()
            .eq(notes.own.iter().chain(left.clone()))
        {
            return None;
        }
        notes.written = notes.own.iter().chain(left).cloned().collect();
        notes.number += 1;
        let value = cbor::encode(&notes.written);
        Some((notes.number, value))
    }

    /// The disk has what `note` gave.
    pub fn noted(&mut self, number: u64, context: &mut Context<'_>) -> Vec<Finished> {
        self.notes.durable = number;
        let is_due = |job: &Job| matches!(job.phase, Phase::Noting { note, .. } if note <= number);
        let due = self.jobs.iter().filter(|(_, job)| is_due(job));
        let due: Vec<NodeName> = due.map(|(target, _)| target.clone()).collect();
        let resume = |target| self.with_job(target, |this, job| this.after_note(job, context));
        due.iter().filter_map(resume).collect()
    }

    fn after_note(&mut self, job: &mut Job, context: &mut Context<'_>) -> Option<Finished> {
        job.is_noted = true;
        let now = context.now.mono;
        let wait_ms = match job.phase {
            Phase::Noting {
                patience,
                is_needed: true,
                ..
            } if patience <= now => Some(job.request.yields_ms),
            // It would not have been waited for: this daemon stood still.
            Phase::Noting { patience, .. } if patience.plus(LATE_MS) <= now => Some(LOOK_MS),
            _ => None,
        };
        let Some(wait_ms) = wait_ms else {
            return self.act_or_spare(job, context);
        };
        let until = now.plus(wait_ms);
        job.phase = Phase::Delay { until };
        None
    }

    /// After a wait: whoever is back meanwhile is spared.
    pub(super) fn act_or_spare(
        &mut self,
        job: &mut Job,
        context: &mut Context<'_>,
    ) -> Option<Finished> {
        let over = self.spare(job, context);
        if over.is_none() {
            self.act(job, context);
        }
        over
    }

    /// Sees to what an earlier life of this daemon has begun. Who leads knows by the log whom to fence and to power on: only where
    /// nobody does is a silent machine powered on from here.
    pub(super) fn settle_begun(&mut self, context: &Context<'_>) {
        let (state, now) = (context.state, context.now);
        if self.notes.left.is_empty() {
            return;
        }
        let is_held = facts::is_in_maintenance(state);
        for mut left in std::mem::take(&mut self.notes.left) {
            let begun = &left.begun;
            let target = &begun.target;
            let is_old = now.wall_ms.abs_diff(begun.wall_ms) > KNOWN_FOR_MS;
            if is_old || !state.members.contains_key(target) {
                continue;
            }
            if left.is_overtaken || is_logged(begun, state) {
                if context.executor.is_ending(target) || left.is_overtaken && is_held {
                    (left.is_overtaken, left.next) = (true, now.mono.plus(LISTEN_MS));
                    self.notes.left.push(left);
                } else if left.is_overtaken {
                    let devices = devices::rebooting(state, target, &begun.devices);
                    self.doubt_power(target, &devices, 0, now.mono);
                }
                continue;
            }
            if left.next > now.mono {
                self.notes.left.push(left);
                continue;
            }
            left.next = now.mono.plus(AGAIN_MS);
            let mut devices = devices::rebooting(state, target, &begun.devices);
            let is_there = context.is_there(target);
            // Without that machine, there may be no quorum with which to start a stopped device again.
            devices.retain(|device| !(is_there && device.is_stopped));
            let is_wanted = match is_there {
                true => devices.len() > 1,
                // What went on since a later boot nobody here knows.
                false => {
                    let known = state.boot(target);
                    // The boot that was to end had not joined yet: the log's last word is that the one before was fenced.
                    let is_fenced = state.presence(target) == Some(Presence::Fenced);
                    let is_before = is_fenced && !stays_off(state, target, known, i64::MIN);
                    let is_last =
                        known == begun.boot || state.applied <= begun.applied || is_before;
                    !context.is_led && is_of_pair(state, target) && is_last
                }
            };
            if is_held {
                self.notes.left.push(left);
                continue;
            }
            if is_wanted && !seeded::has(Bug::BegunForgotten) {
                self.doubt_power(target, &devices, 0, now.mono);
            }
            let is_recent = now.wall_ms.abs_diff(left.begun.wall_ms) < ACTS_WITHIN_MS;
            if is_there && !(is_recent && is_of_pair(state, &left.begun.target)) {
                // Known until that is done.
                self.notes.own.push(left.begun);
                continue;
            }
            self.notes.left.push(left);
        }
    }
}

fn begun(job: &Job, context: &Context<'_>) -> Begun {
    let devices = job.levels.iter().flatten();
    Begun {
        target: job.request.target.clone(),
        boot: job.request.boot,
        devices: devices.map(|device| device.id.clone()).collect(),
        wall_ms: context.now.wall_ms,
        applied: context.state.applied,
        stays_off: job.request.action == FenceAction::Off,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::api::evidence::Evidence;
    use crate::api::evidence::FenceOutcome;
    use crate::base::ids::{Incarnation, Now};
    use crate::manager::executor::Executor;
    use crate::manager::outbox::Outbox;
    use crate::state::{FenceRecord, NodeStatus};
    use crate::state::{Member, MemberRole};

    /// n1 has begun to switch boot 2 of n2 off, and is started anew. Its log has gone on since and knows of boot 1 only: whether n2 is
    /// powered on, by where it stands there and what was done last to end that boot; `back`: it answers so many milliseconds after that start.
    fn is_powered_on(presence: Presence, action: &str, back: Option<u64>) -> bool {
        let (own, target) = (NodeName::from("n1"), NodeName::from("n2"));
        let begun = Begun {
            target: target.clone(),
            boot: Boot(2),
            devices: vec!["st2".to_owned()],
            wall_ms: 0,
            applied: LogIndex(5),
            stays_off: false,
        };
        let note = minicbor::to_vec([begun]).expect("encodes");
        let records = [(KEY.to_owned(), note)].into();
        let voter = Member {
            role: MemberRole::Voter,
            ..Member::default()
        };
        let status = NodeStatus {
            incarnation: Incarnation {
                boot: Boot(1),
                ..Incarnation::default()
            },
            presence,
            ..NodeStatus::default()
        };
        let ended = FenceRecord {
            target: target.clone(),
            boot: Boot(1),
            action: action.to_owned(),
            devices: Vec::new(),
            by: own.clone(),
            reason: String::new(),
            outcome: FenceOutcome::Confirmed(Evidence::PowerOff),
            wall_ms: 0,
            took_ms: 0,
            is_ordered: false,
        };
        let text = "primitive st2 stonith:external/ipmi params hostname=n2\n";
        let state = ClusterState {
            applied: LogIndex(9),
            members: [(own.clone(), voter.clone()), (target.clone(), voter)].into(),
            nodes: [(target, status)].into(),
            fencing: [ended].into(),
            configuration: crate::state::document::derive(text),
            ..ClusterState::default()
        };
        let mut fencing = FencingCoordinator::new(1, &records, Millis(0));
        let looks = [(back.unwrap_or(0), true), (LISTEN_MS + AGAIN_MS, false)];
        for (mono, is_there) in looks.into_iter().skip(usize::from(back.is_none())) {
            let mut executor = Executor::default();
            let context = Context {
                executor: &mut executor,
                out: &mut Outbox::default(),
                term: crate::base::ids::Term(1),
                state: &state,
                own: &own,
                is_reachable: &|_| is_there,
                is_led: false,
                has_lease: false,
                now: Now {
                    mono: Millis(mono),
                    wall_ms: 10_000,
                },
            };
            fencing.settle_begun(&context);
            fencing.note(&context);
        }
        fencing.outlets.has_doubts_about(&"n2".into())
    }

    /// Seed 1798074851507: the boot that was to end had not joined yet.
    #[test]
    fn whose_last_boot_the_log_does_not_know_is_powered_on_if_the_one_before_was_fenced() {
        assert!(is_powered_on(Presence::Fenced, "reboot", None));
        assert!(
            !is_powered_on(Presence::Fenced, "off", None),
            "it stays off"
        );
        let why = "there may have been more boots since, and others may have dealt with them";
        assert!(!is_powered_on(Presence::Online, "reboot", None), "{why}");
    }

    /// The machine answered when the daemon had just been started anew, and then its device was done with the power-off that an earlier life
    /// had begun: of a pair nobody was left who could power it on.
    #[test]
    fn who_answers_while_a_device_may_be_at_it_is_looked_after_for_longer() {
        assert!(is_powered_on(Presence::Online, "on", Some(LISTEN_MS)));
        // Seed 1798223209847: and was off again before this daemon had listened for it.
        assert!(is_powered_on(Presence::Online, "on", Some(LISTEN_MS / 2)));
    }
}
