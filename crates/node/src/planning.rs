//! Makes the plans that the core wants beside its steps.
//!
//! They have threads of their own: in the pool that all others share, name lookups for a dead rack keep every thread for
//! seconds, just when who is in it has to be fenced. A fencing's plan does not wait for a transition's either.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::mpsc::{Sender, channel};

use quorate_core::api::event::Event;
use quorate_core::api::plan::{PlanRequest, Use};

/// The queues of the two threads, which end with them.
pub(crate) struct Planning {
    transitions: Sender<PlanRequest>,
    fencings: Sender<PlanRequest>,
}

impl Planning {
    /// Begins. The threads get the priority of the calling one, and are to have no raised one.
    pub(crate) fn start(events: &Sender<Event>) -> std::io::Result<Self> {
        Ok(Self {
            transitions: spawn("plans", events.clone())?,
            fencings: spawn("fencing-plans", events.clone())?,
        })
    }

    /// Has a plan made, and reported as `Event::Planned`.
    pub(crate) fn make(&self, request: PlanRequest) {
        let queue = match request.id.what_for {
            Use::Transition => &self.transitions,
            Use::Fencing => &self.fencings,
        };
        // Its thread is gone only where nobody takes events any more.
        let _ = queue.send(request);
    }
}

fn spawn(name: &str, events: Sender<Event>) -> std::io::Result<Sender<PlanRequest>> {
    let (queue, requests) = channel::<PlanRequest>();
    std::thread::Builder::new()
        .name(name.to_owned())
        .spawn(move || {
            for request in requests {
                let id = request.id;
                // Without its plan the leader would wait for ever: the daemon ends, as it does where a step panics.
                let made = catch_unwind(AssertUnwindSafe(|| request.make()));
                let plan = made.unwrap_or_else(|_| std::process::exit(101));
                if events.send(Event::Planned { id, plan }).is_err() {
                    return;
                }
            }
        })?;
    Ok(queue)
}

#[cfg(test)]
mod tests {
    use std::sync::Barrier;

    use quorate_core::api::event::Effect;
    use quorate_core::api::plan::Plan;
    use quorate_core::base::ids::Term;
    use quorate_core::manager::outbox::Outbox;
    use quorate_core::manager::planner::Planner;
    use quorate_model::cib::Cib;

    use super::*;

    /// Each of the two plans is made only while the other one is.
    static BOTH: Barrier = Barrier::new(2);

    fn request(what_for: Use) -> PlanRequest {
        let mut planner = Planner::new(what_for, Term(1), |_, _, _| {
            BOTH.wait();
            Plan::default()
        });
        let mut out = Outbox::default();
        let none = planner.plan(&Cib::default(), &Default::default(), true, &mut out);
        assert_eq!(none, None);
        match out.effects.pop() {
            Some(Effect::Plan(request)) => request,
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn a_fencing_does_not_wait_for_the_plan_of_a_transition() {
        let (events, inbox) = channel();
        let planning = Planning::start(&events).unwrap();
        for what_for in [Use::Transition, Use::Fencing] {
            planning.make(request(what_for));
        }
        for _ in 0..2 {
            assert!(matches!(inbox.recv().unwrap(), Event::Planned { .. }));
        }
    }
}
