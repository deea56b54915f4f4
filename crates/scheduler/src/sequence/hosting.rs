//! Orders the steps on a remote node around its connection. Only simulations have such nodes.

use super::graph::{Firmness, Vertex};
use super::layout::Layout;
use super::{Inputs, Moment, Phase, Relation, Task};
use crate::resolve::{NodeId, UnitId};

/// Work on a remote node needs its connection: what winds down uses the old one if that works, everything else the new one.
pub(super) fn around_connection(
    layout: &mut Layout<'_>,
    vertex: Vertex,
    (unit, node, task): (UnitId, NodeId, &Task),
) {
    let Inputs { catalog, steps, .. } = layout.inputs;
    // A unit does not leave its node before the way to the next one is open.
    let next = steps.course(unit).target().filter(|it| *it != node);
    let next = next.and_then(|it| layout.span_of(catalog.node(it).connection?, Phase::Start));
    if let (Some(start), Task::Change(Phase::Stop) | Task::MigrateTo(_)) = (next, task) {
        (layout.graph).edge_as(Firmness::Precaution, start.end, vertex, Relation::Host);
    }
    let Some(connection) = catalog.node(node).connection else {
        return;
    };
    let (stop, start) = (
        layout.span_of(connection, Phase::Stop),
        layout.span_of(connection, Phase::Start),
    );
    let winds_down = match task {
        Task::ClearFailures | Task::DropLock => return,
        Task::Change(phase) | Task::Notify(Moment::Pre, phase) => !phase.rises(),
        Task::Notify(Moment::Post, Phase::Stop) => layout.facts.runs(unit, Phase::Stop),
        Task::Notify(Moment::Post, phase) => *phase == Phase::Demote,
        Task::Cancel(_) | Task::MigrateTo(_) => true,
        _ => false,
    };
    let course = steps.course(connection);
    match start {
        Some(start) if !winds_down || !steps.node(node).reachable => {
            layout.graph.edge(start.end, vertex, Relation::Host);
            layout.graph.steps[vertex].router = course.target();
        }
        _ => {
            if let Some(stop) = stop {
                let firmness = if winds_down {
                    Firmness::Firm
                } else {
                    Firmness::Advisory
                };
                layout
                    .graph
                    .edge_as(firmness, vertex, stop.begin, Relation::Host);
            }
            layout.graph.steps[vertex].router = course.source();
        }
    }
}
