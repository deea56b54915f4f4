//! A transition on its way: dispatch, results, repeats, its end.

use std::collections::BTreeMap;

use quorate_scheduler::plan::{ActionId, ActionKind};

use crate::api::event::LogLevel;
use crate::api::message::{Message, Order};
use crate::api::reason::{IncidentEvent, TransitionEnd, Trigger};
use crate::api::report::Report;
use crate::base::ids::{Incarnation, Millis, NodeName};
use crate::manager::fencing::Waiter;
use crate::manager::orders;
use crate::manager::outbox::{Outbox, Purpose, To};
use crate::manager::runner::{Runner, Step, is_free};
use crate::manager::world::World;
use crate::state::apply::{failures_of, is_failure, rc_and_status};
use crate::state::entry::{AttributeChange, Entry};
use crate::state::{ClusterState, Presence, TransitionRecord};
use quorate_scheduler::plan::Action;

use super::fences::fence_request;
use super::nodes::is_rival;
use super::{
    ANSWER_GRACE_MS, Controller, ENDED_MAX, FAILURE_PAUSE_MS, FAILURES_MAX, OpenIncident, RETRY_MS,
};

/// Bytes of orders that are sent at once: messages have a limit, and what is longer arrives nowhere.
const BATCH_BYTES_MAX: usize = 1 << 20;

/// By so much the time of a failure may lie before the moment at which the leader hears of it, milliseconds.
const FAILURE_AGE_MS_MAX: i64 = 1_000;

/// Plans judge a failure's age by the leader's clock. One that was dated by a clock that is behind would have expired (`failure-timeout`) when the
/// first plan sees it, and nothing would be restarted, moved or fenced for it.
fn date_failure(report: &mut Report, now_wall_ms: i64) {
    if is_failure(report.result.outcome, report.expected_rc) {
        let earliest = now_wall_ms.saturating_sub(FAILURE_AGE_MS_MAX);
        report.wall_ms = report.wall_ms.clamp(earliest, now_wall_ms);
    }
}

impl Controller {
    pub(super) fn intents_stand(&mut self, names: &[String], world: &World<'_>, out: &mut Outbox) {
        let Some(runner) = &mut self.runner else {
            return;
        };
        let mut batches: BTreeMap<NodeName, Vec<Order>> = BTreeMap::new();
        for name in names {
            let Some(id) = runner.find(name) else {
                continue;
            };
            if runner.step(id) != Step::Intended {
                continue;
            }
            if runner.aborted().is_some() || !world.may_dispatch() {
                // Not begun: the intent stays open until the next plan's stop or probe closes it.
                runner.set(id, Step::Failed);
                self.dirty
                    .get_or_insert_with(|| Trigger::NotStarted.stored());
                runner.abort(&Trigger::NotStarted.stored());
                continue;
            }
            dispatch(runner, id, world, &mut batches);
        }
        send(batches, out);
    }

    pub(super) fn intents_void(&mut self, names: &[String], world: &World<'_>, out: &mut Outbox) {
        let Some(runner) = &mut self.runner else {
            return;
        };
        let mut is_ours = false;
        for name in names {
            if let Some(id) = runner.find(name) {
                runner.set(id, Step::Failed);
                is_ours = true;
                let action = runner.action(id);
                let resource = action.resource.as_ref().map_or("", |r| r.id.as_str());
                let holders: Vec<String> = world
                    .state
                    .holders_of(resource)
                    .map(|(node, _)| node.to_string())
                    .collect();
                let why = match holders.is_empty() {
                    true => "its node no longer accepts actions".to_owned(),
                    false => format!("it may still be running on {}", holders.join(", ")),
                };
                if !holders.is_empty() && !resource.is_empty() {
                    // Shown by the status until the next plan; that one comes within a second.
                    let help = "run `quorate reprobe` to check; if that node is unreachable, run `quorate fence NODE`";
                    self.blocked
                        .push((resource.to_owned(), why.clone(), help.to_owned()));
                }
                out.log(
                    LogLevel::Warn,
                    format!("Did not start {}: {why}.", action.key),
                );
            }
        }
        if is_ours {
            self.not_before = world.now.mono.plus(1_000);
            self.replan(&Trigger::IntentRejected);
        }
    }

