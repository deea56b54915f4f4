//! `quorate reprobe [NODE]`: find out anew what runs where.

use quorate_core::api::admin::Request;
use quorate_core::base::ids::NodeName;

use crate::cli::context::Context;
use crate::cli::error::Result;
use crate::client::{self, who};

/// Arguments.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// Reprobe only this node [default: all].
    node: Option<String>,
}

/// Asks for it.
pub fn run(args: Args, context: &Context) -> Result {
    client::change(
        context,
        &Request::Reprobe {
            node: args.node.map(NodeName),
            who: who(),
        },
    )
}
