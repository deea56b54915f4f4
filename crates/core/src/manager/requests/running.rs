//! Resources that an operator stops, starts or restarts.

use super::effects::why_unmanaged;
use super::{done, member, room};
use crate::api::admin::{Response, Switch};
use crate::api::reason::Refusal;
use crate::base::ids::NodeName;
use crate::manager::world::World;
use crate::state::entry::Entry;
use crate::state::running::{switched, to_restart};

/// A change of the configuration, made here: who may stop a resource may not see the passwords in that text.
pub(super) fn run(
    world: &World<'_>,
    resource: &str,
    switch: Switch,
    who: String,
) -> Result<(String, Entry), Box<Response>> {
    let document = &world.state.document;
    let switched = switched(&document.text, resource, switch)?;
    if let Some(text) = &switched.text {
        room::for_elections(world, text)?;
    }
    let unmanaged = why_unmanaged(world.state, resource, None);
    let Some(text) = switched.text else {
        let wanted = match switch {
            Switch::On => "run",
            Switch::Off => "stay stopped",
        };
        let but = unmanaged.map_or_else(String::new, |why| format!(", but {why}"));
        let told = format!("nothing changed: {resource} is already set to {wanted}{but}");
        return Err(Box::new(done(&told)));
    };
    let told = match (switch, unmanaged) {
        (Switch::On, None) => format!("{resource} is set to run"),
        (Switch::Off, None) => {
            format!(
                "{resource} is set to stop, and stays stopped until you run `quorate start {resource}`"
            )
        }
        (Switch::On, Some(why)) => {
            format!("{resource} is set to run, but the cluster does not start it while {why}")
        }
        (Switch::Off, Some(why)) => {
            format!("{resource} is set to stop, but the cluster does not stop it while {why}")
        }
    };
    let entry = Entry::Configure {
        text,
        based_on: document.revision,
        who,
        wall_ms: world.now.wall_ms,
    };
    Ok((told, entry))
}

pub(super) fn restart(
    world: &World<'_>,
    resource: &str,
    node: Option<NodeName>,
    who: String,
) -> Result<(String, Entry), Box<Response>> {
    let node = node.map(|node| member(world, &node)).transpose()?;
    let what = to_restart(world.state, resource, node.as_ref())?;
    if let Some(why) = why_unmanaged(world.state, resource, node.as_ref()) {
        return Err(Refusal::Unmanaged {
            resource: resource.to_owned(),
            why,
        }
        .into());
    }
    let wall_ms = world.now.wall_ms;
    let text = format!("the cluster will stop {resource} and start it again");
    Ok((text, Entry::Restart { what, who, wall_ms }))
}
