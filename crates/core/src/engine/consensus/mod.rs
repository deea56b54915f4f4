//! The consensus library behind our rules of durability.
//!
//! - R1: what a `Ready` of the library says leaves this module only after its batch is durable. Batches become
//!   durable in order; heartbeats and a leader's new entries alone may overtake them, once their term is on disk.
//! - A configuration entry takes effect only after the configuration it makes is durable together with the
//!   index it is applied at.
//! - R5 (`seize`): one transaction while the library is stopped.
//!
//! Architecture invariant: only this module and `wire` know the library.

// The library's messages have private fields: they cannot be written as literals.
#![allow(clippy::field_reassign_with_default)]

mod durable;
pub mod guard;
pub mod memory_log;
pub mod saved;
#[cfg(test)]
mod tests;

use std::collections::VecDeque;

use raft::eraftpb::{ConfState, Entry, HardState, Message, MessageType};
use raft::{Config, ProgressState, RawNode, StateRole};

use crate::api::batch::{Batch, StoreOp};
use crate::base::ids::BatchId;
use crate::base::rng::Rng;
use crate::base::seeded::{self, Bug};
use crate::engine::wire::entry::{Change, ChangeKind, Content, LogEntry};
use durable::{After, Pending};
use guard::Unfit;
use memory_log::MemoryLog;
use saved::SnapshotRecord;

/// Ticks without a leader before a follower campaigns, at least.
pub const ELECTION_TICKS: usize = 28;
/// Ticks on top, at most.
pub const JITTER_TICKS: usize = 8;
/// Ticks between the first attempts of two voters to succeed a lost leader: time for an election.
const TURN_TICKS: usize = 2;
/// Ticks between heartbeats: as long as between two probes, with which they travel. An election needs three of them
/// to be lost.
pub const HEARTBEAT_TICKS: usize = 8;
/// Bytes of entries in one message, unless a single one is longer.
const MESSAGE_ENTRIES_BYTES_MAX: u64 = 1 << 20;
/// Bytes that may be proposed and not yet committed.
const UNCOMMITTED_BYTES_MAX: u64 = 16 << 20;
/// Messages under way to one voter.
const INFLIGHT_MAX: usize = 64;
/// The same to a member without a vote, of which there may be a thousand: what is written while one is under way goes
/// along with the next.
const INFLIGHT_TO_LEARNER_MAX: usize = 1;

/// What comes out of the consensus, in order.
#[derive(Debug)]
pub enum Out {
    /// Make durable.
    Persist(Batch),
    /// Send (a snapshot goes in parts).
    Send(Message),
    /// A plain entry is committed.
    Entry {
        /// Its place.
        index: u64,
        /// Its term.
        term: u64,
        /// Its data.
        data: Vec<u8>,
    },
    /// A configuration entry has taken effect.
    Changed {
        /// Its place.
        index: u64,
        /// What it did.
        change: Change,
    },
    /// A snapshot was installed.
    Installed(SnapshotRecord),
    /// A batch that `persist` was called for is durable.
    Noted(BatchId),
    /// The library does not do what the log says: this node must not go on.
    Broken(String),
}

/// Who leads, in which term.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Role {
    /// This node does, by the library's word.
    pub leads: bool,
    /// Number of the leader; 0: none known.
    pub leader: u64,
    /// The term.
    pub term: u64,
}

/// The consensus of one node.
pub struct Consensus {
    id: u64,
    node: Option<RawNode<MemoryLog>>,
    /// The log while the library is stopped (R5).
    stopped: Option<MemoryLog>,
    applied: u64,
    batches: VecDeque<Pending>,
    next_batch: u64,
    to_apply: VecDeque<LogEntry>,
    /// The batch that the configuration entry at the head of `to_apply` waits for.
    configuration_batch: Option<BatchId>,
    /// The term on disk.
    durable_term: u64,
    /// The commit index in memory is newer than the one on disk.
    is_commit_unsaved: bool,
    /// Applied entries that a next start must apply too, and would not yet; in order.
    unkept: Vec<u64>,
    /// R6: the only voter waits for the others' word before it leads.
    is_held_back: bool,
    rng: Rng,
    jitter: usize,
}

