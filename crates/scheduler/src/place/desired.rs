//! The result of placement.

use super::Scores;
use crate::resolve::{NodeId, Role, ScopeId, UnitId};
use crate::score::{self, Score};

/// Where every unit should run, and in which role.
///
/// Orders and quorum are not considered: a unit that cannot start yet keeps its node.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Desired {
    /// By [`UnitId`].
    pub units: Vec<Target>,
    /// By [`UnitId`]: the nodes on which `resource-discovery` forbids a probe have a negative score.
    pub(super) discovery: Vec<Scores>,
    /// By [`UnitId`]; empty unless they were requested.
    pub sheets: Vec<Sheets>,
    /// By [`UnitId`]: its target may change with resources outside its component, since they add to the load of the nodes.
    pub(crate) is_sensitive: Vec<bool>,
    /// The items in the order in which they chose, each first without a node and then with each node that it took.
    pub(crate) turns: Vec<(ScopeId, Option<NodeId>)>,
}

impl Desired {
    /// The target of a unit.
    #[must_use]
    #[inline]
    pub fn unit(&self, unit: UnitId) -> &Target {
        &self.units[unit.index()]
    }

    /// Whether `resource-discovery` allows a probe of a unit on a node. The kind and state of the node are not considered.
    #[must_use]
    #[inline]
    pub fn may_probe(&self, unit: UnitId, node: NodeId) -> bool {
        self.discovery[unit.index()].on(node) >= 0
    }
}

/// What should become of one unit. An unmanaged unit gets the node and role that it has.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Target {
    /// `None` if it should not run.
    pub node: Option<NodeId>,
    /// [`Role::Stopped`] exactly if it has no node.
    pub role: Role,
    /// The main reason why it has no node, or leaves the one it is on.
    pub cause: Option<Cause>,
}

/// How the node and the role of a unit were chosen.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Sheets {
    /// The choice of the node.
    pub node: Sheet,
    /// The choice of the role, for a promotable instance that has a node.
    pub promotion: Option<Sheet>,
}

/// The terms that add up to the scores of one choice.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Sheet {
    /// In the order in which they were added.
    pub terms: Vec<Term>,
    /// What decided between nodes with the same best score.
    pub tie: Option<Tie>,
}

impl Sheet {
    /// The sum of the terms on a node.
    #[must_use]
    pub fn total(&self, node: NodeId) -> Score {
        let terms = self.terms.iter();
        terms.fold(0, |sum, term| score::add(sum, term.scores.on(node)))
    }
}

/// One contribution to a choice.
#[derive(Debug, Clone, PartialEq)]
pub struct Term {
    /// Where it comes from.
    pub cause: Cause,
    /// What it adds on each node.
    pub scores: Scores,
}

/// What a term comes from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Cause {
    /// This entry of `Catalog::locations`.
    Location(usize),
    /// `symmetric-cluster=false`, and no location constraint allows the node.
    NotEnabled,
    /// `resource-discovery=exclusive` names other nodes.
    Exclusive,
    /// `resource-stickiness` of this unit.
    Stickiness(UnitId),
    /// A failure of this unit; its observed state has the details.
    Failure(UnitId),
    /// The node's health attributes.
    Health,
    /// The node is offline, unclean, in standby, in maintenance or shutting down, or it is a guest whose container has no node.
    Unavailable,
    /// This kind of resource cannot run on this kind of node.
    NodeKind,
    /// The unit follows another.
    Primary {
        /// The entry of `Catalog::colocations`; `None` within a group or replica.
        colocation: Option<usize>,
        /// What it follows.
        scope: ScopeId,
    },
    /// The preferences of something that follows the unit.
    Dependent {
        /// The entry of `Catalog::colocations`; `None` within a group or replica.
        colocation: Option<usize>,
        /// What follows it.
        scope: ScopeId,
    },
    /// This entry of `Catalog::orders`: an interleaved clone has no use for a node on which what it needs has no instance.
    Order(usize),
    /// The node lacks this entry of `Catalog::capacities`.
    Capacity(usize),
    /// The node has `clone-node-max` instances, or `promoted-node-max` promoted ones.
    NodeLimit,
    /// `clone-max` instances run, or `promoted-max` are promoted.
    Limit,
    /// `target-role`.
    TargetRole,
    /// `stop-all-resources`.
    StopAll,
    /// This entry of `Catalog::tickets`.
    Ticket(usize),
    /// `shutdown-lock`.
    Lock,
    /// The resource was removed from the configuration.
    Orphan,
    /// The unit is unmanaged and stays as it is.
    Unmanaged,
    /// `no-quorum-policy`.
    Quorum,
    /// The promotion score that the agent set.
    PromotionScore,
    /// Another node with the same score has less to do.
    Balance,
}

/// What decided between nodes with the same score.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Tie {
    /// The unit is active there.
    Current,
    /// The node has more free capacity.
    Capacity,
    /// The node has fewer resources.
    Load,
    /// The node's name is first.
    Name,
}
