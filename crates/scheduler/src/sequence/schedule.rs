//! The result of sequencing: the steps that can run, what each waits for, and why.

use crate::diff::{Cause, Phase, Relation, Task};
use crate::resolve::{NodeId, Role, ScopeId, UnitId};

/// What will be done, in which order, and what cannot be done.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Schedule {
    /// The steps that can run. Each waits only for earlier ones.
    pub steps: Vec<Step>,
    /// One line for each unit that changes or should change, by unit.
    pub changes: Vec<Change>,
    /// The derived facts that [`Cause::Follows`] refers to. A fact rests only on earlier ones.
    pub facts: Vec<Fact>,
    /// The `notify_*` variables of each clone that has notifications in this schedule.
    pub notices: Vec<Notice>,
}

/// Index into [`Schedule::steps`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct StepId(pub u32);

/// One node of the graph.
#[derive(Debug, Clone, PartialEq)]
pub struct Step {
    /// What is done.
    pub work: Work,
    /// Why it is done.
    pub cause: Cause,
    /// The steps that must have completed, each with the reason.
    pub after: Vec<(StepId, Relation)>,
    /// For work on a remote or guest node: the cluster node that holds the connection at that time.
    pub router: Option<NodeId>,
    /// Index into [`Schedule::notices`], for a notification and for the operation that it announces.
    pub notice: Option<usize>,
}

/// What a step does.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Work {
    /// Something is done to a unit on a node.
    Task(UnitId, NodeId, Task),
    /// Nothing is executed, but the unit counts as having passed the phase: fencing stopped or demoted it, or it arrived by
    /// migration.
    Implied(UnitId, NodeId, Phase),
    /// Fence the node with the cluster's fencing action.
    Fence(NodeId),
    /// Nothing is executed: a guest node counts as fenced once its container has stopped.
    GuestFenced(NodeId),
    /// Unfence the node.
    Unfence(NodeId),
    /// Let the node's cluster software shut down.
    Shutdown(NodeId),
    /// Nothing is executed. It joins several steps that several others wait for.
    Barrier,
}

/// What the instances of one clone are told.
#[derive(Debug, Clone, PartialEq)]
pub struct Notice {
    /// Variables without the `CRM_meta_` prefix (`notify_start_resource` ...). An empty list is one blank.
    /// `notify_type` and `notify_operation` follow from the task.
    pub variables: Vec<(String, String)>,
}

/// Something that was derived about a phase of a primitive, group, clone or bundle.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Fact {
    /// What it is about.
    pub scope: ScopeId,
    /// The phase.
    pub phase: Phase,
    /// What holds.
    pub claim: Claim,
    /// The premise.
    pub cause: Cause,
}

/// The kinds of fact.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Claim {
    /// The phase must be passed.
    Due,
    /// The phase cannot begin.
    Blocked,
    /// The phase is passed by some unit, other than by a live migration.
    Passes,
    /// The cluster cannot confirm the state that the phase leads to: the resource is unmanaged, or the state is `Unmet`.
    Unconfirmed,
    /// The state that the phase leads to will not be reached.
    Unmet,
    /// The state that the phase leads to is lost for a time, in every instance.
    Interrupted,
    /// The move cannot be a live migration.
    Cold,
}

/// What happens to a unit, as the transition summary lists it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Change {
    /// The unit. One that stops on several nodes has a change for each.
    pub unit: UnitId,
    /// The kind of change.
    pub verb: Verb,
    /// Where it is active, and in which role.
    pub from: Option<(NodeId, Role)>,
    /// Where it will be active, and in which role.
    pub to: Option<(NodeId, Role)>,
    /// Why it changes. For a stop of something that should stay active: why it cannot start again.
    pub cause: Cause,
    /// Why the change cannot be made, if so.
    pub blocked: Option<Cause>,
}

/// The kinds of change.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Verb {
    /// From stopped to active.
    Start,
    /// From active to stopped.
    Stop,
    /// Stop and start on another node.
    Move,
    /// Live migration.
    Migrate,
    /// Stop and start on the same node.
    Restart,
    /// Stop and start after a failure, on any node.
    Recover,
    /// Changed parameters are applied without a restart.
    Reload,
    /// To promoted, from stopped or unpromoted.
    Promote,
    /// From promoted to unpromoted.
    Demote,
    /// Demote and promote on the same node, without a stop.
    Repromote,
}
