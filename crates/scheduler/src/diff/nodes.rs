//! Fencing, unfencing and shutdown of nodes.

use std::collections::BTreeMap;

use quorate_model::text::Text;

use super::{Cause, Chore, Course, Fencing, Inputs, NodeCourse, Phase};
use crate::definition;
use crate::resolve::{NodeId, Requires, UnitId};

pub(super) fn courses(inputs: Inputs<'_>, units: &[Course]) -> Vec<NodeCourse> {
    let Inputs {
        catalog, observed, ..
    } = inputs;
    let of = |node| {
        let state = observed.node(node);
        let is_member = !catalog.node(node).kind.is_remote();
        let is_fenced = state.is_fenced && catalog.node(node).container.is_none();
        let connection = catalog.node(node).connection;
        let router = connection.and_then(|it| observed.unit(it).node());
        NodeCourse {
            reachable: state.is_reachable()
                && router.is_none_or(|it| observed.node(it).is_reachable()),
            fence: is_fenced.then_some((Fencing::Device, Cause::Unclean(node))),
            unfence: None,
            shutdown: is_member && state.is_reachable() && state.shutdown.is_some(),
            is_leader: observed.leader == Some(node),
        }
    };
    let mut nodes: Vec<_> = catalog.node_ids().map(of).collect();
    super::hosting::cut_off(inputs, units, &mut nodes);
    nodes
}

/// See [`super::Steps::places`].
pub(super) fn places(inputs: Inputs<'_>) -> BTreeMap<Text, Vec<NodeId>> {
    let mut places = BTreeMap::new();
    for name in inputs
        .catalog
        .colocations
        .iter()
        .flat_map(|it| &it.attribute)
    {
        places.entry(name.clone()).or_insert_with(|| {
            let mut first = BTreeMap::new();
            let place = |node| {
                *first
                    .entry(inputs.observed.place(node, name))
                    .or_insert(node)
            };
            inputs.catalog.node_ids().map(place).collect()
        });
    }
    places
}

/// Unfences the nodes that need it before something is probed or started there. A node is unfenced again if the definition of
/// a device has changed, and what requires unfencing is restarted there.
pub(super) fn unfence(
    inputs: Inputs<'_>,
    probes: &[Chore],
    nodes: &mut [NodeCourse],
    courses: &mut [Course],
) {
    let catalog = inputs.catalog;
    if !catalog.cluster.unfencing {
        return;
    }
    let spec = |unit| &catalog.unit(unit).spec;
    let needs = |unit| spec(unit).requires == Requires::Unfencing || spec(unit).provides_unfencing;
    let devices = catalog.unit_ids();
    let devices: Vec<_> = devices.filter(|it| spec(*it).provides_unfencing).collect();
    let mut is_needed = vec![false; nodes.len()];
    for probe in probes.iter().filter(|it| needs(it.unit)) {
        is_needed[probe.node.index()] = true;
    }
    for (unit, course) in catalog.unit_ids().zip(&*courses) {
        if let Some(node) = course.target().filter(|_| course.managed && needs(unit)) {
            is_needed[node.index()] = true;
        }
    }
    for node in catalog.node_ids().filter(|it| is_needed[it.index()]) {
        let own = &mut nodes[node.index()];
        if catalog.node(node).container.is_some() || own.fence.is_some() {
            continue;
        }
        let since = inputs.observed.node(node).attributes.get("#node-unfenced");
        own.unfence = match since.filter(|it| *it != "0") {
            None => Some(Cause::Unfencing(node)),
            Some(_) => (devices.iter()).find_map(|it| change(inputs, *it, node, courses)),
        };
    }
    for (unit, course) in catalog.unit_ids().zip(courses) {
        let mut active = course.from.iter().map(|it| it.0);
        let node = active.find(|node| nodes[node.index()].unfence.is_some());
        if let Some(node) = node.filter(|_| spec(unit).requires == Requires::Unfencing) {
            course.restart(Cause::Unfencing(node));
        }
    }
}

/// How a device has changed since it unfenced a node.
fn change(inputs: Inputs<'_>, device: UnitId, node: NodeId, courses: &[Course]) -> Option<Cause> {
    let course = &courses[device.index()];
    let restart = course.due[Phase::Stop as usize].filter(|_| course.is_on(node));
    if let Some(cause @ (Cause::AgentChanged | Cause::ParametersChanged)) = restart {
        return Some(cause);
    }
    // Each attribute lists `DEVICE:AGENT:DIGEST` for the devices that unfenced the node.
    let attributes = &inputs.observed.node(node).attributes;
    let spec = &inputs.catalog.unit(device).spec;
    let [all, public] = definition::of_device(inputs.catalog, device, attributes);
    let lists = |name: &str, digest: &str| {
        let entry = format!("{}:{}:{digest}", spec.id, spec.agent.name);
        Some(attributes.get(name)?.split(',').any(|it| it == entry))
    };
    let is_public_same = lists("#digests-secure", &public) == Some(true);
    (!lists("#digests-all", &all)? && !is_public_same).then_some(Cause::ParametersChanged)
}
