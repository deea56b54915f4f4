//! Recurring operations: which must begin, and which must end.

use super::{Cause, Chore, Course, Inputs, NodeCourse, Phase, Recurring, Task};
use crate::definition::Drift;
use crate::observe::{self, Pending};
use crate::resolve::{NoQuorum, NodeId, Operation, Requires, Role, Spec, UnitId};

/// Adds the monitors that a unit needs in its next state, and cancels those that do not fit it.
pub(super) fn adjust(
    inputs: Inputs<'_>,
    unit: UnitId,
    course: &Course,
    nodes: &[NodeCourse],
    chores: &mut Vec<Chore>,
) {
    let Inputs {
        catalog, observed, ..
    } = inputs;
    let (entry, state) = (catalog.unit(unit), observed.unit(unit));
    if entry.spec.agent.is_missing() {
        return;
    }
    let is_paused = |node| state.maintenance || observed.node(node).maintenance;
    let records = observed.records(unit).iter().filter(|it| it.unit == unit);
    for record in records.filter(|it| nodes[it.node.index()].reachable) {
        // Leaving the cluster ends every recurring operation.
        let is_tidied = !nodes[record.node.index()].shutdown && !entry.is_orphan;
        let node = record.node;
        // What was recorded before a start or promotion that is still in progress may no longer run. Its result is awaited.
        if matches!(state.pending, Some((at, Pending::Start | Pending::Promote)) if at == node) {
            continue;
        }
        for running in record.recurring.iter().map(|it| &it.result) {
            let configured = entry
                .spec
                .configured(&running.operation, running.interval_ms);
            let cause = match configured {
                // Maintenance pauses the monitors of what is active.
                _ if is_paused(node) => {
                    (is_tidied && course.is_on(node)).then_some(Cause::Unmanaged)
                }
                None => (is_tidied && catalog.cluster.cancel_orphan_operations)
                    .then_some(Cause::Removed),
                Some(operation) => (is_unique(&entry.spec, operation)
                    && is_misplaced(operation, course, node))
                .then_some(Cause::Configured),
            };
            let task = Task::Cancel(Recurring {
                name: running.operation.clone(),
                interval_ms: running.interval_ms,
            });
            chores.extend(cause.map(|_| Chore {
                unit,
                node,
                task,
                cause,
            }));
        }
    }
    // Without quorum, nothing is begun for an unmanaged unit that would otherwise have to stop.
    let is_tolerated = observed.has_quorum
        || entry.spec.requires < Requires::Quorum
        || matches!(
            catalog.cluster.no_quorum,
            NoQuorum::Ignore | NoQuorum::Freeze
        );
    let is_left_alone = state.maintenance || state.blocked || state.frozen;
    if is_left_alone || !course.managed && !is_tolerated {
        return;
    }
    let mut begin = |operation: &Operation, node, role| {
        let running = running(inputs, unit, node, operation);
        let cause = match running {
            None => Some(Cause::Configured),
            Some(it) if it.must_renew => Some(Cause::Unfinished),
            Some(it) => (inputs.drift(unit, node, &it.result) != Drift::Same)
                .then_some(Cause::ParametersChanged),
        };
        let recurring = Recurring {
            name: operation.name.clone(),
            interval_ms: operation.interval_ms,
        };
        let task = Task::Monitor(recurring, role);
        chores.push(Chore {
            unit,
            node,
            task,
            cause,
        });
    };
    for operation in recurring(&entry.spec) {
        if let Some((node, role)) = course.to.filter(|it| suits(operation, it.1)) {
            if !is_paused(node) {
                begin(operation, node, role);
            }
        } else if operation.role == Some(Role::Stopped) && entry.instance.is_none() {
            let others = catalog.node_ids().filter(|it| Some(*it) != course.target());
            for node in others.filter(|it| nodes[it.index()].reachable && !is_paused(*it)) {
                // An unmanaged resource will not stop there.
                if course.managed || !course.is_on(node) {
                    begin(operation, node, Role::Stopped);
                }
            }
        }
    }
}

/// The enabled operations that recur.
fn recurring(spec: &Spec) -> impl Iterator<Item = &Operation> {
    const ONE_TIME: [&str; 7] = [
        "start",
        "stop",
        "promote",
        "demote",
        "reload-agent",
        "migrate_to",
        "migrate_from",
    ];
    let operations = spec
        .operations
        .iter()
        .filter(|it| it.enabled && it.interval_ms > 0);
    operations.filter(|it| !ONE_TIME.contains(&it.name.as_str()) && is_unique(spec, it))
}

/// Name and interval identify an operation. The results of two that share them could not be told apart, so neither is used.
fn is_unique(spec: &Spec, operation: &Operation) -> bool {
    let same = spec.operations.iter().filter(|it| {
        it.enabled && it.interval_ms == operation.interval_ms && it.name == operation.name
    });
    same.count() == 1
}

/// An operation without a role is for every active role except promoted.
fn suits(operation: &Operation, role: Role) -> bool {
    operation
        .role
        .map_or(role != Role::Promoted, |it| it == role)
}

/// Whether a running operation is for a role that the unit leaves on a node. A stop ends monitors by itself.
fn is_misplaced(operation: &Operation, course: &Course, node: NodeId) -> bool {
    let there = course.to.filter(|it| it.0 == node);
    let is_due = |phase| course.due[phase as usize].is_some();
    let is_left =
        operation.role == Some(Role::Stopped) || is_due(Phase::Demote) || is_due(Phase::Promote);
    is_left && there.is_some_and(|it| !suits(operation, it.1))
}

fn running<'a>(
    inputs: Inputs<'a>,
    unit: UnitId,
    node: NodeId,
    operation: &Operation,
) -> Option<&'a observe::Recurring> {
    let mut all = inputs.observed.record(unit, node)?.recurring.iter();
    all.find(|it| {
        it.result.interval_ms == operation.interval_ms && it.result.operation == operation.name
    })
}
