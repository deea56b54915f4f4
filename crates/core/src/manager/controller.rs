//! The controller of the leader: facts -> policy -> transition.
//!
//! It plans only on settled facts: every node that answers has told what runs there, every node that does not
//! is known as lost, all its own proposals are applied. Fencing alone does not wait for a transition to end.

mod busy;
mod corrections;
mod fences;
mod graph;
mod limits;
mod missed;
mod nodes;
mod notices;
mod power;
mod progress;
mod promotion;
mod question;
mod related;
mod takeover;
#[cfg(test)]
mod tests;
pub(crate) mod votes;

use std::collections::{BTreeMap, BTreeSet};

use quorate_scheduler::plan::{ActionKind, Plan};
use quorate_scheduler::{Options, Owed};

use crate::api::admin::TransitionView;
use crate::api::event::{KILLED_WITHIN_MS, LogLevel};
use crate::api::message::{Message, Order};
use crate::api::plan::{PlanId, Scheduler, Use};
use crate::api::reason::{FenceCause, LogLine, NodeEvent, Trigger, Wait};
use crate::base::ids::{Incarnation, Millis, NodeName, Session, Term};
use crate::base::invariants::{Checked, require};
use crate::manager::orders;
use crate::manager::outbox::{Outbox, Purpose, To};
use crate::manager::planner::Planner;
use crate::manager::runner::Runner;
use crate::manager::world::World;
use crate::state::apply::Change;
use crate::state::entry::Entry;
use crate::state::facts::{self, Histories};
use crate::state::instances;
use crate::state::{ClusterState, NodeStatus, OwedNotice, Presence, TransitionRecord};
use busy::Busy;
use related::Related;

/// Between two sendings of an order, an inventory's request, a proposal about a node.
const RETRY_MS: u64 = 300;
/// Grace for an answer beyond the agent's own timeout. Whoever gave a stop up that is just being killed would order it once more, and
/// fence the node only after that one.
const ANSWER_GRACE_MS: u64 = KILLED_WITHIN_MS + 5_000;
/// How long a node that was never met by anybody is waited for (`dc-deadtime`).
const STARTUP_MS: u64 = 20_000;
/// Transitions in a row without any news from outside before the controller slows down.
const STREAK_MAX: u32 = 20;
/// The pause then.
const STREAK_PAUSE_MS: u64 = 5_000;
/// Transitions in a row after which one that only cleared something is not followed by another plan.
const FOLLOW_UPS_MAX: u32 = 3;
/// So often an action may fail anew at once, before everything has settled; then there is a pause before each try.
const FAILURES_MAX: u32 = 10;
/// That pause. Other resources wait as long.
const FAILURE_PAUSE_MS: u64 = 1_000;
/// Ended actions of older terms that are remembered.
const ENDED_MAX: usize = 1_024;
/// Actions listed in the ledger for one transition.
const LEDGER_ACTIONS_MAX: usize = 100;

