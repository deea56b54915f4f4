//! The path of a unit through stopped, started and promoted.

use super::{Cause, Course, Fencing, Inputs, Migration, NodeCourse, Phase};
use crate::definition::Drift;
use crate::observe::{Pending, Recovery, UnitState};
use crate::resolve::{MultipleActive, NoQuorum, NodeId, Requires, Role, UnitId};

/// What a unit must go through, whatever happens to the nodes.
pub(super) fn of(inputs: Inputs<'_>, unit: UnitId) -> Course {
    let (state, target) = (inputs.observed.unit(unit), inputs.desired.unit(unit));
    let mut course = Course {
        from: state.active.clone(),
        to: target.node.map(|node| (node, target.role)),
        managed: state.managed,
        failed: state.failed,
        doubtful: state.failed || state.active.len() > 1,
        stuck: state.blocked || state.frozen,
        start_pending: matches!(state.pending, Some((_, Pending::Start))),
        ..Course::default()
    };
    if !state.managed {
        course.to = state.active.first().copied();
        course.blocked = [Some(Cause::Unmanaged); 4];
        return course;
    }
    // A copy that does not require fencing is left to it, and the one on a sound node runs on.
    let is_fenced = |it: &(NodeId, Role)| inputs.observed.node(it.0).is_fenced;
    if !state.is_multiple && state.migration.is_none() && !state.active.iter().all(is_fenced) {
        course.from.retain(|it| !is_fenced(it));
    }
    if !inputs.observed.has_quorum {
        apply_quorum_policy(inputs, unit, &mut course);
    }
    match state.recovery {
        Recovery::None => {}
        Recovery::Demote => {
            course.require(Phase::Demote, Cause::Failure);
            course.require(Phase::Promote, Cause::Failure);
        }
        Recovery::RestartFor(content) => course.restart(Cause::ContentFailed(content)),
        Recovery::Restart if state.is_multiple => {}
        Recovery::Restart => course.restart(Cause::Failure),
    }
    if state.is_multiple {
        let policy = inputs.catalog.unit(unit).spec.multiple_active;
        let expected = course.target().filter(|node| course.is_on(*node));
        let record = expected.and_then(|node| inputs.observed.record(unit, node));
        course.keeps_running = policy == MultipleActive::StopUnexpected
            && record.is_some_and(|it| it.failures.iter().all(|it| it.rc == 0));
        if !course.keeps_running {
            course.restart(Cause::MultiplyActive);
        }
    }

    apply_definition(inputs, unit, &mut course);
    apply_placement(inputs, unit, state, &mut course);
    course
}

/// `no-quorum-policy`, for a unit that requires quorum.
fn apply_quorum_policy(inputs: Inputs<'_>, unit: UnitId, course: &mut Course) {
    if inputs.catalog.unit(unit).spec.requires < Requires::Quorum {
        return;
    }
    let is_here = |it: &(NodeId, Role)| inputs.observed.node(it.0).is_reachable();
    let is_active = !course.from.is_empty() && course.from.iter().all(is_here);
    let highest = match inputs.catalog.cluster.no_quorum {
        NoQuorum::Ignore => return,
        // What runs in this partition is managed as usual, but nothing gains a role.
        NoQuorum::Freeze if is_active => inputs.observed.unit(unit).role,
        NoQuorum::Demote if is_active && inputs.catalog.is_promotable(unit) => Role::Unpromoted,
        NoQuorum::Freeze => return course.block(Phase::Start, Cause::NoQuorum),
        _ => {
            course.block(Phase::Start, Cause::NoQuorum);
            return course.restart(Cause::NoQuorum);
        }
    };
    if let Some((_, role)) = course.to.as_mut().filter(|it| it.1 > highest) {
        *role = Role::Unpromoted;
        course.require(Phase::Demote, Cause::NoQuorum);
    }
}

/// A unit that runs with an outdated definition is restarted or reloaded.
fn apply_definition(inputs: Inputs<'_>, unit: UnitId, course: &mut Course) {
    let entry = inputs.catalog.unit(unit);
    for (node, _) in inputs.observed.unit(unit).active.iter().copied() {
        let record = inputs.observed.record(unit, node);
        let is_current = !entry.is_orphan && inputs.observed.node(node).is_reachable();
        let Some(record) = record.filter(|_| is_current) else {
            continue;
        };
        let drifts = record.activations.iter();
        let drift = drifts.map(|it| inputs.drift(unit, node, it)).max();
        if record.agent != entry.spec.agent {
            course.restart(Cause::AgentChanged);
        } else if drift == Some(Drift::Restart) {
            course.restart(Cause::ParametersChanged);
        } else if record.restart_for.is_some() {
            course.restart(Cause::Requested);
        } else if drift == Some(Drift::Reload) && course.start_pending {
            course.restart(Cause::ParametersChanged);
        } else if drift == Some(Drift::Reload) {
            course.reload = true;
        }
    }
}

