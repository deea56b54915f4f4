//! Mandatory colocations. Placement has chosen nodes that satisfy them; this is about what happens on the way there.

use std::collections::BTreeMap;

use super::{Event, Links, atom};
use crate::resolve::{Colocation, NodeId, Role, ScopeId, UnitId, holds_role};
use crate::sequence::{Claim, Inputs, Phase, Relation};

impl Links<'_> {
    pub(super) fn colocation(&mut self, index: usize, colocation: &Colocation) {
        let relation = Relation::Colocation(index);
        if colocation.separates() {
            for pair in colocation.handovers() {
                let [leaving, taking] = pair.map(|(scope, verb)| (scope, verb.into()));
                self.link(leaving, taking, relation, false);
                if !leaving.1.rises() && taking.1.rises() {
                    self.keep_apart(colocation, leaving, taking, relation);
                }
            }
        } else if colocation.binds() {
            self.bind(colocation, relation);
        }
    }

    /// Neither side takes its role in a place that the other cannot leave.
    fn keep_apart(
        &mut self,
        colocation: &Colocation,
        leaving: Event,
        taking: Event,
        relation: Relation,
    ) {
        let Inputs { catalog, steps, .. } = self.inputs;
        let place = |links: &Self, instance, phase| {
            Some(steps.place(colocation, links.location(instance, phase)?))
        };
        let mut residents = BTreeMap::<_, Vec<_>>::new();
        for instance in catalog.instances(&leaving.0).iter().copied() {
            if let Some(place) = place(self, instance, leaving.1) {
                residents.entry(place).or_default().push(instance);
            }
        }
        for instance in catalog.instances(&taking.0).iter().copied() {
            let there = place(self, instance, taking.1).and_then(|it| residents.get(&it));
            for resident in there.into_iter().flatten() {
                let stays = atom((*resident, leaving.1), Claim::Unmet);
                (self.rules).add(stays, atom((instance, taking.1), Claim::Blocked), relation);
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

    /// The instances of one side that are placed in its role, each with its place. The place is left out unless it tells
    /// which instance of the primary is meant.
    fn placed(
        &self,
        colocation: &Colocation,
        side: ScopeId,
        role: Option<Role>,
    ) -> Vec<(ScopeId, Option<NodeId>)> {
        let Inputs { catalog, steps, .. } = self.inputs;
        let placed = catalog
            .instances(&side)
            .iter()
            .copied()
            .filter_map(|instance| {
                let node = self.location(instance, Phase::Start)?;
                let mut roles = catalog
                    .promotable_units(instance)
                    .filter_map(|it| steps.course(it).to);
                let is_meant = roles.all(|it| holds_role(role, it.1));
                let has_instances = catalog.scope(colocation.primary).copies().is_some();
                let place = has_instances.then(|| steps.place(colocation, node));
                is_meant.then_some((instance, place))
            });
        placed.collect()
    }
}
