//! What the consensus says is carried out here: entries applied, messages sent, snapshots taken and installed.

use raft::eraftpb::{Message, MessageType};

use super::begin::decode_content;
use super::{Engine, EngineOutput, SnapshotInWork, backlog};
use crate::api::event::{Effect, Link, LogLevel};
use crate::api::reason::{Halt, Refusal};
use crate::base::bounds::MANY_MEMBERS;
use crate::base::cbor;
use crate::base::ids::{LogIndex, NodeName, Tag, Term};
use crate::engine::consensus::Out;
use crate::engine::consensus::saved::{SnapshotContent, SnapshotRecord};
use crate::engine::roster;
use crate::engine::transfer::{Progress, SNAPSHOT_BYTES_MAX};
use crate::engine::wire::entry::{
    Change, ChangeKind, Content, LevelChange, LogEntry, Origin, Record,
};
use crate::engine::wire::raft_message::{Kind, RaftMessage};
use crate::engine::wire::{Body, Chunk, ChunkReceived};

/// Bytes of the entries since the last snapshot before another one is wanted.
const LOG_BYTES_MAX: usize = 8 << 20;
/// Bytes that the log may take for the sake of those who are being sent a snapshot. Who needs more gets another one.
const HELD_BYTES_MAX: usize = 32 << 20;
/// After a state that was too large so long before another one is made for somebody who needs it.
const TOO_LARGE_MS: u64 = 60_000;
/// The share of them that is kept behind a snapshot for followers that lag a little.
const LOG_SHARE_KEPT: u64 = 10;

impl Engine {
    pub(super) fn carry_out(&mut self, out: Out) {
        match out {
            Out::Persist(batch) => self
                .outputs
                .push(EngineOutput::Effect(Effect::Persist(batch))),
            Out::Send(message) => self.send_message(message),
            Out::Entry { index, term, data } => self.apply(index, term, &data),
            Out::Changed { index, change } => {
                // A member that is removed gets no more heartbeats.
                self.send_backlog();
                self.apply_change(index, &change);
            }
            Out::Installed(snapshot) => self.installed(&snapshot),
            Out::Broken(error) => self.halt(Halt::RaftFailed { error }),
            Out::Noted(batch) => {
                if self.start_batch == Some(batch) {
                    self.start_batch = None;
                }
                if self.removal_batch == Some(batch) {
                    self.removal_batch = None;
                    self.acknowledge_removal();
                }
                if let Some(number) = self.notes.remove(&batch) {
                    self.outputs.push(EngineOutput::Noted(number));
                }
            }
        }
    }

    fn apply(&mut self, index: u64, term: u64, data: &[u8]) {
        if data.is_empty() {
            self.want_snapshot(index, term);
            return;
        }
        let record = match Record::decode(data) {
            Ok(record) => record,
            Err(error) => {
                self.halt(Halt::UnreadableEntry {
                    index,
                    error: error.to_string(),
                });
                return;
            }
        };
        match record {
            Record::Payload(payload) => {
                let tag = self.answer(payload.origin);
                if payload.level > self.roster.level {
                    // The cluster was taken back while it was under way: a member may not be able to read it.
                    if let Some(tag) = tag {
                        self.drop_proposal(tag, Refusal::VersionChanged, false);
                    }
                    return;
                }
                self.tell_membership();
                self.outputs.push(EngineOutput::Committed {
                    index: LogIndex(index),
                    term: Term(term),
                    payload: payload.bytes,
                    tag,
                });
            }
            Record::Started(started) => {
                let departing = self.roster.departing.len();
                self.roster.started(&started);
                if self.roster.members.contains_key(&started.raft_id) {
                    self.started_in.insert(started.raft_id, index);
                }
                self.membership(index, None);
                if self.roster.departing.len() != departing {
                    self.announce_peers();
                }
            }
            Record::Pair(pair) => self.roster.pair = Some(pair),
            Record::Departed(id) => {
                self.roster.departing.remove(&id);
                self.announce_peers();
            }
            Record::Addresses(change) => {
                self.roster.addresses(&change);
                let tag = self.answer(change.origin);
                self.membership(index, tag);
                self.announce_peers();
            }
            Record::Level(change) => self.level(index, term, &change),
            Record::Forget(forget) => {
                self.roster.members.remove(&forget.raft_id);
                self.members_changed();
                let tag = self.answer(forget.origin);
                self.membership(index, tag);
                self.announce_peers();
            }
        }
        self.want_snapshot(index, term);
    }

