//! The limit on operations that run at once, and who gets the next free slot.
//!
//! An operation's timeout begins when it runs, not when it is queued. Fence devices need no slot.

use std::collections::BTreeMap;

use super::{Executor, Lease, Recurring};
use crate::api::message::{Message, Order, OrderKind};
use crate::base::ids::{Millis, Now, RunId};
use crate::manager::outbox::{Outbox, To};
use crate::state::limits::Limits;
use crate::state::marks::is_local;

/// An operation counts against the limit under load only for this long: one that waits for something uses no CPU, and must not
/// stall the node.
const BUSY_MS: u64 = 5_000;
/// When every slot has been held for this long, one monitor at a time runs beyond the limit.
const STALLED_MS: u64 = 15_000;
/// A monitor that is this late takes turns with starts and probes.
const LATE_MS: u64 = 5_000;
/// How often the leader is told that its orders are still queued.
const QUEUED_NOTICE_MS: u64 = 2_000;

const NEVER: Millis = Millis(u64::MAX);

/// Who gets a free slot, most urgent first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Urgency {
    /// What a node without quorum orders itself. Others count on the time that this takes, so it waits only for its own kind.
    Local,
    /// Stop, demote, promote, notify, migrate; a monitor whose process has exited. Load does not slow these.
    Recovery,
    Start,
    Probe,
    Monitor,
}

impl Urgency {
    fn of(order: &Order) -> Self {
        match (order.kind, order.call.action.as_str()) {
            _ if is_local(&order.name) => Self::Local,
            (OrderKind::Look, _) => Self::Probe,
            (_, "start" | "reload" | "reload-agent") => Self::Start,
            _ => Self::Recovery,
        }
    }

    /// `None`: it needs no slot.
    pub(super) fn of_monitor(monitor: &Recurring) -> Option<Self> {
        let urgency = match monitor.again {
            true => Self::Recovery,
            false => Self::Monitor,
        };
        (monitor.order.call.class != "stonith").then_some(urgency)
    }
}

/// The slots of this node.
#[derive(Debug, Default)]
pub(super) struct Slots {
    limits: Limits,
    /// `None` until the node has set it: no limit.
    cores: Option<u32>,
    /// Whether the protocol version lets an inventory carry the cores.
    reports_cores: bool,
    load_percent: u32,
    taken: BTreeMap<RunId, (Urgency, Millis)>,
    /// Resources whose next order waits for a slot, with their place in the line.
    waiting: BTreeMap<String, u64>,
    next_place: u64,
    next_notice: Millis,
}

impl Slots {
    /// From when an operation may begin, if no run ends or begins before.
    pub(super) fn free_at(&self, urgency: Urgency) -> Millis {
        let Some(cores) = self.cores else {
            return Millis(0);
        };
        let limit = self.limits.actions(cores);
        let when = |is_free| if is_free { Millis(0) } else { NEVER };
        if urgency == Urgency::Local {
            return when(self.count(urgency) < limit);
        }
        if urgency == Urgency::Recovery {
            return when(self.taken.len() < limit);
        }
        // Runs are numbered in the order in which they began.
        let mut newest_first = self.taken.values().rev().map(|(_, began)| *began);
        let monitors = self.count(Urgency::Monitor);
        if self.taken.len() >= limit {
            let newest = newest_first.next();
            let stalled = newest.filter(|_| urgency == Urgency::Monitor && monitors == 0);
            return stalled.map_or(NEVER, |began| began.plus(STALLED_MS));
        }
        // Monitors that hang leave a slot for a recovery.
        if urgency == Urgency::Monitor && monitors >= (limit - 1).max(1) {
            return NEVER;
        }
        let reduced = self.limits.under_load(cores, self.load_percent);
        let in_the_way = newest_first.nth(reduced - 1);
        in_the_way.map_or(Millis(0), |began| began.plus(BUSY_MS))
    }

    fn count(&self, urgency: Urgency) -> usize {
        self.taken.values().filter(|(of, _)| *of == urgency).count()
    }

    pub(super) fn take(&mut self, run: RunId, urgency: Option<Urgency>, now: Now) {
        self.taken
            .extend(urgency.map(|urgency| (run, (urgency, now.mono))));
    }

    pub(super) fn release(&mut self, run: RunId) -> Option<Urgency> {
        self.taken.remove(&run).map(|(urgency, _)| urgency)
    }

    pub(super) fn wait(&mut self, resource: &str) {
        self.next_place += 1;
        let place = self.waiting.entry(resource.to_owned());
        place.or_insert(self.next_place);
    }

