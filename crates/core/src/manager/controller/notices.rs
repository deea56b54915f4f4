//! Notifications: which owed ones have been delivered, what waits for them, and what they announce.

use std::collections::BTreeSet;

use quorate_scheduler::plan::{Action, ActionKind, Plan};

use super::graph::{order, without};
use super::related::{Related, Top};
use crate::base::ids::{NodeName, base};
use crate::base::seeded::{self, Bug};
use crate::manager::orders::{is_post_notification, meta_of, primitive_of};
use crate::manager::outbox::{Outbox, Purpose};
use crate::manager::runner::{Runner, Step};
use crate::manager::world::World;
use crate::state::OwedNotice;
use crate::state::apply::owed::is_awaited;
use crate::state::entry::Entry;

/// Whether the action tells an instance of it.
fn tells(action: &Action, notice: &OwedNotice) -> bool {
    if !is_post_notification(action)
        || meta_of(action, "notify_operation") != Some(notice.operation.as_str())
    {
        return false;
    }
    let list = |what: &str| {
        let name = format!("notify_{}_{what}", notice.operation);
        meta_of(action, &name).unwrap_or("").to_owned()
    };
    let (resources, nodes) = (list("resource"), list("uname"));
    resources
        .split_whitespace()
        .zip(nodes.split_whitespace())
        .any(|(resource, node)| base(resource) == base(&notice.resource) && node == notice.node.0)
}

/// Notices that this plan tells nobody of: there is nobody, here or away. Asked of the whole plan, that was made knowing of them: a part of it
/// that is carried out first tells nobody yet.
pub(super) fn unheard(plan: &Plan, world: &World<'_>) -> Vec<OwedNotice> {
    let is_unheard =
        |notice: &&OwedNotice| !plan.actions.iter().any(|action| tells(action, notice));
    world
        .state
        .owed
        .iter()
        .filter(is_unheard)
        .filter(|notice| !is_awaited(world.state, notice))
        .cloned()
        .collect()
}

/// Notices of which everybody has heard who is there; each once.
pub(super) fn delivered(
    runner: &Runner,
    proposed: &mut BTreeSet<OwedNotice>,
    world: &World<'_>,
    out: &mut Outbox,
) {
    proposed.retain(|notice| world.state.owed.contains(notice));
    let mut told: Vec<OwedNotice> = Vec::new();
    for notice in &world.state.owed {
        let telling = || runner.ids().filter(|id| tells(runner.action(*id), notice));
        let is_over = |id| matches!(runner.step(id), Step::Done | Step::Failed);
        if proposed.contains(notice) || !telling().all(is_over) {
            continue;
        }
        let nodes = telling().filter_map(|id| runner.action(id).node.as_deref());
        let mut now = notice.clone();
        now.heard.extend(nodes.map(NodeName::from));
        if now.heard != notice.heard {
            proposed.insert(notice.clone());
            told.push(now);
        }
    }
    if !told.is_empty() {
        out.propose(Purpose::Own, Entry::Notified(told));
    }
}

/// Whether the action reports an operation of an earlier transition.
fn is_owed(action: &Action) -> bool {
    action.kind == ActionKind::Notify && meta_of(action, "notify_owed").is_some()
}

/// An operation is complete when its notifications are. While some are owed, neither the clone nor a resource that is ordered
/// with it changes.
pub(super) fn after_owed(plan: &mut Plan, related: &Related<'_>) {
    let top_of = |action: &Action| related.top_of(primitive_of(action)?);
    let owed = plan.actions.iter().filter(|action| is_owed(action));
    let clones: BTreeSet<Top> = owed.filter_map(top_of).collect();
    let changes = |action: &Action| match action.kind {
        ActionKind::Start
        | ActionKind::Stop
        | ActionKind::Promote
        | ActionKind::Demote
        | ActionKind::MigrateTo => true,
        ActionKind::Notify => !is_owed(action),
        _ => false,
    };
    for clone in clones {
        let mut waiting = related.ordered_with(clone);
        if waiting.len() > 1 && seeded::has(Bug::OwedNotAwaited) {
            waiting = BTreeSet::from([clone]);
        }
        order(
            plan,
            |first| is_owed(first) && top_of(first) == Some(clone),
            |then| changes(then) && top_of(then).is_some_and(|top| waiting.contains(&top)),
        );
    }
}

/// Removes the starts and promotions that were taken out of a plan from its notification variables: an agent may wait for what is
/// announced. A notification that has nothing left to announce is dropped.
pub(super) fn announce_only_planned(plan: &mut Plan) {
    let mut gone = vec![false; plan.actions.len()];
    for (kind, operation) in [
        (ActionKind::Start, "start"),
        (ActionKind::Promote, "promote"),
    ] {
        let planned: BTreeSet<(String, String)> = (plan.actions.iter())
            .filter(|action| action.kind == kind)
            .filter_map(|action| Some((primitive_of(action)?.to_owned(), action.node.clone()?)))
            .collect();
        let names = ["resource", "uname"].map(|what| format!("notify_{operation}_{what}"));
        for (action, is_gone) in plan.actions.iter_mut().zip(&mut gone) {
            let [resources, nodes] = names.each_ref().map(|name| meta_of(action, name));
            let (Some(resources), Some(nodes), false) = (resources, nodes, is_owed(action)) else {
                continue;
            };
            let (resources, nodes): (Vec<&str>, Vec<&str>) = (resources.split_whitespace())
                .zip(nodes.split_whitespace())
                .filter(|(id, node)| planned.contains(&(base(id).to_owned(), (*node).to_owned())))
                .unzip();
            *is_gone |= nodes.is_empty()
                && action.kind == ActionKind::Notify
                && meta_of(action, "notify_operation") == Some(operation);
            // An empty list is one blank.
            let lists = [resources, nodes].map(|list| format!("{:1}", list.join(" ")));
            for (name, value) in &mut action.meta {
                if let Some(position) = names.iter().position(|list| list == name) {
                    value.clone_from(&lists[position]);
                }
            }
        }
    }
    without(plan, &gone);
}
