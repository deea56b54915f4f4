//! A transition on its way: which action may run now, which is done, what is void.

use std::collections::{BTreeMap, BTreeSet};

use quorate_scheduler::plan::{Action, ActionId, ActionKind, Plan};

use crate::api::reason::Trigger;
use crate::base::ids::{Millis, Term};
use crate::base::seeded::{self, Bug};
use crate::manager::orders::{is_post_notification, is_promotable, primitive_of};
use crate::manager::window::Window;

/// By resource id, a number that it shares with all resources that it can depend on. Anything may depend on one that is missing.
pub type Components<'c> = BTreeMap<&'c str, usize>;

/// Where an action stands.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Step {
    /// Waits for its inputs.
    Waiting,
    /// Its intent is on its way into the log.
    Intended,
    /// Its executor or coordinator has it.
    Dispatched {
        /// When it was last sent.
        sent: Millis,
        /// When its answer is overdue.
        overdue: Millis,
    },
    /// It ended as expected.
    Done,
    /// It did not.
    Failed,
}

/// A transition. In a large cluster it has tens of thousands of actions, and as many steps: none of them looks at all.
#[derive(Debug, Clone, Default)]
pub struct Runner {
    /// Its number.
    pub number: u64,
    /// The leader's term.
    pub term: Term,
    /// The plan.
    pub plan: Plan,
    /// What made it necessary.
    pub trigger: String,
    steps: Vec<Step>,
    /// By action: those that wait for it.
    followers: Vec<Vec<ActionId>>,
    /// By action: how many of its inputs do not let it pass yet.
    missing: Vec<u32>,
    /// Waiting actions that all their inputs let pass, by what comes first.
    open: BTreeSet<(i64, ActionId)>,
    /// Begun, and without a result.
    running: BTreeSet<ActionId>,
    /// How many are done or have failed.
    ended: usize,
    /// What the names of its own actions begin with.
    prefix: String,
    /// Names of actions that an earlier transition of this term began.
    taken: BTreeMap<ActionId, String>,
    /// The same by name.
    taken_names: BTreeMap<String, ActionId>,
    /// Fencing that has to wait for its next attempt: not before.
    holds: BTreeMap<ActionId, Millis>,
    /// Why it is void; what runs still ends.
    aborted: Option<String>,
    /// It is void, but the operations that it began are still followed by their notifications.
    is_closing: bool,
    /// Running actions whose end the plan left something waiting for.
    replan_after: Vec<ActionId>,
    /// Nothing was ready when it was last asked, and no action has changed since.
    is_stuck: bool,
    /// Some action had an effect.
    pub has_acted: bool,
    /// Some of the plan was left to the next one.
    pub is_partial: bool,
    /// A new plan need not wait for its fencings, because leased resources do not.
    pub yields_during_fencing: bool,
    /// Limits the actions that each node gets at once.
    pub window: Option<Window>,
}

impl Runner {
    /// A new transition.
    #[must_use]
    pub fn new(number: u64, term: Term, plan: Plan, trigger: String) -> Self {
        Self::with_components(number, term, plan, trigger, &Components::new())
    }

    /// The same where it is known which resources cannot depend on each other.
    #[must_use]
    pub fn with_components(
        number: u64,
        term: Term,
        plan: Plan,
        trigger: String,
        components: &Components<'_>,
    ) -> Self {
        let plan = stops_after_probes(plan, components);
        let count = plan.actions.len();
        let mut runner = Self {
            number,
            term,
            steps: vec![Step::Waiting; count],
            followers: vec![Vec::new(); count],
            missing: vec![0; count],

            prefix: format!("{term}.{number}."),
            plan,
            trigger,
            ..Self::default()
        };
        for id in runner.ids() {
            for input in &runner.plan.actions[id.0 as usize].inputs {
                runner.followers[input.0 as usize].push(id);
                runner.missing[id.0 as usize] += 1;
            }
        }
        for id in runner.ids() {
            runner.sort_in(id);
        }
        runner
    }

