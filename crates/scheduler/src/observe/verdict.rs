//! The table that says what one result means: the role that it leaves, and the response that it calls for.

use quorate_model::status::OperationHistory;

use crate::resolve::Role;

/// Exit codes of agents, from the OCF specification.
pub mod exit {
    /// Success; for a monitor, active.
    pub const OK: i32 = 0;
    /// The parameters are invalid on this node.
    pub const INVALID_HERE: i32 = 2;
    /// The agent does not have the action.
    pub const UNIMPLEMENTED: i32 = 3;
    /// The agent lacks privileges.
    pub const NO_PERMISSION: i32 = 4;
    /// Something that the agent needs is not installed.
    pub const NOT_INSTALLED: i32 = 5;
    /// The parameters are invalid on every node.
    pub const NOT_CONFIGURED: i32 = 6;
    /// Not active.
    pub const NOT_RUNNING: i32 = 7;
    /// Active and promoted.
    pub const PROMOTED: i32 = 8;
    /// Failed, and possibly promoted.
    pub const FAILED_PROMOTED: i32 = 9;
    /// Active, but likely to fail.
    pub const DEGRADED: i32 = 190;
    /// Promoted, but likely to fail.
    pub const DEGRADED_PROMOTED: i32 = 191;
}

/// Values of `op-status`: whether the agent could be run to its end.
pub mod status {
    /// It has not ended.
    pub const PENDING: i32 = -1;
    /// It returned an exit code.
    pub const DONE: i32 = 0;
    /// It was cancelled.
    pub const CANCELLED: i32 = 1;
    /// It failed. Old versions recorded this for every exit code but 0, even an expected one.
    pub const ERROR: i32 = 4;
    /// It failed, and a retry on this node would fail too.
    pub const HARD_ERROR: i32 = 5;
    /// It failed, and a retry on any node would fail too.
    pub const FATAL_ERROR: i32 = 6;
    /// The agent is missing.
    pub const NOT_INSTALLED: i32 = 7;
    /// The node's executor could not be reached.
    pub const NOT_CONNECTED: i32 = 8;
    /// No fence device is registered for it.
    pub const NO_FENCE_DEVICE: i32 = 10;
    /// The node lacks the resource's secrets.
    pub const NO_SECRETS: i32 = 11;
}

/// The operations that the table tells apart.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Call {
    Probe,
    Recurring,
    Start,
    Stop,
    Promote,
    Demote,
    MigrateTo,
    MigrateFrom,
    /// Says nothing about the resource's state.
    Notify,
    Other,
}

impl Call {
    pub fn of(result: &OperationHistory) -> Self {
        match result.operation.as_str() {
            _ if result.interval_ms > 0 => Call::Recurring,
            "monitor" | "status" => Call::Probe,
            "start" => Call::Start,
            "stop" => Call::Stop,
            "promote" => Call::Promote,
            "demote" => Call::Demote,
            "migrate_to" => Call::MigrateTo,
            "migrate_from" => Call::MigrateFrom,
            "notify" | "meta-data" => Call::Notify,
            _ => Call::Other,
        }
    }
}

/// How a call ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Verdict {
    /// It has not ended.
    Pending,
    /// It was cancelled, or says nothing about the resource.
    Void,
    /// It did what it should, or found a state that is no failure. The exit code says which.
    Good(i32),
    /// A probe showed that the resource is not active and cannot run on the node.
    Unusable(i32),
    /// It failed.
    Failed(Reach),
}

/// Where a failure rules out another attempt: the manual's soft, hard and fatal errors.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Reach {
    Nowhere,
    Node,
    Cluster,
}

/// What a failure calls for, mildest first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Response {
    Ignore,
    Demote,
    Restart,
    RestartContainer,
    /// Fence the remote node, then restart its connection.
    Reconnect,
    Standby,
    Block,
    Stop,
    Fence,
}

/// The exit code that the cluster expected: the third field of the transition key.
pub(crate) fn expected(result: &OperationHistory) -> i32 {
    let field = result
        .transition_key
        .as_deref()
        .and_then(|key| key.split(':').nth(2));
    field.and_then(|it| it.parse().ok()).unwrap_or(exit::OK)
}

/// How a call ended. The monitor of an unmanaged resource may find it stopped: that is its operator's doing.
pub(super) fn verdict(result: &OperationHistory, is_managed: bool) -> Verdict {
    let call = Call::of(result);
    let is_monitor = matches!(call, Call::Probe | Call::Recurring);
    let rc = match result.rc {
        exit::DEGRADED if is_monitor => exit::OK,
        exit::DEGRADED_PROMOTED if is_monitor => exit::PROMOTED,
        rc => rc,
    };
    match (call, result.status, rc) {
        (Call::Notify, ..) | (_, status::CANCELLED, _) => Verdict::Void,
        (_, status::PENDING, _) => Verdict::Pending,
        (Call::Probe, status::NOT_INSTALLED, _) => Verdict::Unusable(exit::NOT_INSTALLED),
        (Call::Probe, _, exit::NOT_INSTALLED | exit::INVALID_HERE) => Verdict::Unusable(rc),
        (_, status::FATAL_ERROR, _) => Verdict::Failed(Reach::Cluster),
        (
            _,
            status::HARD_ERROR
            | status::NOT_INSTALLED
            | status::NO_FENCE_DEVICE
            | status::NO_SECRETS,
            _,
        ) => Verdict::Failed(Reach::Node),
        (_, other, _) if !ran_to_end(other) => Verdict::Failed(Reach::Nowhere),
        (Call::Probe, _, exit::OK | exit::NOT_RUNNING | exit::PROMOTED) => Verdict::Good(rc),
        _ if rc == expected(result) => Verdict::Good(rc),
        (_, _, exit::NOT_RUNNING) if !is_managed => Verdict::Good(rc),
        (Call::Recurring, _, exit::UNIMPLEMENTED) => Verdict::Failed(Reach::Nowhere),
        (_, _, exit::INVALID_HERE..=exit::NOT_INSTALLED) => Verdict::Failed(Reach::Node),
        (_, _, exit::NOT_CONFIGURED) => Verdict::Failed(Reach::Cluster),
        _ => Verdict::Failed(Reach::Nowhere),
    }
}

/// Whether the exit code means anything.
fn ran_to_end(op_status: i32) -> bool {
    matches!(op_status, status::DONE | status::ERROR)
}

/// The role after a call that ended well. `Started` stands for `Unpromoted` too.
pub(super) fn role_after_success(before: Role, call: Call, rc: i32) -> Role {
    match (call, rc) {
        (_, exit::NOT_RUNNING) | (Call::Stop, _) => Role::Stopped,
        (_, exit::PROMOTED) | (Call::Promote, _) => Role::Promoted,
        (Call::Start | Call::Demote, _) => Role::Started,
        _ => before.max(Role::Started),
    }
}

/// The role after a failure: the highest that the resource may have, so that recovery leaves nothing out. A failed demotion
/// is not repeated, because the stop that follows ends the role too.
pub(super) fn role_after_failure(before: Role, call: Call, rc: i32, response: Response) -> Role {
    match (call, rc, response) {
        (Call::Stop, _, Response::RestartContainer) => Role::Stopped,
        (Call::Demote, _, Response::Block) | (Call::Promote, ..) => Role::Promoted,
        (Call::Demote, ..) => Role::Started,
        (_, exit::PROMOTED | exit::FAILED_PROMOTED, _) => Role::Promoted,
        _ => before.max(Role::Started),
    }
}