    /// Intents were not accepted: what waited for them is not begun.
    pub fn intents_dropped(&mut self, now: Millis) {
        self.not_accepted(now);
        if let Some(runner) = &mut self.runner {
            runner.end_running(Step::Failed, |_, step| step == Step::Intended);
        }
    }

    /// Results from an executor: the transition goes on at once, the log follows.
    pub fn reports(
        &mut self,
        node: &NodeName,
        incarnation: Incarnation,
        reports: Vec<Report>,
        world: &World<'_>,
        out: &mut Outbox,
    ) {
        let mut fresh = Vec::new();
        for mut report in reports {
            date_failure(&mut report, world.now.wall_ms);
            self.has_ended(&report.action);
            if let Some(foreign) = self.foreign.get_mut(node) {
                foreign.remove(&report.action);
                if foreign.is_empty() {
                    self.foreign.remove(node);
                    self.replan(&Trigger::FormerActionEnded);
                }
            }
            let is_known = self.taken.get(node).is_some_and(|(session, last)| {
                *session == report.session && report.number <= *last
            });
            // Without a number it is for whoever waits for it: nothing has happened, or the log has it.
            let is_taken = is_known || report.number == 0;
            self.result(node, &report, is_taken, world.now.mono);
            if !is_taken {
                self.taken
                    .insert(node.clone(), (report.session, report.number));
                self.open_failure(node, &report, world, out);
                fresh.push(report);
            }
        }
        if !fresh.is_empty() {
            out.propose(
                Purpose::Reports,
                Entry::Results {
                    node: node.clone(),
                    incarnation,
                    reports: fresh,
                },
            );
        }
    }

    /// An action of an older leader is over, whatever else is said about it later.
    fn has_ended(&mut self, action: &str) {
        let own_prefix = format!("{}.", self.term);
        if action.is_empty() || action.starts_with(&own_prefix) {
            return;
        }
        if self.ended.len() >= ENDED_MAX {
            self.ended.clear();
        }
        self.ended.insert(action.to_owned());
    }

    /// Reports that were not accepted come again. The transition went on by them, so no plan is made before their nodes have told anew.
    pub fn reports_dropped(&mut self, state: &ClusterState, now: Millis) {
        for (node, (session, last)) in std::mem::take(&mut self.taken) {
            let logged = state
                .node(&node)
                .map(|it| (it.report_session, it.last_report));
            if logged != Some((session, last)) {
                self.joined.remove(&node);
            }
        }
        self.not_accepted(now);
    }

    pub(super) fn result(&mut self, node: &NodeName, report: &Report, is_taken: bool, now: Millis) {
        let is_expected = !is_failure(report.result.outcome, report.expected_rc);
        let failed = || Trigger::Failed {
            key: report.key.clone(),
            node: node.clone(),
            result: describe(report),
        };
        if let Some(runner) = &mut self.runner
            && let Some(id) = runner.find(&report.action)
        {
            if !matches!(runner.step(id), Step::Dispatched { .. }) {
                return;
            }
            // A probe that finds something else than was believed makes the rest of the plan wrong.
            let action = runner.action(id);
            let is_harmless = action.failure_is_harmless && action.kind != ActionKind::Probe;
            if is_expected {
                runner.set(id, Step::Done);
                return;
            }
            let is_announced = orders::is_notifying(action)
                && matches!(
                    action.kind,
                    ActionKind::Start | ActionKind::Stop | ActionKind::Promote | ActionKind::Demote
                );
            if is_harmless {
                runner.set(id, Step::Failed);
            } else {
                let why = failed();
                if is_announced {
                    runner.close_after_failure(id, &why.stored());
                } else {
                    runner.fail(id, &why);
                }
                self.streak = 0;
                self.replan_after_notifications(&why);
                let place = (node.clone(), report.key.clone());
                let failures = self.failures.entry(place).or_default();
                *failures += 1;
                if *failures >= FAILURES_MAX {
                    self.not_before = self.not_before.max(now.plus(FAILURE_PAUSE_MS));
                }
            }
            return;
        }
        // A monitor that a replaced transition began has found all well: no news.
        let is_quiet = is_expected && !report.action.is_empty() && report.interval_ms > 0;
        if is_taken || is_quiet || (report.operation == "cancel" && is_expected) {
            return;
        }
        if !is_expected {
            return self.disturb(&failed());
        }
        let (key, node) = (report.key.clone(), node.clone());
        self.disturb(&Trigger::Recovered { key, node });
    }

