//! Turns primitives, groups and clones into units and scopes.

use std::collections::BTreeMap;
use std::sync::Arc;

use quorate_model::cib::{
    AttributeSet, CloneChild, CloneResource, Group, Operations, Primitive, Resource, SetKind,
};
use quorate_model::text::Text;

use super::spec::{Context, flag};
use super::values::fill;
use super::{
    Agent, Attributes, Catalog, Copies, NodeKind, Operation, Role, Scope, ScopeId, ScopeKind, Spec,
    Subject, Unit, UnitId, Values, bundle, ms, nodes,
};

/// A clone has at most this many instances for each one that the nodes could run, so that `clone-max=INFINITY` costs nothing.
const SPARE_INSTANCES_MAX: u32 = 1_000;

/// A primitive or group of which instances can be made.
#[derive(Debug)]
pub(super) enum Pattern {
    Primitive(Arc<Spec>, Option<Text>),
    Group(Box<Scope>, Vec<Pattern>),
}

/// What a resource passes on to those inside it.
#[derive(Clone, Default)]
pub(super) struct Heritage {
    pub meta: Attributes,
    parameters: Values,
    utilization: Attributes,
}

/// Adds the resources of a configuration to a catalog.
pub(super) struct Lowering<'c> {
    pub catalog: &'c mut Catalog,
    pub context: Context<'c>,
    templates: BTreeMap<&'c str, &'c Primitive>,
    operations: BTreeMap<&'c str, &'c Operations>,
}

impl<'c> Lowering<'c> {
    pub fn new(catalog: &'c mut Catalog, context: Context<'c>) -> Self {
        let configuration = context.reader.configuration;
        let templates = configuration.resources.iter().filter_map(|it| match it {
            Resource::Template(template) => Some((template.id.as_str(), template)),
            _ => None,
        });
        let templates: BTreeMap<_, _> = templates.collect();
        let all = configuration
            .primitives()
            .chain(templates.values().copied());
        let operations = all.filter_map(|it| Some((it.operations.id.as_deref()?, &it.operations)));
        Lowering {
            catalog,
            context,
            operations: operations.collect(),
            templates,
        }
    }

    pub fn run(mut self) {
        let configuration = self.context.reader.configuration;
        // The default of `requires` and the default of `clone-max` depend on all resources.
        for primitive in configuration.primitives() {
            self.survey(primitive);
        }
        let nodes = self.catalog.nodes.len();
        let top = Heritage::default();
        for resource in &configuration.resources {
            let first = self.catalog.units.len();
            let pattern = match resource {
                Resource::Primitive(primitive) => self.primitive(primitive, &top),
                Resource::Group(group) => self.group(group, &top),
                Resource::Clone(clone) => {
                    self.clone_of(clone, nodes);
                    continue;
                }
                Resource::Bundle(bundle) => {
                    bundle::lower(&mut self, bundle);
                    continue;
                }
                Resource::Template(_) => continue,
            };
            instantiate(self.catalog, &pattern, None, None);
            for unit in (first..self.catalog.units.len()).map(UnitId::at) {
                let spec = self.catalog.unit(unit).spec.clone();
                if spec.agent.is_connection() {
                    (self.catalog).add_node(&spec.id, NodeKind::Remote, Some(unit), None);
                }
            }
        }
        for unit in self.catalog.unit_ids() {
            self.link(unit);
        }
    }

