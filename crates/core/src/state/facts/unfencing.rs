//! Which nodes the scheduler unfences: also where only an agent's metadata requires it, but not where there is nothing to unfence.

use quorate_model::cib::{Cib, SetKind};

use super::{empty_set, pair_of, set_meta};
use crate::base::ids::NodeName;
use crate::state::devices::{self, Device};
use crate::state::{ClusterState, FenceRecord};

/// The node attribute that tells the scheduler that a node has been unfenced in this boot.
const UNFENCED: &str = "#node-unfenced";

/// Makes the scheduler unfence nodes with every fabric device.
pub(super) fn add(cib: &mut Cib, state: &ClusterState) {
    let all = devices::of(state);
    let is_implied =
        |device: &&Device| device.unfences && !device.declares_unfencing && !device.is_stopped;
    let implied: Vec<&String> = all.iter().filter(is_implied).map(|it| &it.id).collect();
    let is_declared = all.iter().any(|device| device.declares_unfencing);
    if (implied.is_empty() && !is_declared) || !super::is_fencing_enabled(state) {
        return;
    }
    set_meta(
        &mut cib.configuration,
        ("provides", "unfencing"),
        |primitive| implied.contains(&&primitive.id),
    );
    for node in &mut cib.status.nodes {
        let name = NodeName::from(node.uname.as_str());
        if !state.is_online(&name) {
            continue;
        }
        let gates = devices::unfencing_among(&all, &name);
        let is_unfenced = state.nodes[&name].transient.contains_key(UNFENCED);
        let is_witness = state.is_witness(&name);
        let needs_nothing = match is_declared {
            // A witness has no access to the disks, and every device is probed there too.
            true => is_witness && gates.is_empty(),
            false => has_access(state, &name, &gates),
        };
        if !implied.is_empty() && may_be_cut_off(state, &name, &gates) {
            for set in &mut node.transient {
                set.pairs.retain(|pair| pair.name != UNFENCED);
            }
        } else if !is_unfenced && needs_nothing {
            let id = format!("status-{}-unfenced", node.id);
            let mut set = empty_set(SetKind::Instance, id.clone());
            set.pairs.push(pair_of(&id, UNFENCED, "1"));
            node.transient.push(set);
        }
    }
}

/// The last use of one of these devices against the node's current boot was part of a fencing, which failed or was cancelled later.
fn may_be_cut_off(state: &ClusterState, node: &NodeName, gates: &[Device]) -> bool {
    let is_relevant = |record: &&FenceRecord| {
        let has_gate = gates.iter().any(|gate| record.devices.contains(&gate.id));
        record.target == *node && record.boot == state.boot(node) && has_gate
    };
    let last = state.fencing.iter().rev().find(is_relevant);
    last.is_some_and(|record| !record.is_on())
}

/// Unfencing restarts a node's resources. That is not needed if they were started before the device was known and the switch port is
/// open anyway. A reservation is different: the node loses access unless it registers its own key.
fn has_access(state: &ClusterState, node: &NodeName, gates: &[Device]) -> bool {
    let is_in_service = state.held_by(node).next().is_some();
    gates.is_empty() || (is_in_service && !gates.iter().any(Device::registers_its_runner))
}
