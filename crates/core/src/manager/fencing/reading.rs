//! Who runs a fence device, who reads back the power state, and what is made of the answer.

use super::record::note_error;
use super::{
    Context, FenceRequest, FencingCoordinator, Finished, Job, POLL_MAX_MS, POLL_MS, Phase,
};
use crate::api::admin::FenceAction;
use crate::api::event::{AgentResult, Outcome};
use crate::api::evidence::Evidence;
use crate::base::ids::{Millis, NodeName};
use crate::state::{ClusterState, FenceRecord, Presence};

/// So many attempts have failed before this one. An operator's order counts as a first one, but goes on behind all others: whoever has
/// access to the device was not among those that were asked.
pub(super) fn failures(state: &ClusterState, request: &FenceRequest) -> u32 {
    let is_on = request.action == FenceAction::On;
    let known = state.node(&request.target).map_or(0, |node| match is_on {
        true => node.unfence_failures,
        false => node.fence_failures,
    });
    if known == 0 {
        return 0;
    }
    let is_of_it = |record: &&FenceRecord| {
        record.target == request.target && record.boot == request.boot && record.is_on() == is_on
    };
    let has_failed = |record: &&FenceRecord| record.outcome.is_failed();
    let records = state.fencing.iter().rev().filter(is_of_it);
    let in_a_row = records.take_while(has_failed).count();
    known.max(u32::try_from(in_a_row).unwrap_or(u32::MAX))
}

/// Who of these, at least one, runs the action: each attempt goes on behind the one before, until whoever has access to the device is
/// asked. Whoever had it act has access, and reads back what became of that.
pub(super) fn runner(
    job: &mut Job,
    action: &str,
    mut runners: Vec<NodeName>,
    before: u64,
) -> NodeName {
    let id = job.device().id.clone();
    let is_reading = action == "power-status";
    if is_reading
        && let Some(runner) = job.ran.get(&id)
        && runners.contains(runner)
    {
        return runner.clone();
    }
    let turn = (before + u64::from(job.tries.max(1) - 1)) % runners.len() as u64;
    let runner = runners.swap_remove(usize::try_from(turn).expect("less than a length"));
    if !is_reading {
        job.ran.insert(id, runner.clone());
    }
    runner
}

/// Another node was asked to run the device, and that boot of it has ended: no answer comes any more, however long the device may take.
pub(super) fn has_lost_its_runner(job: &Job, state: &ClusterState) -> bool {
    let Some(asked) = &job.asked else {
        return false;
    };
    state.node(&job.runner).is_some_and(|runner| {
        runner.presence == Presence::Fenced || runner.incarnation.boot != asked.boot
    })
}

/// "Not run" means that the device has no power state to read. One that has told it has one, and could not be asked: a node of an older
/// version may say that of any failure. What only cuts a node off from its storage reads on, too, as long as it has not done so.
pub(super) fn has_no_power_state(job: &Job, result: &AgentResult) -> bool {
    let device = job.device();
    let has_told = !device.unfences && job.told.contains(&device.id);
    result.outcome == Outcome::NotRun && !has_told
}

impl FencingCoordinator {
    /// A device was asked whether its target is off.
    pub(super) fn was_read(
        &mut self,
        job: &mut Job,
        since: Millis,
        result: &AgentResult,
        context: &mut Context<'_>,
    ) -> Option<Finished> {
        if matches!(result.outcome, Outcome::Exited(0 | 2)) {
            job.told.insert(job.device().id.clone());
        }
        if job.reread.is_some() {
            return self.was_reread(job, result, context);
        }
        let waited = context.now.mono.since(since);
        match result.outcome {
            Outcome::Exited(2) => self.next_in_level(job, context),
            Outcome::NotRun if job.said_off && has_no_power_state(job, result) => {
                // The device cannot read the power state: good enough for recovery, not for quorum. What only cuts a node off
                // from its storage has none to read, and takes nothing from what the level's others have read.
                if !job.device().unfences {
                    job.evidence = Evidence::Device;
                }
                self.next_in_level(job, context)
            }
            _ if job.said_off && waited < POLL_MAX_MS => {
                job.phase = Phase::Pause {
                    since,
                    until: context.now.mono.plus(POLL_MS),
                };
                None
            }
            Outcome::Exited(0) => {
                if job.said_off {
                    let device = &job.device().id;
                    job.last_error =
                        format!("{device} reported success, but the power state is still on");
                }
                self.try_again(job, context)
            }
            _ => {
                if job.said_off {
                    note_error(job, result);
                }
                self.try_again(job, context)
            }
        }
    }
}
