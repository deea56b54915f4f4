//! A node that the others have given up may hear them still. Where no device ends it they count on what it was to do then: a maintenance that
//! begins later must neither keep it from stopping nor feed its watchdog (decision 0066).

use std::borrow::Cow;
use std::collections::BTreeMap;

use quorate_model::cib::Configuration;

use crate::engine::EngineInput;
use crate::state::apply::unheard;
use crate::state::{ClusterState, Presence, TicketRecord};
use crate::state::{devices, facts};

use super::Node;

/// What operators had said when the log wrote this node's loss down. Where a snapshot tells of the loss, what that says has to do, unless it
/// leaves alone what the others count on being stopped: then what this node had heard before it.
pub(super) struct GivenUp {
    /// Tells this loss from others, Unix milliseconds.
    lost_wall_ms: i64,
    configuration: Configuration,
    tickets: BTreeMap<String, TicketRecord>,
    attributes: BTreeMap<String, String>,
}

impl Node {
    /// Whether no device would end it, so that the others count on what it does by itself.
    pub(super) fn is_counted_on(&self) -> bool {
        !facts::is_fencing_enabled(&self.state)
            || devices::levels(&self.state, &self.name).is_empty()
    }

    /// An entry was applied. If that may have ended a maintenance, or anything else that spares a resource, a daemon that starts anew must
    /// not go back behind it (`apply/unheard.rs`).
    pub(super) fn keep_what_was_heard(&mut self) {
        let index = self.state.applied;
        if unheard::last_said(&self.state, &self.name) == index && self.is_counted_on() {
            self.engine_step(EngineInput::KeepApplied(index));
        }
    }

    /// An entry about this node was applied, or a snapshot has replaced the state `before`.
    pub(super) fn note_own_presence(&mut self, before: Option<&ClusterState>) {
        let Some(own) = self.state.node(&self.name) else {
            return;
        };
        let is_spared = |id: &str| {
            let is_known = own.runs_on || own.left_alone.iter().any(|alone| alone == id);
            !is_known && facts::is_left_alone(&self.state, &self.name, id)
        };
        let heard = before.filter(|it| {
            it.boot(&self.name) == self.incarnation.boot && it.held_by(&self.name).any(is_spared)
        });
        let is_news = match (own.presence, &self.given_up) {
            (Presence::Lost, Some(then)) => then.lost_wall_ms != own.since_wall_ms,
            (Presence::Lost, None) => true,
            (Presence::Expired, then) => then.is_none() && heard.is_some(),
            _ => return self.given_up = None,
        };
        if !is_news {
            return;
        }
        let then = heard.unwrap_or(&self.state);
        let attributes = then.node(&self.name).map(|it| it.permanent.clone());
        self.given_up = self.is_counted_on().then(|| GivenUp {
            lost_wall_ms: own.since_wall_ms,
            configuration: then.configuration.clone(),
            tickets: then.tickets.clone(),
            attributes: attributes.unwrap_or_default(),
        });
    }

    /// The state by which it decides what it leaves running without a lease.
    pub(super) fn state_to_end_by(&self) -> Cow<'_, ClusterState> {
        let mut state = Cow::Borrowed(&self.state);
        let is_this_boot = |_: &&GivenUp| self.state.boot(&self.name) == self.incarnation.boot;
        if let Some(then) = self.given_up.as_ref().filter(is_this_boot) {
            let state = state.to_mut();
            state.configuration.clone_from(&then.configuration);
            state.tickets.clone_from(&then.tickets);
            if let Some(own) = state.nodes.get_mut(&self.name) {
                own.permanent.clone_from(&then.attributes);
            }
        }
        state
    }
}