impl std::fmt::Debug for Consensus {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Consensus")
            .field("id", &self.id)
            .field("role", &self.role())
            .field("applied", &self.applied)
            .finish_non_exhaustive()
    }
}

fn library(id: u64, log: MemoryLog, applied: u64) -> RawNode<MemoryLog> {
    let config = Config {
        id,
        election_tick: ELECTION_TICKS,
        heartbeat_tick: HEARTBEAT_TICKS,
        applied,
        max_size_per_msg: MESSAGE_ENTRIES_BYTES_MAX,
        max_inflight_msgs: INFLIGHT_MAX,
        check_quorum: true,
        pre_vote: true,
        min_election_tick: ELECTION_TICKS,
        // One more than the longest timeout that `tick` sets; the library's own draw is overwritten.
        max_election_tick: ELECTION_TICKS + JITTER_TICKS + 1,
        max_uncommitted_size: UNCOMMITTED_BYTES_MAX,
        max_committed_size_per_ready: MESSAGE_ENTRIES_BYTES_MAX,
        ..Config::default()
    };
    let logger = slog::Logger::root(slog::Discard, slog::o!());
    let mut node = RawNode::new(&config, log, &logger)
        .expect("the configuration is constant and the log was checked");
    limit_inflight(&mut node);
    node
}

/// To be called whenever the members changed.
fn limit_inflight(node: &mut RawNode<MemoryLog>) {
    let members = node.store().configuration().clone();
    for id in members.voters {
        node.raft.adjust_max_inflight_msgs(id, INFLIGHT_MAX);
    }
    for id in members.learners {
        let limit = INFLIGHT_TO_LEARNER_MAX;
        node.raft.adjust_max_inflight_msgs(id, limit);
        // Who had a vote and is away has more under way, all of it lost: it would be let go message by message, one a heartbeat, when
        // that member is back.
        if let Some(progress) = node.raft.mut_prs().get_mut(id)
            && progress.state == ProgressState::Replicate
            && progress.ins.full()
        {
            progress.become_probe();
        }
    }
}

/// The configuration after a change.
fn changed(state: &ConfState, change: &Change) -> ConfState {
    let mut next = ConfState::default();
    next.voters = state.voters.clone();
    next.learners = state.learners.clone();
    next.voters.retain(|id| *id != change.raft_id);
    next.learners.retain(|id| *id != change.raft_id);
    match change.kind {
        ChangeKind::AddLearner => next.learners.push(change.raft_id),
        ChangeKind::AddVoter => next.voters.push(change.raft_id),
        ChangeKind::Remove => {}
    }
    next.voters.sort_unstable();
    next.learners.sort_unstable();
    next
}

/// After so many ticks without a leader this node campaigns. Who has just lost one takes his turn among the voters: no
/// two of them try at once and split the votes. Where nobody led, or the first attempts came to nothing, it is drawn.
fn election_ticks(node: &RawNode<MemoryLog>, jitter: usize) -> usize {
    let raft = &node.raft;
    if raft.leader_id == 0 {
        return ELECTION_TICKS + jitter;
    }
    ELECTION_TICKS + (turn(node) * TURN_TICKS).min(JITTER_TICKS)
}

/// This node's position among the voters.
fn turn(node: &RawNode<MemoryLog>) -> usize {
    let mut voters = node.store().configuration().voters.iter();
    voters.position(|id| *id == node.raft.id).unwrap_or(0)
}

