//! The terms that an item has before anything is placed: locations, health, tickets, failures and stickiness.

use std::collections::{BTreeMap, BTreeSet};

use super::pairing::Unpaired;
use super::tally::Tally;
use super::{Cause, Scores};
use crate::observe::{BanCause, Observed};
use crate::resolve::{
    Catalog, Discovery, Location, LossPolicy, NodeId, Part, Role, ScopeId, Selection, UnitId,
    Weight,
};
use crate::score::{self, INF, Score};

/// What a node's attribute is for a resource. One in a container can be configured to see the attributes of the host.
pub(super) fn attribute<'o>(
    observed: &'o Observed,
    node: NodeId,
    name: &str,
    of_host: bool,
) -> Option<&'o str> {
    let host = observed.node(node).host;
    let node = host
        .filter(|_| of_host && !name.starts_with('#'))
        .unwrap_or(node);
    observed.node(node).attributes.get(name).map(|it| &**it)
}

/// The score that a location gives a node, if it applies to it.
pub(super) fn score_at(
    catalog: &Catalog,
    observed: &Observed,
    location: &Location,
    node: NodeId,
) -> Option<Score> {
    let applies = match &location.nodes {
        Selection::Node(only) => *only == node,
        Selection::Matching(condition) => condition.holds(&observed.node(node).attributes),
    };
    applies.then(|| match &location.weight {
        Weight::Fixed(score) => *score,
        Weight::Attribute(name) => {
            let target = catalog
                .scope(location.scope)
                .meta
                .get("container-attribute-target");
            let value = attribute(observed, node, name, target.is_some_and(|it| it == "host"));
            value.map_or(-INF, |it| catalog.cluster.colors.score(it))
        }
    })
}

/// The first terms of all items, and where units may be probed.
pub(super) struct Own<'a> {
    pub catalog: &'a Catalog,
    observed: &'a Observed,
    /// By scope.
    pub tallies: Vec<Tally>,
    /// By unit.
    pub discovery: Vec<Scores>,
    /// The entries of `Catalog::locations` for the promoted role, by clone.
    pub promoted_locations: BTreeMap<ScopeId, Vec<usize>>,
}

impl<'a> Own<'a> {
    pub fn new(catalog: &'a Catalog, observed: &'a Observed, unpaired: &Unpaired) -> Self {
        let mut own = Own {
            catalog,
            observed,
            tallies: vec![Tally::default(); catalog.scopes.len()],
            discovery: vec![Scores::default(); catalog.units.len()],
            promoted_locations: BTreeMap::new(),
        };
        own.locations();
        for (order, closed) in unpaired {
            let entry = &catalog.orders[*order];
            for clone in entry.first.iter().chain([&entry.then]) {
                own.add(*clone, Cause::Order(*order), closed.clone());
            }
        }
        own.node_kinds();
        own.tickets();
        for unit in catalog.unit_ids() {
            own.history(unit);
        }
        own
    }

    pub fn add(&mut self, item: ScopeId, cause: Cause, scores: Scores) {
        self.tallies[item.index()].add(cause, scores);
    }

    /// The items in a resource that a constraint can name.
    fn items(&self, id: ScopeId) -> Vec<ScopeId> {
        self.catalog.placed_parts(&id).to_vec()
    }

    fn locations(&mut self) {
        let catalog = self.catalog;
        let dependents: BTreeSet<_> = catalog.colocations.iter().map(|it| it.dependent).collect();
        let mut enabled = vec![Vec::new(); catalog.scopes.len()];
        let mut exclusive: Vec<Option<Vec<NodeId>>> = vec![None; catalog.scopes.len()];
        for (index, location) in catalog.locations.iter().enumerate() {
            if location.role == Some(Role::Promoted) {
                let of_clone = self.promoted_locations.entry(location.scope);
                of_clone.or_default().push(index);
                continue;
            }
            let at = |node| Some((node, score_at(catalog, self.observed, location, node)?));
            let matched: Vec<_> = match location.nodes {
                Selection::Node(node) => at(node).into_iter().collect(),
                Selection::Matching(_) => catalog.node_ids().filter_map(at).collect(),
            };
            let nodes = matched.iter().map(|it| it.0);
            let scope = catalog.scope(location.scope);
            let is_chain = scope.keeps_together();
            let scores = Scores::of(matched.iter().copied(), 0);
            for (position, item) in self.items(location.scope).into_iter().enumerate() {
                // The members of a group add up their preferences, so only the first gets the group's. A member with a colocation
                // of its own also gets the bans, or it would draw its primary to a node that the group cannot use.
                if position == 0 || !is_chain {
                    self.add(item, Cause::Location(index), scores.clone());
                } else if dependents.contains(&item) {
                    let bans = scores.map(|score| if score <= -INF { score } else { 0 });
                    self.add(item, Cause::Location(index), bans);
                }
                if !catalog.cluster.symmetric {
                    enabled[item.index()].extend(nodes.clone());
                }
                if location.discovery == Discovery::Exclusive {
                    let only = exclusive[item.index()].get_or_insert_default();
                    only.extend(nodes.clone());
                }
            }
            if location.discovery == Discovery::Never {
                self.forbid_probes(location.scope, &Scores::of(nodes.map(|it| (it, -INF)), 0));
            }
        }
        let health = self.health();
        for item in catalog
            .roots
            .iter()
            .flat_map(|it| self.items(*it))
            .collect::<Vec<_>>()
        {
            let root = catalog.scope(catalog.root_of(item));
            let is_exempt = root.meta.get("allow-unhealthy-nodes");
            let health = match score::is_true(is_exempt.map(|it| &**it)) {
                true => health.map(|score| score.max(0)),
                false => health.clone(),
            };
            // The connection of a guest goes where the guest does.
            let unit = root.unit().map(|it| catalog.unit(it));
            let is_implied = unit.is_some_and(|it| it.connects.is_some() && it.container.is_some());
            if !catalog.cluster.symmetric && !is_implied {
                let nodes = enabled[item.index()].iter().copied();
                self.add(item, Cause::NotEnabled, Scores::only(nodes));
            }
            // Health counts once for every member of a group.
            let instances = root.children.iter();
            let members = instances.flat_map(|it| catalog.scope(*it).members().iter().skip(1));
            for item in members.copied().chain([item]) {
                self.add(item, Cause::Health, health.clone());
            }
            if let Some(nodes) = exclusive[item.index()].take() {
                let only = Scores::only(nodes);
                // An exclusive location overrides `never` on its nodes.
                for unit in &catalog.scope(item).units {
                    self.discovery[unit.index()] = Scores::default();
                }
                self.forbid_probes(item, &only);
                self.add(item, Cause::Exclusive, only);
            }
        }
    }

