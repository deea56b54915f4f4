//! `[watch]`.

use serde::Deserialize;

/// The `[watch]` table.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Settings {
    pub(crate) restart_after_s: u32,
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            restart_after_s: 30,
        }
    }
}
