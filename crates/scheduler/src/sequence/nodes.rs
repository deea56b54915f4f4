//! Orders steps around what happens to their nodes: fencing, unfencing, connections, capacity and shutdown.

use super::graph::{Firmness, Vertex};
use super::hosting::around_connection;
use super::layout::Layout;
use super::{Cause, Claim, Inputs, Phase, Relation, Task, Work};
use crate::diff::Fencing;
use crate::resolve::{NodeId, Requires, Strategy, UnitId};

/// The steps that concern whole nodes.
pub(super) struct Fences {
    /// By node.
    fence: Vec<Option<Vertex>>,
    /// By node.
    unfence: Vec<Option<Vertex>>,
    /// After all fencing by devices.
    by_devices: Vertex,
    /// After all guests have been fenced.
    of_guests: Vertex,
}

impl Fences {
    /// The step that fences a node.
    pub fn of(&self, node: NodeId) -> Option<Vertex> {
        self.fence[node.index()]
    }
}

/// Adds the fencing and unfencing of nodes.
pub(super) fn fence(layout: &mut Layout<'_>) -> Fences {
    let Inputs { catalog, steps, .. } = layout.inputs;
    let mut fences = Fences {
        fence: vec![None; steps.nodes.len()],
        unfence: vec![None; steps.nodes.len()],
        by_devices: layout.graph.barrier(),
        of_guests: layout.graph.barrier(),
    };
    let mut queue = Vec::new();
    for (node, course) in catalog.node_ids().zip(&steps.nodes) {
        let unfence = course
            .unfence
            .map(|it| layout.graph.add(Work::Unfence(node), it));
        fences.unfence[node.index()] = unfence;
        let Some((method, cause)) = course.fence else {
            continue;
        };
        // A guest whose container cannot stop is not fenced.
        if let Fencing::Container(container) = method
            && steps.course(container).has(Phase::Stop)
            && !layout.facts.runs(container, Phase::Stop)
        {
            continue;
        }
        let (work, all) = match method {
            Fencing::Device => (Work::Fence(node), fences.by_devices),
            Fencing::Container(_) => (Work::GuestFenced(node), fences.of_guests),
        };
        let vertex = layout.graph.add(work, cause);
        layout.graph.edge(vertex, all, Relation::Fencing);
        fences.fence[node.index()] = Some(vertex);
        match method {
            Fencing::Device => queue.push((node, vertex)),
            Fencing::Container(container) => {
                if let Some(stop) = layout.span_of(container, Phase::Stop) {
                    layout.graph.edge(stop.end, vertex, Relation::Host);
                }
            }
        }
    }
    // The leader is fenced last, because the transition ends with it.
    queue.sort_by_cached_key(|it| {
        (
            steps.node(it.0).is_leader,
            sort_key(&catalog.node(it.0).name),
        )
    });
    for (position, (node, vertex)) in queue.iter().copied().enumerate() {
        let from = match catalog.cluster.concurrent_fencing {
            true if steps.node(node).is_leader => 0,
            true => position,
            false => position.saturating_sub(1),
        };
        for (_, earlier) in &queue[from..position] {
            layout.graph.edge(*earlier, vertex, Relation::Fencing);
        }
    }
    fences
}

/// Sorts `node9` before `node10`.
fn sort_key(name: &str) -> String {
    let mut key = String::new();
    for run in name
        .as_bytes()
        .chunk_by(|a, b| a.is_ascii_digit() == b.is_ascii_digit())
    {
        let padding = if run[0].is_ascii_digit() {
            20_usize.saturating_sub(run.len())
        } else {
            0
        };
        key.extend(std::iter::repeat_n('0', padding));
        key += &String::from_utf8_lossy(run).to_lowercase();
    }
    key
}

