//! The settings of the backup services on one host. `quorate up` writes them from the site file.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use serde::Deserialize;
use serde::de::DeserializeOwned;

use crate::{Error, Result, cannot};

/// Where a database server has its [`Config`].
pub const CONFIG: &str = "/etc/quorate/backup/backup.toml";

/// The settings of a database server.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Config {
    /// The age identities, one on each line. The first one encrypts.
    pub key_file: PathBuf,
    /// For restore tests, locks and the site's files.
    pub work_directory: PathBuf,
    /// The local server.
    pub database: Database,
    /// Where the backups go.
    pub destination: Destination,
    /// When they are made, tested and removed.
    pub schedule: Schedule,
    /// What a lost site needs beside the database.
    #[serde(default)]
    pub site: SiteFiles,
    /// Commands that run once a day, by name.
    #[serde(default)]
    pub housekeeping: BTreeMap<String, Vec<String>>,
}

/// The local server.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Database {
    /// Its resource in the cluster.
    pub resource: String,
    /// Its socket.
    pub socket: PathBuf,
    /// Its data directory.
    pub directory: PathBuf,
}

/// Where the backups go.
#[derive(Debug, Clone, Deserialize)]
#[serde(tag = "kind", rename_all = "lowercase", deny_unknown_fields)]
pub enum Destination {
    /// A directory on this host.
    Directory {
        /// It must exist.
        path: PathBuf,
    },
    /// A directory that another host serves.
    Host {
        /// That host's name.
        name: String,
        /// Where it listens.
        address: SocketAddr,
        /// The secret that both sides have.
        secret_file: PathBuf,
    },
    /// A remote of rclone.
    Rclone {
        /// `NAME:PATH`.
        remote: String,
        /// rclone's configuration, if not root's own.
        config_file: Option<PathBuf>,
    },
}

/// When backups are made, tested and removed.
#[derive(Debug, Clone, Copy, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Schedule {
    /// The period of base backups.
    pub every_s: u32,
    /// Their time within the period, which counts from midnight UTC of 1 January 1970.
    pub offset_s: u32,
    /// The period of restore tests; 0 for none.
    pub test_every_s: u32,
    /// How far back a restore must be possible.
    pub retention_s: u32,
}

/// What a lost site needs beside the database.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct SiteFiles {
    /// Files and directories. Those that do not exist are left out.
    pub paths: Vec<PathBuf>,
    /// Commands whose output is saved under a file name.
    pub exports: BTreeMap<String, Vec<String>>,
}

/// The settings of the host that serves the directory.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct StoreConfig {
    /// The directory.
    pub path: PathBuf,
    /// Where to listen.
    pub address: SocketAddr,
    /// The secret that both sides have.
    pub secret_file: PathBuf,
}

/// Reads a file of settings.
pub fn read<T: DeserializeOwned>(path: &Path) -> Result<T> {
    let text = std::fs::read_to_string(path).map_err(cannot("read", path))?;
    toml::from_str(&text).map_err(|error| {
        Error::failed(format!("{}: {}", path.display(), error.message()))
            .help("`quorate up` writes this file again")
    })
}
