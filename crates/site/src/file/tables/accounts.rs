//! `[accounts]`.

use serde::Deserialize;

/// Accounts that belong to no service.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Settings {
    /// They see the server's figures and all sessions, and no table's rows.
    pub(crate) monitoring: Vec<String>,
    /// They can dump the databases of all services.
    pub(crate) dump: Vec<String>,
}
