//! Probes: where the state of a unit must be found out.

use std::collections::BTreeMap;

use super::hosting::fits;
use super::{Cause, Chore, Course, Inputs, NodeCourse, Phase, Task};
use crate::observe::Presence;
use crate::resolve::{NodeId, NodeKind, Part, Requires, UnitId};

/// The probes to run. A unit whose state cannot be found out on some node is blocked from starting.
pub(super) fn needed(
    inputs: Inputs<'_>,
    nodes: &[NodeCourse],
    courses: &mut [Course],
) -> Vec<Chore> {
    let catalog = inputs.catalog;
    let access = catalog.node_ids();
    let access: Vec<_> = access
        .map(|it| Access::of(inputs, it, nodes, courses))
        .collect();
    let fenced: Vec<_> = catalog
        .node_ids()
        .filter(|it| access[it.index()] == Access::Fenced)
        .collect();
    let requests = requests(inputs);
    let mut probes = Vec::new();
    for unit in catalog.unit_ids() {
        let Some(peers) = sharing_history(inputs, &unit) else {
            continue;
        };
        let mut wanted: Vec<_> = if catalog.cluster.startup_probes {
            // The connection into a container may be held by any member, wherever the bundle is allowed.
            let is_relayed = catalog.unit(unit).part == Some(Part::Connection);
            let is_wanted = |node: &NodeId| match access[node.index()] {
                Access::None => false,
                Access::Fenced => true,
                Access::Silent if catalog.node(*node).kind == NodeKind::Guest => true,
                _ => {
                    fits(inputs, unit, *node)
                        && (is_relayed || inputs.desired.may_probe(unit, *node))
                }
            };
            inputs.observed.unknown_on(unit).filter(is_wanted).collect()
        } else {
            fenced
                .iter()
                .copied()
                .filter(|it| !inputs.observed.is_known(unit, *it))
                .collect()
        };
        if let Some(requested) = requests.get(&unit) {
            wanted.extend(
                requested
                    .iter()
                    .filter(|it| access[it.index()] == Access::Open),
            );
            wanted.sort_unstable();
            wanted.dedup();
        }
        if wanted.is_empty() {
            continue;
        }
        // The instance that is or will be on a node stands for all.
        let mut resident = BTreeMap::new();
        for peer in peers.iter().copied() {
            resident.extend(courses[peer.index()].target().map(|node| (node, peer)));
        }
        for peer in peers.iter().copied() {
            resident.extend(courses[peer.index()].from.iter().map(|it| (it.0, peer)));
        }
        let mut silent = None;
        for node in wanted {
            match access[node.index()] {
                Access::Open => {
                    let unit = resident.get(&node).copied().unwrap_or(unit);
                    courses[unit.index()].doubtful |= nodes[node.index()].reachable;
                    probes.push(Chore {
                        unit,
                        node,
                        task: Task::Probe(inputs.observed.unit(unit).role_on(node)),
                        cause: Some(Cause::Unknown),
                    });
                }
                Access::Silent => silent = Some(node),
                Access::Fenced if catalog.unit(unit).spec.requires >= Requires::Lease => {}
                Access::Fenced | Access::Enclosed => {
                    (peers.iter()).for_each(|it| courses[it.index()].unknown_on.push(node));
                }
                Access::None => {}
            }
        }
        if let Some(node) = silent {
            // What is active already may be moved and recovered: that adds no instance.
            for peer in peers
                .iter()
                .filter(|it| inputs.observed.unit(**it).active.is_empty())
            {
                courses[peer.index()].block(Phase::Start, Cause::Unreachable(node));
            }
        }
    }
    probes
}

/// Whether a node can be probed in this transition.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Access {
    /// It can, at the latest when its connection has started.
    Open,
    /// It may run resources and cannot report them: it is joining, or is a guest whose machine has failed and is left alone.
    Silent,
    /// Fencing will settle what runs there.
    Fenced,
    /// It is a guest that is stopped or about to stop, which settles what runs there.
    Enclosed,
    /// Nothing runs there.
    None,
}

impl Access {
    fn of(inputs: Inputs<'_>, node: NodeId, nodes: &[NodeCourse], courses: &[Course]) -> Self {
        let (entry, own) = (inputs.catalog.node(node), &nodes[node.index()]);
        let state = inputs.observed.node(node);
        if own.fence.is_some() {
            return Access::Fenced;
        }
        let course = |unit: Option<UnitId>| unit.map(|it| &courses[it.index()]);
        let is_open = match (course(entry.container), course(entry.connection)) {
            (Some(container), _) if container.failed && !container.managed && !own.reachable => {
                return Access::Silent;
            }
            _ if state.unclean.is_some() || entry.kind == NodeKind::Ping => false,
            (Some(container), _)
                if container.source().is_none() || container.source() != container.target() =>
            {
                return Access::Enclosed;
            }
            (Some(_), _) => true,
            (None, Some(connection)) => own.reachable || connection.to.is_some(),
            (None, None) if state.presence == Presence::Pending => return Access::Silent,
            (None, None) => own.reachable,
        };
        if is_open { Access::Open } else { Access::None }
    }
}

/// The units that one probe answers for. `None` if another unit is probed instead, or none.
fn sharing_history<'a>(inputs: Inputs<'a>, unit: &'a UnitId) -> Option<&'a [UnitId]> {
    let catalog = inputs.catalog;
    let entry = catalog.unit(*unit);
    let is_anonymous =
        entry.part.is_none() && catalog.copies_of(*unit).is_some_and(|it| !it.unique);
    // What runs inside a container resource is as active as the container.
    let is_inside = entry.container.is_some() && entry.connects.is_none();
    if entry.is_orphan || is_inside || entry.spec.agent.is_missing() {
        return None;
    }
    if !is_anonymous {
        return Some(std::slice::from_ref(unit));
    }
    let instances = catalog.instances_named(&entry.spec.id)?;
    (instances.first() == Some(unit)).then_some(instances)
}

/// The probes that [`crate::Options::to_probe`] asks for, by the unit that is probed.
fn requests(inputs: Inputs<'_>) -> BTreeMap<UnitId, Vec<NodeId>> {
    let catalog = inputs.catalog;
    let mut requests = BTreeMap::<_, Vec<_>>::new();
    for request in &inputs.options.to_probe {
        let Some(node) = catalog.node_named(&request.node) else {
            continue;
        };
        let named = catalog.unit_named(&request.resource);
        let id = named.map_or(request.resource.as_str(), |it| &catalog.unit(it).spec.id);
        let is_unique = |unit: &UnitId| catalog.copies_of(*unit).is_none_or(|it| it.unique);
        let units = match named.filter(is_unique) {
            Some(unit) => &[unit],
            None => catalog.instances_named(id).unwrap_or_default(),
        };
        for unit in units.iter().copied() {
            if (request.is_outdated || !inputs.observed.is_known(unit, node))
                && (request.may_run || inputs.desired.may_probe(unit, node))
                && fits(inputs, unit, node)
            {
                requests.entry(unit).or_default().push(node);
            }
        }
    }
    requests
}
