//! `quorate online [NODE]`: let a node run resources again.

use quorate_client::connection::{self, who};
use quorate_client::context::Context;
use quorate_client::error::Result;
use quorate_core::api::admin::{Lifetime, Request, Switch};

/// Arguments.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// The node [default: this node].
    node: Option<String>,
}

/// Asks for it.
pub fn run(args: Args, context: &Context) -> Result {
    let node = connection::node_or_own(context, args.node)?;
    let lifetime = Lifetime::Forever;
    connection::change(
        context,
        &Request::Standby {
            node,
            switch: Switch::Off,
            lifetime,
            who: who(),
        },
    )
}