    /// A recurring monitor failed: a timeline begins.
    pub(super) fn open_failure(
        &mut self,
        node: &NodeName,
        report: &Report,
        world: &World<'_>,
        out: &mut Outbox,
    ) {
        let is_failure = is_failure(report.result.outcome, report.expected_rc);
        let is_monitor = report.interval_ms > 0 && report.operation == "monitor";
        if !is_failure || !is_monitor || self.open_incidents.contains_key(node) {
            return;
        }
        let took = report.result.took_ms;
        let open = OpenIncident {
            what: IncidentEvent::ResourceFailed {
                resource: report.resource.clone(),
                node: node.clone(),
            }
            .stored(),
            began: Millis(world.now.mono.0.saturating_sub(took)),
            began_wall_ms: world.now.wall_ms - i64::try_from(took).unwrap_or(0),
        };
        self.open_incidents.insert(node.clone(), open);
        self.milestone(node, "detected", world.now.mono, out);
    }

    /// The running transition goes on.
    pub(super) fn drive(&mut self, world: &World<'_>, out: &mut Outbox) {
        if !self.may_dispatch {
            return;
        }
        if !world.is_calm {
            self.check_running(world, out);
        }
        // Pseudo actions open the way for others at once.
        for _ in 0..10_000 {
            let Some(runner) = &mut self.runner else {
                return;
            };
            let ready = runner.next_ready(world.now.mono);
            if ready.is_empty() {
                break;
            }
            self.begin(&ready, world, out);
        }
        let Some(runner) = &self.runner else { return };
        super::notices::delivered(runner, &mut self.told, world, out);
        if let Some(action) = runner.due_for_replan() {
            let why = Trigger::ActionEnded {
                key: action.key.clone(),
            };
            self.replan_after_notifications(&why);
        } else if runner.holds_up_the_rest(world.now.mono) {
            self.replan_after_notifications(&Trigger::UrgentDone);
        }
        let Some(runner) = &self.runner else { return };
        let is_void = self.dirty.is_some() && runner.is_idle();
        if runner.is_over(world.now.mono) || is_void {
            self.end_transition(world, out);
        }
    }

    pub(super) fn begin(&mut self, ready: &[ActionId], world: &World<'_>, out: &mut Outbox) {
        let Some(runner) = &mut self.runner else {
            return;
        };
        let mut batches: BTreeMap<NodeName, Vec<Order>> = BTreeMap::new();
        let mut intents = Vec::new();
        for id in ready.iter().copied() {
            let action = runner.action(id).clone();
            if is_free(action.kind) {
                bookkeeping(&action, world, out);
                runner.set(id, Step::Done);
                continue;
            }
            runner.has_acted = true;
            if matches!(action.kind, ActionKind::Fence | ActionKind::Unfence) {
                let Some(target) = orders::node_of(world.state, &action) else {
                    runner.fail(id, &Trigger::FenceTargetUnknown);
                    continue;
                };
                if is_rival(world, target) {
                    runner.fail(id, &Trigger::OtherLineage);
                    continue;
                }
                self.fencing.insert(target.clone());
                let waiter = Waiter::Action(runner.name(id));
                out.fences
                    .push(fence_request(&action, target, waiter, world));
                runner.sent(id, world.now.mono, Millis(u64::MAX));
                continue;
            }
            let name = runner.name(id);
            if let Some(intent) = orders::intent(world.state, &self.anonymous, &action, &name) {
                intents.push(intent);
                runner.set(id, Step::Intended);
                continue;
            }
            dispatch(runner, id, world, &mut batches);
        }
        if !intents.is_empty() {
            let term = self.term;
            out.propose(Purpose::Intents, Entry::Intents { term, intents });
        }
        send(batches, out);
    }

