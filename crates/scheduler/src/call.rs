//! What an agent is called with: its parameters and its `CRM_meta_` variables.

use std::collections::BTreeMap;

use crate::decision::Situation;
use crate::plan::{Action, ActionKind, Reason, ResourceRef};
use crate::resolve::{Attributes, Catalog, NodeId, OnFail, Operation, Role, UnitId};
use crate::{score, time};

/// Variables by name, without the prefix.
pub(crate) type Variables = BTreeMap<String, String>;

/// The exit code of a monitor that finds a resource in this role.
pub(crate) fn exit_code_for(role: Role) -> i32 {
    match role {
        Role::Stopped => 7,
        Role::Started | Role::Unpromoted => 0,
        Role::Promoted => 8,
    }
}

/// An action with nothing but a kind, a key and a node.
pub(crate) fn bare(kind: ActionKind, key: String, node: Option<String>) -> Action {
    Action {
        kind,
        key,
        resource: None,
        router: node.clone(),
        node,
        inputs: Vec::new(),
        parameters: Vec::new(),
        meta: Vec::new(),
        timeout_ms: 0,
        interval_ms: 0,
        expected_rc: 0,
        failure_is_harmless: false,
        priority: 0,
        reason: Reason::default(),
    }
}

/// Sets a variable of an action. They stay sorted by name.
pub(crate) fn set(action: &mut Action, name: &str, value: impl Into<String>) {
    match action.meta.binary_search_by(|it| it.0.as_str().cmp(name)) {
        Ok(at) => action.meta[at].1 = value.into(),
        Err(at) => action.meta.insert(at, (name.to_owned(), value.into())),
    }
}

/// Tells an action the node that it is for.
pub(crate) fn set_node(action: &mut Action, catalog: &Catalog, node: NodeId) {
    let node = catalog.node(node);
    set(action, "on_node", node.name.as_str());
    set(action, "on_node_uuid", node.id.as_str());
}

/// One operation of a unit.
#[derive(Clone, Copy)]
pub(crate) struct Call<'a> {
    pub unit: UnitId,
    pub node: Option<NodeId>,
    pub operation: &'a str,
    pub interval_ms: u64,
}

impl Call<'_> {
    /// The action that makes the call, without inputs and without a reason.
    pub fn action(&self, kind: ActionKind, situation: &Situation<'_>) -> Action {
        let catalog = &*situation.catalog;
        let none = Attributes::new();
        let attributes = (self.node).map_or(&none, |it| &situation.observed.node(it).attributes);
        let operation = catalog.operation(self.unit, self.operation, self.interval_ms);
        let mut parameters = catalog.parameters(self.unit, attributes);
        for (name, value) in operation.parameters.on(attributes).iter() {
            parameters.to_mut().insert(name.clone(), value.clone());
        }
        let timeout_ms = operation.timeout_ms_on(attributes);
        let mut variables = self.settings(&operation, attributes, situation.options.now);
        variables.insert("timeout".to_owned(), timeout_ms.to_string());
        self.add_surroundings(catalog, &mut variables);

        let resource = self.resource(situation);
        let key = format!("{}_{}_{}", resource.id, self.operation, self.interval_ms);
        let node = self.node.map(|it| catalog.node(it).name.to_string());
        let pairs = parameters.iter();
        let mut action = Action {
            resource: Some(resource),
            parameters: pairs
                .map(|it| (it.0.to_string(), it.1.to_string()))
                .collect(),
            meta: variables.into_iter().collect(),
            timeout_ms,
            interval_ms: self.interval_ms,
            failure_is_harmless: operation.on_fail == Some(OnFail::Ignore)
                || matches!(kind, ActionKind::Cancel | ActionKind::ClearFailcount),
            priority: catalog.unit(self.unit).spec.priority,
            ..bare(kind, key, node)
        };
        if let Some(node) = self.node {
            set_node(&mut action, catalog, node);
        }
        action
    }

    /// A unit continues the history that the node has of it. The agent of an anonymous clone gets no instance number.
    fn resource(&self, situation: &Situation<'_>) -> ResourceRef {
        let unit = situation.catalog.unit(self.unit);
        let copies = situation.catalog.copies_of(self.unit);
        let is_anonymous = copies.is_some_and(|it| !it.unique);
        let record = (self.node).and_then(|node| situation.observed.record(self.unit, node));
        let is_probed = (self.node).is_some_and(|it| situation.observed.has_history(self.unit, it));
        let unrecorded = if is_anonymous && is_probed {
            &unit.spec.id
        } else {
            &unit.name
        };
        let agent = &unit.spec.agent;
        ResourceRef {
            id: record.map_or(unrecorded, |it| &it.name).to_string(),
            instance: match is_anonymous {
                true => unit.spec.id.to_string(),
                false => unit.name.to_string(),
            },
            class: agent.class.to_string(),
            provider: agent.provider.as_deref().map(str::to_owned),
            agent: agent.name.to_string(),
        }
    }

    /// The settings of the operation, with times in milliseconds.
    fn settings(&self, operation: &Operation, node: &Attributes, now: i64) -> Variables {
        let meta = operation.meta.on(node);
        let pairs = meta.iter();
        let mut variables: Variables = pairs
            .map(|(name, value)| (name.replace('-', "_"), value.to_string()))
            .collect();
        if operation.id.is_some() {
            variables.insert("name".to_owned(), self.operation.to_owned());
        }
        variables.remove("interval");
        if self.interval_ms > 0 {
            variables.insert("interval".to_owned(), self.interval_ms.to_string());
        }
        let delay = match meta.get("start-delay") {
            Some(text) => Some(score::parse_ms(text).unwrap_or(0)),
            None => (meta.get("interval-origin")).and_then(|it| self.until_next_run(it, now)),
        };
        variables.extend(delay.map(|ms| ("start_delay".to_owned(), ms.to_string())));
        variables
    }

    /// Milliseconds until `origin` plus the next multiple of the interval.
    fn until_next_run(&self, origin: &str, now: i64) -> Option<i64> {
        let interval_ms = i64::try_from(self.interval_ms).ok()?;
        let ahead_ms = time::parse(origin)?.checked_sub(now)?.checked_mul(1000)?;
        ahead_ms.checked_rem_euclid(interval_ms)
    }

    /// What the agent must know of the clone, container or guest that the unit belongs to.
    fn add_surroundings(&self, catalog: &Catalog, variables: &mut Variables) {
        let unit = catalog.unit(self.unit);
        let mut add = |name: &str, value: String| variables.insert(name.to_owned(), value);
        if let Some(copies) = catalog.copies_of(self.unit) {
            add("clone", unit.instance.unwrap_or(0).to_string());
            add("clone_max", copies.max.to_string());
            add("clone_node_max", copies.node_max.to_string());
            add("globally_unique", copies.unique.to_string());
            add("notify", copies.notify.to_string());
            for role in ["promoted", "master"].iter().filter(|_| copies.promotable) {
                add(&format!("{role}_max"), copies.promoted_max.to_string());
                let node_max = copies.promoted_node_max.to_string();
                add(&format!("{role}_node_max"), node_max);
            }
        }
        if let Some(container) = unit.container {
            add("container", catalog.unit(container).name.to_string());
        }
        for name in ["remote-node", "container-attribute-target"] {
            if let Some(value) = unit.spec.meta.get(name) {
                add(&name.replace('-', "_"), value.to_string());
            }
        }
    }
}
