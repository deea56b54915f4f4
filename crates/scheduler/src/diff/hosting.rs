//! The course of remote nodes, guest nodes and bundles, which only simulations have.

use super::{Cause, Course, Fencing, Inputs, NodeCourse};
use crate::resolve::{NoQuorum, NodeId, NodeKind, Part, UnitId};

/// Marks the nodes that lose their connection or container, and fences them where that is needed.
pub(super) fn cut_off(inputs: Inputs<'_>, units: &[Course], nodes: &mut [NodeCourse]) {
    let Inputs {
        catalog, observed, ..
    } = inputs;
    let mut is_used = vec![false; nodes.len()];
    for (node, _) in units.iter().filter(|it| it.managed).flat_map(|it| &it.from) {
        is_used[node.index()] = true;
    }
    let cluster = &catalog.cluster;
    let has_authority = observed.has_quorum || cluster.no_quorum == NoQuorum::Ignore;
    let can_fence = cluster.fencing && cluster.has_fence_device && has_authority;
    // Guests come last: their containers may run on remote nodes.
    for node in catalog.node_ids() {
        let entry = catalog.node(node);
        let Some(connection) = entry.connection.filter(|_| entry.kind == NodeKind::Remote) else {
            continue;
        };
        let connection = &units[connection.index()];
        let is_cut = connection.failed || is_lost(connection, nodes);
        let own = &mut nodes[node.index()];
        own.reachable &= !is_cut;
        // Without a connection, only fencing can stop what is active there.
        let is_closed = is_cut || observed.node(node).is_unconfirmed;
        if is_closed && connection.to.is_none() && is_used[node.index()] && can_fence {
            (own.fence).get_or_insert((Fencing::Device, Cause::Unreachable(node)));
        }
    }
    for node in catalog.node_ids() {
        let Some(container) = catalog.node(node).container else {
            continue;
        };
        let course = &units[container.index()];
        let connection = catalog.node(node).connection.map(|it| &units[it.index()]);
        let is_cut = connection.is_some_and(|it| is_lost(it, nodes));
        let is_failed = observed.node(node).unclean.is_some() || is_lost(course, nodes);
        let own = &mut nodes[node.index()];
        own.reachable &= !is_cut && !is_failed;
        if is_failed && course.managed {
            own.fence = Some((Fencing::Container(container), Cause::Unclean(node)));
        }
    }
}

/// Whether a unit is active on a node that is about to be fenced.
fn is_lost(course: &Course, nodes: &[NodeCourse]) -> bool {
    let mut active = course.from.iter();
    active.any(|it| nodes[it.0.index()].fence.is_some())
}

/// Whether a unit of this kind can be active on a node of that kind.
pub(super) fn fits(inputs: Inputs<'_>, unit: UnitId, node: NodeId) -> bool {
    let (entry, there) = (inputs.catalog.unit(unit), inputs.catalog.node(node));
    if entry.part == Some(Part::Primitive) || there.kind == NodeKind::Bundle {
        let replica = |unit| inputs.catalog.scope(inputs.catalog.unit(unit).scope).parent;
        return entry.part == Some(Part::Primitive)
            && there
                .connection
                .is_some_and(|it| replica(it) == replica(unit));
    }
    let agent = &entry.spec.agent;
    // Guests do not nest.
    let is_guest = there.kind == NodeKind::Guest
        && (entry.hosts.is_some() || entry.part == Some(Part::Container));
    !there.kind.is_remote() || !(agent.is_fence_device() || agent.is_connection() || is_guest)
}
