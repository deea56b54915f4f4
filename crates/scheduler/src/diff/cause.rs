//! Why steps are needed, impossible or ordered.

use crate::resolve::{NodeId, ScopeId, UnitId};

/// Index into the facts of a schedule.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct FactId(pub u32);

/// Why one thing waits for or depends on another.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Relation {
    /// The order constraint at this index of the catalog's orders.
    Order(usize),
    /// The colocation at this index of the catalog's colocations.
    Colocation(usize),
    /// Both belong to this group, clone or bundle.
    Within(ScopeId),
    /// The unit's own sequence: demote, stop, start, promote, monitor.
    Lifecycle,
    /// One runs inside the other, or on the node that the other connects.
    Host,
    /// The state of a resource must be known first.
    Probe,
    /// A node must be fenced first.
    Fencing,
    /// A node must be unfenced first.
    Unfencing,
    /// Capacity must be freed first.
    Capacity,
    /// Instances are notified before and after a phase.
    Notification,
    /// A node shuts down after its resources have stopped.
    Shutdown,
    /// A removed resource stops before a new one with the same agent starts: it may be the same service.
    Rename,
}

/// Why something must be done, or cannot be.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Cause {
    /// Placement chose another node or role, or none.
    Placement,
    /// It failed.
    Failure,
    /// A resource inside it failed.
    ContentFailed(UnitId),
    /// It is active on several nodes.
    MultiplyActive,
    /// Its parameters changed.
    ParametersChanged,
    /// Its agent changed.
    AgentChanged,
    /// An operator requested the restart.
    Requested,
    /// It is no longer configured.
    Removed,
    /// An earlier start or migration has not completed.
    Unfinished,
    /// Its state on the node is unknown.
    Unknown,
    /// The configuration asks for it in the unit's role: a monitor, a cancellation or a notification.
    Configured,
    /// A failure or lock has expired.
    Expired,
    /// The cluster has no quorum.
    NoQuorum,
    /// It is unmanaged, in maintenance or blocked by a failure.
    Unmanaged,
    /// The node is unclean.
    Unclean(NodeId),
    /// The node is offline or has not joined yet.
    Unreachable(NodeId),
    /// The node must be unfenced.
    Unfencing(NodeId),
    /// The node is shutting down.
    Shutdown(NodeId),
    /// The clone that this order interleaves it with has no instance on its node.
    Unpaired(usize),
    /// Order constraints form a cycle.
    Cycle,
    /// It follows from another fact through a relation.
    Follows(FactId, Relation),
}
