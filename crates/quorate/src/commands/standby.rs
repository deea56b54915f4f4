//! `quorate standby [NODE]`: move the resources off a node.

use std::io::IsTerminal;

use quorate_core::api::admin::{Lifetime, Request, Switch};
use quorate_core::base::ids::NodeName;
use quorate_core::state::devices;
use quorate_core::state::facts::member_named;

use crate::cli::context::Context;
use crate::cli::error::Result;
use crate::client::{self, who};
use crate::configure::{Current, Impact};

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
    let node = client::node_or_own(context, args.node)?;
    let lifetime = if args.until_reboot {
        Lifetime::Reboot
    } else {
        Lifetime::Forever
    };
    warn(context, &node)?;
    client::change(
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
    let mut state = current.state.clone();
    let Some(member) = member_named(&state, &node.0).cloned() else {
        return Ok(());
    };
    if let Some(status) = state.nodes.get_mut(&member) {
        let standby = ("standby".to_owned(), "on".to_owned());
        status.permanent.extend([standby]);
    }
    let mut ended = Impact::after(&current, state).ended;
    // That of two servers one cannot be fenced by the other's device meanwhile is what standby is like.
    let devices = devices::all(&current.state.configuration);
    ended.retain(|name| devices.iter().all(|device| device.id != *name));
    if ended.is_empty() {
        return Ok(());
    }
    let warning = format!(
        "With {member} in standby, no node can run {}.",
        ended.join(", ")
    );
    if std::io::stdin().is_terminal() {
        return context.confirm(&warning);
    }
    eprintln!("{warning}");
    Ok(())
}