    fn template(&self, primitive: &Primitive) -> Option<&'c Primitive> {
        self.templates.get(primitive.template.as_deref()?).copied()
    }

    fn agent(&self, primitive: &Primitive) -> Option<Agent> {
        let source = self.template(primitive).unwrap_or(primitive);
        Some(Agent {
            class: source.class.as_ref()?.into(),
            provider: source.provider.as_ref().map(Text::from),
            name: source.agent.as_ref()?.into(),
        })
    }

    /// Notes the node that a primitive defines, and what it means for fencing.
    fn survey(&mut self, primitive: &Primitive) {
        let Some(agent) = self.agent(primitive) else {
            return;
        };
        let sets = self.sets_of(primitive);
        let meta = (self.context.reader).read(sets, SetKind::Meta, &Subject::default());
        let meta = (self.context.defaults).complete(meta.into_fixed(), Some(&agent));
        let is_unfencing = |name: &str| meta.get(name).is_some_and(|it| it == "unfencing");
        let cluster = &mut self.catalog.cluster;
        cluster.has_fence_device |= agent.is_fence_device();
        cluster.unfencing |= cluster.fencing
            && (is_unfencing("requires") || agent.is_fence_device() && is_unfencing("provides"));
        if agent.is_connection() {
            (self.catalog).add_node(&primitive.id, NodeKind::Remote, None, None);
        } else if let Some(guest) = meta.get("remote-node") {
            self.catalog.add_node(guest, NodeKind::Guest, None, None);
        }
    }

    fn sets_of<'p>(&self, primitive: &'p Primitive) -> Vec<&'p AttributeSet>
    where
        'c: 'p,
    {
        let inherited = self.template(primitive).into_iter();
        let inherited = inherited.flat_map(|template| &template.sets);
        inherited.chain(&primitive.sets).collect()
    }

    /// What sets say, and what the resource around them says for the names that they lack.
    pub fn inherit<'s>(
        &self,
        sets: impl IntoIterator<Item = &'s AttributeSet>,
        outer: &Heritage,
    ) -> Heritage {
        let sets: Vec<_> = sets.into_iter().collect();
        let read = |kind| {
            self.context
                .reader
                .read(sets.iter().copied(), kind, &Subject::default())
        };
        let mut meta = read(SetKind::Meta).into_fixed();
        fill(&mut meta, &outer.meta);
        let mut utilization = read(SetKind::Utilization).into_fixed();
        fill(&mut utilization, &outer.utilization);
        Heritage {
            meta,
            parameters: read(SetKind::Instance).over(&outer.parameters),
            utilization,
        }
    }

    /// A primitive whose template is missing has no agent. It is left as it is, wherever it runs.
    pub fn spec(&mut self, primitive: &Primitive, outer: &Heritage) -> Spec {
        let agent = self.agent(primitive).unwrap_or_default();
        let own = self.inherit(self.sets_of(primitive), outer);
        let meta = self.context.defaults.complete(own.meta, Some(&agent));
        let mut spec = Spec::new(&primitive.id, agent, meta, &self.catalog.cluster);
        spec.managed &= !spec.agent.is_missing();
        spec.utilization = nodes::amounts(self.catalog, &own.utilization);
        spec.parameters = own.parameters;
        spec.operations = self.operations_of(primitive, &spec.agent);
        let inherited = self.template(primitive);
        let inherited = inherited.map_or_else(Vec::new, |it| self.operations_of(it, &spec.agent));
        // An operation replaces the template's operations of the same name and role.
        let role = |it: &Operation| {
            it.role
                .filter(|it| matches!(it, Role::Promoted | Role::Stopped))
        };
        let inherited = inherited.into_iter().filter(|it| {
            let mut own = spec.operations.iter();
            !own.any(|own| own.name == it.name && role(own) == role(it))
        });
        let inherited: Vec<_> = inherited.collect();
        spec.operations.splice(..0, inherited);
        let reconnect = spec.parameters.get("reconnect_interval").and_then(ms);
        if let Some(interval_ms) = reconnect.filter(|it| *it > 0 && spec.agent.is_connection()) {
            spec.reconnect_interval_ms = interval_ms;
            spec.failure_timeout_ms = interval_ms;
        }
        spec
    }

    fn operations_of(&self, primitive: &Primitive, agent: &Agent) -> Vec<Operation> {
        let reference = primitive.operations.id_ref.as_deref();
        let meant = reference.and_then(|id| self.operations.get(id).copied());
        let list = meant.unwrap_or(&primitive.operations).list.iter();
        list.map(|op| Operation::read(op, agent, &self.context))
            .collect()
    }

    fn primitive(&mut self, primitive: &Primitive, outer: &Heritage) -> Pattern {
        let spec = Arc::new(self.spec(primitive, outer));
        let description = primitive.description.as_ref().map(Text::from);
        Pattern::Primitive(spec, description)
    }

    fn group(&mut self, group: &Group, outer: &Heritage) -> Pattern {
        let heritage = self.inherit(&group.sets, outer);
        // A clone passes `ordered` on to its group like any other meta attribute.
        let own = self.context.defaults.complete(heritage.meta.clone(), None);
        let kind = ScopeKind::Group {
            ordered: flag(&own, "ordered") != Some(false),
            colocated: flag(&own, "collocated") != Some(false),
        };
        let scope = self.scope(&group.id, kind, &heritage, group.description.as_ref());
        let members = group.members.iter();
        let members = members.map(|member| self.primitive(member, &heritage));
        Pattern::Group(Box::new(scope), members.collect())
    }

    pub fn scope(
        &self,
        id: &str,
        kind: ScopeKind,
        heritage: &Heritage,
        description: Option<&String>,
    ) -> Scope {
        Scope {
            name: id.into(),
            kind,
            parent: None,
            children: Vec::new(),
            units: Vec::new(),
            meta: Arc::new(self.context.defaults.complete(heritage.meta.clone(), None)),
            description: description.map(Text::from),
        }
    }

    /// Makes instances slightly sticky, unless the configuration sets a stickiness.
    pub fn make_sticky(&self, heritage: &mut Heritage) {
        let meta = self.context.defaults.complete(heritage.meta.clone(), None);
        if !meta.contains_key("resource-stickiness") {
            (heritage.meta).insert("resource-stickiness".into(), "1".into());
        }
    }

    fn clone_of(&mut self, clone: &CloneResource, nodes: usize) {
        let mut heritage = self.inherit(&clone.sets, &Heritage::default());
        if clone.is_master_element {
            heritage.meta.insert("promotable".into(), "true".into());
        }
        let description = clone.description.as_ref();
        let mut scope = self.scope(&clone.id, ScopeKind::Replica, &heritage, description);
        let mut copies = Copies::read(&scope.meta, nodes);
        self.make_sticky(&mut heritage);
        let (pattern, members) = match &clone.child {
            CloneChild::Primitive(one) => {
                (self.primitive(one, &heritage), std::slice::from_ref(one))
            }
            CloneChild::Group(group) => (self.group(group, &heritage), &group.members[..]),
        };
        // Only agents that take parameters can tell instances apart.
        let mut agents = members.iter().filter_map(|member| self.agent(member));
        if agents.any(|agent| agent.class != "ocf" && !agent.is_fence_device()) {
            copies.unique = false;
            copies.node_max = copies.node_max.min(1);
        }
        for member in members {
            (self.catalog.copy_names).insert((&member.id).into(), Vec::new());
        }
        let (pattern, number) = (Arc::new(pattern), instances(&copies, nodes));
        copies.pattern = Some(Arc::clone(&pattern));
        scope.kind = ScopeKind::Clone(copies);
        let id = add_scope(self.catalog, scope, None);
        for instance in 0..number {
            instantiate(self.catalog, &pattern, Some(id), Some(instance));
        }
    }

    /// A unit that the configuration implies, with a monitor and the operations given as name, interval and timeout.
    pub fn implied(
        &self,
        id: &str,
        agent: Agent,
        meta: Attributes,
        operations: &[(&str, &str, Option<&str>)],
    ) -> Spec {
        let meta = self.context.defaults.complete(meta, Some(&agent));
        let mut spec = Spec::new(id, agent, meta, &self.catalog.cluster);
        for (name, interval, timeout) in operations {
            let op = quorate_model::cib::Operation {
                id: format!("{id}-{name}-{interval}"),
                name: (*name).to_owned(),
                interval: Some((*interval).to_owned()),
                extra: Vec::from_iter(timeout.map(|it| ("timeout".to_owned(), it.to_owned()))),
                sets: Vec::new(),
            };
            let operation = Operation::read(&op, &spec.agent, &self.context);
            spec.operations.push(operation);
        }
        spec
    }

    /// Resolves the meta attributes that name other things: `container` and `remote-node`.
    fn link(&mut self, id: UnitId) {
        let unit = self.catalog.unit(id);
        let spec = unit.spec.clone();
        let get = |name: &str| spec.meta.get(name);
        if unit.container.is_none() {
            let container = get("container").and_then(|it| self.catalog.unit_named(it));
            let container = container.filter(|it| *it != id);
            self.catalog.units[id.index()].container = container;
            if let (Some(node), Some(_)) = (self.catalog.unit(id).connects, container) {
                let name = self.catalog.node(node).name.clone();
                (self.catalog).add_node(&name, NodeKind::Guest, Some(id), container);
            }
        }
        let is_single = self.catalog.unit(id).instance.is_none();
        let guest = get("remote-node").filter(|it| self.catalog.scope_named(it).is_none());
        let Some(guest) = guest.filter(|_| is_single && !spec.agent.is_connection()) else {
            return;
        };
        let renamed = |pairs: &[(&str, &str)]| -> Attributes {
            let pairs = pairs.iter();
            pairs
                .filter_map(|(from, to)| Some(((*to).into(), get(from)?.clone())))
                .collect()
        };
        let mut meta = renamed(&[
            ("is-managed", "is-managed"),
            ("remote-allow-migrate", "allow-migrate"),
        ]);
        meta.insert("container".into(), spec.id.clone());
        let timeout = get("remote-connect-timeout").map_or("60s", Text::as_str);
        let operations = [
            ("monitor", "30s", Some("30s")),
            ("start", "0", Some(timeout)),
        ];
        let agent = Agent::ocf("pacemaker", "remote");
        let mut connection = self.implied(guest, agent, meta, &operations);
        connection.parameters = renamed(&[("remote-addr", "addr"), ("remote-port", "port")]).into();
        let connection = add_unit(self.catalog, Arc::new(connection), guest.clone(), None);
        (self.catalog).add_node(guest, NodeKind::Guest, Some(connection), Some(id));
    }
}