/// The controller of a leader; a follower has none.
#[derive(Default)]
pub struct Controller {
    term: Term,
    plans: Planner,
    /// Of whom to fence before the next transition.
    fence_plans: Planner,
    began: Millis,
    /// Every older lease has run out.
    pub may_dispatch: bool,
    /// The last transition's number. The log's may lag behind, and a number that came twice would give two actions
    /// one name: the second would be answered with the result of the first.
    numbered: u64,
    runner: Option<Runner>,
    /// What the last plan was made of.
    histories: Histories,
    /// The question that is on another thread, and its number.
    question: Option<(question::Basis, u64)>,
    /// Why a new plan is wanted.
    dirty: Option<String>,
    /// Not before this time.
    not_before: Millis,
    /// The last time that a new plan could not take over what still ran.
    takeover_failed: Option<takeover::Attempt>,
    streak: u32,
    /// How often each action failed since all was settled, by node and key.
    failures: BTreeMap<(NodeName, String), u32>,
    /// Nodes whose inventory of this term is in.
    joined: BTreeMap<NodeName, Incarnation>,
    /// The cores that nodes have reported.
    cores: BTreeMap<NodeName, u32>,
    corrections: corrections::Corrections,
    asked: BTreeMap<NodeName, Millis>,
    proposed: BTreeMap<NodeName, Millis>,
    /// Actions of older terms that still run, by node.
    foreign: BTreeMap<NodeName, BTreeSet<String>>,
    /// Actions of older terms whose end was reported in this one.
    ended: BTreeSet<String>,
    /// Reports that were proposed in this term, by node.
    taken: BTreeMap<NodeName, (Session, u64)>,
    anonymous: BTreeSet<String>,
    /// Targets whose fencing was begun ahead of a transition.
    fencing: BTreeSet<NodeName>,
    /// The last plan's fencings that go on beside its transition.
    background: Vec<quorate_scheduler::plan::Action>,
    /// The next attempt to fence a node, after one that failed.
    fence_after: BTreeMap<NodeName, Millis>,
    /// The next attempt to let a node in again.
    unfence_after: BTreeMap<NodeName, Millis>,
    lost_at: BTreeMap<NodeName, Loss>,
    doubted: power::Doubted,
    recheck_wall_s: Option<i64>,
    /// When it decides anew though nothing has happened: some rules (`date_spec`) begin to hold without a word.
    look_again: Millis,
    /// The last plan's blocked things: what, why, the way out.
    pub blocked: Vec<(String, String, String)>,
    /// What the last plan warned of: it is told once.
    warnings: Vec<quorate_scheduler::plan::Warning>,
    /// Timelines that are not complete: node, begin (monotonic), begin (wall).
    open_incidents: BTreeMap<NodeName, OpenIncident>,
    /// The last wait that was said.
    pub waits: Option<Wait>,
    /// Notifications whose delivery is on its way into the log.
    told: BTreeSet<OwedNotice>,
    /// The last death after which a start was said to be held back.
    told_death: Option<i64>,
    /// When it last took back that a member is about to be removed.
    kept: Option<Millis>,
    /// When it last had a vote taken back.
    took_vote: Option<Millis>,
}

#[derive(Debug, Clone)]
struct OpenIncident {
    what: String,
    began: Millis,
    began_wall_ms: i64,
}

/// A node that is lost.
#[derive(Debug, Clone, Copy)]
struct Loss {
    since: Millis,
    /// How long it may take to stop all that it may be running; found out where somebody counts on that.
    stop_ms: u64,
    /// The configuration for which that was last done.
    revision: Option<u64>,
}

impl Controller {
    /// A leader begins.
    #[must_use]
    pub fn new(term: Term, scheduler: Scheduler, now: Millis) -> Self {
        Self {
            term,
            plans: Planner::new(Use::Transition, term, scheduler),
            fence_plans: Planner::new(Use::Fencing, term, scheduler),
            began: now,
            dirty: Some(Trigger::Elected.stored()),
            look_again: Millis(u64::MAX),
            ..Self::default()
        }
    }

    /// The term.
    #[must_use]
    pub fn term(&self) -> Term {
        self.term
    }

    /// Checks what must hold between two steps.
    ///
    /// # Errors
    /// The first invariant that does not hold.
    pub fn check_invariants(&self) -> Checked {
        let Some(runner) = &self.runner else {
            return Ok(());
        };
        require(
            self.may_dispatch,
            "no transition begins before the earlier leases have ended",
        )?;
        require(
            (runner.term, runner.number) == (self.term, self.numbered),
            "the running transition is this leader's last",
        )
    }

    /// News from outside: what runs is void, decide anew.
    pub fn disturb(&mut self, why: &Trigger) {
        self.streak = 0;
        self.replan(why);
    }

    /// The log did not take an entry. It may not take any for a while (it is handing over the lead): to plan and to
    /// propose at once again would go on without end.
    pub fn not_accepted(&mut self, now: Millis) {
        self.not_before = self.not_before.max(now.plus(RETRY_MS));
        self.told.clear();
        self.replan(&Trigger::EntryDropped);
    }

    fn replan(&mut self, why: &Trigger) {
        if let Some(runner) = &mut self.runner {
            runner.abort(&why.stored());
        }
        self.replan_after_notifications(why);
    }

    /// For news that changes neither who can be notified nor what has happened.
    fn replan_after_notifications(&mut self, why: &Trigger) {
        if let Some(runner) = &mut self.runner {
            runner.close(&why.stored());
        }
        if self.dirty.is_none() {
            self.dirty = Some(why.stored());
        }
    }

