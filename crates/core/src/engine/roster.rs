//! The members as the log tells them: the engine's own part of the replicated state.
//!
//! `Roster = fold(snapshot, committed entries)`, the same on every node. It knows names, addresses, lives and
//! the pair record; who votes is decided by the consensus library's configuration, which it mirrors.

use std::collections::BTreeMap;

use crate::api::event::{Part, Peer};
use crate::api::members::Member;
pub use crate::api::members::MemberRole as Role;
use crate::api::reason::Refusal;
use crate::api::start::Founder;
use crate::base::ids::{Boot, Incarnation, NodeName, RaftId};
use crate::base::level::Level;
use crate::engine::wire::entry::{Addresses, Change, ChangeKind, LevelChange, Pair, Started};

/// All members.
#[derive(Debug, Clone, Default, PartialEq, minicbor::Encode, minicbor::Decode)]
#[cbor(map)]
pub struct Roster {
    /// By number.
    #[n(0)]
    pub members: BTreeMap<u64, Record>,
    /// The next number to give; numbers are never used again.
    #[n(1)]
    pub next_raft_id: u64,
    /// R2: the lives that the last `pair` entry names; cleared by every configuration change.
    #[n(2)]
    pub pair: Option<Pair>,
    /// Removed voters that have not acknowledged their removal.
    #[n(3)]
    pub departing: BTreeMap<u64, Departing>,
    /// The level that the cluster runs at.
    #[n(4)]
    #[cbor(default)]
    pub level: Level,
    /// An operator holds it there.
    #[n(5)]
    #[cbor(default)]
    pub is_level_held: bool,
    /// The entry that took the level back last: a version of the lower level cannot read the log before it.
    #[n(6)]
    #[cbor(default)]
    pub lowered_at: u64,
    /// Members that an administrator has given up. Whoever is back with its disk is to hear that the others have gone on without it: it may
    /// lead alone by what that says, and take them for lost.
    #[n(7)]
    #[cbor(default)]
    pub given_up: BTreeMap<u64, Departing>,
}

/// A removed voter that has not acknowledged its removal.
#[derive(Debug, Clone, PartialEq, minicbor::Encode, minicbor::Decode)]
#[cbor(map)]
pub struct Departing {
    /// Its name.
    #[n(0)]
    pub name: NodeName,
    /// Where it is told.
    #[n(1)]
    pub addresses: Vec<String>,
}

/// One member.
#[derive(Debug, Clone, PartialEq, minicbor::Encode, minicbor::Decode)]
#[cbor(map)]
pub struct Record {
    /// Its name.
    #[n(0)]
    pub name: NodeName,
    /// `host:port` for each link.
    #[n(1)]
    pub addresses: Vec<String>,
    /// Its role.
    #[n(2)]
    pub role: Role,
    /// The last life that was committed.
    #[n(3)]
    pub incarnation: Option<Incarnation>,
    /// The number of that start of its disk.
    #[n(4)]
    pub start: u64,
    /// A learner that becomes a voter as soon as it has caught up.
    #[n(5)]
    pub promote: bool,
    /// The boot that a pair's certificate ended: it must never be heard of again.
    #[n(6)]
    pub fenced_boot: Option<Boot>,
    /// The start of its disk in which it gave its vote back as it left; a later one gets it again.
    #[n(7)]
    pub left_start: Option<u64>,
    /// The level that it spoke in that life.
    #[n(8)]
    #[cbor(default)]
    pub speaks: Level,
}

impl Record {
    /// It never votes: it follows and executes.
    #[must_use]
    pub fn is_remote(&self) -> bool {
        self.role == Role::Learner && !self.promote
    }

    /// A learner that is waiting for its vote, and not about to end.
    #[must_use]
    pub fn wants_vote(&self) -> bool {
        self.promote && self.left_start.is_none_or(|left| self.start > left)
    }
}

impl Roster {
    /// The roster of a new cluster.
    #[must_use]
    pub fn founding(founders: &[Founder]) -> Self {
        let members: BTreeMap<u64, Record> = founders
            .iter()
            .map(|founder| {
                let record = Record {
                    name: founder.name.clone(),
                    addresses: founder.addresses.clone(),
                    role: if founder.is_remote {
                        Role::Learner
                    } else {
                        Role::Voter
                    },
                    incarnation: None,
                    start: 0,
                    promote: false,
                    fenced_boot: None,
                    left_start: None,
                    speaks: Level::FIRST,
                };
                (founder.raft_id.0, record)
            })
            .collect();
        let next_raft_id = members.keys().last().map_or(1, |last| last + 1);
        Self {
            members,
            next_raft_id,
            ..Self::default()
        }
    }

