//! Which owed notifications have been delivered.

use std::collections::BTreeSet;

use quorate_policy::plan::{Action, ActionKind, Plan};

use crate::apply::owed::is_awaited;
use crate::entry::Entry;
use crate::ids::{NodeName, base};
use crate::orders::meta_of;
use crate::outbox::{Outbox, Purpose};
use crate::runner::{Runner, Step};
use crate::state::OwedNotice;
use crate::world::World;

/// Whether the action tells an instance of it.
fn tells(action: &Action, notice: &OwedNotice) -> bool {
    if action.kind != ActionKind::Notify
        || meta_of(action, "notify_type") != Some("post")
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
