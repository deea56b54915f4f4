//! Moves and bans: constraints that an operator sets and takes back.

use std::collections::BTreeSet;

use quorate_model::times;

use super::effects::{active_on, listed, why_unmanaged};
use super::{known_resource, member, placement};
use crate::api::admin::Response;
use crate::api::reason::Refusal;
use crate::base::ids::{NodeName, base};
use crate::manager::world::World;
use crate::state::MoveRecord;
use crate::state::entry::Entry;
use crate::state::facts;
use crate::state::view;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum MoveKind {
    Prefer,
    Ban,
}

/// The constraint ids that crmsh uses for moves and bans.
fn move_id(kind: MoveKind, resource: &str, node: &NodeName) -> String {
    match kind {
        MoveKind::Prefer => format!("cli-prefer-{resource}"),
        MoveKind::Ban => format!("cli-ban-{resource}-on-{node}"),
    }
}

pub(super) fn moves(
    world: &World<'_>,
    resource: &str,
    node: Option<NodeName>,
    expires_ms: Option<u64>,
    who: String,
    kind: MoveKind,
) -> Result<(String, Entry), Box<Response>> {
    known_resource(world, resource)?;
    let wall_ms = world.now.wall_ms;
    let (kind, node) = match node {
        Some(node) => (kind, member(world, &node)?),
        None => {
            let leaves = view::leaves(&world.state.configuration, resource);
            let held = |leaf: &String| {
                let instances = world
                    .state
                    .holders
                    .iter()
                    .filter(|(id, _)| base(id) == leaf);
                let places =
                    instances.flat_map(|(id, nodes)| nodes.keys().map(|node| (node, id.clone())));
                places.collect::<Vec<_>>()
            };
            let held: Vec<(&NodeName, String)> = leaves.iter().flat_map(held).collect();
            // Of a clone the promoted instance is the service.
            let is_promoted =
                |(node, leaf): &&(&NodeName, String)| facts::is_promoted(world.state, node, leaf);
            let promoted: BTreeSet<&NodeName> = held
                .iter()
                .filter(is_promoted)
                .map(|(node, _)| *node)
                .collect();
            let all: BTreeSet<&NodeName> = held.iter().map(|(node, _)| *node).collect();
            let here = if promoted.is_empty() { all } else { promoted };
            if here.len() != 1 {
                let resource = resource.to_owned();
                return Err(match here.is_empty() {
                    true => Refusal::NoCurrentNode { resource }.into(),
                    false => Refusal::SeveralNodes { resource }.into(),
                });
            }
            let here = here.into_iter().next().cloned();
            (MoveKind::Ban, here.expect("there is one"))
        }
    };
    let expires =
        expires_ms.map(|ms| wall_ms.saturating_add(i64::try_from(ms).unwrap_or(i64::MAX)));
    let id = move_id(kind, resource, &node);
    let record = MoveRecord {
        resource: resource.to_owned(),
        node: node.clone(),
        score: if kind == MoveKind::Prefer {
            "INFINITY"
        } else {
            "-INFINITY"
        }
        .to_owned(),
        expires_wall_ms: expires,
        who: who.clone(),
    };
    let stays = match expires_ms {
        Some(ms) => format!("for {}", times::spell(ms)),
        None => format!("until you run `quorate clear {resource}`, even after a failure"),
    };
    let is_repeated = expires.is_none()
        && (world.state.moves.get(&id))
            .is_some_and(|old| old.node == node && old.expires_wall_ms.is_none());
    let mut changes = vec![(id, Some(record))];
    if kind == MoveKind::Prefer {
        let ban = move_id(MoveKind::Ban, resource, &node);
        if world.state.moves.contains_key(&ban) {
            changes.push((ban, None));
        }
        let is_against = |other: &MoveRecord| (other.node == node) == is_ban(other);
        if let Some(other) = of_relatives(world, resource).find(|other| is_against(other)) {
            return Err(Refusal::ConflictingMove {
                resource: resource.to_owned(),
                other: other.resource.clone(),
                constraint: in_words(other),
            }
            .into());
        }
    }
    let mut text = match kind {
        MoveKind::Prefer => preferred(world, resource, &node, &changes, &stays)?,
        MoveKind::Ban => banned(world, resource, &node, &changes, &stays),
    };
    if is_repeated {
        text.insert_str(0, "nothing changed: ");
    }
    Ok((
        text,
        Entry::Moves {
            changes,
            who,
            wall_ms,
        },
    ))
}

