//! From an action of the plan to the order for its executor and the intent for the log.

use std::collections::BTreeSet;

use quorate_model::cib::Cib;
use quorate_scheduler::Options;
use quorate_scheduler::plan::{Action, ActionKind};

use crate::api::event::AgentCall;
use crate::api::message::{Order, OrderKind};
use crate::api::report::FailureWeight;
use crate::base::ids::{Lineage, NodeName, Term, base};
use crate::manager::runner::runs_on;
use crate::state::ClusterState;
use crate::state::document;
use crate::state::entry::Intent;
use crate::state::facts;
use crate::state::instances::forget_number;
use crate::state::marks::{MAY_ARRIVE, transition_of};

/// How long the agent may take for an action.
pub(crate) fn timeout_ms(action: &Action) -> u64 {
    match action.timeout_ms {
        0 => 20_000,
        timeout_ms => timeout_ms,
    }
}

/// What the agent is called with for an action of the plan.
fn call(action: &Action, task: String) -> AgentCall {
    let resource = action.resource.as_ref();
    AgentCall {
        resource: resource.map(|r| r.id.clone()).unwrap_or_default(),
        instance: resource.map(|r| r.instance.clone()).unwrap_or_default(),
        class: resource.map(|r| r.class.clone()).unwrap_or_default(),
        provider: resource.and_then(|r| r.provider.clone()),
        agent: resource.map(|r| r.agent.clone()).unwrap_or_default(),
        action: task,
        parameters: action.parameters.clone(),
        meta: action.meta.clone(),
        timeout_ms: timeout_ms(action),
        interval_ms: action.interval_ms,
        ..AgentCall::default()
    }
}

/// The call of an agent as a node would get it from the cluster now, for whoever makes it by hand; `None` where no such
/// resource is configured.
#[must_use]
pub fn call_by_hand(
    cib: &Cib,
    options: &Options,
    resource: &str,
    task: &str,
    node: Option<&str>,
) -> Option<AgentCall> {
    let mut action = quorate_scheduler::action_by_hand(cib, options, resource, task, node)?;
    forget_number(&mut action);
    Some(call(&action, task.to_owned()))
}

/// The task in an operation key (`db_start_0`).
fn task(action: &Action) -> String {
    let by_kind = match action.kind {
        ActionKind::Probe | ActionKind::Monitor => "monitor",
        ActionKind::Start => "start",
        ActionKind::Stop => "stop",
        ActionKind::Promote => "promote",
        ActionKind::Demote => "demote",
        ActionKind::Cancel => "cancel",
        ActionKind::Notify => "notify",
        ActionKind::MigrateTo => "migrate_to",
        ActionKind::MigrateFrom => "migrate_from",
        ActionKind::Reload => "reload",
        _ => "",
    };
    if action.kind == ActionKind::Reload && action.key.contains("_reload-agent_") {
        return "reload-agent".to_owned();
    }
    by_kind.to_owned()
}

/// The order for an action, if an executor is to carry it out.
#[must_use]
pub fn order(
    state: &ClusterState,
    action: &Action,
    name: String,
    transition: (Term, u64, u32),
) -> Option<(NodeName, Order)> {
    let node = executor_of(state, action)?.clone();
    let kind = order_kind(action.kind)?;
    let (term, number, id) = transition;
    let uuid = uuid(state.lineage, term);
    let transition_key = format!("{id}:{number}:{}:{uuid}", action.expected_rc);
    if action.resource.is_none() && kind != OrderKind::Leave {
        return None;
    }
    let mut migration = Vec::new();
    let kept: &[&str] = match action.kind {
        // A resource that stops because its node shuts down may have to wait for it.
        ActionKind::Stop => &["shutdown-lock"],
        _ => &["migrate_source", "migrate_target"],
    };
    for &meta in kept {
        if let Some(value) = meta_of(action, meta) {
            migration.push((meta.to_owned(), value.to_owned()));
        }
    }
    let resource = action.resource.as_ref();
    if let Some(source) = resource.and_then(|resource| state.sender(&node, &resource.id)) {
        migration.push((MAY_ARRIVE.to_owned(), source.to_string()));
    }
    let order = Order {
        name,
        term,
        boot: state.boot(&node),
        kind,
        key: action.key.clone(),
        transition_key,
        expected_rc: action.expected_rc,
        failure: failure_weight(state, action),
        migration,
        call: call(action, task(action)),
    };
    Some((node, order))
}

/// Whether a probe has reached a node before the configuration of its resource has. Agents read the configuration from their own node,
/// and would report the resource as misconfigured. The leader repeats the order.
#[must_use]
pub fn is_ahead_of_log(state: &ClusterState, order: &Order) -> bool {
    let mut primitives = state.configuration.primitives();
    order.kind == OrderKind::Look
        && transition_of(&order.name).is_some_and(|number| number >= state.next_transition)
        && !primitives.any(|primitive| primitive.id == base(&order.call.resource))
}

fn order_kind(kind: ActionKind) -> Option<OrderKind> {
    Some(match kind {
        ActionKind::Probe => OrderKind::Look,
        ActionKind::Start
        | ActionKind::Promote
        | ActionKind::MigrateTo
        | ActionKind::MigrateFrom
        | ActionKind::Reload => OrderKind::Begin,
        ActionKind::Stop | ActionKind::Demote | ActionKind::Notify => OrderKind::End,
        ActionKind::Monitor => OrderKind::Recurring,
        ActionKind::Cancel => OrderKind::Cancel,
        ActionKind::Shutdown => OrderKind::Leave,
        _ => return None,
    })
}

