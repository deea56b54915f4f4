//! `quorate remove NODE`: take a member out of the cluster.

use quorate_core::api::admin::Request;

use crate::cli::context::Context;
use crate::cli::error::Result;
use crate::client::{self, who};

/// Arguments.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// The node to remove. It should be drained (`quorate standby NODE`) or permanently gone.
    node: String,
}

/// Removes it.
pub fn run(args: Args, context: &Context) -> Result {
    let node = client::must_be_member(context, &args.node)?;
    context.confirm(&format!(
        "Node `{node}` will be removed from the cluster. To return, it must join again with a new token."
    ))?;
    client::change(context, &Request::remove(node, who()))
}
