//! `quorate online [NODE]`: let a node run resources again.

use quorate_core::api::admin::{Lifetime, Request, Switch};

use crate::cli::context::Context;
use crate::cli::error::Result;
use crate::client::{self, who};

/// Arguments.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// The node [default: this node].
    node: Option<String>,
}

/// Asks for it.
pub fn run(args: Args, context: &Context) -> Result {
    let node = client::node_or_own(context, args.node)?;
    let lifetime = Lifetime::Forever;
    client::change(
        context,
        &Request::Standby {
            node,
            switch: Switch::Off,
            lifetime,
            who: who(),
        },
    )
}