/// The primitive that the action is for, whichever instance of it.
#[must_use]
pub fn primitive_of(action: &Action) -> Option<&str> {
    Some(base(&action.resource.as_ref()?.id))
}

/// The value of a `CRM_meta_` variable of the action.
#[must_use]
pub fn meta_of<'a>(action: &'a Action, name: &str) -> Option<&'a str> {
    action
        .meta
        .iter()
        .find(|(key, _)| key == name)
        .map(|(_, value)| value.as_str())
}

/// Whether the action is for an instance of a promotable clone.
#[must_use]
pub fn is_promotable(action: &Action) -> bool {
    meta_of(action, "promoted_max").is_some()
}

/// Whether the action is for an instance of a clone with `notify`.
#[must_use]
pub fn is_notifying(action: &Action) -> bool {
    meta_of(action, "notify") == Some("true")
}

/// Whether the action notifies an instance of operations that have ended.
#[must_use]
pub fn is_post_notification(action: &Action) -> bool {
    action.kind == ActionKind::Notify && meta_of(action, "notify_type") == Some("post")
}

fn failure_weight(state: &ClusterState, action: &Action) -> FailureWeight {
    let on_fail = meta_of(action, "on_fail").or_else(|| meta_of(action, "on-fail"));
    if on_fail == Some("ignore") {
        return FailureWeight::None;
    }
    match action.kind {
        ActionKind::Probe | ActionKind::Notify | ActionKind::Cancel => FailureWeight::None,
        ActionKind::Start => {
            let is_fatal = state
                .option("start-failure-is-fatal")
                .is_none_or(document::is_true);
            if is_fatal {
                FailureWeight::Infinite
            } else {
                FailureWeight::One
            }
        }
        ActionKind::Stop => FailureWeight::Infinite,
        _ => FailureWeight::One,
    }
}

/// The intent of an action, if it makes a node a holder.
#[must_use]
pub fn intent(
    state: &ClusterState,
    anonymous: &BTreeSet<String>,
    action: &Action,
    name: &str,
) -> Option<Intent> {
    let resource = action.resource.as_ref().filter(|r| r.class != "stonith")?;
    let named = |name: &str| facts::member_named(state, name).cloned();
    let own = executor_of(state, action)?.clone();
    let (node, source) = match action.kind {
        ActionKind::Start | ActionKind::Promote => (own, None),
        // Once a migration has begun, its target may be running the resource, too.
        ActionKind::MigrateTo => {
            let target = meta_of(action, "migrate_target").and_then(named)?;
            (target, Some(own))
        }
        ActionKind::MigrateFrom => {
            let source = meta_of(action, "migrate_source").and_then(named);
            (own, source)
        }
        _ => return None,
    };
    Some(Intent {
        action: name.to_owned(),
        resource: resource.id.clone(),
        boot: state.boot(&node),
        node,
        is_exclusive: !anonymous.contains(base(&resource.id)),
        source,
        is_source_done: action.kind == ActionKind::MigrateFrom,
        may_be_promoted: action.kind == ActionKind::Promote,
    })
}

/// Names the leader's transitions as Pacemaker's keys do.
fn uuid(lineage: Lineage, term: Term) -> String {
    let (high, low) = (lineage.0, term.0);
    format!(
        "{:08x}-{:04x}-{:04x}-{:04x}-{:012x}",
        high >> 32,
        (high >> 16) & 0xffff,
        high & 0xffff,
        (low >> 48) & 0xffff,
        low & 0xffff_ffff_ffff
    )
}

/// What the target of a live migration is told, as often as its source gets this order.
#[must_use]
pub fn for_target(
    state: &ClusterState,
    action: &Action,
    order: &Order,
) -> Option<(NodeName, Order)> {
    let target = meta_of(action, "migrate_target").filter(|_| action.kind == ActionKind::MigrateTo);
    let target = crate::state::facts::member_named(state, target?)?;
    let notice = Order {
        kind: OrderKind::Expect,
        boot: state.boot(target),
        ..order.clone()
    };
    Some((target.clone(), notice))
}

/// The member that an action is about: where its resource is, or whom it fences.
pub(crate) fn node_of<'s>(state: &'s ClusterState, action: &Action) -> Option<&'s NodeName> {
    facts::member_named(state, action.node.as_deref()?)
}

/// The member that executes an action.
pub(crate) fn executor_of<'s>(state: &'s ClusterState, action: &Action) -> Option<&'s NodeName> {
    facts::member_named(state, runs_on(action)?)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::ids::Boot;

    #[test]
    fn a_probe_waits_until_the_node_has_its_resource_or_its_transition() {
        let probe = Order {
            name: "1.5.0".to_owned(),
            term: Term(1),
            boot: Boot(1),
            kind: OrderKind::Look,
            call: AgentCall {
                resource: "db".to_owned(),
                ..AgentCall::default()
            },
            key: String::new(),
            transition_key: String::new(),
            expected_rc: 7,
            failure: FailureWeight::None,
            migration: Vec::new(),
        };
        let state = |text: &str, next_transition| ClusterState {
            configuration: quorate_model::crm::parse(text).0.into_configuration(),
            next_transition,
            ..ClusterState::default()
        };
        assert!(is_ahead_of_log(&state("", 5), &probe));
        assert!(!is_ahead_of_log(
            &state("primitive db ocf:test:db\n", 5),
            &probe
        ));
        // The leader probes a resource that was removed.
        assert!(!is_ahead_of_log(&state("", 6), &probe));
        let stop = Order {
            kind: OrderKind::End,
            ..probe
        };
        assert!(!is_ahead_of_log(&state("", 5), &stop));
    }
}
