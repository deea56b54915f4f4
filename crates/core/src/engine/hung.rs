//! A disk that takes a write and does not end it, nor says that it failed.
//!
//! Its node goes on talking, for what it says is on disk already. But nothing that it is to decide takes effect, and of two voters
//! neither decides anything. So it soon has another one lead; after long it leaves what it runs to the others, where they can go on with
//! that (decision 0065).

use super::Engine;
use crate::api::event::LogLevel;
use crate::api::reason::Halt;
use crate::base::ids::{Millis, NodeName};
use crate::base::seeded::{self, Bug};

/// Detection times that a leader waits for one write. To lead anew costs the others less than a wait does.
const LEADS_FOR: u64 = 3;
/// Milliseconds after which a write is not expected to end any more. Until then another path to a storage may be found.
const GIVEN_UP_MS: u64 = 60_000;

/// The write that is under way.
#[derive(Debug, Default)]
pub(super) struct Writing {
    /// When it began; `None`: there is none.
    since: Option<Millis>,
    /// It was said that it takes long.
    is_told: bool,
}

impl Writing {
    /// It has ended. Whatever waited for it begins now.
    pub(super) fn ended(&mut self) {
        *self = Self::default();
    }

    /// This process did not run for so long, and could not hear of its end.
    pub(super) fn stood_still(&mut self, ms: u64) {
        self.since = self.since.map(|since| since.plus(ms));
    }
}

impl Engine {
    /// How long the write under way has taken so far, milliseconds.
    pub(super) fn writing_ms(&self) -> u64 {
        self.writing.since.map_or(0, |since| self.now.since(since))
    }

    /// How long the peer's disk had been at one write when it answered last, milliseconds.
    #[must_use]
    pub fn writing_ms_of(&self, peer: &NodeName) -> u64 {
        self.contacts.writing_ms(peer)
    }

    fn patience_ms(&self) -> u64 {
        self.settings.detection_ms * LEADS_FOR
    }

    /// This host's disk takes so long for one write that nobody waits for it.
    pub(super) fn is_hung(&self) -> bool {
        self.writing_ms() >= self.patience_ms()
    }

    fn given_up_ms(&self) -> u64 {
        GIVEN_UP_MS.max(2 * self.patience_ms())
    }

    /// When something follows from a write that does not end.
    pub(super) fn writing_deadline(&self) -> Option<Millis> {
        let since = self.writing.since?;
        let limits = [self.patience_ms(), self.given_up_ms()];
        limits
            .into_iter()
            .map(|limit| since.plus(limit))
            .find(|at| *at > self.now)
    }

    /// Draws the conclusions from a write that does not end.
    pub(super) fn watch_disk(&mut self) {
        if !self.consensus.is_writing() {
            self.writing.ended();
            return;
        }
        self.writing.since.get_or_insert(self.now);
        let took_ms = self.writing_ms();
        if took_ms < self.patience_ms() || seeded::has(Bug::HungDiskAwaited) {
            return;
        }
        if !std::mem::replace(&mut self.writing.is_told, true) {
            let text = format!(
                "A disk write has been pending for {took_ms} ms. Until it completes, no cluster decision takes effect on this node."
            );
            self.log(LogLevel::Error, text);
        }
        let able = self.able_voters();
        let is_majority = able.len() * 2 > self.voters.len();
        if self.consensus.role().leads && is_majority && !self.consensus.is_handing_over() {
            // Any of them: one may be out of reach for more than an answer.
            let drawn = self.rng.below(able.len() as u64);
            let heir = able[usize::try_from(drawn).unwrap_or(0)];
            self.consensus.transfer(heir);
        }
        let can_others = is_majority
            || self.pair_peer().is_some() && !able.is_empty() && self.discord().is_none()
            || self.can_leader_go_on();
        if took_ms >= self.given_up_ms() && can_others && self.settings.is_replaceable {
            self.halt(Halt::DiskHung {
                seconds: took_ms / 1000,
            });
        }
    }

    /// The other voters that answer and can write.
    fn able_voters(&self) -> Vec<u64> {
        let others = self.voters.iter().copied().filter(|id| *id != self.id);
        others.filter(|id| self.can_write(*id)).collect()
    }

    /// A peer answers, and its disk ends its writes.
    fn can_write(&self, id: u64) -> bool {
        self.name_of(id).is_some_and(|name| {
            self.contacts.is_met(&name)
                && self.contacts.writing_ms(&name) < self.settings.detection_ms
        })
    }

    /// A remote member hears no voter but the leader. From that one it has its lease only while a majority follows.
    fn can_leader_go_on(&self) -> bool {
        let has_lease = self.lease.until().is_some_and(|until| until > self.now);
        let has_vote = self.voters.contains(&self.id);
        !has_vote && has_lease && self.can_write(self.consensus.role().leader)
    }

    /// Whose disk does not end a write: this node's, or that of a peer which says so.
    pub(super) fn hung_disks(&self) -> Vec<NodeName> {
        let limit = self.patience_ms();
        let own = self.is_hung().then_some(&self.name);
        let peers = self.contacts.writing_for(limit);
        own.into_iter().chain(peers).cloned().collect()
    }
}
