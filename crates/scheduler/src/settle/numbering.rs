//! Each decision renumbers the instances of an anonymous clone: the active ones first, in the order of the status section.
//! Ties depend on those numbers, so a look ahead has to use the ones that the next decision will.

use super::Layout;
use crate::place::Desired;
use crate::resolve::{Catalog, NodeId, UnitId};

/// The units of each configured instance, for each anonymous clone.
fn clones(catalog: &Catalog) -> impl Iterator<Item = Vec<&[UnitId]>> {
    let roots = catalog.roots.iter().map(|it| catalog.scope(*it));
    let anonymous = roots.filter(|it| it.is_interchangeable());
    anonymous.map(|clone| {
        let instances = clone
            .children
            .iter()
            .map(|it| &catalog.scope(*it).units[..]);
        let is_configured = |units: &&[UnitId]| units.iter().all(|it| !catalog.unit(*it).is_orphan);
        instances.filter(is_configured).collect()
    })
}

fn node_in(layout: &Layout, instance: &[UnitId]) -> Option<NodeId> {
    instance.iter().find_map(|it| Some(layout[it.index()]?.0))
}

/// For each unit of a decision that finds this layout, the index that it has now.
pub(super) fn renumber(catalog: &Catalog, positions: &[usize], layout: &Layout) -> Vec<usize> {
    let mut origins: Vec<_> = (0..layout.len()).collect();
    for instances in clones(catalog) {
        let mut sorted = instances.clone();
        sorted.sort_by_key(|it| {
            node_in(layout, it).map_or(usize::MAX, |node| positions[node.index()])
        });
        for (new, old) in instances.iter().zip(sorted) {
            for (new, old) in new.iter().zip(old) {
                origins[new.index()] = old.index();
            }
        }
    }
    origins
}

/// A layout as the next decision finds it.
pub(super) fn renumbered(catalog: &Catalog, positions: &[usize], layout: &Layout) -> Layout {
    let origins = renumber(catalog, positions, layout);
    origins.into_iter().map(|it| layout[it]).collect()
}

/// Takes a placement of renumbered units back to the present numbers. A node that keeps an instance keeps the one that it has `now`.
pub(super) fn restore(
    catalog: &Catalog,
    desired: &mut Desired,
    mut origins: Vec<usize>,
    now: &Layout,
) {
    for index in 0..origins.len() {
        while origins[index] != index {
            let other = origins[index];
            swap(desired, index, other);
            origins.swap(index, other);
        }
    }
    for instances in clones(catalog) {
        for instance in &instances {
            let Some(node) = node_in(now, instance) else {
                continue;
            };
            let goes_there =
                |units: &[UnitId]| units.iter().any(|it| desired.unit(*it).node == Some(node));
            if goes_there(instance) {
                continue;
            }
            let newcomer =
                (instances.iter()).find(|it| goes_there(it) && node_in(now, it) != Some(node));
            for (a, b) in instance.iter().zip(newcomer.copied().unwrap_or_default()) {
                swap(desired, a.index(), b.index());
            }
        }
    }
}

fn swap(desired: &mut Desired, a: usize, b: usize) {
    desired.units.swap(a, b);
    if !desired.sheets.is_empty() {
        desired.sheets.swap(a, b);
    }
}