    /// The action of that id.
    #[must_use]
    pub fn action(&self, id: ActionId) -> &Action {
        &self.plan.actions[id.0 as usize]
    }

    /// The action's name.
    #[must_use]
    pub fn name(&self, id: ActionId) -> String {
        let taken = self.taken.get(&id).cloned();
        taken.unwrap_or_else(|| format!("{}{}", self.prefix, id.0))
    }

    /// An action that runs already, under that name, is this transition's.
    pub fn take_over(&mut self, id: ActionId, name: String, step: Step) {
        self.taken_names.insert(name.clone(), id);
        self.taken.insert(id, name);
        self.has_acted = true;
        self.set(id, step);
    }

    /// The action of that name.
    #[must_use]
    pub fn find(&self, name: &str) -> Option<ActionId> {
        if let Some(id) = self.taken_names.get(name) {
            return Some(*id);
        }
        let number = name.strip_prefix(self.prefix.as_str())?.parse().ok()?;
        ((number as usize) < self.steps.len()).then_some(ActionId(number))
    }

    /// Where it stands.
    #[must_use]
    pub fn step(&self, id: ActionId) -> Step {
        self.steps[id.0 as usize]
    }

    /// Sets where it stands.
    pub fn set(&mut self, id: ActionId, step: Step) {
        let place = id.0 as usize;
        let let_pass = self.lets_pass(id);
        self.is_stuck = false;
        self.ended -= usize::from(has_ended(self.steps[place]));
        self.ended += usize::from(has_ended(step));
        self.steps[place] = step;
        self.sort_in(id);
        let lets_pass = self.lets_pass(id);
        if lets_pass == let_pass {
            return;
        }
        for at in 0..self.followers[place].len() {
            let follower = self.followers[place][at];
            let missing = &mut self.missing[follower.0 as usize];
            *missing = if lets_pass {
                *missing - 1
            } else {
                *missing + 1
            };
            self.sort_in(follower);
        }
    }

    /// An action was sent, and its answer is awaited until `overdue`.
    pub fn sent(&mut self, id: ActionId, sent: Millis, overdue: Millis) {
        self.set(id, Step::Dispatched { sent, overdue });
    }

    /// An action has ended, as expected or not.
    pub fn end(&mut self, id: ActionId, is_done: bool) {
        self.set(id, if is_done { Step::Done } else { Step::Failed });
    }

    /// An action has failed, and nothing more begins.
    pub fn fail(&mut self, id: ActionId, why: &Trigger) {
        self.set(id, Step::Failed);
        self.abort(&why.stored());
    }

    /// Ends the running actions that match. Returns whether there were any.
    pub fn end_running(&mut self, end: Step, matches: impl Fn(&Action, Step) -> bool) -> bool {
        let mut ended = Vec::from_iter(self.running());
        ended.retain(|id| matches(self.action(*id), self.step(*id)));
        ended.iter().for_each(|id| self.set(*id, end));
        !ended.is_empty()
    }

    /// Puts an action where it belongs, by its step and its inputs.
    fn sort_in(&mut self, id: ActionId) {
        let step = self.step(id);
        let place = (-i64::from(self.action(id).priority), id);
        if step == Step::Waiting && self.missing[id.0 as usize] == 0 {
            self.open.insert(place);
        } else {
            self.open.remove(&place);
        }
        if matches!(step, Step::Dispatched { .. } | Step::Intended) {
            self.running.insert(id);
        } else {
            self.running.remove(&id);
        }
    }

    /// Holds an action back until then.
    pub fn hold(&mut self, id: ActionId, until: Millis) {
        self.holds.insert(id, until);
    }

    /// The next time at which a held action may go. One whose time has come waits for something else.
    #[must_use]
    pub fn held_until(&self, now: Millis) -> Option<Millis> {
        self.holds
            .iter()
            .filter(|(id, until)| **until > now && self.step(**id) == Step::Waiting)
            .map(|(_, until)| *until)
            .min()
    }

