//! Agent calls outside a plan: what an operation would be called with now.

use std::collections::BTreeMap;

use quorate_model::cib::Cib;

use crate::call::{self, exit_code_for};
use crate::decision::Situation;
use crate::plan::{Action, ActionKind};
use crate::resolve::{Catalog, NodeId, Role, UnitId, resolve};
use crate::source::configured_id;
use crate::{Options, digest};

/// An operation of a resource instance on a node.
#[derive(Debug, Clone, Copy)]
pub struct Call<'a> {
    /// The resource or instance.
    pub resource: &'a str,
    /// The node.
    pub node: &'a str,
    /// `start`, `monitor` ...
    pub operation: &'a str,
    /// 0 unless it recurs.
    pub interval_ms: u64,
}

/// The agent of a call, and the digest of its parameters.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Configured {
    /// The agent's class.
    pub class: String,
    /// The agent's provider.
    pub provider: Option<String>,
    /// The agent's type.
    pub agent: String,
    /// The digest that an executor would record.
    pub digest: String,
}

/// The unit of a name. The first instance stands for a cloned primitive, and for an instance that does not exist.
pub(crate) fn unit_of(catalog: &Catalog, name: &str) -> Option<UnitId> {
    let id = configured_id(name);
    (catalog.unit_named(name))
        .or_else(|| catalog.instances_named(id)?.first().copied())
        .or_else(|| catalog.unit_named(id))
}

/// For each call, what the configuration says at `now` (Unix seconds); `None` if it has no such resource or node.
pub fn as_configured<'a>(
    cib: &Cib,
    now: i64,
    calls: impl Iterator<Item = Call<'a>>,
) -> Vec<Option<Configured>> {
    let options = Options {
        now,
        ..Options::default()
    };
    let catalog = resolve(&cib.configuration, now);
    let situation = Situation::new(&catalog, cib, &options);
    let configured = calls.map(|it| {
        let call = call::Call {
            unit: unit_of(&catalog, it.resource)?,
            node: Some(catalog.node_named(it.node)?),
            operation: it.operation,
            interval_ms: it.interval_ms,
        };
        let action = call.action(ActionKind::Probe, &situation);
        let mut parameters: BTreeMap<String, String> = action.parameters.into_iter().collect();
        if it.interval_ms > 0 {
            parameters.insert("CRM_meta_timeout".to_owned(), action.timeout_ms.to_string());
        }
        let resource = action.resource?;
        Some(Configured {
            class: resource.class,
            provider: resource.provider,
            agent: resource.agent,
            digest: digest::of(&parameters),
        })
    });
    configured.collect()
}

/// The call for an operator who runs an agent by hand. `operation` is the agent's action (`start`, `monitor`, `validate-all`);
/// `resource` is a primitive or an instance (`web:1`). A monitor is the recurring one for the role that the resource has on the
/// node, or a probe if it is not active there. `None` if there is no such resource.
#[must_use]
pub fn action_by_hand(
    cib: &Cib,
    options: &Options,
    resource: &str,
    operation: &str,
    node: Option<&str>,
) -> Option<Action> {
    let catalog = resolve(&cib.configuration, options.now);
    let situation = Situation::new(&catalog, cib, options);
    let node = node.and_then(|name| catalog.node_named(name));
    let role_of = |unit: UnitId, node: Option<NodeId>| {
        node.map_or(Role::Stopped, |node| {
            situation.observed.unit(unit).role_on(node)
        })
    };
    let mut instances = catalog
        .instances_named(resource)
        .into_iter()
        .flatten()
        .copied();
    let active = instances.find(|unit| role_of(*unit, node) != Role::Stopped);
    let unit = active.or_else(|| unit_of(&catalog, resource))?;
    let role = role_of(unit, node);
    let operations = catalog.unit(unit).spec.operations.iter();
    let mut monitors =
        operations.filter(|it| it.enabled && it.name == operation && it.interval_ms > 0);
    let monitor = monitors.find(|it| match it.role {
        Some(Role::Stopped) => false,
        Some(Role::Promoted) => role == Role::Promoted,
        _ => matches!(role, Role::Started | Role::Unpromoted),
    });
    let kind = match operation {
        "monitor" if monitor.is_some() => ActionKind::Monitor,
        "start" => ActionKind::Start,
        "stop" => ActionKind::Stop,
        "promote" => ActionKind::Promote,
        "demote" => ActionKind::Demote,
        _ => ActionKind::Probe,
    };
    let call = call::Call {
        unit,
        node,
        operation,
        interval_ms: monitor.map_or(0, |it| it.interval_ms),
    };
    let mut action = call.action(kind, &situation);
    if operation == "monitor" {
        action.expected_rc = exit_code_for(role);
    }
    Some(action)
}
