//! The transition summary: one line for each fencing and each change of a resource.

use quorate_model::xml::Element;

use super::outline::Item;
use super::view::View;
use crate::decision::Decision;
use crate::observe::Unclean;
use crate::resolve::{NoQuorum, NodeId, Role};
use crate::sequence::{Cause, Change, Claim, Phase, Relation, Verb, Work};

/// A fencing or unfencing.
struct Fencing<'a> {
    /// The node, and its container if it is a guest.
    target: String,
    action: &'a str,
    reason: String,
}

fn fencings<'a>(decision: &'a Decision<'_>) -> Vec<Fencing<'a>> {
    let view = View::of(&decision.situation);
    let steps = decision.schedule.steps.iter().rev();
    let fencings = steps.filter_map(|step| {
        let (node, action, reason) = match step.work {
            Work::Fence(node) => (
                node,
                view.catalog.cluster.fencing_action.as_str(),
                why_fenced(view, node),
            ),
            Work::GuestFenced(node) => {
                let container = view.catalog.node(node).container;
                let returns = container.is_some_and(|it| decision.desired.unit(it).node.is_some());
                (
                    node,
                    if returns { "reboot" } else { "off" },
                    "guest is unclean".to_owned(),
                )
            }
            Work::Unfence(node) => (node, "on", why_unfenced(step.cause).to_owned()),
            _ => return None,
        };
        let container = view
            .catalog
            .node(node)
            .container
            .map(|it| format!(" (resource: {})", view.catalog.unit(it).name));
        let target = format!("{}{}", view.node_name(node), container.unwrap_or_default());
        Some(Fencing {
            target,
            action,
            reason,
        })
    });
    fencings.collect()
}

fn why_fenced(view: View<'_>, node: NodeId) -> String {
    let name = |unit| &view.catalog.unit(unit).name;
    let text = match view.observed.node(node).unclean {
        Some(Unclean::Failed(unit)) => return format!("{} failed there", name(unit)),
        Some(Unclean::StillActive(unit)) => {
            return format!("{} is thought to be active there", name(unit));
        }
        Some(Unclean::NoState) => "node is unclean",
        Some(Unclean::NeverSeen) => "peer has not been seen by the cluster",
        Some(Unclean::Lost) => "peer is no longer part of the cluster",
        Some(Unclean::DaemonLost) => "peer process is no longer available",
        Some(Unclean::Refused) => "peer failed Pacemaker membership criteria",
        Some(Unclean::PendingTooLong) => "peer pending timed out on joining the process group",
        Some(Unclean::Requested) => "fencing was requested",
        Some(Unclean::NoQuorum) => "cluster does not have quorum",
        Some(Unclean::TicketLost(_)) => "deadman ticket was lost",
        Some(Unclean::ConnectionFailed) => "remote connection is unrecoverable",
        Some(Unclean::GuestFailed) => "guest is unclean",
        None => "resources are active but connection is unrecoverable",
    };
    text.to_owned()
}

fn why_unfenced(cause: Cause) -> &'static str {
    match cause {
        Cause::ParametersChanged => "Device parameters changed",
        Cause::AgentChanged => "Device definition changed",
        _ => "node has not been unfenced",
    }
}

fn verb(change: &Change) -> &'static str {
    match change.verb {
        Verb::Start => "Start",
        Verb::Stop => "Stop",
        Verb::Move => "Move",
        Verb::Migrate => "Migrate",
        Verb::Restart => "Restart",
        Verb::Recover => "Recover",
        Verb::Reload => "Reload",
        Verb::Promote => "Promote",
        Verb::Demote => "Demote",
        Verb::Repromote => "Re-promote",
    }
}

/// What stands in parentheses. Roles are named only for promotable resources, and what does not change is named once.
fn route(view: View<'_>, change: &Change) -> String {
    let name = |node| view.node_name(node);
    let has_roles = [change.from, change.to]
        .iter()
        .flatten()
        .any(|it| it.1 > Role::Started);
    match (change.from, change.to) {
        (Some((from, _)), Some((to, _))) if !has_roles && from != to => {
            format!("{} -> {}", name(from), name(to))
        }
        (Some((node, _)), _) | (_, Some((node, _))) if !has_roles => name(node).to_owned(),
        (None, Some((node, Role::Promoted))) => format!("Stopped -> Promoted {}", name(node)),
        (None, Some((node, _))) => name(node).to_owned(),
        (Some((node, role)), None) => format!("{} {}", role.name(), name(node)),
        (Some((from, old)), Some((to, new))) => match (from == to, old == new) {
            (true, true) => format!("{} {}", old.name(), name(to)),
            (true, false) => format!("{} -> {} {}", old.name(), new.name(), name(to)),
            (false, true) => format!("{} -> {} {}", name(from), name(to), old.name()),
            (false, false) => format!(
                "{} {} -> {} {}",
                old.name(),
                name(from),
                new.name(),
                name(to)
            ),
        },
        (None, None) => String::new(),
    }
}

