//! Summarizes what happens to each unit.

use super::facts::Facts;
use super::{Cause, Change, Claim, Inputs, Phase, Verb};
use crate::resolve::UnitId;

pub(super) fn list(inputs: Inputs<'_>, facts: &Facts<'_>) -> Vec<Change> {
    let mut changes = Vec::new();
    for unit in inputs.catalog.unit_ids() {
        describe(inputs, facts, unit, &mut changes);
    }
    changes
}

fn describe(inputs: Inputs<'_>, facts: &Facts<'_>, unit: UnitId, changes: &mut Vec<Change>) {
    let course = inputs.steps.course(unit);
    let due = Phase::ALL.map(|phase| facts.cause(unit, phase, Claim::Due));
    let [demote, stop, start, promote] = due;
    let obstacle = |phase: Phase| due[phase as usize].and(facts.cause(unit, phase, Claim::Blocked));
    let migration = facts.migration(unit);
    let origin = migration.map(|it| it.source);
    let from = course
        .from
        .iter()
        .find(|it| Some(it.0) == origin)
        .or(course.from.first())
        .copied();
    let change = |verb, cause, blocked| Change {
        unit,
        verb,
        from,
        to: course.to,
        cause,
        blocked,
    };
    if let Some(cause) = stop.filter(|_| !facts.runs(unit, Phase::Start)) {
        let blocked = obstacle(Phase::Stop);
        let cause = obstacle(Phase::Start)
            .filter(|_| blocked.is_none())
            .unwrap_or(cause);
        changes.extend(course.from.iter().map(|it| Change {
            from: Some(*it),
            to: None,
            ..change(Verb::Stop, cause, blocked)
        }));
        return;
    }
    let is_moved = from.map(|it| it.0) != course.target();
    let is_promoted = course.has(Phase::Demote);
    let (verb, cause, blocked) = match (stop, start, promote, demote) {
        (Some(cause), ..) if migration.is_some() => (Verb::Migrate, cause, None),
        (Some(cause), ..) if course.failed => (Verb::Recover, cause, None),
        (Some(cause), ..) if is_moved => (
            Verb::Move,
            facts
                .cause(unit, Phase::Start, Claim::Cold)
                .unwrap_or(cause),
            None,
        ),
        (Some(cause), ..) => (Verb::Restart, cause, None),
        (_, _, Some(cause), _) if !is_promoted => (Verb::Promote, cause, obstacle(Phase::Promote)),
        (_, Some(cause), ..) if from.is_none() => (Verb::Start, cause, obstacle(Phase::Start)),
        (_, _, Some(cause), Some(_)) if facts.runs(unit, Phase::Promote) => {
            (Verb::Repromote, cause, None)
        }
        (_, _, _, Some(cause)) => (Verb::Demote, cause, obstacle(Phase::Demote)),
        _ if course.reload => (Verb::Reload, Cause::ParametersChanged, None),
        _ => return,
    };
    // An instance without a partner has no business on that node, so nothing is missing.
    let interleaves = inputs
        .catalog
        .copies_of(unit)
        .is_some_and(|it| it.interleave);
    if !(interleaves
        && verb == Verb::Start
        && matches!(blocked.map(|it| facts.origin(it)), Some(Cause::Unpaired(_))))
    {
        changes.push(change(verb, cause, blocked));
    }
}