    /// The member of this name, with its number.
    #[must_use]
    pub fn by_name(&self, name: &NodeName) -> Option<(u64, &Record)> {
        self.members
            .iter()
            .find(|(_, record)| record.name == *name)
            .map(|(&id, record)| (id, record))
    }

    /// Whether it tells of that number, or has told of it.
    #[must_use]
    pub fn may_know(&self, id: RaftId) -> bool {
        !self.members.is_empty() && id.0 < self.next_raft_id
    }

    /// Numbers of all voters.
    #[must_use]
    pub fn voters(&self) -> Vec<u64> {
        self.with_role(Role::Voter)
    }

    /// Numbers of those that follow without a vote.
    #[must_use]
    pub fn learners(&self) -> Vec<u64> {
        self.with_role(Role::Learner)
    }

    fn with_role(&self, role: Role) -> Vec<u64> {
        let members = self.members.iter();
        let with = members.filter(|(_, record)| record.role == role);
        with.map(|(&id, _)| id).collect()
    }

    /// A configuration entry takes effect.
    pub fn change(&mut self, change: &Change) {
        self.pair = None;
        self.next_raft_id = self.next_raft_id.max(change.raft_id + 1);
        match change.kind {
            ChangeKind::AddLearner => {
                let earlier = self.members.get(&change.raft_id);
                let record = Record {
                    name: change.name.clone(),
                    addresses: change.addresses.clone(),
                    role: Role::Learner,
                    incarnation: earlier.and_then(|record| record.incarnation),
                    start: earlier.map_or(0, |record| record.start),
                    promote: change.promote,
                    fenced_boot: earlier.and_then(|record| record.fenced_boot),
                    left_start: earlier
                        .filter(|record| record.role == Role::Voter)
                        .map(|record| record.start),
                    speaks: earlier.map_or(Level::FIRST, |record| record.speaks),
                };
                self.departing.remove(&change.raft_id);
                self.members.insert(change.raft_id, record);
            }
            ChangeKind::AddVoter => {
                // Only under an administrator's force: all others leave next, and none of them can be told now.
                if change.certificate.is_some() {
                    self.give_up_all_but(change.raft_id);
                }
                if let Some(record) = self.members.get_mut(&change.raft_id) {
                    record.role = Role::Voter;
                    record.promote = false;
                    record.left_start = None;
                }
            }
            ChangeKind::Remove => self.remove(change),
        }
    }

    fn give_up_all_but(&mut self, survivor: u64) {
        let others = self.members.iter().filter(|(id, _)| **id != survivor);
        let given_up = others.map(|(id, record)| {
            let (name, addresses) = (record.name.clone(), record.addresses.clone());
            (*id, Departing { name, addresses })
        });
        self.given_up.extend(given_up.collect::<Vec<_>>());
    }

    fn remove(&mut self, change: &Change) {
        let fenced = change.certificate.as_ref().and_then(|proof| proof.boot);
        if let Some(boot) = fenced {
            if let Some(record) = self.members.get_mut(&change.raft_id) {
                record.role = Role::Returning;
                record.fenced_boot = Some(boot);
            }
            return;
        }
        let Some(record) = self.members.remove(&change.raft_id) else {
            return;
        };
        // With a certificate it is known to be off: under an administrator's force, or since it was fenced before.
        if record.role == Role::Voter && change.certificate.is_none() {
            let departing = Departing {
                name: record.name,
                addresses: record.addresses,
            };
            self.departing.insert(change.raft_id, departing);
        }
    }

    /// A member has started.
    pub fn started(&mut self, started: &Started) {
        let Some(record) = self.members.get_mut(&started.raft_id) else {
            return;
        };
        if started.start < record.start {
            return;
        }
        record.start = started.start;
        record.incarnation = Some(started.incarnation);
        record.speaks = started.speaks;
        // A node that took its name over under a new number shows that the old disk is gone.
        let name = record.name.clone();
        self.departing.retain(|_, departed| departed.name != name);
        self.given_up.retain(|_, departed| departed.name != name);
    }

