//! Protocol level 1 only, which has no promises: the leader works out what a lost node does from the last entry that the node had applied.
//!
//! Nodes of the first release apply the same log, so nothing here may change. From level 2 on, these fields are neither written nor read.

use std::collections::BTreeSet;

use quorate_model::cib::{Configuration, Constraint};

use super::losses::{Conduct, has_device, has_ended};
use crate::base::ids::{LogIndex, NodeName, base};
use crate::state::{ClusterState, DETECTIONS_MAX, EarlierDetection, MANAGED_SINCE_MAX, NodeStatus};
use crate::state::{document, facts};

/// The level is lowered to 1 by the entry being applied. Nothing is known of what a node had heard before it.
pub(super) fn begin(state: &mut ClusterState) {
    let index = state.applied;
    (state.rested_at, state.stops_since) = (index, index);
    for status in state.nodes.values_mut() {
        (status.undeviced_at, status.shortened_at) = (index, index);
        status.promised = None;
    }
}

/// What a node does that is lost now, if it has said that it had `applied` the log so far.
pub(super) fn conduct(
    state: &ClusterState,
    node: &NodeName,
    status: &NodeStatus,
    applied: Option<LogIndex>,
) -> Conduct {
    let entry = heard(status, applied);
    let heard = Some(entry);
    Conduct {
        unmanaged: left_alone(state, node, heard),
        kept: (state.held_by(node).map(str::to_owned))
            .filter(|_| is_planned_otherwise(state, node, heard))
            .collect(),
        // What it stops while it counts on being fenced is up to `no-quorum-policy`, `requires`, and much else.
        stops: !facts::is_fencing_enabled(state) && entry >= state.stops_since,
        resets: !has_device(state, node) && entry >= status.undeviced_at,
        detection_ms: detection_ms(state, node, heard),
        heard: entry,
    }
}

/// Notes what a node had `heard` that is lost now.
pub(super) fn lost(status: &mut NodeStatus, heard: LogIndex) {
    status.heard_when_lost = heard;
    if heard >= status.shortened_at {
        status.stops_longer_ms = 0;
    }
}

/// Notes that the entry being applied ends a maintenance.
pub(super) fn maintenance_ended(state: &mut ClusterState) {
    if !state.has_promises() {
        state.rested_at = state.applied;
    }
}

/// Notes what ended with the configuration before: whoever is cut off just now goes by it still.
pub(super) fn ended(
    state: &mut ClusterState,
    index: LogIndex,
    before: &Configuration,
    was_fenced: bool,
) {
    if state.has_promises() {
        return;
    }
    // Where nothing runs yet, nobody goes on with anything: most clusters without fencing begin so.
    if was_fenced && !state.holders.is_empty() && !facts::is_fencing_enabled(state) {
        state.stops_since = index;
    }
    let detection = detection(before, index);
    if detection != self::detection(&state.configuration, index) {
        detection_ended(state, detection);
    }
    rests_end(state, index, before);
    if !facts::is_fencing_enabled(state) {
        let keeps_orphans = document::option(before, "stop-removed-resources")
            .is_some_and(|value| !document::is_true(value));
        let is_revoked = |id| !state.tickets.get(id).is_some_and(|it| it.granted);
        let had_reason =
            keeps_orphans || may_rest_by_rule(before) || freezing(before).any(is_revoked);
        let nodes = state.nodes.values_mut();
        for status in nodes.filter(|status| had_reason || has_failure(status)) {
            status.unblocked_at = index;
        }
    }
}

/// Notes that a ticket is granted: what its loss has frozen stays so on a node that does not hear of it.
pub(super) fn granted(state: &mut ClusterState, index: LogIndex, ticket: &str) {
    if !state.has_promises() && freezing(&state.configuration).any(|id| id == ticket) {
        for status in state.nodes.values_mut() {
            status.unblocked_at = index;
        }
    }
}