    /// An entry was applied. `is_own`: the running transition asked for it.
    pub fn changed(&mut self, change: &Change, is_own: bool, world: &World<'_>, out: &mut Outbox) {
        match change {
            Change::Configuration if !is_own => self.disturb(&Trigger::Configuration),
            Change::Members => self.disturb(&Trigger::Members),
            Change::Node(node) => {
                self.proposed.remove(node);
                self.needs_no_device(node, world);
                self.ended_with_its_boot(node, world);
                self.try_anew(node, world);
                if !is_own {
                    self.disturb(&node_changed(world.state, node));
                }
            }
            Change::Intents(names) => self.intents_stand(names, world, out),
            Change::IntentsVoid(names) => self.intents_void(names, world, out),
            Change::Status if !is_own => self.status_changed(world.state),
            // A transition that only cleared failures or histories: what they kept from starting may start now.
            Change::Status if self.runner.is_none() && self.streak <= FOLLOW_UPS_MAX => {
                self.replan(&Trigger::FailuresCleared);
            }
            Change::Status
            | Change::Configuration
            | Change::Results(..)
            | Change::Fencing(_)
            | Change::Record
            | Change::Void(_) => {}
        }
    }

    /// Agents set attributes in the middle of their operations, which must not cost the notifications of these.
    fn status_changed(&mut self, state: &ClusterState) {
        let is_in_maintenance = |node: &NodeStatus| {
            let sets = [&node.permanent, &node.transient];
            let mut values = sets.into_iter().filter_map(|set| set.get("maintenance"));
            values.any(|value| crate::state::document::is_true(value))
        };
        if state.nodes.values().any(is_in_maintenance) {
            return self.disturb(&Trigger::Status);
        }
        self.streak = 0;
        self.replan_after_notifications(&Trigger::Status);
    }

    /// A plan that was made beside the steps is there.
    pub fn planned(&mut self, id: PlanId, plan: Plan) {
        match id.what_for {
            Use::Transition => self.plans.made(id, plan),
            Use::Fencing => self.fence_plans.made(id, plan),
        }
    }

    /// The transition that runs, for the status.
    #[must_use]
    pub fn transition(&self) -> Option<TransitionView> {
        let runner = self.runner.as_ref()?;
        Some(TransitionView {
            number: runner.number,
            done: runner.done() as u64,
            total: runner.plan.actions.len() as u64,
            running: runner
                .running()
                .map(|id| {
                    let action = runner.action(id);
                    format!(
                        "{} on {}",
                        action.key,
                        action.node.as_deref().unwrap_or("-")
                    )
                })
                .collect(),
        })
    }

    /// Goes as far as it can.
    pub fn advance(&mut self, world: &World<'_>, out: &mut Outbox) {
        if world.state.broken.is_some() {
            return;
        }
        if !world.is_calm {
            self.care_for_nodes(world, out);
            self.keep_members(world, out);
            self.take_votes_back(world, out);
        }
        // It may have stood still, and have a successor since: what it meant to do is as old, and so is a plan that is back only now.
        if !world.may_dispatch() {
            return;
        }
        self.fence_former_members(world, out);
        self.drive(world, out);
        if let (Some(at), None) = (self.recheck_wall_s, &self.dirty)
            && at.saturating_mul(1_000) <= world.now.wall_ms
        {
            self.recheck_wall_s = None;
            self.disturb(&Trigger::TimeReached);
        }
        if self.is_at_rest() && self.look_again <= world.now.mono {
            self.disturb(&Trigger::Recheck);
        }
        if self.dirty.is_none() {
            return self.fence_in_background(world, out);
        }
        let is_paused = self.not_before > world.now.mono;
        if self.runner.is_some() || !self.may_dispatch || is_paused {
            self.fence_ahead(world, out);
        }
        if !self.may_dispatch || self.plans.is_busy() || !self.may_replace(world) {
            return;
        }
        self.waits = self.unsettled(world);
        if self.waits.is_none() && !is_paused {
            self.plan(world, out);
            self.drive(world, out);
        }
    }

    /// Nothing is to be decided, and nothing is being done.
    fn is_at_rest(&self) -> bool {
        self.dirty.is_none() && self.runner.is_none()
    }

    /// No transition runs, or a void one of which a new plan might take over what it began.
    fn may_replace(&self, world: &World<'_>) -> bool {
        self.runner.as_ref().is_none_or(|runner| {
            let is_due = |last: takeover::Attempt| {
                last.is_outdated_by(takeover::Attempt::new(runner.awaited().count(), world))
            };
            self.takeover_failed.is_none_or(is_due) && takeover::candidates(runner).is_some()
        })
    }

