//! Finds the mandatory constraints that do not hold once a plan has been carried out. That takes a resource that the cluster may not
//! or cannot stop.

use std::collections::BTreeMap;

use crate::decision::Decision;
use crate::resolve::{
    Colocation, Need, NodeId, Order, OrderKind, Role, ScopeId, UnitId, Verb, holds_role,
};
use crate::sequence::Relation;
use crate::settle::{Layout, outcome};

/// By unit: the constraints that it runs against.
pub(super) fn find(decision: &Decision<'_>) -> BTreeMap<UnitId, Vec<Relation>> {
    let (catalog, observed) = (&decision.situation.catalog, &decision.situation.observed);
    let now = observed.units.iter().map(|it| it.active.first().copied());
    let after = After {
        decision,
        layout: outcome(catalog, now.collect(), &decision.schedule),
    };
    let mut found = BTreeMap::<_, Vec<_>>::new();
    let colocations = catalog.colocations.iter().enumerate();
    let colocations = colocations.map(|(at, it)| (after.misplaced(it), Relation::Colocation(at)));
    let orders = catalog.orders.iter().enumerate();
    let orders = orders.map(|(at, it)| (after.unsupported(it), Relation::Order(at)));
    for (units, relation) in colocations.chain(orders) {
        for unit in units {
            found.entry(unit).or_default().push(relation);
        }
    }
    found
}

/// The cluster after the plan.
struct After<'a> {
    decision: &'a Decision<'a>,
    layout: Layout,
}

impl After<'_> {
    /// The units of a scope that are active in a role, with their nodes. The role does not count for a unit that has none.
    fn active(&self, scope: ScopeId, role: Option<Role>) -> Vec<(UnitId, NodeId)> {
        let catalog = &self.decision.situation.catalog;
        let units = catalog.scope(scope).units.iter().copied();
        let units = units.filter_map(|unit| {
            let (node, has) = self.layout[unit.index()]?;
            holds_role(role.filter(|_| catalog.is_promotable(unit)), has).then_some((unit, node))
        });
        units.collect()
    }

    /// The nodes of the instances whose units are all active in a role, and have not been left in a failed state.
    fn working(&self, scope: ScopeId, role: Option<Role>) -> Vec<Vec<NodeId>> {
        let (catalog, observed) = (
            &self.decision.situation.catalog,
            &self.decision.situation.observed,
        );
        let is_sound = |unit| observed.unit(unit).managed || !observed.unit(unit).failed;
        let instances = catalog.instances(&scope).iter().filter_map(|instance| {
            let active = self.active(*instance, role);
            let is_whole = active.len() == catalog.scope(*instance).units.len();
            (is_whole && active.iter().all(|it| is_sound(it.0)))
                .then(|| active.into_iter().map(|it| it.1).collect())
        });
        instances.collect()
    }

    fn misplaced(&self, colocation: &Colocation) -> Vec<UnitId> {
        let (catalog, observed) = (
            &self.decision.situation.catalog,
            &self.decision.situation.observed,
        );
        // The parts of a replica are on several nodes.
        let ends = [colocation.dependent, colocation.primary];
        if !colocation.is_mandatory() || ends.iter().any(|it| catalog.scope(*it).has_containers()) {
            return Vec::new();
        }
        let (primary, role) = (colocation.primary, colocation.primary_role);
        let there = match colocation.binds() {
            true => self.working(primary, role).concat(),
            false => self
                .active(primary, role)
                .into_iter()
                .map(|it| it.1)
                .collect(),
        };
        let is_beside = |node: NodeId| match &colocation.attribute {
            Some(name) => {
                (there.iter()).any(|it| observed.place(*it, name) == observed.place(node, name))
            }
            None => there.contains(&node),
        };
        let active = self
            .active(colocation.dependent, colocation.dependent_role)
            .into_iter();
        let wrong = active.filter(|it| colocation.forbids(is_beside(it.1)));
        wrong.map(|it| it.0).collect()
    }

    fn unsupported(&self, order: &Order) -> Vec<UnitId> {
        let catalog = &self.decision.situation.catalog;
        let role = |verb| (verb == Verb::Promote).then_some(Role::Promoted);
        let rises = |verb| matches!(verb, Verb::Start | Verb::Promote);
        if order.kind != OrderKind::Mandatory
            || !order.symmetrical
            || rises(order.first_action) != rises(order.then_action)
        {
            return Vec::new();
        }
        if !rises(order.first_action) {
            let reverse = |then: &ScopeId| Order {
                first: vec![order.then],
                first_action: order.then_action.opposite(),
                then: *then,
                then_action: order.first_action.opposite(),
                need: Need::of(catalog, order.then),
                ..order.clone()
            };
            let firsts = order.first.iter().filter(|_| order.need != Need::Any);
            return firsts
                .flat_map(|it| self.unsupported(&reverse(it)))
                .collect();
        }
        let (needed, own) = (role(order.first_action), role(order.then_action));
        let working = order.first.iter().flat_map(|it| self.working(*it, needed));
        let working: Vec<_> = working.collect();
        let minimum = match order.need {
            Need::Instances(minimum) => minimum as usize,
            Need::Whole | Need::Any => 1,
        };
        let copies = |scope| catalog.scope(scope).direct_copies();
        let is_paired = order.need == Need::Whole
            && order.first.iter().all(|it| copies(*it).is_some())
            && copies(order.then).is_some_and(|it| it.interleave);
        let is_served = |node| {
            working.len() >= minimum && (!is_paired || working.iter().any(|it| it.contains(&node)))
        };
        let active = self.active(order.then, own).into_iter();
        active
            .filter(|it| !is_served(it.1))
            .map(|it| it.0)
            .collect()
    }
}