/// How many instances get units.
pub(super) fn instances(copies: &Copies, nodes: usize) -> u32 {
    let nodes = u32::try_from(nodes).unwrap_or(u32::MAX);
    let room = nodes.saturating_mul(copies.node_max.min(SPARE_INSTANCES_MAX));
    copies.max.min(room.saturating_add(SPARE_INSTANCES_MAX))
}

pub(super) fn add_scope(catalog: &mut Catalog, scope: Scope, parent: Option<ScopeId>) -> ScopeId {
    let id = ScopeId::at(catalog.scopes.len());
    // A replica has the name of its connection, which is what the name means.
    if !matches!(scope.kind, ScopeKind::Replica) {
        catalog.scope_names.entry(scope.name.clone()).or_insert(id);
    }
    catalog.scopes.push(Scope { parent, ..scope });
    match parent {
        Some(parent) => catalog.scopes[parent.index()].children.push(id),
        None => catalog.roots.push(id),
    }
    id
}

pub(super) fn add_unit(
    catalog: &mut Catalog,
    spec: Arc<Spec>,
    name: Text,
    parent: Option<ScopeId>,
) -> UnitId {
    let id = UnitId::at(catalog.units.len());
    let leaf = Scope {
        name: name.clone(),
        kind: ScopeKind::Unit(id),
        parent,
        children: Vec::new(),
        units: Vec::new(),
        meta: spec.meta.clone(),
        description: None,
    };
    let scope = add_scope(catalog, leaf, parent);
    let mut root = scope;
    let mut next = Some(scope);
    while let Some(around) = next {
        catalog.scopes[around.index()].units.push(id);
        (root, next) = (around, catalog.scope(around).parent);
    }
    if name != spec.id {
        let instances = catalog.copy_names.entry(spec.id.clone());
        instances.or_default().push(id);
    }
    catalog.units.push(Unit {
        name,
        spec,
        scope,
        root,
        instance: None,
        part: None,
        container: None,
        connects: None,
        hosts: None,
        is_orphan: false,
    });
    id
}

