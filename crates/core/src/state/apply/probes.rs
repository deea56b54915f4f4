//! The events after which the state of a resource on a node is no longer known, so that it is probed (`state/probes.rs`).

use std::collections::{BTreeMap, BTreeSet};

use quorate_model::cib::Configuration;

use super::histories::{self, Configured};
use super::nodes::waiting_for;
use crate::base::ids::{NodeName, base};
use crate::base::shared::Shared;
use crate::state::probes::probes_all;
use crate::state::{ClusterState, Holder, ResourceRecord, facts};

/// An operator has cleaned up one resource on a node, or all of them.
pub(super) fn after_cleanup(
    state: &mut ClusterState,
    node: &NodeName,
    resource: Option<&str>,
    configured: &Configured,
) {
    doubt(state, node, resource);
    histories::forget(state, node, resource, configured);
    match resource {
        None => look_for(state, node, |_| true),
        Some(resource) => look_for_handiwork(state, node, resource),
    }
}

/// A node that had left or timed out is back in the same boot.
pub(super) fn after_absence(state: &mut ClusterState, node: &NodeName) {
    doubt(state, node, None);
    let configured = histories::configured(state);
    histories::forget(state, node, None, &configured);
}

/// A maintenance of these nodes has ended. What was known stays until the probes have run: nothing probes a resource that is no longer
/// configured, and it still has to be stopped, as everything has if quorum is lost first.
pub(super) fn after_maintenance(state: &mut ClusterState, nodes: Vec<NodeName>) {
    look_anew_for(state, nodes, |_| true);
}

/// Has the primitives looked at on one node that are `back` with the cluster, or may have been `moved` from a node that is.
pub(super) fn after_manual_work(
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

/// What is held, had its history forgotten, and is configured no more before anybody has looked: only the configuration `before` still names
/// its agent. With that it counts as running, and is stopped (`facts::cib_for_plan`).
pub(super) fn name_orphans(state: &mut ClusterState, before: &Configuration) {
    let configured = histories::configured(state);
    let orphans = state
        .holders
        .iter_mut()
        .filter(|(id, _)| !configured.has(id));
    for (id, nodes) in orphans {
        for (node, holder) in nodes {
            let Some(status) = state.nodes.get_mut(node) else {
                continue;
            };
            let known = status.resources.get(id);
            if known.is_none_or(|it| it.agent.is_empty())
                && let Some(record) = facts::record_of(before, id)
            {
                status.resources.insert(id.clone(), record.into());
                holder.is_open = true;
            }
        }
    }
}

fn look_anew_for(state: &mut ClusterState, nodes: Vec<NodeName>, is_meant: impl Fn(&str) -> bool) {
    let configured = histories::configured(state);
    for node in nodes {
        let mut kept = waiting_for(state, &node);
        let status = state.nodes.entry(node.clone()).or_default();
        for (id, mut record) in std::mem::take(&mut status.resources) {
            let holders = state.holders.get_mut(&id);
            let holder = holders.and_then(|nodes| nodes.get_mut(&node));
            if is_meant(&id) && configured.has(&id) && record.class != "stonith" {
                let Some(holder) = holder else { continue };
                // No plan goes by it before it was looked at.
                holder.is_open = true;
                let operations = &mut record.operations;
                operations.retain(|_, operation| operation.interval_ms == 0);
            }
            kept.insert(id, record);
        }
        status.resources = kept;
        look_for(state, &node, &is_meant);
    }
}

/// What may run there, all of it or one resource, is looked at before a plan goes by what is known of it: monitors run on when a history is
/// forgotten, and do not tell with which parameters a service was started. Not what is on a live migration from there: a look would find
/// nothing, and the migration would count as broken off for ever.
fn doubt(state: &mut ClusterState, node: &NodeName, resource: Option<&str>) {
    let doubt = |nodes: &mut BTreeMap<NodeName, Holder>| {
        let mut others = nodes.values();
        let is_leaving = others.any(|other| other.source.as_deref() == Some(node));
        if let Some(holder) = nodes.get_mut(node).filter(|_| !is_leaving) {
            holder.is_open = true;
        }
    };
    match resource {
        Some(resource) => state.holders.get_mut(resource).into_iter().for_each(doubt),
        None => state.holders.values_mut().for_each(doubt),
    }
}

/// Where the configuration has nothing looked for that is not known, an empty record has a resource looked for (`probes::to_probe`). What the
/// node may be running is looked for without one.
fn look_for(state: &mut ClusterState, node: &NodeName, is_meant: impl Fn(&str) -> bool) {
    if probes_all(state) {
        return;
    }
    let held: BTreeSet<String> = state.held_by(node).map(str::to_owned).collect();
    let Some(status) = state.nodes.get_mut(node) else {
        return;
    };
    let nothing = Shared::from(ResourceRecord::default());
    for own in state.configuration.primitives() {
        if own.class.as_deref() != Some("stonith") && !held.contains(&own.id) && is_meant(&own.id) {
            let known = status.resources.entry(own.id.clone());
            known.or_insert_with(|| nothing.clone());
        }
    }
}

/// The same for one resource, where that is left alone: an operator may have started it there.
fn look_for_handiwork(state: &mut ClusterState, node: &NodeName, id: &str) {
    if probes_all(state)
        || !facts::left_alone(&state.configuration).contains(base(id))
        || state.holder(node, id).is_some()
    {
        return;
    }
    if let Some(status) = state.nodes.get_mut(node) {
        let known = status.resources.entry(id.to_owned());
        known.or_insert_with(|| ResourceRecord::default().into());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Seed 1798153249904: a cleanup came while its service was moving. The look at the node that it had left found nothing, and it was stopped and
    /// started for ever.
    #[test]
    fn what_is_leaving_is_not_doubted() {
        let mut state = ClusterState::default();
        let holder = |source: Option<&str>| Holder {
            source: source.map(|name| Box::new(NodeName::from(name))),
            ..Holder::default()
        };
        let moving = [
            ("n1".into(), holder(None)),
            ("n2".into(), holder(Some("n1"))),
        ];
        state.holders.insert("moving".to_owned(), moving.into());
        let stays = [("n1".into(), holder(None))];
        state.holders.insert("stays".to_owned(), stays.into());
        doubt(&mut state, &"n1".into(), None);
        let is_open = |id: &str| state.holders[id][&NodeName::from("n1")].is_open;
        assert!(!is_open("moving") && is_open("stays"));
    }
}
