//! Clears failures, histories and locks that no longer mean anything, and recognizes renamed resources.

use super::{Cause, Chore, Course, Inputs, NodeCourse, Phase, Rename, Task};
use crate::definition::Drift;
use crate::observe::Lapse;
use crate::resolve::{NodeId, UnitId};

pub(super) fn add(
    inputs: Inputs<'_>,
    courses: &[Course],
    nodes: &[NodeCourse],
    chores: &mut Vec<Chore>,
) {
    let Inputs {
        catalog, observed, ..
    } = inputs;
    let mut add = |unit, node, task, cause| {
        let cause = Some(cause);
        chores.push(Chore {
            unit,
            node,
            task,
            cause,
        });
    };
    for (unit, node, lapse) in observed.to_clear.iter().copied() {
        let cause = match lapse {
            Lapse::Expired => Cause::Expired,
            Lapse::ParametersChanged => Cause::ParametersChanged,
        };
        add(unit, node, Task::ClearFailures, cause);
    }
    for (unit, node) in observed.to_unlock.iter().copied() {
        add(unit, node, Task::DropLock, Cause::Expired);
    }
    // The history of a node that shuts down is dropped as a whole.
    let stays = |node: NodeId| nodes[node.index()].reachable && !nodes[node.index()].shutdown;
    for (unit, course) in catalog.unit_ids().zip(courses) {
        let entry = catalog.unit(unit);
        let is_removed = entry.is_orphan && entry.instance.is_none();
        let records = observed.records(unit).iter().filter(|it| it.unit == unit);
        for record in records.filter(|it| stays(it.node)) {
            let is_cleared = || {
                observed
                    .to_clear
                    .iter()
                    .any(|it| (it.0, it.1) == (unit, record.node))
            };
            // New parameters may be the fix for what failed.
            let is_outdated = || {
                course.managed
                    && record
                        .activations
                        .iter()
                        .any(|it| inputs.drift(unit, record.node, it) != Drift::Same)
            };
            if record.fail_count > 0
                && observed.has_history(unit, record.node)
                && !is_cleared()
                && (is_removed && course.managed || is_outdated())
            {
                let cause = if is_removed {
                    Cause::Removed
                } else {
                    Cause::ParametersChanged
                };
                add(unit, record.node, Task::ClearFailures, cause);
            }
            if !is_removed && record.agent != entry.spec.agent && course.managed {
                add(unit, record.node, Task::Forget, Cause::AgentChanged);
            }
        }
        if !course.managed {
            continue;
        }
        for node in observed.unit(unit).left_behind.iter().copied() {
            if nodes[node.index()].reachable {
                add(unit, node, Task::Change(Phase::Stop), Cause::Unfinished);
            }
        }
        if is_removed && !course.failed {
            for node in catalog
                .node_ids()
                .filter(|it| stays(*it) && !observed.node(*it).standby)
            {
                if observed.has_history(unit, node) {
                    add(unit, node, Task::Forget, Cause::Removed);
                }
            }
        }
    }
}

/// `remove-after-stop`: a history is deleted if the unit stops on that node. One that holds a failure is kept.
pub(super) fn forget_stopped(
    inputs: Inputs<'_>,
    courses: &[Course],
    nodes: &[NodeCourse],
    chores: &mut Vec<Chore>,
) {
    let Inputs {
        catalog, observed, ..
    } = inputs;
    if !catalog.cluster.remove_after_stop {
        return;
    }
    for (unit, course) in catalog.unit_ids().zip(courses) {
        let entry = catalog.unit(unit);
        // The histories of removed resources and replaced agents are deleted anyway.
        if course.failed || course.keeps_running || entry.is_orphan && entry.instance.is_none() {
            continue;
        }
        for (node, _) in course.from.iter().copied() {
            let is_current = observed
                .record(unit, node)
                .is_some_and(|it| it.agent == entry.spec.agent);
            let is_left = course.migration.is_none_or(|it| it.source == node);
            if is_current && is_left && nodes[node.index()].reachable {
                chores.push(Chore {
                    unit,
                    node,
                    task: Task::Forget,
                    cause: None,
                });
            }
        }
    }
}

/// Pairs each removed resource that is still active with the stopped ones that have its agent.
pub(super) fn renames(inputs: Inputs<'_>, courses: &[Course]) -> Vec<Rename> {
    let Inputs {
        catalog, observed, ..
    } = inputs;
    let is_removed =
        |it: &UnitId| catalog.unit(*it).is_orphan && catalog.unit(*it).instance.is_none();
    let is_leaving = |it: &Course| it.has(Phase::Stop) && (it.managed || it.stuck);
    let old = catalog.unit_ids().filter(is_removed);
    let old: Vec<_> = old.filter(|it| is_leaving(&courses[it.index()])).collect();
    let mut renames = Vec::new();
    for (new, course) in catalog.unit_ids().zip(courses) {
        if course.has(Phase::Stop) || !course.has(Phase::Start) {
            continue;
        }
        let agent = &catalog.unit(new).spec.agent;
        for old in old
            .iter()
            .copied()
            .filter(|it| catalog.unit(*it).spec.agent == *agent)
        {
            let is_identical = observed.records(old).iter().any(|record| {
                let mut results = record
                    .activations
                    .iter()
                    .chain(&record.failures)
                    .filter(|it| it.digest.is_some());
                results.any(|it| inputs.drift(new, record.node, it) == Drift::Same)
            });
            renames.push(Rename {
                old,
                new,
                is_identical,
            });
        }
    }
    renames
}
