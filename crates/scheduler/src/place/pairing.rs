//! An interleaved clone has no use for a node on which the clone that it is ordered after has no instance.

use std::collections::{BTreeMap, BTreeSet};

use super::{Scores, Target};
use crate::resolve::{Catalog, Need, NodeId, Order, OrderKind, Part, ScopeId, Verb};
use crate::score::INF;

/// The nodes that are closed to both clones of an order, by entry of `Catalog::orders`.
pub(super) type Unpaired = BTreeMap<usize, Scores>;

/// Where instances would wait forever, confines both clones to the nodes that the first one has. Returns whether they have to be
/// placed again. An order for which that leaves the second clone no node becomes `futile`, and confines nothing from then on.
pub(super) fn close_unpaired(
    catalog: &Catalog,
    targets: &[Target],
    closed: &mut Unpaired,
    futile: &mut BTreeSet<usize>,
) -> bool {
    let nodes = |scope: ScopeId| {
        let units = catalog.scope(scope).units.iter();
        let units =
            units.filter(|it| matches!(catalog.unit(**it).part, None | Some(Part::Container)));
        units.filter_map(|it| targets[it.index()].node)
    };
    let orders = catalog.orders.iter().enumerate();
    let pairs =
        orders.filter_map(|(index, order)| Some((index, partner(catalog, order)?, order.then)));
    let pairs: Vec<_> = pairs.filter(|it| !futile.contains(&it.0)).collect();
    let in_vain =
        (pairs.iter()).find(|it| closed.contains_key(&it.0) && nodes(it.2).next().is_none());
    if let Some((index, ..)) = in_vain {
        closed.remove(index);
        futile.insert(*index);
        return true;
    }
    let troubled = pairs.iter().filter_map(|&(index, first, then)| {
        let paired = Scores::only(nodes(first));
        let before = closed.get(&index).cloned().unwrap_or_default();
        let is_newly_alone = |node: NodeId| paired.on(node) <= -INF && before.on(node) > -INF;
        // If the first clone runs nowhere, there is no better node.
        let is_troubled = !paired.listed().is_empty() && nodes(then).any(is_newly_alone);
        is_troubled.then_some((index, first, then, paired))
    });
    let troubled: Vec<_> = troubled.collect();
    // A clone that may yet move is no guide for the next. In a circle of orders, all may.
    let mut unsettled = BTreeSet::new();
    let mut open: Vec<_> = troubled.iter().map(|it| it.2).collect();
    while let Some(clone) = open.pop() {
        if unsettled.insert(clone) {
            open.extend(pairs.iter().filter(|it| it.1 == clone).map(|it| it.2));
        }
    }
    let is_circle = troubled.iter().all(|it| unsettled.contains(&it.1));
    for (index, first, _, paired) in &troubled {
        if is_circle || !unsettled.contains(first) {
            closed.entry(*index).or_default().add(paired);
        }
    }
    !troubled.is_empty()
}

/// The clone whose instance on the same node each instance of the order's second resource needs.
fn partner(catalog: &Catalog, order: &Order) -> Option<ScopeId> {
    let [first] = order.first[..] else {
        return None;
    };
    let is_pairwise = order.kind == OrderKind::Mandatory
        && order.need == Need::Whole
        && (order.first_action, order.then_action) == (Verb::Start, Verb::Start)
        && catalog.scope(first).copies().is_some()
        && catalog.scope(order.then).copies()?.interleave;
    is_pairwise.then_some(first)
}
