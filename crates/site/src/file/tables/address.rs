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
}
