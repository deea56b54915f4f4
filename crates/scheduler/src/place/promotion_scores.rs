//! Reads the promotion scores that agents have set as node attributes.

use std::ops::Bound;

use super::own::attribute;
use super::{Choice, Placer, Scores};
use crate::observe::Observed;
use crate::resolve::{Catalog, Copies, NodeId, Role, ScopeId, UnitId};
use crate::score::{self, Score};

pub(super) struct PromotionScores<'a> {
    catalog: &'a Catalog,
    observed: &'a Observed,
    /// By unit. The score of a bundle's primitive may be an attribute of its container's host.
    chosen: &'a [Choice],
}

impl<'a> PromotionScores<'a> {
    pub fn new(placer: &'a Placer<'_>) -> Self {
        PromotionScores {
            catalog: placer.catalog,
            observed: placer.observed,
            chosen: &placer.chosen,
        }
    }

    /// The promotion score that the agent of a unit has set on a node.
    fn of_unit(&self, id: UnitId, node: NodeId) -> Option<Score> {
        let (catalog, unit) = (self.catalog, self.catalog.unit(id));
        let container = catalog.node(node).container;
        let host = container.filter(|_| unit.spec.uses_host_attributes);
        let host = host.and_then(|it| self.chosen[it.index()].node);
        let is_unique = catalog.copies_of(id).is_some_and(|it| it.unique);
        // The history of the active copy comes first, whatever number the instance has in this decision.
        let records = self.observed.records(id);
        let first = records.get(records.partition_point(|it| it.node < node));
        let recorded = first.filter(|it| it.node == node).map(|it| &it.name);
        let names = [
            recorded,
            Some(&unit.name),
            (!is_unique).then_some(&unit.spec.id),
        ];
        let value = names.into_iter().flatten().find_map(|name| {
            attribute(
                self.observed,
                host.unwrap_or(node),
                &format!("master-{name}"),
                false,
            )
        });
        // Older agents add the number of the instance, which an anonymous instance gets only when it starts.
        let is_unnumbered = !is_unique && self.observed.unit(id).role_on(node) == Role::Stopped;
        let value = value.or_else(|| {
            let prefix = format!("master-{}:", unit.spec.id);
            let attributes = &self.observed.node(host.unwrap_or(node)).attributes;
            let (name, value) = attributes
                .range::<str, _>((Bound::Included(&*prefix), Bound::Unbounded))
                .next()?;
            (is_unnumbered && name.starts_with(&prefix)).then_some(value.as_str())
        });
        value.map(|it| catalog.cluster.colors.score(it))
    }

    /// The sum for the members of an instance. A score counts once the node has been probed, or if nothing is known yet.
    pub fn of_instance(&self, instance: ScopeId, node: NodeId) -> Option<Score> {
        let scores = self.catalog.promotable_units(instance).filter_map(|unit| {
            let state = self.observed.unit(unit);
            let counts = state.role_on(node) != Role::Stopped
                || self.observed.is_known(unit, node)
                || state.active.is_empty();
            self.of_unit(unit, node).filter(|_| counts)
        });
        scores.reduce(score::add)
    }

    /// Promotion scores as a preference for nodes, so that the node that is to be promoted gets an instance. Without `instance`,
    /// each node has the score of the instance that is active there. Groups and replicas are placed without them.
    pub fn by_node(&self, root: ScopeId, instance: Option<ScopeId>) -> Scores {
        let instances = &self.catalog.scope(root).children;
        let unit = instances
            .first()
            .and_then(|it| self.catalog.scope(*it).unit());
        if !unit.is_some_and(|it| self.catalog.is_promotable(it)) {
            return Scores::default();
        }
        let mut on_node = vec![None; self.catalog.nodes.len()];
        let mut spare = None;
        for scope in instances.iter().rev().filter(|_| instance.is_none()) {
            match self
                .catalog
                .lead(*scope)
                .and_then(|it| self.observed.unit(it).node())
            {
                Some(node) => on_node[node.index()] = Some(*scope),
                None => spare = Some(*scope),
            }
        }

        let other = instance.or(spare).or(instances.first().copied());
        let scores = self.catalog.node_ids().filter_map(|node| {
            let score = self.of_instance(on_node[node.index()].or(other)?, node)?;
            Some((node, score.max(0)))
        });
        Scores::of(scores, 0)
    }

    /// The promotion scores of an anonymous clone: on the nodes without an active instance, and on those with one.
    pub fn vacant_and_taken(&self, root: ScopeId, copies: &Copies) -> (Scores, Scores) {
        if copies.unique || !copies.promotable {
            return Default::default();
        }
        let all = self.by_node(root, None);
        let units = self.catalog.scope(root).units.iter();
        let taken = units.filter_map(|unit| self.observed.unit(*unit).node());
        let taken = Scores::of(taken.map(|node| (node, all.on(node))), 0);
        (all.zip(&taken, |all, taken| all - taken), taken)
    }
}
