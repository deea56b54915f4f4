//! `[backup]`.

use std::collections::BTreeMap;

use serde::Deserialize;

/// The `[backup]` table.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Settings {
    /// A directory, or `NAME:PATH` for rclone.
    pub destination: String,
    /// The host with the directory.
    pub(crate) host: Option<String>,
    pub(crate) schedule: String,
    pub(crate) test_schedule: String,
    pub(crate) retention: String,
    pub work_directory: String,
    /// The options of the remote.
    pub rclone: BTreeMap<String, toml::Value>,
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            destination: "/var/backups/quorate".into(),
            host: None,
            schedule: "02:00".into(),
            test_schedule: "1d".into(),
            retention: "7d".into(),
            work_directory: "/var/lib/quorate-backup".into(),
            rclone: BTreeMap::new(),
        }
    }
}
