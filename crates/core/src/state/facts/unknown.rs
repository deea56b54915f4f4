//! Records for resources that a node holds without a history.

use quorate_model::cib::Configuration;

use crate::base::ids::{NodeName, base};
use crate::state::view;
use crate::state::{ClusterState, NodeStatus, Presence, ResourceRecord};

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
