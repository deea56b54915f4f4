//! A new plan while actions of the last transition still run.
//!
//! News makes a transition void, and what it began still ends. Were everything to wait for that, one start that takes
//! long (an arbitrator that finds nothing to join yet) would hold up what it has nothing to do with (the database that
//! it wants to join). So the new plan takes running actions over, under the names that their executors know, if it
//! would begin each of them now itself: then all its orderings hold, as if it had begun them. It also takes over a start
//! or a live migration that it would begin later, if it would leave the resource alone once that is done (the order is Optional
//! then: it says what comes first when both have to be done, and the start was begun when only it had to). Otherwise it waits.
//! Promotable and notifying clones have a stricter rule, in `busy`. Decision 0054.

use std::borrow::Cow;

use quorate_scheduler::plan::{Action, ActionId, ActionKind, Plan};

use crate::api::report::{FailureWeight, Report};
use crate::base::ids::{LogIndex, Millis, NodeName, Session, Term};
use crate::manager::orders;
use crate::manager::orders::{meta_of, primitive_of};
use crate::manager::runner::{Runner, Step};
use crate::manager::world::World;
use crate::state::ClusterState;
use crate::state::apply::record_history;
use crate::state::facts;

/// The circumstances of an attempt to take over.
#[derive(Debug, Clone, Copy)]
pub(super) struct Attempt {
    at: Millis,
    applied: LogIndex,
    /// How many actions ran.
    running: usize,
}

impl Attempt {
    pub(super) fn new(running: usize, world: &World<'_>) -> Self {
        Self {
            at: world.now.mono,
            applied: world.state.applied,
            running,
        }
    }

    /// Whether this failed attempt is repeated now. The action that was in the way may have ended, and a failover may wait behind it.
    /// Each attempt costs a plan, so it takes either a pause or the end of a quarter of the actions.
    pub(super) fn is_outdated_by(self, now: Self) -> bool {
        now.applied != self.applied
            && (now.at.since(self.at) >= super::RETRY_MS
                || now.running < self.running && 4 * now.running <= 3 * self.running)
    }
}

/// A running action and where the new plan has it.
pub(super) struct Taken {
    name: String,
    step: Step,
    place: ActionId,
    /// The new plan leaves its resource undecided until it has ended.
    is_inherited: bool,
}

impl Taken {
    /// An action of the old transition that was copied into the new plan.
    pub(super) fn inherited(old: &Runner, id: ActionId, place: ActionId) -> Self {
        Self {
            name: old.name(id),
            step: old.step(id),
            place,
            is_inherited: true,
        }
    }
}

/// What a new plan would have to take over; `None` where it has to wait in any case.
pub(super) fn candidates(runner: &Runner) -> Option<Vec<ActionId>> {
    runner.aborted()?;
    let running: Vec<ActionId> = runner.awaited().collect();
    let can_be_taken = |id: &ActionId| {
        let is_one_call = matches!(
            runner.action(*id).kind,
            ActionKind::Probe
                | ActionKind::Start
                | ActionKind::Stop
                | ActionKind::Promote
                | ActionKind::Demote
                | ActionKind::MigrateTo
                | ActionKind::MigrateFrom
                | ActionKind::Monitor
                | ActionKind::Notify
        );
        is_one_call && matches!(runner.step(*id), Step::Dispatched { .. })
    };
    running.iter().all(can_be_taken).then_some(running)
}

/// The resources, with their nodes, whose history says what was true before the running actions began.
pub(super) fn under_way(
    runner: &Runner,
    running: &[ActionId],
    state: &ClusterState,
) -> Vec<(NodeName, String)> {
    let mut found = Vec::new();
    for id in running {
        let action = runner.action(*id);
        let is_change = !matches!(action.kind, ActionKind::Monitor | ActionKind::Notify);
        let Some((node, resource)) = place(action, state).filter(|_| is_change) else {
            continue;
        };
        found.push((node.clone(), resource.to_owned()));
        // The intent of a migration is about the node that it leads to.
        let target =
            meta_of(action, "migrate_target").filter(|_| action.kind == ActionKind::MigrateTo);
        let target = target.and_then(|name| facts::member_named(state, name));
        found.extend(target.map(|node| (node.clone(), resource.to_owned())));
    }
    found
}

