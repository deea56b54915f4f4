//! What the other nodes count on this node to stop when they have lost it and no device fences it (decision 0066).
//!
//! A lost node may still receive entries and snapshots. Nothing in them may excuse it from a stop, or feed its watchdog: a maintenance that
//! begins after its loss is not part of what the leader counted on. So the settings that it follows are fixed while the log has it as lost.
//! They are remembered for this boot, because a snapshot does not show what was in force before the loss.

use std::borrow::Cow;
use std::cell::OnceCell;
use std::collections::BTreeMap;

use quorate_model::cib::Configuration;

use crate::api::event::Effect;
use crate::engine::EngineInput;
use crate::manager::outbox::Outbox;
use crate::state::apply::unheard;
use crate::state::{ClusterState, NodeStatus, Presence, TicketRecord};
use crate::state::{devices, document, facts};

use super::Node;

/// The name under which it is remembered.
const KEY: &str = "promise";

/// The settings that decide what this node stops, as of the last state in which it was not lost.
#[derive(minicbor::Encode, minicbor::Decode)]
pub(super) struct Promise {
    #[n(0)]
    revision: u64,
    #[n(1)]
    text: String,
    #[n(2)]
    tickets: BTreeMap<String, TicketRecord>,
    /// This node's permanent attributes.
    #[n(3)]
    attributes: BTreeMap<String, String>,
    /// Parsed from `text` when it is needed.
    #[cbor(skip)]
    configuration: OnceCell<Configuration>,
}

impl Promise {
    /// The one that an earlier daemon of this boot has left.
    pub(super) fn remembered(records: &BTreeMap<String, Vec<u8>>) -> Option<Self> {
        minicbor::decode(records.get(KEY)?).ok()
    }

    fn is_current(&self, state: &ClusterState, own: &NodeStatus) -> bool {
        self.revision == state.document.revision
            && self.tickets == state.tickets
            && self.attributes == own.permanent
    }
}

impl Node {
    /// Whether no device would fence it, so that the others count on what it does by itself.
    pub(super) fn is_counted_on(&self, state: &ClusterState) -> bool {
        !facts::is_fencing_enabled(state) || devices::levels(state, &self.name).is_empty()
    }

    /// Writes the commit index to disk if the last entry may have ended a maintenance or another reason to leave a resource running. A
    /// restarted daemon must not act on an earlier state (`apply/unheard.rs`).
    pub(super) fn keep_what_was_heard(&mut self) {
        let index = self.state.applied;
        if unheard::last_said(&self.state, &self.name) == index && self.is_counted_on(&self.state) {
            self.engine_step(EngineInput::KeepApplied(index));
        }
    }

    fn is_given_up(&self, own: &NodeStatus) -> bool {
        own.incarnation.boot == self.incarnation.boot
            && matches!(own.presence, Presence::Lost | Presence::Expired)
    }

    /// The state has changed: the promise follows it, unless the others already rely on the old one.
    pub(super) fn renew_promise(&mut self, out: &mut Outbox) {
        let state = &self.state;
        let Some(own) = state.node(&self.name) else {
            return;
        };
        // A node that was lost in a maintenance is not expected to stop anything, so it may still learn of that maintenance.
        let is_excused = || own.runs_on && self.leaves_all_alone(state);
        let stands = |promise: &Promise| {
            promise.is_current(state, own) || self.is_given_up(own) && !is_excused()
        };
        if self.promise.as_ref().is_some_and(stands) {
            return;
        }
        let promise = Promise {
            revision: state.document.revision,
            text: state.document.text.clone(),
            tickets: state.tickets.clone(),
            attributes: own.permanent.clone(),
            configuration: OnceCell::new(),
        };
        out.effect(Effect::Remember {
            key: KEY.to_owned(),
            value: Some(minicbor::to_vec(&promise).expect("encoding into memory cannot fail")),
        });
        self.promise = Some(promise);
    }

    /// The state by which it decides what it leaves running without a lease.
    pub(super) fn state_to_end_by(&self) -> Cow<'_, ClusterState> {
        let own = self.state.node(&self.name);
        let own = own.filter(|own| self.is_given_up(own));
        let promise = own.zip(self.promise.as_ref());
        let Some((_, promise)) = promise.filter(|(own, it)| !it.is_current(&self.state, own))
        else {
            return Cow::Borrowed(&self.state);
        };
        let mut state = self.state.clone();
        let parse = || document::derive(&promise.text);
        state
            .configuration
            .clone_from(promise.configuration.get_or_init(parse));
        state.tickets.clone_from(&promise.tickets);
        if let Some(own) = state.nodes.get_mut(&self.name) {
            own.permanent.clone_from(&promise.attributes);
        }
        match self.is_counted_on(&state) {
            true => Cow::Owned(state),
            false => Cow::Borrowed(&self.state),
        }
    }
}