    fn apply_change(&mut self, index: u64, change: &Change) {
        let voters = self.roster.voters();
        self.roster.change(change);
        if change.kind == ChangeKind::Remove {
            // It may have told of itself under another number. Where that is true the others tell it again.
            self.first_contacts.retain(|it| it.name != change.name);
        }
        // The two of a pair have to agree on each other anew (R2).
        self.proposed.pair = None;
        self.members_changed();
        let tag = self.answer(change.origin);
        let is_own_removal = change.kind == ChangeKind::Remove
            && change.raft_id == self.id
            && !self.roster.members.contains_key(&self.id);
        // The others were about to remove it when they were lost, and it was told to go on without them (R7).
        let is_taken_back =
            is_own_removal && self.own_changes(index).contains(&ChangeKind::AddLearner);
        if !is_taken_back {
            self.membership(index, tag);
            if voters != self.roster.voters() {
                // The terms of service leases depend on the index of this entry.
                self.tell_membership();
            }
        }
        self.announce_peers();
        if is_own_removal && !is_taken_back {
            self.removed_by(index);
        }
        if let Some(entry) = self.consensus.log().entry(index) {
            let term = entry.term;
            self.want_snapshot(index, term);
        }
    }

    /// What the log says of this node's own part after that entry.
    pub(super) fn own_changes(&self, after: u64) -> Vec<ChangeKind> {
        let changes = self.changes(after);
        changes
            .filter(|change| change.raft_id == self.id)
            .map(|change| change.kind)
            .collect()
    }

    /// How the log changes the members after that entry.
    pub(super) fn changes(&self, after: u64) -> impl Iterator<Item = Change> {
        let later = self.consensus.log().after(after);
        later.filter_map(|entry| match LogEntry::from_library(entry).ok()?.content {
            Content::Change(change) => Some(change),
            Content::Plain(_) => None,
        })
    }

    /// The cluster's level changes.
    fn level(&mut self, index: u64, term: u64, change: &LevelChange) {
        let before = self.roster.level;
        let tag = self.answer(change.origin);
        self.proposed.level = None;
        if let Err(why) = self.roster.set_level(index, change) {
            if let Some(tag) = tag {
                self.drop_proposal(tag, why, false);
            }
            return;
        }
        let now = self.roster.level;
        if now > self.life.speaks {
            self.halt(Halt::VersionTooOld {
                detail: self.life.speaks.too_old_for(now),
            });
            return;
        }
        self.membership(index, tag);
        if now != before {
            // The manager's state depends on the index of this entry.
            self.tell_membership();
            self.log(
                LogLevel::Info,
                format!("The cluster now uses protocol version {now}."),
            );
        }
        if now < before {
            // Nothing that only the higher level can read may stay on this disk.
            self.ask_snapshot(index, term);
        }
    }

    /// The members changed. When a thousand start at once they are told of in one piece: before the next entry of the
    /// manager's, or at the end of the step.
    fn membership(&mut self, index: u64, tag: Option<Tag>) {
        self.membership_due = Some((index, tag));
        if tag.is_some() {
            self.tell_membership();
        }
    }

    pub(super) fn tell_membership(&mut self) {
        let Some((index, tag)) = self.membership_due.take() else {
            return;
        };
        self.outputs.push(EngineOutput::Membership {
            index: LogIndex(index),
            members: self.roster.members(),
            level: self.roster.level,
            tag,
        });
    }

    /// The tag of a proposal of this session that awaits its answer.
    fn answer(&mut self, origin: Origin) -> Option<Tag> {
        let is_ours = origin.raft_id == self.id && origin.session == self.life.incarnation.session;
        (is_ours && self.proposals.remove(&origin.tag).is_some()).then_some(origin.tag)
    }

    fn installed(&mut self, snapshot: &SnapshotRecord) {
        match decode_content(&snapshot.content) {
            Ok(content) => {
                self.snapshot = None;
                for (id, record) in &self.roster.members {
                    if !content.roster.members.contains_key(id) {
                        // Another machine may have its name by then, and would be taken for an old copy of it.
                        self.contacts.forget(&record.name);
                    }
                }
                // Who joins has met only those that it was told of, and one of them may have been replaced since.
                for contact in &self.first_contacts {
                    let present = content.roster.by_name(&contact.name);
                    if present.is_none_or(|(id, _)| id != contact.raft_id.0) {
                        self.contacts.forget(&contact.name);
                    }
                }
                self.restore(LogIndex(snapshot.index), Some(content));
                self.announce_peers();
            }
            Err(error) => self.halt(error.into()),
        }
    }

