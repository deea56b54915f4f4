//! Constraints after sets, tags, templates and patterns were expanded.

use quorate_model::text::Text;

use super::{Catalog, Condition, NodeId, Role, ScopeId};
use crate::score::Score;

/// A preference of one resource for some nodes.
#[derive(Debug, Clone)]
pub struct Location {
    /// The constraint.
    pub id: Text,
    /// The rule in it, if it has rules.
    pub rule: Option<Text>,
    /// The resource.
    pub scope: ScopeId,
    /// The role that it is limited to: [`Role::Promoted`] or [`Role::Unpromoted`].
    pub role: Option<Role>,
    /// The nodes.
    pub nodes: Selection,
    /// What each of them gets.
    pub weight: Weight,
    /// Whether the resource is probed on them.
    pub discovery: Discovery,
}

/// The nodes that a location applies to.
#[derive(Debug, Clone)]
pub enum Selection {
    /// One node.
    Node(NodeId),
    /// Those whose attributes satisfy a condition.
    Matching(Condition),
}

/// The score of a location.
#[derive(Debug, Clone)]
pub enum Weight {
    /// The same for every node.
    Fixed(Score),
    /// The value of a node attribute.
    Attribute(Text),
}

/// `resource-discovery`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Discovery {
    /// Probe there.
    Always,
    /// Do not probe there.
    Never,
    /// Probe and run only on the nodes that are marked like this.
    Exclusive,
}

/// An action on one resource waits for an action on others.
#[derive(Debug, Clone)]
pub struct Order {
    /// The constraint.
    pub id: Text,
    /// What goes first. Several only for a set with `require-all=false`, of which any one is enough.
    pub first: Vec<ScopeId>,
    /// Its action.
    pub first_action: Verb,
    /// What waits.
    pub then: ScopeId,
    /// Its action.
    pub then_action: Verb,
    /// How strictly.
    pub kind: OrderKind,
    /// The opposite actions are ordered the other way round.
    pub symmetrical: bool,
    /// How much of `first` is enough.
    pub need: Need,
}

/// How much of what goes first in an order is enough.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Need {
    /// The resource.
    Whole,
    /// Any one of the resources (`require-all=false`).
    Any,
    /// This many instances of the clone (`clone-min`, or `require-all=false`).
    Instances(u32),
}

impl Need {
    /// How much of a resource is enough by its own settings.
    #[must_use]
    pub fn of(catalog: &Catalog, scope: ScopeId) -> Self {
        match catalog.scope(scope).copies() {
            Some(copies) if copies.min > 0 => Self::Instances(copies.min),
            _ => Self::Whole,
        }
    }
}

/// The actions that an order can name.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Verb {
    /// `start`.
    Start,
    /// `stop`.
    Stop,
    /// `promote`.
    Promote,
    /// `demote`.
    Demote,
}

impl Verb {
    /// The action that undoes it.
    #[must_use]
    pub fn opposite(self) -> Self {
        match self {
            Self::Start => Self::Stop,
            Self::Stop => Self::Start,
            Self::Promote => Self::Demote,
            Self::Demote => Self::Promote,
        }
    }
}

/// `kind` of an order.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OrderKind {
    /// The second action requires the first.
    Mandatory,
    /// The order holds only if both actions are planned.
    Optional,
    /// The two never run at the same time.
    Serialize,
}

/// A resource needs a ticket.
#[derive(Debug, Clone)]
pub struct TicketDependency {
    /// The constraint.
    pub id: Text,
    /// The ticket.
    pub ticket: Text,
    /// The resource.
    pub scope: ScopeId,
    /// The role that needs it: [`Role::Promoted`] or [`Role::Unpromoted`]. `None` for any.
    pub role: Option<Role>,
    /// What happens when it is revoked. Never `Fence` while fencing is disabled.
    pub loss: LossPolicy,
}

/// `loss-policy`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LossPolicy {
    /// Stop the resource.
    Stop,
    /// Demote it.
    Demote,
    /// Fence the nodes that run it.
    Fence,
    /// Leave it as it is.
    Freeze,
}
