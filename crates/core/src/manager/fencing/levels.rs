//! The levels of a topology: the devices of one must all have done their part, and then the next level is not needed.

use super::reading::has_no_power_state;
use super::record::{doing, fail, finish, note_error};
use super::{Context, FencingCoordinator, Finished, Job, Phase, switch_on};
use crate::api::admin::FenceAction;
use crate::api::event::{AgentResult, LogLevel, Outcome};
use crate::api::evidence::{Evidence, FenceOutcome};
use crate::api::reason::ExitReason;
use crate::base::ids::NodeName;
use crate::base::seeded::{self, Bug};
use crate::state::ClusterState;
use crate::state::devices::{self, Device};
use crate::state::facts;

/// The devices to be asked, in levels, or why there are none.
pub(super) fn wanted(
    state: &ClusterState,
    target: &NodeName,
    action: FenceAction,
    is_unfencing: bool,
) -> Result<Vec<Vec<Device>>, String> {
    let gates = match is_unfencing {
        true => devices::unfencing(state, target),
        false => Vec::new(),
    };
    if let Some(gate) = gates.iter().find(|gate| gate.is_stopped) {
        let id = &gate.id;
        return Err(format!(
            "its unfencing device {id} is stopped (run `quorate start {id}`)"
        ));
    }
    let levels = match action {
        _ if !gates.is_empty() => vec![gates],
        FenceAction::On => switch_on::one_by_one(devices::switches(state, target)),
        FenceAction::Off | FenceAction::Reboot => ending(state, target),
    };
    if levels.is_empty() && !devices::levels(state, target).is_empty() {
        return Err(ExitReason::NoPowerControl.to_string());
    }
    if levels.is_empty() {
        return Err(devices::why_none(state, target));
    }
    Ok(levels)
}

/// Of two voters one goes on alone only when the other one is off (R4): what only cuts that one off from its storage comes last then, and
/// serves where both still vote.
fn ending(state: &ClusterState, target: &NodeName) -> Vec<Vec<Device>> {
    let mut levels = devices::levels(state, target);
    if state.voters().count() == 2 && state.is_voter(target) {
        for level in &mut levels {
            level.sort_by_key(|device| device.unfences);
        }
        levels.sort_by_key(|level| {
            let switches = level.iter().any(Device::switches_power);
            (!switches, !devices::can_prove(level))
        });
    }
    levels
}

/// The engine of a pair waits for it, and the next level switches no power off: the other one would lose its storage for nothing, and may be
/// the healthy one.
fn would_only_cut_off(job: &Job) -> bool {
    let next = job.levels.get(job.level + 1);
    job.is_for_quorum() && next.is_some_and(|level| !level.iter().any(Device::switches_power))
}

/// A machine with two power supplies is off when both are off at the same time. The second one may take half a minute, and
/// whoever switches the first one on again meanwhile keeps the machine alive: so what was read before the last one was off
/// is read once more.
fn next_to_reread(job: &Job) -> Option<usize> {
    if job.request.action == FenceAction::On {
        return None;
    }
    let members = &job.levels[job.level];
    let switches: Vec<usize> = (0..members.len())
        .filter(|place| members[*place].switches_power())
        .collect();
    let (_, earlier) = switches.split_last()?;
    let from = job.reread.map_or(0, |place| place + 1);
    let is_next = |place: &usize| *place >= from && !members[*place].is_success_proof();
    let next = earlier.iter().copied().find(is_next);
    next.filter(|_| !seeded::has(Bug::OutletsNotReread))
}

/// The level has another device of the same kind: two outlets that feed one machine, of which neither depends on the other.
fn has_its_like(job: &Job) -> bool {
    has_its_like_in(&job.levels[job.level], job.device())
}

/// The same for any device of a level.
pub(super) fn has_its_like_in(level: &[Device], device: &Device) -> bool {
    let alike = level.iter().filter(|other| other.agent == device.agent);
    alike.count() > 1
}

/// An operator wants it, whoever answers. What he wants of a pair without a quorum is to go on alone, and that is over then.
fn is_wanted(job: &Job) -> bool {
    job.is_ordered() && !job.is_for_quorum()
}

/// Only a plan waits for it, and no plan is carried out in a maintenance.
pub(super) fn is_from_before_a_maintenance(job: &Job, state: &ClusterState) -> bool {
    facts::is_in_maintenance(state) && job.is_only_planned()
}

/// What is said of a fencing that began under another configuration.
const CORRECTED: &str = "its fence devices were reconfigured";