fn instantiate(
    catalog: &mut Catalog,
    pattern: &Pattern,
    parent: Option<ScopeId>,
    instance: Option<u32>,
) -> ScopeId {
    let name = |id: &Text| instance.map_or_else(|| id.clone(), |n| format!("{id}:{n}").into());
    match pattern {
        Pattern::Primitive(spec, description) => {
            let unit = add_unit(catalog, spec.clone(), name(&spec.id), parent);
            catalog.units[unit.index()].instance = instance;
            let scope = catalog.unit(unit).scope;
            (catalog.scopes[scope.index()].description).clone_from(description);
            scope
        }
        Pattern::Group(scope, members) => {
            let scope = Scope {
                name: name(&scope.name),
                ..(**scope).clone()
            };
            let id = add_scope(catalog, scope, parent);
            for member in members {
                instantiate(catalog, member, Some(id), instance);
            }
            id
        }
    }
}

pub(super) fn orphan(catalog: &mut Catalog, name: &str, agent: Agent) -> UnitId {
    let meta = catalog.defaults.complete(Attributes::new(), Some(&agent));
    let mut spec = Spec::new(name, agent, meta, &catalog.cluster);
    spec.managed &= catalog.cluster.stop_orphans;
    // A cluster that runs on leases alone must still stop what is deleted.
    if catalog.cluster.lacks_fence_device()
        && catalog
            .units
            .iter()
            .any(|it| it.spec.requires == super::Requires::Lease)
    {
        spec.requires = super::Requires::Lease;
    }
    let unit = add_unit(catalog, Arc::new(spec), name.into(), None);
    catalog.units[unit.index()].is_orphan = true;
    unit
}

pub(super) fn orphan_instance(
    catalog: &mut Catalog,
    clone: ScopeId,
    number: Option<u32>,
) -> Option<ScopeId> {
    let scope = catalog.scope(clone);
    let pattern = scope.copies()?.pattern.clone()?;
    let taken = scope
        .units
        .iter()
        .filter_map(|it| catalog.unit(*it).instance);
    let next = taken.max().map_or(0, |it| it.saturating_add(1));
    let first = catalog.units.len();
    let instance = instantiate(catalog, &pattern, Some(clone), number.or(Some(next)));
    for unit in &mut catalog.units[first..] {
        unit.is_orphan = true;
    }
    Some(instance)
}