/// The tickets without which something is neither stopped nor looked after.
fn freezing(configuration: &Configuration) -> impl Iterator<Item = &str> {
    let constraints = configuration.constraints.iter();
    constraints.filter_map(|constraint| match constraint {
        Constraint::Ticket(needs) if needs.loss_policy.as_deref() == Some("freeze") => {
            Some(needs.ticket.as_str())
        }
        _ => None,
    })
}

/// Notes a cleanup: a failure that has blocked something goes on doing so on a node that does not hear of it.
pub(super) fn cleaned(state: &mut ClusterState, index: LogIndex, node: &NodeName) {
    if state.has_promises() {
        return;
    }
    if state.node(node).is_some_and(has_ended) {
        history_ends(state, node);
    }
    let status = state.nodes.get_mut(node);
    if let Some(status) = status.filter(|status| has_failure(status)) {
        status.unblocked_at = index;
    }
}

/// Notes that the history of a node whose life had ended is about to be forgotten, which is a cleanup of what it has kept. Its fail counts
/// went with that life, so only the history tells.
pub(super) fn history_ends(state: &mut ClusterState, node: &NodeName) {
    if state.has_promises() {
        return;
    }
    let has_failed = |id: &str| {
        let record = state.record(node, id);
        record.is_some_and(|it| it.operations.contains_key(&format!("{id}_last_failure_0")))
    };
    let (may_be_blocked, applied) = (state.held_by(node).any(has_failed), state.applied);
    if let Some(status) = state.nodes.get_mut(node).filter(|_| may_be_blocked) {
        status.unblocked_at = applied;
    }
}

fn has_failure(status: &NodeStatus) -> bool {
    let mut names = status.transient.keys();
    names.any(|name| super::is_failure_attribute(name))
}

/// Whether a rule has a say in what is left alone.
fn may_rest_by_rule(configuration: &Configuration) -> bool {
    let sets = crate::state::view::ruled_meta_sets(configuration)
        .into_iter()
        .chain(configuration.nodes.iter().flat_map(|node| &node.sets))
        .chain(&configuration.resource_defaults)
        .chain(&configuration.options);
    let mut pairs = sets
        .filter(|set| set.rule.is_some())
        .flat_map(|set| &set.pairs);
    pairs.any(|pair| {
        let name = pair.name.as_str();
        pair.id_ref.is_some() || matches!(name, "is-managed" | "maintenance" | "maintenance-mode")
    })
}

/// Whether the plan that the leader has made for a lost node may stop more than the node's own does (`cut_off.rs`).
fn is_planned_otherwise(state: &ClusterState, node: &NodeName, heard: Option<LogIndex>) -> bool {
    let is_unheard = |status: &NodeStatus| heard < Some(status.unblocked_at);
    !facts::is_fencing_enabled(state) && state.node(node).is_some_and(is_unheard)
}

/// The last entry that may have ended a maintenance, or anything else by which a node spares a resource.
pub(crate) fn last_said(state: &ClusterState, node: &NodeName) -> LogIndex {
    let changed = state.changes.back().map(|change| change.index);
    let own = state
        .node(node)
        .map(|own| own.unblocked_at.max(own.back_at));
    state.rested_at.max(changed.max(own).unwrap_or_default())
}

/// Notes that a node is taken back in the boot in which it was given up (`node/unheard.rs`).
pub(super) fn taken_back(state: &mut ClusterState, node: &NodeName) {
    if state.has_promises() {
        return;
    }
    let (said, applied) = (last_said(state, node), state.applied);
    let status = state.nodes.get_mut(node);
    if let Some(status) = status.filter(|status| status.heard_when_lost < said) {
        status.back_at = applied;
    }
}

/// The last entry that a node which is lost surely goes by, if it has said that it had `applied` the log so far.
fn heard(status: &NodeStatus, applied: Option<LogIndex>) -> LogIndex {
    // Where nobody knows, it had heard of what was in force when it booted.
    let applied = applied.unwrap_or(status.booted_at);
    match applied < status.back_at {
        true => applied.min(status.heard_when_lost.max(status.booted_at)),
        false => applied,
    }
}

