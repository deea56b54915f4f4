//! Histories that are forgotten, so that everything is looked at anew.

use super::{known_resource, member};
use crate::admin::Response;
use crate::entry::Entry;
use crate::ids::{NodeName, base};
use crate::state::NodeStatus;
use crate::world::World;

fn nodes_meant(world: &World<'_>, node: Option<NodeName>) -> Result<Vec<NodeName>, Box<Response>> {
    match node {
        Some(node) => Ok(vec![member(world, &node)?]),
        None => Ok(world.state.nodes.keys().cloned().collect()),
    }
}

/// Forgets what has failed (or what is named, failed or not), so that it is probed anew.
pub(super) fn cleanup(
    world: &World<'_>,
    resource: Option<&str>,
    node: Option<NodeName>,
    who: String,
) -> Result<Option<(String, Entry)>, Box<Response>> {
    let leaves = match resource {
        Some(resource) => {
            known_resource(world, resource)?;
            Some(crate::view::leaves(&world.state.configuration, resource))
        }
        None => None,
    };
    let failing = crate::apply::failing(world.state);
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
                what.push(place);
            }
        }
        let Some(status) = world.state.node(&node) else {
            continue;
        };
        for (id, record) in &status.resources {
            let base = base(id);
            let is_meant = match &leaves {
                Some(leaves) => leaves.iter().any(|leaf| leaf == base),
                None => {
                    let failure = format!("{id}_last_failure_0");
                    record.operations.contains_key(&failure) || has_failures(status, id)
                }
            };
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
    let text = "the failures are forgotten; what failed is looked at anew".to_owned();
    Ok(Some((text, Entry::Forget { what, who, wall_ms })))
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
    let what = nodes_meant(world, node)?
        .into_iter()
        .map(|node| (node, None))
        .collect();
    let wall_ms = world.now.wall_ms;
    let text = "the history is forgotten; everything is looked at anew".to_owned();
    Ok((text, Entry::Forget { what, who, wall_ms }))
}
