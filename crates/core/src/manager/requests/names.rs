//! What runs is known by its name, to its agent and to the log.

use std::collections::BTreeSet;

use crate::api::admin::Response;
use crate::api::reason::Refusal;
use crate::base::ids::base;
use crate::state::ClusterState;
use crate::state::document;
use crate::state::instances;

/// Refuses a configuration that gives running instances numbers, or takes them away: each would be started under its new name without a
/// word of the old one, which may be promoted.
pub(super) fn stay(state: &ClusterState, text: &str) -> Result<(), Box<Response>> {
    if state.holders.is_empty() {
        return Ok(());
    }
    let next = document::derive(text);
    let staying: BTreeSet<&str> = next.primitives().map(|own| own.id.as_str()).collect();
    let is_renamed = |id: &&str| {
        let [before, after] = [&state.configuration, &next].map(|it| instances::numbering(it, id));
        before.is_some() != after.is_some()
    };
    let held = state.holders.keys().map(|instance| base(instance));
    match held.filter(|id| staying.contains(id)).find(is_renamed) {
        Some(id) => Err(Refusal::InstancesRenamed {
            resource: id.to_owned(),
        }
        .into()),
        None => Ok(()),
    }
}
