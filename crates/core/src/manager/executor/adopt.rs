//! What an earlier session of the daemon left behind: runs that go on, results that nobody took, runs of which
//! nothing is known.

use super::slots::Urgency;
use super::{Executor, Purpose, Recurring, Run, ends, is_look, monitors, running};
use crate::api::event::{AgentCall, AgentResult, Effect, FoundRun, Outcome, PROMOTED};
use crate::api::message::{Order, OrderKind};
use crate::api::report::FailureWeight;
use crate::api::start::Inventory;
use crate::base::ids::{Now, RunId, Term};
use crate::base::seeded::{self, Bug};
use crate::manager::outbox::Outbox;
use crate::state::apply::undegraded;

impl Executor {
    pub(super) fn adopt(&mut self, inventory: &Inventory, now: Now) {
        if seeded::has(Bug::InventoryForgotten) {
            return;
        }
        for (key, value) in &inventory.remembered {
            if let Some(id) = key.strip_prefix("device/") {
                self.registered.insert(id.to_owned());
            }
            if self.running.adopt(key, value) || self.alone.adopt(key, value) {
                continue;
            }
            let Ok(order) = minicbor::decode::<Order>(value) else {
                continue;
            };
            if let Some((_, run)) = key.strip_prefix("order/").and_then(|k| k.rsplit_once('/')) {
                let run = RunId(run.parse().unwrap_or(0));
                self.next_run = self.next_run.max(run.0 + 1);
                self.order_keys.insert(order.name.clone(), key.clone());
                if inventory.running.contains(&run) && !seeded::has(Bug::AdoptedNotAwaited) {
                    self.term = self.term.max(order.term);
                    self.await_run(run, order);
                } else {
                    self.left_orders.insert(order.name.clone(), order);
                }
                continue;
            }
            let Some(id) = key.strip_prefix("monitor/") else {
                continue;
            };
            if seeded::has(Bug::MonitorsForgotten) {
                continue;
            }
            let failed = monitors::failed_before(id, &inventory.remembered);
            // A failure may be the log's last word of it, or not have got there: whatever comes next is told.
            let last = match failed {
                Some(_) => monitors::UNTOLD,
                None => (order.expected_rc, 0),
            };
            let monitor = Recurring {
                next: now.mono.plus(monitors::start_delay_ms(&order)),
                order,
                last: Some(last),
                failed,
                run: None,
                again: false,
            };
            self.recurring.insert(id.to_owned(), monitor);
        }
    }

    /// A run of an earlier session: its result is reported, or its end awaited.
    pub(super) fn adopt_run(&mut self, found: &FoundRun, now: Now) {
        if seeded::has(Bug::InventoryForgotten) {
            return;
        }
        let remembered = self.left_orders.remove(&found.call.name);
        // What is remembered no longer is in the log: it is kept for a repeated order, and no news.
        let is_news = remembered.is_some();
        let order = remembered.unwrap_or_else(|| order_of(&found.call));
        self.term = self.term.max(order.term);
        match &found.result {
            Some(_) if found.call.name.is_empty() => {}
            // That its supervisor died says nothing of what the agent did: it is looked at, not believed to have failed.
            Some(result) if result.outcome == Outcome::Lost && is_news => {
                self.left_orders.insert(order.name.clone(), order);
            }
            Some(result) if is_news => self.report(&order, result.clone(), now),
            Some(result) => self.keep(&order, result.clone(), now),
            None if found.call.name.is_empty() => {
                let resource = found.call.resource.clone();
                self.busy.insert(resource.clone(), found.run);
                let run = Run {
                    purpose: Purpose::Discarded,
                    resource,
                    ends: ends(&found.call),
                    is_left: true,
                    is_look: is_look(&found.call),
                };
                self.runs.insert(found.run, run);
            }
            None if seeded::has(Bug::AdoptedNotAwaited) => {
                self.left_orders.insert(order.name.clone(), order);
            }
            None => self.await_run(found.run, order),
        }
    }

    /// A monitor of an earlier session may hang until its timeout, and nobody wants to know what it says.
    pub(super) fn end_left_look(&self, resource: &str, out: &mut Outbox) {
        let is_it = |run: &&RunId| {
            let known = self.runs.get(run);
            known.is_some_and(|it| it.is_left && it.is_look && it.purpose == Purpose::Discarded)
        };
        if let Some(run) = self.busy.get(resource).filter(is_it) {
            out.effect(Effect::KillAgent(*run));
        }
    }