/// Orders every step in the graph relative to its node.
pub(super) fn order(layout: &mut Layout<'_>, fences: &Fences) {
    let Inputs { catalog, steps, .. } = layout.inputs;
    // By node: a barrier after the stops there.
    let mut vacated = vec![None; steps.nodes.len()];
    let mut arrivals = Vec::new();
    for vertex in 0..layout.graph.steps.len() {
        let (unit, node, task) = match &layout.graph.steps[vertex].work {
            Work::Task(unit, node, task) => (*unit, *node, task.clone()),
            Work::Implied(unit, node, phase) if !phase.rises() => {
                after_fencing(layout, fences, vertex, (*unit, *node, *phase));
                continue;
            }
            Work::Implied(_, node, _) => {
                arrivals.push((*node, vertex, Firmness::Advisory));
                continue;
            }
            _ => continue,
        };
        around_unfencing(layout, fences, vertex, (unit, node, &task));
        around_connection(layout, vertex, (unit, node, &task));
        match task {
            Task::Change(Phase::Stop) => {
                let all = *vacated[node.index()].get_or_insert_with(|| layout.graph.barrier());
                layout.graph.edge(vertex, all, Relation::Lifecycle);
            }
            Task::Change(Phase::Start) => arrivals.push((node, vertex, Firmness::Advisory)),
            Task::MigrateTo(target) => arrivals.push((target, vertex, Firmness::Precaution)),
            // The failure of a connection is why its node is fenced, so it must outlast an aborted transition.
            Task::ClearFailures => {
                if let Some(fence) = catalog
                    .unit(unit)
                    .connects
                    .and_then(|it| fences.fence[it.index()])
                {
                    (layout.graph).edge_as(Firmness::Advisory, fence, vertex, Relation::Fencing);
                }
            }
            _ => {}
        }
        if matches!(
            task,
            Task::Change(Phase::Start | Phase::Promote) | Task::MigrateTo(_) | Task::MigrateFrom(_)
        ) {
            after_all_fencing(layout, fences, vertex, unit);
        }
        after_leases(layout, fences, vertex, (unit, &task));
    }
    for (node, vertex, firmness) in arrivals {
        if let Some(all) =
            vacated[node.index()].filter(|_| catalog.cluster.strategy != Strategy::Default)
        {
            layout
                .graph
                .edge_as(firmness, all, vertex, Relation::Capacity);
        }
    }
    shut_down(layout, fences, &vacated);
}

/// Fencing is what stops or demotes a unit on an unclean node.
fn after_fencing(
    layout: &mut Layout<'_>,
    fences: &Fences,
    vertex: Vertex,
    (unit, node, phase): (UnitId, NodeId, Phase),
) {
    let catalog = layout.inputs.catalog;
    let entry = catalog.unit(unit);
    let Some(fence) = fences.fence[node.index()] else {
        return;
    };
    let waits = catalog.node(node).container.is_some() || entry.spec.requires >= Requires::Lease;
    if waits {
        layout.graph.edge(fence, vertex, Relation::Fencing);
    }
    // Its other copies, and the other members or instances, stop only when it is certain that this one has.
    let around = catalog
        .lineage(entry.scope)
        .filter(|_| entry.part.is_none() && phase == Phase::Stop);
    // A copy that has failed on a reachable node is stopped at once: the fencing may never succeed.
    let course = layout.inputs.steps.course(unit);
    let is_urgent = course.failed
        && course
            .from
            .iter()
            .any(|it| layout.inputs.steps.node(it.0).reachable);
    let around = around.filter(|it| waits && !is_urgent || catalog.scope(*it).copies().is_some());
    let later: Vec<_> = around.filter_map(|it| layout.span((it, phase))).collect();
    // A connection is set up again only to a node that runs nothing, and it is not given up before it can be.
    let connection = catalog
        .node(node)
        .connection
        .filter(|_| catalog.node(node).container.is_none());
    let connection = connection.filter(|it| layout.facts.runs(*it, Phase::Start));
    if let Some(stop) = connection.and_then(|it| layout.span_of(it, Phase::Stop)) {
        for all in [fences.by_devices, fences.of_guests] {
            (layout.graph).edge_as(Firmness::Precaution, all, stop.begin, Relation::Fencing);
        }
    }
    for span in later {
        (layout.graph).edge_as(Firmness::Precaution, fence, span.begin, Relation::Fencing);
    }
}

/// A unit that requires fencing gains no role until all of it is done. Any other waits for the nodes on which it might be active.
fn after_all_fencing(layout: &mut Layout<'_>, fences: &Fences, vertex: Vertex, unit: UnitId) {
    let Inputs { catalog, steps, .. } = layout.inputs;
    if catalog.unit(unit).spec.requires >= Requires::Fencing {
        layout
            .graph
            .edge(fences.by_devices, vertex, Relation::Fencing);
        (layout.graph).edge_as(
            Firmness::Advisory,
            fences.of_guests,
            vertex,
            Relation::Fencing,
        );
    }
    for fence in steps
        .course(unit)
        .unknown_on
        .iter()
        .filter_map(|it| fences.fence[it.index()])
    {
        (layout.graph).edge_as(Firmness::Advisory, fence, vertex, Relation::Fencing);
    }
}

