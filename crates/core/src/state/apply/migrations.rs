//! A live migration's target holds the resource from the intent on, and what it says ends that only when nothing can arrive any more.
//!
//! What a live migration brings runs on with what it was started with, whatever is configured by then. Only its source's history tells that,
//! and may be gone when it arrives: so its holder on the target keeps it from the intent on.

use std::collections::BTreeMap;

use super::results::undegraded;
use crate::api::event::{Digests, Outcome};
use crate::api::report::Report;
use crate::base::ids::NodeName;
use crate::base::seeded::{self, Bug};
use crate::state::entry::Intent;
use crate::state::marks::OF_NOBODY;
use crate::state::marks::transition_of;
use crate::state::marks::{MAY_ARRIVE, is_local};
use crate::state::{ClusterState, NodeStatus, OpRecord};

/// A node does one thing at a time with a resource, and begins no order that a later one has overtaken: with the result of `migrate_to`, or of
/// what a leader has ordered since, the migration is over.
pub(super) fn source_has_spoken(state: &mut ClusterState, node: &NodeName, report: &Report) {
    let Some(ordered) = ordered_in(&report.action).filter(|_| report.interval_ms == 0) else {
        return;
    };
    let applied = state.applied;
    let holders = state.holders.get_mut(&report.resource).into_iter();
    for target in holders.flat_map(BTreeMap::values_mut) {
        let is_after =
            || report.action == target.action || Some(ordered) > ordered_in(&target.action);
        if target.awaited_source(applied) == Some(node) && is_after() {
            (target.is_source_done, target.index) = (true, applied);
        }
    }
}

/// Term and transition of an action that a leader has ordered.
fn ordered_in(action: &str) -> Option<(u64, u64)> {
    let (term, _) = action.split_once('.')?;
    Some((term.parse().ok()?, transition_of(action)?))
}

/// Whether the resource may have arrived since this result of a target: it is looked for once more then.
pub(super) fn is_too_early(state: &ClusterState, node: &NodeName, report: &Report) -> bool {
    let holder = state.holder(node, &report.resource);
    if holder.is_none_or(|holder| holder.source.is_none()) {
        return false;
    }
    if is_local(&report.action) {
        // Who was cut off did not know whether the migration was over.
        return !seeded::has(Bug::ArrivalForgotten);
    }
    let is_found = report.operation == "monitor" && is_well(report);
    !is_found && (was_early(report) || state.sender(node, &report.resource).is_some())
}

/// It was ordered while a migration could bring the resource yet.
fn was_early(report: &Report) -> bool {
    report.migration.iter().any(|(name, _)| name == MAY_ARRIVE)
}

/// What other nodes have done of a migration with this one came before this result. The scheduler tells that by the nodes' wall clocks: a failure
/// by one that was ahead would count as the last word until that time has come, and each start would be stopped again as a second copy.
pub(super) fn are_earlier(state: &mut ClusterState, node: &NodeName, report: &Report) {
    if report.operation.starts_with("migrate_") {
        state.migrated_wall_ms = state.migrated_wall_ms.max(Some(report.wall_ms));
    }
    let is_compared = match report.operation.as_str() {
        "start" | "stop" | "migrate_to" | "migrate_from" => true,
        "monitor" => report.interval_ms == 0 && report.result.outcome == Outcome::Exited(7),
        _ => false,
    };
    if !is_compared || is_local(&report.action) || was_early(report) {
        return;
    }
    // It counts whole seconds.
    let latest_ms = report.wall_ms.saturating_sub(1_000);
    // Or each result would cost a walk through all nodes.
    if state.migrated_wall_ms <= Some(latest_ms) {
        return;
    }
    let is_too_late = |known: &OpRecord| {
        known.operation.starts_with("migrate_")
            && known.changed_wall_ms > latest_ms
            && known.migration.iter().any(|(_, end)| *end == node.0)
    };
    let has_one = |status: &NodeStatus| {
        let record = status.resources.get(&report.resource);
        record.is_some_and(|record| record.operations.values().any(|it| is_too_late(it)))
    };
    let others = state.nodes.iter_mut().filter(|(name, _)| *name != node);
    for (_, status) in others.filter(|(_, status)| has_one(status)) {
        let record = status.resources.get_mut(&report.resource).into_iter();
        let known = record.flat_map(|record| record.operations.values_mut());
        for known in known.filter(|it| is_too_late(it)) {
            known.changed_wall_ms = latest_ms;
        }
    }
}