    fn options(world: &World<'_>) -> Options {
        let owed = world.state.owed.iter().map(|notice| Owed {
            operation: notice.operation.clone(),
            resource: notice.resource.clone(),
            node: notice.node.to_string(),
            heard: notice.heard.iter().map(ToString::to_string).collect(),
        });
        Options {
            manages_all: false,
            now: world.now.wall_ms / 1_000,
            owed: owed.collect(),
            to_probe: Vec::new(),
        }
    }

    fn plan(&mut self, world: &World<'_>, out: &mut Outbox) {
        self.look_again = world.now.mono.plus(facts::recheck_ms(world.state));
        let old = self.runner.as_ref();
        let running = old.and_then(takeover::candidates).unwrap_or_default();
        let under_way = old.map(|old| takeover::under_way(old, &running, world.state));
        let under_way = under_way.unwrap_or_default();
        let Some((plan, options)) = self.ask(&under_way, world, out) else {
            return;
        };
        let (plan, old) = (instances::without_numbers(plan), self.runner.as_ref());
        let unheard = notices::unheard(&plan, world);
        let whole = (!running.is_empty()).then(|| plan.clone());
        let planned = plan.actions.len();
        let mut plan = promotion::promote_first(look_first(plan, world.state), world.state);
        let is_partial = plan.actions.len() < planned;
        let related = Related::new(world.state);
        let taken = old.map_or(Some(Vec::new()), |old| {
            let plan_for = |state: &ClusterState| {
                let cib = question::fresh(state, &under_way, world.now.wall_ms);
                let plan = self.plans.plan(&cib, &options, world.plans_are_long, out);
                plan.map(instances::without_numbers)
            };
            let busy = Busy::new(old, &running, &related)?;
            busy.defer(&mut plan);
            let mut others = running.clone();
            others.retain(|id| !busy.covers(old.action(*id)));
            let keep = |whole| takeover::keep_starts(&mut plan, whole, old, &others);
            let kept = whole.as_ref().map(keep).unwrap_or_default();
            let mut taken = takeover::find(old, &others, (&plan, &kept), world.state, plan_for)?;
            taken.extend(busy.inherit(old, &running, &mut plan));
            Some(taken)
        });
        promotion::after_probes(&mut plan, &related);
        notices::after_owed(&mut plan, &related);
        let taken =
            taken.filter(|taken| old.is_none() || takeover::is_worth_it(&plan, taken, world));
        if self.plans.is_busy() {
            return;
        }
        self.plans.used();
        let Some(taken) = taken else {
            self.takeover_failed = Some(takeover::Attempt::new(running.len(), world));
            return;
        };
        self.end_transition(world, out);
        let trigger = self.dirty.take().unwrap_or_default();
        self.background = std::mem::take(&mut plan.background);
        if !unheard.is_empty() {
            out.propose(Purpose::Own, Entry::Notified(unheard));
        }
        self.anonymous = instances::anonymous(&world.state.configuration);
        let moves_end = world
            .state
            .moves
            .values()
            .filter_map(|record| record.expires_wall_ms)
            .filter(|end| *end > world.now.wall_ms)
            .map(|end| end.saturating_add(999) / 1_000)
            .min();
        self.recheck_wall_s = plan.recheck_at.into_iter().chain(moves_end).min();
        let blocked: Vec<(String, String, String)> = plan
            .blocked
            .iter()
            .map(|b| {
                (
                    b.what.clone(),
                    b.reason.text.clone(),
                    b.way_out.text.clone(),
                )
            })
            .chain(facts::what_is_left_running(world.state))
            .collect();
        forget_moves(world, out);
        self.corrections.probe_again(&plan, world, out);
        // A status shows what the log said last, and that may be an earlier leader's word.
        let logged = world.state.ledger.back().map(|record| &record.blocked);
        let is_stale = self.numbered == 0 && logged.is_some_and(|logged| *logged != blocked);
        let is_news = is_stale || blocked != self.blocked;
        let known: BTreeSet<(&String, &String)> = self
            .blocked
            .iter()
            .map(|(what, why, _)| (what, why))
            .collect();
        for new in plan
            .blocked
            .iter()
            .filter(|it| !known.contains(&(&it.what, &it.reason.text)))
        {
            let line = LogLine::Blocked {
                what: new.what.clone(),
                code: new.reason.code.as_str().to_owned(),
                why: new.reason.text.clone(),
            };
            out.log(LogLevel::Warn, line.to_string());
        }
        self.blocked.clone_from(&blocked);
        let warnings = plan.warnings.iter();
        for warning in warnings.filter(|it| !self.warnings.contains(it)) {
            out.log(LogLevel::Warn, warning.to_string());
        }
        self.warnings.clone_from(&plan.warnings);
        if !plan
            .actions
            .iter()
            .any(|action| !matches!(action.kind, ActionKind::Pseudo))
        {
            self.settled(world, out);
            if !is_news {
                return;
            }
        }
        self.streak += 1;
        if self.streak > STREAK_MAX {
            out.log(
                LogLevel::Warn,
                LogLine::NoProgress {
                    count: STREAK_MAX.into(),
                }
                .to_string(),
            );
            self.not_before = world.now.mono.plus(STREAK_PAUSE_MS);
            self.streak = STREAK_MAX - 2;
        }
        let number = world.state.next_transition.max(self.numbered + 1);
        self.numbered = number;
        let actions = plan
            .actions
            .iter()
            .filter(|action| action.kind != ActionKind::Pseudo)
            .take(LEDGER_ACTIONS_MAX)
            .map(|action| {
                let node = action.node.clone().unwrap_or_default();
                (action.key.clone(), node, action.reason.text.clone())
            })
            .collect();
        if let Some(text) = crate::manager::told::decision(&trigger, &plan.actions) {
            out.log(LogLevel::Info, text);
        }
        let record = TransitionRecord {
            number,
            leader: world.name.clone(),
            trigger: trigger.clone(),
            wall_ms: world.now.wall_ms,
            actions,
            blocked,
            end: String::new(),
            end_wall_ms: 0,
        };
        out.propose(Purpose::Ledger, Entry::Transition(record));
        let mut runner =
            Runner::with_components(number, self.term, plan, trigger, &related.components());
        self.limit(&mut runner, world);
        runner.is_partial = is_partial;
        // A node that still answers would be given new work while it is being powered off.
        let mut fences = runner
            .plan
            .actions
            .iter()
            .filter(|it| it.kind == ActionKind::Fence);
        let target = |action| world.state.node(orders::node_of(world.state, action)?);
        runner.yields_during_fencing = fences.all(|it| {
            target(it).is_some_and(|it| it.presence == Presence::Lost && it.lease.is_some())
        });
        takeover::hand_over(taken, &mut runner);
        for id in runner.ids() {
            let action = runner.action(id);
            if let Some(hold) = missed::hold(action, world) {
                // Each plan until then finds it again.
                if self.told_death.replace(hold.death_wall_ms) != Some(hold.death_wall_ms) {
                    out.log(LogLevel::Info, hold.text);
                }
                runner.hold(id, hold.until);
                continue;
            }
            let target = || orders::node_of(world.state, action);
            let held = match action.kind {
                ActionKind::Fence => target().and_then(|it| self.fence_hold(it, world)),
                ActionKind::Unfence => target().and_then(|it| self.unfence_after.get(it).copied()),
                _ => None,
            };
            if let Some(until) = held {
                runner.hold(id, until);
            }
        }
        self.runner = Some(runner);
    }

