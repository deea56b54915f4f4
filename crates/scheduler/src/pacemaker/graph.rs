//! The actions of a plan: as a transition graph in XML, for Graphviz, and as the list of what was executed.

use std::fmt::Write;

use quorate_model::xml::Element;

use super::DotDetail;
use super::view::View;
use crate::decision::Decision;
use crate::plan::{Action, ActionKind, Plan};
use crate::play::operation_of;
use crate::resolve::NodeId;
use crate::sequence::Verb;

/// The name of an action's element, and its `operation`.
fn kind(action: &Action) -> (&'static str, &str) {
    match action.kind {
        ActionKind::Pseudo if action.key.starts_with("stonith-") && !action.key.ends_with("_0") => {
            ("pseudo_event", "stonith")
        }
        ActionKind::Pseudo => (
            "pseudo_event",
            action.key.rsplit('_').nth(1).unwrap_or(&action.key),
        ),
        ActionKind::Fence | ActionKind::Unfence => ("crm_event", "stonith"),
        ActionKind::Shutdown => ("crm_event", "do_shutdown"),
        ActionKind::ClearFailcount | ActionKind::DropLock => ("crm_event", operation_of(action)),
        ActionKind::Cancel => ("rsc_op", "cancel"),
        _ => ("rsc_op", operation_of(action)),
    }
}

/// The key of an action. Barriers are told apart by their position.
fn key(action: &Action, at: usize) -> String {
    match action.key.as_str() {
        "barrier" => format!("barrier_{at}"),
        key => key.to_owned(),
    }
}

/// The element by which others refer to an action.
fn reference(view: View<'_>, action: &Action, at: usize) -> Element {
    let (name, operation) = kind(action);
    let mut element = Element::new(name)
        .with("id", (at + 1).to_string())
        .with("operation", operation)
        .with("operation_key", key(action, at));
    if let Some(node) = &action.node {
        let id = view
            .catalog
            .node_named(node)
            .map(|it| view.catalog.node(it).id.as_str());
        element = element
            .with("on_node", node)
            .with("on_node_uuid", id.unwrap_or(node));
    }
    if let Some(router) = action
        .router
        .as_ref()
        .filter(|_| action.router != action.node)
    {
        element.set("router_node", router);
    }
    element
}

/// The nodes that an action is expected to take down. Fencing takes the guests of a node with it.
fn downed(view: View<'_>, action: &Action) -> Vec<NodeId> {
    let node = action
        .node
        .as_deref()
        .and_then(|it| view.catalog.node_named(it));
    match action.kind {
        ActionKind::Fence => {
            let guests = view
                .catalog
                .node_ids()
                .filter(|it| node.is_some() && view.observed.node(*it).host == node);
            node.into_iter().chain(guests).collect()
        }
        ActionKind::Shutdown => Vec::from_iter(node),
        ActionKind::Stop => {
            let unit = action
                .resource
                .as_ref()
                .and_then(|it| view.catalog.unit_named(&it.id));
            Vec::from_iter(unit.and_then(|it| view.catalog.unit(it).connects))
        }
        _ => Vec::new(),
    }
}

fn full(view: View<'_>, action: &Action, at: usize) -> Element {
    let mut element = reference(view, action, at);
    if let Some(resource) = &action.resource {
        let mut primitive = Element::new("primitive").with("id", &resource.instance);
        if resource.id != resource.instance {
            primitive.set("long-id", &resource.id);
        }
        primitive.set("class", &resource.class);
        resource
            .provider
            .as_ref()
            .inspect(|it| primitive.set("provider", *it));
        element
            .children
            .push(primitive.with("type", &resource.agent));
    }
    let variables = action
        .meta
        .iter()
        .map(|it| (format!("CRM_meta_{}", it.0), it.1.clone()));
    let mut attributes = Element::new("attributes");
    for (name, value) in variables.chain(action.parameters.iter().cloned()) {
        let is_allowed = |c: char| c.is_ascii_alphanumeric() || matches!(c, '_' | '-' | '.');
        match name.starts_with(|c: char| c.is_ascii_alphabetic() || c == '_')
            && name.chars().all(is_allowed)
        {
            true => attributes.set(&name, value),
            false => attributes.children.push(
                Element::new("param")
                    .with("name", name)
                    .with("value", value),
            ),
        }
    }
    element.children.push(attributes);
    let downed = downed(view, action).into_iter();
    let downed = Element::new("downed").containing(
        downed.map(|it| Element::new("node").with("id", view.catalog.node(it).id.as_str())),
    );
    element
        .children
        .extend(Some(downed).filter(|it| !it.children.is_empty()));
    element
}