/// A leased unit that works is not stopped while its next start waits for a fencing, which may never succeed.
pub(super) fn keep_leased(layout: &mut Layout<'_>, fences: &Fences) {
    let Inputs { catalog, steps, .. } = layout.inputs;
    let leased = |work: &Work, wanted| match *work {
        Work::Task(unit, _, Task::Change(phase)) if phase == wanted => {
            (catalog.unit(unit).spec.requires == Requires::Lease
                && steps.course(unit).is_handed_over())
            .then_some(unit)
        }
        _ => None,
    };
    let graph = &mut layout.graph;
    let stops = graph.steps.iter().enumerate();
    let stops = Vec::from_iter(
        stops.filter_map(|(vertex, it)| Some((leased(&it.work, Phase::Stop)?, vertex))),
    );
    for &fence in fences.fence.iter().flatten().filter(|_| !stops.is_empty()) {
        let waiting = Vec::from_iter(
            graph
                .work_after(fence)
                .filter_map(|it| leased(it, Phase::Start)),
        );
        for (_, stop) in stops.iter().filter(|it| waiting.contains(&it.0)) {
            graph.edge_as(Firmness::Precaution, fence, *stop, Relation::Fencing);
        }
    }
}

/// A leased unit waits only for the nodes whose lease does not cover it.
fn after_leases(
    layout: &mut Layout<'_>,
    fences: &Fences,
    vertex: Vertex,
    (unit, task): (UnitId, &Task),
) {
    let course = layout.inputs.steps.course(unit);
    let waits = match task {
        Task::Change(phase) => phase.rises(),
        Task::MigrateTo(_) | Task::MigrateFrom(_) => true,
        _ => false,
    };
    for fence in course
        .uncovered_on
        .iter()
        .filter(|_| waits)
        .filter_map(|it| fences.of(*it))
    {
        layout.graph.edge(fence, vertex, Relation::Fencing);
    }
}

/// What needs unfencing stops before it, and is probed and started after it.
fn around_unfencing(
    layout: &mut Layout<'_>,
    fences: &Fences,
    vertex: Vertex,
    (unit, node, task): (UnitId, NodeId, &Task),
) {
    let spec = &layout.inputs.catalog.unit(unit).spec;
    let node = if let Task::MigrateTo(target) = task {
        *target
    } else {
        node
    };
    let Some(unfence) = fences.unfence[node.index()] else {
        return;
    };
    let requires = spec.requires == Requires::Unfencing;
    match task {
        Task::Change(Phase::Stop) if requires => {
            // The first node to be unfenced reserves the disks, and the writes of one that has no key yet fail.
            let cause = layout.inputs.steps.nodes[node.index()].unfence;
            let later = match cause {
                Some(Cause::Unfencing(_)) => &fences.unfence[..],
                _ => &[Some(unfence)],
            };
            for unfence in later.iter().flatten() {
                (layout.graph).edge_as(Firmness::Advisory, vertex, *unfence, Relation::Unfencing);
            }
        }
        Task::Probe(_) | Task::Change(Phase::Start) | Task::MigrateTo(_)
            if requires || spec.provides_unfencing =>
        {
            layout.graph.edge(unfence, vertex, Relation::Unfencing);
        }
        _ => {}
    }
}

/// A node shuts down when everything managed has left it. The leader is the last to go.
fn shut_down(layout: &mut Layout<'_>, fences: &Fences, vacated: &[Option<Vertex>]) {
    let Inputs { catalog, steps, .. } = layout.inputs;
    let mut is_ready: Vec<_> = steps.nodes.iter().map(|it| it.shutdown).collect();
    for (unit, course) in catalog.unit_ids().zip(&steps.courses) {
        let is_held = course.stuck && !catalog.unit(unit).spec.maintenance
            || course.managed && layout.facts.holds(unit, Phase::Stop, Claim::Blocked);
        for (node, _) in course.from.iter().filter(|_| is_held) {
            is_ready[node.index()] = false;
        }
    }
    let leader = catalog.node_ids().find(|it| steps.node(*it).is_leader);
    let mut add = |node: NodeId| {
        let vertex = layout
            .graph
            .add(Work::Shutdown(node), Cause::Shutdown(node));
        if let Some(all) = vacated[node.index()] {
            layout.graph.edge(all, vertex, Relation::Shutdown);
        }
        vertex
    };
    let ready = catalog.node_ids().filter(|it| is_ready[it.index()]);
    let (last, others): (Vec<_>, Vec<_>) = ready
        .map(|it| (it, add(it)))
        .partition(|it| Some(it.0) == leader);
    for (_, last) in last {
        layout
            .graph
            .edge(fences.by_devices, last, Relation::Fencing);
        for (_, other) in &others {
            layout.graph.edge(*other, last, Relation::Shutdown);
        }
    }
}