/// The level that it is at is none of the node's any more: the operator may have corrected an outlet's number, or added the second one. What
/// he has only stopped ends what it has begun.
fn is_corrected(job: &Job, state: &ClusterState) -> bool {
    let (target, own) = (&job.request.target, &job.levels[job.level]);
    let has = |level: &[Device], one: &Device| level.iter().any(|it| it.acts_like(one, target));
    let is_it =
        |level: &Vec<Device>| level.len() == own.len() && own.iter().all(|it| has(level, it));
    job.request.action != FenceAction::On
        && !devices::levels(state, target).iter().any(is_it)
        && !own
            .iter()
            .any(|it| devices::is_out_of_service(state, &it.id))
}

impl FencingCoordinator {
    /// The device has done its part: the next one of the level, or the end.
    pub(super) fn next_in_level(
        &mut self,
        job: &mut Job,
        context: &mut Context<'_>,
    ) -> Option<Finished> {
        let device = job.device().clone();
        if !job.used.contains(&device) {
            job.used.push(device);
        }
        if job.reread.is_none() && job.device + 1 < job.levels[job.level].len() {
            // It runs on the other outlet; or nobody wants the rest any more.
            let is_unwanted =
                !job.waiters.is_empty() && is_from_before_a_maintenance(job, context.state);
            let has_done_nothing = job.device().is_precondition();
            if (has_done_nothing
                || has_its_like(job)
                || is_unwanted
                || is_corrected(job, context.state))
                && let Some(over) = self.spare(job, context)
            {
                return Some(over);
            }
            job.device += 1;
            job.tries = 0;
            self.begin_device(job, context);
            return None;
        }
        if let Some(next) = next_to_reread(job) {
            job.reread = Some(next);
            job.device = next;
            job.phase = Phase::Reading {
                since: context.now.mono,
            };
            self.run(job, "power-status", context);
            return None;
        }
        if self.repeats_if_crossed(job, context) {
            return None;
        }
        self.succeeded(job, context)
    }

    /// All that was asked for is done.
    pub(super) fn succeeded(
        &mut self,
        job: &mut Job,
        context: &mut Context<'_>,
    ) -> Option<Finished> {
        if is_corrected(job, context.state) {
            return self.leave_off(job, CORRECTED, context);
        }
        let target = &job.request.target;
        // Who was only cut off from its storage runs all the same.
        let has_switched_power = job.levels[job.level].iter().any(Device::switches_power);
        let evidence = if has_switched_power {
            job.evidence
        } else {
            Evidence::Device
        };
        self.overtaken.remove(target);
        if job.request.action == FenceAction::Reboot {
            self.power_on(job, context);
        }
        let took_ms = context.now.mono.since(job.began);
        if job.request.action == FenceAction::On {
            let done = if job.is_unfencing {
                "unfenced"
            } else {
                "powered on"
            };
            context.out.log(
                LogLevel::Info,
                format!("{target} was {done} after {took_ms} ms."),
            );
        } else {
            let evidence = match evidence {
                Evidence::PowerOff => "power state confirmed off",
                _ if !has_switched_power => {
                    "it may still be running, and stays isolated until it reboots"
                }
                _ => "the device reported success but cannot read the power state",
            };
            let line = crate::api::reason::LogLine::Fenced {
                node: target.clone(),
                evidence: evidence.to_owned(),
                took_ms,
            };
            context.out.log(LogLevel::Warn, line.to_string());
        }
        Some(finish(job, FenceOutcome::Confirmed(evidence), context))
    }

    /// The power state of a device that had switched off before the last one did was read once more.
    pub(super) fn was_reread(
        &mut self,
        job: &mut Job,
        result: &AgentResult,
        context: &mut Context<'_>,
    ) -> Option<Finished> {
        match result.outcome {
            // Who cannot read it said so the first time, too, and that was noted then.
            Outcome::Exited(2) => return self.next_in_level(job, context),
            Outcome::NotRun
                if job.evidence != Evidence::PowerOff && has_no_power_state(job, result) =>
            {
                return self.next_in_level(job, context);
            }
            Outcome::Exited(0) => {
                let device = &job.device().id;
                job.last_error =
                    format!("{device} was powered on again before the other devices were off");
            }
            // A management board has lost its own power when the outlet behind it was switched off.
            _ if !has_its_like(job) => {
                return self.next_in_level(job, context);
            }
            _ => note_error(job, result),
        }
        self.try_again(job, context)
    }

