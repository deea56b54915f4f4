//! `quorate standby [NODE]`: move the resources off a node.

use std::io::IsTerminal;

use quorate_client::configure::{Current, confirm_shown};
use quorate_client::connection::{self, who};
use quorate_client::context::Context;
use quorate_client::error::Result;
use quorate_core::api::admin::{Lifetime, Request, Switch};
use quorate_core::base::ids::NodeName;
use quorate_core::state::facts::member_named;
use quorate_operations::readiness::standby_effect;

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
    let (effect, obstacle) = standby_effect(&current, member);
    if obstacle.is_none() {
        return Ok(());
    }
    eprint!("{effect}");
    if !std::io::stdin().is_terminal() {
        return Ok(());
    }
    let question = format!("{member} will be put in standby.");
    confirm_shown(context, effect, &question, |now| {
        Ok(standby_effect(now, member).0)
    })
}
