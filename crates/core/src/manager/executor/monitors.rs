//! The recurring monitors: they run by themselves and report changes only.

use std::collections::{BTreeMap, VecDeque};

use super::slots::Urgency;
use super::{Executor, Purpose, Recurring, exited};
use crate::api::event::{AgentResult, Effect, Outcome, PROMOTED};
use crate::api::message::{Order, OrderKind};
use crate::api::report::{FailureWeight, Report};
use crate::base::cbor;
use crate::base::ids::{Now, RunId};
use crate::base::seeded::{self, Bug};
use crate::manager::outbox::Outbox;
use crate::state::apply::{is_failure, rc_and_status};
use crate::state::marks::is_local;
use crate::state::marks::transition_of;

/// How long a monitor that is due waits for what follows a notification.
const NEXT_NOTIFICATION_MS: u64 = 1_000;

/// Stands for what a monitor said last where that is not known: none says so.
pub(super) const UNTOLD: (i32, i32) = (i32::MIN, 0);

/// Resources whose last change is remembered at most.
pub(super) const CHANGED_MAX: usize = 10_000;

/// Whether a monitor would take the work of this order for its resource for a failure.
fn is_ended_by(monitor: &Order, order: &Order) -> bool {
    match order.call.action.as_str() {
        "stop" | "migrate_to" => true,
        // It would find the role gone.
        "demote" => monitor.expected_rc == PROMOTED,
        // Or the greater one. The plan may not know of a monitor that was ordered a moment ago.
        "promote" => monitor.expected_rc == 0,
        _ => false,
    }
}

impl Executor {
    /// A monitor that was ordered before the last change of its resource, and comes after it: by another link, or since it had to
    /// wait for the lease. It would find another role than it expects. Nobody waits for it.
    pub(super) fn is_outdated(&self, order: &Order) -> bool {
        let last = self.changed.get(&order.call.resource);
        order.kind == OrderKind::Recurring
            && transition_of(&order.name)
                .zip(last)
                .is_some_and(|(number, last)| (order.term, number) < *last)
    }

    /// It was to begin before a later plan had this node look at the resource, or change it, and comes after that: by another link, or
    /// since it had to wait for the lease. By what was found then the resource may be starting elsewhere.
    pub(super) fn is_late(&self, order: &Order) -> bool {
        let resource = &order.call.resource;
        let last = self.looked.get(resource).max(self.changed.get(resource));
        let last = last.max(Some(&self.looked_before));
        order.kind == OrderKind::Begin
            && !is_local(&order.name)
            && transition_of(&order.name)
                .zip(last)
                .is_some_and(|(number, last)| (order.term, number) < *last)
    }

    /// An order is about to look at a resource, or to change what it does.
    pub(super) fn changes(&mut self, order: &Order) {
        if order.kind == OrderKind::Look
            && let Some(number) = transition_of(&order.name)
        {
            if self.looked.len() >= CHANGED_MAX {
                // Which resource it was is forgotten, not that something was looked at: a start too few is ordered anew.
                let all = std::mem::take(&mut self.looked);
                self.looked_before = all.into_values().fold(self.looked_before, Ord::max);
            }
            let last = self.looked.entry(order.call.resource.clone()).or_default();
            *last = (*last).max((order.term, number));
        }
        let is_change = matches!(
            order.call.action.as_str(),
            "start" | "stop" | "promote" | "demote" | "migrate_to" | "migrate_from"
        );
        let Some(number) =
            transition_of(&order.name).filter(|_| is_change && !is_local(&order.name))
        else {
            return;
        };
        if self.changed.len() >= CHANGED_MAX {
            self.changed.clear();
        }
        let last = self.changed.entry(order.call.resource.clone()).or_default();
        *last = (*last).max((order.term, number));
    }

    pub(super) fn begin_recurring(&mut self, order: Order, now: Now, out: &mut Outbox) {
        let id = monitor_id(&order.call.resource, &order.key);
        // The same monitor, asked for by a newer transition while its first run is under way: that run answers.
        if let Some(known) = self.recurring.get_mut(&id)
            && known.run.is_some()
            && known.last.is_none()
            && is_same(&known.order, &order)
        {
            out.remember(format!("monitor/{id}"), cbor::encode(&order));
            known.order = order;
            return;
        }
        // The delay is for a service that was just started, and a stop has ended its monitors. One that is asked for again has been
        // looked at, and its last result is doubted; or that look is still to come, and is not put off any further.
        let earlier = self.recurring.get(&id);
        let is_doubted = earlier.is_some_and(|known| known.last.is_some());
        let planned = earlier.map(|known| known.next);
        self.cancel(&id, out);
        out.remember(format!("monitor/{id}"), cbor::encode(&order));
        let delay_ms = match is_doubted {
            true => 0,
            false => start_delay_ms(&order),
        };
        let next = now.mono.plus(delay_ms);
        let mut monitor = Recurring {
            order,
            next: planned.map_or(next, |planned| next.min(planned)),
            last: None,
            failed: None,
            run: None,
            again: false,
        };
        if delay_ms > 0 {
            // Nobody waits for a look that is due in an hour: until then the start's success counts.
            let well = exited(monitor.order.expected_rc);
            self.report_now(&monitor.order, well, now, out);
            // A name of its own: that all is well at the first look is no news either.
            monitor.order.name.push_str(".look");
        }
        self.recurring.insert(id, monitor);
        self.run_due(now, out);
    }