    /// Nothing more of it begins.
    pub fn abort(&mut self, why: &str) {
        self.close(why);
        self.is_closing = false;
    }

    /// Nothing more of it begins, except the notifications that follow the operations it has begun.
    pub fn close(&mut self, why: &str) {
        if self.aborted.is_none() {
            self.aborted = Some(why.to_owned());
            self.is_closing = !seeded::has(Bug::OwedNotAwaited);
        }
    }

    /// An operation has failed, which makes the transition void. As under Pacemaker its `post` notifications follow all the same:
    /// agents clean up in them.
    pub fn close_after_failure(&mut self, id: ActionId, why: &str) {
        self.close(why);
        self.plan.actions[id.0 as usize].failure_is_harmless = true;
        self.set(id, Step::Failed);
    }

    /// Whether an action may begin although the transition is void.
    fn is_part_of_closing(&self, id: ActionId) -> bool {
        let action = self.action(id);
        self.is_closing && (action.kind == ActionKind::Pseudo || is_post_notification(action))
    }

    /// What a closing transition will still begin if these actions end well: ordering points, and the wanted notifications.
    pub fn closing_after(
        &self,
        running: &[ActionId],
        is_wanted: impl Fn(&Action) -> bool,
    ) -> Vec<ActionId> {
        let may_begin = |id: &ActionId| {
            let action = self.action(*id);
            self.step(*id) == Step::Waiting
                && self.is_part_of_closing(*id)
                && (action.kind == ActionKind::Pseudo || is_wanted(action))
        };
        let open = self.open.iter().map(|(_, id)| *id);
        let mut found: Vec<ActionId> = open.filter(may_begin).collect();
        let mut missing = self.missing.clone();
        let mut work = [running, &found].concat();
        while let Some(id) = work.pop() {
            for follower in &self.followers[id.0 as usize] {
                let count = &mut missing[follower.0 as usize];
                if *count == 1 && may_begin(follower) {
                    found.push(*follower);
                    work.push(*follower);
                }
                *count = count.saturating_sub(1);
            }
        }
        found
    }

    /// A new plan is due when this action has ended.
    pub fn replan_after(&mut self, id: ActionId) {
        self.replan_after.push(id);
    }

    /// The action whose end makes a new plan due, if there is one.
    #[must_use]
    pub fn due_for_replan(&self) -> Option<&Action> {
        let ended = self
            .replan_after
            .iter()
            .find(|id| has_ended(self.step(**id)));
        ended
            .filter(|_| self.aborted.is_none())
            .map(|id| self.action(*id))
    }

    /// Why it is void, if it is.
    #[must_use]
    pub fn aborted(&self) -> Option<&str> {
        self.aborted.as_deref()
    }

    /// The actions that may begin now, most important first, within the batch limit.
    #[must_use]
    pub fn ready(&self, now: Millis) -> Vec<ActionId> {
        if self.aborted.is_some() && !self.is_closing {
            return Vec::new();
        }
        let mut ready: Vec<ActionId> = self
            .open
            .iter()
            .map(|(_, id)| *id)
            .filter(|id| self.aborted.is_none() || self.is_part_of_closing(*id))
            .filter(|id| self.holds.get(id).is_none_or(|until| *until <= now))
            .collect();
        if let Some(window) = &self.window {
            ready = window.admit(&ready, self.running());
        }
        let limit = self.plan.batch_limit as usize;
        if limit > 0 {
            let mut room = limit.saturating_sub(self.running.len());
            ready.retain(|id| {
                let kind = self.action(*id).kind;
                if is_free(kind) || kind == ActionKind::Fence {
                    return true;
                }
                let fits = room > 0;
                room = room.saturating_sub(1);
                fits
            });
        }
        ready
    }

