//! This node's promise (`api/promise.rs`): it learns the committed one, and offers a new one when its own plan for a loss of quorum has changed.
//! `local.rs` and `watchdog.rs` keep it.

use std::collections::{BTreeMap, BTreeSet};

use crate::api::event::Effect;
use crate::api::message::Message;
use crate::api::promise::{Promise, Promised};
use crate::base::cbor;
use crate::base::ids::{Millis, NodeName};
use crate::engine::EngineInput;
use crate::manager::outbox::{Outbox, Purpose, To};
use crate::state::apply::{Change, unheard};
use crate::state::entry::Entry;
use crate::state::promises::Settings;
use crate::state::{ClusterState, NodeStatus, Presence, cut_off, devices, facts};

use super::{Engine, Node};

/// The name under which it is remembered for this boot.
const KEY: &str = "promised";
/// A review makes a plan, so results and attributes cause at most one in this time. An offer is repeated after it.
const REVIEW_MS: u64 = 1_000;
/// The pause between reviews per active resource, used if the total exceeds `REVIEW_MS`. The last promise applies meanwhile.
const REVIEW_MS_EACH: u64 = 20;
/// Between two looks at the disk, while an offer waits for it.
const DISK_MS: u64 = 20;

/// What this node obeys.
#[derive(Debug, Default)]
pub(super) struct OwnPromise {
    obeyed: Promised,
    /// When it is next compared with what the node would do.
    review_at: Option<Millis>,
    reviewed: Millis,
    /// The node's transient attributes at that time.
    attributes: BTreeMap<String, String>,
}

impl OwnPromise {
    /// With what an earlier daemon of this boot has promised.
    pub(super) fn remembered(records: &BTreeMap<String, Vec<u8>>, now: Millis) -> Self {
        let obeyed = records.get(KEY).and_then(|it| minicbor::decode(it).ok());
        Self {
            review_at: obeyed.is_some().then_some(now),
            obeyed: obeyed.unwrap_or_default(),
            ..Self::default()
        }
    }

    pub(super) fn obeyed(&self) -> &Promise {
        &self.obeyed.promise
    }

    pub(super) fn deadline(&self) -> Millis {
        self.review_at.unwrap_or(Millis(u64::MAX))
    }

    /// Schedules a review if the change can affect what the node `own` would do.
    pub(super) fn changed(
        &mut self,
        change: &Change,
        state: &ClusterState,
        own: &NodeName,
        now: Millis,
    ) {
        let is_by_operator = || {
            state
                .changes
                .back()
                .is_some_and(|it| it.index == state.applied)
        };
        let has_new_attributes = || {
            state
                .node(own)
                .is_some_and(|it| it.transient != self.attributes)
        };
        let pause_ms = REVIEW_MS.max(REVIEW_MS_EACH * state.holders.len() as u64);
        let at = match change {
            Change::Members | Change::Configuration => now,
            Change::Status if is_by_operator() => now,
            // Other nodes' attributes matter only for the fence devices, and not for the plan.
            Change::Status if !self.obeyed().stops || has_new_attributes() => {
                self.reviewed.plus(pause_ms)
            }
            Change::Results(node, ..) if node == own && self.obeyed().stops => {
                self.reviewed.plus(pause_ms)
            }
            _ => return,
        };
        self.review_at = Some(self.deadline().min(at));
    }

    /// A snapshot has replaced the state.
    pub(super) fn restored(&mut self, now: Millis) {
        self.review_at = Some(now);
    }

    fn remember(&self, out: &mut Outbox) {
        let encode = || cbor::encode(&self.obeyed);
        out.effect(Effect::Remember {
            key: KEY.to_owned(),
            value: self.obeyed().is_binding().then(encode),
        });
    }

    fn learn(&mut self, logged: &Promised, now: Millis, out: &mut Outbox) {
        let was_binding = self.obeyed().is_binding();
        if self.obeyed.learn(logged) {
            self.review_at = Some(now);
            if was_binding || self.obeyed().is_binding() {
                self.remember(out);
            }
        }
    }
}

impl Node {
    /// Writes the commit index to disk after an operator's change, unless a device would fence this node. A restarted daemon that reaches
    /// nobody must not act on earlier settings.
    pub(super) fn keep_settings(&mut self) {
        let (state, index) = (&self.state, self.state.applied);
        if unheard::last_said(state, &self.name) == index && self.is_counted_on(state) {
            self.engine_step(EngineInput::KeepApplied(index));
        }
    }

