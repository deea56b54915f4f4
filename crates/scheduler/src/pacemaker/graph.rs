//! The actions of a plan: as a transition graph in XML, for Graphviz, and as the list of what was executed.

use std::borrow::Cow;
use std::fmt::Write;

use quorate_model::xml::{Element, Writer};

use super::DotDetail;
use super::view::View;
use crate::decision::Decision;
use crate::plan::{Action, ActionKind, Plan};
use crate::play::{operation_of, variable};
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
fn key(action: &Action, at: usize) -> Cow<'_, str> {
    match action.key.as_str() {
        "barrier" => format!("barrier_{at}").into(),
        key => key.into(),
    }
}

/// Writes the element by which others refer to an action. `fill` adds its children.
fn reference(
    out: &mut Writer,
    view: View<'_>,
    (at, action): (usize, &Action),
    fill: impl FnOnce(&mut Writer),
) {
    let (name, operation) = kind(action);
    out.element(name, |out| {
        out.number("id", at + 1);
        out.attribute("operation", operation);
        out.attribute("operation_key", &key(action, at));
        if let Some(node) = &action.node {
            let known = view.catalog.node_named(node);
            let id = known.map(|it| view.catalog.node(it).id.as_str());
            out.attribute("on_node", node);
            out.attribute("on_node_uuid", id.unwrap_or(node));
        }
        if let Some(router) = &action.router
            && action.router != action.node
        {
            out.attribute("router_node", router);
        }
        fill(out);
    });
}

/// The nodes that an action is expected to take down. Fencing takes the guests of a node with it.
fn downed(view: View<'_>, action: &Action) -> Vec<NodeId> {
    let node = || view.catalog.node_named(action.node.as_deref()?);
    match action.kind {
        ActionKind::Fence => {
            let node = node();
            let guests = view
                .catalog
                .node_ids()
                .filter(|it| node.is_some() && view.observed.node(*it).host == node);
            node.into_iter().chain(guests).collect()
        }
        ActionKind::Shutdown => Vec::from_iter(node()),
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

/// Writes the children of an action's element.
fn details(out: &mut Writer, view: View<'_>, action: &Action) {
    if let Some(resource) = &action.resource {
        out.element("primitive", |out| {
            out.attribute("id", &resource.instance);
            if resource.id != resource.instance {
                out.attribute("long-id", &resource.id);
            }
            out.attribute("class", &resource.class);
            if let Some(provider) = &resource.provider {
                out.attribute("provider", provider);
            }
            out.attribute("type", &resource.agent);
        });
    }
    out.element("attributes", |out| environment(out, action));
    let downed = downed(view, action);
    if !downed.is_empty() {
        out.element("downed", |out| {
            for node in downed {
                out.element("node", |out| {
                    out.attribute("id", &view.catalog.node(node).id);
                });
            }
        });
    }
}

/// Writes an action's variables and parameters: as attributes, or as `param` elements if their names do not allow that.
fn environment(out: &mut Writer, action: &Action) {
    const META: &str = "CRM_meta_";
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'-' | b'.');
    let mut elements = Vec::new();
    for (name, value) in &action.meta {
        if !name.bytes().all(is_allowed) {
            elements.push((format!("{META}{name}"), value));
            continue;
        }
        // A parameter of the same name replaces the variable.
        let mut parameters = action.parameters.iter();
        let parameter = parameters.find(|it| it.0.strip_prefix(META) == Some(name));
        out.prefixed_attribute(META, name, parameter.map_or(value, |it| &it.1));
    }
    for (name, value) in &action.parameters {
        let begins_well = name.starts_with(|c: char| c.is_ascii_alphabetic() || c == '_');
        if !begins_well || !name.bytes().all(is_allowed) {
            elements.push((name.clone(), value));
        } else if (name.strip_prefix(META)).is_none_or(|it| variable(action, it).is_none()) {
            out.attribute(name, value);
        }
    }
    for (name, value) in elements {
        out.element("param", |out| {
            out.attribute("name", &name);
            out.attribute("value", value);
        });
    }
}

fn synapse(out: &mut Writer, view: View<'_>, plan: &Plan, at: usize) {
    let action = &plan.actions[at];
    out.number("id", at);
    if action.priority > 0 {
        out.number("priority", action.priority);
    }
    out.element("action_set", |out| {
        reference(out, view, (at, action), |out| details(out, view, action));
    });
    out.element("inputs", |out| {
        for at in action.inputs.iter().map(|it| it.0 as usize) {
            let input = (at, &plan.actions[at]);
            out.element("trigger", |out| reference(out, view, input, |_| {}));
        }
    });
}

pub(super) fn xml(view: View<'_>, plan: &Plan) -> String {
    let cluster = &view.catalog.cluster;
    let time = |name| cluster.get(name).unwrap_or("60s");
    let start_offset = match cluster.start_failure_is_fatal {
        true => "INFINITY",
        false => "1",
    };
    let mut out = Writer::default();
    out.element("transition_graph", |out| {
        out.attribute("cluster-delay", time("cluster-delay"));
        out.attribute("fencing-timeout", time("stonith-timeout"));
        out.attribute("failed-stop-offset", "INFINITY");
        out.attribute("failed-start-offset", start_offset);
        out.attribute("transition_id", "1");
        for name in ["batch-limit", "migration-limit"] {
            let limit = cluster.get(name).filter(|it| crate::score::parse(it) > 0);
            limit.inspect(|it| out.attribute(name, it));
        }
        for at in 0..plan.actions.len() {
            out.element("synapse", |out| synapse(out, view, plan, at));
        }
    });
    out.finish()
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
            _ => key(action, at).into_owned(),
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
