//! Utilization: which resources are placed first, and which nodes have room for one.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use super::influence::{Reach, Strength};
use super::links::Link;
use super::tally::Tally;
use super::{Cause, Placer, Scores};
use crate::resolve::{NodeId, Part, ScopeId, Strategy, UnitId, priority};
use crate::score::{self, INF, Score};

impl<'a> Placer<'a> {
    /// What a unit takes from its node. The utilization of a bundle's primitive is charged to the replica's own node, so no
    /// container is stopped for it and none displaces another resource.
    pub(super) fn need(&self, id: UnitId) -> &'a [i64] {
        let unit = self.catalog.unit(id);
        match unit.part {
            Some(Part::Container) => &[],
            _ => &unit.spec.utilization,
        }
    }

    /// The resources in the order in which they choose. Connections are first: they decide which remote nodes are usable.
    pub(super) fn order_of_roots(&self) -> Vec<ScopeId> {
        let catalog = self.catalog;
        let nodes = self.room.by_preference();
        let mut roots = catalog.roots.clone();
        roots.sort_by_cached_key(|root| {
            let unit = catalog.scope(*root).unit();
            let is_connection = unit.is_some_and(|it| catalog.unit(it).connects.is_some());
            // A connection that is halfway through a migration must not lose its target to another.
            let is_migrating = unit.is_some_and(|it| self.observed.unit(it).migration.is_some());
            let claim = match catalog.cluster.strategy {
                Strategy::Default => None,
                _ => self.claim(*root, &nodes),
            };
            let kind = (is_connection, is_connection && is_migrating);
            Reverse((kind, priority(catalog, *root), claim))
        });
        roots
    }

    /// Where capacity is limited, the resource with the highest score on its current node chooses first, "to prevent resource
    /// shuffling"; then the one with the highest scores on the nodes in order.
    fn claim(&self, root: ScopeId, nodes: &[NodeId]) -> Option<(Score, Vec<Score>)> {
        let scope = self.catalog.scope(root);
        let item = *self.catalog.placed_parts(&root).first()?;
        let mut tally = self.tallies[item.index()].clone();
        if scope.children.len() > 1 && item != root {
            let members = self.links.dependents(item).filter(|it| it.origin.is_none());
            self.consider(&mut tally, item, members, Reach::Exclude);
            tally.total.add(&self.room.unusable);
        }
        // It will go where its primaries go, so their scores count as its own.
        let mut scores = tally.total;
        let mut seen = BTreeSet::from([item]);
        let mut open: Vec<_> = self
            .links
            .primaries(item)
            .rev()
            .map(|it| (it, Strength::FULL))
            .collect();
        while let Some((link, weight)) = open.pop() {
            let weight = weight.through(link);
            let written = link.origin.map(|it| self.catalog.colocations[it].primary);
            let group = written
                .map(|it| self.catalog.scope(it))
                .filter(|it| !it.members().is_empty());
            // A group has only its locations, which its first member holds.
            let primary = group
                .and_then(|it| it.children.first())
                .unwrap_or(&link.primary);
            let terms = self.tallies[primary.index()].terms.iter();
            let terms =
                terms.filter(|it| group.is_none() || matches!(it.cause, Cause::Location(_)));
            let theirs = &terms.fold(self.room.unusable.clone(), |sum, it| {
                sum.zip(&it.scores, score::add)
            });
            let sum = scores.zip(theirs, |own, theirs| {
                let theirs = if weight.is_apart() {
                    theirs.max(0)
                } else {
                    theirs
                };
                score::add(own, weight.of(theirs))
            });
            if seen.insert(*primary) && self.room.is_open(&sum) {
                scores = sum;
                open.extend(self.links.primaries(*primary).rev().map(|it| (it, weight)));
            }
        }
        let current = (scope.units.iter()).find_map(|unit| self.observed.unit(*unit).node());

        let here = current.map_or(-INF, |node| scores.on(node));
        Some((here, nodes.iter().map(|it| scores.on(*it)).collect()))
    }

    /// Closes the nodes that lack the capacity for a unit. If some node can hold it together with all that must run beside it,
    /// only such nodes stay open; otherwise the result is the largest node, which wins a tie.
    pub(super) fn fit(&self, tally: &mut Tally, unit: UnitId) -> Option<NodeId> {
        if self.catalog.cluster.strategy == Strategy::Default {
            return None;
        }
        let together = self.need_with_companions(unit);
        if together.iter().all(|it| *it == 0) {
            return None;
        }
        let mut open: Vec<_> = self.room.open(&tally.total).map(|it| it.0).collect();
        open.sort_unstable_by_key(|node| self.room.rank(*node));
        let fits = (open.iter()).any(|node| self.room.lacks(*node, &together).is_none());
        let own = self.need(unit);
        let need = if fits { &together[..] } else { own };
        for kind in 0..need.len() {
            let short = open
                .iter()
                .filter(|it| self.room.lacks(**it, need) == Some(kind));
            tally.add(
                Cause::Capacity(kind),
                Scores::of(short.map(|it| (*it, -INF)), 0),
            );
        }
        let larger = |a, b| match self.room.by_capacity(a, b).is_gt() {
            true => b,
            false => a,
        };
        open.into_iter().reduce(larger).filter(|_| !fits)
    }

    /// The utilization of a unit and of all unplaced units that mandatory colocations tie to it.
    fn need_with_companions(&self, id: UnitId) -> Vec<i64> {
        let catalog = self.catalog;
        // A running resource is not moved to make room for an instance of a clone, which has other nodes.
        let counts_clones = self.observed.unit(id).active.is_empty();
        let is_clone = |item| catalog.scope(item).unit().is_none();
        let mut need = vec![0_i64; catalog.capacities.len()];
        let mut open = vec![catalog.unit(id).scope];
        let mut seen = BTreeSet::from([open[0]]);
        // The colocations of an instance are those of its clone.
        let root = catalog.unit(id).root;
        if counts_clones && catalog.scope(root).direct_copies().is_some() {
            let dependents = self.links.dependents(root).filter(|it| it.shares_node());
            let waiting = dependents
                .map(|it| it.dependent)
                .filter(|it| !self.is_decided[it.index()]);
            seen.insert(root);
            open.extend(waiting.filter(|it| seen.insert(*it)));
        }
        while let Some(item) = open.pop() {
            let scope = catalog.scope(item);
            // Of a clone, one instance has to fit.
            let instance = scope
                .children
                .first()
                .map_or(scope, |it| catalog.scope(*it));
            let shares_node =
                |it: &&UnitId| **it == id || catalog.unit(**it).part != Some(Part::Primitive);
            for unit in instance.units.iter().filter(shares_node) {
                for (sum, part) in need.iter_mut().zip(self.need(*unit)) {
                    *sum = sum.saturating_add(*part);
                }
            }
            let binds = |link: &&Link| link.shares_node();
            let primaries = self
                .links
                .primaries(item)
                .filter(binds)
                .map(|it| it.primary);
            let dependents = self
                .links
                .dependents(item)
                .filter(binds)
                .map(|it| it.dependent);
            let others = (primaries.filter(|it| !is_clone(*it)))
                .chain(dependents.filter(|it| counts_clones || !is_clone(*it)));
            open.extend(others.filter(|it| !self.is_decided[it.index()] && seen.insert(*it)));
        }
        need
    }
}