    /// Asks the manager for its state when the log is long: once, however many entries come at the same time.
    fn want_snapshot(&mut self, index: u64, term: u64) {
        let log = self.consensus.log();
        let kept = self.log_entries_kept();
        // From the last one on: what is held for somebody behind it is no reason to write the state down more often.
        let is_long = self.snapshot.is_none()
            && index > log.snapshot_index().max(self.next_snapshot)
            && (log.length() + kept >= self.log_entries_max as u64 || log.bytes() >= LOG_BYTES_MAX)
            && index - log.snapshot_index() >= kept;
        if is_long {
            self.ask_snapshot(index, term);
        }
    }

    fn log_entries_kept(&self) -> u64 {
        self.log_entries_max as u64 / LOG_SHARE_KEPT
    }

    fn ask_snapshot(&mut self, index: u64, term: u64) {
        self.tell_membership();
        let configuration = self.consensus.log().configuration();
        self.snapshot = Some(SnapshotInWork {
            index,
            term,
            voters: configuration.voters.clone(),
            learners: configuration.learners.clone(),
            content: SnapshotContent {
                roster: self.roster.clone(),
                manager: None,
                genesis: None,
            },
        });
        self.outputs.push(EngineOutput::WantSnapshot {
            index: LogIndex(index),
        });
    }

    /// The library needs a snapshot for a follower; everything applied so far can be in it.
    pub(super) fn serve_snapshot(&mut self) {
        if !self.consensus.log().take_snapshot_wanted() {
            return;
        }
        if self.now < self.next_served {
            return;
        }
        let applied = self.consensus.applied();
        let log = self.consensus.log();
        if let Some(term) = log.entry(applied).map(|entry| entry.term) {
            self.ask_snapshot(applied, term);
        }
    }

    /// The manager's state for the index it was asked for.
    pub(super) fn take_snapshot(&mut self, index: LogIndex, bytes: Vec<u8>) {
        let Some(work) = self.snapshot.take_if(|work| work.index == index.0) else {
            return;
        };
        if bytes.len() > SNAPSHOT_BYTES_MAX - (1 << 20) {
            // To write it down again for every entry would take all of this node's time.
            self.next_snapshot = index.0 + self.log_entries_max as u64;
            self.next_served = self.now.plus(TOO_LARGE_MS);
            self.log(
                LogLevel::Error,
                format!(
                    "The replicated state is {} MiB, too large to send to another node, so the log keeps growing in memory on every \
                     node. Delete unused node attributes and resources, and clear failures with `quorate cleanup`.",
                    bytes.len() >> 20
                ),
            );
            return;
        }
        let lowered_at = work.content.roster.lowered_at;
        let mut content = work.content;
        content.manager = Some(bytes);
        let record = SnapshotRecord {
            index: work.index,
            term: work.term,
            voters: work.voters,
            learners: work.learners,
            content: cbor::encode(&content),
        };
        // An older version may have to read what is left.
        let keep_after = self.dispensable(work.index).max(lowered_at);
        self.consensus.compact(record, keep_after, &mut self.out);
    }

    /// Up to which entry the log may go once there is a snapshot of `index`. Followers that lag a little need the last ones before it. Who is
    /// being sent an earlier one needs all that was written since: without that the next one would have to follow, and so for ever.
    fn dispensable(&mut self, index: u64) -> u64 {
        let usual = index.saturating_sub(self.log_entries_kept());
        let (consensus, contacts, members) =
            (&self.consensus, &self.contacts, &self.roster.members);
        let matched = |id: u64| {
            let record = members.get(&id)?;
            let is_there = contacts.is_met(&record.name);
            is_there.then(|| consensus.matched(id))
        };
        let affordable = consensus.log().last_within(HELD_BYTES_MAX);
        let needed = self.transfers.needed_after(usual, matched);
        let first = needed.filter(|after| *after >= affordable).min();
        first.map_or(usual, |first| first.min(usual))
    }

