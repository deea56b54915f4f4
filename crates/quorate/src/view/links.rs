//! Which members this node reaches, and over which links.

use quorate_core::admin::LocalView;
use quorate_core::ids::NodeName;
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