impl Consensus {
    /// Starts with a log whose configuration is applied up to `applied`.
    #[must_use]
    pub fn new(id: u64, log: MemoryLog, applied: u64, seed: u64) -> Self {
        let durable_term = log.hard_state().term;
        let mut rng = Rng::new(seed);
        let jitter = usize::try_from(rng.below(JITTER_TICKS as u64 + 1)).unwrap_or(0);
        Self {
            id,
            node: Some(library(id, log, applied)),
            stopped: None,
            applied,
            batches: VecDeque::new(),
            next_batch: 1,
            to_apply: VecDeque::new(),
            configuration_batch: None,
            durable_term,
            is_commit_unsaved: false,
            unkept: Vec::new(),
            is_held_back: false,
            rng,
            jitter,
        }
    }

    /// The log.
    #[must_use]
    pub fn log(&self) -> &MemoryLog {
        match (&self.node, &self.stopped) {
            (Some(node), _) => node.store(),
            (None, Some(log)) => log,
            (None, None) => unreachable!("the log is in the library or beside it"),
        }
    }

    /// Who leads.
    #[must_use]
    pub fn role(&self) -> Role {
        self.node.as_ref().map_or(
            Role {
                leads: false,
                leader: 0,
                term: self.durable_term,
            },
            |node| Role {
                leads: node.raft.state == StateRole::Leader,
                leader: node.raft.leader_id,
                term: node.raft.term,
            },
        )
    }

    /// The term on disk: no vote of an older one will ever be given.
    #[must_use]
    pub fn durable_term(&self) -> u64 {
        self.durable_term
    }

    /// Whether this node leads in a term that is on disk, and has applied an entry of it.
    #[must_use]
    pub fn leads_and_knows(&self) -> bool {
        self.node.as_ref().is_some_and(|node| {
            node.raft.state == StateRole::Leader
                && node.raft.term <= self.durable_term
                && raft::Storage::term(node.store(), self.applied) == Ok(node.raft.term)
        })
    }

    /// Index of the last applied entry.
    #[must_use]
    pub fn applied(&self) -> u64 {
        self.applied
    }

    /// Whether a snapshot of another node is on its way to the disk, and not in force yet.
    #[must_use]
    pub fn is_installing(&self) -> bool {
        self.log().snapshot_index() > self.applied
    }

    /// Whether a configuration entry lies above the applied index (R2). A snapshot may stand for some.
    #[must_use]
    pub fn has_configuration_above(&self) -> bool {
        let mut above = self.log().after(self.applied);
        self.is_installing()
            || above.any(|entry| entry.get_entry_type() != raft::eraftpb::EntryType::EntryNormal)
    }

    /// What a follower is known to hold, seen from the leader.
    #[must_use]
    pub fn matched(&self, id: u64) -> u64 {
        self.node
            .as_ref()
            .and_then(|node| node.raft.prs().get(id))
            .map_or(0, |progress| progress.matched)
    }

    /// One tick.
    pub fn tick(&mut self) {
        let Some(node) = &mut self.node else { return };
        let raft = &mut node.raft;
        if raft.state != StateRole::Leader && self.is_held_back {
            return;
        }
        if raft.state != StateRole::Leader
            && (raft.raft_log.persisted != raft.raft_log.last_index() || !self.batches.is_empty())
        {
            // A slow disk must not campaign: the library assumes that a candidate's log is durable.
            return;
        }
        let timeout = election_ticks(node, self.jitter);
        let raft = &mut node.raft;
        raft.set_randomized_election_timeout(timeout);
        let before = raft.election_elapsed;
        node.tick();
        if node.raft.state != StateRole::Leader && node.raft.election_elapsed < before {
            // Two that tried at once and failed must not do so again.
            self.jitter = usize::try_from(self.rng.below(JITTER_TICKS as u64 + 1)).unwrap_or(0);
        }
    }

