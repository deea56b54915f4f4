//! Self-fencing: until when an armed watchdog is fed.
//!
//! A node that others recover from without a fence device must be gone when they begin: its watchdog is fed up to
//! the end of its lease and not beyond while it may be running anything. It stops what it runs when the lease has ended
//! (`no-quorum-policy`); if it cannot do that in the watchdog's time, the watchdog resets it. Where a fence device
//! confirms that the node is off nobody counts on its lease, and the watchdog only guards against a hanging daemon.

use crate::api::event::{Effect, LogLevel};
use crate::base::ids::Millis;
use crate::base::lease::WATCHDOG_WAITS;
use crate::base::seeded::{self, Bug};
use crate::manager::outbox::Outbox;
use crate::state::NodeStatus;
use crate::state::devices;
use crate::state::facts;

use super::Node;

/// How far ahead of the last step it is fed where nothing depends on the lease.
pub(super) const FREE_MS: u64 = 2_000;
/// What is remembered of this boot once a leader has heard a promise.
pub(super) const PROMISED: &str = "watchdog";

impl Node {
    /// Tells the shell until when to feed it, if one is armed.
    pub(super) fn feed_watchdog(&mut self, out: &mut Outbox) {
        let is_bound = self.timing.watchdog_ms.is_some() || self.timing.is_watchdog_bound;
        if !is_bound || self.engine.is_none() {
            return;
        }
        let now = self.now.mono;
        let promises_nothing = self.promises_nothing();
        // The log forgets a promise also when it takes the node's life for ended.
        let is_short =
            self.timing.watchdog_ms != self.timing.promised_ms(self.settings.detection_ms);
        if promises_nothing && !self.is_watchdog_free && is_short {
            out.log(LogLevel::Warn, self.too_short());
        }
        self.is_watchdog_free = promises_nothing;
        // Others may go by what this session has told a leader, or by what an earlier one has until the log says otherwise.
        let is_free =
            !self.executor.has_promised() && (promises_nothing || !self.may_boot_have_promised());
        let until = if !is_free && self.is_recovered_by_lease() {
            let lease = self.engine.as_ref().and_then(super::Engine::lease_until);
            // Without any lease it is not fed from now on: "until now", said again and again, would feed it for ever.
            lease.map_or(Millis(0), |lease| lease.min(now.plus(FREE_MS)))
        } else {
            now.plus(FREE_MS)
        };
        let is_hungry = until.plus(FREE_MS / 2) < now.plus(FREE_MS);
        let until = if is_hungry && seeded::has(Bug::WatchdogAlwaysFed) {
            now.plus(FREE_MS)
        } else {
            until
        };
        // Feeding a little further is worth no effect; feeding less is.
        let is_news = self
            .watchdog_until
            .is_none_or(|last| until < last || until.since(last) >= FREE_MS / 10);
        if is_news {
            self.watchdog_until = Some(until);
            out.effect(Effect::WatchdogUntil(until));
        }
    }

    /// The log says that this session promises nothing.
    fn promises_nothing(&self) -> bool {
        let is_mute = |status: &NodeStatus| {
            status.incarnation == self.incarnation && status.watchdog_ms.is_none()
        };
        self.state.node(&self.name).is_some_and(is_mute)
    }

    fn may_boot_have_promised(&self) -> bool {
        let has = |status: &NodeStatus| {
            status.incarnation.boot == self.incarnation.boot && status.watchdog_ms.is_some()
        };
        self.has_boot_promised || self.state.node(&self.name).is_some_and(has)
    }

    /// Whether this session may say what it promises, which holds until it ends: who joins, or is back with an old log, does not know the
    /// cluster's `detection-time`. It is asked again.
    pub(super) fn may_promise(&self, revision: u64) -> bool {
        let is_member = self.state.members.contains_key(&self.name);
        let has_told = self.executor.has_told() || self.timing.watchdog_ms.is_none();
        is_member && (has_told || self.state.document.revision >= revision)
    }

    /// What is about to be told outlives this session.
    pub(super) fn note_promise(&mut self, out: &mut Outbox) {
        if self.has_boot_promised || !self.executor.has_promised() {
            return;
        }
        self.has_boot_promised = true;
        out.remember(PROMISED, Vec::new());
    }

    fn too_short(&self) -> String {
        let detection_ms = self.settings.detection_ms;
        format!(
            "The watchdog timeout (`watchdog_s` in node.toml) is {} ms, less than {WATCHDOG_WAITS} times `detection-time` \
             ({detection_ms} ms), so it could reset this host during a leader election. Recovery will not rely on this watchdog, and a \
             cluster without fence devices will not start resources. Set `watchdog_s` to {} or more and run `systemctl restart \
             quorate` (this drains the node first), or lower `detection-time`.",
            self.timing.watchdog_timeout_ms,
            (WATCHDOG_WAITS * detection_ms).div_ceil(1000)
        )
    }

    /// No device can confirm that this node is off: others wait for its lease and its watchdog. Not where it holds nothing, or
    /// is to leave all of it alone.
    fn is_recovered_by_lease(&self) -> bool {
        let state = self.state_to_end_by();
        self.promise.obeyed().resets && !self.promised_to_end().is_empty()
            || devices::levels(&state, &self.name).is_empty() && !self.leaves_all_alone(&state)
    }

    /// Whether others go on with what runs here when this node is gone without a word. Of a pair only a power-off that was read back
    /// counts (R4).
    pub(super) fn is_replaceable(&self) -> bool {
        let promised_ms = self.timing.promised_ms(self.settings.detection_ms);
        let can_be_replaced = match self.is_one_of_two() {
            true => !devices::switches(&self.state, &self.name).is_empty(),
            false => !devices::levels(&self.state, &self.name).is_empty() || promised_ms.is_some(),
        };
        facts::is_fencing_enabled(&self.state)
            && !facts::is_in_maintenance(&self.state)
            && can_be_replaced
    }

    /// The longest watchdog's time that a recovery counts on: of nodes that no device can fence. Where every node has
    /// one, a new leader need not wait for watchdogs.
    pub(super) fn counted_watchdog_ms(&self) -> u64 {
        let counted = |(name, node): (&crate::base::ids::NodeName, &crate::state::NodeStatus)| {
            let watchdog_ms = node.watchdog_ms?;
            devices::levels(&self.state, name)
                .is_empty()
                .then_some(watchdog_ms)
        };
        self.state
            .nodes
            .iter()
            .filter_map(counted)
            .max()
            .unwrap_or(0)
    }

    /// When the watchdog needs the next step.
    pub(super) fn watchdog_deadline(&self) -> Option<Millis> {
        self.watchdog_until
            .map(|until| Millis(until.0.saturating_sub(FREE_MS / 2)))
            .filter(|at| *at > self.now.mono)
    }
}