    /// Nothing is left to be done: open timelines are complete, who wants to leave may.
    fn settled(&mut self, world: &World<'_>, out: &mut Outbox) {
        self.streak = 0;
        self.failures.clear();
        let open: Vec<NodeName> = self
            .open_incidents
            .iter()
            .filter(|(node, _)| world.state.presence(node) != Some(Presence::Lost))
            .map(|(node, _)| node.clone())
            .collect();
        for node in open {
            self.milestone(&node, "started", world.now.mono, out);
            self.open_incidents.remove(&node);
        }
        let is_leaving = |status: &NodeStatus| {
            let wants = status.transient.get("shutdown");
            status.presence == Presence::Online && wants.is_some_and(|value| value != "0")
        };
        let nodes = world.state.nodes.iter();
        let mut leaving = nodes.filter(|(_, status)| is_leaving(status)).peekable();
        if leaving.peek().is_none() {
            return;
        }
        let left_running = facts::left_running(world.state);
        for (node, _) in leaving {
            let is_empty = world.state.held_by(node).all(|id| {
                left_running.iter().any(|(_, other)| *other == id)
                    || facts::is_left_alone(world.state, node, id)
            });
            if is_empty {
                let order = leave_order(self.term, world.state, node);
                out.send(To::Node(node.clone()), Message::Orders(vec![order]));
            }
        }
    }

