//! `quorate start RESOURCE`: what was stopped by hand may run again.

use quorate_client::configure::{Wait, switch};
use quorate_client::context::Context;
use quorate_client::error::Result;
use quorate_core::api::admin::Switch;

/// Arguments.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// The resource to start.
    resource: String,
    /// Do not wait until the resource is running.
    #[arg(long)]
    no_wait: bool,
}

/// Starts it.
pub fn run(args: Args, context: &Context) -> Result {
    let wait = Wait::unless(args.no_wait);
    switch(context, &args.resource, Switch::On, wait)
}
