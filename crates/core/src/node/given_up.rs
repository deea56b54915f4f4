//! A node that the others have given up may hear them still. Where no device ends it they count on what it was to do then: a maintenance that
//! begins later must neither keep it from stopping nor feed its watchdog (`docs/decisions/0066`).

use std::borrow::Cow;
use std::collections::BTreeMap;

use quorate_model::cib::Configuration;

use crate::state::{ClusterState, Presence, TicketRecord};
use crate::{devices, facts};

use super::Node;

/// What operators had said when the log wrote this node's loss down. Where a snapshot tells of the loss, what that says has to do.
pub(super) struct GivenUp {
    /// Tells this loss from others, Unix milliseconds.
    lost_wall_ms: i64,
    configuration: Configuration,
    tickets: BTreeMap<String, TicketRecord>,
    attributes: BTreeMap<String, String>,
}

impl Node {
    /// An entry about this node was applied, or a snapshot.
    pub(super) fn note_own_presence(&mut self) {
        let state = &self.state;
        let Some(own) = state.node(&self.name) else {
            return;
        };
        let is_counted_on =
            || !facts::is_fencing_enabled(state) || devices::levels(state, &self.name).is_empty();
        let is_known = |then: &GivenUp| then.lost_wall_ms == own.since_wall_ms;
        match own.presence {
            Presence::Lost if !self.given_up.as_ref().is_some_and(is_known) => {
                self.given_up = is_counted_on().then(|| GivenUp {
                    lost_wall_ms: own.since_wall_ms,
                    configuration: state.configuration.clone(),
                    tickets: state.tickets.clone(),
                    attributes: own.permanent.clone(),
                });
            }
            Presence::Lost | Presence::Expired => {}
            _ => self.given_up = None,
        }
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
