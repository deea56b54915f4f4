//! Reads from the installed agents what the cluster must know about a fence device. These functions block.

use quorate_core::api::event::AgentCall;
use quorate_core::state::devices::Device;
use quorate_model::fence_agents::{Traits, names};

use crate::execute::{Ended, Reaping, execute};
use crate::surroundings::Surroundings;
use crate::{metadata, programs};

/// The traits of an agent, if it is installed here and prints its metadata.
#[must_use]
pub fn traits(surroundings: &Surroundings, agent: &str) -> Option<Traits> {
    let description = metadata::describe(surroundings, "stonith", None, agent).ok()?;
    Some(description.fencing)
}

/// The nodes that a plugin lists (`gethosts`), if it succeeds.
#[must_use]
pub fn targets(
    surroundings: &Surroundings,
    device: &Device,
    timeout_ms: u64,
) -> Option<Vec<String>> {
    let call = AgentCall {
        resource: device.id.clone(),
        class: "stonith".to_owned(),
        agent: device.agent.clone(),
        action: "list".to_owned(),
        parameters: [device.parameters.as_slice(), &device.own].concat(),
        timeout_ms,
        ..AgentCall::default()
    };
    let call = crate::secrets::resolve(&surroundings.secrets, &call).ok()?;
    let program = programs(surroundings, &call).ok()?.pop()?;
    let finished = execute(&program, Reaping::Group, None);
    let listed = names(&finished.stdout).map(str::to_owned);
    matches!(finished.ended, Ended::Exited(0)).then(|| listed.collect())
}
