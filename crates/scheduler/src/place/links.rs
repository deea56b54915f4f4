//! Colocations between the things that are placed, and the agenda that follows from them.
//!
//! An *item* is what has a score sheet: a unit, or a clone or bundle as a whole. A group is not an item: its members are linked to
//! each other, and a constraint on the group is attached to the member that stands for it.

use std::ops::Deref;

use quorate_model::text::Text;

use crate::observe::Observed;
use crate::resolve::{
    Catalog, Colocation, Influence, OrderKind, Role, ScopeId, UnitId, precedence,
};
use crate::score::{INF, Score};

/// How much a bundle's connection prefers the host of its container. It cannot be mandatory: the host may be a remote node.
const NEAR_CONTAINER: Score = 10_000;

/// A colocation between two items.
#[derive(Debug, Clone)]
pub(super) struct Link {
    /// The entry of `Catalog::colocations`, unless the link is implied.
    pub origin: Option<usize>,
    /// Its ends are items.
    colocation: Colocation,
}

impl Deref for Link {
    type Target = Colocation;

    fn deref(&self) -> &Colocation {
        &self.colocation
    }
}

/// One step of placement.
#[derive(Debug, Clone, Copy)]
pub(super) enum Task {
    /// Tell the dependent of this link where its primary went.
    Follow(usize),
    /// Add the preferences of what must run beside a unit, or must not.
    Consider(ScopeId),
    /// Choose the nodes of an item.
    Decide(ScopeId),
}

/// All links, and those of each item in the order in which they count.
#[derive(Debug, Default)]
pub(super) struct Links {
    pub all: Vec<Link>,
    primaries: Vec<Vec<usize>>,
    dependents: Vec<Vec<usize>>,
    is_needed: Vec<bool>,
}

impl Links {
    pub fn new(catalog: &Catalog, observed: &Observed) -> Self {
        let mut all = Vec::new();
        implied(catalog, &mut all);
        for (index, written) in catalog.colocations.iter().enumerate() {
            // A group is there once its last member is; for anything less than "must", the first is enough.
            let primaries = items(catalog, written.primary, written.binds());
            let mut dependents = items(catalog, written.dependent, false);
            if !written.is_mandatory() {
                dependents.truncate(1);
            }
            // Containers have no role, so all of them follow the primary's.
            let is_bundle = catalog.scope(written.dependent).has_containers();
            let dependent_role = (written.dependent_role)
                .filter(|it| !is_bundle || *it == Role::Promoted || written.primary_role.is_none());
            for dependent in dependents {
                let others = primaries.iter().filter(|it| **it != dependent);
                all.extend(others.map(|primary| Link {
                    origin: Some(index),
                    colocation: Colocation {
                        dependent,
                        primary: *primary,
                        dependent_role,
                        influence: match is_open_to_influence(catalog, *primary, written) {
                            true => written.influence,
                            false => Influence::OnStart,
                        },
                        ..written.clone()
                    },
                }));
            }
        }
        let inherited: Vec<_> = all
            .iter()
            .filter_map(|it| inherited(catalog, observed, it))
            .collect();
        all.extend(inherited);
        let mut primaries = vec![Vec::new(); catalog.scopes.len()];
        let mut dependents = primaries.clone();
        for (index, link) in all.iter().enumerate() {
            primaries[link.dependent.index()].push(index);
            dependents[link.primary.index()].push(index);
        }
        let written = |link: &Link| link.origin.map(|it| &catalog.colocations[it]);
        for list in &mut primaries {
            list.sort_by_key(|it| {
                let link = &all[*it];
                precedence(catalog, written(link).map_or(link.primary, |it| it.primary))
            });
        }
        for list in &mut dependents {
            list.sort_by_key(|it| {
                let link = &all[*it];
                let dependent = written(link).map_or(link.dependent, |it| it.dependent);
                (link.origin.is_some(), precedence(catalog, dependent))
            });
        }
        let mut is_needed = vec![false; catalog.scopes.len()];
        let orders = catalog
            .orders
            .iter()
            .filter(|it| it.kind == OrderKind::Mandatory);
        let firsts = orders.flat_map(|it| it.first.iter().copied());
        let primaries_written = catalog.colocations.iter().filter(|it| it.binds());
        for scope in firsts.chain(primaries_written.map(|it| it.primary)) {
            for unit in &catalog.scope(catalog.root_of(scope)).units {
                is_needed[catalog.unit(*unit).scope.index()] = true;
            }
        }
        Links {
            is_needed,
            all,
            primaries,
            dependents,
        }
    }

    /// Whether another resource is ordered after a unit or must run beside it.
    pub fn is_needed(&self, item: ScopeId) -> bool {
        self.is_needed[item.index()]
    }

    /// The links in which an item is the dependent.
    pub fn primaries(&self, item: ScopeId) -> impl DoubleEndedIterator<Item = &Link> + Clone {
        self.primaries[item.index()].iter().map(|it| &self.all[*it])
    }

    /// The links in which an item is the primary.
    pub fn dependents(&self, item: ScopeId) -> impl DoubleEndedIterator<Item = &Link> + Clone {
        let links = self.dependents[item.index()].iter();
        links.map(|it| &self.all[*it])
    }

