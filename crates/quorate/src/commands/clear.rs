//! `quorate clear RESOURCE [NODE]`: take back moves and bans.

use quorate_core::api::admin::Request;
use quorate_core::base::ids::NodeName;

use crate::client::{self, who};
use crate::context::Context;
use crate::error::Result;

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
