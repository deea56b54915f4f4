//! `quorate clear RESOURCE [NODE]`: take back moves and bans.

use quorate_core::api::admin::Request;
use quorate_core::base::ids::NodeName;

use crate::cli::context::Context;
use crate::cli::error::Result;
use crate::client::{self, who};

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
    client::change(context, &request)
}
