//! `quorate metrics`.

use quorate_client::configure::Current;
use quorate_client::context::Context;
use quorate_client::error::{Exit, Result};
use quorate_status::metrics;

/// Arguments.
#[derive(Debug, clap::Args)]
pub struct Args {}

/// Prints what `quorate web` serves at `/metrics`.
pub fn run(Args {}: Args, context: &Context) -> Result {
    let current = Current::fetch_or_time_out(context);
    let answer = current.as_ref().ok().map(|it| (&it.state, &it.local));
    print!("{}", metrics::text(answer));
    Ok(match current {
        Ok(_) => Exit::Done,
        Err(error) => {
            eprint!("{}", error.lines());
            error.exit
        }
    })
}
