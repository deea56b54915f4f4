//! Results: kept for repeated orders, sent until the log has them.

use super::{Executor, KEPT_MAX, RESEND_MS};
use crate::api::event::{AgentResult, Digests};
use crate::api::message::{Message, Order};
use crate::api::report::{FailureWeight, Report};
use crate::base::ids::{Millis, Now, Session};
use crate::base::seeded::{self, Bug};
use crate::manager::outbox::{Outbox, To};
use crate::state::apply::is_failure;
use crate::state::marks::is_local;

/// Bytes of results that are sent at once: the leader makes one entry of them, and entries and messages have a limit.
const BATCH_BYTES_MAX: usize = 1 << 20;
/// Results that wait for the log. Of more than these a monitor's earlier words go.
const PENDING_MAX: usize = 4_096;
/// Bytes of what a failed call printed last.
const WORDS_BYTES_MAX: usize = 4 << 10;

/// About as long as it is when encoded, rather more.
fn length(report: &Report) -> usize {
    let result = &report.result;
    let digests = result.digests.as_ref();
    let listed = digests.and_then(|digests| digests.secure_params.as_ref());
    let told = result.output.len() + result.exit_reason.len() + listed.map_or(0, String::len);
    let names = report.action.len() + report.resource.len() + report.key.len();
    let agent = report.agent.len() + report.provider.as_ref().map_or(0, String::len);
    let migration = report.migration.iter();
    let migration: usize = migration
        .map(|(name, value)| name.len() + value.len())
        .sum();
    1_024 + told + names + agent + report.transition_key.len() + migration
}

/// Whether the history has no use for what the earlier one printed once the later one is there (see `record_history`).
fn takes_the_place(later: &Report, earlier: &Report) -> bool {
    later.resource == earlier.resource
        && is_failure(later.result.outcome, later.expected_rc)
        && (later.interval_ms == 0 || earlier.interval_ms > 0)
}

impl Executor {
    pub(super) fn answer_again(&mut self, name: &str, now: Now, out: &mut Outbox) {
        if self.pending.iter().any(|report| report.action == name) {
            // With those before it: the leader takes a later report for the sign that it has had them.
            self.send_pending(now, out);
            return;
        }
        if let Some(report) = self.kept.get(name) {
            out.send(
                To::Leader,
                Message::Reports {
                    incarnation: self.incarnation,
                    reports: vec![report.clone()],
                },
            );
            return;
        }
        // A monitor that was taken over from an earlier session has not spoken in this one: it speaks now.
        let monitor = self
            .recurring
            .values_mut()
            .find(|monitor| monitor.order.name == name && monitor.run.is_none());
        if let Some(monitor) = monitor
            && monitor.last.is_some()
        {
            monitor.last = None;
            monitor.next = now.mono;
            self.run_due(now, out);
        }
    }

    /// A result for the log, and for whoever orders it again.
    pub(super) fn report(&mut self, order: &Order, mut result: AgentResult, now: Now) {
        self.running.ended(order, &result);
        self.running.judge(order, &mut result);
        let number = self.next_report;
        self.next_report += 1;
        let report = self.report_of(number, order, result, now);
        self.keep_report(&report);
        let printed = self.pending.iter_mut();
        for earlier in printed.filter(|earlier| !earlier.result.output.is_empty()) {
            if takes_the_place(&report, earlier) {
                earlier.result.output.clear();
            }
        }
        self.pending.push_back(report);
        if self.pending.len() > PENDING_MAX {
            self.forget_repeated();
        }
    }

    /// The same, sent at once.
    pub(super) fn report_now(
        &mut self,
        order: &Order,
        result: AgentResult,
        now: Now,
        out: &mut Outbox,
    ) {
        self.report(order, result, now);
        self.send_pending(now, out);
    }

    /// A monitor that goes to and fro for days while there is no quorum: what it said first, and said again, is history
    /// that nobody needs.
    fn forget_repeated(&mut self) {
        let is_repeated = |at: &usize| {
            let early = &self.pending[*at];
            let mut later = self.pending.iter().skip(at + 1);
            early.action.is_empty()
                && later.any(|late| {
                    late.action.is_empty()
                        && late.key == early.key
                        && late.result.outcome == early.result.outcome
                })
        };
        if let Some(at) = (0..self.pending.len()).find(is_repeated) {
            self.pending.remove(at);
        }
    }

    /// The oldest results that the log does not have, as many as are sent at once.
    pub(super) fn first_results(&mut self) -> Vec<Report> {
        let mut bytes = 0;
        let reports: Vec<Report> = self
            .pending
            .iter()
            .take_while(|report| {
                let is_first = bytes == 0;
                bytes += length(report);
                is_first || bytes <= BATCH_BYTES_MAX
            })
            .cloned()
            .collect();
        if let Some(last) = reports.last() {
            self.sent_upto = self.sent_upto.max(last.number);
        }
        reports
    }