    /// The primitive of a bundle is probed inside its container, wherever that may run.
    fn forbid_probes(&mut self, scope: ScopeId, bans: &Scores) {
        let mut sum = (Scores::default(), bans.clone());
        for unit in &self.catalog.scope(scope).units {
            if self.catalog.unit(*unit).part != Some(Part::Primitive) {
                let discovery = &mut self.discovery[unit.index()];
                if *discovery != sum.0 {
                    sum = (discovery.clone(), discovery.zip(bans, score::add));
                }
                *discovery = sum.1.clone();
            }
        }
    }

    fn health(&self) -> Scores {
        let Some(health) = self.catalog.cluster.health else {
            return Scores::default();
        };
        let scores = self.catalog.node_ids().map(|node| {
            let attributes = self.observed.node(node).attributes.iter();
            let signs = attributes.filter(|(name, _)| name.starts_with("#health"));
            let scores = signs.map(|(_, value)| health.score(value));
            (node, scores.fold(health.base, score::add))
        });
        Scores::of(scores, 0)
    }

    fn tickets(&mut self) {
        for (index, dependency) in self.catalog.tickets.iter().enumerate() {
            let ticket = self.observed.tickets.get(&dependency.ticket);
            if ticket.is_some_and(|it| it.is_usable()) {
                continue;
            }
            // What `loss-policy=freeze` holds in place is unmanaged, and does not look at its sheet.
            if dependency.loss == LossPolicy::Stop || dependency.role != Some(Role::Promoted) {
                // The connections of a bundle do not follow its sheet.
                let units = self.catalog.scope(dependency.scope).units.iter();
                let connections = units
                    .map(|it| self.catalog.unit(*it))
                    .filter(|it| it.part == Some(Part::Connection));
                let connections = connections.map(|it| it.scope);
                for item in self.items(dependency.scope).into_iter().chain(connections) {
                    self.tallies[item.index()].forbid(Cause::Ticket(index));
                }
            }
        }
    }

    fn history(&mut self, id: UnitId) {
        let (unit, state) = (self.catalog.unit(id), self.observed.unit(id));
        let is_anonymous = self.catalog.scope(unit.root).is_interchangeable();
        // The primitive of a replica has no other node, so an error from which it has recovered does not stop it.
        let has_recovered =
            unit.part == Some(Part::Primitive) && !state.failed && state.node().is_some();
        for ban in &state.bans {
            if has_recovered && matches!(ban.cause, BanCause::Error(_)) {
                continue;
            }
            let scores = match ban.everywhere {
                true => Scores::all(-INF),
                false => Scores::one(ban.node, -INF),
            };
            // Anonymous instances are interchangeable, so a node that is bad for one is bad for the clone.
            let is_shared = is_anonymous && !ban.everywhere && ban.cause != BanCause::StopFailed;
            if is_shared && self.tallies[unit.root.index()].total.on(ban.node) > -INF {
                self.add(unit.root, Cause::Failure(id), scores);
            } else if !is_shared {
                self.add(unit.scope, Cause::Failure(id), scores);
            }
        }
        if let [(node, _)] = state.active[..]
            && state.managed
        {
            let scores = Scores::one(node, unit.spec.stickiness);
            self.add(unit.scope, Cause::Stickiness(id), scores);
        }
        if let Some(node) = state.node().filter(|_| !state.managed) {
            self.add(unit.scope, Cause::Unmanaged, Scores::one(node, INF));
        }
        if let Some((node, _)) = state.lock {
            self.add(unit.scope, Cause::Lock, Scores::only([node]));
        }
        if unit.is_orphan {
            self.tallies[unit.scope.index()].forbid(Cause::Orphan);
        }
    }
}