    /// A monitor ends by order. The order is remembered until the log knows of it: if this session ends before that, the next one has to
    /// say so, or the cluster would count for ever on a monitor that nobody runs.
    pub(super) fn end_monitor(&mut self, order: &Order, now: Now, out: &mut Outbox) {
        if !self.order_keys.contains_key(&order.name) {
            // No run has that number.
            let key = format!("order/{}/0", order.name);
            self.order_keys.insert(order.name.clone(), key.clone());
            out.remember(key, cbor::encode(order));
        }
        self.cancel(&monitor_id(&order.call.resource, &order.key), out);
        self.report_now(order, exited(0), now, out);
    }

    pub(super) fn cancel(&mut self, id: &str, out: &mut Outbox) {
        let Some(monitor) = self.recurring.remove(id) else {
            return;
        };
        out.forget(format!("monitor/{id}"));
        if monitor.failed.is_some() {
            out.forget(failed_key(id));
        }
        if let Some(run) = monitor.run {
            self.discard(run, out);
        }
    }

    /// An order does not wait for the run of a monitor that it will end. Should it never begin, that monitor is due still.
    pub(super) fn interrupt_monitors_for(&mut self, order: &Order, out: &mut Outbox) {
        let run = self
            .recurring
            .values_mut()
            .filter(|it| it.order.call.resource == order.call.resource)
            .filter(|it| is_ended_by(&it.order, order))
            .find_map(|it| it.run.take());
        if let Some(run) = run {
            self.discard(run, out);
        }
    }

    pub(super) fn end_monitors_for(&mut self, order: &Order, out: &mut Outbox) {
        self.cancel_all(&order.call.resource, out, |it| is_ended_by(it, order));
    }

    fn discard(&mut self, run: RunId, out: &mut Outbox) {
        if let Some(known) = self.runs.get_mut(&run) {
            known.purpose = Purpose::Discarded;
            out.effect(Effect::KillAgent(run));
        }
    }

    pub(super) fn cancel_all(
        &mut self,
        resource: &str,
        out: &mut Outbox,
        is_meant: impl Fn(&Order) -> bool,
    ) {
        let ids: Vec<String> = self
            .recurring
            .iter()
            .filter(|(_, monitor)| monitor.order.call.resource == resource)
            .filter(|(_, monitor)| is_meant(&monitor.order))
            .map(|(id, _)| id.clone())
            .collect();
        for id in ids {
            self.cancel(&id, out);
        }
    }

    /// Whether a monitor could begin when it is due: its resource is not busy, and no order waits for it. This takes two lookups, so
    /// loops over all monitors ask it last.
    pub(super) fn is_ready(&self, monitor: &Recurring) -> bool {
        let resource = &monitor.order.call.resource;
        monitor.run.is_none()
            && !self.busy.contains_key(resource)
            && self.queues.get(resource).is_none_or(VecDeque::is_empty)
    }

    /// The monitors that are due and ready, and have a slot. First come the ones whose process has exited, then the first runs, which
    /// the leader waits for, then the latest.
    pub(super) fn due_monitors(&self, now: Now) -> Vec<String> {
        let [has_urgent_slot, has_slot] = [Urgency::Recovery, Urgency::Monitor]
            .map(|urgency| self.slots.free_at(urgency) <= now.mono);
        let mut due: Vec<(&String, &Recurring)> = self
            .recurring
            .iter()
            .filter(|(_, monitor)| monitor.next <= now.mono)
            .filter(|(_, monitor)| match Urgency::of_monitor(monitor) {
                None => true,
                Some(Urgency::Monitor) => has_slot,
                Some(_) => has_urgent_slot,
            })
            .filter(|(_, monitor)| self.is_ready(monitor))
            .collect();
        due.sort_by_key(|(_, monitor)| (!monitor.again, monitor.last.is_some(), monitor.next));
        due.into_iter().map(|(id, _)| id.clone()).collect()
    }

    /// Runs the monitors that are due, as far as there are slots.
    pub(super) fn run_due(&mut self, now: Now, out: &mut Outbox) {
        for id in self.due_monitors(now) {
            self.run_monitor(&id, now, out);
        }
    }

    /// Runs a monitor, unless its resource is busy or no slot is free.
    pub(super) fn run_monitor(&mut self, id: &str, now: Now, out: &mut Outbox) {
        let Some(monitor) = self.recurring.get(id) else {
            return;
        };
        let slot = Urgency::of_monitor(monitor);
        if self.busy.contains_key(&monitor.order.call.resource)
            || slot.is_some_and(|slot| self.slots.free_at(slot) > now.mono)
        {
            return;
        }
        let call = monitor.order.call.clone();
        let run = self.run(call, Purpose::Recurring(id.to_owned()), out);
        self.slots.take(run, slot, now);
        if let Some(monitor) = self.recurring.get_mut(id) {
            monitor.run = Some(run);
            monitor.again = false;
        }
    }

