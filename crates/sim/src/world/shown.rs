//! What the world reads in the state that a node shows to a client. It skips to the fields that it needs: the whole would be parsed for
//! nothing, many times a simulated second.

use std::collections::BTreeMap;

use quorate_core::base::ids::NodeName;
use quorate_core::state::{FenceRecord, Holder, NodeStatus, ResourceRecord};

use crate::truth::{Holdings, Host, Part};

/// Places in `ClusterState`.
const APPLIED: usize = 0;
const NODES: usize = 5;
const FENCING: usize = 7;

/// A decoder at this field.
fn field(state: &[u8], place: usize) -> Option<minicbor::Decoder<'_>> {
    // The version comes first.
    let mut decoder = minicbor::Decoder::new(state.get(1..)?);
    decoder.array().ok()?;
    (0..place).try_for_each(|_| decoder.skip()).ok()?;
    Some(decoder)
}

/// The index after which it was encoded.
pub(crate) fn applied_index(state: &[u8]) -> Option<u64> {
    field(state, APPLIED)?.u64().ok()
}

/// The history of fencings.
pub(crate) fn fencing_history(state: &[u8]) -> Option<Vec<FenceRecord>> {
    field(state, FENCING)?.decode().ok()
}

/// What each machine may be running, and may have promoted.
pub(crate) fn holdings(state: &[u8], names: &BTreeMap<NodeName, Host>) -> Option<Holdings> {
    let mut decoder = field(state, NODES)?;
    let nodes: BTreeMap<NodeName, NodeStatus> = decoder.decode().ok()?;
    let holders: BTreeMap<String, BTreeMap<NodeName, Holder>> = decoder.decode().ok()?;
    let mut holdings = Holdings::new();
    for (id, holders) in &holders {
        for (node, holder) in holders {
            let host = *names.get(node)?;
            let mut part = Part::of(super::agents::base(id));
            holdings.insert((host, part.clone()));
            let known = nodes.get(node).and_then(|node| node.resources.get(id));
            if holder.may_be_promoted || known.is_some_and(|known| !is_unpromoted(id, known)) {
                part.is_promoted = true;
                holdings.insert((host, part));
            }
        }
    }
    Some(holdings)
}

/// The last thing that was done with it, or found out, leaves no doubt of that.
fn is_unpromoted(id: &str, known: &ResourceRecord) -> bool {
    let last = known.operations.get(&format!("{id}_last_0"));
    last.is_some_and(|last| {
        matches!(last.operation.as_str(), "start" | "demote" | "monitor")
            && (last.rc, last.status) == (0, 0)
    })
}

#[cfg(test)]
mod tests {
    use quorate_core::api::evidence::FenceOutcome;
    use quorate_core::state::ClusterState;

    use super::*;

    /// Were the fields numbered anew, the checkers would see nothing, and find nothing wrong.
    #[test]
    fn parts_of_a_state_are_found_where_it_has_them() {
        let record = FenceRecord {
            target: "n2".into(),
            boot: quorate_core::base::ids::Boot(7),
            action: "off".to_owned(),
            devices: Vec::new(),
            by: "n1".into(),
            reason: String::new(),
            outcome: FenceOutcome::Refuted,
            wall_ms: 0,
            took_ms: 0,
            is_ordered: false,
        };
        let state = ClusterState {
            applied: quorate_core::base::ids::LogIndex(9),
            fencing: [record.clone()].into(),
            holders: [(
                "web:1".to_owned(),
                [("n2".into(), Holder::default())].into(),
            )]
            .into(),
            ..ClusterState::default()
        };
        assert_eq!(applied_index(&state.encode()), Some(9));
        assert_eq!(fencing_history(&state.encode()), Some(vec![record]));
        let held = holdings(&state.encode(), &[("n2".into(), Host(1))].into());
        assert!(held.is_some_and(|held| held.contains(&(Host(1), Part::of("web")))));
    }
}
