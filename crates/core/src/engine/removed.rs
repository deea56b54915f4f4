//! A member that was removed: how it ends, and what others may still learn from it.
//!
//! Who is gone votes no more. Of a pair the vote of whoever has been removed may be missed all the same: the other one, which led, had it
//! commit its own removal, and was started anew before it had that on disk. By its disk there are two voters still.

use super::{Engine, EngineOutput};
use crate::api::event::{Link, LogLevel};
use crate::api::reason::Wait;
use crate::base::ids::NodeName;
use crate::engine::consensus::saved::{self, DiskRecord};
use crate::engine::wire::entry::{Change, ChangeKind};
use crate::engine::wire::{Body, Removal};

impl Engine {
    /// This entry has removed this node, and was applied here.
    pub(super) fn removed_by(&mut self, index: u64) {
        let entry = self.consensus.log().entry(index);
        self.removal = entry.map(|entry| Removal {
            index,
            term: entry.term,
        });
        self.remove_self();
    }

    /// This node is a member no more: it says so durably, then takes part in nothing.
    pub(super) fn remove_self(&mut self) {
        if self.is_removed || self.removal_batch.is_some() {
            return;
        }
        let record = DiskRecord {
            name: self.name.clone(),
            raft_id: self.id,
            lineage: self.lineage,
            removed: true,
        };
        let batch = self
            .consensus
            .persist(vec![saved::put_disk(&record)], &mut self.out);
        self.removal_batch = Some(batch);
    }

    pub(super) fn acknowledge_removal(&mut self) {
        self.is_removed = true;
        self.outputs.push(EngineOutput::Removed);
        self.log(
            LogLevel::Error,
            Wait::Removed {
                by: self.name.clone(),
            }
            .help(),
        );
        let mut names: Vec<_> = self
            .roster
            .members
            .values()
            .map(|record| record.name.clone())
            .collect();
        names.retain(|name| *name != self.name);
        for name in names {
            self.send(&name, None, Body::RemovalAcknowledged(self.removal));
        }
    }

    /// A peer asks this node, which was removed, whether it is there. It may count on this vote still: it hears what has taken that away.
    pub(super) fn tell_removal(&mut self, from: &NodeName, link: Link) {
        if self.removal.is_some() {
            let body = Body::RemovalAcknowledged(self.removal);
            self.send(from, Some(link), body);
        }
    }

    /// A peer has stopped, since this entry removed it. It applied that, so a majority had it: as with a leader's word, whoever has the same
    /// entry (index and term) knows that all of its log up to there is committed, and need not ask for that peer's vote.
    pub(super) fn removal_is_committed(&mut self, id: u64, removal: Removal) {
        let is_it = |change: &Change| change.kind == ChangeKind::Remove && change.raft_id == id;
        if !self.is_removed && self.start_batch.is_none() {
            self.consensus
                .is_committed(removal.index, removal.term, is_it);
        }
    }
}