    /// So many ticks will do nothing but count, as long as nothing else happens.
    #[must_use]
    pub fn quiet_ticks(&self) -> u64 {
        let Some(node) = &self.node else {
            return u64::MAX;
        };
        let raft = &node.raft;
        let left = if raft.state == StateRole::Leader {
            let heartbeat = raft
                .heartbeat_timeout()
                .saturating_sub(raft.heartbeat_elapsed());
            heartbeat.min(
                raft.election_timeout()
                    .saturating_sub(raft.election_elapsed),
            )
        } else if raft.promotable() {
            election_ticks(node, self.jitter).saturating_sub(raft.election_elapsed)
        } else {
            return u64::MAX;
        };
        u64::try_from(left).unwrap_or(u64::MAX).saturating_sub(1)
    }

    /// A lost voter is back. Without a leader, this node campaigns in its turn instead of waiting out the election timeout.
    pub fn voter_returned(&mut self) {
        let Some(node) = &mut self.node else { return };
        // A candidate's election may be about to succeed.
        if node.raft.leader_id != 0 || node.raft.state == StateRole::Candidate {
            return;
        }
        let wait = (turn(node) + 1) * TURN_TICKS;
        let elapsed = election_ticks(node, self.jitter).saturating_sub(wait);
        node.raft.election_elapsed = node.raft.election_elapsed.max(elapsed);
    }

    /// Whether this node, the only voter, must not lead yet.
    pub fn hold_back(&mut self, must_wait: bool) {
        self.is_held_back = must_wait;
    }

    /// A node that is the only voter need not wait for anybody's vote (R6).
    pub fn campaign_alone(&mut self) {
        let Some(node) = &mut self.node else { return };
        let raft = &node.raft;
        let voters = &node.store().configuration().voters;
        let is_alone = *voters == [self.id];
        if is_alone
            && !self.is_held_back
            // By a newer log than this one's another leads, and is about to send it.
            && raft.leader_id == 0
            && raft.state != StateRole::Leader
            && raft.promotable()
            && self.batches.is_empty()
            && self.to_apply.is_empty()
            && raft.raft_log.applied >= raft.raft_log.committed
            && raft.raft_log.persisted == raft.raft_log.last_index()
        {
            // It cannot fail: this node is promotable and every entry is applied.
            let _ = node.campaign();
        }
    }

    /// A message of a peer.
    ///
    /// # Errors
    /// The library may not see it.
    pub fn step(&mut self, message: Message) -> Result<(), Unfit> {
        let Some(node) = &mut self.node else {
            return Ok(());
        };
        guard::admit(node, &message)?;
        let is_rival = message.get_msg_type() == MessageType::MsgRequestVote
            && message.term == node.raft.term
            && ![0, message.from].contains(&node.raft.vote);
        if is_rival && seeded::has(Bug::VotesTwice) {
            node.raft.vote = 0;
        }
        // Messages of removed peers and late answers are no errors worth a word.
        let _ = node.step(message);
        Ok(())
    }

    /// A peer knows that the entry of that index and term is committed. If this log has it, and it is such a change, all of the log up to
    /// there is.
    pub fn is_committed(&mut self, index: u64, term: u64, is_it: impl Fn(&Change) -> bool) {
        let entry = self.log().entry(index).filter(|entry| entry.term == term);
        let entry = entry.and_then(|entry| LogEntry::from_library(entry).ok());
        let is_known = entry.is_some_and(|entry| match &entry.content {
            Content::Change(change) => is_it(change),
            Content::Plain(_) => false,
        });
        if let Some(node) = self.node.as_mut().filter(|_| is_known)
            && node.raft.raft_log.match_term(index, term)
        {
            node.raft.raft_log.commit_to(index);
        }
    }

    /// Proposes an entry. `false`: this node does not lead, or too much is under way.
    #[must_use]
    pub fn propose(&mut self, data: Vec<u8>) -> bool {
        self.node.as_mut().is_some_and(|node| {
            node.raft.state == StateRole::Leader && node.propose(Vec::new(), data).is_ok()
        })
    }

