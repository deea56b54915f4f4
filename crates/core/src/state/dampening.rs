//! Dampened node attributes (`attrd_updater -d`): a change takes effect only after a delay, so that a value that returns in time
//! moves nothing.
//!
//! The delay and the latest value are private attributes of the node: they are replicated, outlive the leader, end with the node's boot,
//! and no decision reads them. The leader copies the latest values of all nodes to the real attribute in one entry
//! (`node/dampening.rs`), so a change that hits every node within the delay moves nothing either. Requires protocol version 2.

use std::collections::BTreeMap;

use crate::base::ids::NodeName;
use crate::base::level::Level;
use crate::state::apply::is_failure_attribute;
use crate::state::entry::AttributeChange;
use crate::state::{ClusterState, NodeStatus};

/// What the names of all these private attributes begin with.
const PREFIX: &str = "#dampen-";
/// Followed by the attribute's name. The value is `=VALUE`, or `-` if it was deleted.
const LATEST: &str = "#dampen-latest:";
/// A private attribute. When it changes on any node, all pending values take effect.
pub const REFRESH: &str = "#dampen-refresh";

/// The private attribute that holds the delay of an attribute, in milliseconds.
#[must_use]
pub fn delay_attribute(name: &str) -> String {
    format!("{PREFIX}delay:{name}")
}

/// Whether the cluster can dampen this attribute. Those that it writes itself take effect at once.
#[must_use]
pub fn is_possible(state: &ClusterState, name: &str) -> bool {
    let is_own = ["standby", "maintenance", "shutdown", "terminate"].contains(&name);
    state.level >= Level::SECOND && !is_own && !is_failure_attribute(name)
}

/// The delay of an attribute on a node: its own, or else that of another node. 0 if there is none.
#[must_use]
pub fn delay_ms(state: &ClusterState, node: &NodeName, name: &str) -> u64 {
    let key = delay_attribute(name);
    let mut nodes = state.node(node).into_iter().chain(state.nodes.values());
    let delay = nodes.find_map(|status| status.private.get(&key)?.parse().ok());
    delay.filter(|_| is_possible(state, name)).unwrap_or(0)
}

/// The value that was set last, whether it has taken effect or not.
#[must_use]
pub fn latest<'s>(status: &'s NodeStatus, name: &str) -> Option<&'s str> {
    match status.private.get(&format!("{LATEST}{name}")) {
        Some(latest) => latest.strip_prefix('='),
        None => status.transient.get(name).map(String::as_str),
    }
}

/// The changes that set or delete a transient attribute.
pub(crate) fn changes(
    state: &ClusterState,
    node: &NodeName,
    name: &str,
    value: Option<&str>,
) -> Vec<AttributeChange> {
    let key = format!("{LATEST}{name}");
    let is_delayed = delay_ms(state, node, name) > 0;
    let was_delayed = state
        .node(node)
        .is_some_and(|status| status.private.contains_key(&key));
    let mut changes = Vec::new();
    // It is never deleted: the leader may be copying an older value at this moment, and corrects that by it.
    if is_delayed || was_delayed {
        let latest = value.map_or_else(|| "-".to_owned(), |value| format!("={value}"));
        changes.push(AttributeChange {
            is_private: true,
            ..transient(node, &key, Some(&latest))
        });
    }
    if !is_delayed {
        changes.push(transient(node, name, value));
    }
    changes
}

fn transient(node: &NodeName, name: &str, value: Option<&str>) -> AttributeChange {
    AttributeChange {
        value: value.map(str::to_owned),
        ..AttributeChange::taken_back(node, name.to_owned())
    }
}

/// The changes that have not taken effect, by attribute.
pub(crate) fn pending(state: &ClusterState) -> BTreeMap<&str, Vec<AttributeChange>> {
    let mut pending: BTreeMap<&str, Vec<AttributeChange>> = BTreeMap::new();
    for (node, status) in &state.nodes {
        let names = status.private.keys();
        for name in names.filter_map(|key| key.strip_prefix(LATEST)) {
            let latest = latest(status, name);
            if latest != status.transient.get(name).map(String::as_str) {
                let change = transient(node, name, latest);
                pending.entry(name).or_default().push(change);
            }
        }
    }
    pending
}

/// The cluster returns to protocol version 1: pending values take effect, and the delays are dropped.
pub(crate) fn end(state: &mut ClusterState) {
    let pending: Vec<AttributeChange> = pending(state).into_values().flatten().collect();
    for change in pending {
        if let Some(status) = state.nodes.get_mut(&change.node) {
            match change.value {
                Some(value) => status.transient.insert(change.name, value),
                None => status.transient.remove(&change.name),
            };
        }
    }
    for status in state.nodes.values_mut() {
        status.private.retain(|name, _| !name.starts_with(PREFIX));
    }
}
