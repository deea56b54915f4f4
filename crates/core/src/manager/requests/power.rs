//! Fencing on an operator's word, and what he says of a node that is off.

use super::member;
use crate::api::admin::{FenceAction, Response};
use crate::api::reason::{FenceCause, Refusal};
use crate::base::ids::NodeName;
use crate::manager::fencing::{FenceRequest, Waiter};
use crate::manager::outbox::Outbox;
use crate::manager::world::World;
use crate::state::entry::Entry;
use crate::state::facts;
use crate::state::{ClusterState, FenceRecord, Presence};

pub(super) fn confirm(
    world: &World<'_>,
    node: &NodeName,
    who: &str,
) -> Result<(String, Entry), Box<Response>> {
    if let Some(removed) = world.departing(node)
        && facts::member_named(world.state, &removed.0).is_none()
    {
        let told =
            format!("{removed} is recorded as powered off; the cluster no longer waits for it");
        return Ok((told, vouched(world, removed, who)));
    }
    let node = member(world, node)?;
    let presence = world.state.presence(&node);
    if world.answers(&node).is_some() {
        return Err(Refusal::NodeResponds { node }.into());
    }
    // One that left in good order, or ran out of its time, may have left running what nobody manages; then its power went.
    let has_ended = matches!(presence, Some(Presence::Left | Presence::Expired));
    let may_run = has_ended && world.state.held_by(&node).next().is_some();
    if presence != Some(Presence::Lost) && !may_run {
        return Err(Refusal::NothingToConfirm { node }.into());
    }
    let entry = vouched(world, &node, who);
    Ok((format!("{node} is recorded as fenced"), entry))
}

fn vouched(world: &World<'_>, node: &NodeName, who: &str) -> Entry {
    let (boot, wall_ms) = (world.state.boot(node), world.now.wall_ms);
    Entry::Fencing(FenceRecord::confirmed_by_operator(
        node, boot, who, world.name, wall_ms,
    ))
}

pub(super) fn removable(world: &World<'_>, node: &NodeName) -> Result<(), Box<Response>> {
    if world.state.voters().all(|(name, _)| name == node) {
        return Err(Refusal::LastVoter { node: node.clone() }.into());
    }
    let held: Vec<&str> = world.state.held_by(node).collect();
    let is_online = world.state.is_online(node);
    if !held.is_empty() {
        let (node, resources) = (node.clone(), held.join(", "));
        return Err(match is_online {
            true => Refusal::HasResources { node, resources }.into(),
            false => Refusal::OfflineWithResources { node, resources }.into(),
        });
    }
    let is_unwatched = is_online && facts::takes_part(world.state, node);
    match left_to_hands(world.state, node).filter(|_| is_unwatched) {
        Some(why) => Err(Refusal::RemovalUnmanaged {
            node: node.clone(),
            why,
        }
        .into()),
        None => Ok(()),
    }
}

/// Why an operator may have started something there that the log knows nothing of.
fn left_to_hands(state: &ClusterState, node: &NodeName) -> Option<String> {
    if facts::is_in_maintenance(state) {
        return Some("the cluster is in maintenance".to_owned());
    }
    if facts::is_resting(state, node) {
        return Some(format!("{node} is in maintenance"));
    }
    let alone = facts::left_alone(&state.configuration);
    alone.first().map(|id| format!("{id} is unmanaged"))
}

pub(super) fn fence(
    id: u64,
    world: &World<'_>,
    node: &NodeName,
    action: FenceAction,
    who: &str,
    out: &mut Outbox,
) -> Result<(), Box<Response>> {
    let node = member(world, node)?;
    if node == *world.name && action != FenceAction::On {
        return Err(Refusal::FenceLeader { node }.into());
    }
    out.fences.push(FenceRequest {
        boot: world.state.boot(&node),
        target: node,
        action,
        reason: FenceCause::Requested {
            who: who.to_owned(),
        }
        .stored(),
        waiter: Waiter::Request(id),
        yields_ms: 0,
    });
    Ok(())
}
