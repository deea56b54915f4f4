//! `quorate clear RESOURCE [NODE]`: take back moves and bans.

use quorate_client::connection::{self, who};
use quorate_client::context::Context;
use quorate_client::error::Result;
use quorate_core::api::admin::Request;
use quorate_core::base::ids::NodeName;

/// Arguments.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// The resource whose moves and bans are removed.
    resource: String,
    /// Remove only those for this node.
    node: Option<String>,
}

/// Asks for it.
pub fn run(args: Args, context: &Context) -> Result {
    let request = Request::Clear {
        resource: args.resource,
        node: args.node.map(NodeName),
        who: who(),
    };
    connection::change(context, &request)
}
