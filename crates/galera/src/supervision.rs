//! What a member does next with its own server.

use std::fmt;

use crate::cluster::{Cluster, Host, Member};
use crate::election::{Data, Outcome, data_of};
use crate::record::Phase;

/// How long servers outside the primary component get to form it again, if none serves.
const MERGE_MS: u64 = 10_000;
/// How long a server gets to return to a primary component that exists.
const REJOIN_MS: u64 = 60_000;
/// How long a server may leave queries unanswered.
const SILENT_MS: u64 = 60_000;
/// The same, if the other servers have already dropped it.
const SILENT_AND_DROPPED_MS: u64 = 2_000;

/// How to start a server.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Launch {
    /// As a new primary component.
    Bootstrap,
    /// As a member of the existing one.
    Join {
        /// Its files must be replaced by a full state transfer.
        discards_files: bool,
        /// The servers that can send a transfer without blocking the writer.
        donors: Vec<String>,
    },
}

/// What a member knows about its running server.
#[derive(Debug, Clone, Default)]
pub struct Observation {
    /// Its phase.
    pub phase: Phase,
    /// For how long it has been in that phase.
    pub phase_ms: u64,
    /// For how long it has not answered a query. It is 0 before its first answer.
    pub silent_ms: u64,
    /// For how long a starting server has not changed its files.
    pub idle_ms: u64,
    /// Its last primary view: each member's name and UUID.
    pub view: Vec<(String, String)>,
    /// The UUIDs on its eviction list.
    pub evicted: Vec<String>,
}

/// What to do with a running server.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Step {
    /// Nothing.
    Continue,
    /// Evict the members with these UUIDs.
    Evict(Vec<String>),
    /// Empty the eviction list. While it has entries, a joining member suspends all writes for the suspect timeout.
    ForgetEvictions,
    /// Declare it the primary component.
    BecomePrimary,
    /// Shut it down, so that it can take part in an election or join again.
    Restart,
    /// Kill it. The resource has failed.
    Fail(Trouble),
}

/// Why a server is killed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Trouble {
    /// It does not answer.
    Hung,
    /// Its start or state transfer makes no progress.
    TransferStalled,
    /// No server is left that could send it data.
    DonorLost,
}

impl fmt::Display for Trouble {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(match self {
            Self::Hung => "the server does not answer queries",
            Self::TransferStalled => {
                "the starting server has not changed its files within transfer_timeout"
            }
            Self::DonorLost => "no server is left to send a state transfer",
        })
    }
}

impl Cluster {
    fn others<'c>(&'c self, name: &'c str) -> impl Iterator<Item = &'c Member> + Clone {
        self.servers
            .iter()
            .filter(move |server| server.name != name)
    }

    fn serving<'c>(&'c self, except: &'c str) -> impl Iterator<Item = &'c Member> + Clone {
        self.others(except)
            .filter(|server| server.phase().is_serving())
    }

    /// A primary component exists, and has finished removing this member's former process.
    fn admits(&self, name: &str) -> bool {
        let mut serving = self.serving(name).peekable();
        serving.peek().is_some()
            && serving.all(|server| !server.record.view.iter().any(|it| it == name))
    }

    /// Whether a waiting server starts now. It must record its new phase, and get the same answer again, before it does: of two servers
    /// that decide at once, at least one then sees the other.
    #[must_use]
    pub fn launch(&self, name: &str) -> Option<Launch> {
        let is_starting =
            |server: &Member| matches!(server.phase(), Phase::Joining | Phase::Bootstrapping);
        if !self.has_quorum || self.others(name).any(is_starting) {
            return None;
        }
        if self.election().outcome == Outcome::Winner(name.to_owned()) {
            return Some(Launch::Bootstrap);
        }
        let next = self
            .servers
            .iter()
            .find(|server| server.phase() == Phase::Waiting)?;
        let is_writer = |server: &Member| {
            self.last_writer
                .as_ref()
                .is_some_and(|it| it.name == server.name)
        };
        (next.name == name && self.admits(name)).then(|| Launch::Join {
            discards_files: data_of(next, &self.history()) == Data::Diverged,
            donors: self
                .serving(name)
                .filter(|it| !is_writer(it))
                .map(|it| it.name.clone())
                .collect(),
        })
    }

