//! What the text and the XML form of a status both need to know.

use std::cmp::Ordering;

use crate::decision::Situation;
use crate::observe::{NodeState, Observed, Presence, Unclean};
use crate::resolve::{Catalog, NodeId, NodeKind, Part, Role, Scope, ScopeId, UnitId};
use crate::score::{self, parse_bool};

/// A cluster as it is, for display.
#[derive(Clone, Copy)]
pub(super) struct View<'a> {
    pub catalog: &'a Catalog,
    pub observed: &'a Observed,
}

impl<'a> View<'a> {
    pub fn of(situation: &'a Situation<'_>) -> Self {
        View {
            catalog: &situation.catalog,
            observed: &situation.observed,
        }
    }

    pub fn node_name(self, node: NodeId) -> &'a str {
        &self.catalog.node(node).name
    }

    /// Nodes by name, with numbers in names compared as numbers.
    pub fn sorted(self, nodes: impl IntoIterator<Item = NodeId>) -> Vec<NodeId> {
        let mut nodes: Vec<NodeId> = nodes.into_iter().collect();
        nodes.sort_by(|a, b| compare_names(self.node_name(*a), self.node_name(*b)));
        nodes
    }

    /// The outermost scopes, highest priority first.
    pub fn roots(self) -> Vec<ScopeId> {
        let mut roots = self.catalog.roots.clone();
        let priority = |id: &ScopeId| {
            self.catalog
                .scope(*id)
                .meta
                .get("priority")
                .map_or(0, |it| score::parse(it))
        };
        roots.sort_by_cached_key(|it| std::cmp::Reverse(priority(it)));
        roots
    }

    /// All nodes, by name.
    pub fn nodes(self) -> Vec<NodeId> {
        self.sorted(self.catalog.node_ids())
    }

    /// `[ a b ]`.
    pub fn names(self, nodes: impl IntoIterator<Item = NodeId>) -> String {
        let names: Vec<&str> = nodes.into_iter().map(|it| self.node_name(it)).collect();
        format!("[ {} ]", names.join(" "))
    }

    /// Whether a node is shown as unclean. The loss of a ticket and the failure of a guest show in the plan only.
    pub fn is_unclean(self, node: NodeId) -> bool {
        let (state, cluster) = (self.observed.node(node), &self.catalog.cluster);
        let is_remote = self.catalog.node(node).kind == NodeKind::Remote
            && self.catalog.node(node).connection.is_some();
        let is_unseen = is_remote
            && !state.is_listed
            && !Self::is_online(state)
            && cluster.fencing
            && cluster.startup_fencing;
        is_unseen
            || state.is_unconfirmed
            || state
                .unclean
                .is_some_and(|it| !matches!(it, Unclean::TicketLost(_) | Unclean::GuestFailed))
    }

    /// Whether a node is shown as online. A pending one is up, although it can run nothing yet.
    pub fn is_online(state: &NodeState) -> bool {
        state.presence != Presence::Offline
    }

    pub fn is_guest(self, node: NodeId) -> bool {
        matches!(
            self.catalog.node(node).kind,
            NodeKind::Guest | NodeKind::Bundle
        )
    }

    /// How many units are active on each node.
    pub fn loads(self) -> Vec<usize> {
        let mut loads = vec![0; self.catalog.nodes.len()];
        for (node, _) in self.observed.units.iter().flat_map(|it| &it.active) {
            loads[node.index()] += 1;
        }
        loads
    }

    /// The name of a unit without the number of an anonymous instance.
    pub fn unit_name(self, id: UnitId) -> &'a str {
        let unit = self.catalog.unit(id);
        match self.catalog.copies_of(id).is_some_and(|it| !it.unique) {
            true => &unit.spec.id,
            false => &unit.name,
        }
    }

    /// `class:provider:type`.
    pub fn agent(self, unit: UnitId) -> String {
        let agent = &self.catalog.unit(unit).spec.agent;
        let provider = agent.provider.as_deref().filter(|_| agent.class == "ocf");
        let parts = [Some(agent.class.as_str()), provider, Some(&agent.name)];
        parts.into_iter().flatten().collect::<Vec<_>>().join(":")
    }

    pub fn is_active(self, scope: ScopeId) -> bool {
        let mut units = self.catalog.scope(scope).units.iter();
        units.any(|it| !self.observed.unit(*it).active.is_empty())
    }

    pub fn is_orphan(self, scope: ScopeId) -> bool {
        let units = &self.catalog.scope(scope).units;
        self.catalog.scope(scope).copies().is_none()
            && units.iter().any(|it| self.catalog.unit(*it).is_orphan)
    }

    /// Whether a scope is listed: orphans are only while they are active, and the implied connections of guests never are.
    pub fn is_listed(self, scope: ScopeId) -> bool {
        let unit = self
            .catalog
            .scope(scope)
            .unit()
            .map(|it| self.catalog.unit(it));
        let container = unit
            .filter(|it| it.connects.is_some())
            .and_then(|it| it.container);
        let guest = container.and_then(|it| self.catalog.unit(it).spec.meta.get("remote-node"));
        match self.is_orphan(scope) {
            true => self.is_active(scope),
            false => guest.is_none(),
        }
    }

    pub fn is_disabled(scope: &Scope) -> bool {
        scope.meta.get("target-role").and_then(|it| Role::parse(it)) == Some(Role::Stopped)
    }

    pub fn is_in_maintenance(self, scope: &Scope) -> bool {
        self.catalog.cluster.maintenance || flag(scope, "maintenance") == Some(true)
    }

    pub fn is_managed(self, scope: &Scope) -> bool {
        !self.is_in_maintenance(scope) && flag(scope, "is-managed") != Some(false)
    }

    /// Whether a unit is shown as managed. A missing fence device shows in the plan only.
    pub fn is_unit_managed(self, unit: UnitId) -> bool {
        let state = self.observed.unit(unit);
        self.catalog.unit(unit).spec.managed && !state.maintenance && !state.blocked
    }

    /// The unit that stands for a replica of a bundle, and its container.
    pub fn replica(self, replica: ScopeId) -> Option<(UnitId, UnitId)> {
        let container = self.catalog.part_of(replica, Part::Container)?;
        Some((
            self.catalog
                .part_of(replica, Part::Primitive)
                .unwrap_or(container),
            container,
        ))
    }
}

fn flag(scope: &Scope, name: &str) -> Option<bool> {
    parse_bool(scope.meta.get(name)?)
}

/// Compares names without regard to case, and runs of digits by their value.
fn compare_names(mut a: &str, mut b: &str) -> Ordering {
    let digits = |text: &str| text.bytes().take_while(u8::is_ascii_digit).count();
    while let (Some(x), Some(y)) = (a.chars().next(), b.chars().next()) {
        let (order, lengths) = match (digits(a), digits(b)) {
            (0, _) | (_, 0) => (
                x.to_ascii_lowercase().cmp(&y.to_ascii_lowercase()),
                (x.len_utf8(), y.len_utf8()),
            ),
            (m, n) => {
                let (x, y) = (
                    a[..m].trim_start_matches('0'),
                    b[..n].trim_start_matches('0'),
                );
                ((x.len(), x, m).cmp(&(y.len(), y, n)), (m, n))
            }
        };
        if order.is_ne() {
            return order;
        }
        (a, b) = (&a[lengths.0..], &b[lengths.1..]);
    }
    a.len().cmp(&b.len())
}
