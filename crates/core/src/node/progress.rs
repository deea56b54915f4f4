//! Operations in progress, on every node: the leader sends its running transition to the others.

use std::collections::BTreeSet;

use crate::api::admin::TransitionView;
use crate::api::message::Message;
use crate::base::ids::{Millis, Term};
use crate::base::level::Level;
use crate::manager::outbox::{Outbox, To};
use crate::state::marks::transition_of;

use super::Node;

/// The shortest time between two messages to a node.
const INTERVAL_MS: u64 = 100;
/// In a large cluster the interval is this long for each member.
const INTERVAL_MS_PER_MEMBER: u64 = 5;
/// An unchanged transition is sent again after this many intervals.
const REPEAT_INTERVALS: u64 = 10;
/// One that was not sent again is no longer shown after this many.
const EXPIRY_INTERVALS: u64 = 50;
/// The most operations that a message names.
const OPERATIONS_MAX: usize = 200;

/// A transition as it was last sent or received.
#[derive(Debug)]
pub(super) struct Progress {
    term: Term,
    at: Millis,
    transition: TransitionView,
}

impl Node {
    fn progress_interval_ms(&self) -> u64 {
        INTERVAL_MS.max(self.state.members.len() as u64 * INTERVAL_MS_PER_MEMBER)
    }

    /// The leader sends its transition, if that is due.
    pub(super) fn send_progress(&mut self, out: &mut Outbox) {
        let (now, interval) = (self.now.mono, self.progress_interval_ms());
        let last = self.progress.as_ref();
        let age = last.map_or(u64::MAX, |last| now.since(last.at));
        let Some(controller) = &self.controller else {
            return;
        };
        if self.state.level < Level::SECOND || age < interval {
            return;
        }
        let Some(mut transition) = controller.transition() else {
            return;
        };
        transition.running.truncate(OPERATIONS_MAX);
        let is_same = last.is_some_and(|last| last.transition == transition);
        if is_same && age < interval * REPEAT_INTERVALS {
            return;
        }
        let term = controller.term();
        for (peer, _) in self.contacts.iter().filter(|(_, contact)| contact.is_up) {
            let transition = transition.clone();
            out.send(
                To::Node(peer.clone()),
                Message::Progress { term, transition },
            );
        }
        self.note_progress(term, transition);
    }

    /// A leader's transition was sent or received.
    pub(super) fn note_progress(&mut self, term: Term, transition: TransitionView) {
        if term >= self.term {
            let at = self.now.mono;
            self.progress = Some(Progress {
                term,
                at,
                transition,
            });
            self.show_soon();
        }
    }

    /// The running transition as this node knows it.
    pub(super) fn transition(&self) -> Option<TransitionView> {
        if let Some(controller) = &self.controller {
            return controller.transition();
        }
        self.leader.as_ref()?;
        if self.state.level < Level::SECOND {
            return self.transition_from_log();
        }
        let heard = self.progress.as_ref()?;
        let last = self.state.ledger.back();
        let has_ended =
            last.is_some_and(|last| last.number >= heard.transition.number && !last.end.is_empty());
        let is_fresh = heard.term == self.term
            && self.now.mono.since(heard.at) < self.progress_interval_ms() * EXPIRY_INTERVALS;
        (is_fresh && !has_ended).then(|| heard.transition.clone())
    }

    /// Without the leader's messages only starts and promotions are known, by their intents, and this node's own operations.
    fn transition_from_log(&self) -> Option<TransitionView> {
        let last = self.state.ledger.back().filter(|it| it.end.is_empty())?;
        let own = self.executor.operations();
        let mut running: BTreeSet<String> =
            own.map(|key| format!("{key} on {}", self.name)).collect();
        for (resource, nodes) in &self.state.holders {
            let intents = nodes.iter().filter(|(_, holder)| {
                let is_current =
                    holder.term == self.term && transition_of(&holder.action) == Some(last.number);
                is_current && holder.is_open && holder.source.is_none()
            });
            running.extend(intents.map(|(node, holder)| match holder.may_be_promoted {
                true => format!("{resource}_promote_0 on {node}"),
                false => format!("{resource}_start_0 on {node}"),
            }));
        }
        (!running.is_empty()).then(|| TransitionView {
            number: last.number,
            done: 0,
            total: running.len() as u64,
            running: running.into_iter().collect(),
        })
    }
}
