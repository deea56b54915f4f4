//! What a node is started with.

use std::collections::BTreeMap;

use crate::api::batch::Saved;
use crate::api::event::{Part, Peer};
use crate::base::ids::{Incarnation, Lineage, NodeName, RaftId, RunId};
use crate::base::lease::WATCHDOG_WAITS;
use crate::base::level::Level;

/// Everything a node knows when its daemon starts.
#[derive(Debug, Clone)]
pub struct Start {
    /// Its name.
    pub name: NodeName,
    /// This boot (from tmpfs) and this session (drawn anew).
    pub incarnation: Incarnation,
    /// Who it is in the cluster.
    pub identity: Identity,
    /// Seed of its jitter.
    pub seed: u64,
    /// What its store gave back; empty at the very first start.
    pub saved: Saved,
    /// What an earlier session of the daemon left behind on this boot.
    pub inventory: Inventory,
    /// Its clocks' settings.
    pub timing: Timing,
    /// What this version speaks: `Level::CURRENT` in every shipped program.
    pub speaks: Level,
}

/// Who a node is in the cluster: written once by `init` or `join`.
#[derive(Debug, Clone, Default, PartialEq, minicbor::Encode, minicbor::Decode)]
pub struct Identity {
    /// The cluster's name.
    #[n(0)]
    pub cluster: String,
    /// The cluster's lineage.
    #[n(1)]
    pub lineage: Lineage,
    /// Its number in the consensus; a wiped disk gets a new one.
    #[n(2)]
    pub raft_id: RaftId,
    /// The founding state, the same on every founding node; `None` on a node that joined. It counts only
    /// while the store is empty.
    #[n(3)]
    pub genesis: Option<Genesis>,
    /// The members it was told of when it joined, with their numbers: whom to talk to before the log comes.
    #[n(4)]
    pub contacts: Vec<Founder>,
}

/// The state a cluster begins with.
#[derive(Debug, Clone, Default, PartialEq, minicbor::Encode, minicbor::Decode)]
pub struct Genesis {
    /// The founding members: usually one (`init`); the others join.
    #[n(0)]
    pub founders: Vec<Founder>,
    /// The first configuration (crm text); may be empty.
    #[n(1)]
    pub configuration: String,
}

/// A member as it is written down before the log is there.
#[derive(Debug, Clone, PartialEq, minicbor::Encode, minicbor::Decode)]
pub struct Founder {
    /// Its name.
    #[n(0)]
    pub name: NodeName,
    /// Its number in the consensus.
    #[n(1)]
    pub raft_id: RaftId,
    /// `host:port` for each link.
    #[n(2)]
    pub addresses: Vec<String>,
    /// Fingerprint of its certificate (SHA-256, hex); empty where the shell does not check one.
    #[n(3)]
    pub fingerprint: String,
    /// A voter that runs no resource unless a constraint names it.
    #[n(4)]
    pub is_witness: bool,
    /// It follows and runs resources, and never votes.
    #[n(5)]
    #[cbor(default)]
    pub is_remote: bool,
}

impl Founder {
    /// As the links need it.
    #[must_use]
    pub fn peer(&self) -> Peer {
        Peer {
            name: self.name.clone(),
            addresses: self.addresses.clone(),
            fingerprint: self.fingerprint.clone(),
            admitted_wall_ms: 0,
            // Who let this node in has told it that much of the others.
            part: match self.is_witness || self.is_remote {
                true => Part::Other,
                false => Part::Untold,
            },
        }
    }
}

/// What an earlier session of the daemon left behind on this boot (all of it from tmpfs).
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Inventory {
    /// The records of `Effect::Remember`.
    pub remembered: BTreeMap<String, Vec<u8>>,
    /// Runs that still go on: the shell watches them again and reports each end as `AgentDone` under the
    /// same number, with `Outcome::Lost` where the exit code is not known. `Event::Inventory` tells more of
    /// them, and of those that have ended.
    pub running: Vec<RunId>,
}

/// Settings of the timers. Those that the configuration also has (`detection-time`) are taken from there
/// once a configuration is known.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Timing {
    /// No answer on any link for so long: the peer is lost.
    pub detection_ms: u64,
    /// By when an armed hardware watchdog has surely reset this host (`lease::watchdog_promise_ms`); `None` where nothing is promised.
    pub watchdog_ms: Option<u64>,
    /// How long the device waits for a feeding: it may reset this host as soon as that.
    pub watchdog_timeout_ms: u64,
    /// The device is fed only as far as it is allowed, whatever this session promises: an earlier one may have.
    pub is_watchdog_bound: bool,
    /// How long an orderly shutdown waits for the drain.
    pub drain_ms: u64,
    /// So many members make plans that take longer than their leader may be silent: made beside its steps from then on.
    pub plans_aside_from: usize,
    /// Entries of the log before a snapshot takes their place.
    pub log_entries_max: usize,
    /// What the replicated state of a peer's snapshot may take in this host's memory, bytes.
    pub state_bytes_max: usize,
    /// The host's cores, for the default of `node-action-limit`.
    pub cores: u32,
}

impl Timing {
    /// What is promised to the others of the watchdog: nothing where it could reset this host while a leader is elected.
    #[must_use]
    pub fn promised_ms(&self, detection_ms: u64) -> Option<u64> {
        let is_long = self.watchdog_timeout_ms >= WATCHDOG_WAITS * detection_ms;
        self.watchdog_ms.filter(|_| is_long)
    }
}

impl Default for Timing {
    fn default() -> Self {
        Self {
            detection_ms: 1_000,
            watchdog_ms: None,
            watchdog_timeout_ms: u64::MAX,
            is_watchdog_bound: false,
            drain_ms: 600_000,
            plans_aside_from: crate::base::bounds::MANY_MEMBERS,
            log_entries_max: crate::base::bounds::LOG_ENTRIES_MAX,
            state_bytes_max: crate::base::bounds::DECODED_BYTES_MAX,
            cores: 4,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Before the log has come a witness could otherwise have a newcomer trust an authority of its own.
    #[test]
    fn who_lets_a_node_in_tells_who_replaces_no_authority() {
        for (is_witness, is_remote, part) in [
            (false, false, Part::Untold),
            (true, false, Part::Other),
            (false, true, Part::Other),
        ] {
            let founder = Founder {
                name: "n1".into(),
                raft_id: RaftId(1),
                addresses: Vec::new(),
                fingerprint: String::new(),
                is_witness,
                is_remote,
            };
            assert_eq!(founder.peer().part, part);
        }
    }
}