    pub(super) fn await_run(&mut self, run: RunId, order: Order) {
        let resource = order.call.resource.clone();
        self.busy.insert(resource.clone(), run);
        let known = Run {
            is_look: is_look(&order.call),
            purpose: Purpose::Order(Box::new(order)),
            resource,
            ends: None,
            is_left: true,
        };
        self.runs.insert(run, known);
    }

    /// Orders of an earlier session of whose run nothing is known any more: what they led to is looked at, as soon as
    /// nothing else runs for their resource.
    pub fn resolve_left(&mut self, now: Now, out: &mut Outbox) {
        for (name, order) in std::mem::take(&mut self.left_orders) {
            if order.kind == OrderKind::Cancel {
                self.end_monitor(&order, now, out);
            } else if self.busy.contains_key(&order.call.resource) {
                self.left_orders.insert(name, order);
            } else {
                self.verify_left(Box::new(order), now, out);
            }
        }
    }

    /// An earlier session may have ended before its agent had begun. That it was not done says nothing of the service then, and must not
    /// bar this node from it.
    pub(super) fn verify_left(&mut self, mut order: Box<Order>, now: Now, out: &mut Outbox) {
        // A stop is carried out once more, and fails in earnest if it does.
        if order.call.action != "stop" {
            order.failure = FailureWeight::None;
        }
        self.verify(order, now, out);
    }

    /// What the shell's journal knows of runs of an earlier session.
    pub fn found(&mut self, runs: &[FoundRun], now: Now) {
        for (place, found) in runs.iter().enumerate() {
            let name = &found.call.name;
            let is_known = self.runs.contains_key(&found.run) || self.kept.contains_key(name);
            // A stop that was done again is in the journal twice: what it led to last counts.
            let is_older = !name.is_empty()
                && runs[place + 1..]
                    .iter()
                    .any(|later| later.call.name == *name);
            if !is_known && !is_older {
                self.adopt_run(found, now);
            }
        }
    }

    /// The end of a run of an earlier session is known, its exit code is not.
    pub(super) fn verify(&mut self, order: Box<Order>, now: Now, out: &mut Outbox) {
        if order.call.action == "stop" {
            // Stopping what is stopped succeeds: the order is carried out once more.
            let resource = order.call.resource.clone();
            self.queues
                .entry(resource.clone())
                .or_default()
                .push_front(*order);
            self.next_of(&resource, now, out);
            return;
        }
        let mut call = order.call.clone();
        // Where it was started, not where the configuration has it now.
        self.running.fit(&mut call);
        call.action = "monitor".to_owned();
        call.name = String::new();
        let slot = (call.class != "stonith").then_some(Urgency::Probe);
        let run = self.run(call, Purpose::Verify(order), out);
        self.slots.take(run, slot, now);
    }
}

/// What a look says about an action whose exit code was lost.
pub(super) fn verdict(order: &Order, mut look: AgentResult) -> AgentResult {
    let expected: &[i32] = match order.call.action.as_str() {
        "promote" => &[PROMOTED],
        // It was to leave this node.
        "migrate_to" => &[7],
        "reload" | "reload-agent" => {
            // No look shows how far it has got with the parameters: it is reloaded once more.
            running::doubt_digests(&mut look);
            // In whichever role it is.
            &[0, PROMOTED]
        }
        "monitor" => return look,
        _ => &[0],
    };
    let is_done = match look.outcome {
        Outcome::Exited(rc) => expected.contains(&undegraded(rc)),
        _ => false,
    };
    if is_done {
        return AgentResult {
            outcome: Outcome::Exited(0),
            ..look
        };
    }
    AgentResult {
        outcome: Outcome::Exited(1),
        exit_reason: "the daemon restarted during the operation, and a probe found that the operation had not completed".to_owned(),
        ..look
    }
}

/// The little that the call alone says about an order.
fn order_of(call: &AgentCall) -> Order {
    Order {
        name: call.name.clone(),
        term: Term(0),
        boot: crate::base::ids::Boot(0),
        kind: match call.action.as_str() {
            "monitor" => OrderKind::Look,
            "stop" | "demote" | "notify" => OrderKind::End,
            _ => OrderKind::Begin,
        },
        key: format!("{}_{}_{}", call.resource, call.action, call.interval_ms),
        transition_key: String::new(),
        expected_rc: 0,
        failure: FailureWeight::None,
        migration: Vec::new(),
        call: call.clone(),
    }
}
