//! `quorate reprobe [NODE]`: find out anew what runs where.

use quorate_client::connection::{self, who};
use quorate_client::context::Context;
use quorate_client::error::Result;
use quorate_core::api::admin::Request;
use quorate_core::base::ids::NodeName;

/// Arguments.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// Reprobe only this node [default: all].
    node: Option<String>,
}

/// Asks for it.
pub fn run(args: Args, context: &Context) -> Result {
    connection::change(
        context,
        &Request::Reprobe {
            node: args.node.map(NodeName),
            who: who(),
        },
    )
}
