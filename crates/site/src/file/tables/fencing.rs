//! `[fencing]`.

use std::collections::BTreeMap;

use serde::Deserialize;

/// The `[fencing]` table.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Settings {
    pub agent: String,
    pub user: Option<String>,
    /// The parameter that gets a host's secret.
    pub(crate) secret: Option<String>,
    /// In place of those that are known for the agent.
    pub(crate) packages: Option<Vec<String>>,
    #[serde(default)]
    pub parameters: BTreeMap<String, toml::Value>,
    #[serde(default)]
    pub(crate) levels: Vec<Level>,
}

type Parameters = BTreeMap<String, toml::Value>;

#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Level {
    pub(crate) name: String,
    pub agent: String,
    pub(crate) user: Option<String>,
    #[serde(default)]
    pub(crate) parameters: Parameters,
    /// By host: the further parameters of each outlet that feeds it. All of them must be off.
    pub(crate) outlets: BTreeMap<String, Vec<Parameters>>,
}
