//! Finds the unit that a history belongs to, and adds what only the status section has to the catalog.

use std::borrow::Cow;
use std::collections::BTreeMap;

use quorate_model::cib::{Cib, Resource};
use quorate_model::status::{self, ResourceHistory};
use quorate_model::text::Text;

use super::pairs::Pairs;
use crate::resolve::{Agent, Catalog, NodeId, NodeKind, Part, ScopeId, UnitId};

/// The status section, sorted by node and unit.
#[derive(Default)]
pub(super) struct Inventory<'c> {
    /// The nodes that have an entry, in the order of the status section.
    pub nodes: Vec<Entry<'c>>,
    /// By owner and node: there is a history.
    pub listed: Pairs,
    /// By owner and node: a history holds only a negative probe.
    pub found_stopped: Pairs,
}

/// The entry of one node.
pub(super) struct Entry<'c> {
    pub node: NodeId,
    pub state: &'c status::NodeState,
    /// The histories that hold more than a negative probe, each with its owner.
    pub histories: Vec<(UnitId, &'c ResourceHistory)>,
}

/// The unit under which the histories of a unit are filed: the first instance of an anonymous clone, else the unit itself.
pub(super) fn owner(catalog: &Catalog, unit: UnitId) -> UnitId {
    let is_anonymous = catalog.copies_of(unit).is_some_and(|it| !it.unique);
    let instances = is_anonymous.then(|| catalog.instances_named(&catalog.unit(unit).spec.id));
    instances
        .flatten()
        .and_then(|it| it.first().copied())
        .unwrap_or(unit)
}

/// The owner that a name in the status section means. Old versions numbered anonymous instances too.
pub(crate) fn owner_named(catalog: &Catalog, name: &str) -> Option<UnitId> {
    if let Some(unit) = catalog.unit_named(name) {
        return Some(owner(catalog, unit));
    }
    let first = *catalog.instances_named(split(name).0)?.first()?;
    catalog
        .copies_of(first)
        .is_some_and(|it| !it.unique)
        .then_some(first)
}

/// A name without and with its instance number.
fn split(name: &str) -> (&str, Option<u32>) {
    let parts = name
        .rsplit_once(':')
        .and_then(|(id, number)| Some((id, number.parse().ok()?)));
    parts.map_or((name, None), |(id, number)| (id, Some(number)))
}

pub(super) fn agent(history: &ResourceHistory) -> Agent {
    Agent {
        class: history.class.clone(),
        provider: history.provider.clone(),
        name: history.agent.clone(),
    }
}

/// Sorts the status section. Removed connections define nodes, so entries of unknown nodes are read last.
pub(super) fn survey<'c>(catalog: &mut Cow<'_, Catalog>, cib: &'c Cib) -> Inventory<'c> {
    let mut survey = Survey {
        cib,
        inventory: Inventory::default(),
        removed: BTreeMap::new(),
        previous: Vec::new(),
        is_read: Vec::new(),
    };
    let ids: BTreeMap<&str, &str> = (cib.configuration.nodes.iter())
        .map(|it| (it.id.as_str(), it.uname.as_str()))
        .collect();
    let find = |catalog: &Catalog, state: &status::NodeState| {
        let name = Some(state.uname.as_str()).filter(|it| !it.is_empty());
        let by_id = || {
            ids.get(state.id.as_str())
                .and_then(|it| catalog.node_named(it))
        };
        name.and_then(|it| catalog.node_named(it)).or_else(by_id)
    };
    let states = cib.status.nodes.iter();
    let (known, unknown): (Vec<_>, Vec<_>) = states.partition(|it| find(catalog, it).is_some());
    for state in known {
        survey.read(catalog, find(catalog, state), state);
    }
    survey.define_nodes(catalog);
    for state in unknown {
        survey.read(catalog, find(catalog, state), state);
    }
    survey.inventory
}

struct Survey<'c> {
    cib: &'c Cib,
    inventory: Inventory<'c>,
    /// The resources that are no longer configured, each with the container that its history names.
    removed: BTreeMap<&'c str, (UnitId, Option<&'c Text>)>,
    /// The names and owners on the previous node. Most nodes list the same resources in the same order.
    previous: Vec<(&'c Text, Option<UnitId>)>,
    is_read: Vec<bool>,
}

impl<'c> Survey<'c> {
    fn read(
        &mut self,
        catalog: &mut Cow<'_, Catalog>,
        node: Option<NodeId>,
        state: &'c status::NodeState,
    ) {
        self.is_read.resize(catalog.nodes.len(), false);
        let Some(node) = node.filter(|it| !std::mem::replace(&mut self.is_read[it.index()], true))
        else {
            return;
        };
        let mut histories = Vec::new();
        for (at, history) in state.resources.iter().enumerate() {
            let owner = match self.previous.get(at) {
                // An excerpt gains no removed resources, so a name without an owner has none on any node.
                Some((name, owner))
                    if **name == history.id && (owner.is_some() || catalog.is_excerpt) =>
                {
                    *owner
                }
                _ => {
                    let owner = self.find(catalog, history);
                    self.previous
                        .resize(self.previous.len().max(at + 1), (&history.id, None));
                    self.previous[at] = (&history.id, owner);
                    owner
                }
            };
            let Some(owner) = owner else { continue };
            self.inventory.listed.insert(owner, node);
            // A probe by another agent says nothing about this one.
            let is_foreign = || catalog.unit(owner).spec.agent.name != history.agent;
            if !history.operations.found_nothing() || !history.extra.is_empty() || is_foreign() {
                histories.push((owner, history));
            } else {
                self.inventory.found_stopped.insert(owner, node);
            }
        }
        self.inventory.nodes.push(Entry {
            node,
            state,
            histories,
        });
    }

