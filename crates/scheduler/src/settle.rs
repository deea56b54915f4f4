//! Looks ahead, so that the plan after this one is empty.
//!
//! Placement depends on where things run: stickiness, the order of choosing and ties all do. Carrying out a plan can therefore change
//! the best placement. The scheduler goes straight to the placement at which that ends. If the placements form a circle, it goes
//! to the first one in the circle and stays there.

mod numbering;

use std::cell::LazyCell;

use crate::Options;
use crate::diff::{Phase, Task, diff};
use crate::observe::{Observed, Recovery, UnitState};
use crate::place::{Cause, Desired};
use crate::resolve::{Catalog, NodeId, Role, ScopeId};
use crate::sequence::{Schedule, Work, sequence};

/// Placements that are tried before the first one is taken after all.
const ROUNDS_MAX: usize = 24;

/// [`crate::place::place`], with or without sheets.
pub(crate) type Place = fn(&Catalog, &Observed) -> Desired;

/// Where each unit is active, and in which role.
pub(crate) type Layout = Vec<Option<(NodeId, Role)>>;

/// A placement, the steps towards it, and what they achieve.
struct Round {
    desired: Desired,
    schedule: Schedule,
    outcome: Layout,
}

/// Places all units and schedules the steps. `observed` is borrowed to try out states, and is the same afterwards.
pub(crate) fn settle(
    catalog: &Catalog,
    observed: &mut Observed,
    options: &Options,
    place: Place,
) -> (Desired, Schedule) {
    // Placement does not consider orders, so it learns only from a schedule that an instance will stay unpromoted.
    loop {
        let (desired, schedule) = look_ahead(catalog, observed, options, place);
        let known = observed.blocked_promotions.len();
        let found = blocked_promotions(catalog, observed, &desired, &schedule);
        observed.blocked_promotions.extend(found);
        if observed.blocked_promotions.len() == known {
            observed.blocked_promotions.clear();
            return (desired, schedule);
        }
    }
}

/// The instances that should be promoted and will not be, of the clones whose unpromoted role a mandatory colocation names.
fn blocked_promotions(
    catalog: &Catalog,
    observed: &Observed,
    desired: &Desired,
    schedule: &Schedule,
) -> Vec<(ScopeId, NodeId)> {
    let mandatory = catalog.colocations.iter().filter(|it| it.is_mandatory());
    let sides = mandatory.flat_map(|it| {
        [
            (it.dependent, it.dependent_role),
            (it.primary, it.primary_role),
        ]
    });
    let units = sides
        .filter(|(_, role)| *role == Some(Role::Unpromoted))
        .flat_map(|(scope, _)| &catalog.scope(scope).units)
        .filter(|unit| desired.unit(**unit).role == Role::Promoted);
    let after = LazyCell::new(|| outcome(catalog, present(observed), schedule));
    let blocked = units.filter_map(|unit| {
        let (node, role) = after[unit.index()]?;
        (role == Role::Unpromoted).then_some((catalog.unit(*unit).root, node))
    });
    blocked.collect()
}

fn present(observed: &Observed) -> Layout {
    let units = observed.units.iter();
    units.map(|it| it.active.first().copied()).collect()
}

fn look_ahead(
    catalog: &Catalog,
    observed: &mut Observed,
    options: &Options,
    place: Place,
) -> (Desired, Schedule) {
    let now = present(observed);
    let reach = |observed: &Observed, desired: Desired| {
        let schedule = sequence(
            catalog,
            &diff(catalog, observed, &desired, options),
            options,
        );
        Round {
            outcome: outcome(catalog, now.clone(), &schedule),
            desired,
            schedule,
        }
    };
    let mut rounds = vec![reach(observed, place(catalog, observed))];
    let mut chosen = 0;
    let mut is_sensitive = vec![false; now.len()];
    let mut note = |desired: &Desired| {
        for (at, target) in desired.units.iter().enumerate() {
            let moves = target.node.map(|node| (node, target.role)) != now[at];
            is_sensitive[at] |= moves || desired.is_sensitive[at];
        }
    };
    note(&rounds[0].desired);
    while rounds.len() < ROUNDS_MAX {
        let last = &rounds[rounds.len() - 1];
        if last.outcome == now {
            chosen = rounds.len() - 1;
            break;
        }
        let origins = numbering::renumber(catalog, &observed.positions, &last.outcome);
        let imagined = (origins.iter())
            .map(|it| after(&observed.units[*it], last.outcome[*it]))
            .collect();
        let real = std::mem::replace(&mut observed.units, imagined);
        let mut desired = place(catalog, observed);
        observed.units = real;
        numbering::restore(catalog, &mut desired, origins, &now);
        note(&desired);
        if is_same(&desired, &last.desired) {
            chosen = rounds.len() - 1;
            break;
        }
        let next = reach(observed, keep_reasons(desired, &rounds[0].desired));
        let found = numbering::renumbered(catalog, &observed.positions, &next.outcome);
        let is_repeated =
            |it: &Round| numbering::renumbered(catalog, &observed.positions, &it.outcome) == found;
        if next.outcome != now
            && let Some(earlier) = rounds.iter().position(is_repeated)
        {
            chosen = earlier;
            break;
        }
        rounds.push(next);
    }
    let mut round = rounds.swap_remove(chosen);
    round.desired.is_sensitive = is_sensitive;
    (round.desired, round.schedule)
}

fn is_same(a: &Desired, b: &Desired) -> bool {
    let mut both = a.units.iter().zip(&b.units);
    both.all(|(a, b)| (a.node, a.role) == (b.node, b.role))
}

/// Gives the units that end up where the first placement had them its reasons, which refer to the present state.
fn keep_reasons(mut later: Desired, first: &Desired) -> Desired {
    for (index, (target, original)) in later.units.iter_mut().zip(&first.units).enumerate() {
        if (target.node, target.role) != (original.node, original.role) {
            target.cause = target.cause.or(original.cause).or(Some(Cause::Balance));
            continue;
        }
        *target = *original;
        if let Some(sheets) = first.sheets.get(index) {
            later.sheets[index].clone_from(sheets);
        }
    }
    later
}

/// A layout after all steps have succeeded.
pub(crate) fn outcome(catalog: &Catalog, mut layout: Layout, schedule: &Schedule) -> Layout {
    for step in &schedule.steps {
        let (Work::Task(unit, node, Task::Change(phase)) | Work::Implied(unit, node, phase)) =
            step.work
        else {
            continue;
        };
        let place = &mut layout[unit.index()];
        let is_there = place.is_some_and(|it| it.0 == node);
        *place = match phase {
            Phase::Stop | Phase::Demote if !is_there => continue,
            Phase::Stop => None,
            Phase::Promote => Some((node, Role::Promoted)),
            _ if catalog.is_promotable(unit) => Some((node, Role::Unpromoted)),
            _ => Some((node, Role::Started)),
        };
    }
    layout
}

/// The state of a unit once it has been brought to a place. Its bans remain.
fn after(state: &UnitState, place: Option<(NodeId, Role)>) -> UnitState {
    if !state.managed {
        return state.clone();
    }
    UnitState {
        role: place.map_or(Role::Stopped, |it| it.1),
        active: place.into_iter().collect(),
        failed: false,
        recovery: Recovery::None,
        migration: None,
        ..state.clone()
    }
}
