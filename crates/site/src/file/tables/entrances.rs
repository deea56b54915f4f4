//! `[entrances]`: each server takes clients at its own address.

use serde::Deserialize;

/// The `[entrances]` table. A site with Galera and without a virtual address has it by default.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Settings {
    /// The DNS name or the address of a load balancer, or a name with the addresses of all servers.
    pub(crate) name: Option<String>,
    pub(crate) health_port: u16,
    /// How long the load balancer needs to notice that a health port is closed.
    pub(crate) notice_s: u32,
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            name: None,
            health_port: 5412,
            notice_s: 3,
        }
    }
}
