//! Histories that are forgotten, so that everything is looked at anew.

use std::collections::BTreeSet;

use super::effects::{listed, members_with};
use super::{known_resource, member};
use crate::api::admin::Response;
use crate::base::ids::{NodeName, base};
use crate::manager::world::World;
use crate::state::entry::Entry;
use crate::state::{ClusterState, NodeStatus};

fn nodes_meant(world: &World<'_>, node: Option<NodeName>) -> Result<Vec<NodeName>, Box<Response>> {
    match node {
        Some(node) => Ok(vec![member(world, &node)?]),
        None => Ok(world.state.nodes.keys().cloned().collect()),
    }
}

/// Forgets what has failed (or what is named, failed or not), so that it is probed again. With a member of a group the failures of the
/// other members go, too: they would keep it from starting.
pub(super) fn cleanup(
    world: &World<'_>,
    resource: Option<&str>,
    node: Option<NodeName>,
    who: String,
) -> Result<Option<(String, Entry)>, Box<Response>> {
    // `status` names the instances of a clone by number.
    let resource = resource.map(base);
    let leaves = match resource {
        Some(resource) => {
            known_resource(world, resource)?;
            Some(crate::state::view::leaves(
                &world.state.configuration,
                resource,
            ))
        }
        None => None,
    };
    let group = members_with(world.state, leaves.as_deref().unwrap_or_default());
    let failing = crate::state::apply::failing(world.state);
    let mut failed = BTreeSet::new();
    let mut what = Vec::new();
    for node in nodes_meant(world, node)? {
        // A device that could not fence a node has all its attempts again.
        let of_node = failing.iter().filter(|(name, _)| *name == node);
        for device in of_node.flat_map(|(_, levels)| levels.iter().flatten()) {
            let place = (node.clone(), Some(device.id.clone()));
            let is_meant = leaves
                .as_ref()
                .is_none_or(|leaves| leaves.contains(&device.id));
            if is_meant && !what.contains(&place) {
                failed.insert(device.id.clone());
                what.push(place);
            }
        }
        let Some(status) = world.state.node(&node) else {
            continue;
        };
        for (id, record) in &status.resources {
            let base = base(id);
            let has_failed = record.last_failure(id).is_some() || has_failures(status, id);
            let is_meant = match &leaves {
                Some(leaves) => {
                    leaves.iter().any(|leaf| leaf == base) || has_failed && group.contains(base)
                }
                None => has_failed,
            };
            if is_meant && has_failed {
                failed.insert(base.to_owned());
            }
            let place = (node.clone(), Some(id.clone()));
            if is_meant && !what.contains(&place) {
                what.push(place);
            }
        }
    }
    if what.is_empty() {
        return Ok(None);
    }
    let wall_ms = world.now.wall_ms;
    let probed = probed(world.state, what.iter().map(|(node, _)| node));
    let text = match resource {
        Some(resource) if failed.is_empty() => {
            format!("{resource} has no failures to clear; {probed}")
        }
        _ => format!("cleared the failures of {}; {probed}", listed(failed)),
    };
    Ok(Some((text, Entry::Forget { what, who, wall_ms })))
}

/// Where the probes run that follow, in words.
fn probed<'n>(state: &ClusterState, nodes: impl Iterator<Item = &'n NodeName>) -> String {
    let (online, offline): (Vec<&NodeName>, Vec<&NodeName>) = nodes
        .filter(|node| crate::state::facts::takes_part(state, node))
        .partition(|node| state.is_online(node));
    match (online.is_empty(), offline.is_empty()) {
        (true, true) => "there is nothing to probe on a node that only votes".to_owned(),
        (false, true) => format!("probing again on {}", listed(online)),
        (true, false) => format!("not probed while offline: {}", listed(offline)),
        (false, false) => format!(
            "probing again on {}; not probed while offline: {}",
            listed(online),
            listed(offline)
        ),
    }
}

fn has_failures(status: &NodeStatus, id: &str) -> bool {
    let prefix = format!("fail-count-{id}#");
    status
        .transient
        .keys()
        .any(|name| name.starts_with(&prefix))
}

pub(super) fn reprobe(
    world: &World<'_>,
    node: Option<NodeName>,
    who: String,
) -> Result<(String, Entry), Box<Response>> {
    let nodes = nodes_meant(world, node)?;
    let text = format!(
        "cleared the operation history; {}",
        probed(world.state, nodes.iter())
    );
    let what = nodes.into_iter().map(|node| (node, None)).collect();
    let wall_ms = world.now.wall_ms;
    Ok((text, Entry::Forget { what, who, wall_ms }))
}