    /// The leader sends the next notification when it knows of this one's result. A monitor that became due meanwhile
    /// lets it pass: some take half a minute, and all who are to be told would wait for it.
    pub(super) fn let_notifications_pass(&mut self, resource: &str, now: Now) {
        for monitor in self.recurring.values_mut() {
            if monitor.order.call.resource == resource && monitor.last.is_some() && !monitor.again {
                monitor.next = monitor.next.max(now.mono.plus(NEXT_NOTIFICATION_MS));
            }
        }
    }

    /// Resources that are monitored: they were started here and not stopped.
    pub fn monitored_resources(&self) -> impl Iterator<Item = String> {
        self.recurring
            .values()
            .map(|monitor| &monitor.order)
            // One that expects "not running" watches that nobody starts it behind the cluster's back.
            .filter(|order| order.call.class != "stonith" && order.expected_rc != 7)
            .map(|order| order.call.resource.clone())
    }

    /// A process that a resource left behind has exited: its monitors are due.
    pub fn process_exited(&mut self, resource: &str, now: Now, out: &mut Outbox) {
        for monitor in self.recurring.values_mut() {
            let is_delayed = monitor.last.is_none() && monitor.next > now.mono;
            if monitor.order.call.resource == resource && !is_delayed {
                monitor.next = now.mono;
                monitor.again = true;
            }
        }
        self.run_due(now, out);
    }

    pub(super) fn monitored(&mut self, id: &str, result: AgentResult, now: Now, out: &mut Outbox) {
        let Some(monitor) = self.recurring.get_mut(id) else {
            return;
        };
        monitor.run = None;
        let interval = monitor.order.call.interval_ms.max(100);
        monitor.next = if monitor.again {
            now.mono
        } else {
            now.mono.plus(interval)
        };
        if result.outcome == Outcome::Lost {
            return;
        }
        let said = rc_and_status(result.outcome);
        let is_kept_back = monitor.last.is_some() && seeded::has(Bug::MonitorSilent);
        if monitor.last == Some(said) || is_kept_back {
            return;
        }
        let is_first = monitor.last.is_none();
        let is_counted = monitor.last == Some(UNTOLD) && monitor.failed == Some(said);
        monitor.last = Some(said);
        let mut order = monitor.order.clone();
        if is_counted {
            order.failure = FailureWeight::None;
        }
        let has_failed = monitor.failed.is_some() || is_failure(result.outcome, order.expected_rc);
        if has_failed && monitor.failed != Some(said) {
            monitor.failed = Some(said);
            remember_failure(id, said, false, out);
        }
        if is_first && start_delay_ms(&order) > 0 {
            // A daemon that is restarted from now on need not wait once more.
            let mut looked_at = order.clone();
            looked_at.call.meta.retain(|(name, _)| name != START_DELAY);
            out.remember(format!("monitor/{id}"), cbor::encode(&looked_at));
        }
        if !is_first {
            order.name = String::new();
        }
        super::told(&order, &result, out);
        self.report_now(&order, result, now, out);
    }

    /// The log has counted what a monitor found: a daemon that is restarted from now on does not count it once more.
    pub(super) fn is_counted(&self, report: &Report, out: &mut Outbox) {
        let id = monitor_id(&report.resource, &report.key);
        let said = rc_and_status(report.result.outcome);
        let monitor = self.recurring.get(&id);
        if report.interval_ms > 0 && monitor.is_some_and(|monitor| monitor.failed == Some(said)) {
            remember_failure(&id, said, true, out);
        }
    }
}

/// Among an operation's meta attributes.
const START_DELAY: &str = "start_delay";

/// How long the first run is put off (`start-delay`).
pub(super) fn start_delay_ms(order: &Order) -> u64 {
    let delay = order.call.meta.iter().find(|(name, _)| name == START_DELAY);
    delay.and_then(|(_, ms)| ms.parse().ok()).unwrap_or(0)
}

/// Whether two orders ask for the same, whatever they are called.
fn is_same(one: &Order, other: &Order) -> bool {
    one.call == other.call
        && one.expected_rc == other.expected_rc
        && one.boot == other.boot
        && one.term == other.term
}

/// Where it is remembered that a monitor has failed, and how.
fn failed_key(id: &str) -> String {
    format!("failed-monitor/{id}")
}

fn remember_failure(id: &str, (rc, status): (i32, i32), is_counted: bool, out: &mut Outbox) {
    out.remember(failed_key(id), cbor::encode((rc, status, is_counted)));
}

/// How a monitor had failed in an earlier session; one of `UNTOLD` has not been counted by the log, as far as this node knows.
pub(super) fn failed_before(
    id: &str,
    remembered: &BTreeMap<String, Vec<u8>>,
) -> Option<(i32, i32)> {
    let value = remembered.get(&failed_key(id))?;
    let (rc, status, is_counted) = minicbor::decode(value).ok()?;
    Some(if is_counted { (rc, status) } else { UNTOLD })
}

pub(super) fn monitor_id(resource: &str, key: &str) -> String {
    format!("{resource}/{key}")
}
