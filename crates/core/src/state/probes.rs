//! Whether the state of a resource on a node is known, or needs a probe.
//!
//! `unknown` is the only place that answers this, and `apply/probes.rs` the only one where an entry makes a known state unknown. An
//! intent does so for its own action, and a result ends it.

use std::collections::BTreeSet;

use quorate_scheduler::ToProbe;

use crate::base::ids::NodeName;
use crate::state::{ClusterState, document};

/// Why a resource needs a probe on a node. Each is stored in its own way, as protocol level 1 has it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Unknown {
    /// The node may be running it, and an action has no result or the history is missing (`Holder::is_open`).
    Unconfirmed,
    /// An operator may have started it since its last result (`ResourceRecord::is_outdated`).
    Outdated,
    /// It has no history, and is to be probed although `enable-startup-probes` is false (an empty `ResourceRecord`).
    Requested,
}

/// Whether every resource without a history is probed (`enable-startup-probes`).
#[must_use]
pub fn probes_all(state: &ClusterState) -> bool {
    let option = state.option("enable-startup-probes");
    option.is_none_or(document::is_true)
}

/// The nodes and resources with an action whose result is missing, so that their history does not count. For a live migration this is its
/// source first: a probe there waits for `migrate_to`, and also ends the doubt if that never began.
///
/// All are computed at once, because finding a source takes a pass over all holders of the resource.
#[must_use]
pub fn without_result(state: &ClusterState) -> BTreeSet<(&NodeName, &str)> {
    let mut found = BTreeSet::new();
    for (resource, nodes) in &state.holders {
        for (at, holder) in nodes {
            let source = holder.source.as_ref();
            let place = match source.and_then(|_| state.sender(at, resource)) {
                Some(source) => state.is_online(source).then_some(source),
                None => holder.is_open.then_some(at),
            };
            found.extend(place.map(|node| (node, resource.as_str())));
        }
    }
    found
}

/// Everything that needs a probe, on any node. The scheduler adds what has no history at all, if [`probes_all`].
fn unknown(state: &ClusterState) -> Vec<(&NodeName, &str, Unknown)> {
    let without_result = without_result(state);
    let mut found = Vec::new();
    for (id, holders) in &state.holders {
        for node in holders.keys() {
            let record = state.record(node, id);
            if record.is_none_or(|it| it.operations.is_empty())
                || without_result.contains(&(node, id.as_str()))
            {
                found.push((node, id.as_str(), Unknown::Unconfirmed));
            }
        }
    }
    let takes_requests = !probes_all(state);
    for (node, status) in &state.nodes {
        for (id, record) in &status.resources {
            if record.is_outdated {
                found.push((node, id, Unknown::Outdated));
            }
            if takes_requests && record.operations.is_empty() && state.holder(node, id).is_none() {
                found.push((node, id, Unknown::Requested));
            }
        }
    }
    found
}

/// The probes that a plan must contain, whatever the configuration says. The results of the actions `under_way` are still expected.
#[must_use]
pub fn to_probe(state: &ClusterState, under_way: &[(NodeName, String)]) -> Vec<ToProbe> {
    let mut unknown = unknown(state);
    unknown.retain(|(node, id, why)| {
        let is_it = |(at, what): &(NodeName, String)| at == *node && what == id;
        state.is_online(node) && !(*why == Unknown::Unconfirmed && under_way.iter().any(is_it))
    });
    let probe = |(node, id, why): (&NodeName, &str, Unknown)| ToProbe {
        node: node.0.clone(),
        resource: id.to_owned(),
        may_run: state.holder(node, id).is_some(),
        is_outdated: why == Unknown::Outdated,
    };
    unknown.into_iter().map(probe).collect()
}
