//! A fence device that was given up everywhere for a failure is tried again after a while.

use std::collections::BTreeSet;

use quorate_model::cib::{AttributeSet, Configuration, SetKind};

use crate::state::document;
use crate::state::view::meta_sets;
use crate::state::{ClusterState, OpRecord, Presence, ResourceRecord};

use super::{RECHECK_MS, each_primitive, empty_set, pair_of, recheck_ms};

/// One start that fails bans a resource from its node for good, and a board that was busy for a moment left its machine without a watched
/// fence device until somebody cleaned up. Whatever the document says of `failure-timeout` counts more. Decision 0023.
pub(super) fn add(configuration: &mut Configuration, state: &ClusterState) {
    let every_ms = recheck_ms(state);
    let devices = given_up(state);
    if every_ms == u64::MAX || devices.is_empty() {
        return;
    }
    let pause = format!("{}s", every_ms.max(RECHECK_MS).div_ceil(1_000));
    each_primitive(configuration, |device| {
        if devices.contains(device.id.as_str()) {
            let id = format!("{}-retry", device.id);
            let set = empty_set(SetKind::Meta, id.clone());
            device.sets.push(AttributeSet {
                pairs: vec![pair_of(&id, "failure-timeout", &pause)],
                ..set
            });
        }
    });
}

/// The devices that have failed somewhere and run nowhere, where nothing is configured for that.
fn given_up(state: &ClusterState) -> BTreeSet<&str> {
    let mut failed: BTreeSet<&str> = BTreeSet::new();
    let mut active: BTreeSet<&str> = BTreeSet::new();
    for status in state.nodes.values() {
        let counts = status.transient.keys();
        let counts = counts.filter_map(|name| name.strip_prefix("fail-count-"));
        let names: BTreeSet<&str> = counts.filter_map(|name| name.split('#').next()).collect();
        let devices = status.resources.iter();
        for (id, record) in devices.filter(|(_, record)| record.class == "stonith") {
            if names.contains(id.as_str()) {
                failed.insert(id);
            }
            if status.presence == Presence::Online && runs(record) {
                active.insert(id);
            }
        }
    }
    failed.retain(|id| !active.contains(id) && !is_configured(state, id));
    failed
}

fn runs(record: &ResourceRecord) -> bool {
    let operations = record.operations.values();
    let last = operations.max_by_key(|operation| operation.call_id);
    let is_well = |last: &OpRecord| last.status == 0 && last.rc == 0 && last.operation != "stop";
    last.is_some_and(|last| is_well(last))
}

fn is_configured(state: &ClusterState, id: &str) -> bool {
    let own = meta_sets(&state.configuration, id);
    let mut sets = own
        .into_iter()
        .chain(&state.configuration.resource_defaults);
    sets.any(|set| document::value(set, "failure-timeout").is_some())
}
