//! What was left to an operator's hands is the cluster's again. He may have started or promoted it where the log knows nothing of it, and that
//! would be done a second time.

use std::collections::{BTreeMap, BTreeSet};

use super::nodes::{doubt, look_anew_at, look_anew_for, online};
use crate::base::ids::{NodeName, base};
use crate::state::facts::{self, Rules};
use crate::state::{ClusterState, ResourceRecord};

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
        look_anew_at(state, self.nodes);
        if back.is_empty() && moved.is_empty() {
            return;
        }
        for node in online(state) {
            look_at(state, &node, &back, &moved);
        }
    }
}

/// Has the primitives looked at on one node that are `back` with the cluster, or may have been `moved` from a node that is.
fn look_at(
    state: &mut ClusterState,
    node: &NodeName,
    back: &BTreeSet<String>,
    moved: &BTreeSet<String>,
) {
    let is_meant = |id: &str| back.contains(base(id)) || moved.contains(base(id));
    let held: BTreeSet<&str> = state.held_by(node).collect();
    let records = state.node(node).into_iter().flat_map(|it| &it.resources);
    let (is_resting, unwatched) = (
        facts::is_resting(state, node),
        facts::unwatched(&state.configuration),
    );
    let mut kept = BTreeMap::new();
    for (id, record) in records.filter(|(id, it)| is_meant(id) && it.class != "stonith") {
        let how = match (held.contains(id.as_str()), has_failed(id, record)) {
            (false, true) => Kept::Outdated,
            (true, true) if !back.contains(base(id)) => Kept::AsItIs,
            (true, _) if is_resting || unwatched.contains(base(id)) => Kept::InDoubt,
            _ => continue,
        };
        kept.insert(id.clone(), how);
    }
    for (id, how) in &kept {
        match how {
            Kept::Outdated => {
                let status = state.nodes.get_mut(node);
                if let Some(record) = status.and_then(|it| it.resources.get_mut(id)) {
                    record.is_outdated = true;
                }
            }
            Kept::InDoubt => doubt(state, node, Some(id)),
            Kept::AsItIs => {}
        }
    }
    look_anew_for(state, vec![node.clone()], |id| {
        is_meant(id) && !kept.contains_key(id)
    });
}

/// A history that is not forgotten for the look.
enum Kept {
    /// Its failure has its consequences until an operator cleans it up (`on-fail=standby`).
    Outdated,
    /// The same (`on-fail=block`), where it counts as running anyway.
    AsItIs,
    /// In a maintenance its monitors have to stay in the history until they are ended.
    InDoubt,
}

fn has_failed(id: &str, record: &ResourceRecord) -> bool {
    let failure = record.operations.get(&format!("{id}_last_failure_0"));
    // A probe that has found it running is kept in that place, too.
    failure.is_some_and(|it| it.operation != "monitor" || it.interval_ms > 0)
}
