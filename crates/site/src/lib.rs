//! From a short site file to a running cluster.
//!
//! [`mod@file`] reads the file, and [`render`] turns it into the hosts' files and the cluster configuration; neither does I/O.
//! [`up`] compares those with the hosts and changes what differs. [`import`] writes a site file for a Pacemaker cluster.
//! All of them ask the folders in `services` for what concerns one service.
#![forbid(unsafe_code)]

pub mod blueprint;
pub mod client;
mod common;
mod distribution;
mod error;
pub mod file;
pub mod host;
pub mod import;
#[cfg(test)]
mod layers;
mod merge;
mod plan;
mod quote;
mod read;
pub mod render;
pub mod secrets;
mod services;
mod steps;
mod template;
pub mod up;

pub use error::{Error, ErrorKind, Result};
pub use services::security::RENEWAL_FILE;
pub use services::security::firewall::{self, Port};
pub use services::watch::settings as watch_settings;

/// What a new site's database is restored to.
#[derive(Debug, Clone, Default)]
pub struct Restore {
    /// The point.
    pub to: String,
    /// Backups that are only read, in the place of the site's destination.
    pub from: Option<String>,
    /// The GTIDs of transactions to leave out.
    pub skipped: Vec<String>,
}

/// The number, from 1, of the line that contains a byte offset.
fn line_number(text: &str, offset: usize) -> usize {
    1 + text.bytes().take(offset).filter(|b| *b == b'\n').count()
}
