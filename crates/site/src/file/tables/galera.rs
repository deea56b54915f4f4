//! `[galera]`.

use serde::Deserialize;

/// The `[galera]` table.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Settings {
    /// A port of the virtual address that leads to the servers other than the writer.
    pub(crate) read_port: Option<std::num::NonZeroU16>,
    pub(crate) commit_timeout_s: Option<u32>,
    pub(crate) flow_control_timeout_s: Option<u32>,
    pub(crate) scan_mib_per_s: Option<u32>,
    /// With `false`, all connections go through HAProxy.
    pub(crate) shortcut: Option<bool>,
}
