//! `[rabbitmq]`.

use serde::Deserialize;

/// The `[rabbitmq]` table.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Settings {
    pub(crate) cluster_name: Option<String>,
    pub vhost: String,
    pub user: String,
    pub(crate) queues: Queues,
    /// The prefix of an installation that replaces the distribution's package.
    pub(crate) installed_in: Option<String>,
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            cluster_name: None,
            vhost: "openstack".into(),
            user: "openstack".into(),
            queues: Queues::Quorum,
            installed_in: None,
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Queues {
    Quorum,
    Mirrored,
}
