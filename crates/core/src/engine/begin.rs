//! Starting: from what the disk holds to the first outputs.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use super::alone::Alone;
use super::{Concerned, Engine, EngineOutput, EngineStart, Proposed, Reported, Restored};
use crate::api::event::{Effect, Peer};
use crate::api::start::Founder;
use crate::base::ids::{LogIndex, Millis, NodeName};
use crate::base::lease::{ExecutorLease, Succession};
use crate::base::rng::Rng;
use crate::base::seeded::{self, Bug};
use crate::engine::consensus::saved::{self, SnapshotContent};
use crate::engine::consensus::{Consensus, Out};
use crate::engine::contact::{Contacts, Life};
use crate::engine::pair::Pair;
use crate::engine::store::StoreError;
use crate::engine::transfer::Transfers;
use crate::engine::wire::entry::{Content, LogEntry};

impl Engine {
    /// Starts from what the disk holds. The outputs come first, before any step.
    ///
    /// # Errors
    /// The disk does not fit: it was made for another name, or its records contradict each other.
    pub fn start(start: EngineStart, now: Millis) -> Result<(Self, Vec<EngineOutput>), StoreError> {
        let disk = saved::decode(&start.saved)?;
        if disk.record.name != start.name {
            return Err(StoreError::WrongNode {
                found: disk.record.name,
                expected: start.name,
            });
        }
        let content: Option<SnapshotContent> = match disk.log.snapshot_index() {
            0 => None,
            _ => Some(decode_content(&disk.log.snapshot_record().content)?),
        };
        if let Some(content) = &content
            && content.roster.level > start.speaks
        {
            return Err(StoreError::TooNew {
                what: start.speaks.too_old_for(content.roster.level),
            });
        }
        let replay: Vec<LogEntry> = disk
            .log
            .after(disk.log.snapshot_index())
            .take_while(|entry| entry.index <= disk.applied)
            .map(LogEntry::from_library)
            .collect::<Result<_, _>>()
            .map_err(|error| StoreError::Damaged {
                what: format!("invalid membership entry: {error}"),
            })?;
        let snapshot_index = disk.log.snapshot_index();
        let mut rng = Rng::new(start.seed);
        let consensus = Consensus::new(disk.record.raft_id, disk.log, disk.applied, rng.draw());
        let life = Life {
            incarnation: start.incarnation,
            start: disk.starts + 1,
            speaks: start.speaks,
        };
        let mut engine = Self {
            name: start.name,
            id: disk.record.raft_id,
            lineage: disk.record.lineage,
            life,
            is_halted: false,
            first_contacts: start.identity.contacts,
            strangers: std::collections::BTreeMap::new(),
            settings: start.settings,
            log_entries_max: start.log_entries_max,
            state_bytes_max: start.state_bytes_max,
            listens: Vec::new(),
            now,
            next_tick: now,
            due: now,
            rng,
            consensus,
            roster: crate::engine::roster::Roster::default(),
            voters: Vec::new(),
            started_in: BTreeMap::new(),
            contacts: Contacts::default(),
            leased_until: None,
            backlog: super::backlog::Backlog::default(),
            heartbeats: std::collections::BTreeMap::new(),
            lease: ExecutorLease::default(),
            woke: Millis(0),
            succession: Succession::new(now),
            pair: Pair::default(),
            transfers: Transfers::default(),
            start_batch: None,
            is_removed: disk.record.removed,
            removal_batch: None,
            removal: None,
            notes: BTreeMap::new(),
            snapshot: None,
            next_snapshot: 0,
            next_served: Millis(0),
            proposals: BTreeMap::new(),
            changes: VecDeque::new(),
            proposed: Proposed::default(),
            concerned: Concerned::All,
            reported: Reported::default(),
            refusals: BTreeMap::new(),
            stale_peers: std::collections::BTreeSet::new(),
            alone: Alone::default(),
            writing: super::hung::Writing::default(),
            departing_since: None,
            grants: super::grants::Grants::new(now),
            ended: BTreeMap::new(),
            forwarded: VecDeque::new(),
            membership_due: None,
            outputs: Vec::new(),
            out: Vec::new(),
        };
        engine.restore(LogIndex(snapshot_index), content);
        for entry in replay {
            if engine.is_halted {
                break;
            }
            match entry.content {
                Content::Plain(data) => engine.carry_out(Out::Entry {
                    index: entry.index,
                    term: entry.term,
                    data,
                }),
                Content::Change(change) => {
                    // One that was begun at an earlier entry has got the library's voters, which are those of the log's end.
                    engine.snapshot = None;
                    let index = entry.index;
                    engine.carry_out(Out::Changed { index, change });
                }
            }
        }
        engine.ask_after_a_boot();
        let is_reused = seeded::has(Bug::StartNumberReused);
        let written = life.start - u64::from(is_reused);

        let batch = engine
            .consensus
            .persist(vec![saved::put_starts(written)], &mut engine.out);
        engine.start_batch = Some(batch);
        engine.announce_peers();
        engine.go_on();
        engine.conclude();
        let outputs = std::mem::take(&mut engine.outputs);
        Ok((engine, outputs))
    }

