//! Maintenance: that of the cluster is an option of its configuration, that of a node an attribute.
//!
//! Only the option keeps everything from being fenced: an attribute of a node reaches the primitives there, and a group or
//! clone around them counts as managed all the same.

use super::effects::listed;
use super::{attribute, attributes, configured, member};
use crate::api::admin::{Lifetime, Response, Switch};
use crate::api::reason::{ChangeEvent, Refusal};
use crate::base::ids::{NodeName, base};
use crate::manager::world::World;
use crate::state::document;
use crate::state::entry::Entry;
use crate::state::facts;
use crate::state::running;

/// What the operator is told, and the entry; none where it is so already.
type Proposal = Result<(String, Option<Entry>), Box<Response>>;

pub(super) fn maintenance(
    world: &World<'_>,
    node: Option<NodeName>,
    switch: Switch,
    who: String,
) -> Proposal {
    match node {
        Some(node) => of_node(world, &node, switch, who),
        None => of_cluster(world, switch, who),
    }
}

fn of_cluster(world: &World<'_>, switch: Switch, who: String) -> Proposal {
    let state = world.state;
    let wanted = switch == Switch::On;
    let told = match switch {
        Switch::On => {
            "the cluster is in maintenance: nothing is started, stopped, recovered or fenced (to end it: quorate maintenance off)"
                .to_owned()
        }
        Switch::Off => match still_resting(world).as_slice() {
            [] => "resources are managed again".to_owned(),
            rest => format!(
                "resources are managed again; still unmanaged: {}",
                rest.join(", ")
            ),
        },
    };
    if facts::is_in_maintenance(state) == wanted {
        let told = match switch {
            Switch::On => format!("nothing changed: {told}"),
            Switch::Off => match still_resting(world).join(", ") {
                rest if rest.is_empty() => {
                    "nothing changed: the cluster is not in maintenance".to_owned()
                }
                rest => format!(
                    "nothing changed: the cluster is not in maintenance; still unmanaged: {rest}"
                ),
            },
        };
        return Ok((told, None));
    }
    let text = running::in_maintenance(&state.document.text, switch)?;
    let entry = Entry::Configure {
        text,
        based_on: state.document.revision,
        who,
        wall_ms: world.now.wall_ms,
    };
    Ok((told, Some(entry)))
}

/// Refuses a node's maintenance that would end by itself with its boot: nobody would look then at what was moved away by hand.
pub(super) fn lasts(
    node: &NodeName,
    (attribute, value): (&str, &str),
    lifetime: Lifetime,
) -> Result<(), Box<Response>> {
    if attribute == "maintenance" && document::is_true(value) && lifetime == Lifetime::Reboot {
        return Err(Refusal::TransientMaintenance { node: node.clone() }.into());
    }
    Ok(())
}

/// Nodes and resources that the end of the cluster's maintenance leaves alone.
fn still_resting(world: &World<'_>) -> Vec<String> {
    let is_on = |value: Option<&str>| value.is_some_and(document::is_true);
    let state = world.state;
    let rests = |node: &&NodeName| {
        is_on(attribute(world, node, "maintenance", Lifetime::Forever).as_deref())
    };
    let nodes = state.members.keys().filter(rests);
    let nodes = nodes.map(|node| format!("node {node} (quorate maintenance off {node})"));
    let resources = state.configuration.primitives().filter_map(|primitive| {
        let why = facts::why_left_alone(&state.configuration, &primitive.id)?;
        Some(format!("{} ({why})", primitive.id))
    });
    nodes.chain(resources).collect()
}

fn of_node(world: &World<'_>, node: &NodeName, switch: Switch, who: String) -> Proposal {
    let node = member(world, node)?;
    let what = match switch {
        Switch::On => ChangeEvent::MaintenanceOn { node: node.clone() },
        Switch::Off => ChangeEvent::MaintenanceOff { node: node.clone() },
    };
    let was_on = attribute(world, &node, "maintenance", Lifetime::Forever)
        .is_some_and(|value| document::is_true(&value));
    let told = match switch {
        Switch::On if was_on => format!(
            "nothing changed: {node} is already in maintenance (to end it: quorate maintenance off {node})"
        ),
        Switch::Off if !was_on && facts::is_in_maintenance(world.state) => format!(
            "nothing changed: {node} is in maintenance because the whole cluster is (to end it: quorate maintenance off)"
        ),
        Switch::Off if !was_on => format!("nothing changed: {node} is not in maintenance"),
        Switch::On => format!(
            "{node} is in maintenance: nothing is started, stopped or recovered there (to end it: quorate maintenance off {node}). It \
             is still fenced if it stops responding; only `quorate maintenance on`, without a node, suspends fencing"
        ),
        Switch::Off if facts::is_in_maintenance(world.state) => format!(
            "ended the maintenance of {node}, but the whole cluster is still in maintenance (to end it: quorate maintenance off)"
        ),
        Switch::Off => {
            let unmanaged = facts::left_alone(&world.state.configuration);
            let held = world.state.held_by(&node);
            match listed(held.filter(|id| unmanaged.contains(base(id)))) {
                rest if rest.is_empty() => format!("resources on {node} are managed again"),
                rest => format!("{node} is no longer in maintenance; still unmanaged: {rest}"),
            }
        }
    };
    let value = match switch {
        Switch::On => Some("true".to_owned()),
        // Without a value of its own the node would have that of the configuration.
        Switch::Off => configured(world, &node, "maintenance").map(|_| "false".to_owned()),
    };
    let change = (node, "maintenance".to_owned(), value, Lifetime::Forever);
    let entry = attributes(world, vec![change], who, what.stored());
    Ok((told, Some(entry)))
}
