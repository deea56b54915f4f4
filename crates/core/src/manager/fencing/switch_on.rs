//! An operator has a machine powered on. Levels are ways to switch it off, each of which is enough; to run it takes all that feeds it, and
//! perhaps a word to its board.

use super::record::note_error;
use super::{Context, FencingCoordinator, Finished, Job, POLL_MAX_MS, POLL_MS, Phase};
use crate::api::admin::FenceAction;
use crate::api::event::{AgentResult, Outcome};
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
        job: &mut Job,
        result: &AgentResult,
        context: &mut Context<'_>,
    ) -> Option<Finished> {
        let now = context.now.mono;
        let device = job.device().clone();
        match (job.phase, result.outcome) {
            (Phase::Acting, Outcome::Exited(0)) if !device.is_success_proof() => {
                job.phase = Phase::Reading { since: now };
                self.run(job, "power-status", context);
                return None;
            }
            // "Not run": it has no power state to read.
            (Phase::Acting, Outcome::Exited(0))
            | (Phase::Reading { .. }, Outcome::Exited(0) | Outcome::NotRun) => {
                job.says_off.remove(&device.id);
                job.used.push(device);
                return self.next_to_switch_on(job, context);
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
        self.try_again(job, context)
    }

    /// The device has done its part, or cannot: one that is dead keeps nobody off.
    pub(super) fn next_to_switch_on(
        &mut self,
        job: &mut Job,
        context: &mut Context<'_>,
    ) -> Option<Finished> {
        if job.level + 1 < job.levels.len() {
            job.level += 1;
            job.tries = 0;
            self.begin_device(job, context);
            return None;
        }
        if let Some(device) = job.says_off.first() {
            job.last_error = still_off(device);
        } else if !job.used.is_empty() {
            return self.succeeded(job, context);
        }
        self.failed(job, context)
    }
}

fn still_off(device: &str) -> String {
    format!("{device} reported success, but the power state is still off")
}
