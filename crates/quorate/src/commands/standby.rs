//! `quorate standby [NODE]`: move the resources off a node.

use std::io::IsTerminal;

use quorate_client::configure::{Current, Impact, confirm_shown};
use quorate_client::connection::{self, who};
use quorate_client::context::Context;
use quorate_client::error::Result;
use quorate_core::api::admin::{Lifetime, Request, Switch};
use quorate_core::base::ids::NodeName;
use quorate_core::state::devices;
use quorate_core::state::facts::member_named;

/// Arguments.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// The node [default: this node].
    node: Option<String>,
    /// End standby when the node next starts.
    #[arg(long)]
    until_reboot: bool,
}

/// Asks for it.
pub fn run(args: Args, context: &Context) -> Result {
    let node = connection::node_or_own(context, args.node)?;
    let lifetime = if args.until_reboot {
        Lifetime::Reboot
    } else {
        Lifetime::Forever
    };
    warn(context, &node)?;
    connection::change(
        context,
        &Request::Standby {
            node,
            switch: Switch::On,
            lifetime,
            who: who(),
        },
    )
}

/// Standby is meant to have services elsewhere. Where they would run nowhere the operator is asked; a script is told, and goes on.
fn warn(context: &Context, node: &NodeName) -> Result<()> {
    let current = Current::fetch(context)?;
    let Some(member) = member_named(&current.state, &node.0) else {
        return Ok(());
    };
    let (effect, is_harmful) = effect_of(&current, member);
    if !is_harmful {
        return Ok(());
    }
    eprint!("{effect}");
    if !std::io::stdin().is_terminal() {
        return Ok(());
    }
    let question = format!("{member} will be put in standby.");
    confirm_shown(context, effect, &question, |now| {
        Ok(effect_of(now, member).0)
    })
}

/// The effect as lines for the operator, and whether a service is left without a node or its majority.
pub(super) fn effect_of(current: &Current, member: &NodeName) -> (String, bool) {
    let mut state = current.state.clone();
    if let Some(status) = state.nodes.get_mut(member) {
        let standby = ("standby".to_owned(), "on".to_owned());
        status.permanent.extend([standby]);
    }
    let impact = Impact::after(current, state);
    let mut ended = impact.ended.clone();
    // That of two servers one cannot be fenced by the other's device meanwhile is what standby is like.
    let devices = devices::all(&current.state.configuration);
    ended.retain(|name| devices.iter().all(|device| device.id != *name));
    let mut text = impact.text();
    if !ended.is_empty() {
        let names = ended.join(", ");
        text += &format!("With {member} in standby, no node can run {names}.\n");
    }
    (text, !ended.is_empty() || !impact.objections.is_empty())
}