fn apply_placement(inputs: Inputs<'_>, unit: UnitId, state: &UnitState, course: &mut Course) {
    let entry = inputs.catalog.unit(unit);
    let is_sound = !course.start_pending
        && !state.failed
        && state.left_behind.is_empty()
        && !course.reload
        && course.due == [None; 4];
    let may_migrate = entry.spec.allow_migrate && is_sound && state.role == Role::Started;
    let is_reachable = |node| inputs.observed.node(node).is_reachable();
    match (course.from.as_slice(), course.target()) {
        _ if course.keeps_running => return,
        (&[(source, _)], Some(target)) if source == target => {
            if !course.has(Phase::Promote) {
                course.require(Phase::Demote, Cause::Placement);
            } else if !course.has(Phase::Demote) {
                course.require(Phase::Promote, Cause::Placement);
            }
            return;
        }
        (&[(source, _)], Some(_)) if may_migrate && is_reachable(source) => {
            let is_resumed = false;
            course.migration = Some(Migration { source, is_resumed });
        }
        // An interrupted migration continues only if it still leads to the right node.
        (_, Some(target)) if may_migrate && state.active.iter().all(|it| is_reachable(it.0)) => {
            let begun = state.migration.filter(|it| it.1 == target);
            let is_resumed = true;
            course.migration = begun.map(|(source, _)| Migration { source, is_resumed });
        }
        _ => {}
    }
    course.restart(match state.migration {
        _ if entry.is_orphan => Cause::Removed,
        Some(_) => Cause::Unfinished,
        None => Cause::Placement,
    });
}

/// Adds what follows from the state of the nodes: fencing stops what is active, and an unclean node that cannot be fenced
/// blocks it.
pub(super) fn restrict(inputs: Inputs<'_>, nodes: &[NodeCourse], courses: &mut [Course]) {
    let Inputs {
        catalog, observed, ..
    } = inputs;
    let is_unresolved = |node: &NodeId| {
        observed.node(*node).unclean.is_some() && nodes[node.index()].fence.is_none()
    };
    let members = catalog
        .node_ids()
        .filter(|it| !catalog.node(*it).kind.is_remote());
    let unresolved =
        Vec::from_iter(members.filter(|it| catalog.cluster.fencing && is_unresolved(it)));
    let fenced = Vec::from_iter(
        catalog
            .node_ids()
            .filter(|it| nodes[it.index()].fence.is_some()),
    );
    for node in nodes {
        if let Some((Fencing::Container(container), cause)) = node.fence {
            courses[container.index()].migration = None;
            courses[container.index()].restart(cause);
        }
    }
    for (unit, course) in catalog.unit_ids().zip(courses) {
        for (node, _) in course.from.clone() {
            if nodes[node.index()].fence.is_some() {
                // Fencing stops an unmanaged unit as well.
                if !course.managed && !course.stuck {
                    course.to = None;
                }
                course.migration = None;
                course.restart(Cause::Unclean(node));
            } else if is_unresolved(&node) {
                course.block(Phase::Demote, Cause::Unclean(node));
                course.block(Phase::Stop, Cause::Unclean(node));
            } else if !nodes[node.index()].reachable && catalog.node(node).connection.is_none() {
                course.block(Phase::Demote, Cause::Unreachable(node));
                course.block(Phase::Stop, Cause::Unreachable(node));
            }
        }
        let spec = &catalog.unit(unit).spec;
        if spec.requires == Requires::Lease {
            course.uncovered_on.extend(
                fenced
                    .iter()
                    .filter(|it| observed.node(**it).holds_back(spec)),
            );
        }
        if let Some(&node) = unresolved
            .iter()
            .find(|it| observed.node(**it).holds_back(spec))
        {
            if spec.requires == Requires::Lease && course.is_handed_over() {
                course.block(Phase::Stop, Cause::Unclean(node));
            }
            course.block(Phase::Start, Cause::Unclean(node));
            course.block(Phase::Promote, Cause::Unclean(node));
        }
        if let Some(node) = course.target().filter(is_unresolved) {
            course.block(Phase::Start, Cause::Unclean(node));
        }
    }
}
