//! Protocol level 1 only, which has no promises: the settings that this node follows when it is lost and no device fences it.
//!
//! A lost node may still receive entries and snapshots. Nothing in them may excuse it from a stop, or feed its watchdog: a maintenance that
//! begins after its loss is not part of what the leader counted on. So the settings that it follows are fixed while the log has it as lost.
//! They are remembered for this boot, because a snapshot does not show what was in force before the loss.

use std::borrow::Cow;
use std::cell::OnceCell;
use std::collections::BTreeMap;

use quorate_model::cib::Configuration;

use crate::base::cbor;
use crate::manager::outbox::Outbox;
use crate::state::document;
use crate::state::{ClusterState, NodeStatus, Presence, TicketRecord};

use super::Node;

/// The name under which it is remembered.
const KEY: &str = "promise";

/// The settings that decide what this node stops, as of the last state in which it was not lost.
#[derive(minicbor::Encode, minicbor::Decode)]
pub(super) struct Frozen {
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

impl Frozen {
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
    fn is_given_up(&self, own: &NodeStatus) -> bool {
        own.incarnation.boot == self.incarnation.boot
            && matches!(own.presence, Presence::Lost | Presence::Expired)
    }

    /// The state has changed: the settings follow it, unless the others already rely on the old ones.
    pub(super) fn freeze_settings(&mut self, out: &mut Outbox) {
        let state = &self.state;
        let Some(own) = state.node(&self.name) else {
            return;
        };
        if state.has_promises() {
            // The others may still rely on what was frozen before the level rose.
            if !self.is_given_up(own) && self.frozen.take().is_some() {
                out.forget(KEY);
            }
            return;
        }
        // A node that was lost in a maintenance is not expected to stop anything, so it may still learn of that maintenance.
        let is_excused = || own.runs_on && self.leaves_all_alone(state);
        let stands = |frozen: &Frozen| {
            frozen.is_current(state, own) || self.is_given_up(own) && !is_excused()
        };
        if self.frozen.as_ref().is_some_and(stands) {
            return;
        }
        let frozen = Frozen {
            revision: state.document.revision,
            text: state.document.text.clone(),
            tickets: state.tickets.clone(),
            attributes: own.permanent.clone(),
            configuration: OnceCell::new(),
        };
        out.remember(KEY, cbor::encode(&frozen));
        self.frozen = Some(frozen);
    }

    /// The state by which it decides what it leaves running without a lease.
    pub(super) fn state_to_end_by(&self) -> Cow<'_, ClusterState> {
        let own = self.state.node(&self.name);
        let own = own.filter(|own| self.is_given_up(own));
        let frozen = own.zip(self.frozen.as_ref());
        let Some((_, frozen)) = frozen.filter(|(own, it)| !it.is_current(&self.state, own)) else {
            return Cow::Borrowed(&self.state);
        };
        let mut state = self.state.clone();
        let parse = || document::derive(&frozen.text);
        state
            .configuration
            .clone_from(frozen.configuration.get_or_init(parse));
        state.tickets.clone_from(&frozen.tickets);
        if let Some(own) = state.nodes.get_mut(&self.name) {
            own.permanent.clone_from(&frozen.attributes);
        }
        match self.is_counted_on(&state) {
            true => Cow::Owned(state),
            false => Cow::Borrowed(&self.state),
        }
    }
}