    /// Whether every member has started, and spoke this level when it did. Those that are off count as well: they come
    /// back with what they have.
    #[must_use]
    pub fn all_speak(&self, level: Level) -> bool {
        self.members
            .values()
            .all(|record| record.incarnation.is_some() && record.speaks >= level)
    }

    /// The cluster's level changes, where it may.
    ///
    /// # Errors
    /// Why not: the level stays as it is.
    pub fn set_level(&mut self, index: u64, change: &LevelChange) -> Result<(), Refusal> {
        let (from, to) = (self.level, change.level);
        if to < Level::FIRST {
            return Err(Refusal::VersionTooLow {
                lowest: Level::FIRST,
            });
        }
        if to > from.next() || from > to.next() {
            return Err(Refusal::VersionStep { current: from });
        }
        if to > from && self.is_level_held {
            return Err(Refusal::VersionHeld { current: from });
        }
        if to > from && !self.all_speak(to) {
            return Err(Refusal::VersionUnsupported { wanted: to });
        }
        if to < from {
            self.lowered_at = index;
        }
        self.level = to;
        self.is_level_held = change.is_held;
        Ok(())
    }

    /// A member's addresses changed.
    pub fn addresses(&mut self, change: &Addresses) {
        if let Some(record) = self.members.get_mut(&change.raft_id) {
            record.addresses.clone_from(&change.addresses);
        }
    }

    /// For the manager.
    #[must_use]
    pub fn members(&self) -> Vec<Member> {
        let mut members: Vec<_> = self
            .members
            .iter()
            .map(|(&id, record)| Member {
                name: record.name.clone(),
                raft_id: RaftId(id),
                role: record.role,
                addresses: record.addresses.clone(),
                incarnation: record.incarnation,
                speaks: record.speaks,
            })
            .collect();
        members.sort_by(|a, b| a.name.cmp(&b.name));
        members
    }

    /// Whether it is one of `departing_peers`.
    #[must_use]
    pub fn has_left(&self, name: &NodeName) -> bool {
        let mut gone = self.departing.values().chain(self.given_up.values());
        gone.any(|gone| gone.name == *name) && self.by_name(name).is_none()
    }

    /// For the links: removed voters that must still be told, and who was given up.
    #[must_use]
    pub fn departing_peers(&self) -> Vec<Peer> {
        self.departing
            .values()
            .chain(self.given_up.values())
            .filter(|departing| self.by_name(&departing.name).is_none())
            .map(|departing| Peer {
                name: departing.name.clone(),
                addresses: departing.addresses.clone(),
                fingerprint: String::new(),
                admitted_wall_ms: 0,
                part: Part::Removed,
            })
            .collect()
    }

    /// Whom a node asks whether it is there. Thousands of remote members are the leader's business alone, and it is
    /// theirs; where nobody is known to lead, they and the voters ask each other.
    #[must_use]
    pub fn is_probed(&self, own: u64, leader: Option<u64>, id: u64) -> bool {
        let is_remote = |id: u64| self.members.get(&id).is_some_and(Record::is_remote);
        if is_remote(own) {
            return leader.is_none_or(|leader| leader == id) && !is_remote(id);
        }
        !is_remote(id) || leader.is_none_or(|leader| leader == own)
    }

    /// For the links: everybody but `own`; remote members have none among themselves.
    #[must_use]
    pub fn peers(&self, own: &NodeName) -> Vec<Peer> {
        let is_remote = |record: &Record| record.is_remote();
        let own_is_remote = self
            .by_name(own)
            .is_some_and(|(_, record)| is_remote(record));
        let mut peers: Vec<_> = self
            .members
            .values()
            .filter(|record| record.name != *own && !(own_is_remote && is_remote(record)))
            .map(|record| Peer {
                name: record.name.clone(),
                addresses: record.addresses.clone(),
                fingerprint: String::new(),
                admitted_wall_ms: 0,
                part: Part::default(),
            })
            .collect();
        peers.sort_by(|a, b| a.name.cmp(&b.name));
        peers.dedup_by(|a, b| a.name == b.name);
        peers
    }
}
