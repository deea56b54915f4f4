//! Options of the verbs that work on this host's files.

use std::path::PathBuf;

use quorate_client::error::{Error, ErrorCode};
use quorate_node::config;
use quorate_node::files::Paths;

/// The three directories.
#[derive(Debug, Clone, clap::Args)]
pub struct Directories {
    /// Directory that contains `node.toml`.
    #[arg(
        long,
        default_value = "/etc/quorate",
        value_name = "DIR",
        env = "QUORATE_CONFIG",
        hide_env_values = true,
        help_heading = "Directories"
    )]
    pub config: PathBuf,
    /// Directory for the replicated log and the keys.
    #[arg(
        long,
        default_value = "/var/lib/quorate",
        value_name = "DIR",
        env = "QUORATE_STATE",
        hide_env_values = true,
        help_heading = "Directories"
    )]
    pub state: PathBuf,
    /// Directory for the socket, the boot number and running agents; must be on a tmpfs.
    #[arg(
        long,
        default_value = "/run/quorate",
        value_name = "DIR",
        env = "QUORATE_RUN",
        hide_env_values = true,
        help_heading = "Directories"
    )]
    pub runtime: PathBuf,
}

impl Directories {
    /// As the daemon wants them.
    pub fn paths(&self) -> Paths {
        Paths {
            config: self.config.clone(),
            state: self.state.clone(),
            runtime: self.runtime.clone(),
        }
    }
}

/// Addresses with their ports.
pub fn complete(addresses: &[String]) -> Result<Vec<String>, Error> {
    addresses
        .iter()
        .map(|a| {
            config::complete_address(a).map_err(|e| Error::new(ErrorCode::Usage, e.to_string(), ""))
        })
        .collect()
}
