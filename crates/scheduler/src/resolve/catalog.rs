//! The configuration with everything expanded: nodes, units, the scopes that hold them, and relations.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::Arc;

use quorate_model::text::Text;

use super::{
    Agent, Attributes, Cluster, Colocation, Copies, Location, Operation, Order, Spec,
    TicketDependency,
};

macro_rules! index {
    ($(#[$doc:meta])* $name:ident) => {
        $(#[$doc])*
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub struct $name(pub u32);

        impl $name {
            /// The id of a position.
            #[must_use]
            pub fn at(index: usize) -> Self {
                Self(u32::try_from(index).unwrap_or(u32::MAX))
            }

            /// The position, for dense vectors.
            #[must_use]
            #[inline]
            pub fn index(self) -> usize {
                self.0 as usize
            }
        }
    };
}

index!(
    /// A position in [`Catalog::nodes`].
    NodeId
);
index!(
    /// A position in [`Catalog::units`].
    UnitId
);
index!(
    /// A position in [`Catalog::scopes`].
    ScopeId
);

/// What the configuration means at one time. It depends on nothing in the status section.
#[derive(Debug, Clone, Default)]
pub struct Catalog {
    /// Cluster options.
    pub cluster: Cluster,
    /// Configured nodes as written, then those that resources define (remote, guest and bundle nodes).
    pub nodes: Vec<Node>,
    /// Everything that an agent runs, in the order of the configuration.
    pub units: Vec<Unit>,
    /// The tree of groups, clones, bundles and their parts. A parent precedes its children.
    pub scopes: Vec<Scope>,
    /// The scopes without a parent, in the order of the configuration.
    pub roots: Vec<ScopeId>,
    /// Location constraints: one entry for each resource and rule.
    pub locations: Vec<Location>,
    /// Colocation constraints as pairs. Those implied by groups and bundles are not listed.
    pub colocations: Vec<Colocation>,
    /// Order constraints. Those implied by groups, clones, bundles and connections are not listed.
    pub orders: Vec<Order>,
    /// Ticket constraints: one entry for each resource.
    pub tickets: Vec<TicketDependency>,
    /// The names of the utilization attributes. [`Node::capacity`] and [`Spec::utilization`] are indexed like this list.
    pub capacities: Vec<Text>,
    /// The next time at which a date range in a rule begins or ends.
    pub recheck_at: Option<i64>,
    /// The time from which the configuration must be resolved again. It also covers `date_spec` rules.
    pub valid_until: Option<i64>,
    /// It lacks some components of the configuration, whose histories are therefore not those of removed resources.
    pub is_excerpt: bool,
    pub(super) rules_read_failures: bool,
    pub(super) node_names: BTreeMap<Text, NodeId>,
    pub(super) scope_names: BTreeMap<Text, ScopeId>,
    pub(super) copy_names: BTreeMap<Text, Vec<UnitId>>,
    pub(super) defaults: Arc<super::spec::Defaults>,
}

/// A machine on which units can run.
#[derive(Debug, Clone)]
pub struct Node {
    /// Its name.
    pub name: Text,
    /// Its id in the information base.
    pub id: Text,
    /// How the cluster reaches it.
    pub kind: NodeKind,
    /// The `ocf:pacemaker:remote` unit through which a remote, guest or bundle node is reached.
    pub connection: Option<UnitId>,
    /// The virtual machine or container that a guest or bundle node runs in.
    pub container: Option<UnitId>,
    /// Permanent attributes, and the built-in ones except `#is_dc`.
    pub attributes: Attributes,
    /// What it provides of each of [`Catalog::capacities`].
    pub capacity: Vec<i64>,
}

/// How the cluster reaches a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NodeKind {
    /// A member of the cluster.
    Member,
    /// A member that only votes (`type="ping"`).
    Ping,
    /// A machine behind a connection. Without [`Node::connection`], only its `node` element is left.
    Remote,
    /// A virtual machine with the meta attribute `remote-node`.
    Guest,
    /// The container of a bundle's replica. It runs that replica's primitive and nothing else.
    Bundle,
}

impl NodeKind {
    /// Whether the node is reached through a connection.
    #[must_use]
    pub fn is_remote(self) -> bool {
        matches!(self, Self::Remote | Self::Guest | Self::Bundle)
    }
}

/// One instance of an agent: it runs on at most one node.
#[derive(Debug, Clone)]
pub struct Unit {
    /// `db`, or `db:1` in a clone or bundle.
    pub name: Text,
    /// Its settings, shared by all instances of a clone.
    pub spec: Arc<Spec>,
    /// Its own scope, a leaf of the tree.
    pub scope: ScopeId,
    /// Its outermost scope.
    pub root: ScopeId,
    /// Its number in the clone, or the number of its replica.
    pub instance: Option<u32>,
    /// Its job in a replica of a bundle.
    pub part: Option<Part>,
    /// The unit that it runs inside and is recovered with (the meta attribute `container`; implied for the connection of a
    /// guest or bundle node).
    pub container: Option<UnitId>,
    /// The node that it is the connection of.
    pub connects: Option<NodeId>,
    /// The guest or bundle node that runs inside it.
    pub hosts: Option<NodeId>,
    /// Only the status section has it: the resource was removed, or the instance is beyond `clone-max`.
    pub is_orphan: bool,
}

/// The parts of a replica, in the order in which they start.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Part {
    /// The address from `ip-range-start`.
    Address,
    /// The container.
    Container,
    /// The connection into the container.
    Connection,
    /// The bundle's primitive, which runs on the replica's node.
    Primitive,
}

