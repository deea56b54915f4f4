//! Splits a catalog into components: resources that share no constraint, directly or through others.

use super::{Catalog, NodeKind, ScopeId, ScopeKind, Strategy, UnitId};

/// Some components of a catalog, with all its nodes and options.
pub struct Excerpt {
    /// It has its own ids.
    pub catalog: Catalog,
    /// By unit of the excerpt: its id in the whole catalog.
    pub units: Vec<UnitId>,
    /// By scope of the whole catalog: its id in the excerpt.
    pub scopes: Vec<Option<ScopeId>>,
}

/// Whether a node attribute belongs to the failures of one resource, and the name of that resource.
#[must_use]
pub fn failed_resource(attribute: &str) -> Option<&str> {
    let rest = attribute.strip_prefix("fail-count-");
    let rest = rest.or_else(|| attribute.strip_prefix("last-failure-"))?;
    rest.split('#').next()
}

impl Catalog {
    /// By scope: the first scope of its component. `None` if any resource can affect any other, through capacity, the nodes
    /// that resources provide, unfencing, shutdown locks, or a rule that reads fail counts.
    #[must_use]
    pub fn components(&self) -> Option<Vec<ScopeId>> {
        let mut attributes = self.colocations.iter().flat_map(|it| &it.attribute);
        let is_coupled = self.cluster.strategy != Strategy::Default
            || self.cluster.unfencing
            || self.cluster.shutdown_lock
            || self.nodes.iter().any(|it| NodeKind::is_remote(it.kind))
            || self.rules_read_failures
            || attributes.any(|it| failed_resource(it).is_some());
        if is_coupled {
            return None;
        }
        let parents = (self.scopes.iter().enumerate())
            .filter_map(|(index, scope)| Some((ScopeId::at(index), scope.parent?)));
        let containers =
            (self.units.iter()).filter_map(|it| Some((it.scope, self.unit(it.container?).scope)));
        let colocations = self.colocations.iter().map(|it| (it.dependent, it.primary));
        let orders =
            (self.orders.iter()).flat_map(|it| it.first.iter().map(|first| (*first, it.then)));
        let mut leaders: Vec<_> = (0..self.scopes.len()).map(ScopeId::at).collect();
        for (a, b) in parents.chain(containers).chain(colocations).chain(orders) {
            let (a, b) = (leader(&mut leaders, a), leader(&mut leaders, b));
            leaders[a.max(b).index()] = a.min(b);
        }
        let all = (0..leaders.len()).map(ScopeId::at);
        Some(all.map(|it| leader(&mut leaders, it)).collect())
    }

    /// The scopes for which `keeps` holds, in their order. They must be whole components.
    #[must_use]
    pub fn excerpt(&self, keeps: impl Fn(ScopeId) -> bool) -> Excerpt {
        let kept = (0..self.scopes.len()).map(ScopeId::at);
        let kept: Vec<_> = kept.filter(|it| keeps(*it)).collect();
        let mut scopes = vec![None; self.scopes.len()];
        for (index, old) in kept.iter().enumerate() {
            scopes[old.index()] = Some(ScopeId::at(index));
        }
        let units = kept.iter().filter_map(|it| self.scope(*it).unit());
        let mut units: Vec<_> = units.collect();
        units.sort_unstable();
        let scope = |old: ScopeId| scopes[old.index()];
        let unit = |old: UnitId| units.binary_search(&old).ok().map(UnitId::at);
        let all_scopes = |old: &[ScopeId]| old.iter().filter_map(|it| scope(*it)).collect();
        let all_units = |old: &[UnitId]| old.iter().filter_map(|it| unit(*it)).collect();
        let mut catalog = Catalog {
            cluster: self.cluster.clone(),
            nodes: self.nodes.clone(),
            roots: all_scopes(&self.roots),
            capacities: self.capacities.clone(),
            recheck_at: self.recheck_at,
            valid_until: self.valid_until,
            is_excerpt: true,
            node_names: self.node_names.clone(),
            defaults: self.defaults.clone(),
            ..Catalog::default()
        };
        catalog.units.extend(units.iter().filter_map(|old| {
            let mut it = self.unit(*old).clone();
            (it.scope, it.root) = (scope(it.scope)?, scope(it.root)?);
            it.container = it.container.and_then(unit);
            Some(it)
        }));
        catalog.scopes.extend(kept.iter().filter_map(|old| {
            let mut it = self.scope(*old).clone();
            if let ScopeKind::Unit(own) = &mut it.kind {
                *own = unit(*own)?;
            }
            it.parent = it.parent.and_then(scope);
            (it.children, it.units) = (all_scopes(&it.children), all_units(&it.units));
            Some(it)
        }));
        let names = self.scope_names.iter();
        let names = names.filter_map(|(name, old)| scope(*old).map(|new| (name.clone(), new)));
        catalog.scope_names = names.collect();
        for (name, instances) in &self.copy_names {
            let instances: Vec<_> = all_units(instances);
            if !instances.is_empty() {
                catalog.copy_names.insert(name.clone(), instances);
            }
        }
        self.copy_relations(&mut catalog, &scope);
        Excerpt {
            catalog,
            units,
            scopes,
        }
    }

    fn copy_relations(&self, into: &mut Catalog, scope: &impl Fn(ScopeId) -> Option<ScopeId>) {
        into.locations
            .extend(self.locations.iter().filter_map(|it| {
                let scope = scope(it.scope)?;
                Some(super::Location {
                    scope,
                    ..it.clone()
                })
            }));
        into.colocations
            .extend(self.colocations.iter().filter_map(|it| {
                let (dependent, primary) = (scope(it.dependent)?, scope(it.primary)?);
                Some(super::Colocation {
                    dependent,
                    primary,
                    ..it.clone()
                })
            }));
        into.orders.extend(self.orders.iter().filter_map(|it| {
            let then = scope(it.then)?;
            Some(super::Order {
                first: it.first.iter().filter_map(|it| scope(*it)).collect(),
                then,
                ..it.clone()
            })
        }));
        into.tickets.extend(self.tickets.iter().filter_map(|it| {
            let scope = scope(it.scope)?;
            Some(super::TicketDependency {
                scope,
                ..it.clone()
            })
        }));
    }
}

/// The root of a tree in a disjoint-set forest. It halves the path on the way.
fn leader(leaders: &mut [ScopeId], mut scope: ScopeId) -> ScopeId {
    while leaders[scope.index()] != scope {
        leaders[scope.index()] = leaders[leaders[scope.index()].index()];
        scope = leaders[scope.index()];
    }
    scope
}
