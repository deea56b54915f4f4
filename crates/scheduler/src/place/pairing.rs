//! An interleaved clone has no use for a node on which the clone that it is ordered after has no instance.

use std::collections::BTreeMap;

use super::{Scores, Target};
use crate::resolve::{Catalog, NodeId, Order, OrderKind, Part, ScopeId, Verb};
use crate::score::INF;

/// The nodes that are closed to the second clone of an order, by entry of `Catalog::orders`.
pub(super) type Unpaired = BTreeMap<usize, Scores>;

/// Closes the nodes on which instances would wait forever. Returns whether any instance has to be placed again.
pub(super) fn close_unpaired(catalog: &Catalog, targets: &[Target], closed: &mut Unpaired) -> bool {
    let nodes = |scope: ScopeId| {
        let units = catalog.scope(scope).units.iter();
        let units =
            units.filter(|it| matches!(catalog.unit(**it).part, None | Some(Part::Container)));
        units.filter_map(|it| targets[it.index()].node)
    };
    let mut is_changed = false;
    for (index, order) in catalog.orders.iter().enumerate() {
        let Some(first) = partner(catalog, order) else {
            continue;
        };
        let paired = Scores::only(nodes(first));
        let before = closed.get(&index).cloned().unwrap_or_default();
        let is_newly_alone = |node: NodeId| paired.on(node) <= -INF && before.on(node) > -INF;
        // If the first clone runs nowhere, there is no better node.
        if !paired.listed().is_empty() && nodes(order.then).any(is_newly_alone) {
            closed.entry(index).or_default().add(&paired);
            is_changed = true;
        }
    }
    is_changed
}

/// The clone whose instance on the same node each instance of the order's second resource needs.
fn partner(catalog: &Catalog, order: &Order) -> Option<ScopeId> {
    let [first] = order.first[..] else {
        return None;
    };
    let is_pairwise = order.kind == OrderKind::Mandatory
        && order.require_all != Some(false)
        && (order.first_action, order.then_action) == (Verb::Start, Verb::Start)
        && catalog.scope(first).copies()?.min == 0
        && catalog.scope(order.then).copies()?.interleave;
    is_pairwise.then_some(first)
}
