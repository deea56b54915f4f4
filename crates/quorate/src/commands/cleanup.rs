//! `quorate cleanup [RESOURCE]`: forget failures and probe again.

use quorate_core::api::admin::Request;
use quorate_core::base::ids::NodeName;

use crate::cli::context::Context;
use crate::cli::error::Result;
use crate::client::{self, who};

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
    client::change(context, &request)
}