fn place<'a>(action: &'a Action, state: &'a ClusterState) -> Option<(&'a NodeName, &'a str)> {
    let node = orders::executor_of(state, action)?;
    Some((node, &action.resource.as_ref()?.id))
}

/// A start that has begun stays in a plan from which it was cut so that others need not wait for it: they must not wait for its end
/// now. What would follow it waits for the next plan. Not where instances are told of each other: there the order of what they
/// hear rests on that wait. Returns those of which something elsewhere comes first.
pub(super) fn keep_starts(
    plan: &mut Plan,
    whole: &Plan,
    runner: &Runner,
    running: &[ActionId],
) -> Vec<ActionId> {
    let mut early = Vec::new();
    for id in running {
        let old = runner.action(*id);
        let has = |plan: &Plan| plan.actions.iter().position(|new| is_same(old, new));
        let is_told =
            |new: &Action| new.kind == ActionKind::Notify && primitive_of(new) == primitive_of(old);
        let is_cut = old.kind == ActionKind::Start && has(plan).is_none();
        if !is_cut || whole.actions.iter().any(is_told) {
            continue;
        }
        let Some(place) = has(whole) else { continue };
        // Where something is to be stopped or started beside it before that, it was begun too early: the plan has to wait for it.
        let id = ActionId(u32::try_from(place).unwrap_or(u32::MAX));
        let is_beside = |id: &ActionId| whole.actions[id.0 as usize].node == old.node;
        let first = before(whole, id);
        if first.iter().any(is_beside) {
            continue;
        }
        if !first.is_empty() {
            early.push(ActionId(
                u32::try_from(plan.actions.len()).unwrap_or(u32::MAX),
            ));
        }
        plan.actions.push(Action {
            inputs: Vec::new(),
            ..whole.actions[place].clone()
        });
    }
    early
}

/// Finds each running action in the plan; `None` if it has to wait for one of them. `kept` are those starts that were begun before
/// something elsewhere that the whole plan has first. `plan_for` makes the plan for another state, or not yet.
pub(super) fn find(
    runner: &Runner,
    running: &[ActionId],
    (plan, kept): (&Plan, &[ActionId]),
    state: &ClusterState,
    mut plan_for: impl FnMut(&ClusterState) -> Option<Plan>,
) -> Option<Vec<Taken>> {
    let mut early = Vec::new();
    let mut taken = Vec::new();
    for id in running {
        let old = runner.action(*id);
        // Nothing rests on a fence device's start but its monitor: whoever wants it once more has it once more, after this one.
        let is_device = old
            .resource
            .as_ref()
            .is_some_and(|of| of.class == "stonith");
        let position = plan.actions.iter().position(|new| is_same(old, new));
        let place = position.map(|place| ActionId(u32::try_from(place).unwrap_or(u32::MAX)));
        let is_free = place.is_some_and(|place| before(plan, place).is_empty());
        if is_device && !is_free {
            continue;
        }
        let place = place?;
        let before = before(plan, place);
        // Its own instances would have to hear something first; what others are told is a matter of their order. And what the plan does with
        // the resource itself before that would come after it.
        let concerns_it = |id: &ActionId| {
            let new = &plan.actions[id.0 as usize];
            let is_told = new.kind == ActionKind::Notify && primitive_of(new) == primitive_of(old);
            is_told || new.resource == old.resource && new.node == old.node
        };
        if before.iter().any(concerns_it) {
            return None;
        }
        if !before.is_empty() || kept.contains(&place) {
            early.push(old);
        }
        taken.push(Taken {
            name: runner.name(*id),
            step: runner.step(*id),
            place,
            is_inherited: false,
        });
    }
    if !early.is_empty() {
        let mut later = Cow::Borrowed(state);
        let mut places = Vec::new();
        for action in early {
            let (runs, stopped) = ends(action, state)?;
            let stopped = stopped.map(|node| (node, "stop"));
            for (node, operation) in [(runs, "start")].into_iter().chain(stopped) {
                succeeded(&mut later, action, node, operation);
                places.push((node.0.as_str(), &action.resource));
            }
        }
        let later = plan_for(&later)?;
        let is_disturbed = |new: &Action| {
            let is_it = |(node, resource): &(&str, &_)| {
                new.node.as_deref() == Some(*node) && new.resource == **resource
            };
            new.kind != ActionKind::Monitor && places.iter().any(is_it)
        };
        if later.actions.iter().any(is_disturbed) {
            return None;
        }
    }
    Some(taken)
}

