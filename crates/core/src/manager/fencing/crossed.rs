//! A board carries out commands in any order: an "on" that was sent before an operator's "off" may act after it. He is told that the machine is
//! off, and may open it; so that is said only after a round that no "on" of this node can have crossed.

use super::Job;
use super::levels::has_its_like_in;
use super::{Context, FencingCoordinator, Phase};
use crate::api::admin::FenceAction;
use crate::api::event::Outcome;
use crate::base::ids::{Millis, NodeName};
use crate::state::devices::Device;

/// Before the machine is switched off once more.
const PAUSE_MS: u64 = 1_000;
/// A board may carry out a command that has failed for so long yet.
pub(super) const AFTER_FAILURE_MS: u64 = 10_000;

/// Runs of devices that switch a machine on.
#[derive(Debug, Default)]
pub(super) struct SwitchingOn(Vec<Run>);

#[derive(Debug)]
struct Run {
    id: u64,
    target: NodeName,
    /// When it has ended, or will have at the latest.
    end: Millis,
}

impl SwitchingOn {
    pub(super) fn begins(&mut self, id: u64, target: &NodeName, overdue: Millis, now: Millis) {
        self.forget_ended(target, now);
        let (target, end) = (target.clone(), overdue);
        self.0.push(Run { id, target, end });
    }

    pub(super) fn ends(&mut self, id: u64, outcome: Outcome, now: Millis) {
        let end = match outcome {
            Outcome::Exited(0) => now,
            _ => now.plus(AFTER_FAILURE_MS),
        };
        for run in self.0.iter_mut().filter(|run| run.id == id) {
            run.end = run.end.min(end);
        }
    }

    fn forget_ended(&mut self, target: &NodeName, now: Millis) {
        self.0.retain(|run| run.target != *target || run.end > now);
    }
}

impl FencingCoordinator {
    /// All devices have read the target as off. Returns whether they have to do it once more.
    pub(super) fn repeats_if_crossed(&mut self, job: &mut Job, context: &Context<'_>) -> bool {
        let target = &job.request.target;
        let crosses = |run: &Run| run.target == *target && run.end > job.began;
        if job.ordered != Some(FenceAction::Off) || !self.switching_on.0.iter().any(crosses) {
            return false;
        }
        self.switching_on.forget_ended(target, context.now.mono);
        job.device = first_to_repeat(&job.levels[job.level]);
        (job.tries, job.reread, job.said_off) = (1, None, false);
        job.phase = Phase::Delay {
            until: context.now.mono.plus(PAUSE_MS),
        };
        true
    }
}

/// The first of the outlets that feed the machine side by side, or else the last switch: a board before them has lost its own power.
fn first_to_repeat(level: &[Device]) -> usize {
    let outlet = level
        .iter()
        .position(|device| device.switches_power() && has_its_like_in(level, device));
    let last = || level.iter().rposition(Device::switches_power);
    outlet.or_else(last).unwrap_or(0)
}
