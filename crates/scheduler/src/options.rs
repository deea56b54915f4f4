//! What the caller adds to the configuration and the status.

/// The time of a decision, and what the running cluster knows beyond its status section.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Options {
    /// Unix seconds. Rules and failure timeouts are evaluated at this time.
    pub now: i64,
    /// Notifications that some instances have not received yet.
    pub owed: Vec<Owed>,
    /// Treat every resource as managed, whatever is configured and whatever has failed. A node uses this to find the order for stops that
    /// it must make in any case.
    pub manages_all: bool,
    /// Probes to run even if the configuration disables them.
    pub to_probe: Vec<ToProbe>,
}

/// A resource whose recorded state on a node is no longer reliable.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct ToProbe {
    /// The node.
    pub node: String,
    /// The instance, or the name that all instances of a clone share.
    pub resource: String,
    /// It may be running there, so `resource-discovery` is overridden as well as `enable-startup-probes`.
    pub may_run: bool,
    /// Probe it even though it has a history there. That history holds a failure, whose consequences must last.
    pub is_outdated: bool,
}

/// An operation on an instance of a clone with `notify=true` that was not announced to all other instances, because the
/// transition was interrupted or the node was fenced outside a transition.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Owed {
    /// `demote`, `stop`, `start` or `promote`.
    pub operation: String,
    /// The instance.
    pub resource: String,
    /// The node on which it happened.
    pub node: String,
    /// The nodes whose instances have been notified.
    pub heard: Vec<String>,
}