/// Where the resource runs and where it does not when the action has ended well, and with it what belongs to it; `None` where that does
/// not make the resource run.
fn ends<'a>(
    action: &'a Action,
    state: &'a ClusterState,
) -> Option<(&'a NodeName, Option<&'a NodeName>)> {
    let (own, _) = place(action, state)?;
    let other = |end| facts::member_named(state, meta_of(action, end)?);
    match action.kind {
        ActionKind::Start => Some((own, None)),
        ActionKind::MigrateTo => Some((other("migrate_target")?, Some(own))),
        ActionKind::MigrateFrom => Some((own, other("migrate_source"))),
        _ => None,
    }
}

/// Writes into the state that a start or stop of the action's resource went well.
fn succeeded(state: &mut Cow<'_, ClusterState>, action: &Action, node: &NodeName, operation: &str) {
    let status = state.to_mut().nodes.get_mut(node);
    let (Some(status), Some(resource)) = (status, action.resource.clone()) else {
        return;
    };
    if let Some(record) = status.resources.get_mut(&resource.id) {
        // Earlier migrations say nothing of where it is now.
        record
            .operations
            .retain(|_, known| !known.operation.starts_with("migrate_"));
    }
    let report = Report {
        number: 0,
        action: String::new(),
        key: format!("{}_{operation}_0", resource.id),
        resource: resource.id,
        class: resource.class,
        provider: resource.provider,
        agent: resource.agent,
        operation: operation.to_owned(),
        interval_ms: 0,
        // Done as was expected; without that it would count as failed.
        transition_key: "0:0:0:taken".to_owned(),
        expected_rc: 0,
        result: crate::manager::executor::exited(0),
        wall_ms: 0,
        failure: FailureWeight::None,
        migration: Vec::new(),
        session: Session(0),
    };
    record_history(status, &report);
}

/// Whether the plan has something to begin at once beside what it takes over. If not, the void transition may as well end
/// first: agents tell much while they start, and each word would make another transition.
pub(super) fn is_worth_it(plan: &Plan, taken: &[Taken], world: &World<'_>) -> bool {
    let components = super::related::Related::new(world.state).components();
    let mut trial = Runner::with_components(0, Term(0), plan.clone(), String::new(), &components);
    for one in taken {
        trial.set(one.place, one.step);
    }
    loop {
        let ready = trial.ready(world.now.mono);
        let is_point = |id: &ActionId| trial.action(*id).kind == ActionKind::Pseudo;
        if ready.is_empty() || !ready.iter().all(is_point) {
            return !ready.is_empty();
        }
        for id in ready {
            trial.set(id, Step::Done);
        }
    }
}

/// Makes them the new transition's own.
pub(super) fn hand_over(taken: Vec<Taken>, runner: &mut Runner) {
    for one in taken {
        runner.take_over(one.place, one.name, one.step);
        if one.is_inherited && matches!(one.step, Step::Dispatched { .. }) {
            runner.replan_after(one.place);
        }
    }
}

fn is_same(old: &Action, new: &Action) -> bool {
    let way = |action| ["migrate_source", "migrate_target"].map(|end| meta_of(action, end));
    old.kind == new.kind
        && old.key == new.key
        && old.node == new.node
        && old.router == new.router
        && old.resource == new.resource
        && old.parameters == new.parameters
        && old.expected_rc == new.expected_rc
        && way(old) == way(new)
}

