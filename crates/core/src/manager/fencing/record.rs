//! What is said of a fencing when it is over.

use super::{Context, Finished, Job};
use crate::api::admin::FenceAction;
use crate::api::event::{AgentResult, Outcome};
use crate::api::evidence::{Evidence, FenceOutcome};
use crate::api::reason::DeviceRefusal;
use crate::state::FenceRecord;
use crate::state::devices::Device;

/// What is done to a node, as the log has it.
pub(super) fn doing(action: FenceAction, is_unfencing: bool) -> &'static str {
    match action {
        FenceAction::On if is_unfencing => "Unfencing",
        FenceAction::On => "Powering on",
        FenceAction::Off | FenceAction::Reboot => "Fencing",
    }
}

pub(super) fn note_error(job: &mut Job, result: &AgentResult) {
    let words = if result.exit_reason.is_empty() {
        result.output.lines().last().unwrap_or("").trim()
    } else {
        result.exit_reason.as_str()
    };
    let words = DeviceRefusal::read(words).to_string();
    job.last_error = match result.outcome {
        Outcome::TimedOut => format!("timed out after {} ms", result.took_ms),
        Outcome::NotRun => format!("the agent cannot be run: {words}"),
        Outcome::Lost => "the daemon that ran it was restarted".to_owned(),
        Outcome::Exited(rc) if words.is_empty() => format!("exit code {rc}"),
        Outcome::Exited(rc) => format!("exit code {rc}: {words}"),
    };
}

/// Ends a job with its last error.
pub(super) fn fail(job: &Job, context: &Context<'_>) -> Finished {
    finish(job, FenceOutcome::Failed(job.last_error.clone()), context)
}

/// With which devices it was done, or tried; those that were to do it, where it ended before any had begun.
fn used<'j>(job: &'j Job, outcome: &FenceOutcome) -> Vec<&'j Device> {
    let mut used: Vec<&Device> = job.used.iter().collect();
    if matches!(outcome, FenceOutcome::Failed(_)) && !job.levels.is_empty() {
        used = job.switched_off.iter().chain(used).collect();
        used.extend((!job.is_waiting()).then(|| job.device()));
    }
    if used.is_empty() {
        // What keeps a node from its storage did not do so: it would have to be let in again.
        let all = job.levels.iter().flatten();
        used = all.filter(|device| device.switches_power()).collect();
    }
    used
}

/// Whether each power device of the level that has succeeded has read the power as off, or needs no reading.
fn has_ended_boot(job: &Job, outcome: &FenceOutcome) -> bool {
    let is_proof = |device: &Device| device.is_success_proof() || job.told.contains(&device.id);
    match outcome {
        FenceOutcome::Confirmed(Evidence::PowerOff) => true,
        FenceOutcome::Confirmed(_) if job.request.action != FenceAction::On => {
            let level = job.levels[job.level].iter();
            let mut switches = level.filter(|it| it.switches_power()).peekable();
            switches.peek().is_some() && switches.all(is_proof)
        }
        _ => false,
    }
}

pub(super) fn finish(job: &Job, outcome: FenceOutcome, context: &Context<'_>) -> Finished {
    let mut devices = Vec::new();
    for device in used(job, &outcome) {
        if !devices.contains(&device.id) {
            devices.push(device.id.clone());
        }
    }
    let action = match job.request.action {
        FenceAction::Off => "off",
        FenceAction::Reboot => "reboot",
        FenceAction::On => "on",
    };
    Finished {
        has_ended_boot: has_ended_boot(job, &outcome),
        record: FenceRecord {
            target: job.request.target.clone(),
            boot: job.request.boot,
            action: action.to_owned(),
            devices,
            by: job.runner.clone(),
            reason: job.request.reason.clone(),
            outcome,
            wall_ms: context.now.wall_ms,
            took_ms: context.now.mono.since(job.began),
            is_ordered: job.is_ordered(),
        },
        waiters: job.waiters.clone(),
    }
}
