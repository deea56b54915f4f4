//! Mandatory colocations. Placement has chosen nodes that satisfy them; this is about what happens on the way there.

use std::collections::BTreeMap;

use super::{Event, Links, atom};
use crate::resolve::{Catalog, Colocation, NodeId, Role, ScopeId, UnitId, holds_role};
use crate::sequence::{Claim, Inputs, Phase, Relation};

/// The parts of a resource that each have one node.
fn instances<'a>(catalog: &'a Catalog, scope: &'a ScopeId) -> &'a [ScopeId] {
    match catalog.scope(*scope).copies() {
        Some(_) => &catalog.scope(*scope).children,
        None => std::slice::from_ref(scope),
    }
}

impl Links<'_> {
    pub(super) fn colocation(&mut self, index: usize, colocation: &Colocation) {
        let relation = Relation::Colocation(index);
        if colocation.separates() {
            for pair in colocation.handovers() {
                let [leaving, taking] = pair.map(|(scope, verb)| (scope, verb.into()));
                self.link(leaving, taking, relation, false);
                if colocation.attribute.is_none() && !leaving.1.rises() && taking.1.rises() {
                    self.keep_apart(leaving, taking, relation);
                }
            }
        } else if colocation.binds() {
            self.bind(colocation, relation);
        }
    }

    /// Neither side takes its role on a node that the other cannot leave.
    fn keep_apart(&mut self, leaving: Event, taking: Event, relation: Relation) {
        let catalog = self.inputs.catalog;
        let instances = instances(catalog, &leaving.0).iter().copied();
        let residents: BTreeMap<_, _> = instances
            .filter_map(|it| Some((self.location(it, leaving.1)?, it)))
            .collect();
        for instance in self::instances(catalog, &taking.0).iter().copied() {
            if let Some(resident) = self
                .location(instance, taking.1)
                .and_then(|it| residents.get(&it))
            {
                let stays = atom((*resident, leaving.1), Claim::Unmet);
                self.rules
                    .add(stays, atom((instance, taking.1), Claim::Blocked), relation);
            }
        }
    }

    /// A dependent cannot keep or take its role in a place where no instance of the primary reaches its own.
    fn bind(&mut self, colocation: &Colocation, relation: Relation) {
        let Inputs { catalog, steps, .. } = self.inputs;
        let [own, needed] = colocation.rises().map(Phase::from);
        let mut providers = BTreeMap::<_, Vec<_>>::new();
        for (instance, place) in
            self.placed(colocation, colocation.primary, colocation.primary_role)
        {
            let needed = if catalog.promotable_units(instance).next().is_some() {
                needed
            } else {
                Phase::Start
            };
            // Placement has dealt with what is unmanaged.
            let units = &catalog.scope(instance).units;
            let is_managed = |it: &&UnitId| steps.course(**it).managed;
            let decisive = match units.iter().all(|it| is_managed(&it)) {
                true => Some(instance),
                false => units
                    .iter()
                    .rfind(is_managed)
                    .map(|it| catalog.unit(*it).scope),
            };
            providers
                .entry(place)
                .or_default()
                .push(decisive.map(|it| atom((it, needed), Claim::Unmet)));
        }
        for (instance, place) in
            self.placed(colocation, colocation.dependent, colocation.dependent_role)
        {
            let Some(there) = providers.get(&place) else {
                continue;
            };
            for claim in [Claim::Blocked, Claim::Due] {
                let premises = there.iter().flatten().copied();
                (self.rules).add_threshold(
                    premises,
                    there.len(),
                    atom((instance, own), claim),
                    relation,
                );
            }
        }
    }

    /// The instances of one side that are placed in its role, each with its node. The node is left out unless it tells
    /// which instance of the primary is meant.
    fn placed(
        &self,
        colocation: &Colocation,
        side: ScopeId,
        role: Option<Role>,
    ) -> Vec<(ScopeId, Option<NodeId>)> {
        let Inputs { catalog, steps, .. } = self.inputs;
        let placed = instances(catalog, &side)
            .iter()
            .copied()
            .filter_map(|instance| {
                let node = self.location(instance, Phase::Start)?;
                let mut roles = catalog
                    .promotable_units(instance)
                    .filter_map(|it| steps.course(it).to);
                let is_meant = roles.all(|it| holds_role(role, it.1));
                let is_one_node = colocation.attribute.is_none()
                    && catalog.scope(colocation.primary).copies().is_some();
                is_meant.then_some((instance, is_one_node.then_some(node)))
            });
        placed.collect()
    }
}