/// The detection time of a configuration that this entry ends.
fn detection(configuration: &Configuration, ended_at: LogIndex) -> EarlierDetection {
    let configured = document::option(configuration, "detection-time");
    let configured_ms = configured.and_then(document::milliseconds);
    EarlierDetection {
        ended_at,
        configured_ms: configured_ms.unwrap_or(0),
        is_own: configured_ms.is_none(),
    }
}

fn detection_ended(state: &mut ClusterState, earlier: EarlierDetection) {
    state.detections.push_back(earlier);
    if state.detections.len() > DETECTIONS_MAX
        && let Some(oldest) = state.detections.pop_front()
        && let Some(next) = state.detections.front_mut()
    {
        next.configured_ms = next.configured_ms.max(oldest.configured_ms);
        next.is_own |= oldest.is_own;
    }
}

/// What is managed again that was left alone, on a node or by its own settings.
fn rests_end(state: &mut ClusterState, index: LogIndex, before: &Configuration) {
    let rested = facts::resting_nodes(before);
    if !rested.is_subset(&facts::resting_nodes(&state.configuration)) {
        state.rested_at = index;
    }
    let mut managed = facts::left_alone(before);
    if managed.is_empty() {
        return;
    }
    let rest = facts::left_alone(&state.configuration);
    managed.retain(|id| !rest.contains(id));
    let managed = managed.into_iter().map(|id| (id.to_owned(), index));
    state.managed_since.extend(managed);
    if state.managed_since.len() > MANAGED_SINCE_MAX {
        state.managed_since.clear();
        state.rested_at = index;
    }
}

/// The greatest detection time that a node may go by that has heard of the log up to this entry, milliseconds; 0: that is not known.
fn detection_ms(state: &ClusterState, node: &NodeName, heard: Option<LogIndex>) -> u64 {
    let known = state.node(node);
    let own_ms = known.map_or(0, |status| status.own_detection_ms);
    let in_force = |earlier: &EarlierDetection| match earlier.is_own {
        true => earlier.configured_ms.max(own_ms),
        false => earlier.configured_ms,
    };
    let present = detection(&state.configuration, state.applied);
    let earlier = state.detections.iter();
    let unheard = earlier.filter(|earlier| heard < Some(earlier.ended_at));
    let greatest = unheard.chain([&present]).map(in_force).max();
    greatest
        .unwrap_or(0)
        .min(crate::base::bounds::DETECTION_MS_MAX)
}

/// What a node leaves running that is lost.
fn left_alone(state: &ClusterState, node: &NodeName, heard: Option<LogIndex>) -> BTreeSet<String> {
    let is_unheard = |entry: LogIndex| heard.is_some_and(|heard| heard < entry);
    // What it holds although its life had ended, it was leaving alone then.
    let rests_still = state.node(node).is_some_and(has_ended) || is_unheard(state.rested_at);
    let is_left_alone = |id: &&str| {
        let managed_since = state.managed_since.get(base(id));
        rests_still
            || managed_since.is_some_and(|entry| is_unheard(*entry))
            || facts::is_left_alone(state, node, id)
    };
    let left = state.held_by(node).filter(is_left_alone);
    left.map(str::to_owned).collect()
}

/// Nodes that have both a watchdog and a fence device. They keep feeding the watchdog after their lease has ended.
pub(super) fn guarded(state: &ClusterState) -> Vec<NodeName> {
    if state.has_promises() {
        return Vec::new();
    }
    let is_guarded =
        |name: &&NodeName| state.nodes[*name].watchdog_ms.is_some() && has_device(state, name);
    state.nodes.keys().filter(is_guarded).cloned().collect()
}

/// Notes which of the nodes that were `guarded` have lost their last device with this entry.
pub(super) fn note_undeviced(state: &mut ClusterState, index: LogIndex, guarded: &[NodeName]) {
    for name in guarded {
        if !has_device(state, name)
            && let Some(status) = state.nodes.get_mut(name)
        {
            status.undeviced_at = index;
        }
    }
}
