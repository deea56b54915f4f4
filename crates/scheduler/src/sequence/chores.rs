//! Adds probes, monitors, reloads and housekeeping to the graph.

use super::graph::{Firmness, Vertex};
use super::layout::Layout;
use super::links::Link;
use super::probes::{self, Probes};
use super::{Cause, Claim, Inputs, Phase, Relation, Task, Work};
use crate::diff::Chore;
use crate::resolve::{Part, Role, UnitId};

/// Adds the chores that can run, and returns the monitors among them.
pub(super) fn add(layout: &mut Layout<'_>, links: &[Link]) -> Vec<(UnitId, Vertex)> {
    let Inputs { catalog, steps, .. } = layout.inputs;
    let mut probes = Probes::new(catalog);
    let mut reloads = vec![None; catalog.units.len()];
    for (unit, course) in catalog.unit_ids().zip(&steps.courses) {
        if let Some(node) = course.target().filter(|_| reloads_in_place(layout, unit)) {
            let work = Work::Task(unit, node, Task::Reload);
            reloads[unit.index()] = Some(layout.graph.add(work, Cause::ParametersChanged));
        }
    }
    let mut monitors = Vec::new();
    for chore in &steps.chores {
        let Some(cause) = cause(layout, chore) else {
            continue;
        };
        let work = Work::Task(chore.unit, chore.node, chore.task.clone());
        let vertex = layout.graph.add(work, cause);
        order(layout, chore, vertex);
        match chore.task {
            Task::Probe(_) => probes.add(layout, chore, vertex),
            Task::Monitor(_, role) => {
                let probe = probes.find(chore.unit, chore.node);
                for earlier in probe.into_iter().chain(reloads[chore.unit.index()]) {
                    layout.graph.edge(earlier, vertex, Relation::Lifecycle);
                }
                monitors.extend((role != Role::Stopped).then_some((chore.unit, vertex)));
            }
            _ => {}
        }
    }
    // A probe that finds another copy turns a reload into a restart.
    for (unit, reload) in catalog.units.iter().zip(&reloads) {
        if let Some((probed, reload)) = layout.probed[unit.scope.index()].zip(*reload) {
            (layout.graph).edge_as(Firmness::Precaution, probed, reload, Relation::Probe);
        }
    }
    probes.precede_starts(layout);
    probes::precede_stops(layout, links);
    for link in links
        .iter()
        .filter(|it| it.first.1.rises() && it.then.1 == Phase::Start)
    {
        let Some(first) = layout.span(link.first) else {
            continue;
        };
        for reload in catalog
            .scope(link.then.0)
            .units
            .iter()
            .filter_map(|it| reloads[it.index()])
        {
            (layout.graph).edge_as(Firmness::Precaution, first.end, reload, link.relation);
        }
    }
    monitors
}

pub(super) fn reloads_in_place(layout: &Layout<'_>, unit: UnitId) -> bool {
    layout.inputs.steps.course(unit).reload && !layout.facts.holds(unit, Phase::Stop, Claim::Due)
}