/// Something that a constraint can name, or a part of it.
#[derive(Debug, Clone)]
pub struct Scope {
    /// Its id; with `:N` inside a clone. A replica is named `BUNDLE-N`.
    pub name: Text,
    /// The stages cannot read this. They ask how a scope behaves.
    pub(super) kind: ScopeKind,
    /// The scope that holds it.
    pub parent: Option<ScopeId>,
    /// Members of a group, instances of a clone, replicas of a bundle or parts of a replica, in order.
    pub children: Vec<ScopeId>,
    /// All units in it, in order.
    pub units: Vec<UnitId>,
    /// Its meta attributes, with those that it inherits and the defaults.
    pub meta: Arc<Attributes>,
    /// Its `description`.
    pub description: Option<Text>,
}

/// The kinds of scope.
#[derive(Debug, Clone)]
pub enum ScopeKind {
    /// A primitive, or an instance of one.
    Unit(UnitId),
    /// A group, or an instance of a cloned group.
    Group {
        /// The members start one after another.
        ordered: bool,
        /// Each member runs where the previous one does.
        colocated: bool,
    },
    /// A clone. Its children are units or groups.
    Clone(Copies),
    /// A bundle. Its children are replicas. The roles and notifications in [`Copies`] concern the [`Part::Primitive`] units.
    Bundle {
        /// How many replicas there are and how they cooperate.
        copies: Copies,
        /// The container image.
        image: Text,
    },
    /// A replica of a bundle. Its children are the units that it has of [`Part`].
    Replica,
}

impl Scope {
    /// What it is called in the configuration, for status displays.
    #[must_use]
    pub fn displayed_kind(&self) -> &ScopeKind {
        &self.kind
    }

    /// The settings of a clone or bundle.
    #[must_use]
    pub fn copies(&self) -> Option<&Copies> {
        match &self.kind {
            ScopeKind::Clone(copies) | ScopeKind::Bundle { copies, .. } => Some(copies),
            _ => None,
        }
    }

    /// The parts that are placed one by one, and stand for the scope in a constraint: the members of a group.
    #[must_use]
    pub fn members(&self) -> &[ScopeId] {
        match self.kind {
            ScopeKind::Group { .. } => &self.children,
            _ => &[],
        }
    }

    /// Whether each member runs where the previous one does.
    #[must_use]
    pub fn keeps_together(&self) -> bool {
        matches!(
            self.kind,
            ScopeKind::Group {
                colocated: true,
                ..
            }
        )
    }

