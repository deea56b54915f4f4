//! `quorate remove NODE`: take a member out of the cluster.

use quorate_core::api::admin::Request;

use crate::cli::context::Context;
use crate::cli::error::Result;
use crate::client::{self, who};
use crate::configure::{Impact, confirm_effect};

/// Arguments.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// The node to remove. It should be drained (`quorate standby NODE`) or permanently gone.
    node: String,
}

/// Removes it.
pub fn run(args: Args, context: &Context) -> Result {
    let node = client::must_be_member(context, &args.node)?;
    let question = format!(
        "Node `{node}` will be removed from the cluster. To return, it must join again with a new token."
    );
    confirm_effect(context, &question, |now| {
        Ok(Impact::removal_text(now, &node))
    })?;
    client::change(context, &Request::remove(node, who()))
}