    fn send_message(&mut self, message: Message) {
        let Some(to) = self.name_of(message.to) else {
            return;
        };
        if self.can_wait(&message) {
            self.heartbeats.remove(&message.to);
            for due in self.backlog.add(&to, message).into_iter().flatten() {
                self.send_raft(&to, &due);
            }
            return;
        }
        let had_backlog = self.send_backlog_to(&to);
        match message.get_msg_type() {
            MessageType::MsgSnapshot => {
                self.transfers.begin(message.to, &message);
                self.go_on_with_transfers();
            }
            MessageType::MsgHeartbeat if had_backlog || self.knows_all(message.to) => {}
            _ => self.send_raft(&to, &message),
        }
    }

    /// Sends the entries that wait for a member. Returns whether there were any.
    pub(super) fn send_backlog_to(&mut self, to: &NodeName) -> bool {
        let held = self.backlog.take(to);
        held.inspect(|it| self.send_raft(to, it)).is_some()
    }

    fn send_backlog(&mut self) {
        for (to, held) in self.backlog.take_all() {
            self.send_raft(&to, &held);
        }
    }

    fn send_raft(&mut self, to: &NodeName, message: &Message) {
        match RaftMessage::from_library(message) {
            Ok(Some(mut body)) => {
                if body.kind == Kind::RequestVoteResponse && !body.reject {
                    body.quiet_ms = Some(self.succession.quiet_ms(self.now));
                }
                // A link that has just died is not known as dead yet, and may have taken the leader with it (a switch): an election does
                // not wait for that to be found out.
                let links = if is_of_election(body.kind) {
                    self.contacts.links(to)
                } else {
                    0
                };
                for link in 0..links {
                    self.send(to, Some(Link(link)), Body::Raft(body.clone()));
                }
                if links == 0 {
                    self.send(to, None, Body::Raft(body));
                }
            }
            Ok(None) => {}
            Err(error) => self.log(LogLevel::Error, format!("Cannot send a message: {error}.")),
        }
    }

    /// Whether a message brings the end of the log to one of many remote members. One that is catching up does not wait.
    fn can_wait(&self, message: &Message) -> bool {
        let members = &self.roster.members;
        members.len() >= MANY_MEMBERS
            && message.get_msg_type() == MessageType::MsgAppend
            && backlog::last_index(message) == self.consensus.log().last()
            && (members.get(&message.to)).is_some_and(roster::Record::is_remote)
    }

    /// A remote member that has the whole log learns nothing from a heartbeat, and its answer decides nothing: whether it is
    /// there its probes tell. One in a detection time makes up for a commit that it did not hear of.
    fn knows_all(&mut self, id: u64) -> bool {
        let is_remote = self
            .roster
            .members
            .get(&id)
            .is_some_and(roster::Record::is_remote);
        if !is_remote || self.consensus.matched(id) < self.consensus.log().last() {
            self.heartbeats.remove(&id);
            return false;
        }
        let last = self.heartbeats.entry(id).or_default();
        let is_due = self.now.since(*last) >= self.settings.detection_ms;
        if is_due {
            *last = self.now;
        }
        !is_due
    }

    fn send_parts(&mut self, to: u64, parts: Vec<Chunk>) {
        let Some(name) = self.name_of(to) else { return };
        for part in parts {
            self.send(&name, None, Body::Chunk(part));
        }
    }

    /// A receiver of a snapshot says how far it is.
    pub(super) fn chunk_received(&mut self, from: u64, progress: &ChunkReceived) {
        let answer_ms = self.settings.detection_ms;
        match self.transfers.received(self.now, from, progress, answer_ms) {
            Progress::Send(parts) => self.send_parts(from, parts),
            Progress::Finished => {
                self.consensus
                    .snapshot_sent(from, raft::SnapshotStatus::Finish);
                self.go_on_with_transfers();
            }
            Progress::Unknown => {}
        }
    }

    pub(super) fn nudge_transfers(&mut self) {
        if !self.consensus.role().leads {
            self.transfers.stop_sending();
            self.backlog.take_all();
            return;
        }
        let answer_ms = self.settings.detection_ms;
        for to in self.transfers.give_up(self.now, answer_ms) {
            self.consensus
                .snapshot_sent(to, raft::SnapshotStatus::Failure);
        }
        self.go_on_with_transfers();
    }

    fn go_on_with_transfers(&mut self) {
        for (to, parts) in self.transfers.due(self.now, self.settings.detection_ms) {
            self.send_parts(to, parts);
        }
    }
}

fn is_of_election(kind: Kind) -> bool {
    matches!(
        kind,
        Kind::RequestVote
            | Kind::RequestVoteResponse
            | Kind::RequestPreVote
            | Kind::RequestPreVoteResponse
    )
}