    pub(super) fn stop_waiting(&mut self, resource: &str) {
        self.waiting.remove(resource);
    }

    pub(super) fn reported_cores(&self) -> Option<u32> {
        self.cores.filter(|_| self.reports_cores)
    }
}

impl Executor {
    /// Sets the limits of the configuration, for a host with this many cores.
    pub fn set_limits(&mut self, state: &crate::state::ClusterState, cores: u32) {
        self.slots.limits = Limits::of(state);
        self.slots.cores = Some(cores);
        self.slots.reports_cores = state.level >= crate::base::level::Level::SECOND;
    }

    /// Sets the host's load average, in percent of its cores.
    pub fn set_load(&mut self, percent: u32) {
        self.slots.load_percent = percent;
    }

    /// The slot that a resource's next order needs, if any. It inherits the urgency of the orders behind it.
    pub(super) fn slot_needed(&self, resource: &str) -> Option<Urgency> {
        let queue = self.queues.get(resource)?;
        let next = queue.front()?;
        // Without the lease it is set aside, and must not begin much later.
        let is_set_aside = next.kind == OrderKind::Begin && self.lease == Lease::Expired;
        if next.call.class == "stonith" || is_set_aside {
            return None;
        }
        queue.iter().map(Urgency::of).min()
    }

    /// Gives free slots to what waits, most urgent first. `freed` is the slot that was just released.
    pub(super) fn fill_slots(&mut self, freed: Option<Urgency>, now: Now, out: &mut Outbox) {
        let waiting = self.slots.waiting.iter();
        let mut waiting: Vec<(Option<Urgency>, u64, String)> = waiting
            .map(|(resource, place)| (self.slot_needed(resource), *place, resource.clone()))
            .collect();
        waiting.sort_unstable();
        let urgent = waiting.partition_point(|(urgency, ..)| *urgency <= Some(Urgency::Recovery));
        for (.., resource) in &waiting[..urgent] {
            self.next_of(resource, now, out);
        }
        if urgent < waiting.len() {
            let has_turn = freed.is_some_and(|freed| freed != Urgency::Monitor)
                && self.slots.count(Urgency::Monitor) == 0;
            let goes_first = |monitor: &Recurring| {
                monitor.again || has_turn && now.mono.since(monitor.next) >= LATE_MS
            };
            let first = self.due_monitors(now).into_iter().next();
            if let Some(id) = first.filter(|id| goes_first(&self.recurring[id])) {
                self.run_monitor(&id, now, out);
            }
        }
        for (.., resource) in &waiting[urgent..] {
            self.next_of(resource, now, out);
        }
        self.run_due(now, out);
    }

    /// When time alone lets a queued order or a monitor begin.
    pub(super) fn next_begin(&self) -> Millis {
        let waiting = self.slots.waiting.keys();
        let orders = waiting.filter_map(|resource| self.slot_needed(resource));
        let orders = orders.map(|urgency| self.slots.free_at(urgency));
        let [urgent, usual] =
            [Urgency::Recovery, Urgency::Monitor].map(|urgency| self.slots.free_at(urgency));
        let mut next = orders.min().unwrap_or(NEVER);
        for monitor in self.recurring.values() {
            let due = monitor.next.max(match Urgency::of_monitor(monitor) {
                None => Millis(0),
                Some(Urgency::Monitor) => usual,
                Some(_) => urgent,
            });
            if due < next && self.is_ready(monitor) {
                next = due;
            }
        }
        next
    }

    /// The leader repeats an order that is still queued. An inventory that lists it restarts the leader's wait for its result.
    pub(super) fn report_queued(&mut self, name: &str, now: Now, out: &mut Outbox) {
        if now.mono < self.slots.next_notice || !self.has_told || is_local(name) {
            return;
        }
        let unbegun = self.recurring.values().filter(|monitor| {
            monitor.run.is_none() && monitor.last.is_none() && monitor.next <= now.mono
        });
        let monitors: Vec<String> = unbegun
            .filter(|monitor| monitor.order.term == self.term)
            .map(|monitor| monitor.order.name.clone())
            .collect();
        let is_queued = self.queues.values().flatten().any(|it| it.name == name);
        if is_queued || monitors.iter().any(|monitor| monitor == name) {
            self.slots.next_notice = now.mono.plus(QUEUED_NOTICE_MS);
            let mut inventory = self.inventory(self.term);
            inventory.running.extend(monitors);
            out.send(To::Leader, Message::Inventory(inventory));
        }
    }
}
