//! `quorate stop RESOURCE`: it stays stopped until it is started again.

use quorate_client::configure::{Wait, switch};
use quorate_client::context::Context;
use quorate_client::error::Result;
use quorate_core::api::admin::Switch;

/// Arguments.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// The primitive, group or clone. Resources that depend on it also stop.
    resource: String,
    /// Do not wait until the resource has stopped.
    #[arg(long)]
    no_wait: bool,
}

/// Stops it.
pub fn run(args: Args, context: &Context) -> Result {
    let wait = Wait::unless(args.no_wait);
    switch(context, &args.resource, Switch::Off, wait)
}
