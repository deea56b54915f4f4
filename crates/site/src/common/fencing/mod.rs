//! The IDs of a host's fence devices, and the packages of their agents.

mod agents;
pub mod levels;

pub use agents::{PRESETS, Preset, packages};

use crate::file::{Role, Site};

/// The ID of a host's device, if it has one. A witness runs nothing, so it has one only if the file describes it.
pub fn device_of(site: &Site, name: &str) -> Option<String> {
    let host = &site.hosts[name];
    let is_described = host.role != Role::Witness || host.bmc.is_some() || !host.fence.is_empty();
    (site.fencing.is_some() && is_described).then(|| format!("fence-{name}"))
}

/// A host's levels of power devices, as `fencing_topology` writes them.
pub fn levels_of(site: &Site, host: &str) -> Vec<String> {
    let further = levels::all(site).filter_map(|it| it.of(host));
    device_of(site, host).into_iter().chain(further).collect()
}