    /// Like `ready`, but skips the search if the last one found nothing and no action has changed since.
    pub fn next_ready(&mut self, now: Millis) -> Vec<ActionId> {
        if self.is_stuck {
            debug_assert_eq!(self.ready(now), [], "only a change makes an action ready");
            return Vec::new();
        }
        let ready = self.ready(now);
        self.is_stuck = ready.is_empty() && self.held_until(now).is_none();
        ready
    }

    fn lets_pass(&self, input: ActionId) -> bool {
        match self.step(input) {
            Step::Done => true,
            Step::Dispatched { .. } if self.action(input).kind == ActionKind::Stop => {
                seeded::has(Bug::StartBeforeStop)
            }
            Step::Dispatched { .. } if self.action(input).kind == ActionKind::Fence => {
                seeded::has(Bug::FencingNotAwaited)
            }
            Step::Failed => self.action(input).failure_is_harmless,
            _ => false,
        }
    }

    /// All ids.
    pub fn ids(&self) -> impl Iterator<Item = ActionId> + use<> {
        (0..u32::try_from(self.steps.len()).unwrap_or(u32::MAX)).map(ActionId)
    }

    /// The actions that were dispatched and have no result.
    pub fn running(&self) -> impl Iterator<Item = ActionId> + '_ {
        self.running.iter().copied()
    }

    /// Nothing that must be awaited runs, and nothing more can begin.
    #[must_use]
    pub fn is_over(&self, now: Millis) -> bool {
        if self.is_aborted_idle() {
            return true;
        }
        if self.running().next().is_some() {
            return false;
        }
        self.aborted.is_some() || (self.ready(now).is_empty() && self.held_until(now).is_none())
    }

    /// What runs and must be awaited once this is void. Recurring monitors need not: one that hangs must not hold up
    /// what comes next; it is the executor's, and its result is a report like any other. The first run of a promotable
    /// instance's monitor is awaited, because it may be setting promotion scores.
    pub fn awaited(&self) -> impl Iterator<Item = ActionId> + '_ {
        self.running().filter(|id| {
            let action = self.action(*id);
            match action.kind {
                ActionKind::Monitor => is_promotable(action),
                ActionKind::Fence => !self.yields_during_fencing,
                _ => true,
            }
        })
    }

    /// Void, and nothing has to be awaited.
    fn is_aborted_idle(&self) -> bool {
        self.aborted.is_some() && self.awaited().next().is_none()
    }

    /// Its own part is done, and the rest of the plan would wait for what was begun before it.
    #[must_use]
    pub fn holds_up_the_rest(&self, now: Millis) -> bool {
        let is_taken = |id| self.taken.contains_key(&id);
        self.is_partial
            && !self.is_idle()
            && self.running().all(is_taken)
            && self.open.is_empty()
            && self.held_until(now).is_none()
    }

    /// Nothing runs: it may be replaced by another at any time.
    #[must_use]
    pub fn is_idle(&self) -> bool {
        self.is_aborted_idle() || self.running().next().is_none()
    }

    /// How many are done.
    #[must_use]
    pub fn done(&self) -> usize {
        self.ended
    }
}

/// What a probe may still find on a node can need what the plan stops there: stops wait for the node's probes of related resources.
/// Not for those of fence devices, which need nothing, and whose boards take their time.
fn stops_after_probes(mut plan: Plan, components: &Components<'_>) -> Plan {
    let set_of = |action: &Action| components.get(primitive_of(action)?).copied();
    let mut probes: BTreeMap<String, Vec<(Option<usize>, ActionId)>> = BTreeMap::new();
    for (id, action) in (0..).map(ActionId).zip(&plan.actions) {
        if action
            .resource
            .as_ref()
            .is_some_and(|of| of.class == "stonith")
        {
            continue;
        }
        // Only what waits for nothing: the graph stays free of cycles.
        if let (ActionKind::Probe, true, Some(node)) =
            (action.kind, action.inputs.is_empty(), &action.node)
        {
            probes
                .entry(node.clone())
                .or_default()
                .push((set_of(action), id));
        }
    }
    for action in &mut plan.actions {
        let node = action.node.as_ref().and_then(|node| probes.get(node));
        if let (ActionKind::Stop | ActionKind::Demote, Some(probes)) = (action.kind, node) {
            let own = set_of(action);
            let awaited = probes
                .iter()
                .filter(|(set, _)| own.is_none() || set.is_none() || *set == own);
            action.inputs.extend(awaited.map(|(_, id)| id));
        }
    }
    plan
}

