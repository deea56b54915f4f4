//! What waits for the disk (R1): nothing that the library says is sent or takes effect before its batch is durable, and
//! batches become durable in order.

use raft::eraftpb::{Message, MessageType};

use super::saved::{self, SnapshotRecord};
use super::{Consensus, Out, changed, library, limit_inflight};
use crate::api::batch::{Batch, StoreOp};
use crate::base::ids::BatchId;
use crate::base::seeded::{self, Bug};
use crate::engine::wire::entry::{Content, LogEntry};

/// What is done once a batch is durable.
#[derive(Debug)]
pub(super) enum After {
    /// Tell the library, and let its messages go.
    Ready {
        number: u64,
        messages: Vec<Message>,
        term: u64,
    },
    /// The snapshot is in place.
    Installed(SnapshotRecord),
    /// The configuration entry at the head of the queue takes effect.
    Configuration,
    /// R5: reopen the library.
    Seized,
    /// The caller wants to know.
    Note,
    /// A next start applies the log up to this entry.
    Kept(u64),
}

#[derive(Debug)]
pub(super) struct Pending {
    id: BatchId,
    work: Vec<After>,
}

impl Consensus {
    pub(super) fn batch(
        &mut self,
        operations: Vec<StoreOp>,
        work: Vec<After>,
        out: &mut Vec<Out>,
    ) -> BatchId {
        let id = BatchId(self.next_batch);
        self.next_batch += 1;
        out.push(Out::Persist(Batch { id, operations }));
        self.batches.push_back(Pending { id, work });
        id
    }

    /// A batch is durable (and all before it).
    pub fn durable(&mut self, id: BatchId, out: &mut Vec<Out>) {
        while self.batches.front().is_some_and(|pending| pending.id <= id) {
            let Some(pending) = self.batches.pop_front() else {
                break;
            };
            for work in pending.work {
                self.after(pending.id, work, out);
            }
        }
    }

    fn after(&mut self, id: BatchId, work: After, out: &mut Vec<Out>) {
        match work {
            After::Ready {
                number,
                messages,
                term,
            } => {
                self.durable_term = self.durable_term.max(term);
                if let Some(node) = &mut self.node {
                    node.on_persist_ready(number);
                    out.extend(messages.into_iter().map(Out::Send));
                }
            }
            After::Installed(snapshot) => {
                if let Some(node) = &mut self.node
                    && snapshot.index > self.applied
                {
                    self.applied = snapshot.index;
                    node.advance_apply_to(snapshot.index);
                    limit_inflight(node);
                    out.push(Out::Installed(snapshot));
                }
            }
            After::Configuration => self.change_is_durable(id, out),
            After::Seized => {
                if let Some(log) = self.stopped.take() {
                    self.durable_term = log.hard_state().term;
                    self.node = Some(library(self.id, log, self.applied));
                }
            }
            After::Note => out.push(Out::Noted(id)),
            After::Kept(index) => self.unkept.retain(|other| *other > index),
        }
    }

    /// A next start must apply this entry too, which has just been applied: the commit index does not wait for the next write.
    pub fn keep(&mut self, index: u64, out: &mut Vec<Out>) {
        if let Some(node) = self.node.as_ref().filter(|_| self.is_commit_unsaved) {
            let operations = vec![saved::put_hard(node.store().hard_state())];
            self.is_commit_unsaved = false;
            self.batch(operations, Vec::new(), out);
        }
        if let Some(last) = self.batches.back_mut() {
            last.work.push(After::Kept(index));
            self.unkept.push(index);
        }
    }

    /// The last entry that others may count on as applied here: none that is to be kept and is not yet.
    #[must_use]
    pub fn applied_for_others(&self) -> u64 {
        let unkept = self.unkept.first();
        unkept.map_or(self.applied, |index| index.saturating_sub(1))
    }

    fn change_is_durable(&mut self, id: BatchId, out: &mut Vec<Out>) {
        if self.configuration_batch != Some(id) {
            // A snapshot or a takeover came in between.
            return;
        }
        self.configuration_batch = None;
        let Some(node) = &mut self.node else { return };
        let Some(LogEntry {
            index,
            content: Content::Change(change),
            ..
        }) = self.to_apply.pop_front()
        else {
            return;
        };
        let expected = changed(node.store().configuration(), &change);
        match node.apply_conf_change(&change.to_library()) {
            Ok(_) => {
                node.mut_store()
                    .set_configuration(&expected.voters, &expected.learners);
                limit_inflight(node);
                // It was elected with its own removal in its log. The library would lead on, and panic at the next commit.
                let raft = &mut node.raft;
                if raft.state == raft::StateRole::Leader && raft.prs().get(raft.id).is_none() {
                    raft.become_follower(raft.term, raft::INVALID_ID);
                }
            }
            // The library refuses only to remove the last voter, on every node alike.
            Err(_) if expected.voters.is_empty() => {}
            Err(error) => {
                // To go on would mean to count other votes than the rest does.
                let why =
                    format!("cannot apply the membership change in log entry {index}: {error}");
                out.push(Out::Broken(why));
                return;
            }
        }
        self.applied = index;
        node.advance_apply_to(index);
        out.push(Out::Changed { index, change });
    }

