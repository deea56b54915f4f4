//! Servers whose loss the cluster could not recover from, because nothing can fence them.

use quorate_model::fence_agents::KDUMP_AGENT;

use super::{Device, of, topology};
use crate::api::reason::Wait;
use crate::base::ids::NodeName;
use crate::state::ClusterState;
use crate::state::{facts, leases};

/// All servers that are not protected.
#[must_use]
pub fn gaps(state: &ClusterState) -> Vec<(&NodeName, Wait)> {
    let devices = of(state);
    let servers = state.members.iter();
    servers
        .filter(|(_, member)| !member.is_witness)
        .filter_map(|(name, _)| Some((name, gap_among(&devices, state, name)?)))
        .collect()
}

/// The same for one server, which need not be a member yet.
#[must_use]
pub fn gap(state: &ClusterState, server: &NodeName) -> Option<Wait> {
    gap_among(&of(state), state, server)
}

fn gap_among(devices: &[Device], state: &ClusterState, server: &NodeName) -> Option<Wait> {
    let is_empty = state.configuration.primitives().next().is_none();
    // A single node has no peer that could fence it or take over.
    if is_empty || state.members.len() < 2 || !facts::is_fencing_enabled(state) {
        return None;
    }

    let lasting = state.members.values().filter(|member| !member.is_remote);
    let lasting_count = lasting.count();
    let is_all_leased = || {
        leases::resources(state).len() == state.configuration.primitives().count()
            && !state.is_remote(server)
    };
    let is_of_pair = lasting_count == 2 && state.is_voter(server);
    let status = state.node(server);
    let has_watchdog = status.is_some_and(|status| status.watchdog_ms.is_some());
    let acts = |level: &Vec<Device>| level.iter().all(|device| device.agent != KDUMP_AGENT);
    match topology::levels(devices, state, server) {
        Ok(levels) if !levels.iter().any(acts) => Some(Wait::NotFenceable {
            node: server.clone(),
            why: format!("{KDUMP_AGENT} confirms only a kernel crash"),
        }),
        Err(_) if has_watchdog && !is_of_pair => None,
        Err(_) if lasting_count > 2 && is_all_leased() => None,
        Err(why) => Some(Wait::NotFenceable {
            node: server.clone(),
            why: why.to_string(),
        }),
        Ok(levels) if is_of_pair && !levels.iter().any(|level| acts(level) && can_prove(level)) => {
            Some(Wait::NoPowerReading)
        }
        Ok(_) => None,
    }
}

/// Rule R4: every power device of the level can prove that the target's boot has ended, and there is one.
#[must_use]
pub fn can_prove(level: &[Device]) -> bool {
    let switches = level.iter().filter(|device| device.switches_power());
    let mut switches = switches.peekable();
    switches.peek().is_some()
        && switches.all(|device| device.traits.reads_power || device.is_success_proof())
}