    /// What was under way on a node has ended with its boot: the next one must not be asked for it again, nor may a new plan take it over.
    pub(super) fn ended_with_its_boot(&mut self, node: &NodeName, world: &World<'_>) {
        let status = world.state.node(node);
        let has_booted = status.is_some_and(|status| status.booted_at == world.state.applied);
        let Some(runner) = self.runner.as_mut().filter(|_| has_booted) else {
            return;
        };
        let is_there = |action: &Action, _| {
            !matches!(
                action.kind,
                ActionKind::Fence | ActionKind::Unfence | ActionKind::Notify
            ) && orders::executor_of(world.state, action) == Some(node)
        };
        if runner.end_running(Step::Failed, is_there) {
            self.replan(&Trigger::Restarted { node: node.clone() });
        }
    }

    /// Sends again what was not answered; gives up on what cannot be answered any more.
    pub(super) fn check_running(&mut self, world: &World<'_>, out: &mut Outbox) {
        let Some(runner) = &mut self.runner else {
            return;
        };
        let now = world.now.mono;
        let mut batches: BTreeMap<NodeName, Vec<Order>> = BTreeMap::new();
        let running: Vec<ActionId> = runner.running().collect();
        let mut why = None;
        for id in running {
            let action = runner.action(id);
            if matches!(action.kind, ActionKind::Fence | ActionKind::Unfence) {
                continue;
            }
            let node = orders::executor_of(world.state, action);
            let is_there = node.is_some_and(|node| {
                world.state.node(node).is_some_and(|status| {
                    status.presence == Presence::Online
                        && world
                            .answers(node)
                            .is_none_or(|life| life.boot == status.incarnation.boot)
                })
            });
            if !is_there {
                let key = action.key.clone();
                // What it was to be told it has to hear still, if it comes back.
                let is_telling = action.kind == ActionKind::Notify;
                runner.set(
                    id,
                    if is_telling {
                        Step::Waiting
                    } else {
                        Step::Failed
                    },
                );
                why = Some(Trigger::NodeGone { key });
                continue;
            }
            if let Step::Dispatched { sent, overdue } = runner.step(id) {
                if overdue <= now {
                    let key = action.key.clone();
                    runner.set(id, Step::Failed);
                    why = Some(Trigger::Overdue { key });
                } else if now.since(sent) >= RETRY_MS {
                    dispatch(runner, id, world, &mut batches);
                    if let Step::Dispatched { sent, .. } = runner.step(id) {
                        runner.set(id, Step::Dispatched { sent, overdue });
                    }
                }
            }
        }
        send(batches, out);
        if let Some(why) = why {
            out.log(LogLevel::Warn, format!("Cancelled the transition: {why}."));
            self.replan(&why);
        }
    }

