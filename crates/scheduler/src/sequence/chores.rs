//! Adds probes, monitors, reloads and housekeeping to the graph.

use super::graph::{Firmness, Vertex};
use super::layout::Layout;
use super::links::Link;
use super::{Cause, Claim, Inputs, Phase, Relation, Task, Work};
use crate::diff::Chore;
use crate::resolve::{NodeId, Part, Role, ScopeId, ScopeKind, UnitId};

/// Adds the chores that can run, and returns the monitors among them.
pub(super) fn add(layout: &mut Layout<'_>, links: &[Link]) -> Vec<(UnitId, Vertex)> {
    let Inputs { catalog, steps, .. } = layout.inputs;
    let mut probes = Probes {
        done: vec![None; catalog.scopes.len()],
        by_unit: vec![Vec::new(); catalog.units.len()],
    };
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
                let own = probes.by_unit[chore.unit.index()].iter();
                let own = own.filter(|it| it.0 == chore.node).map(|it| it.1);
                for earlier in own.chain(reloads[chore.unit.index()]) {
                    layout.graph.edge(earlier, vertex, Relation::Lifecycle);
                }
                monitors.extend((role != Role::Stopped).then_some((chore.unit, vertex)));
            }
            _ => {}
        }
    }
    probes.precede_starts(layout);
    probes.precede_stops(layout, links);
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
    let Inputs {
        catalog,
        steps,
        options,
    } = layout.inputs;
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
        Task::Cancel(_) if options.own_rules && chore.cause == Some(Cause::Configured) => {
            !is_held(Phase::Promote) && !is_held(Phase::Demote)
        }
        _ => true,
    };
    if !can_run || !is_reachable {
        return None;
    }
    let is_interrupted = match chore.task {
        Task::Monitor(_, Role::Stopped) => steps.course(unit).is_on(chore.node),
        _ => {
            Phase::ALL.into_iter().any(|it| facts.runs(unit, it))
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
    let (earlier, later): (&[Phase], &[Phase]) = match chore.task {
        Task::Monitor(_, Role::Stopped) if course.is_on(chore.node) => (&[Stop], &[]),
        Task::Monitor(_, Role::Stopped) => (&[], &[]),
        Task::Monitor(..) => (&Phase::ALL, &[]),
        Task::Cancel(_) if chore.cause != Some(Cause::Configured) => (&[], &[]),
        Task::Cancel(_) if course.is_on(chore.node) => (&[], &[Demote, Promote]),
        Task::Cancel(_) | Task::Change(_) => (&[], &[Start]),
        Task::Forget => (&[Stop], &[Start]),
        Task::ClearFailures if chore.cause == Some(Cause::Removed) => (&[], &[Stop]),
        _ => (&[], &[]),
    };
    for phase in earlier.iter().copied() {
        if let Some(span) = layout.span_of(chore.unit, phase) {
            layout.graph.edge(span.end, vertex, Relation::Lifecycle);
        }
    }
    for phase in later.iter().copied() {
        let begin = match phase {
            Start => layout.departure(chore.unit),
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

/// The probes in the graph.
struct Probes {
    /// By scope: a barrier after all probes in it.
    done: Vec<Option<Vertex>>,
    by_unit: Vec<Vec<(NodeId, Vertex)>>,
}

impl Probes {
    fn add(&mut self, layout: &mut Layout<'_>, chore: &Chore, probe: Vertex) {
        let catalog = layout.inputs.catalog;
        let entry = catalog.unit(chore.unit);
        self.by_unit[chore.unit.index()].push((chore.node, probe));
        let container = entry
            .container
            .filter(|_| entry.part == Some(Part::Connection));
        if let Some(start) = container.and_then(|it| layout.span_of(it, Phase::Start)) {
            layout.graph.edge(start.end, probe, Relation::Host);
        }
        // The probes inside a replica follow the start of its container, so the bundle cannot wait for them.
        let is_inside = matches!(entry.part, Some(Part::Connection | Part::Primitive));
        let mut inner = probe;
        for scope in catalog
            .lineage(entry.scope)
            .take(if is_inside { 1 } else { usize::MAX })
        {
            let known = self.done[scope.index()];
            let done = known.unwrap_or_else(|| layout.graph.barrier());
            layout.graph.edge(inner, done, Relation::Probe);
            if known.is_some() {
                break;
            }
            (self.done[scope.index()], inner) = (Some(done), done);
        }
    }

    /// Nothing starts before it is known to be stopped everywhere. A clone waits for the probes of all its instances.
    fn precede_starts(&self, layout: &mut Layout<'_>) {
        let catalog = layout.inputs.catalog;
        for (index, done) in self.done.iter().enumerate() {
            let (id, scope) = (ScopeId::at(index), &catalog.scopes[index]);
            let Some(done) = *done else {
                continue;
            };
            if scope.unit().is_some() || scope.copies().is_some() {
                layout.delay_start(Firmness::Firm, done, id, Relation::Probe);
            }
        }
        // Under its new name, a resource would be found active until it has stopped under the old one.
        for rename in layout
            .inputs
            .steps
            .renames
            .iter()
            .filter(|it| it.is_identical)
        {
            let Some(stop) = layout.span_of(rename.old, Phase::Stop) else {
                continue;
            };
            for (node, probe) in self.by_unit[rename.new.index()].iter().copied() {
                if layout.inputs.steps.course(rename.old).is_on(node) {
                    (layout.graph).edge_as(Firmness::Advisory, stop.end, probe, Relation::Rename);
                }
            }
        }
    }

    /// A stop waits for the probes that may change the plan: those of what would have to stop first and, for a restart, those
    /// of what it needs to start again.
    fn precede_stops(&self, layout: &mut Layout<'_>, links: &[Link]) {
        let catalog = layout.inputs.catalog;
        if self.done.iter().all(Option::is_none) {
            return;
        }
        let mut links = links.to_vec();
        for (index, scope) in catalog.scopes.iter().enumerate() {
            let relation = Relation::Within(ScopeId::at(index));
            let is_group = matches!(scope.kind, ScopeKind::Group { ordered: true, .. });
            let is_ordered = matches!(&scope.kind, ScopeKind::Clone(it) if it.ordered);
            for pair in scope.children.windows(2).filter(|_| is_group || is_ordered) {
                let link = |first, then, phase| Link {
                    first: (first, phase),
                    then: (then, phase),
                    relation,
                    is_mandatory: true,
                };
                links.push(link(pair[1], pair[0], Phase::Stop));
                links.extend(is_group.then(|| link(pair[0], pair[1], Phase::Start)));
            }
        }
        // By scope: a barrier after the probes of everything that it needs, directly or not.
        let mut needed = vec![None; catalog.scopes.len()];
        let mut needed_by = |layout: &mut Layout<'_>, scope: ScopeId| -> Vertex {
            *needed[scope.index()].get_or_insert_with(|| layout.graph.barrier())
        };
        let wait = |layout: &mut Layout<'_>, from, to| {
            (layout.graph).edge_as(Firmness::Precaution, from, to, Relation::Probe);
        };
        for link in links {
            let done = self.done[link.first.0.index()];
            match (link.first.1, link.then.1) {
                (Phase::Stop, _) => {
                    if let (Some(done), Some(then)) = (done, layout.span(link.then)) {
                        wait(layout, done, then.begin);
                        if link.then.1 == Phase::Stop {
                            layout.delay_transfers(done, link.then.0);
                        }
                    }
                }
                (Phase::Start, Phase::Start) if link.is_mandatory => {
                    let (first, then) = (
                        needed_by(layout, link.first.0),
                        needed_by(layout, link.then.0),
                    );
                    for from in done.into_iter().chain([first]) {
                        wait(layout, from, then);
                    }
                }
                _ => {}
            }
        }
        for unit in catalog.unit_ids() {
            let (Some(stop), Some(_)) = (
                layout.span_of(unit, Phase::Stop),
                layout.span_of(unit, Phase::Start),
            ) else {
                continue;
            };
            for from in catalog
                .lineage(catalog.unit(unit).scope)
                .filter_map(|it| needed[it.index()])
            {
                wait(layout, from, stop.begin);
            }
        }
        // The connection to a node stops after everything on it, wherever that may still be found.
        for (unit, course) in catalog.unit_ids().zip(&layout.inputs.steps.courses) {
            let connections = course
                .from
                .iter()
                .filter_map(|it| catalog.node(it.0).connection);
            let stops: Vec<_> = connections
                .filter_map(|it| layout.span_of(it, Phase::Stop))
                .collect();
            for (done, stop) in self.done[catalog.unit(unit).scope.index()]
                .into_iter()
                .zip(stops)
            {
                wait(layout, done, stop.begin);
            }
        }
    }
}
