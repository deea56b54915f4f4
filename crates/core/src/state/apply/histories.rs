//! Histories that are forgotten, so that what they tell of is looked at anew, and those that nobody could find out again.

use std::collections::BTreeSet;

use crate::base::ids::{NodeName, base};
use crate::base::shared::Shared;
use crate::state::facts;
use crate::state::instances;
use crate::state::{ClusterState, Presence, ResourceRecord};

/// What plans look for when its history is forgotten.
pub(super) struct Configured {
    primitives: BTreeSet<String>,
    /// Instances of them that are held, and too many.
    surplus: BTreeSet<String>,
}

impl Configured {
    pub(super) fn has(&self, instance: &str) -> bool {
        self.primitives.contains(base(instance)) && !self.surplus.contains(instance)
    }
}

pub(super) fn configured(state: &ClusterState) -> Configured {
    let primitives = state.configuration.primitives().map(|own| own.id.clone());
    let held = state.holders.keys();
    Configured {
        primitives: primitives.collect(),
        surplus: held
            .filter(|id| instances::is_surplus(state, id))
            .cloned()
            .collect(),
    }
}

/// Forgets the history of one resource on a node, or of all there. Where nobody will look it stays, but for its failures: what a node that
/// is away may be running is promoted or not by its history alone, and what is configured no more has to be stopped.
pub(super) fn forget(
    state: &mut ClusterState,
    node: &NodeName,
    resource: Option<&str>,
    configured: &Configured,
) {
    let holders = &state.holders;
    let Some(status) = state.nodes.get_mut(node) else {
        return;
    };
    let is_away = status.presence != Presence::Online;
    let stays = |id: &str, record: &mut Shared<ResourceRecord>| {
        let is_held = holders
            .get(id)
            .is_some_and(|nodes| nodes.contains_key(node));
        if is_held && facts::is_blind(record) {
            // Until the next look says more, its node is not taken to stop it (`cut_off::staying`).
            record.operations.retain(|key, _| key.ends_with("_last_0"));
            return true;
        }
        let stays = is_held && (is_away || !configured.has(id));
        if stays {
            forget_failure(id, record);
        }
        stays
    };
    let Some(id) = resource else {
        status.resources.retain(|id, record| stays(id, record));
        return;
    };
    let known = status.resources.get_mut(id);
    if known.is_some_and(|record| !stays(id, record)) {
        status.resources.remove(id);
    }
}

/// What was found dead, or in another role, must not look as before: that stays known.
fn forget_failure(id: &str, record: &mut Shared<ResourceRecord>) {
    let key = format!("{id}_last_failure_0");
    let failure = record.operations.get(&key);
    let silent = failure.filter(|failure| facts::tells_promoted(failure).is_none());
    if let Some(call_id) = silent.map(|failure| failure.call_id) {
        let operations = &mut record.operations;
        operations.retain(|_, operation| operation.call_id != call_id);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::state::{Holder, NodeStatus, OpRecord};

    fn record(id: &str) -> Shared<ResourceRecord> {
        let done = |key: &str, operation: &str, call_id, rc| {
            let done = OpRecord {
                operation: operation.to_owned(),
                call_id,
                rc,
                ..OpRecord::default()
            };
            (format!("{id}_{key}"), done.into())
        };
        let operations = [
            done("promote_0", "promote", 1, 0),
            done("last_0", "stop", 2, 1),
            done("last_failure_0", "stop", 2, 1),
        ];
        let record = ResourceRecord {
            operations: operations.into(),
            ..ResourceRecord::default()
        };
        record.into()
    }

    /// A cleanup while the node was away: its promoted instance counted as another copy, and a second one was promoted.
    #[test]
    fn what_nobody_can_look_for_is_known_by_its_history_alone() {
        let away = [Presence::Lost, Presence::Left, Presence::Expired];
        let cases = away.map(|presence| (presence, true));
        for (presence, is_configured) in cases
            .into_iter()
            .chain([(Presence::Online, true), (Presence::Online, false)])
        {
            for resource in [None, Some("db")] {
                let node = NodeName::from("n1");
                let status = NodeStatus {
                    presence,
                    resources: ["db", "gone"].map(|id| (id.to_owned(), record(id))).into(),
                    ..NodeStatus::default()
                };
                let holder = Holder::default();
                let mut state = ClusterState::default();
                state.nodes.insert(node.clone(), status);
                let holders = [(node.clone(), holder)];
                state.holders.insert("db".to_owned(), holders.into());
                let ids = ["db".to_owned(), "gone".to_owned()];
                let configured = Configured {
                    primitives: ids.into_iter().filter(|_| is_configured).collect(),
                    surplus: BTreeSet::new(),
                };
                forget(&mut state, &node, resource, &configured);
                let left = &state.nodes[&node].resources;
                let stays = presence != Presence::Online || !is_configured;
                assert_eq!(left.contains_key("db"), stays, "{presence:?}");
                assert_eq!(left.contains_key("gone"), resource.is_some());
                assert_eq!(facts::is_promoted(&state, &node, "db"), stays);
                let operations = left.get("db").map(|record| record.operations.len());
                assert_eq!(operations.unwrap_or(1), 1, "its failure is forgotten");
            }
        }
    }
}
