//! Instances of an interleaved clone that have no partner on their node (`Options::own_rules`).
//!
//! That shows only when the orders are applied, long after others have been placed beside them. So it is noted, and the decision is made
//! once more with the clone kept from those nodes.

use crate::placement::IfNone;
use crate::world::{NodeIx, RscIx, World};
use std::collections::{BTreeMap, BTreeSet};

/// By clone and node: the clone that it is ordered after, and that has no instance there.
pub type Unpaired = BTreeMap<(RscIx, NodeIx), RscIx>;

impl World<'_> {
    /// An instance has no partner, and loses its place. Others may have gone by that place, so everything is placed once more, with the
    /// clone kept from all such nodes.
    pub(crate) fn note_unpaired(&mut self, clone: RscIx, instance: RscIx, first: RscIx) {
        let are_clones = self.is_clone(clone) && self.is_clone(first);
        if !self.own_rules || !are_clones || !self.rscs[instance].managed || self.bundled(instance)
        {
            return;
        }
        let place = self.assigned_node(instance);
        if place.is_some_and(|n| self.unpaired.contains_key(&(clone, n))) {
            return;
        }
        let partners = self.instances(first).into_iter();
        let partners = partners.filter(|&other| !self.any_blocked(other));
        let paired: Vec<NodeIx> = partners
            .filter_map(|other| self.assigned_node(other))
            .collect();
        for n in 0..self.nodes.len() {
            let node = &self.nodes[n];
            let is_in_use = node.online && !node.unclean && !node.standby && !node.maintenance;
            if is_in_use && !paired.contains(&self.hosting_node(n, false)) {
                self.unpaired.entry((clone, n)).or_insert(first);
            }
        }
    }

    /// What is unpaired beyond what was `known` before the placement. Of a chain of clones only the first counts: where the others lack a
    /// partner shows when that has its places.
    pub(crate) fn newly_unpaired(&self, known: &Unpaired) -> Unpaired {
        let mut found = self.unpaired.clone();
        found.retain(|key, _| !known.contains_key(key));
        let moving: BTreeSet<RscIx> = found.keys().map(|(clone, _)| *clone).collect();
        // A circle has no first one.
        if found.values().any(|first| !moving.contains(first)) {
            found.retain(|_, first| !moving.contains(first));
        }
        found
    }

    /// Keeps each clone from the nodes that an earlier round has found.
    pub(crate) fn ban_unpaired(&mut self) {
        for (clone, n) in self.unpaired.clone().into_keys() {
            self.ban_on(clone, n, "unpaired");
        }
    }

    /// Places first what a clone was found to need, so that its own load does not move that. What is colocated waits for its own turn: it
    /// may go with this one.
    pub(crate) fn assign_partners(&mut self, r: RscIx, prefer: Option<NodeIx>, if_none: IfNone) {
        let needed = self.unpaired.iter().filter(|((clone, _), _)| *clone == r);
        for first in needed.map(|(_, first)| *first).collect::<Vec<RscIx>>() {
            if !self.goes_with_others(first) {
                self.assign(first, prefer, if_none);
            }
        }
    }

    /// Whether a clone, or a part of it, is colocated with something outside it.
    fn goes_with_others(&self, clone: RscIx) -> bool {
        let mut family = Vec::new();
        self.family(clone, &mut family);
        let mut colocations = family.iter().flat_map(|&r| &self.rscs[r].this_with);
        colocations.any(|&c| self.uber(self.colocations[c].primary) != clone)
    }
}
