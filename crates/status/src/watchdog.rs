//! A lost node that no device can fence: the cluster waits until its watchdog must have reset it.

use quorate_core::base::ids::NodeName;
use quorate_core::state::{ClusterState, cut_off, document};

/// How long the leader waits after the loss of this node; `None` if it does not wait for a watchdog.
pub fn wait_ms(state: &ClusterState, node: &NodeName) -> Option<u64> {
    let configured = state.option("detection-time");
    let configured_ms = configured.and_then(document::milliseconds);
    let own_ms = state.node(node)?.own_detection_ms;
    cut_off::reset_after_ms(state, node, configured_ms.unwrap_or(own_ms))
}
