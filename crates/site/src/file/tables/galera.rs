//! `[galera]`.

use serde::Deserialize;

/// The `[galera]` table: parameters of `ocf:quorate:galera`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Settings {
    pub(crate) commit_timeout_s: Option<u32>,
    pub(crate) flow_control_timeout_s: Option<u32>,
}
