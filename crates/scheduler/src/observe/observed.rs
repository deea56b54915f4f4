//! The result of observing: the state of each node and unit, and what the histories hold.

use std::collections::{BTreeMap, BTreeSet};

use quorate_model::status::OperationHistory;
use quorate_model::text::Text;

use crate::resolve::{Agent, Attributes, NodeId, Requires, Role, ScopeId, Spec, UnitId};
use crate::score::Score;

/// What the status section means at one time.
#[derive(Debug, Clone, Default)]
pub struct Observed {
    /// `have-quorum`.
    pub has_quorum: bool,
    /// The node that `dc-uuid` names.
    pub leader: Option<NodeId>,
    /// By [`NodeId`].
    pub nodes: Vec<NodeState>,
    /// By [`UnitId`].
    pub units: Vec<UnitState>,
    /// The tickets that the status section has. Any other has never been granted.
    pub tickets: BTreeMap<Text, Ticket>,
    /// Failures that no longer count, and are to be cleared.
    pub to_clear: Vec<(UnitId, NodeId, Lapse)>,
    /// Shutdown locks that no longer hold, and are to be dropped.
    pub to_unlock: Vec<(UnitId, NodeId)>,
    /// The next time at which a failure, a lock or the wait for a pending node expires.
    pub recheck_at: Option<i64>,
    /// By scope of an excerpt: the nodes that resources outside it take just before that scope chooses. Empty for a whole catalog.
    pub taken_before: Vec<Vec<NodeId>>,
    /// Clones, each with a node on which its promotion was found to be blocked. Filled only while a decision is made.
    pub(crate) blocked_promotions: BTreeSet<(ScopeId, NodeId)>,
    /// By node: the position of its entry in the status section, which decides the numbers of anonymous instances.
    pub(crate) positions: Vec<usize>,
    /// By unit: the unit under which its histories are filed. The instances of an anonymous clone share the first one.
    pub(super) owners: Vec<UnitId>,
    /// By owner, sorted by node.
    pub(super) records: Vec<Vec<Record>>,
    /// By owner and node: the state is known.
    pub(super) known: super::pairs::Pairs,
    /// By owner and node: there is a history.
    pub(super) listed: super::pairs::Pairs,
}

impl Observed {
    /// A copy with only the quorum, the leader, the nodes and the tickets.
    pub(crate) fn of_cluster(&self) -> Self {
        Observed {
            has_quorum: self.has_quorum,
            leader: self.leader,
            nodes: self.nodes.clone(),
            tickets: self.tickets.clone(),
            ..Observed::default()
        }
    }

    /// The state of a node.
    #[must_use]
    #[inline]
    pub fn node(&self, id: NodeId) -> &NodeState {
        &self.nodes[id.index()]
    }

    /// What a colocation with this `node-attribute` compares of a node.
    #[must_use]
    pub fn place(&self, node: NodeId, attribute: &str) -> Option<String> {
        let value = self.node(node).attributes.get(attribute);
        value.map(|it| it.to_ascii_lowercase())
    }

    /// The state of a unit.
    #[must_use]
    #[inline]
    pub fn unit(&self, id: UnitId) -> &UnitState {
        &self.units[id.index()]
    }

    /// The unit under which the histories of a unit are filed: the first instance of an anonymous clone, else itself.
    #[must_use]
    pub fn owner(&self, unit: UnitId) -> UnitId {
        self.owners[unit.index()]
    }

    /// Whether a completed operation has shown the state of a unit on a node, so that no probe is needed. The instances of an
    /// anonymous clone share the answer.
    #[must_use]
    #[inline]
    pub fn is_known(&self, unit: UnitId, node: NodeId) -> bool {
        self.known.contains(self.owners[unit.index()], node)
    }

    /// The nodes for which [`Observed::is_known`] is false, online or not.
    pub fn unknown_on(&self, unit: UnitId) -> impl Iterator<Item = NodeId> + '_ {
        self.known
            .absent(self.owners[unit.index()], self.nodes.len())
    }

    /// Whether a node has any history of a unit, even if it is only a negative probe.
    #[must_use]
    pub fn has_history(&self, unit: UnitId, node: NodeId) -> bool {
        self.listed.contains(self.owners[unit.index()], node)
    }

    /// The records of a unit, sorted by node. The instances of an anonymous clone share them; see [`Record::unit`].
    #[must_use]
    pub fn records(&self, unit: UnitId) -> &[Record] {
        &self.records[self.owners[unit.index()].index()]
    }

    /// The record of a unit on a node. For an anonymous clone: the record of this instance if it has one there, else any.
    #[must_use]
    pub fn record(&self, unit: UnitId, node: NodeId) -> Option<&Record> {
        let records = self.records(unit);
        let from = &records[records.partition_point(|it| it.node < node)..];
        let mut there = from.iter().take_while(|it| it.node == node);
        let first = there.clone().next();
        there.find(|it| it.unit == unit).or(first)
    }
}

