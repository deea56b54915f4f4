//! Fencing on an operator's word, and what he says of a node that is off.

use super::{member, refusal};
use crate::admin::{FenceAction, Response};
use crate::entry::Entry;
use crate::facts;
use crate::fencing::{FenceRequest, Waiter};
use crate::ids::NodeName;
use crate::outbox::Outbox;
use crate::state::{
    ClusterState, Evidence, FenceOutcome, FenceRecord, Member, MemberRole, Presence,
};
use crate::world::World;

pub(super) fn confirm(
    world: &World<'_>,
    node: &NodeName,
    who: &str,
) -> Result<(String, Entry), Box<Response>> {
    if let Some(removed) = world.departing(node)
        && facts::member_named(world.state, &removed.0).is_none()
    {
        let told = format!("{removed} counts as off: nobody waits for its word any more");
        return Ok((told, vouched(world, removed, who)));
    }
    let node = member(world, node)?;
    let presence = world.state.node(&node).map(|status| status.presence);
    if world.answers(&node).is_some() {
        return Err(refusal(
            format!("{node} answers: it is not off"),
            format!("fence it: quorate fence {node}"),
        ));
    }
    // One that left in good order, or ran out of its time, may have left running what nobody manages; then its power went.
    let has_ended = matches!(presence, Some(Presence::Left | Presence::Expired));
    let may_run = has_ended && world.state.held_by(&node).next().is_some();
    if presence != Some(Presence::Lost) && !may_run {
        return Err(refusal(
            format!("{node} does not wait for a confirmation"),
            "see its state with: quorate status",
        ));
    }
    let entry = vouched(world, &node, who);
    Ok((format!("{node} counts as fenced"), entry))
}

fn vouched(world: &World<'_>, node: &NodeName, who: &str) -> Entry {
    Entry::Fencing(FenceRecord {
        target: node.clone(),
        boot: world.state.boot(node),
        action: "off".to_owned(),
        devices: vec![format!("the word of {who}")],
        by: world.name.clone(),
        reason: "an operator confirmed that it is off".to_owned(),
        outcome: FenceOutcome::Confirmed(Evidence::Operator),
        wall_ms: world.now.wall_ms,
        took_ms: 0,
        is_ordered: true,
    })
}

pub(super) fn removable(world: &World<'_>, node: &NodeName) -> Result<(), Box<Response>> {
    let members = &world.state.members;
    let votes =
        |(name, member): (&NodeName, &Member)| name != node && member.role == MemberRole::Voter;
    if !members.iter().any(votes) {
        return Err(refusal(
            format!("{node} is the only one that votes: without it there is no cluster"),
            "let another server join first; or end the cluster there: `systemctl disable --now quorate`, then `quorate leave --wipe`",
        ));
    }
    let held: Vec<&str> = world.state.held_by(node).collect();
    let is_online = world
        .state
        .node(node)
        .is_some_and(|status| status.presence == Presence::Online);
    if !held.is_empty() {
        let help = if is_online {
            format!("move its resources away first: quorate standby {node}")
        } else {
            format!(
                "fence it first: quorate fence {node}; where no device can, look that it is off, then: quorate fence \
                 confirm {node}"
            )
        };
        return Err(refusal(
            format!("{node} may be running {}", held.join(", ")),
            help,
        ));
    }
    let is_unwatched = is_online && facts::takes_part(world.state, node);
    match left_to_hands(world.state, node).filter(|_| is_unwatched) {
        Some(why) => Err(refusal(
            format!("{why}: nobody knows what was started on {node} by hand"),
            format!(
                "end that first; or stop its daemon (systemctl stop quorate), which looks, and then, on another server: quorate remove {node}"
            ),
        )),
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
    alone.first().map(|id| format!("{id} is not managed"))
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
        return Err(refusal(
            format!("{node} leads the cluster and does not fence itself"),
            "`quorate fence` of this version hands the lead over first",
        ));
    }
    out.fences.push(FenceRequest {
        boot: world.state.boot(&node),
        target: node,
        action,
        reason: format!("{who} asked for it"),
        waiter: Waiter::Request(id),
        yields_ms: 0,
    });
    Ok(())
}