    /// Whether no device would fence it, so that the others count on what it does by itself.
    pub(super) fn is_counted_on(&self, state: &ClusterState) -> bool {
        !facts::is_fencing_enabled(state)
            || devices::levels(state, &self.name).is_empty()
            || facts::has_watchdog_fallback(state)
    }

    /// What it may be running and has promised to end.
    pub(super) fn promised_to_end(&self) -> BTreeSet<String> {
        let mut held = self.held_here();
        held.retain(|id| !self.promise.obeyed().may_keep(id));
        held
    }

    /// Follows the log, and offers a new promise if a review is due and finds a difference.
    pub(super) fn review_promise(&mut self, out: &mut Outbox) {
        let (state, now) = (&self.state, self.now.mono);
        let own = state.node(&self.name);
        let own = own.filter(|own| own.incarnation.boot == self.incarnation.boot);
        let is_online = own.is_some_and(|own| own.presence == Presence::Online);
        if let Some(logged) = own.and_then(|own| own.promised.as_deref()) {
            self.promise.learn(logged, now, out);
        } else if is_online && !state.has_promises() && self.promise.obeyed().is_binding() {
            // The level was lowered, and the others no longer rely on the promise.
            let (index, promise) = (state.applied, Promise::NOTHING);
            self.promise.learn(&Promised { index, promise }, now, out);
        }
        if self.promise.review_at.take_if(|at| *at <= now).is_none() {
            return;
        }
        let is_current = |own: &&NodeStatus| {
            let index = own.promised.as_ref().map(|it| it.index);
            is_online
                && own.incarnation == self.incarnation
                && index == Some(self.promise.obeyed.index)
        };
        let Some(own) = own.filter(is_current) else {
            return;
        };
        // An offer also says that the node follows the current timeouts, even after a restart.
        let kept = self.engine.as_ref().map(Engine::applied_for_others);
        if kept < Some(self.promise.obeyed.index) {
            self.promise.review_at = self.engine.is_some().then_some(now.plus(DISK_MS));
            return;
        }
        let (wanted, lasts_ms) = self.wanted_promise(own);
        self.promise.reviewed = now;
        self.promise.attributes.clone_from(&own.transient);
        let is_committed = wanted == *own.promise() && wanted == *self.promise.obeyed();
        if is_committed && own.stops_longer_ms == 0 {
            self.promise.review_at = lasts_ms.map(|ms| now.plus(ms.max(REVIEW_MS)));
            return;
        }
        let offer = self.promise.obeyed.offer(wanted);
        self.promise.remember(out);
        self.promise.review_at = Some(now.plus(REVIEW_MS));
        out.send(To::Leader, Message::Promise(offer));
    }

    /// What it would do if it were cut off now, and after how many milliseconds a rule or a failure timeout may change that.
    fn wanted_promise(&self, own: &NodeStatus) -> (Promise, Option<u64>) {
        let state = &self.state;
        let mut promise = Settings::of(state).promise(&self.name, own);
        if !promise.stops || promise.keeps_all || state.held_by(&self.name).next().is_none() {
            return (promise, None);
        }
        let staying = cut_off::staying(state, &self.name, promise.detection_ms, self.now.wall_ms);
        promise.keeps.extend(staying.resources);
        (promise, staying.lasts_ms)
    }

    /// A leader has received an offer.
    pub(super) fn promise_offered(&self, node: NodeName, offer: Promised, out: &mut Outbox) {
        if self.controller.is_some() && self.state.has_promises() && self.state.is_online(&node) {
            out.propose(Purpose::Ledger, Entry::Promise { node, offer });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reviews_are_rarer_with_many_resources_except_after_a_new_configuration() {
        let due = |resources: usize, change: Change| {
            let mut state = ClusterState::default();
            let ids = (0..resources).map(|it| (format!("r{it}"), BTreeMap::new()));
            state.holders.extend(ids);
            let mut promise = OwnPromise::default();
            promise.changed(&change, &state, &"n1".into(), Millis(5));
            promise.deadline()
        };
        assert_eq!(due(10, Change::Status), Millis(1_000));
        assert_eq!(due(1_000, Change::Status), Millis(20_000));
        assert_eq!(due(1_000, Change::Configuration), Millis(5));
    }
}