    /// A result that the log has already: only for whoever orders it again.
    pub(super) fn keep(&mut self, order: &Order, result: AgentResult, now: Now) {
        let report = self.report_of(0, order, result, now);
        self.keep_report(&report);
    }

    fn keep_report(&mut self, report: &Report) {
        if report.action.is_empty() {
            return;
        }
        if self.kept_order.len() >= KEPT_MAX
            && let Some(oldest) = self.kept_order.pop_front()
        {
            self.kept.remove(&oldest);
        }
        self.kept.insert(report.action.clone(), report.clone());
        self.kept_order.push_back(report.action.clone());
    }

    fn report_of(&self, number: u64, order: &Order, mut result: AgentResult, now: Now) -> Report {
        let has_failed = is_failure(result.outcome, order.expected_rc);
        if !has_failed {
            // The history does not keep what a success printed.
            result.output.clear();
        }
        if has_failed && order.call.class == "stonith" && order.call.action == "start" {
            // Results of fence devices come without digests. By this one the scheduler notices that the parameters were corrected.
            let parameters = order.call.parameters.iter().cloned().collect();
            result.digests.get_or_insert_with(|| Digests {
                all: quorate_scheduler::digest_of(&parameters),
                ..Digests::default()
            });
        }
        // Every node keeps it as long as the failure is the last one: an agent that says much must not fill the state.
        let mut from = result.output.len().saturating_sub(WORDS_BYTES_MAX);
        while !result.output.is_char_boundary(from) {
            from += 1;
        }
        result.output.drain(..from);
        Report {
            number,
            action: order.name.clone(),
            resource: order.call.resource.clone(),
            class: order.call.class.clone(),
            provider: order.call.provider.clone(),
            agent: order.call.agent.clone(),
            key: order.key.clone(),
            operation: order.call.action.clone(),
            interval_ms: order.call.interval_ms,
            transition_key: order.transition_key.clone(),
            expected_rc: order.expected_rc,
            result,
            wall_ms: now.wall_ms,
            failure: if has_failed {
                order.failure
            } else {
                FailureWeight::None
            },
            migration: order.migration.clone(),
            session: self.incarnation.session,
        }
    }

    /// Results that the log does not have, oldest first. Fence devices run nothing on a node.
    pub fn unrecorded(&self) -> impl Iterator<Item = &Report> {
        self.pending
            .iter()
            .filter(|report| report.class != "stonith")
    }

    /// The same, with those of fence devices.
    pub fn pending_results(&self) -> impl Iterator<Item = &Report> {
        self.pending.iter()
    }

    /// Sends what the log does not have.
    pub fn send_pending(&mut self, now: Now, out: &mut Outbox) {
        self.running.save(out);
        let stops_by_itself = self.stops_by_itself();
        if self.pending.is_empty() && !stops_by_itself {
            return;
        }
        self.resend_at = now.mono.plus(RESEND_MS);
        let message = if stops_by_itself {
            // Results alone would pass for all the news: a leader would start something on top of what is stopping.
            Message::Inventory(self.inventory(self.term))
        } else {
            Message::Reports {
                incarnation: self.incarnation,
                reports: self.first_results(),
            }
        };
        out.send(To::Leader, message);
        if seeded::has(Bug::ResultForgotten) {
            self.pending.clear();
        }
    }

    /// The log has the reports of this session up to this one; `next` is the first transition planned after that.
    pub fn recorded(&mut self, session: Session, upto: u64, next: u64, out: &mut Outbox) {
        if session != self.incarnation.session {
            return;
        }
        self.notes_what_it_stopped();
        let first = out.effects.len();
        while let Some(report) = self.pending.front() {
            if report.number > upto {
                break;
            }
            if let Some(key) = self.order_keys.remove(&report.action) {
                out.forget(key);
            }
            self.is_counted(report, out);
            self.pending.pop_front();
        }
        let next_one = self.pending.front();
        if next_one.is_some_and(|report| report.number > self.sent_upto) {
            // Those that did not fit go at once.
            self.resend_at = Millis(0);
        }
        if let Some(known) = self.leaders_know(next) {
            // Before the orders are forgotten, by which the next session would know of the stops.
            out.effects.insert(first, known);
        }
    }

    /// Something that this node stops by itself, for want of a quorum, is under way. Nothing runs on top of a fence device, whose stop may wait
    /// for a silent board.
    pub(super) fn stops_by_itself(&self) -> bool {
        self.ordered()
            .any(|order| is_local(&order.name) && order.call.class != "stonith")
    }

    /// Whether an ordered action has ended, and as expected.
    #[must_use]
    pub fn kept_result(&self, name: &str) -> Option<bool> {
        let report = self.kept.get(name)?;
        Some(!is_failure(report.result.outcome, report.expected_rc))
    }

    /// All results are in the log.
    #[must_use]
    pub fn is_reported(&self) -> bool {
        self.pending.is_empty()
    }
}
