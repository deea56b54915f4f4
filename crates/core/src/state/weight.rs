//! How important what runs on a node is: of two that cut each other off, the one with more of it survives.

use std::collections::BTreeMap;

use quorate_model::cib::Configuration;
use quorate_model::score;

use crate::base::ids::{NodeName, base};
use crate::state::ClusterState;
use crate::state::{document, facts, view};

/// The priorities of all that a node may be running, and one for each of them: without priorities their number decides.
#[must_use]
pub fn of_node(state: &ClusterState, node: &NodeName) -> u64 {
    let priorities = priorities(&state.configuration);
    let weight = |held: &str| {
        let priority = priorities.get(base(held)).copied().unwrap_or(0);
        // As Pacemaker documents for `priority-fencing-delay`: the primary outweighs its standby.
        let promoted = u64::from(priority > 0 && facts::is_promoted(state, node, held));
        1 + (priority + promoted) * 1_000
    };
    state.held_by(node).map(weight).sum()
}

/// Of the primitives that have one above zero.
fn priorities(configuration: &Configuration) -> BTreeMap<&str, u64> {
    let defaults: Vec<_> = view::defaults(configuration).collect();
    let all = view::all_meta_sets(configuration).filter_map(|(primitive, own)| {
        let mut sets = own.iter().chain(&defaults);
        let said = sets.find_map(|set| document::value(set, "priority"))?;
        Some((
            primitive.id.as_str(),
            u64::try_from(score::parse(said)).ok()?,
        ))
    });
    all.filter(|(_, priority)| *priority > 0).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_priority_counts_more_than_many_without_one() {
        let text = "primitive db ocf:heartbeat:mysql\nprimitive ip ocf:heartbeat:IPaddr2\n\
                    primitive a ocf:heartbeat:Dummy\nprimitive b ocf:heartbeat:Dummy\nprimitive c ocf:heartbeat:Dummy\n\
                    group service ip db meta priority=10\n";
        let configuration = document::derive(text);
        assert_eq!(priorities(&configuration), [("db", 10), ("ip", 10)].into());
        let with_default = document::derive(&format!("{text}rsc_defaults priority=1\n"));
        assert_eq!(priorities(&with_default)["a"], 1);
    }
}