fn is_well(report: &Report) -> bool {
    matches!(report.result.outcome, Outcome::Exited(rc) if undegraded(rc) == 0)
}

/// Whether it is to be started where a live migration may have brought it, and nobody has looked since. The start would find it running, and
/// the history would have the start's parameters for those that it runs with.
pub(super) fn may_have_arrived(state: &ClusterState, intent: &Intent) -> bool {
    let holder = state.holder(&intent.node, &intent.resource);
    intent.source.is_none() && holder.is_some_and(|holder| holder.source.is_some())
}

/// The source ends its monitors when it is told to send the resource away. If that stays after all they have to be ordered anew.
pub(super) fn monitors_end(state: &mut ClusterState, intent: &Intent) {
    let source = intent.source.as_ref();
    let status = source.and_then(|source| state.nodes.get_mut(source));
    if let Some(record) = status.and_then(|status| status.resources.get_mut(&intent.resource)) {
        let failure = format!("{}_last_failure_0", intent.resource);
        let operations = &mut record.operations;
        operations.retain(|key, known| known.interval_ms == 0 || *key == failure);
    }
}

/// The digests of what an intent is about to bring.
pub(super) fn brings(state: &ClusterState, intent: &Intent) -> Option<Box<Digests>> {
    let source = intent.source.as_ref()?;
    // The intent to take it up follows the one to send it away.
    let earlier = || kept(state, &intent.node, &intent.resource);
    let digests = started_with(state, source, &intent.resource).or_else(earlier);
    digests.cloned().map(Box::new)
}

fn started_with<'s>(state: &'s ClusterState, node: &NodeName, id: &str) -> Option<&'s Digests> {
    let known = state.record(node, id)?;
    // A probe that has found it stands for its start.
    let begun = known.operations.values().filter(|known| {
        let is_probe = known.operation == "monitor" && known.interval_ms == 0;
        let has_begun = matches!(known.operation.as_str(), "start" | "migrate_from");
        undegraded(known.rc) == 0 && known.status == 0 && (is_probe || has_begun)
    });
    begun.max_by_key(|known| known.call_id)?.digests.as_ref()
}

fn kept<'s>(state: &'s ClusterState, node: &NodeName, id: &str) -> Option<&'s Digests> {
    state.holder(node, id)?.brought.as_deref()
}

/// A result that stands for its start says what it has brought, not what the agent was called with; until a reload has worked.
pub(super) fn correct(state: &mut ClusterState, node: &NodeName, report: &mut Report) {
    let nodes = state
        .holders
        .get_mut(&report.resource)
        .filter(|_| is_well(report));
    let Some(holder) = nodes.and_then(|nodes| nodes.get_mut(node)) else {
        return;
    };
    // A reload has failed since.
    let digests = report.result.digests.as_ref();
    let is_doubted = digests.is_some_and(|digests| digests.all == OF_NOBODY);
    match (report.operation.as_str(), report.interval_ms) {
        ("reload" | "reload-agent", _) => holder.brought = None,
        ("migrate_from" | "monitor", 0) if !is_doubted => {
            if let Some(brought) = holder.brought.as_deref()
                && report.result.digests.as_ref() != Some(brought)
                && !seeded::has(Bug::BroughtForgotten)
            {
                report.result.digests = Some(brought.clone());
            }
        }
        _ => {}
    }
}
