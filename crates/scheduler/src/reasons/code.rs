//! The stable codes of the scheduler's reasons. A released code keeps its meaning; wording may change.

macro_rules! codes {
    ($($(#[$attribute:meta])* $variant:ident = $code:literal, $meaning:literal;)*) => {
        /// What a [`Reason`](crate::plan::Reason) is, for programs. A reason that names a chain of causes has the code of the root cause.
        #[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
        pub enum Code {
            $(#[doc = $meaning] $(#[$attribute])* $variant,)*
        }

        impl Code {
            /// Every code.
            pub const ALL: &[Self] = &[$(Self::$variant),*];

            /// The code as it appears in JSON.
            #[must_use]
            pub fn as_str(self) -> &'static str {
                match self {
                    $(Self::$variant => $code,)*
                }
            }

            /// What it means, for the manual.
            #[must_use]
            pub fn meaning(self) -> &'static str {
                match self {
                    $(Self::$variant => $meaning,)*
                }
            }
        }
    };
}

codes! {
    #[default]
    None = "none", "No reason was recorded.";
    NodeUnclean = "node-unclean", "Resources may still be running on the node.";
    NodeStandbyOnFail = "node-standby-on-fail", "The node is in standby after a failure (`on-fail=standby`).";
    NodeStandby = "node-standby", "The node is in standby.";
    NodeMaintenance = "node-maintenance", "The node is in maintenance.";
    NodeShuttingDown = "node-shutting-down", "The node is shutting down.";
    NodeJoining = "node-joining", "The node is still joining.";
    NodeConnectionDown = "node-connection-down", "The connection or container of a remote node cannot run.";
    NodeOffline = "node-offline", "The node is offline.";
    NodeNeverJoined = "node-never-joined", "The node has not joined since the cluster started.";
    NodeLost = "node-lost", "The node left without shutting down.";
    NodeDaemonExited = "node-daemon-exited", "The cluster daemon on the node has exited.";
    NodeRefused = "node-refused", "The node was refused when it tried to join.";
    NodeJoinTimeout = "node-join-timeout", "The node did not join within `node-pending-timeout`.";
    FencingRequested = "fencing-requested", "Fencing was requested.";
    NodeWithoutQuorum = "node-without-quorum", "The node has no quorum (`no-quorum-policy=fence`).";
    ActiveOnOfflineNode = "active-on-offline-node", "A resource may still run on an offline node.";
    TicketLost = "ticket-lost", "A running resource has lost its ticket (`loss-policy=fence`).";
    GuestFailed = "guest-failed", "A guest node has failed.";
    ConnectionLost = "connection-lost", "The connection to a remote node is lost.";
    FencingDisabled = "fencing-disabled", "A node must be fenced, and fencing is disabled.";
    NoFenceDevice = "no-fence-device", "Fencing is enabled, and no fence device is configured.";
    NoQuorum = "no-quorum", "The cluster has no quorum.";
    ClusterMaintenance = "cluster-maintenance", "The cluster is in maintenance.";
    StopAllResources = "stop-all-resources", "`stop-all-resources` is set.";
    UnfencingRequired = "unfencing-required", "The node must be unfenced.";
    MonitorConfigured = "monitor-configured", "A recurring operation is configured for the role.";
    MonitorObsolete = "monitor-obsolete", "A recurring operation no longer applies.";
    Notification = "notification", "The clone has `notify=true`.";
    NotificationOwed = "notification-owed", "An earlier operation was not announced.";
    ShutdownLockEnded = "shutdown-lock-ended", "The shutdown lock has ended.";
    OrderCycle = "order-cycle", "Order constraints form a cycle.";
    MultiplyActive = "multiply-active", "The resource is active on several nodes.";
    MultiplyActiveBlocked = "multiply-active-blocked", "The resource is active on several nodes (`multiple-active=block`).";
    MultiplyActiveStopped = "multiply-active-stopped", "The resource was active on several nodes (`multiple-active=stop_only`).";
    ParametersChanged = "parameters-changed", "The parameters have changed.";
    AgentChanged = "agent-changed", "The agent has changed.";
    RestartRequested = "restart-requested", "A restart was requested.";
    NotConfigured = "not-configured", "The resource is no longer configured.";
    OperationPending = "operation-pending", "An earlier operation has not completed.";
    StateUnknown = "state-unknown", "The state of the resource is unknown.";
    Configured = "configured", "The configuration requires it.";
    FailureExpired = "failure-expired", "A failure has expired.";
    NotPlaced = "not-placed", "The resource is not placed on any node.";
    NotPromoted = "not-promoted", "The instance is not chosen for promotion.";
    Promoted = "promoted", "The instance is chosen for promotion.";
    Moved = "moved", "Another node is chosen.";
    Placed = "placed", "The resource should run on the node.";
    Order = "order", "An order constraint applies.";
    Colocation = "colocation", "A colocation constraint, group or bundle applies.";
    Member = "member", "The resource is part of a group, clone or bundle.";
    Lifecycle = "lifecycle", "The steps of one resource run in sequence.";
    Container = "container", "One resource runs inside the other.";
    ProbeFirst = "probe-first", "The state of a resource must be known first.";
    FencingFirst = "fencing-first", "The node must be fenced first.";
    CapacityFirst = "capacity-first", "Capacity must be freed first.";
    Renamed = "renamed", "A removed resource with the same agent may be the same service.";
    Location = "location", "A location constraint applies.";
    NodeNotEnabled = "node-not-enabled", "No location constraint enables the node (`symmetric-cluster=false`).";
    ExclusiveDiscovery = "exclusive-discovery", "`resource-discovery=exclusive` limits the resource to other nodes.";
    Stickiness = "stickiness", "`resource-stickiness` applies.";
    NodeHealth = "node-health", "The health attributes of the node apply.";
    NoNodeAvailable = "no-node-available", "No node is available.";
    NodeKind = "node-kind", "This kind of resource cannot run on this kind of node.";
    DependentPreference = "dependent-preference", "The preferences of a dependent resource count.";
    InstanceMissing = "instance-missing", "The instance that an order requires does not run on the node.";
    Capacity = "capacity", "The node has too little free capacity.";
    NodeInstanceLimit = "node-instance-limit", "The node has its maximum number of instances.";
    InstanceLimit = "instance-limit", "The maximum number of instances is reached.";
    TargetRole = "target-role", "`target-role` applies.";
    TicketNotGranted = "ticket-not-granted", "A required ticket is not granted.";
    ShutdownLock = "shutdown-lock", "The resource is locked to a node that was shut down.";
    PromotionScore = "promotion-score", "The promotion score decides.";
    Balance = "balance", "Another node with the same score has less load.";
    FailureBlocks = "failure-blocks", "The resource failed, and the cluster may not recover it.";
    ResourceMaintenance = "resource-maintenance", "The resource is in maintenance.";
    Unmanaged = "unmanaged", "The resource is unmanaged.";
    MigrationThreshold = "migration-threshold", "The fail count has reached `migration-threshold`.";
    PermanentError = "permanent-error", "The agent reported an error that a retry does not fix.";
    StopFailed = "stop-failed", "The resource failed to stop.";
    OnFailStop = "on-fail-stop", "The resource failed (`on-fail=stop`).";
    ReconnectInterval = "reconnect-interval", "The connection waits for its `reconnect_interval`.";
    ResourceFailed = "resource-failed", "The resource failed.";
    NoEligibleNode = "no-eligible-node", "No node may run the resource, for reasons that differ by node.";
    HighestScore = "highest-score", "No other node has a higher score.";
    LowerScore = "lower-score", "Another node has a higher score.";
    TieCurrent = "tie-current", "A node with the same score already runs the resource.";
    TieCapacity = "tie-capacity", "A node with the same score has more free capacity.";
    TieLoad = "tie-load", "A node with the same score has fewer resources.";
    TieName = "tie-name", "A node with the same score comes first by name.";
    Stays = "stays", "The resource stays on another node.";
    PromotedLimit = "promoted-limit", "`promoted-max` is reached.";
    NegativePromotionScore = "negative-promotion-score", "A negative score forbids promotion.";
    LowerPromotionScore = "lower-promotion-score", "Another instance is preferred for promotion.";
}