    /// Whether a configuration change can be proposed now.
    #[must_use]
    pub fn can_change(&self) -> bool {
        self.node.as_ref().is_some_and(|node| {
            node.raft.state == StateRole::Leader
                && !node.raft.has_pending_conf()
                && self.to_apply.is_empty()
                && self.leads_and_knows()
        })
    }

    /// Proposes a configuration change. `false`: not now (see `can_change`).
    #[must_use]
    pub fn propose_change(&mut self, change: &Change) -> bool {
        let next = changed(self.log().configuration(), change);
        if !self.can_change() || next.voters.is_empty() {
            return false;
        }
        self.node.as_mut().is_some_and(|node| {
            node.propose_conf_change(change.encode(), change.to_library())
                .is_ok()
        })
    }

    /// Whether something waits for the disk.
    #[must_use]
    pub fn is_writing(&self) -> bool {
        !self.batches.is_empty()
    }

    /// Whether another one was asked to lead, and may do so yet.
    #[must_use]
    pub fn is_handing_over(&self) -> bool {
        self.node
            .as_ref()
            .is_some_and(|node| node.raft.lead_transferee.is_some())
    }

    /// Hands leadership over.
    pub fn transfer(&mut self, to: u64) {
        if let Some(node) = &mut self.node
            && node.raft.state == StateRole::Leader
        {
            node.transfer_leader(to);
        }
    }

    /// How a snapshot's transfer ended.
    pub fn snapshot_sent(&mut self, to: u64, status: raft::SnapshotStatus) {
        if let Some(node) = &mut self.node {
            node.report_snapshot(to, status);
        }
    }

    /// Puts records of the caller into the next batch, and reports `Out::Noted` when they are durable.
    pub fn persist(&mut self, operations: Vec<StoreOp>, out: &mut Vec<Out>) -> BatchId {
        self.batch(operations, vec![After::Note], out)
    }

    /// Replaces the log's beginning by this node's own snapshot.
    pub fn compact(&mut self, snapshot: SnapshotRecord, keep_after: u64, out: &mut Vec<Out>) {
        let Some(node) = &mut self.node else { return };
        let mut operations = saved::put_snapshot(&snapshot).to_vec();
        operations.push(StoreOp::Compact {
            upto: keep_after.min(snapshot.index),
        });
        node.mut_store().compact(snapshot, keep_after);
        self.batch(operations, Vec::new(), out);
    }

    /// R5: makes these changes committed by this node's word alone. The library is stopped until they are durable.
    pub fn seize(
        &mut self,
        changes: Vec<Change>,
        mut operations: Vec<StoreOp>,
        out: &mut Vec<Out>,
    ) {
        let Some(node) = self.node.take() else { return };
        let same = seeded::has(Bug::SameTermAfterSeizure);
        let term = node.raft.term + u64::from(!same);
        let mut log = node.raft.r.raft_log.store;
        let first = log.last() + 1;
        let entries: Vec<LogEntry> = (first..)
            .zip(changes)
            .map(|(index, change)| LogEntry {
                index,
                term,
                content: Content::Change(change),
            })
            .collect();
        let library_entries: Vec<Entry> = entries.iter().map(LogEntry::to_library).collect();
        log.append(&library_entries);
        let mut hard = HardState::default();
        hard.term = term;
        hard.vote = self.id;
        hard.commit = log.last();
        operations.push(StoreOp::Append {
            first,
            entries: entries.iter().map(LogEntry::encode).collect(),
        });
        operations.push(saved::put_hard(&hard));
        log.set_hard_state(hard);
        self.stopped = Some(log);
        self.to_apply.clear();
        self.configuration_batch = None;
        self.batch(operations, vec![After::Seized], out);
    }

    /// Whether the library is stopped.
    #[must_use]
    pub fn is_stopped(&self) -> bool {
        self.node.is_none()
    }
}