/// What would have to be done before it; ordering points are nothing to do.
fn before(plan: &Plan, id: ActionId) -> Vec<ActionId> {
    let mut found = Vec::new();
    let mut seen = vec![false; plan.actions.len()];
    let mut work = vec![id];
    while let Some(id) = work.pop() {
        for input in &plan.actions[id.0 as usize].inputs {
            if std::mem::replace(&mut seen[input.0 as usize], true) {
                continue;
            }
            work.push(*input);
            if plan.actions[input.0 as usize].kind != ActionKind::Pseudo {
                found.push(*input);
            }
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use super::super::promotion::tests::{action, of};
    use super::*;

    fn plan(actions: Vec<Action>) -> Plan {
        Plan {
            actions,
            ..Plan::default()
        }
    }

    #[test]
    fn a_failed_takeover_is_repeated_without_a_pause_when_actions_have_ended() {
        let attempt = |at_ms, applied, running| Attempt {
            at: Millis(at_ms),
            applied: LogIndex(applied),
            running,
        };
        assert!(attempt(0, 1, 3).is_outdated_by(attempt(20, 2, 2)));
        assert!(!attempt(0, 1, 3).is_outdated_by(attempt(20, 2, 3)));
        assert!(!attempt(0, 1, 100).is_outdated_by(attempt(20, 2, 99)));
        assert!(attempt(0, 1, 100).is_outdated_by(attempt(300, 2, 99)));
        assert!(!attempt(0, 1, 3).is_outdated_by(attempt(300, 1, 3)));
    }

    /// A transition that has begun its first action.
    fn begun(first: Action) -> (Runner, [ActionId; 1]) {
        let mut runner = Runner::new(1, Term(1), plan(vec![first]), String::new());
        let id = ActionId(0);
        let sent = Millis(0);
        runner.set(
            id,
            Step::Dispatched {
                sent,
                overdue: sent,
            },
        );
        (runner, [id])
    }

    /// Seed 1798123426480: the database was starting, and the address under it was stopped.
    #[test]
    fn what_was_begun_too_early_is_not_kept_beside_what_comes_before_it() {
        let start = of("db", action(ActionKind::Start, "n1", &[]));
        let (runner, running) = begun(start.clone());
        let own = |inputs: &[u32]| of("db", action(ActionKind::Start, "n1", inputs));
        let address = |kind, inputs: &[u32]| of("address", action(kind, "n1", inputs));
        let other = || of("db", action(ActionKind::Stop, "n3", &[]));
        for (whole, is_kept) in [
            (plan(vec![own(&[])]), true),
            (plan(vec![other(), own(&[0])]), true),
            (plan(vec![address(ActionKind::Stop, &[]), own(&[0])]), false),
        ] {
            let mut cut = plan(Vec::new());
            let early = keep_starts(&mut cut, &whole, &runner, &running);
            assert_eq!(early.is_empty(), !is_kept || whole.actions.len() == 1);
            assert_eq!(!cut.actions.is_empty(), is_kept);
        }
    }

    /// Seed 10146: its start had waited behind a monitor, and that failed. The plan stops it first, and would have done that afterwards.
    #[test]
    fn a_start_is_awaited_where_the_plan_stops_the_resource_before_it() {
        let start = |inputs: &[u32]| action(ActionKind::Start, "n1", inputs);
        let (runner, running) = begun(start(&[]));
        let state = ClusterState::default();
        let recovers = plan(vec![action(ActionKind::Stop, "n1", &[]), start(&[0])]);
        let taken = find(&runner, &running, (&recovers, &[]), &state, |_| {
            Some(Plan::default())
        });
        assert!(taken.is_none());
        let taken = find(
            &runner,
            &running,
            (&plan(vec![start(&[])]), &[]),
            &state,
            |_| None,
        );
        assert!(taken.is_some());
    }
}