    /// A replicated state replaces the one there is.
    pub(super) fn restore(&mut self, index: LogIndex, content: Option<SnapshotContent>) {
        let state = match content {
            None => Restored::Nothing,
            Some(content) => {
                self.roster = content.roster;
                self.members_changed();
                match (content.manager, content.genesis) {
                    (Some(state), _) => Restored::State(state),
                    (None, Some(genesis)) => Restored::Genesis(genesis),
                    (None, None) => Restored::Nothing,
                }
            }
        };
        self.membership_due = None;
        self.outputs.push(EngineOutput::Restore { index, state });
        self.outputs.push(EngineOutput::Membership {
            index,
            members: self.roster.members(),
            level: self.roster.level,
            tag: None,
        });
    }

    /// What was derived from the members is made anew.
    pub(super) fn members_changed(&mut self) {
        self.voters = self.roster.voters();
        let members = &self.roster.members;
        self.started_in.retain(|id, _| members.contains_key(id));
        // The log has told of them, also where they have left since.
        let next = self.roster.next_raft_id;
        self.strangers.retain(|id, _| *id >= next);
        self.concerned = Concerned::All;
    }

    /// Who is asked whether it is there changes with the leader.
    pub(super) fn choose_probed(&mut self, peers: &[Peer]) {
        let role = self.consensus.role();
        let leader = if role.leads {
            Some(self.id)
        } else {
            Some(role.leader).filter(|leader| self.roster.members.contains_key(leader))
        };
        let others: BTreeSet<&NodeName> = self
            .roster
            .members
            .iter()
            .filter(|&(&id, _)| !self.roster.is_probed(self.id, leader, id))
            .map(|(_, record)| &record.name)
            .collect();
        let probed: Vec<Peer> = peers
            .iter()
            .filter(|peer| !others.contains(&peer.name))
            .cloned()
            .collect();
        let members = self.roster.members.values();
        let remotes: BTreeSet<&NodeName> = members
            .filter(|record| record.is_remote())
            .map(|record| &record.name)
            .collect();
        let is_remote = |name: &NodeName| remotes.contains(&self.name) || remotes.contains(name);
        self.contacts.set_peers(&probed, is_remote, self.now);
    }

    /// Tells the links and the probes who the peers are.
    pub(super) fn announce_peers(&mut self) {
        let mut peers = self.roster.peers(&self.name);
        let has_log = !self.roster.members.is_empty();
        if !has_log {
            peers = self.first_contacts.iter().map(Founder::peer).collect();
            peers.retain(|peer: &Peer| peer.name != self.name);
        }
        self.choose_probed(&peers);
        // Nor are those asked whether they are there who lead before the log tells of them.
        let unknown = self.first_contacts.iter();
        let unknown = unknown.filter(|contact| !self.roster.may_know(contact.raft_id));
        peers.extend(unknown.filter(|_| has_log).map(Founder::peer));
        // Removed voters stay connected until they have acknowledged their removal, but are not probed.
        peers.extend(self.roster.departing_peers());
        self.outputs
            .push(EngineOutput::Effect(Effect::Peers(peers)));
    }
}

pub(super) fn decode_content(bytes: &[u8]) -> Result<SnapshotContent, StoreError> {
    minicbor::decode(bytes).map_err(|error| saved::not_understood("the replicated state", &error))
}
