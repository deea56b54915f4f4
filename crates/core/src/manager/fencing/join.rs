//! A request against a machine that something is done to already.

use super::{Context, FenceRequest, FencingCoordinator, Finished, Job, Waiter};
use crate::api::admin::{FenceAction, Response};
use crate::base::ids::{Boot, LogIndex, NodeName};
use crate::manager::outbox::Outbox;

/// The node is to be let in by its devices; an operator who wants a machine on asks for its power only.
pub(super) fn is_unfencing(request: &FenceRequest) -> bool {
    request.action == FenceAction::On && matches!(request.waiter, Waiter::Action(_))
}

/// An operator waits for it.
pub(super) fn is_ordered(request: &FenceRequest) -> bool {
    matches!(request.waiter, Waiter::Request(_))
}

impl FencingCoordinator {
    /// Lets a request wait for what is under way against the same boot, where that does what it wants; or else gives it back.
    pub(super) fn join(
        &mut self,
        request: FenceRequest,
        context: &mut Context<'_>,
    ) -> Option<FenceRequest> {
        let is_same = |job: &&mut Job| job.request.boot == request.boot;
        let job = self.jobs.get_mut(&request.target).filter(is_same);
        let Some(job) = job else {
            return Some(request);
        };
        match (job.request.action, request.action) {
            (FenceAction::On, FenceAction::On) if job.is_unfencing == is_unfencing(&request) => {
                job.waiters.push(request.waiter);
                return None;
            }
            (FenceAction::On, FenceAction::On) if job.is_unfencing => {
                // Only who answers is let in.
                let text = format!("{} is powered on and is being unfenced", request.target);
                answer(&request.waiter, text, context.out);
                return None;
            }
            // One that is being powered on, or let in, is not off when that is done: whoever wants that has it done anew. Nor is
            // one let in that is powered on.
            (FenceAction::On, _) => return Some(request),
            (_, FenceAction::On) if is_unfencing(&request) => return Some(request),
            _ => {}
        }
        if is_ordered(&request) {
            job.ordered = Some(request.action);
            job.wanted = context.now.mono;
        }
        // Of two orders the later one counts, and an order more than a plan.
        let stays_off = match job.ordered {
            Some(order) => order == FenceAction::Off,
            None => [job.request.action, request.action].contains(&FenceAction::Off),
        };
        match (job.request.action, stays_off) {
            (FenceAction::Reboot, true) => {
                job.request.action = FenceAction::Off;
                self.notes.forget(&request.target);
                self.outlets.forget(&request.target);
            }
            (FenceAction::Off, false) => {
                job.request.action = FenceAction::Reboot;
                self.notes.wanted_on(job, context);
            }
            _ => {}
        }
        if request.action == FenceAction::On {
            let target = &request.target;
            let text = format!("{target} is being powered off, and will be powered on afterwards");
            answer(&request.waiter, text, context.out);
        } else {
            job.waiters.push(request.waiter);
        }
        None
    }

    /// A former member has joined again, and is to stay on. A power-off that has begun ends as a reboot, and is recorded.
    pub fn joined_again(
        &mut self,
        target: &NodeName,
        context: &mut Context<'_>,
    ) -> Option<Finished> {
        let is_it =
            |job: &&mut Job| job.request.action == FenceAction::Off && job.ordered.is_none();
        let job = self.jobs.get_mut(target).filter(is_it)?;
        job.request.action = FenceAction::Reboot;
        if !job.is_waiting() {
            return None;
        }
        let why = "the target has joined again";
        self.with_job(target, |this, job| this.leave_off(job, why, context))
    }

    /// A machine other than this one that a device may be switching off right now.
    #[must_use]
    pub fn switches_off_another(&self, than: &NodeName) -> Option<&NodeName> {
        let mut targets = self
            .jobs
            .iter()
            .filter(|(_, job)| job.request.action != FenceAction::On)
            .map(|(target, _)| target);
        targets.find(|target| !target.0.eq_ignore_ascii_case(&than.0))
    }

    /// That boot of it is about to end.
    pub(super) fn is_going_off(&self, target: &NodeName, boot: Boot) -> bool {
        let is_it = |job: &Job| job.request.boot == boot && job.request.action != FenceAction::On;
        self.jobs.get(target).is_some_and(is_it)
    }
}

fn answer(waiter: &Waiter, text: String, out: &mut Outbox) {
    if let Waiter::Request(id) = waiter {
        let index = LogIndex(0);
        out.answers.push((*id, Response::Done { text, index }));
    }
}
