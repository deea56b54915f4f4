//! Options that every verb has.

use std::path::PathBuf;

use quorate_client::context::{Context, Remote, SOCKET};

/// Global options.
#[derive(Debug, Clone, clap::Args)]
#[command(next_help_heading = "Global options")]
pub struct Global {
    /// Print JSON.
    #[arg(long, global = true)]
    pub json: bool,
    /// Path of the local daemon's socket.
    #[arg(
        long,
        global = true,
        env = "QUORATE_SOCKET",
        hide_env_values = true,
        default_value = SOCKET,
        value_name = "FILE"
    )]
    pub socket: PathBuf,
    /// Do not prompt for confirmation.
    #[arg(long, short = 'y', global = true)]
    pub yes: bool,
    /// Connect to a node over the network, as HOST or HOST:PORT (the default port is 5407).
    #[arg(
        long,
        global = true,
        env = "QUORATE_REMOTE",
        hide_env_values = true,
        value_name = "ADDRESS",
        requires = "credentials"
    )]
    pub remote: Option<String>,
    /// Credentials for --remote, as created by `quorate client add`.
    #[arg(
        long,
        global = true,
        env = "QUORATE_CREDENTIALS",
        hide_env_values = true,
        value_name = "FILE"
    )]
    pub credentials: Option<PathBuf>,
    /// Operate the site of this file from here, over the ssh and sudo with which `up` has built it.
    #[arg(
        long = "site",
        global = true,
        env = "QUORATE_SITE",
        hide_env_values = true,
        value_name = "FILE",
        conflicts_with = "remote"
    )]
    pub site_file: Option<PathBuf>,
}

impl From<Global> for Context {
    fn from(global: Global) -> Self {
        Self {
            json: global.json,
            socket: global.socket,
            yes: global.yes,
            remote: global
                .remote
                .zip(global.credentials)
                .map(|(address, credentials)| Remote::Network {
                    address,
                    credentials,
                }),
        }
    }
}
