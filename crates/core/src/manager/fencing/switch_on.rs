//! An operator has a machine powered on. Levels are ways to switch it off, each of which is enough; to run it takes all that feeds it, and
//! perhaps a word to its board.

use super::record::note_error;
use super::{Context, FencingCoordinator, Finished, Job, POLL_MAX_MS, POLL_MS, Phase, current};
use crate::api::admin::FenceAction;
use crate::api::event::{AgentResult, Outcome};
use crate::base::ids::NodeName;
use crate::manager::executor::Executor;
use crate::manager::outbox::Outbox;
use crate::state::devices::Device;

/// Each device by itself, once.
pub(super) fn one_by_one(levels: Vec<Vec<Device>>) -> Vec<Vec<Device>> {
    let mut each: Vec<Vec<Device>> = Vec::new();
    for device in levels.into_iter().flatten() {
        let one = vec![device];
        if !each.contains(&one) {
            each.push(one);
        }
    }
    each
}

/// To let a node in again takes all devices that must, and there is no power state to read.
pub(super) fn is_it(job: &Job) -> bool {
    job.request.action == FenceAction::On && !job.is_unfencing
}

impl FencingCoordinator {
    /// A device was told to power its target on, or asked whether that is on.
    pub(super) fn was_switched_on(
        &mut self,
        target: &NodeName,
        result: &AgentResult,
        context: &Context<'_>,
        executor: &mut Executor,
        out: &mut Outbox,
    ) -> Option<Finished> {
        let now = context.now.mono;
        let job = self.jobs.get_mut(target)?;
        let device = current(job).clone();
        match (job.phase, result.outcome) {
            (Phase::Acting, Outcome::Exited(0)) => {
                job.phase = Phase::Reading { since: now };
                self.run(target, "power-status", context, executor, out);
                return None;
            }
            // "Not run": it has no power state to read.
            (Phase::Reading { .. }, Outcome::Exited(0) | Outcome::NotRun) => {
                job.says_off.remove(&device.id);
                job.used.push(device);
                return self.next_to_switch_on(target, context, executor, out);
            }
            (Phase::Reading { since }, _) if now.since(since) < POLL_MAX_MS => {
                let until = now.plus(POLL_MS);
                job.phase = Phase::Pause { since, until };
                return None;
            }
            (Phase::Reading { .. }, Outcome::Exited(2)) => {
                job.last_error = still_off(&device.id);
                job.says_off.insert(device.id);
            }
            (Phase::Acting | Phase::Reading { .. }, _) => note_error(job, result),
            (Phase::Delay { .. } | Phase::Noting { .. } | Phase::Pause { .. }, _) => return None,
        }
        self.try_again(target, context, executor, out)
    }

    /// The device has done its part, or cannot: one that is dead keeps nobody off.
    pub(super) fn next_to_switch_on(
        &mut self,
        target: &NodeName,
        context: &Context<'_>,
        executor: &mut Executor,
        out: &mut Outbox,
    ) -> Option<Finished> {
        let job = self.jobs.get_mut(target)?;
        if job.level + 1 < job.levels.len() {
            job.level += 1;
            job.tries = 0;
            self.begin_device(target, context, executor, out);
            return None;
        }
        if let Some(device) = job.says_off.first() {
            job.last_error = still_off(device);
        } else if !job.used.is_empty() {
            return self.succeeded(target, context, executor, out);
        }
        self.failed(target, context, executor, out)
    }
}

fn still_off(device: &str) -> String {
    format!("{device} reported success, but the power state is still off")
}