pub(super) fn xml(view: View<'_>, plan: &Plan) -> String {
    let cluster = &view.catalog.cluster;
    let synapses = plan.actions.iter().enumerate().map(|(at, action)| {
        let inputs = action.inputs.iter().map(|it| it.0 as usize);
        let triggers = inputs
            .map(|at| Element::new("trigger").containing([reference(view, &plan.actions[at], at)]));
        let mut synapse = Element::new("synapse").with("id", at.to_string());
        if action.priority > 0 {
            synapse.set("priority", action.priority.to_string());
        }
        synapse.containing([
            Element::new("action_set").containing([full(view, action, at)]),
            Element::new("inputs").containing(triggers),
        ])
    });
    let mut graph = Element::new("transition_graph")
        .with(
            "cluster-delay",
            cluster.get("cluster-delay").unwrap_or("60s"),
        )
        .with(
            "fencing-timeout",
            cluster.get("stonith-timeout").unwrap_or("60s"),
        )
        .with("failed-stop-offset", "INFINITY")
        .with(
            "failed-start-offset",
            if cluster.start_failure_is_fatal {
                "INFINITY"
            } else {
                "1"
            },
        )
        .with("transition_id", "1");
    for name in ["batch-limit", "migration-limit"] {
        let limit = cluster.get(name).filter(|it| crate::score::parse(it) > 0);
        limit.inspect(|it| graph.set(name, *it));
    }
    graph.containing(synapses).text()
}

fn fencing_action(action: &Action) -> &str {
    action.key.rsplit('-').next().unwrap_or_default()
}

/// Planned actions are green and blocked changes red. With [`DotDetail::Everything`], starts that are not needed are blue.
pub(super) fn dot(decision: &Decision<'_>, plan: &Plan, detail: DotDetail) -> String {
    let view = View::of(&decision.situation);
    let name = |at: usize| {
        let action = &plan.actions[at];
        let key = match action.kind {
            ActionKind::Fence | ActionKind::Unfence => {
                format!("stonith '{}'", fencing_action(action))
            }
            ActionKind::Cancel => format!("Cancel {}", action.key),
            ActionKind::Shutdown => "do_shutdown".to_owned(),
            _ => key(action, at),
        };
        let node = action.node.as_ref().map(|it| format!(" {it}"));
        (key + &node.unwrap_or_default()).replace('"', "\\\"")
    };
    let mut text = String::from(" digraph \"g\" {\n");
    for (at, action) in plan.actions.iter().enumerate() {
        let font = if action.kind == ActionKind::Pseudo {
            "orange"
        } else {
            "black"
        };
        let _ = writeln!(
            text,
            "\"{}\" [ style=bold color=\"green\" fontcolor=\"{font}\"]",
            name(at)
        );
        for input in &action.inputs {
            let _ = writeln!(
                text,
                "\"{}\" -> \"{}\" [ style = bold]",
                name(input.0 as usize),
                name(at)
            );
        }
    }
    let mut dashed = |unit, task: &str, node, color: &str| {
        let (unit, node) = (&view.catalog.unit(unit).name, view.node_name(node));
        let _ = writeln!(
            text,
            "\"{unit}_{task}_0 {node}\" [ style=dashed color=\"{color}\" fontcolor=\"black\"]"
        );
    };
    let mut is_unchanged = vec![detail == DotDetail::Everything; view.catalog.units.len()];
    for change in &decision.schedule.changes {
        is_unchanged[change.unit.index()] = false;
        let (task, end) = match change.verb {
            Verb::Stop => ("stop", change.from),
            Verb::Demote => ("demote", change.from),
            Verb::Promote | Verb::Repromote => ("promote", change.to),
            _ => ("start", change.to),
        };
        if let Some((node, _)) = end.filter(|_| change.blocked.is_some()) {
            dashed(change.unit, task, node, "red");
        }
    }
    for unit in view
        .catalog
        .unit_ids()
        .filter(|it| is_unchanged[it.index()])
    {
        view.observed
            .unit(unit)
            .node()
            .inspect(|node| dashed(unit, "start", *node, "blue"));
    }
    text + "}\n"
}

/// The line and the element that report an executed action.
pub(super) fn executed(action: &Action, at: usize) -> (String, Element) {
    let (node, resource) = (
        action.node.as_deref().unwrap_or_default(),
        action.resource.as_ref().map_or("", |it| it.id.as_str()),
    );
    match kind(action) {
        ("pseudo_event", _) => {
            let key = key(action, at);
            (
                format!("Pseudo action:   {key}"),
                Element::new("pseudo_action").with("task", key),
            )
        }
        ("crm_event", "stonith") => {
            let how = fencing_action(action);
            let element = Element::new("fencing_action")
                .with("target", node)
                .with("op", how);
            (format!("Fencing {node} ({how})"), element)
        }
        ("crm_event", task) => {
            let element = Element::new("cluster_action")
                .with("task", task)
                .with("node", node);
            match resource {
                "" => (format!("Cluster action:  {task} on {node}"), element),
                id => (
                    format!("Cluster action:  {task} for {id} on {node}"),
                    element.with("id", id),
                ),
            }
        }
        (_, task) => {
            let mut element = Element::new("rsc_action")
                .with("resource", resource)
                .with("op", task)
                .with("node", node);
            let mut task = task.to_owned();
            if action.interval_ms > 0 {
                element.set("interval", action.interval_ms.to_string());
                task += &format!("={}", action.interval_ms);
            }
            (
                format!("Resource action: {resource:<15} {task} on {node}"),
                element,
            )
        }
    }
}