    /// Lets the library go on until it has nothing more to say.
    pub fn pump(&mut self, out: &mut Vec<Out>) {
        loop {
            self.apply(out);
            match &mut self.node {
                Some(node) if node.has_ready() => self.ready(out),
                _ => return,
            }
        }
    }

    fn ready(&mut self, out: &mut Vec<Out>) {
        let Some(node) = &mut self.node else { return };
        let mut ready = node.ready();
        let mut operations = Vec::new();
        let mut work = Vec::new();

        if !ready.snapshot().is_empty() {
            let metadata = ready.snapshot().get_metadata();
            let snapshot = SnapshotRecord {
                index: metadata.index,
                term: metadata.term,
                voters: metadata.get_conf_state().voters.clone(),
                learners: metadata.get_conf_state().learners.clone(),
                content: ready.snapshot().data.to_vec(),
            };
            operations.extend(saved::put_snapshot(&snapshot));
            operations.push(saved::put_configuration(
                snapshot.index,
                metadata.get_conf_state(),
            ));
            operations.push(StoreOp::ClearLog);
            node.mut_store().install(snapshot.clone());
            self.to_apply.clear();
            self.configuration_batch = None;
            work.push(After::Installed(snapshot));
        }
        let entries = ready.take_entries();
        if let Some(first) = entries.first() {
            node.mut_store().append(&entries);
            let encoded = entries
                .iter()
                .map(|entry| {
                    LogEntry::from_library(entry)
                        .expect("every configuration entry was made by this module or by `wire`")
                        .encode()
                })
                .collect();
            operations.push(StoreOp::Append {
                first: first.index,
                entries: encoded,
            });
        }
        if let Some(hard) = ready.hs() {
            node.mut_store().set_hard_state(hard.clone());
            self.is_commit_unsaved = true;
        }
        if self.is_commit_unsaved && (ready.must_sync() || !operations.is_empty()) {
            operations.push(saved::put_hard(node.store().hard_state()));
            self.is_commit_unsaved = false;
        }
        for entry in ready.take_committed_entries() {
            let entry = LogEntry::from_library(&entry)
                .expect("every configuration entry was made by this module or by `wire`");
            self.to_apply.push_back(entry);
        }
        // A leader's; everybody else's are the persisted ones.
        let mut messages = ready.take_messages();
        messages.extend(ready.take_persisted_messages());
        let number = ready.number();
        let term = node.raft.term;
        node.advance_append_async(ready);

        let (early, held): (Vec<_>, Vec<_>) = messages.into_iter().partition(|message| {
            may_overtake(message, self.durable_term) || seeded::has(Bug::SendsBeforeDurable)
        });
        out.extend(early.into_iter().map(Out::Send));
        if operations.is_empty() && self.batches.is_empty() {
            node.on_persist_ready(number);
            out.extend(held.into_iter().map(Out::Send));
            return;
        }
        let after = After::Ready {
            number,
            messages: held,
            term,
        };
        if operations.is_empty() {
            if let Some(last) = self.batches.back_mut() {
                last.work.push(after);
            }
        } else {
            work.insert(0, after);
            self.batch(operations, work, out);
        }
    }

    fn apply(&mut self, out: &mut Vec<Out>) {
        while self.configuration_batch.is_none() {
            let (Some(node), Some(entry)) = (&mut self.node, self.to_apply.front()) else {
                return;
            };
            match &entry.content {
                Content::Plain(_) => {
                    let Some(entry) = self.to_apply.pop_front() else {
                        return;
                    };
                    self.applied = entry.index;
                    node.advance_apply_to(entry.index);
                    if let Content::Plain(data) = entry.content {
                        out.push(Out::Entry {
                            index: entry.index,
                            term: entry.term,
                            data,
                        });
                    }
                }
                Content::Change(change) => {
                    let next = changed(node.store().configuration(), change);
                    let mut hard = node.raft.hard_state();
                    hard.commit = hard.commit.max(entry.index);
                    let operations = vec![
                        saved::put_configuration(entry.index, &next),
                        saved::put_hard(&hard),
                    ];
                    let id = self.batch(operations, vec![After::Configuration], out);
                    self.configuration_batch = Some(id);
                }
            }
        }
    }
}

/// Heartbeats and their answers say nothing but the term, and what is on disk on both sides already: a slow
/// disk must not look like a lost node. A leader's entries promise nothing: its followers write them while it does, and
/// it counts itself among those who have them only when that is so (Ongaro, Consensus, 10.2.1). Nor does the word that another one
/// shall lead: who cannot write has most reason for it.
fn may_overtake(message: &Message, durable_term: u64) -> bool {
    use MessageType::{MsgAppend, MsgHeartbeat, MsgHeartbeatResponse, MsgTimeoutNow};
    matches!(
        message.get_msg_type(),
        MsgAppend | MsgHeartbeat | MsgHeartbeatResponse | MsgTimeoutNow
    ) && message.term <= durable_term
}
