//! The result of comparing the observed state with the desired one.

use std::collections::BTreeMap;

use quorate_model::text::Text;

use super::{Cause, Phase, Task};
use crate::resolve::{Colocation, NodeId, Role, UnitId};

/// What each unit and node must go through, before their relations are considered.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Steps {
    /// By [`UnitId`].
    pub courses: Vec<Course>,
    /// By [`NodeId`].
    pub nodes: Vec<NodeCourse>,
    /// The tasks that change no role. Probes come first.
    pub chores: Vec<Chore>,
    /// Removed resources that may be the same service as a new one.
    pub renames: Vec<Rename>,
    /// By `node-attribute` of a colocation, and by [`NodeId`]: the first node with the same value.
    pub places: BTreeMap<Text, Vec<NodeId>>,
}

impl Steps {
    /// The course of a unit.
    #[must_use]
    pub fn course(&self, unit: UnitId) -> &Course {
        &self.courses[unit.index()]
    }

    /// The node that stands for all those that a colocation regards as the same place as `node`.
    #[must_use]
    pub fn place(&self, colocation: &Colocation, node: NodeId) -> NodeId {
        let places = colocation
            .attribute
            .as_ref()
            .and_then(|it| self.places.get(it));
        places.map_or(node, |it| it[node.index()])
    }

    /// The course of a node.
    #[must_use]
    pub fn node(&self, node: NodeId) -> &NodeCourse {
        &self.nodes[node.index()]
    }
}

/// The path of one unit.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Course {
    /// Where it is active.
    pub from: Vec<(NodeId, Role)>,
    /// Where it should be active.
    pub to: Option<(NodeId, Role)>,
    /// By [`Phase`]: why it must pass the phase.
    pub due: [Option<Cause>; 4],
    /// By [`Phase`]: why it cannot.
    pub blocked: [Option<Cause>; 4],
    /// Its move may be a live migration.
    pub migration: Option<Migration>,
    /// It must reload its parameters, unless it is restarted.
    pub reload: bool,
    /// It is active on several nodes, and keeps running on the one in `to` unless something else restarts it
    /// (`multiple-active=stop_unexpected`).
    pub keeps_running: bool,
    /// The cluster may change its state.
    pub managed: bool,
    /// It has failed.
    pub failed: bool,
    /// It may not be running properly: it has failed, is active on several nodes, or has yet to be probed.
    pub doubtful: bool,
    /// A failure or a lost ticket has made it unmanaged.
    pub stuck: bool,
    /// Its start has begun and has no result yet. It is issued again without a stop, unless something else restarts it.
    pub start_pending: bool,
    /// The nodes on which it cannot be probed, because they are about to be fenced or are guests that are not running.
    pub unknown_on: Vec<NodeId>,
    /// For a leased unit: the nodes being fenced whose lease does not cover it.
    pub uncovered_on: Vec<NodeId>,
}

impl Course {
    /// Whether it works, and is to run again after any stop.
    #[must_use]
    pub fn is_handed_over(&self) -> bool {
        !self.failed && self.from.len() == 1 && self.to.is_some()
    }

    /// Whether a phase can be part of the path at all.
    #[must_use]
    pub fn has(&self, phase: Phase) -> bool {
        match phase {
            Phase::Demote => self.from.iter().any(|it| it.1 == Role::Promoted),
            Phase::Stop => !self.from.is_empty(),
            Phase::Start => self.to.is_some(),
            Phase::Promote => self.to.is_some_and(|it| it.1 == Role::Promoted),
        }
    }

    /// The first node on which it is active.
    #[must_use]
    pub fn source(&self) -> Option<NodeId> {
        self.from.first().map(|it| it.0)
    }

    /// The node on which it should be active.
    #[must_use]
    pub fn target(&self) -> Option<NodeId> {
        self.to.map(|it| it.0)
    }

    /// Whether it is active on a node.
    #[must_use]
    pub fn is_on(&self, node: NodeId) -> bool {
        self.from.iter().any(|it| it.0 == node)
    }

    /// Notes that a phase must be passed. The first cause is kept.
    pub(super) fn require(&mut self, phase: Phase, cause: Cause) {
        if self.managed && self.has(phase) {
            self.due[phase as usize].get_or_insert(cause);
        }
    }

    /// Notes that it must pass all phases between its present and its next state.
    pub(super) fn restart(&mut self, cause: Cause) {
        for phase in Phase::ALL {
            self.require(phase, cause);
        }
    }

    pub(super) fn block(&mut self, phase: Phase, cause: Cause) {
        self.blocked[phase as usize].get_or_insert(cause);
    }
}

/// A live migration to the node in [`Course::to`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Migration {
    /// The node that it leaves.
    pub source: NodeId,
    /// `migrate_to` has already succeeded.
    pub is_resumed: bool,
}

/// What happens to one node.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct NodeCourse {
    /// Operations can be executed on it now.
    pub reachable: bool,
    /// How it is fenced, and why.
    pub fence: Option<(Fencing, Cause)>,
    /// Why it must be unfenced.
    pub unfence: Option<Cause>,
    /// It has asked to shut down.
    pub shutdown: bool,
    /// It coordinates the cluster, so it is the last to be fenced or shut down.
    pub is_leader: bool,
}

/// How a node is fenced.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fencing {
    /// By a fence device.
    Device,
    /// By stopping this container.
    Container(UnitId),
}

/// A task that changes no role, or the stop that ends an earlier migration.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Chore {
    /// The unit.
    pub unit: UnitId,
    /// The node.
    pub node: NodeId,
    /// The task.
    pub task: Task,
    /// Why it is needed. `None` if it is needed only when the unit is interrupted, like a monitor that runs already.
    pub cause: Option<Cause>,
}

/// A removed resource that is active, and one that may be its successor.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Rename {
    /// The removed resource.
    pub old: UnitId,
    /// A stopped resource with the same agent.
    pub new: UnitId,
    /// The parameters are the same too.
    pub is_identical: bool,
}
