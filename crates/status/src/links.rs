//! Which members this node reaches, and over which links.

use quorate_core::api::admin::LocalView;
use quorate_core::base::ids::NodeName;
use quorate_core::state::{ClusterState, Presence};

/// Whether the node's daemon responds, as far as this node can tell.
pub fn is_reachable(state: &ClusterState, local: &LocalView, name: &NodeName) -> bool {
    match local.peers.iter().find(|peer| peer.name == *name) {
        _ if name.0 == local.name => true,
        Some(peer) => peer.has_contact,
        // Only the leader is in contact with a remote member. Its record is current while there is a quorum.
        None => {
            let node = state.node(name);
            local.has_quorum && node.is_some_and(|node| node.presence == Presence::Online)
        }
    }
}

/// Whether a link counts as up, given the milliseconds since its last answer.
pub(crate) fn is_up(silent_ms: Option<u64>) -> bool {
    silent_ms.is_some_and(|ms| ms <= 5000)
}

/// Whether the peer answers on the link with this index.
pub fn is_connected(local: &LocalView, name: &NodeName, link: usize) -> bool {
    let peer = local.peers.iter().find(|peer| peer.name == *name);
    peer.is_some_and(|peer| peer.has_contact && is_up(peer.links.get(link).copied().flatten()))
}