/// What follows `due to`.
fn reason(decision: &Decision<'_>, change: &Change) -> Option<String> {
    let catalog = &decision.situation.catalog;
    let text = match change
        .blocked
        .filter(|_| change.verb != Verb::Stop)
        .unwrap_or(change.cause)
    {
        Cause::Follows(fact, relation) => {
            let fact = decision.schedule.facts.get(fact.0 as usize)?;
            let scope = catalog.scope(fact.scope);
            let task = match (scope.unit(), fact.phase) {
                (None, Phase::Start) => "running",
                (None, Phase::Stop) => "stopped",
                (None, Phase::Promote) => "promoted",
                (None, Phase::Demote) => "demoted",
                (Some(_), phase) => phase.name(),
            };
            return Some(match (relation, fact.claim) {
                (Relation::Colocation(_), _) => format!("colocation with {}", scope.name),
                (_, Claim::Blocked | Claim::Unmet) => format!("unrunnable {} {task}", scope.name),
                (_, _) if change.blocked.is_some() => format!("unrunnable {} {task}", scope.name),
                (_, Claim::Cold) => format!("unmigrateable {} {task}", scope.name),
                _ => format!("required {} {task}", scope.name),
            });
        }
        Cause::Unreachable(_) if change.verb == Verb::Start => {
            let probed = decision.situation.observed.owner(change.unit);
            return Some(format!("unrunnable {} monitor", catalog.unit(probed).name));
        }
        Cause::NoQuorum
            if catalog.cluster.no_quorum == NoQuorum::Freeze && change.verb != Verb::Stop =>
        {
            "quorum freeze"
        }
        Cause::NoQuorum => "no quorum",
        Cause::ParametersChanged | Cause::AgentChanged if change.verb != Verb::Reload => {
            "resource definition change"
        }
        Cause::Requested => "requested restart",
        Cause::Unfencing(_) => "required stonith",
        _ if change.verb == Verb::Stop => "node availability",
        _ => return None,
    };
    Some(text.to_owned())
}

pub(super) fn text(decision: &Decision<'_>) -> Item {
    let view = View::of(&decision.situation);
    let fencings = fencings(decision).into_iter().map(|it| {
        Item::line(format!(
            "Fence ({}) {} '{}'",
            it.action, it.target, it.reason
        ))
    });
    let changes = &decision.schedule.changes;
    let name = |change: &Change| &view.catalog.unit(change.unit).name;
    let routes: Vec<String> = changes.iter().map(|it| route(view, it)).collect();
    let name_width = changes
        .iter()
        .map(|it| name(it).len() + 4)
        .max()
        .unwrap_or(0);
    let route_width = routes.iter().map(String::len).max().unwrap_or(0).max(5);
    let changes = changes.iter().zip(&routes).map(|(change, route)| {
        let remark = match (reason(decision, change), change.blocked) {
            (Some(reason), Some(_)) => format!("  due to {reason} (blocked)"),
            (Some(reason), None) => format!("  due to {reason}"),
            (None, Some(_)) => "  blocked".to_owned(),
            (None, None) => String::new(),
        };
        let (verb, name) = (verb(change), name(change).as_str());
        Item::line(format!(
            "{verb:<10} {name:<name_width$} ( {route:>route_width$} ){remark}"
        ))
    });
    Item::list("Transition Summary", fencings.chain(changes).collect())
}

pub(super) fn xml(decision: &Decision<'_>) -> Element {
    let view = View::of(&decision.situation);
    let fencings = fencings(decision).into_iter().map(|it| {
        let task = format!("Fence ({})", it.action);
        let element = Element::new("node_action").with("task", task);
        element.with("node", it.target).with("reason", it.reason)
    });
    let changes = decision.schedule.changes.iter().map(|change| {
        let mut element = Element::new("rsc_action")
            .with("action", verb(change).to_lowercase())
            .with("resource", view.catalog.unit(change.unit).name.as_str());
        let ends = [change.from, change.to];
        let has_roles = ends.iter().flatten().any(|it| it.1 > Role::Started);
        let old = change.from.map_or(Role::Stopped, |it| it.1);
        let new = change.to.map(|it| it.1).filter(|it| *it != old);
        let names_roles = has_roles && (change.from.is_some() || new == Some(Role::Promoted));
        if names_roles {
            element.set("role", old.name());
            new.inspect(|it| element.set("next-role", it.name()));
        }
        match ends.map(|it| it.map(|it| view.node_name(it.0))) {
            [Some(from), Some(to)] if from != to => {
                element = element.with("source", from).with("dest", to);
            }
            [None, Some(node)] if names_roles => element.set("dest", node),
            [Some(node), Some(_)] if names_roles || change.verb == Verb::Reload => {
                element.set("source", node);
            }
            [Some(node), _] | [_, Some(node)] => element.set("node", node),
            [None, None] => {}
        }
        if let Some(reason) = reason(decision, change) {
            element.set("reason", reason);
        }
        change.blocked.inspect(|_| element.set("blocked", "true"));
        element
    });
    Element::new("actions").containing(fencings.chain(changes))
}
