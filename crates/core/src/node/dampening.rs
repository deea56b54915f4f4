//! The leader's timers for dampened attributes (`crate::state::dampening`). A new leader starts them again.

use std::collections::BTreeMap;

use crate::base::ids::{Millis, NodeName};
use crate::manager::outbox::{Outbox, Purpose};
use crate::state::dampening::{REFRESH, delay_ms, pending};
use crate::state::entry::Entry;

use super::Node;

/// After a change of attributes the timers are updated within this time: once for many entries.
const UPDATE_MS: u64 = 50;
/// An entry that did not reach the log is proposed again after this time.
const RETRY_MS: u64 = 1_000;

#[derive(Debug, Default)]
pub(super) struct Dampening {
    /// By attribute: since when some node has a pending value.
    since: BTreeMap<String, Millis>,
    /// The nodes' refresh stamps at the last update; `None` before the first one of this leader.
    refreshes: Option<BTreeMap<NodeName, String>>,
    due: Option<Millis>,
}

impl Dampening {
    /// Attributes may have changed.
    pub(super) fn update_soon(&mut self, now: Millis) {
        self.due = Some(self.deadline().min(now.plus(UPDATE_MS)));
    }

    pub(super) fn deadline(&self) -> Millis {
        self.due.unwrap_or(Millis(u64::MAX))
    }
}

impl Node {
    /// Lets the pending values take effect whose delay is over.
    pub(super) fn write_dampened(&mut self, out: &mut Outbox) {
        let now = self.now.mono;
        if self.controller.is_none() {
            self.dampening = Dampening::default();
            return;
        }
        if self.dampening.refreshes.is_some() && now < self.dampening.deadline() {
            return;
        }
        let nodes = self.state.nodes.iter();
        let refreshes: BTreeMap<NodeName, String> = nodes
            .filter_map(|(node, status)| Some((node.clone(), status.private.get(REFRESH)?.clone())))
            .collect();
        let before = std::mem::take(&mut self.dampening);
        let is_refreshed = before.refreshes.is_some_and(|known| {
            let mut stamps = refreshes.iter();
            stamps.any(|(node, stamp)| known.get(node) != Some(stamp))
        });
        self.dampening.refreshes = Some(refreshes);
        let mut changes = Vec::new();
        for (name, pending) in pending(&self.state) {
            let since = before.since.get(name).copied().unwrap_or(now);
            self.dampening.since.insert(name.to_owned(), since);
            let delays = pending
                .iter()
                .map(|it| delay_ms(&self.state, &it.node, name));
            let mut due = Millis(since.0.saturating_add(delays.min().unwrap_or(0)));
            if due <= now || is_refreshed {
                changes.extend(pending);
                // A value that is set from now on waits for a whole delay, and so does this one if the entry is lost.
                self.dampening.since.remove(name);
                due = now.plus(RETRY_MS);
            }
            self.dampening.due = Some(self.dampening.deadline().min(due));
        }
        if !changes.is_empty() {
            let entry = Entry::Attributes {
                changes,
                who: String::new(),
                what: String::new(),
                wall_ms: self.now.wall_ms,
            };
            out.propose(Purpose::Record, entry);
        }
    }
}
