//! Placement on remote nodes, guest nodes and in bundles, which only simulations have.

use super::links::Link;
use super::own::Own;
use super::{Cause, Placer, Scores};
use crate::resolve::{NodeId, NodeKind, Part, UnitId};
use crate::score::INF;

impl Own<'_> {
    /// Fence devices and connections need a member of the cluster, guests do not nest, and a bundle's node is for its primitive.
    pub(super) fn node_kinds(&mut self) {
        let catalog = self.catalog;
        let without = |kinds: &[NodeKind]| {
            let nodes = (catalog.node_ids()).filter(|it| kinds.contains(&catalog.node(*it).kind));
            Scores::of(nodes.map(|node| (node, -INF)), 0)
        };
        let anywhere = without(&[NodeKind::Bundle]);
        let outside_guests = without(&[NodeKind::Bundle, NodeKind::Guest]);
        let on_members = without(&[NodeKind::Bundle, NodeKind::Guest, NodeKind::Remote]);
        for unit in &catalog.units {
            let root = catalog.scope(unit.root);
            let around = match unit.part {
                Some(Part::Primitive) => (catalog.scope(unit.scope).parent)
                    .and_then(|replica| catalog.part_of(replica, Part::Container)),
                _ => unit.container.filter(|_| unit.connects.is_none()),
            };
            let scores = match around.and_then(|it| catalog.unit(it).hosts) {
                Some(node) => Scores::only([node]),
                None if unit.spec.agent.is_fence_device() || unit.spec.agent.is_connection() => {
                    on_members.clone()
                }
                None if unit.hosts.is_some() && unit.part.is_none() => outside_guests.clone(),
                None => anywhere.clone(),
            };
            if root
                .units
                .first()
                .is_some_and(|it| catalog.unit(*it).scope == unit.scope)
                && root.copies().is_some()
            {
                self.add(unit.root, Cause::NodeKind, scores.clone());
            }
            self.add(unit.scope, Cause::NodeKind, scores);
        }
    }
}

impl Placer<'_> {
    /// The node on which a unit counts for colocations: for the primitive of a bundle, the host of its container.
    pub(super) fn site(&self, unit: UnitId) -> Option<NodeId> {
        let node = self.chosen[unit.index()].node?;
        match self.catalog.unit(unit).part {
            Some(Part::Primitive) => self.chosen[self.catalog.node(node).container?.index()].node,
            _ => Some(node),
        }
    }

    /// A remote node is usable if its connection will run. A guest that has failed is usable again once its container has restarted.
    pub(super) fn connect(&mut self, node: NodeId, is_connected: bool) {
        let state = self.observed.node(node);
        let is_sound = state.unclean.is_none() || self.catalog.node(node).kind != NodeKind::Remote;
        // The primitive of a replica has no other node, so it keeps this one and waits for the connection.
        let is_connected = is_connected || self.catalog.node(node).kind == NodeKind::Bundle;
        let is_willing = !state.standby && !state.maintenance && state.shutdown.is_none();
        (self.room).set_usable(node, is_connected && is_sound && is_willing);
    }

    /// A connection cannot run on a remote node. If its container does, it runs beside the connection to that node.
    pub(super) fn relay(&self, link: &Link) -> Option<UnitId> {
        let unit = |scope| {
            self.catalog
                .scope(scope)
                .unit()
                .filter(|_| link.origin.is_none())
        };
        self.catalog.unit(unit(link.dependent)?).connects?;
        self.catalog
            .node(self.site(unit(link.primary)?)?)
            .connection
    }
}
