//! From a short site file to a running cluster.
//!
//! [`mod@file`] reads the file, and [`render`] turns it into the hosts' files and the cluster configuration; neither does I/O.
//! [`up`] compares those with the hosts and changes what differs. [`import`] writes a site file for a Pacemaker cluster.
//! All of them ask the folders in `services` for what concerns one service.
#![forbid(unsafe_code)]

pub mod blueprint;
pub mod client;
mod distribution;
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

/// Why something could not be done.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Problem {
    /// The kind of failure, for the exit code.
    pub kind: ProblemKind,
    /// What is wrong, and where.
    pub message: String,
    /// What to do about it.
    pub help: String,
}

/// The kinds of [`Problem`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ProblemKind {
    /// An input file is wrong. No host was touched.
    Input,
    /// A step failed.
    Failed,
    /// The operator did not agree to a change.
    NotConfirmed,
}

impl Problem {
    fn input(message: impl Into<String>, help: impl Into<String>) -> Self {
        Self {
            kind: ProblemKind::Input,
            message: message.into(),
            help: help.into(),
        }
    }

    fn failed(message: impl Into<String>, help: impl Into<String>) -> Self {
        Self {
            kind: ProblemKind::Failed,
            ..Self::input(message, help)
        }
    }
}

/// The result of anything in this crate that can fail.
pub type Result<T> = std::result::Result<T, Problem>;

/// The number, from 1, of the line that contains a byte offset.
fn line_number(text: &str, offset: usize) -> usize {
    1 + text.bytes().take(offset).filter(|b| *b == b'\n').count()
}
