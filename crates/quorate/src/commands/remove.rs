//! `quorate remove NODE`: take a member out of the cluster.

use quorate_client::configure::{Impact, confirm_effect};
use quorate_client::connection::{self, who};
use quorate_client::context::Context;
use quorate_client::error::Result;
use quorate_core::api::admin::Request;

/// Arguments.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// The node to remove. It should be drained (`quorate standby NODE`) or permanently gone.
    node: String,
}

/// Removes it.
pub fn run(args: Args, context: &Context) -> Result {
    let node = connection::must_be_member(context, &args.node)?;
    let question = format!(
        "Node `{node}` will be removed from the cluster. To return, it must join again with a new token."
    );
    confirm_effect(context, &question, |now| {
        Ok(Impact::removal_text(now, &node))
    })?;
    connection::change(context, &Request::remove(node, who()))
}
