//! R6: a node whose disk says that it is the only voter leads without anybody's vote, unless that disk is an old one.
//!
//! Such a disk comes from a backup or from a machine's image. Since then others may have got a vote, and gone on without this
//! node: it would lead beside them, with what it had then. Only they can tell, so they are asked first.

use super::{Blocked, Engine};
use crate::api::event::LogLevel;
use crate::base::ids::{Millis, NodeName};
use crate::engine::wire::{Answer, Refusal};

/// What speaks against leading alone.
#[derive(Debug, Default)]
pub(super) struct Alone {
    /// After a boot the other members are asked until then. A disk does not change while its machine runs.
    pub(super) asks_until: Option<Millis>,
    /// Who had applied more than this log holds, and how much.
    ahead: Option<(NodeName, u64)>,
    /// Another member said that it leads, and may do so until then.
    rival_until: Millis,
}

impl Engine {
    /// At the start, when the members are known.
    pub(super) fn ask_after_a_boot(&mut self) {
        let own = self.roster.members.get(&self.id);
        let before = own.and_then(|own| own.incarnation);
        if before.is_none_or(|life| life.boot != self.life.incarnation.boot) {
            let time = self.settings.detection_ms / 2;
            self.alone.asks_until = Some(self.now.plus(time));
        }
    }

    fn is_only_voter(&self) -> bool {
        *self.voters == [self.id]
    }

    /// Whether the only voter must wait: it has not asked all yet, or others know better. Who leads already is not concerned.
    pub(super) fn must_not_lead_alone(&self) -> bool {
        if !self.is_only_voter() {
            return false;
        }
        let mut others = self.roster.members.iter().filter(|(id, _)| **id != self.id);
        let asks = self.alone.asks_until.is_some_and(|until| self.now < until)
            && others.any(|(_, record)| self.contacts.life(&record.name).is_none());
        // A refusal may have been meant for the life before, but not for one before the last boot.
        let is_refused = self.alone.asks_until.is_some()
            && self
                .refusals
                .values()
                .any(|(refusal, _)| *refusal == Refusal::Stale);
        asks || is_refused || self.now < self.alone.rival_until || self.behind().is_some()
    }

    /// Whom it waits for, since that one has more than this log.
    pub(super) fn behind(&self) -> Option<Blocked> {
        let (peer, applied) = self.alone.ahead.as_ref()?;
        let is_behind = self.is_only_voter() && *applied > self.consensus.log().last();
        is_behind.then(|| Blocked::WaitingForPeer { peer: peer.clone() })
    }

    /// A member has answered. Nothing is committed without the only voter's disk: who has applied more than there is on it shows
    /// that the disk is old.
    pub(super) fn compare(&mut self, from: &NodeName, answer: &Answer) {
        if !self.is_only_voter() || self.is_removed {
            return;
        }
        let log = self.consensus.log();
        let is_old = answer.applied > log.last();
        if self.consensus.role().leads {
            // It may have written as much itself since it started.
            let terms = answer.applied_term.zip(log.term_at(answer.applied));
            if is_old || terms.is_some_and(|(theirs, own)| theirs != own) {
                self.log(
                    LogLevel::Error,
                    format!(
                        "{from} has log entry {}, but this node does not, although its disk lists it as the only voter. The disk is \
                         outdated, and this node's decisions since it started are invalid.",
                        answer.applied
                    ),
                );
                self.remove_self();
            }
            return;
        }
        if is_old {
            self.alone.ahead = Some((from.clone(), answer.applied));
        }
        if let Some(lease_ms) = answer.lease_ms {
            let until = self.now.plus(lease_ms.min(self.settings.detection_ms));
            self.alone.rival_until = self.alone.rival_until.max(until);
        }
    }
}