    /// Whether each member needs the previous one to be running.
    #[must_use]
    pub fn builds_up(&self) -> bool {
        matches!(self.kind, ScopeKind::Group { ordered: true, .. })
    }

    /// The settings of instances that run directly on the nodes that they are given, and not in containers of their own.
    #[must_use]
    pub fn direct_copies(&self) -> Option<&Copies> {
        match &self.kind {
            ScopeKind::Clone(copies) => Some(copies),
            _ => None,
        }
    }

    /// Whether each instance runs in a container of its own.
    #[must_use]
    pub fn has_containers(&self) -> bool {
        matches!(self.kind, ScopeKind::Bundle { .. })
    }

    /// Whether any instance can stand for any other.
    #[must_use]
    pub fn is_interchangeable(&self) -> bool {
        self.direct_copies().is_some_and(|it| !it.unique)
    }

    /// The unit, if the scope is a leaf.
    #[must_use]
    pub fn unit(&self) -> Option<UnitId> {
        match self.kind {
            ScopeKind::Unit(unit) => Some(unit),
            _ => None,
        }
    }
}

impl Catalog {
    /// A node.
    #[must_use]
    #[inline]
    pub fn node(&self, id: NodeId) -> &Node {
        &self.nodes[id.index()]
    }

    /// A unit.
    #[must_use]
    #[inline]
    pub fn unit(&self, id: UnitId) -> &Unit {
        &self.units[id.index()]
    }

    /// A scope.
    #[must_use]
    #[inline]
    pub fn scope(&self, id: ScopeId) -> &Scope {
        &self.scopes[id.index()]
    }

    /// The ids of all nodes.
    pub fn node_ids(&self) -> impl DoubleEndedIterator<Item = NodeId> + Clone + use<> {
        (0..self.nodes.len()).map(NodeId::at)
    }

    /// The ids of all units.
    pub fn unit_ids(&self) -> impl DoubleEndedIterator<Item = UnitId> + Clone + use<> {
        (0..self.units.len()).map(UnitId::at)
    }

    /// The node of a name.
    #[must_use]
    pub fn node_named(&self, name: &str) -> Option<NodeId> {
        self.node_names.get(name).copied()
    }

    /// The scope of an exact name (`db`, `db-clone`, `db:1`).
    #[must_use]
    pub fn scope_named(&self, name: &str) -> Option<ScopeId> {
        self.scope_names.get(name).copied()
    }

    /// The unit of an exact name (`db`, `db:1`).
    #[must_use]
    pub fn unit_named(&self, name: &str) -> Option<UnitId> {
        self.scope(self.scope_named(name)?).unit()
    }

    /// The instances of a primitive that is in a clone or bundle, by its id without a number. `Some` even if there are none.
    #[must_use]
    pub fn instances_named(&self, id: &str) -> Option<&[UnitId]> {
        self.copy_names.get(id).map(Vec::as_slice)
    }

