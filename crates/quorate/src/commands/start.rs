//! `quorate start RESOURCE`: what was stopped by hand may run again.

use quorate_core::api::admin::Switch;

use crate::cli::context::Context;
use crate::cli::error::Result;
use crate::configure::{Wait, switch};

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
