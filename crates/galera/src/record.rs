//! What a member keeps in the cluster's log. It is stored as JSON: add fields only with a default, and rename nothing.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::position::Position;

/// What a member is doing.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Phase {
    /// The resource does not run there.
    #[default]
    Stopped,
    /// The resource runs, and waits before it starts its server.
    Waiting,
    /// The server is starting a new primary component.
    Bootstrapping,
    /// The server is starting, and receives what it lacks.
    Joining,
    /// The server is an up-to-date member of the primary component.
    Synced,
    /// The same, while it sends a state transfer or is desynchronized.
    Donor,
    /// The server runs outside the primary component.
    NonPrimary,
    /// `garbd` runs.
    Arbitrating,
}

impl Phase {
    /// A process exists, or may exist.
    #[must_use]
    pub fn is_running(self) -> bool {
        !matches!(self, Self::Stopped | Self::Waiting)
    }

    /// The server can be the writer.
    #[must_use]
    pub fn is_serving(self) -> bool {
        matches!(self, Self::Synced | Self::Donor)
    }
}

/// One member's record.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub struct Record {
    /// The boot of the host in which `phase` was recorded.
    pub boot: u64,
    /// What the member is doing.
    pub phase: Phase,
    /// How many times the server has started and then served. It can become the writer only after this was recorded.
    pub term: u64,
    /// The position of its files. It is removed before the server starts.
    pub position: Option<Position>,
    /// The members of the last primary view that the server was in.
    pub view: Vec<String>,
    /// The cluster's history when the server last served.
    pub history: History,
    /// Why the member cannot proceed, if the cause is on its host.
    pub problem: Option<String>,
}

/// What must be known to restart the cluster after a full outage.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub struct History {
    /// The number of bootstraps so far.
    pub epoch: u64,
    /// The cluster's state UUID; empty before the first bootstrap.
    pub uuid: String,
    /// The servers that the primary component has continued without.
    pub behind: BTreeMap<String, Bound>,
}

/// A server holds no acknowledged transaction after `seqno`. This is true until its term changes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Bound {
    /// The server's term.
    pub term: u64,
    /// The last transaction that it can have acknowledged.
    pub seqno: i64,
    /// The cluster was bootstrapped at `seqno` and has reused the numbers after it. Files beyond it must be replaced.
    pub is_fork: bool,
}

impl History {
    /// Combines two members' copies.
    #[must_use]
    pub(crate) fn merged(mut self, other: &Self) -> Self {
        if other.epoch > self.epoch {
            return other.clone();
        }
        let rank = |bound: &Bound| (bound.term, bound.is_fork, -bound.seqno);
        for (name, bound) in other.behind.iter().filter(|_| other.epoch == self.epoch) {
            let kept = self.behind.entry(name.clone()).or_insert(*bound);
            if rank(bound) > rank(kept) {
                *kept = *bound;
            }
        }
        self
    }
}
