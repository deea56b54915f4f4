//! `[address_resource]`.

use std::collections::BTreeMap;

use serde::Deserialize;

/// The `[address_resource]` table.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Settings {
    pub(crate) agent: Option<String>,
    pub(crate) parameters: BTreeMap<String, toml::Value>,
    pub(crate) timeout_s: Option<u32>,
    /// What the agent or the hook needs, beside what `up` knows of.
    pub(crate) packages: Vec<String>,
    /// Whether another agent than the default may fail over without fencing.
    pub(crate) lease: Option<bool>,
    /// A program on each server that has the provider route the address there.
    pub(crate) hook: Option<String>,
    /// A port that only the holder opens, for a provider's load balancer that passes the address on.
    pub(crate) probe_port: Option<std::num::NonZeroU16>,
}