/// The state of a node.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct NodeState {
    /// Whether it takes part in the cluster.
    pub presence: Presence,
    /// Why the cluster cannot rely on what the node reports. Nothing is executed on such a node.
    pub unclean: Option<Unclean>,
    /// It is unclean, and the cluster can fence it now. If it cannot, whatever is active there is blocked.
    pub is_fenced: bool,
    /// The primitives that its lease covers. Its history shows where they are active, even if it is unclean.
    pub leased: Vec<String>,
    /// It is in standby, by attribute or because of `on-fail=standby`.
    pub standby: bool,
    /// The unit whose failure put it in standby.
    pub standby_on_fail: Option<UnitId>,
    /// It is in maintenance. So is a remote or guest node whose connection is unmanaged.
    pub maintenance: bool,
    /// The value of its `shutdown` attribute, in Unix seconds, if it has asked to shut down.
    pub shutdown: Option<i64>,
    /// It is a remote node whose connection is stopped, and on which resources may be active. Reconnecting shows their state, so
    /// it is fenced only if that is impossible.
    pub is_unconfirmed: bool,
    /// The status section has an entry for it.
    pub is_listed: bool,
    /// It was last seen as a full member.
    pub expected_up: bool,
    /// For a remote node: when it was fenced, unless it has been connected since (`node_fenced`).
    pub fenced_at: Option<i64>,
    /// For a guest or bundle node: the node on which its container is active.
    pub host: Option<NodeId>,
    /// Transient attributes over permanent ones, and the built-in ones.
    pub attributes: Attributes,
    /// What it provides of each of `Catalog::capacities`: transient utilization attributes over permanent ones.
    pub capacity: Vec<i64>,
}

impl NodeState {
    /// Whether a resource must wait for this node's fencing before it starts anywhere, if the node is unclean.
    #[must_use]
    pub fn holds_back(&self, spec: &Spec) -> bool {
        match spec.requires {
            Requires::Lease => !self.leased.iter().any(|id| id == spec.id.as_str()),
            other => other >= Requires::Fencing,
        }
    }

    /// Whether operations can be executed on it now.
    #[must_use]
    pub fn is_reachable(&self) -> bool {
        self.presence == Presence::Online && self.unclean.is_none()
    }

    /// Whether its own state lets resources be placed on it. A remote or guest node that is offline becomes usable when its
    /// connection starts, which placement decides.
    #[must_use]
    pub fn accepts_resources(&self) -> bool {
        self.is_reachable() && !self.standby && !self.maintenance && self.shutdown.is_none()
    }
}

/// Whether a node takes part in the cluster.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Presence {
    /// It is not a member, or its connection is down.
    #[default]
    Offline,
    /// It is joining. It can run nothing yet, and has not been probed.
    Pending,
    /// It is a member, or its connection is up.
    Online,
}

/// Why a node must be fenced.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Unclean {
    /// The status section has no entry for it, and `startup-fencing` is on.
    NoState,
    /// Its entry does not say whether it is a member.
    NeverSeen,
    /// It left the cluster without shutting down.
    Lost,
    /// It is a member, but its cluster daemon has gone.
    DaemonLost,
    /// It was refused when it tried to join.
    Refused,
    /// It has been pending for longer than `node-pending-timeout`.
    PendingTooLong,
    /// Its `terminate` attribute is set.
    Requested,
    /// The partition has no quorum, and `no-quorum-policy` is `fence`.
    NoQuorum,
    /// This unit failed there with `on-fail=fence`, which is the default for a stop.
    Failed(UnitId),
    /// It is offline, but its history shows this unit as active.
    StillActive(UnitId),
    /// This unit is active there, and depends on a revoked ticket with `loss-policy=fence`.
    TicketLost(UnitId),
    /// It is a remote node whose connection failed.
    ConnectionFailed,
    /// It is a guest or bundle node whose container or connection failed. Stopping the container fences it.
    GuestFailed,
}

/// The state of a unit.
#[derive(Debug, Clone, Default)]
pub struct UnitState {
    /// Its role. Never `Started` for a promotable unit, never `Unpromoted` for another.
    pub role: Role,
    /// Where it is or may be active, with its role there. During a migration: the target, then the source.
    pub active: Vec<(NodeId, Role)>,
    /// It has failed, and has not been recovered.
    pub failed: bool,
    /// What it must go through, even if it stays where it is.
    pub recovery: Recovery,
    /// A failure was ignored because of `on-fail=ignore`, or left to its container.
    pub failure_ignored: bool,
    /// The cluster may change its state: it is managed, not in maintenance, and not blocked. While fencing is enabled and
    /// no fence device is configured, no unit is.
    pub managed: bool,
    /// It is in maintenance, or active on a node that is.
    pub maintenance: bool,
    /// `on-fail=block` or `multiple-active=block` has made it unmanaged.
    pub blocked: bool,
    /// `loss-policy=freeze` has made it unmanaged.
    pub frozen: bool,
    /// It is active on several nodes, other than by a migration. With `multiple-active=stop_only`, `bans` has an entry too. An
    /// entry of `active` on an unclean node does not count if the unit does not require fencing.
    pub is_multiple: bool,
    /// A promotion failed, so the next role is at most unpromoted.
    pub must_not_promote: bool,
    /// Where failures forbid it to run. The instances of a clone have the same entries.
    pub bans: Vec<Ban>,
    /// An operation that has begun and has no result yet.
    pub pending: Option<(NodeId, Pending)>,
    /// A live migration whose `migrate_to` has succeeded and whose `migrate_from` has not run: source and target.
    pub migration: Option<(NodeId, NodeId)>,
    /// Nodes on which a migration has left something to stop: the source of a completed one, or the target of one whose
    /// source is lost. They are not in `active`.
    pub left_behind: Vec<NodeId>,
    /// The node for which it waits because of `shutdown-lock`, and when that node was shut down.
    pub lock: Option<(NodeId, i64)>,
}