    /// The tasks for resources that are taken in this order, each after what it is colocated with. In a circle of colocations,
    /// the dependent of the link that closes it chooses before its primary; see [`super::enforce`].
    pub fn agenda(&self, catalog: &Catalog, roots: &[ScopeId]) -> Vec<Task> {
        enum Todo {
            Root(ScopeId),
            Item(ScopeId),
            Emit(Task),
        }
        let mut open: Vec<_> = roots.iter().rev().map(|it| Todo::Root(*it)).collect();
        let mut seen_roots = vec![false; catalog.scopes.len()];
        let mut seen_items = seen_roots.clone();
        let mut agenda = Vec::new();
        let follow = |open: &mut Vec<Todo>, index: usize, at_once: bool| {
            let primary = self.all[index].primary;
            open.extend(at_once.then_some(Todo::Emit(Task::Follow(index))));
            open.push(Todo::Item(primary));
            open.push(Todo::Root(catalog.root_of(primary)));
        };
        while let Some(todo) = open.pop() {
            match todo {
                Todo::Root(root) if !std::mem::replace(&mut seen_roots[root.index()], true) => {
                    let items = catalog.placed_parts(&root).iter();
                    open.extend(items.rev().map(|it| Todo::Item(*it)));
                }
                Todo::Item(item) => {
                    // The parts of a replica are placed with their bundle.
                    let root = catalog.root_of(item);
                    let item = catalog.scope(root).copies().map_or(item, |_| root);
                    if std::mem::replace(&mut seen_items[item.index()], true) {
                        continue;
                    }
                    open.push(Todo::Emit(Task::Decide(item)));
                    // The instances of a clone follow their primaries together, once all are placed.
                    let is_unit = catalog.scope(item).unit().is_some();
                    let links = self.primaries[item.index()].iter().rev().copied();
                    let (mandatory, optional): (Vec<_>, Vec<_>) =
                        links.partition(|it| is_unit && self.all[*it].is_mandatory());
                    optional
                        .into_iter()
                        .for_each(|it| follow(&mut open, it, is_unit));
                    open.extend(is_unit.then_some(Todo::Emit(Task::Consider(item))));
                    mandatory
                        .into_iter()
                        .for_each(|it| follow(&mut open, it, is_unit));
                }
                Todo::Emit(task) => agenda.push(task),
                Todo::Root(_) => {}
            }
        }
        agenda
    }
}

/// The items that stand for a resource in a colocation.
fn items(catalog: &Catalog, id: ScopeId, complete: bool) -> Vec<ScopeId> {
    let parts = catalog.placed_parts(&id).iter().copied();
    match (catalog.scope(id).keeps_together(), complete) {
        (true, true) => parts.rev().take(1).collect(),
        (true, false) => parts.take(1).collect(),
        (false, _) => parts.collect(),
    }
}

/// Preferences reach the first member of a group through the later ones, and not through one with `critical=false`.
fn is_open_to_influence(catalog: &Catalog, item: ScopeId, written: &Colocation) -> bool {
    let group = catalog.scope(written.primary);

    let mut later = group.units.iter().skip(1);
    !group.keeps_together()
        || group.children.first() != Some(&item)
        || later.all(|it| catalog.unit(*it).spec.critical)
}

/// The first member of a group chooses the node for all, so it must respect the colocations of the others. If it is unmanaged,
/// it cannot, and the first managed member must respect its mandatory ones.
fn inherited(catalog: &Catalog, observed: &Observed, link: &Link) -> Option<Link> {
    let group = catalog.scope(link.dependent).parent?;
    let scope = catalog.scope(group);
    let mut heir = *scope.children.first()?;
    if heir == link.dependent && link.is_mandatory() {
        let managed = scope.units.iter().find(|it| observed.unit(**it).managed)?;
        heir = catalog.unit(*managed).scope;
    }
    let applies = scope.keeps_together()
        && link.origin.is_some()
        && heir != link.dependent
        && catalog.root_of(link.primary) != group;
    applies.then(|| Link {
        origin: link.origin,
        colocation: Colocation {
            dependent: heir,
            influence: Influence::Never,
            ..link.colocation.clone()
        },
    })
}

/// The links within groups and replicas, and to containers.
fn implied(catalog: &Catalog, into: &mut Vec<Link>) {
    let mut link = |dependent: UnitId, primary: UnitId, score, influence| {
        into.push(Link {
            origin: None,
            colocation: Colocation {
                id: Text::default(),
                dependent: catalog.unit(dependent).scope,
                primary: catalog.unit(primary).scope,
                dependent_role: None,
                primary_role: None,
                score,
                attribute: None,
                influence,
            },
        });
    };
    for (index, scope) in catalog.scopes.iter().enumerate() {
        if scope.keeps_together() {
            for pair in scope.units.windows(2) {
                link(
                    pair[1],
                    pair[0],
                    INF,
                    Influence::of(catalog.unit(pair[1]).spec.critical),
                );
            }
        } else if let Some((address, container)) = catalog.address_and_container(ScopeId::at(index))
        {
            link(address, container, INF, Influence::Always);
        }
    }
    for (id, unit) in catalog.unit_ids().zip(&catalog.units) {
        match (unit.container, unit.connects) {
            (Some(container), Some(_)) if unit.part.is_some() => {
                // Reconnecting interrupts everything in a replica, so a healthy connection asks for no move.
                link(id, container, NEAR_CONTAINER, Influence::OnRecovery);
            }
            // What is contained in a guest's machine runs on the guest node, not beside it.
            (Some(container), None) if catalog.unit(container).hosts.is_some() => {}
            (Some(container), _) => link(id, container, INF, Influence::Always),
            (None, _) => {}
        }
    }
}
