//! `quorate restart RESOURCE`: stop and start, both done by the cluster.

use quorate_client::configure::{Wait, restart};
use quorate_client::context::Context;
use quorate_client::error::Result;

/// Arguments.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// The primitive, group or clone. Resources that depend on it also restart.
    resource: String,
    /// Restart only on this node, for example to restart a clone one instance at a time.
    #[arg(long)]
    node: Option<String>,
    /// Do not wait until the resource is running again.
    #[arg(long)]
    no_wait: bool,
}

/// Restarts it.
pub fn run(args: Args, context: &Context) -> Result {
    let wait = Wait::unless(args.no_wait);
    restart(context, &args.resource, args.node.as_deref(), wait)
}