    pub(super) fn end_transition(&mut self, world: &World<'_>, out: &mut Outbox) {
        let Some(runner) = self.runner.take() else {
            return;
        };
        let end = match runner.aborted() {
            Some(why) => TransitionEnd::Replaced {
                trigger: why.to_owned(),
            },
            None if runner.done() == runner.plan.actions.len() => TransitionEnd::Complete,
            None => TransitionEnd::Incomplete,
        };
        out.propose(
            Purpose::Ledger,
            Entry::Transition(TransitionRecord {
                number: runner.number,
                leader: world.name.clone(),
                trigger: runner.trigger.clone(),
                wall_ms: world.now.wall_ms,
                actions: Vec::new(),
                blocked: Vec::new(),
                end: end.stored(),
                end_wall_ms: world.now.wall_ms,
            }),
        );
        if runner.has_acted && self.dirty.is_none() {
            self.dirty = Some(Trigger::TransitionEnded.stored());
        }
    }
}

/// What the log says of a result, in a few words.
pub(super) fn describe(report: &Report) -> String {
    let (rc, status) = rc_and_status(report.result.outcome);
    let what = match status {
        2 => "a timeout".to_owned(),
        4 => "an error: the agent cannot be run".to_owned(),
        _ => format!("exit code {rc}"),
    };
    if report.result.exit_reason.is_empty() {
        what
    } else {
        format!("{what} ({})", report.result.exit_reason)
    }
}

/// How long the result of an action is awaited once it runs.
pub(super) fn answer_within_ms(action: &Action) -> u64 {
    orders::timeout_ms(action) + ANSWER_GRACE_MS
}

pub(super) fn dispatch(
    runner: &mut Runner,
    id: ActionId,
    world: &World<'_>,
    batches: &mut BTreeMap<NodeName, Vec<Order>>,
) {
    let action = runner.action(id);
    let transition = (runner.term, runner.number, id.0);
    match orders::order(world.state, action, runner.name(id), transition) {
        Some((node, order)) => {
            let overdue = world.now.mono.plus(answer_within_ms(action));
            let sent = world.now.mono;
            let is_leave = order.kind == crate::api::message::OrderKind::Leave;
            if let Some((target, notice)) = orders::for_target(world.state, action, &order) {
                batches.entry(target).or_default().push(notice);
            }
            batches.entry(node).or_default().push(order);
            // Whoever may leave does not answer: its going is seen in the log.
            let step = if is_leave {
                Step::Done
            } else {
                Step::Dispatched { sent, overdue }
            };
            runner.set(id, step);
        }
        None => {
            runner.fail(id, &Trigger::ActionNodeUnknown);
        }
    }
}

/// The orders for each node, in as many messages as they need.
pub(super) fn send(batches: BTreeMap<NodeName, Vec<Order>>, out: &mut Outbox) {
    for (node, orders) in batches {
        let mut batch = Vec::new();
        let mut bytes = 0;
        for order in orders {
            let length = order.length();
            if !batch.is_empty() && bytes + length > BATCH_BYTES_MAX {
                let full = std::mem::take(&mut batch);
                out.send(To::Node(node.clone()), Message::Orders(full));
                bytes = 0;
            }
            bytes += length;
            batch.push(order);
        }
        out.send(To::Node(node), Message::Orders(batch));
    }
}

/// Actions without an executor: the log is their effect.
pub(super) fn bookkeeping(action: &Action, world: &World<'_>, out: &mut Outbox) {
    let node = orders::node_of(world.state, action);
    let (Some(node), Some(resource)) = (node, &action.resource) else {
        return;
    };
    match action.kind {
        ActionKind::Delete | ActionKind::DropLock => out.propose(
            Purpose::Own,
            Entry::Forget {
                what: vec![(node.clone(), Some(resource.id.clone()))],
                who: String::new(),
                wall_ms: world.now.wall_ms,
            },
        ),
        ActionKind::ClearFailcount => {
            let Some(status) = world.state.node(node) else {
                return;
            };
            let changes = failures_of(status, &resource.id)
                .into_iter()
                .map(|name| AttributeChange::taken_back(node, name))
                .collect();
            out.propose(
                Purpose::Own,
                Entry::Attributes {
                    changes,
                    who: "policy".to_owned(),
                    what: String::new(),
                    wall_ms: world.now.wall_ms,
                },
            );
        }
        _ => {}
    }
}