    /// Whether the arbitrator runs. `started_in` is the epoch in which its process started: it cannot join a later one.
    #[must_use]
    pub fn needs_arbitrator(&self, name: &str, started_in: Option<u64>) -> bool {
        match started_in {
            Some(epoch) => {
                epoch == self.history().epoch
                    && self.servers.iter().any(|it| it.phase().is_running())
            }
            // Members that join at the same time can pause all writes for the suspect timeout.
            None => {
                let is_joining =
                    |it: &Member| matches!(it.phase(), Phase::Waiting | Phase::Joining);
                self.has_quorum && self.admits(name) && !self.servers.iter().any(is_joining)
            }
        }
    }

    /// What to do with the running server of `name`.
    #[must_use]
    pub fn step(&self, name: &str, server: &Observation, transfer_timeout_ms: u64) -> Step {
        let is_dropped = self.has_quorum && self.admits(name);
        if server.silent_ms
            >= if is_dropped {
                SILENT_AND_DROPPED_MS
            } else {
                SILENT_MS
            }
        {
            return Step::Fail(Trouble::Hung);
        }
        match server.phase {
            Phase::Joining | Phase::Bootstrapping if server.idle_ms >= transfer_timeout_ms => {
                Step::Fail(Trouble::TransferStalled)
            }
            // Without quorum the log may be out of date, and the other side of a partition may be acting on a newer one.
            _ if !self.has_quorum => Step::Continue,
            Phase::Joining if server.idle_ms >= MERGE_MS && self.serving(name).next().is_none() => {
                Step::Fail(Trouble::DonorLost)
            }
            Phase::NonPrimary => self.step_outside(name, server),
            Phase::Synced | Phase::Donor => {
                let is_dead = |it: &Member| !it.phase().is_running() || it.host == Host::Isolated;
                let dead = server
                    .view
                    .iter()
                    .filter(|(other, _)| other != name && self.member(other).is_some_and(is_dead));
                let uuids = Vec::from_iter(
                    dead.map(|(_, uuid)| uuid.clone())
                        .filter(|uuid| !server.evicted.contains(uuid)),
                );
                let is_evicting = server
                    .view
                    .iter()
                    .any(|(_, uuid)| server.evicted.contains(uuid));
                if !uuids.is_empty() {
                    Step::Evict(uuids)
                } else if server.evicted.is_empty() || is_evicting {
                    Step::Continue
                } else {
                    Step::ForgetEvictions
                }
            }
            _ => Step::Continue,
        }
    }

    fn step_outside(&self, name: &str, server: &Observation) -> Step {
        let mut running = self.others(name).filter(|it| it.phase().is_running());
        let is_alone = running.clone().next().is_none();
        // Half of a view cannot have continued by itself, so the survivor has received every transaction.
        let is_fenced = |other: &str| self.member(other).is_some_and(|it| it.host == Host::Fenced);
        let is_survivor = matches!(&server.view[..], [(a, _), (b, _)] if (a == name && is_fenced(b)) || (b == name && is_fenced(a)));
        if is_alone {
            return if is_survivor {
                Step::BecomePrimary
            } else {
                Step::Restart
            };
        }
        // Its fencing is awaited.
        if running.any(|it| it.host != Host::Online) {
            return Step::Continue;
        }
        let patience_ms = if self.serving(name).next().is_some() {
            REJOIN_MS
        } else {
            MERGE_MS
        };
        if server.phase_ms >= patience_ms {
            Step::Restart
        } else {
            Step::Continue
        }
    }
}
