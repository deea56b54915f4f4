//! A node is lost: what the others can rely on it to do, if no device fences it.

use std::collections::BTreeSet;

use quorate_model::cib::{Cib, Configuration};

use super::{Change, unheard, void};
use crate::api::reason::Refusal;
use crate::base::ids::{Incarnation, LogIndex, NodeName};
use crate::base::seeded::{self, Bug};
use crate::state::{ClusterState, NodeStatus, Presence};
use crate::state::{cut_off, devices, facts};

/// What a lost node does.
pub(super) struct Conduct {
    /// What it holds and the operator wants left alone.
    pub unmanaged: BTreeSet<String>,
    /// What it holds and leaves running for other reasons.
    pub kept: BTreeSet<String>,
    /// It stops the rest.
    pub stops: bool,
    /// Its watchdog resets it if it does not.
    pub resets: bool,
    pub detection_ms: u64,
    /// The last entry that it is known to have applied.
    pub heard: LogIndex,
}

/// By the node's last committed promise.
fn promised(state: &ClusterState, node: &NodeName, status: &NodeStatus, loss: &Loss) -> Conduct {
    let promise = status.promise();
    let is_binding = promise.is_binding();
    let is_unmanaged = |id: &&str| {
        has_ended(status)
            || is_binding && promise.keeps_all
            || facts::is_left_alone(state, node, id)
    };
    let is_kept =
        |id: &&str| is_binding && promise.may_keep(id) && !seeded::has(Bug::StayingReleased);
    let held = || state.held_by(node);
    Conduct {
        unmanaged: held().filter(is_unmanaged).map(str::to_owned).collect(),
        kept: held().filter(is_kept).map(str::to_owned).collect(),
        stops: promise.stops,
        // A node that holds nothing has nothing to promise.
        resets: promise.resets || held().next().is_none() && !has_device(state, node),
        detection_ms: if is_binding { promise.detection_ms } else { 0 },
        heard: loss.applied.unwrap_or(status.booted_at),
    }
}

/// What is said of a node's loss, as in the entry.
pub(super) struct Loss {
    pub reason: String,
    pub wall_ms: i64,
    pub is_doubted: bool,
    pub applied: Option<LogIndex>,
    pub staying: Vec<String>,
}

pub(super) fn node_lost(
    state: &mut ClusterState,
    node: NodeName,
    incarnation: Incarnation,
    loss: Loss,
) -> Vec<Change> {
    let status = state.node(&node);
    let Some(status) = status.filter(|status| status.incarnation == incarnation) else {
        return void(Refusal::Stale);
    };
    // A node that has left, was fenced or has expired can be lost again only if the leader doubts that it is still off (R6).
    let may_be_lost = match status.presence {
        Presence::Online | Presence::Unseen => true,
        Presence::Fenced | Presence::Left | Presence::Expired => loss.is_doubted,
        Presence::Lost => false,
    };
    if !may_be_lost {
        return void(Refusal::Stale);
    }
    let has_promises = state.has_promises();
    let conduct = match has_promises {
        true => promised(state, &node, status, &loss),
        false => unheard::conduct(state, &node, status, loss.applied),
    };
    let held = state.held_by(&node).count();
    let stays = |id: &&str| {
        conduct.unmanaged.contains(*id)
            || conduct.kept.contains(*id)
            || loss.staying.iter().any(|other| other == id)
            || arrives(state, &node, id, conduct.heard)
    };
    let left_alone = state
        .held_by(&node)
        .filter(stays)
        .map(str::to_owned)
        .collect();
    let status = state.nodes.entry(node.clone()).or_default();
    status.presence = Presence::Lost;
    if let Some(lease) = &mut status.lease {
        lease.lost_at = Some(state.applied);
    }
    status.since_wall_ms = loss.wall_ms;
    status.reason = loss.reason;
    status.fence_failures = 0;
    status.had_device = !conduct.resets;
    status.runs_on = held > 0 && conduct.unmanaged.len() == held;
    status.left_alone = left_alone;
    status.awaits_fencing = held > 0 && !conduct.stops;
    status.detection_ms = conduct.detection_ms;
    if !has_promises {
        unheard::lost(status, conduct.heard);
    }
    vec![Change::Node(node)]
}

/// Whether a live migration may bring it there when the node has stopped all that it knows of: that goes over another network. Not where the node
/// had heard that the migration was over.
fn arrives(state: &ClusterState, node: &NodeName, id: &str, heard: LogIndex) -> bool {
    let holder = state.holder(node, id);
    holder.is_some_and(|holder| holder.awaited_source(heard).is_some())
}

pub(super) fn has_ended(status: &NodeStatus) -> bool {
    matches!(status.presence, Presence::Left | Presence::Expired)
}

pub(super) fn has_device(state: &ClusterState, node: &NodeName) -> bool {
    !devices::levels_among(&devices::for_log(state), state, node).is_empty()
}

/// Notes how much longer each node may take to stop what it holds if it goes by the timeouts of the configuration before.
pub(super) fn timeouts_end(state: &mut ClusterState, before: Configuration, wall_ms: i64) {
    let has_promised = state.nodes.values().any(|status| status.promise().stops);
    if facts::is_fencing_enabled(state) && !has_promised || state.holders.is_empty() {
        return;
    }
    let (mut nodes, mut operations) = (Vec::new(), Vec::new());
    for node in state.nodes.keys() {
        operations.extend(cut_off::operations(state, node));
        nodes.resize(operations.len(), node.clone());
    }
    let [before, now] = [before, state.configuration.clone()].map(|configuration| {
        let cib = Cib {
            configuration,
            ..Cib::default()
        };
        quorate_scheduler::duration::each_ms(&cib, wall_ms / 1_000, &operations)
    });
    for (node, (before, now)) in nodes.iter().zip(before.into_iter().zip(now)) {
        let has_promises = state.has_promises();
        if let Some(status) = state.nodes.get_mut(node).filter(|_| before > now) {
            status.stops_longer_ms = status.stops_longer_ms.saturating_add(before - now);
            if !has_promises {
                status.shortened_at = state.applied;
            }
        }
    }
}