/// Where an action is executed.
#[must_use]
pub fn runs_on(action: &Action) -> Option<&str> {
    action.router.as_deref().or(action.node.as_deref())
}

/// Costs no executor's time.
#[must_use]
pub fn is_free(kind: ActionKind) -> bool {
    matches!(
        kind,
        ActionKind::Pseudo | ActionKind::ClearFailcount | ActionKind::Delete | ActionKind::DropLock
    )
}

fn has_ended(step: Step) -> bool {
    matches!(step, Step::Done | Step::Failed)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::rng::Rng;

    fn plan(count: u64, rng: &mut Rng) -> Plan {
        let action = |number: u64, rng: &mut Rng| Action {
            kind: ActionKind::Start,
            key: String::new(),
            resource: None,
            node: None,
            router: None,
            inputs: (0..rng.below(4).min(number))
                .map(|_| ActionId(u32::try_from(rng.below(number)).unwrap_or(0)))
                .collect(),
            parameters: Vec::new(),
            meta: Vec::new(),
            timeout_ms: 0,
            interval_ms: 0,
            expected_rc: 0,
            failure_is_harmless: rng.below(2) == 0,
            priority: i32::try_from(rng.below(3)).unwrap_or(0),
            reason: quorate_scheduler::plan::Reason::default(),
        };
        Plan {
            actions: (0..count).map(|number| action(number, rng)).collect(),
            ..Plan::default()
        }
    }

    /// Whatever happens to its actions in whatever order: those may begin whose inputs are all over.
    #[test]
    fn what_may_begin_follows_from_where_all_actions_stand() {
        for seed in 0..50 {
            let rng = &mut Rng::new(seed);
            let mut runner = Runner::new(3, Term(2), plan(20, rng), String::new());
            for _ in 0..100 {
                let id = ActionId(u32::try_from(rng.below(20)).unwrap_or(0));
                let sent = Step::Dispatched {
                    sent: Millis(0),
                    overdue: Millis(1),
                };
                let steps = [
                    Step::Waiting,
                    Step::Intended,
                    sent,
                    Step::Done,
                    Step::Failed,
                ];
                runner.set(id, steps[usize::try_from(rng.below(5)).unwrap_or(0)]);
                let is_open = |id: &ActionId| {
                    let mut inputs = runner.action(*id).inputs.iter();
                    runner.step(*id) == Step::Waiting
                        && inputs.all(|input| runner.lets_pass(*input))
                };
                let mut expected: Vec<ActionId> = runner.ids().filter(is_open).collect();
                expected.sort_by_key(|id| (-runner.action(*id).priority, *id));
                assert_eq!(runner.ready(Millis(0)), expected, "seed {seed}");
                let ended = runner.ids().filter(|id| has_ended(runner.step(*id)));
                assert_eq!(runner.done(), ended.count(), "seed {seed}");
            }
        }
    }

    #[test]
    fn an_action_is_found_by_its_name_and_by_the_one_it_was_begun_under() {
        let mut runner = Runner::new(3, Term(2), plan(2, &mut Rng::new(1)), String::new());
        let (first, second) = (ActionId(0), ActionId(1));
        assert_eq!(runner.find(&runner.name(second)), Some(second));
        assert_eq!(runner.find("2.3.2"), None, "there are two");
        assert_eq!(runner.find("2.2.1"), None, "another transition's");
        runner.take_over(first, "2.2.1".to_owned(), Step::Done);
        assert_eq!(runner.find("2.2.1"), Some(first));
        assert_eq!(runner.name(first), "2.2.1");
    }
}