    /// The device failed: once more, then the next level, then the end.
    pub(super) fn try_again(
        &mut self,
        job: &mut Job,
        context: &mut Context<'_>,
    ) -> Option<Finished> {
        if let Some(finished) = self.spare(job, context) {
            return Some(finished);
        }
        // It was a leader's, which this node is no more: the next one may have seen to it, and the machine may be in another boot.
        if job.waiters.is_empty() {
            let why = "this node is no longer the leader";
            return self.leave_off(job, why, context);
        }
        if job.said_off {
            // It said that it did so, and nobody could read it back.
            job.switched_off.push(job.device().clone());
        }
        if job.reread.take().is_some() {
            // From the first one on.
            job.rounds += 1;
            job.device = 0;
            job.tries = job.rounds;
        }
        let device = job.device();
        if job.tries >= device.tries("off") {
            let (what, target) = (
                doing(job.request.action, job.is_unfencing),
                &job.request.target,
            );
            let text = format!(
                "{what} {target} with {} failed: {}.",
                device.id, job.last_error
            );
            context.out.log(LogLevel::Warn, text);
            if switch_on::is_it(job) {
                return self.next_to_switch_on(job, context);
            }
            if job.level + 1 < job.levels.len() && !would_only_cut_off(job) {
                job.level += 1;
                job.device = 0;
                job.tries = 0;
                job.rounds = 0;
                job.switched_off.append(&mut job.used);
                job.evidence = Evidence::PowerOff;
                self.begin_device(job, context);
                return None;
            }
            return self.failed(job, context);
        }
        self.begin_device(job, context);
        None
    }

    /// No device is left to try.
    pub(super) fn failed(&mut self, job: &mut Job, context: &mut Context<'_>) -> Option<Finished> {
        let target = &job.request.target;
        self.switch_back(job, context);
        let way_out = match job.is_for_quorum() {
            true => "recover --lost",
            false => "fence confirm",
        };
        let what = doing(job.request.action, job.is_unfencing);
        let mut text = format!("{what} {target} failed: {}.", job.last_error);
        if job.request.action != FenceAction::On {
            text += &format!(
                " Its resources stay blocked. If you have verified that it is powered off, run `quorate {way_out} {target}`."
            );
        }
        context.out.log(LogLevel::Error, text);
        Some(fail(job, context))
    }

    /// Who is to be let in and does not answer any more has to be fenced now, and that waits for this: the run that it was asked
    /// for itself would be waited for until its time is over.
    pub(super) fn not_let_in(
        &mut self,
        job: &mut Job,
        context: &mut Context<'_>,
    ) -> Option<Finished> {
        let target = &job.request.target;
        let text = format!("Cancelled unfencing of {target}: it stopped responding.");
        context.out.log(LogLevel::Warn, text);
        self.leave_off(job, "the target stopped responding", context)
    }

    /// Ends what was under way against a target, without having done it.
    pub(super) fn leave_off(
        &mut self,
        job: &mut Job,
        why: &str,
        context: &mut Context<'_>,
    ) -> Option<Finished> {
        self.switch_back(job, context);
        why.clone_into(&mut job.last_error);
        Some(fail(job, context))
    }

    /// A reboot that ends half-way, or a power-off of who answers again: of two outlets one may be off, and the machine would run on the
    /// other one alone from now on.
    pub(super) fn switch_back(&mut self, job: &Job, context: &mut Context<'_>) {
        // Whom an operator wants off may be on its way there.
        let is_ordered = is_wanted(job);
        let is_there = || (context.is_reachable)(&job.request.target);
        if job.request.action == FenceAction::Reboot
            || job.request.action == FenceAction::Off && !is_ordered && is_there()
        {
            self.power_on(job, context);
        }
    }

    /// A target that was fenced because it was silent, and answers before anything was done to it, or after a device
    /// failed, is not powered off any more: that would end a healthy node for a silence that is over. What else speaks
    /// against it (a failed stop) makes the next plan ask again.
    ///
    /// Nor is anybody for a plan that was made before a maintenance. Of a pair the engine sees to that (R2).
    pub(super) fn spare(&mut self, job: &mut Job, context: &mut Context<'_>) -> Option<Finished> {
        let target = &job.request.target;
        let why = if is_corrected(job, context.state) {
            CORRECTED
        } else if job.request.action == FenceAction::On || is_wanted(job) {
            return None;
        } else if job.was_silent && (context.is_reachable)(target) {
            "the target is responding again"
        } else if is_from_before_a_maintenance(job, context.state) {
            "the cluster is in maintenance"
        } else {
            return None;
        };
        context.out.log(
            LogLevel::Warn,
            format!("Cancelled fencing of {target}: {why}."),
        );
        self.leave_off(job, why, context)
    }
}