/// What a move will do, or its refusal.
fn preferred(
    world: &World<'_>,
    resource: &str,
    node: &NodeName,
    changes: &[(String, Option<MoveRecord>)],
    stays: &str,
) -> Result<String, Box<Response>> {
    let outranked = placement::check_move(world, resource, node, changes)?;
    let active = active_on(world.state, resource);
    let obstacle = if active.contains(node) {
        return Ok(format!(
            "{resource} is already on {node}, and prefers it {stays}"
        ));
    } else if let Some(why) = why_unmanaged(world.state, resource, None) {
        format!("does not move while {why}")
    } else if let Some(why) = outranked {
        format!("the scheduler does not choose that node ({why})")
    } else if active.is_empty() {
        "it is not running now".to_owned()
    } else {
        return Ok(format!("{resource} will run on {node} {stays}"));
    };
    Ok(format!(
        "{resource} prefers {node}, but {obstacle}; the preference stays {stays}"
    ))
}

/// What a ban will do.
fn banned(
    world: &World<'_>,
    resource: &str,
    node: &NodeName,
    changes: &[(String, Option<MoveRecord>)],
    stays: &str,
) -> String {
    let obstacle = if !active_on(world.state, resource).contains(node) {
        None
    } else if let Some(why) = why_unmanaged(world.state, resource, Some(node)) {
        Some(format!("but keeps running there while {why}"))
    } else {
        placement::is_left_without_node(world, resource, node, changes)
            .then(|| "and will stop: no other node can run it".to_owned())
    };
    match obstacle {
        None => format!("{resource} is banned from {node} {stays}"),
        Some(what) => format!("{resource} is banned from {node}, {what}; the ban stays {stays}"),
    }
}

fn is_ban(record: &MoveRecord) -> bool {
    record.score.starts_with('-')
}

fn in_words(record: &MoveRecord) -> String {
    let how = if is_ban(record) {
        "banned from"
    } else {
        "moved to"
    };
    format!("{} is {how} {}", record.resource, record.node)
}

/// The moves and bans in force that were asked for under the name of the group or clone around it, or of another part of that.
fn of_relatives<'w>(
    world: &'w World<'_>,
    resource: &'w str,
) -> impl Iterator<Item = &'w MoveRecord> {
    world.state.moves.values().filter(move |other| {
        other.resource != resource
            && other
                .expires_wall_ms
                .is_none_or(|at| at > world.now.wall_ms)
            && view::go_together(&world.state.configuration, resource, &other.resource)
    })
}

pub(super) fn clear(
    world: &World<'_>,
    resource: &str,
    node: Option<&NodeName>,
    who: String,
) -> Result<(String, Entry), Box<Response>> {
    let changes: Vec<(String, Option<MoveRecord>)> = world
        .state
        .moves
        .iter()
        .filter(|(_, record)| {
            record.resource == resource && node.is_none_or(|node| record.node == *node)
        })
        .map(|(id, _)| (id.clone(), None))
        .collect();
    let is_meant = |other: &&MoveRecord| node.is_none_or(|node| other.node == *node);
    let stays = of_relatives(world, resource).find(is_meant).map(|other| {
        let (what, name) = (in_words(other), &other.resource);
        format!(
            "{what}, which also applies to {resource}; to remove that, run `quorate clear {name}`"
        )
    });
    if changes.is_empty() {
        let elsewhere = "`quorate status` lists the active moves and bans";
        return Err(Refusal::NothingToClear {
            resource: resource.to_owned(),
            advice: stays.unwrap_or_else(|| elsewhere.to_owned()),
        }
        .into());
    }
    let wall_ms = world.now.wall_ms;
    let text = match stays {
        Some(stays) => format!("cleared, but {stays}"),
        None => {
            let removed = changes.iter().map(|(id, _)| &world.state.moves[id]);
            let removed = removed.map(|record| match is_ban(record) {
                true => format!("the ban from {}", record.node),
                false => format!("the move to {}", record.node),
            });
            let unmanaged = why_unmanaged(world.state, resource, None);
            let note =
                unmanaged.map_or_else(String::new, |why| format!("; nothing moves while {why}"));
            format!("{resource}: removed {}{note}", listed(removed))
        }
    };
    Ok((
        text,
        Entry::Moves {
            changes,
            who,
            wall_ms,
        },
    ))
}
