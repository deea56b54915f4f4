//! What was left to an operator's hands is the cluster's again. He may have started or promoted it where the log knows nothing of it, and that
//! would be done a second time.

use std::collections::BTreeSet;

use super::nodes::online;
use super::probes;
use crate::base::ids::{NodeName, base};
use crate::state::ClusterState;
use crate::state::facts::{self, Rules};

/// What is left to an operator's hands, beside a maintenance of the whole cluster.
pub(super) struct LeftToHands {
    nodes: Vec<NodeName>,
    /// A primitive may be left alone at all times, and afterwards only by a rule that does not hold: either list may lose it.
    primitives: [(Rules, BTreeSet<String>); 2],
}

impl LeftToHands {
    pub(super) fn of(state: &ClusterState) -> Self {
        let mut nodes = online(state);
        nodes.retain(|node| facts::is_resting(state, node));
        let primitives = [Rules::Hold, Rules::DoNotHold].map(|rules| {
            let alone = facts::left_alone_where(&state.configuration, rules);
            (rules, alone.into_iter().map(str::to_owned).collect())
        });
        Self { nodes, primitives }
    }

    /// Has what of it is the cluster's again looked at anew, on every node that is there.
    pub(super) fn look_at_what_is_back(mut self, state: &mut ClusterState) {
        self.nodes.retain(|node| !facts::is_resting(state, node));
        let mut back = BTreeSet::new();
        for (rules, before) in self.primitives {
            let still = facts::left_alone_where(&state.configuration, rules);
            back.extend(before.into_iter().filter(|id| !still.contains(id.as_str())));
        }
        // What was on such a node may have been moved to any other, and so may its role.
        let held = self.nodes.iter().flat_map(|node| state.held_by(node));
        let moved: BTreeSet<String> = held.map(|id| base(id).to_owned()).collect();
        probes::after_maintenance(state, self.nodes);
        if back.is_empty() && moved.is_empty() {
            return;
        }
        for node in online(state) {
            probes::after_manual_work(state, &node, &back, &moved);
        }
    }
}
