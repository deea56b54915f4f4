//! `quorate ban RESOURCE [NODE]`.

use quorate_client::connection::{self, who};
use quorate_client::context::Context;
use quorate_client::error::Result;
use quorate_core::api::admin::Request;
use quorate_core::base::ids::NodeName;
use quorate_status::duration;

/// Arguments.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// The resource to ban.
    resource: String,
    /// The node to ban it from [default: its current node].
    node: Option<String>,
    /// Remove the ban after this time (`1h`, `30m`) [default: keep it until `quorate clear`].
    #[arg(long = "for", value_name = "TIME", value_parser = duration::parse)]
    expires_ms: Option<u64>,
}

/// Asks for it.
pub fn run(args: Args, context: &Context) -> Result {
    let request = Request::Ban {
        resource: args.resource,
        node: args.node.map(NodeName),
        expires_ms: args.expires_ms,
        who: who(),
    };
    connection::change(context, &request)
}
