//! What is made durable, and reading it back at a start.
//!
//! A `Batch` is one transaction. The store is redb over a `StorageBackend` that the shell gives: a file in
//! the daemon, a faulty disk in the simulator.

mod disk;
pub mod faulty;
mod held;
#[cfg(test)]
mod tests;

use crate::api::reason::Halt;
use crate::base::ids::NodeName;

pub use disk::{Store, initialise, open, open_at};

impl From<StoreError> for Halt {
    fn from(error: StoreError) -> Self {
        match error {
            StoreError::TooNew { what } => Self::VersionTooOld { detail: what },
            error => Self::BadState {
                error: error.to_string(),
            },
        }
    }
}

/// Why a disk could not be opened, made or written.
#[derive(Debug, thiserror::Error)]
pub enum StoreError {
    /// A record is damaged or contradicts another.
    #[error(
        "the Raft log file is damaged: {what}; run `quorate leave --wipe` on this node, remove it with `quorate remove` on another \
         node, and join it again"
    )]
    Damaged {
        /// Which record, and what is wrong.
        what: String,
    },
    /// Another process has it open.
    #[error("the Raft log file is in use by another process")]
    InUse,
    /// It holds a cluster already.
    #[error(
        "this node's disk already belongs to a cluster (node {name}); wipe its state directory first"
    )]
    NotEmpty {
        /// The name it was made for.
        name: NodeName,
    },
    /// The disk was made for another node.
    #[error("this disk belongs to node {found}, not to {expected}")]
    WrongNode {
        /// On the disk.
        found: NodeName,
        /// In the configuration.
        expected: NodeName,
    },
    /// A newer version wrote it.
    #[error("{what}")]
    TooNew {
        /// What it says, what this version can read, and the way out.
        what: String,
    },
    /// Reading or writing failed.
    #[error("{doing} failed: {reason}")]
    Failed {
        /// What was done.
        doing: &'static str,
        /// The system's reason.
        reason: String,
    },
}
