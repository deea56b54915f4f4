//! What this node has stopped by itself, for want of a quorum, and what leaders know of it.
//!
//! The next leader may be the one before, which was frozen, and an order that it gave before may come after that: what it
//! begins would run on top of something that is stopped. So nothing that was planned before the log knew of the stops is
//! begun any more.

use super::Executor;
use crate::api::event::{AgentResult, Effect, LogLevel};
use crate::api::message::{Order, OrderKind};
use crate::base::ids::Now;
use crate::manager::outbox::Outbox;
use crate::state::marks::is_local;
use crate::state::marks::transition_of;

/// How much of it leaders know.
#[derive(Debug, Default)]
pub(super) struct Alone {
    /// Something was stopped, and the log does not say so yet.
    is_untold: bool,
    /// Transitions before this one were planned without that knowledge.
    known_from: u64,
}

/// Under this name `known_from` is remembered on this boot: a leader goes on sending an order when the daemon is started anew.
const KEY: &str = "known-from";

impl Alone {
    /// Takes a record of an earlier session back; whether it was this one.
    pub(super) fn adopt(&mut self, key: &str, value: &[u8]) -> bool {
        if key == KEY {
            self.known_from = value.try_into().map_or(0, u64::from_be_bytes);
        }
        key == KEY
    }
}

impl Executor {
    /// Whether the order is passed over, since whoever gave it did not know what this node was about to stop.
    pub(super) fn is_overtaken(&mut self, order: &Order, now: Now, out: &mut Outbox) -> bool {
        if is_local(&order.name) {
            self.alone.is_untold |= order.call.class != "stonith";
            return false;
        }
        self.notes_what_it_stopped();
        let begins = matches!(order.kind, OrderKind::Begin | OrderKind::Recurring);
        let is_older = transition_of(&order.name).is_some_and(|of| of < self.alone.known_from);
        if !begins || !(is_older || self.alone.is_untold) {
            return false;
        }
        // One that does not know yet asks again when it does. One that never will is told: it waits for the result.
        if !self.alone.is_untold && order.kind == OrderKind::Begin {
            let since = "this node lost quorum and stopped its resources";
            self.does_not_begin(order, since, now, out);
        }
        true
    }

    /// What was begun before this daemon was did not pass here as an order.
    pub(super) fn notes_what_it_stopped(&mut self) {
        self.alone.is_untold |= !self.is_told();
    }

    /// Whoever waits for it is told. The log need not have it, since nothing has happened.
    pub(super) fn does_not_begin(
        &mut self,
        order: &Order,
        since: &str,
        now: Now,
        out: &mut Outbox,
    ) {
        out.log(
            LogLevel::Info,
            format!("Cancelled {}: it was requested before {since}.", order.key),
        );
        let not_begun = AgentResult {
            exit_reason: format!("cancelled: it was requested before {since}"),
            ..super::exited(1)
        };
        self.keep(order, not_begun, now);
        self.answer_again(&order.name, now, out);
    }

    /// The log has taken results in; `next` is the first transition that was planned after that. Gives what is to be remembered of it.
    pub(super) fn leaders_know(&mut self, next: u64) -> Option<Effect> {
        if !self.alone.is_untold || !self.is_told() {
            return None;
        }
        self.alone.is_untold = false;
        self.alone.known_from = next;
        Some(Effect::Remember {
            key: KEY.to_owned(),
            value: Some(next.to_be_bytes().to_vec()),
        })
    }

    /// The log has all that this node has stopped by itself.
    fn is_told(&self) -> bool {
        !self.stops_by_itself() && !self.pending.iter().any(|report| is_local(&report.action))
    }
}
