//! Notifications that are owed: what happened to an instance of a clone with `notify`, until the others were told.
//!
//! A transition that ends early, a fencing ahead of one, a new leader: none of them may swallow a notification, since
//! agents act on it (RabbitMQ's drops the broker of a fenced node, without which its mirrored queues stay blocked).

use std::collections::BTreeSet;

use crate::api::report::Report;
use crate::base::ids::{NodeName, base};
use crate::state::document;
use crate::state::view::{all_defaults, meta_sets};
use crate::state::{ClusterState, OwedNotice};

use super::rc_and_status;

/// More than a cluster can have instances: a bound.
const OWED_MAX: usize = 1_000;

/// An operation ended well.
pub(super) fn happened(state: &mut ClusterState, node: &NodeName, report: &Report) {
    let is_told_of = ["demote", "stop", "start", "promote"].contains(&report.operation.as_str());
    let ended = rc_and_status(report.result.outcome);
    let resource = &report.resource;
    if is_told_of && ended == (report.expected_rc, 0) && is_wanted(state, node, resource) {
        owe(state, &report.operation, resource, node);
    }
}

/// Whether others may want to hear what an instance does. Of a deleted clone nothing says that any more, and it may be configured again
/// before its other instances have stopped. Such a guess leaves room for those who are known to want it, unless it makes older news void.
fn is_wanted(state: &ClusterState, node: &NodeName, instance: &str) -> bool {
    let id = base(instance);
    let mut instances = state.holders.iter().filter(|(other, _)| base(other) == id);
    let is_its = |owed: &OwedNotice| owed.resource == instance && owed.node == *node;
    notifies(state, instance)
        || !is_configured(state, instance)
            && (state.owed.len() < OWED_MAX / 2 || state.owed.iter().any(is_its))
            && instances.any(|(_, nodes)| nodes.keys().any(|other| other != node))
}

fn is_configured(state: &ClusterState, instance: &str) -> bool {
    let mut primitives = state.configuration.primitives();
    primitives.any(|own| own.id == base(instance))
}

/// A node's life ended with whatever it ran, but for what is `kept`.
pub(super) fn ended(state: &mut ClusterState, node: &NodeName, kept: &BTreeSet<String>) {
    let held: Vec<String> = state
        .held_by(node)
        .filter(|resource| !kept.contains(*resource))
        .map(ToString::to_string)
        .collect();
    for resource in held {
        if is_wanted(state, node, &resource) {
            owe(state, "stop", &resource, node);
        }
    }
}

fn owe(state: &mut ClusterState, operation: &str, resource: &str, node: &NodeName) {
    // What an instance does now makes news of its opposite old.
    let opposite = match operation {
        "start" => "stop",
        "stop" => "start",
        "promote" => "demote",
        _ => "promote",
    };
    state.owed.retain(|owed| {
        let is_same = owed.resource == resource && owed.node == *node;
        // What was heard of the same operation before was another one.
        let is_old = [opposite, operation].contains(&owed.operation.as_str());
        !is_same || !is_old && operation != "stop"
    });
    if state.owed.len() < OWED_MAX {
        state.owed.insert(OwedNotice {
            operation: operation.to_owned(),
            resource: resource.to_owned(),
            node: node.clone(),
            heard: BTreeSet::new(),
        });
    }
}

/// All who could be told were told. Whoever is lost and comes back without having been fenced still has to hear of it.
pub(super) fn heard(state: &mut ClusterState, notice: OwedNotice) {
    let is_same = |owed: &OwedNotice| {
        (&owed.operation, &owed.resource, &owed.node)
            == (&notice.operation, &notice.resource, &notice.node)
    };
    let known = state.owed.len();
    state.owed.retain(|owed| !is_same(owed));
    if state.owed.len() < known && is_awaited(state, &notice) {
        state.owed.insert(notice);
    }
}

/// Whether a node runs an instance that has not heard of it: it is away, or was when the others were told.
pub(crate) fn is_awaited(state: &ClusterState, notice: &OwedNotice) -> bool {
    // Nobody would ever tell it, until `notify` is set and it is no news any more.
    if is_configured(state, &notice.resource) && !notifies(state, &notice.resource) {
        return false;
    }
    let is_one = |instance: &str| base(instance) == base(&notice.resource);
    let mut others = state.nodes.keys().filter(|name| **name != notice.node);
    others.any(|name| !notice.heard.contains(name) && state.held_by(name).any(is_one))
}

/// Whether the instance belongs to a clone whose instances are told of each other.
fn notifies(state: &ClusterState, instance: &str) -> bool {
    let said = meta_sets(&state.configuration, base(instance))
        .into_iter()
        .chain(all_defaults(&state.configuration))
        .find_map(|set| document::value(set, "notify"));
    said.is_some_and(document::is_true)
}
