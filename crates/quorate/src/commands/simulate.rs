//! `quorate simulate`: `crm_simulate` with the global options.

use quorate_client::context::Context;
use quorate_client::error::Result;
use quorate_compat::simulate;

/// Arguments.
pub type Args = simulate::Args;

/// Simulates.
pub fn run(args: Args, context: &Context) -> Result {
    simulate::run(&args, context)
}