/// Why a chore is done. `None` if it is not needed, or cannot run.
fn cause(layout: &Layout<'_>, chore: &Chore) -> Option<Cause> {
    let Inputs { catalog, steps, .. } = layout.inputs;
    let (facts, unit) = (layout.facts, chore.unit);
    let connection = catalog.node(chore.node).connection;
    let is_reconnected = connection.is_some_and(|it| facts.runs(it, Phase::Start));
    let is_reachable = steps.node(chore.node).reachable || is_reconnected;
    let is_held = |phase| facts.holds(unit, phase, Claim::Due) && !facts.runs(unit, phase);
    let can_run = match &chore.task {
        Task::ClearFailures | Task::DropLock => return chore.cause,
        // A bundle's connection can be probed only while its container is active.
        Task::Probe(_) if catalog.unit(unit).part == Some(Part::Connection) => {
            let container = catalog.unit(unit).container;
            container
                .is_some_and(|it| steps.course(it).has(Phase::Stop) || facts.runs(it, Phase::Start))
        }
        Task::Monitor(_, Role::Stopped) => {
            !(is_held(Phase::Stop) && steps.course(unit).is_on(chore.node))
        }
        Task::Monitor(..) => !Phase::ALL.into_iter().any(is_held),
        Task::Forget => !is_held(Phase::Stop),
        // The monitor of the present role is still needed if the role does not change.
        Task::Cancel(_) if chore.cause == Some(Cause::Configured) => {
            facts.runs(unit, Phase::Demote)
                || ![Phase::Start, Phase::Promote, Phase::Demote]
                    .into_iter()
                    .any(is_held)
        }
        _ => true,
    };
    if !can_run || !is_reachable {
        return None;
    }
    let is_interrupted = match chore.task {
        Task::Forget => facts.runs(unit, Phase::Stop),
        Task::Monitor(_, Role::Stopped) => steps.course(unit).is_on(chore.node),
        _ => {
            facts.runs(unit, Phase::Start)
                || facts.runs(unit, Phase::Promote) != facts.runs(unit, Phase::Demote)
                || reloads_in_place(layout, unit)
                || is_reconnected && connection.is_some_and(|it| facts.migration(it).is_none())
        }
    };
    chore.cause.or(is_interrupted.then_some(Cause::Configured))
}

/// Orders a chore relative to the phases of its unit.
fn order(layout: &mut Layout<'_>, chore: &Chore, vertex: Vertex) {
    use Phase::{Demote, Promote, Start, Stop};
    let course = layout.inputs.steps.course(chore.unit);
    let reconnects = layout
        .inputs
        .catalog
        .unit(chore.unit)
        .spec
        .reconnect_interval_ms
        > 0;
    let (earlier, later): (&[Phase], &[Phase]) = match chore.task {
        Task::Monitor(_, Role::Stopped) if course.is_on(chore.node) => (&[Stop], &[]),
        Task::Monitor(_, Role::Stopped) => (&[], &[]),
        Task::Monitor(..) => (&Phase::ALL, &[]),
        Task::Cancel(_) if chore.cause != Some(Cause::Configured) => (&[Stop], &[]),
        Task::Cancel(_) if course.is_on(chore.node) => (&[], &[Demote, Promote]),
        Task::Cancel(_) | Task::Change(_) => (&[], &[Start]),
        Task::Forget => (&[Stop], &[Start]),
        Task::ClearFailures if chore.cause == Some(Cause::Removed) => (&[], &[Stop]),
        // A connection is tried again only once the failure that made it wait is gone.
        Task::ClearFailures if reconnects && chore.cause == Some(Cause::Expired) => (&[], &[Start]),
        _ => (&[], &[]),
    };
    for phase in earlier.iter().copied() {
        if let Some(span) = layout.span_of(chore.unit, phase) {
            layout.graph.edge(span.end, vertex, Relation::Lifecycle);
        }
    }
    for phase in later.iter().copied() {
        let begin = match phase {
            // A deletion follows the stop, with which a migration ends.
            Start if chore.task != Task::Forget => layout.departure(chore.unit),
            _ => layout.span_of(chore.unit, phase).map(|it| it.begin),
        };
        if let Some(begin) = begin {
            layout.graph.edge(vertex, begin, Relation::Lifecycle);
        }
    }
}

/// The monitors of a clone with notifications begin when its last notification has been sent.
pub(super) fn order_monitors(layout: &mut Layout<'_>, monitors: &[(UnitId, Vertex)]) {
    for (unit, monitor) in monitors.iter().copied() {
        let entry = layout.inputs.catalog.unit(unit);
        let notified = layout.notified[entry.root.index()];
        if let Some(notified) =
            notified.filter(|_| matches!(entry.part, None | Some(Part::Primitive)))
        {
            (layout.graph).edge_as(
                Firmness::Advisory,
                notified,
                monitor,
                Relation::Notification,
            );
        }
    }
}