impl UnitState {
    /// The first node on which it is active.
    #[must_use]
    pub fn node(&self) -> Option<NodeId> {
        self.active.first().map(|it| it.0)
    }

    /// Its role on a node.
    #[must_use]
    pub fn role_on(&self, node: NodeId) -> Role {
        let there = self.active.iter().find(|it| it.0 == node);
        there.map_or(Role::Stopped, |it| it.1)
    }
}

/// What a unit must go through, mildest first.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Recovery {
    /// Nothing.
    #[default]
    None,
    /// It must be demoted, and may be promoted again.
    Demote,
    /// It must be stopped, because this unit failed inside it. It has not failed itself.
    RestartFor(UnitId),
    /// It must be stopped wherever it is active, and may be started again.
    Restart,
}

/// A failure that forbids a unit to run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Ban {
    /// The node on which it failed.
    pub node: NodeId,
    /// The ban holds on all nodes, not only on that one.
    pub everywhere: bool,
    /// The kind of failure.
    pub cause: BanCause,
}

/// Why a failure forbids a unit to run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BanCause {
    /// The fail count of this unit, or of the units inside it, has reached `migration-threshold`.
    Threshold(UnitId, Score),
    /// The agent returned this code, which a retry does not change.
    Error(i32),
    /// A stop failed there.
    StopFailed,
    /// `on-fail=stop`.
    OnFailStop,
    /// `multiple-active=stop_only`.
    MultiplyActive,
    /// The remote node behind the connection has asked to shut down.
    Shutdown,
    /// The connection waits for its `reconnect_interval`.
    Reconnect,
}

/// An operation in progress.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Pending {
    /// A start. The unit counts as active.
    Start,
    /// A stop. The unit counts as active.
    Stop,
    /// A promotion. The unit counts as promoted.
    Promote,
    /// A demotion. The unit counts as promoted.
    Demote,
    /// Either half of a live migration.
    Migrate,
    /// The first run of a recurring operation.
    Monitor,
}

/// What one node has recorded of one unit. There is none where a probe found nothing and nothing has failed.
#[derive(Debug, Clone)]
pub struct Record {
    /// The node.
    pub node: NodeId,
    /// The unit. For an anonymous clone: the instance that is active there, else the first instance.
    pub unit: UnitId,
    /// The id of the history. For an anonymous clone it may lack the number of the unit, or have another one.
    pub name: Text,
    /// The agent that was run.
    pub agent: Agent,
    /// The results of the start that made it active there (or of the probe or `migrate_from`), and of later probes and
    /// promotions. Their digests show the parameters that it runs with. Empty if it is not active.
    pub activations: Vec<OperationHistory>,
    /// The recurring operations that have been started since its last start or stop, and not cancelled.
    pub recurring: Vec<Recurring>,
    /// The failures and degraded results that have not expired, oldest first.
    pub failures: Vec<OperationHistory>,
    /// The sum of its fail counts there; 0 if they have expired.
    pub fail_count: Score,
    /// When it last failed there, in Unix seconds.
    pub last_failure: Option<i64>,

    /// A probe showed that it cannot run there, with this exit code. That does not count as a failure.
    pub unusable: Option<i32>,
    /// Who requested a restart (`restart-for`).
    pub restart_for: Option<Text>,
}

/// A recurring operation that a node runs.
#[derive(Debug, Clone)]
pub struct Recurring {
    /// Its latest entry, with its name, interval and digests.
    pub result: OperationHistory,
    /// It must be started again: its failure has expired, or its first result is still missing.
    pub must_renew: bool,
}

/// Why failures no longer count.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Lapse {
    /// `failure-timeout` or `reconnect_interval` has passed.
    Expired,
    /// The operation failed with other parameters than are configured now.
    ParametersChanged,
}

/// The state of a ticket.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Ticket {
    /// It is granted to this site.
    pub granted: bool,
    /// It is in standby.
    pub standby: bool,
}

impl Ticket {
    /// Whether the resources that depend on it may run.
    #[must_use]
    pub fn is_usable(self) -> bool {
        self.granted && !self.standby
    }
}
