//! `quorate cleanup [RESOURCE]`: forget failures and probe again.

use quorate_client::connection::{self, who};
use quorate_client::context::Context;
use quorate_client::error::Result;
use quorate_core::api::admin::Request;
use quorate_core::base::ids::NodeName;

/// Arguments.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// The resource to clean up [default: all].
    resource: Option<String>,
    /// Clean up only on this node.
    #[arg(long)]
    node: Option<String>,
}

/// Asks for it.
pub fn run(args: Args, context: &Context) -> Result {
    let request = Request::Cleanup {
        resource: args.resource,
        node: args.node.map(NodeName),
        who: who(),
    };
    connection::change(context, &request)
}
