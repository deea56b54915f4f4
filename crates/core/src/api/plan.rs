//! A plan that the shell makes on another thread.

use std::fmt;
use std::sync::Arc;

use quorate_model::cib::Cib;
pub use quorate_scheduler::plan::Plan;
use quorate_scheduler::{Memory, Options};

use crate::base::ids::Term;

/// Decides what has to happen: [`Memory::schedule`], or a stand-in of a test.
pub type Scheduler = fn(&Memory, &Cib, &Options) -> Plan;

/// What a plan is for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Use {
    /// The next transition.
    Transition,
    /// Who has to be fenced ahead of it.
    Fencing,
}

/// Which plan.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PlanId {
    /// The leader that wants it.
    pub term: Term,
    /// What for.
    pub what_for: Use,
    /// The how many-eth.
    pub number: u64,
}

/// A plan to be made beside the steps, and reported as `Event::Planned`.
#[derive(Clone)]
pub struct PlanRequest {
    /// Which.
    pub id: PlanId,
    pub(crate) scheduler: Scheduler,
    pub(crate) memory: Arc<Memory>,
    pub(crate) question: Arc<Question>,
}

impl PlanRequest {
    /// Makes it. Takes seconds of processor time where the cluster is large.
    #[must_use]
    pub fn make(&self) -> Plan {
        (self.scheduler)(&self.memory, &self.question.cib, &self.question.options)
    }
}

impl fmt::Debug for PlanRequest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("PlanRequest").field(&self.id).finish()
    }
}

pub(crate) struct Question {
    pub(crate) cib: Cib,
    pub(crate) options: Options,
}

impl Question {
    /// Whether the answer is the same. The second at which it was asked does not count: what begins to hold at some time is decided anew
    /// at that time.
    pub(crate) fn is(&self, cib: &Cib, options: &Options) -> bool {
        self.options.owed == options.owed
            && self.options.to_probe == options.to_probe
            && self.cib.configuration == cib.configuration
            && self.cib.status == cib.status
    }
}