    /// The owner of a history. One is added if the history shows more than that an unknown instance is absent.
    fn find(
        &mut self,
        catalog: &mut Cow<'_, Catalog>,
        history: &'c ResourceHistory,
    ) -> Option<UnitId> {
        if let Some(owner) = owner_named(catalog, &history.id) {
            return Some(owner);
        }
        if let Some((unit, _)) = self.removed.get(history.id.as_str()) {
            return Some(*unit);
        }
        let (id, number) = split(&history.id);
        if let Some(clone) = self.clone_of(catalog, id) {
            let is_unique = catalog.scope(clone).copies().is_some_and(|it| it.unique);
            if !is_unique || number.is_some() {
                let number = number.filter(|_| is_unique);
                catalog.to_mut().add_orphan_instance(clone, number);
                return owner_named(catalog, &history.id);
            }
        }
        if history.operations.is_empty() || catalog.is_excerpt {
            return None;
        }
        let unit = catalog.to_mut().add_orphan(&history.id, agent(history));
        (self.removed).insert(&history.id, (unit, history.container.as_ref()));
        Some(unit)
    }

    /// The clone that a primitive is in, even if it has no instances.
    fn clone_of(&self, catalog: &Catalog, id: &str) -> Option<ScopeId> {
        catalog.instances_named(id)?;
        let mut resources = self.cib.configuration.resources.iter();
        match resources.find(|it| it.primitives().iter().any(|it| it.id == id))? {
            Resource::Clone(clone) => catalog.scope_named(&clone.id),
            _ => None,
        }
    }

    /// The node behind a removed connection still has to be emptied.
    fn define_nodes(&self, catalog: &mut Cow<'_, Catalog>) {
        for (name, (unit, container)) in &self.removed {
            if !catalog.unit(*unit).spec.agent.is_connection() {
                continue;
            }
            let container = container.and_then(|it| catalog.unit_named(it));
            let kind = container.map_or(NodeKind::Remote, |_| NodeKind::Guest);
            catalog
                .to_mut()
                .add_node(name, kind, Some(*unit), container);
        }
    }
}

/// Gives the active copies of anonymous clones their instances.
#[derive(Default)]
pub(super) struct Binder {
    /// By clone: how many of its instances are taken.
    taken: BTreeMap<ScopeId, usize>,
    /// By clone and node: the instance that has members there.
    bound: BTreeMap<(ScopeId, NodeId), ScopeId>,
    is_active: Vec<bool>,
}

impl Binder {
    /// The unit that an active history stands for. The members of a cloned group on one node share an instance. A copy beyond
    /// `clone-max`, or a second one on a node, gets an orphan instance.
    pub fn bind(&mut self, catalog: &mut Cow<'_, Catalog>, owner: UnitId, node: NodeId) -> UnitId {
        if catalog.copies_of(owner).is_none_or(|it| it.unique) {
            return owner;
        }
        let (clone, spec) = (catalog.unit(owner).root, catalog.unit(owner).spec.clone());
        if catalog.unit(owner).part.is_some() {
            return replica_on(catalog, owner, node)
                .unwrap_or_else(|| catalog.to_mut().add_orphan(&spec.id, spec.agent.clone()));
        }
        let member = |catalog: &Catalog, instance: ScopeId| {
            let mut units = catalog.scope(instance).units.iter().copied();
            units.find(|it| catalog.unit(*it).spec.id == spec.id)
        };
        let candidate = self.bound.get(&(clone, node)).copied().or_else(|| {
            let taken = self.taken.entry(clone).or_default();
            *taken += 1;
            catalog.scope(clone).children.get(*taken - 1).copied()
        });
        let is_taken = |unit: UnitId| self.is_active.get(unit.index()) == Some(&true);
        let instance = candidate.filter(|it| !member(catalog, *it).is_some_and(is_taken));
        let instance = instance.or_else(|| catalog.to_mut().add_orphan_instance(clone, None));
        let unit = instance.and_then(|it| member(catalog, it)).unwrap_or(owner);
        if let Some(instance) = instance {
            self.bound.entry((clone, node)).or_insert(instance);
        }
        self.is_active.resize(catalog.units.len(), false);
        self.is_active[unit.index()] = true;
        unit
    }
}

/// The instance of a bundle's primitive that belongs on a node.
pub(super) fn replica_on(catalog: &Catalog, owner: UnitId, node: NodeId) -> Option<UnitId> {
    let connection = catalog.unit(catalog.node(node).connection?);
    let replica = catalog.scope(connection.scope).parent?;
    let unit = catalog.part_of(replica, Part::Primitive)?;
    (connection.root == catalog.unit(owner).root).then_some(unit)
}
