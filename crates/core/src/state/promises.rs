//! The nodes' promises in the replicated state, since protocol level 2. `api/promise.rs` has the rule.

use std::collections::BTreeSet;

use crate::api::promise::{Promise, Promised};
use crate::base::bounds::detection_ms;
use crate::base::ids::NodeName;
use crate::base::level::Level;
use crate::state::devices::{self, Device};
use crate::state::{ClusterState, NodeStatus, Presence};
use crate::state::{document, facts};

impl ClusterState {
    /// Whether the cluster's protocol level has promises. At level 1, `apply/unheard.rs` takes their place.
    #[must_use]
    pub fn has_promises(&self) -> bool {
        self.level >= Level::SECOND
    }
}

impl NodeStatus {
    /// The node's last committed promise.
    #[must_use]
    pub fn promise(&self) -> &Promise {
        static NOTHING: Promise = Promise::NOTHING;
        self.promised.as_ref().map_or(&NOTHING, |it| &it.promise)
    }
}

/// The settings that limit what a node can promise, read once for all nodes.
pub(crate) struct Settings<'a> {
    state: &'a ClusterState,
    devices: Vec<Device>,
    unmanaged: BTreeSet<&'a str>,
    is_pair: bool,
}

impl<'a> Settings<'a> {
    pub(crate) fn of(state: &'a ClusterState) -> Self {
        Self {
            state,
            devices: devices::of(state),
            unmanaged: facts::left_alone(&state.configuration),
            is_pair: state.voters().count() == 2,
        }
    }

    /// The strictest promise that they allow.
    pub(crate) fn promise(&self, name: &NodeName, status: &NodeStatus) -> Promise {
        let state = self.state;

        // Neither voter of a pair continues without the other, so each follows `no-quorum-policy`.
        let is_of_pair = self.is_pair && state.is_voter(name);
        let has_device = || !devices::levels_among(&self.devices, state, name).is_empty();
        let configured = state.option("detection-time");
        let configured_ms = configured.and_then(document::milliseconds);
        let promise = Promise {
            stops: !facts::is_fencing_enabled(state) && !is_of_pair,
            resets: status.watchdog_ms.is_some()
                && (!has_device() || facts::has_watchdog_fallback(state)),
            detection_ms: detection_ms(configured_ms.unwrap_or(status.own_detection_ms)),
            keeps_all: facts::is_resting(state, name),
            keeps: self.unmanaged.iter().map(|id| (*id).to_owned()).collect(),
        };
        promise.normalized()
    }
}

/// The entry being applied has changed the settings of the selected nodes. It loosens their promises as far as the new settings need, so a
/// maintenance is in force on every node that has applied it. The promise of a node that is not online stays as the others rely on it.
pub(super) fn loosen(state: &mut ClusterState, is_selected: impl Fn(&NodeName) -> bool) {
    if !state.has_promises() {
        return;
    }
    let mut settings = None;
    let mut allowed = Vec::new();
    for (name, status) in &state.nodes {
        if status.presence == Presence::Online && is_selected(name) {
            let promise = match status.promise().is_binding() {
                true => (settings.get_or_insert_with(|| Settings::of(state))).promise(name, status),
                false => Promise::NOTHING,
            };
            allowed.push((name.clone(), promise));
        }
    }
    for (name, promise) in allowed {
        if let Some(status) = state.nodes.get_mut(&name) {
            let promised = status.promised.get_or_insert_default();
            promised.loosen(state.applied, &promise);
        }
    }
}

/// Commits an offer, unless it is outdated. The node made it under the current timeouts, so earlier ones no longer count.
pub(super) fn accept(state: &mut ClusterState, node: &NodeName, offer: Promised) {
    let status = state.nodes.get_mut(node);
    if let Some(status) = status.filter(|status| status.presence == Presence::Online)
        && let Some(promised) = &mut status.promised
        && promised.accept(state.applied, offer)
    {
        status.stops_longer_ms = 0;
    }
}
