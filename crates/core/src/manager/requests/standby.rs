//! Standby of a node.

use super::effects::listed;
use super::{attributes, member, placement};
use crate::api::admin::{Lifetime, Response, Switch};
use crate::api::reason::ChangeEvent;
use crate::base::ids::{NodeName, base};
use crate::manager::world::World;
use crate::state::ClusterState;
use crate::state::entry::Entry;
use crate::state::facts::{self, Quorum, Rules};
use crate::state::{devices, document};

pub(super) fn standby(
    world: &World<'_>,
    node: &NodeName,
    switch: Switch,
    lifetime: Lifetime,
    who: String,
) -> Result<(String, Entry), Box<Response>> {
    let node = member(world, node)?;
    let (word, told) = match switch {
        Switch::On => ("on", entered(world.state, &node)),
        Switch::Off => ("off", left(world, &node)),
    };
    let what = match switch {
        Switch::On => ChangeEvent::StandbyOn { node: node.clone() },
        Switch::Off => ChangeEvent::StandbyOff { node: node.clone() },
    };
    let other = match lifetime {
        Lifetime::Forever => Lifetime::Reboot,
        Lifetime::Reboot | Lifetime::Private => Lifetime::Forever,
    };
    let value = Some(word.to_owned());
    let mut changes = vec![(node.clone(), "standby".to_owned(), value, lifetime)];
    // The one until the next boot wins against the other: it must not say the opposite.
    if switch == Switch::Off || lifetime == Lifetime::Forever {
        changes.push((node, "standby".to_owned(), None, other));
    }
    Ok((told, attributes(world, changes, who, what.stored())))
}

fn is_in_standby(state: &ClusterState, node: &NodeName) -> bool {
    devices::attribute_of(state, node, "standby").is_some_and(document::is_true)
}

fn entered(state: &ClusterState, node: &NodeName) -> String {
    let is = match is_in_standby(state, node) {
        true => "is already",
        false => "is",
    };
    let unmanaged = facts::left_alone_where(&state.configuration, Rules::DoNotHold);
    let (staying, leaving): (Vec<&str>, Vec<&str>) =
        (state.held_by(node)).partition(|id| unmanaged.contains(base(id)));
    let effect = if facts::is_in_maintenance(state) {
        ", but the cluster is in maintenance: what runs there stays until `quorate maintenance off`"
            .to_owned()
    } else if facts::is_resting(state, node) {
        format!(
            ", but also in maintenance: what runs there stays until `quorate maintenance off {node}`"
        )
    } else if !staying.is_empty() {
        format!(", but unmanaged resources stay there: {}", listed(staying))
    } else if leaving.is_empty() {
        "; no service runs there".to_owned()
    } else {
        ": its resources will stop there, and start elsewhere if they can".to_owned()
    };
    format!("{node} {is} in standby{effect} (to undo: quorate online {node})")
}

fn left(world: &World<'_>, node: &NodeName) -> String {
    let state = world.state;
    let cib = facts::cib(state, Quorum::Has, world.now.wall_ms);
    let standing = quorate_scheduler::standing::of(&cib, &placement::options(world));
    if standing
        .nodes
        .get(&node.0)
        .is_some_and(|it| it.is_standby_on_fail)
    {
        return format!(
            "{node} stays in standby, because an operation with on-fail=standby failed there (`quorate status` names the resource; to end \
             it: quorate cleanup RESOURCE)"
        );
    }
    let obstacle = if !state.is_online(node) {
        Some("it is offline")
    } else if !facts::takes_part(state, node) {
        Some("it only votes, and runs no resources")
    } else if facts::is_in_maintenance(state) {
        Some("the cluster is in maintenance, so nothing starts there")
    } else if facts::is_resting(state, node) {
        Some("it is in maintenance, so nothing starts there")
    } else {
        None
    };
    match (is_in_standby(state, node), obstacle) {
        (true, None) => format!("{node} can run resources again"),
        (true, Some(why)) => format!("{node} is no longer in standby, but {why}"),
        (false, None) => format!("{node} was not put in standby: nothing changed"),
        (false, Some(why)) => format!("{node} was not put in standby: nothing changed; {why}"),
    }
}
