//! What has to be looked at because the cluster itself does not go by what it knew.

use quorate_model::cib::Configuration;
use quorate_scheduler::ToProbe;

use crate::base::ids::{NodeName, base};
use crate::state::{ClusterState, NodeStatus, Presence, ResourceRecord};
use crate::state::{document, view};

/// Whether the cluster looks for whatever it does not know of a node (`enable-startup-probes`).
#[must_use]
pub fn probes_all(state: &ClusterState) -> bool {
    let option = state.option("enable-startup-probes");
    option.is_none_or(document::is_true)
}

/// What a plan that goes by `cib_for_plan` does not know of the nodes that are there, and has to, whatever the configuration says of probes:
/// whoever may be running a resource keeps all others from starting it.
#[must_use]
pub fn to_probe(state: &ClusterState, under_way: &[(NodeName, String)]) -> Vec<ToProbe> {
    let is_there = |node: &NodeName| {
        let status = state.node(node);
        status.is_some_and(|status| status.presence == Presence::Online)
    };
    let says_nothing = |node: &NodeName, resource: &str| {
        let record = state
            .node(node)
            .and_then(|status| status.resources.get(resource));
        record.is_none_or(|record| record.operations.is_empty())
    };
    let wanted = |node: &NodeName, resource: &str, may_run| ToProbe {
        node: node.0.clone(),
        resource: resource.to_owned(),
        may_run,
        is_outdated: false,
    };
    let to_look_at = state.to_look_at();
    let mut found = Vec::new();
    for (resource, nodes) in &state.holders {
        for node in nodes.keys() {
            let is_under_way = under_way
                .iter()
                .any(|(at, what)| at == node && what == resource);
            let is_unknown =
                to_look_at.contains(&(node, resource.as_str())) || says_nothing(node, resource);
            if is_unknown && !is_under_way && is_there(node) {
                found.push(wanted(node, resource, true));
            }
        }
    }
    for (node, status) in state.nodes.iter().filter(|(node, _)| is_there(node)) {
        let outdated = status.resources.iter().filter(|(_, it)| it.is_outdated);
        found.extend(outdated.map(|(resource, _)| ToProbe {
            is_outdated: true,
            ..wanted(
                node,
                resource,
                state.held_by(node).any(|held| held == resource),
            )
        }));
    }
    if probes_all(state) {
        return found;
    }
    // Forgotten, or never known, and to be looked for (`apply/nodes.rs`).
    for (node, status) in state.nodes.iter().filter(|(node, _)| is_there(node)) {
        let records = status.resources.iter();
        let empty = records.filter(|(_, record)| record.operations.is_empty());
        for (resource, _) in empty {
            let mut holders = state.holders_of(resource);
            if !holders.any(|(holder, _)| holder == node) {
                found.push(wanted(node, resource, false));
            }
        }
    }
    found
}

/// What nodes hold that are lost and to be fenced, and whose history was forgotten before that: each with an empty record that names its agent.
/// What is left alone has rules of its own (`alone.rs`).
pub(super) fn forgotten_on_lost(state: &ClusterState) -> Vec<(&NodeName, &str, ResourceRecord)> {
    let is_to_be_fenced = |status: &NodeStatus| {
        status.presence == Presence::Lost && !status.runs_on && super::is_fencing_enabled(state)
    };
    let mut found = Vec::new();
    for (name, status) in state
        .nodes
        .iter()
        .filter(|(_, status)| is_to_be_fenced(status))
    {
        for id in state.held_by(name).filter(|id| {
            !status.resources.contains_key(*id)
                && !status.left_alone.iter().any(|alone| alone == id)
        }) {
            // What was about to arrive by a live migration runs where it came from.
            let is_arriving = state.holders[id][name].source.is_some();
            let record = record_of(&state.configuration, id).filter(|_| !is_arriving);
            found.extend(record.map(|record| (name, id, record)));
        }
    }
    found
}

/// A record without a history that names this instance's agent.
pub(crate) fn record_of(configuration: &Configuration, id: &str) -> Option<ResourceRecord> {
    let base = base(id);
    let own = configuration.primitives().find(|own| own.id == base)?;
    let own = view::template(configuration, own.template.as_deref()).unwrap_or(own);
    Some(ResourceRecord {
        class: own.class.clone().unwrap_or_default(),
        provider: own.provider.clone(),
        agent: own.agent.clone().unwrap_or_default(),
        ..ResourceRecord::default()
    })
}
