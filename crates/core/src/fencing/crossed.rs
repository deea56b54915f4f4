//! A board carries out commands in any order: an "on" that was sent before an operator's "off" may act after it. He is told that the machine is
//! off, and may open it; so that is said only after a round that no "on" of this node can have crossed.

use super::{Context, FencingCoordinator, Phase};
use crate::admin::FenceAction;
use crate::ids::{Millis, NodeName};

/// Before the machine is switched off once more.
const PAUSE_MS: u64 = 1_000;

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

    pub(super) fn ends(&mut self, id: u64, now: Millis) {
        for run in self.0.iter_mut().filter(|run| run.id == id) {
            run.end = run.end.min(now);
        }
    }

    fn forget_ended(&mut self, target: &NodeName, now: Millis) {
        self.0.retain(|run| run.target != *target || run.end > now);
    }
}

impl FencingCoordinator {
    /// All devices have read the target as off. Returns whether they have to do it all once more.
    pub(super) fn repeats_if_crossed(&mut self, target: &NodeName, context: &Context<'_>) -> bool {
        let Some(job) = self.jobs.get_mut(target) else {
            return false;
        };
        let crosses = |run: &Run| run.target == *target && run.end > job.began;
        if job.ordered != Some(FenceAction::Off) || !self.switching_on.0.iter().any(crosses) {
            return false;
        }
        self.switching_on.forget_ended(target, context.now.mono);
        (job.device, job.tries, job.reread, job.said_off) = (0, 1, None, false);
        job.phase = Phase::Delay {
            until: context.now.mono.plus(PAUSE_MS),
        };
        true
    }
}