    /// When it needs the next tick; of a calm step what its members need is known already.
    #[must_use]
    pub fn deadline(&self, world: &World<'_>) -> Millis {
        let now = world.now.mono;
        if !world.may_dispatch() {
            // What is due waits for the lease.
            return now.plus(RETRY_MS);
        }
        let mut next = Millis(u64::MAX);
        let mut at = |time: Millis| next = next.min(time);
        if let Some(runner) = &self.runner {
            if !runner.is_idle() {
                at(now.plus(RETRY_MS));
            }
            runner.held_until(now).into_iter().for_each(&mut at);
        }
        if self.dirty.is_some() {
            at(now.plus(RETRY_MS));
        }
        let is_absent = |name: &NodeName| {
            let answers = world.answers(name);
            let is_missed = |presence: Presence| match presence {
                Presence::Lost | Presence::Unseen => true,
                Presence::Online => answers.is_none(),
                _ => false,
            };
            answers != self.joined.get(name).copied()
                || world
                    .state
                    .node(name)
                    .is_some_and(|node| is_missed(node.presence))
        };
        let are_all_there = || {
            !world.state.members.keys().any(is_absent) && votes::next_to_give_up(world).is_none()
        };
        if !world.is_calm && !are_all_there() {
            at(now.plus(RETRY_MS));
        }
        if self.is_at_rest() {
            at(self.look_again);
        }
        if let Some(second) = self.recheck_wall_s {
            let wait = second
                .saturating_mul(1_000)
                .saturating_sub(world.now.wall_ms);
            at(now.plus(u64::try_from(wait).unwrap_or(0).saturating_add(1)));
        }
        next
    }
}

/// Where the history of something that may be running was forgotten, nothing is decided before it was
/// looked at: a stop or start beside it would ignore what depends on it.
fn look_first(mut plan: Plan, state: &ClusterState) -> Plan {
    let is_blind = plan.actions.iter().any(|action| {
        let node = orders::node_of(state, action);
        let (Some(node), Some(resource)) = (node, &action.resource) else {
            return false;
        };
        action.kind == ActionKind::Probe
            && state.holders_of(&resource.id).any(|(name, _)| name == node)
    });
    if is_blind {
        // A look at the source of a live migration waits for that, perhaps for minutes: no fencing waits with it.
        let is_sent = |(id, nodes): (&String, &BTreeMap<NodeName, _>)| {
            nodes
                .keys()
                .any(|target| state.sender(target, id).is_some())
        };
        let takes_long = state.holders.iter().any(is_sent);
        plan.actions.retain(|action| match action.kind {
            ActionKind::Fence => takes_long && action.inputs.is_empty(),
            kind => kind == ActionKind::Probe,
        });
        for action in &mut plan.actions {
            action.inputs.clear();
        }
    }
    plan
}

fn leave_order(term: Term, state: &ClusterState, node: &NodeName) -> Order {
    Order {
        name: format!("{term}.leave"),
        term,
        boot: state.boot(node),
        kind: crate::api::message::OrderKind::Leave,
        call: crate::api::event::AgentCall::default(),
        key: "leave".to_owned(),
        transition_key: String::new(),
        expected_rc: 0,
        failure: crate::api::report::FailureWeight::None,
        migration: Vec::new(),
    }
}

/// Moves and bans whose time is over go.
fn forget_moves(world: &World<'_>, out: &mut Outbox) {
    let changes: Vec<_> = world
        .state
        .moves
        .iter()
        .filter(|(_, record)| {
            record
                .expires_wall_ms
                .is_some_and(|end| end <= world.now.wall_ms)
        })
        .map(|(id, _)| (id.clone(), None))
        .collect();
    if !changes.is_empty() {
        let (who, wall_ms) = ("expiry".to_owned(), world.now.wall_ms);
        out.propose(
            Purpose::Own,
            Entry::Moves {
                changes,
                who,
                wall_ms,
            },
        );
    }
}

/// The trigger for a change of a node's presence.
fn node_changed(state: &ClusterState, node: &NodeName) -> Trigger {
    let status = state.node(node);
    let (node, reason) = (node.clone(), status.map_or("", |status| &status.reason));
    match status.is_some_and(|status| status.presence == Presence::Fenced) {
        true => Trigger::Fenced {
            node,
            cause: FenceCause::read(reason),
        },
        false => Trigger::Node {
            node,
            event: NodeEvent::read(reason),
        },
    }
}