    /// A scope and the scopes around it, from the inside out.
    pub fn lineage(&self, scope: ScopeId) -> impl Iterator<Item = ScopeId> + '_ {
        std::iter::successors(Some(scope), |it| self.scope(*it).parent)
    }

    /// The outermost scope around a scope.
    #[must_use]
    pub fn root_of(&self, scope: ScopeId) -> ScopeId {
        self.lineage(scope).last().unwrap_or(scope)
    }

    /// The settings of the clone that a unit is an instance of. Of a bundle's units, only the primitive is one.
    #[must_use]
    pub fn copies_of(&self, unit: UnitId) -> Option<&Copies> {
        let unit = self.unit(unit);
        let copies = self.scope(unit.root).copies();
        copies.filter(|_| matches!(unit.part, None | Some(Part::Primitive)))
    }

    /// Whether a unit can be promoted.
    #[must_use]
    pub fn is_promotable(&self, unit: UnitId) -> bool {
        self.copies_of(unit).is_some_and(|it| it.promotable)
    }

    /// The unit of an instance that chooses the node for the others.
    #[must_use]
    pub fn lead(&self, instance: ScopeId) -> Option<UnitId> {
        let first = self.scope(instance).units.first().copied();
        self.part_of(instance, Part::Container).or(first)
    }

    /// The units of an instance that can be promoted.
    pub fn promotable_units(&self, instance: ScopeId) -> impl Iterator<Item = UnitId> + Clone + '_ {
        let units = self.scope(instance).units.iter().copied();
        units.filter(|unit| self.is_promotable(*unit))
    }

    /// What is placed for a resource: its members, or else the resource as a whole.
    #[must_use]
    pub fn placed_parts<'a>(&'a self, id: &'a ScopeId) -> &'a [ScopeId] {
        match self.scope(*id).kind {
            ScopeKind::Group { .. } => &self.scope(*id).children,
            _ => std::slice::from_ref(id),
        }
    }

    /// The instances of a resource. One that has no copies is its only instance.
    #[must_use]
    pub fn instances<'a>(&'a self, id: &'a ScopeId) -> &'a [ScopeId] {
        match self.scope(*id).copies() {
            Some(_) => &self.scope(*id).children,
            None => std::slice::from_ref(id),
        }
    }

    /// The parts of a scope that start one after another, and stop in reverse.
    #[must_use]
    pub fn in_sequence(&self, id: ScopeId) -> Cow<'_, [ScopeId]> {
        let scope = self.scope(id);
        match &scope.kind {
            ScopeKind::Group { ordered: true, .. } => (&scope.children).into(),
            ScopeKind::Clone(copies) if copies.ordered => (&scope.children).into(),
            ScopeKind::Bundle { copies, .. } if copies.ordered => {
                let replicas = scope.children.iter();
                let units = replicas.filter_map(|it| self.part_of(*it, Part::Primitive));
                units.map(|it| self.unit(it).scope).collect()
            }
            _ => Cow::Borrowed(&[]),
        }
    }

    /// The address of a replica and the container that needs it, if the scope is a replica with both.
    #[must_use]
    pub fn address_and_container(&self, id: ScopeId) -> Option<(UnitId, UnitId)> {
        if !matches!(self.scope(id).kind, ScopeKind::Replica) {
            return None;
        }
        (self.part_of(id, Part::Address)).zip(self.part_of(id, Part::Container))
    }

    /// One part of a replica.
    #[must_use]
    pub fn part_of(&self, replica: ScopeId, part: Part) -> Option<UnitId> {
        let mut units = self.scope(replica).units.iter().copied();
        units.find(|unit| self.unit(*unit).part == Some(part))
    }

    /// The settings of an operation: the configured ones if it is enabled, else the defaults.
    #[must_use]
    pub fn operation(&self, unit: UnitId, name: &str, interval_ms: u64) -> Cow<'_, Operation> {
        let spec = &self.unit(unit).spec;
        match spec.configured(name, interval_ms) {
            Some(operation) => Cow::Borrowed(operation),
            None => Cow::Owned(self.defaults.operation(spec, name, interval_ms)),
        }
    }

    /// The agent's parameters on a node with these attributes.
    #[must_use]
    pub fn parameters(&self, unit: UnitId, node: &Attributes) -> Cow<'_, Attributes> {
        self.unit(unit).spec.parameters.on(node)
    }

    /// Adds a resource that only the status section has. Existing ids stay valid.
    pub fn add_orphan(&mut self, name: &str, agent: Agent) -> UnitId {
        super::lower::orphan(self, name, agent)
    }

    /// Adds an instance beyond `clone-max` to a clone, with all members if a group is cloned, and returns its scope. It takes
    /// the number given, or the next free one. `None` if the scope is not a clone.
    pub fn add_orphan_instance(&mut self, clone: ScopeId, number: Option<u32>) -> Option<ScopeId> {
        super::lower::orphan_instance(self, clone, number)
    }

    /// Adds a node that only the status section has, and links it to its connection and container.
    pub fn add_node(
        &mut self,
        name: &str,
        kind: NodeKind,
        connection: Option<UnitId>,
        container: Option<UnitId>,
    ) -> NodeId {
        super::nodes::define(self, name, kind, connection, container)
    }
}
