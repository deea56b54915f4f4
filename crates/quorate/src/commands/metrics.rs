//! `quorate metrics`.

use quorate_client::configure::Current;
use quorate_client::context::Context;
use quorate_client::error::{Exit, Result};
use quorate_client::readings;
use quorate_status::metrics;

/// Arguments.
#[derive(Debug, clap::Args)]
pub struct Args {}

/// Prints what `quorate web` serves at `/metrics`.
pub fn run(Args {}: Args, context: &Context) -> Result {
    let current = Current::fetch_or_time_out(context);
    let answer = current.as_ref().ok().map(|it| (&it.state, &it.local));
    let readings = current.as_ref().map(|it| readings::take(context, it));
    print!("{}", metrics::text(answer, &readings.unwrap_or_default()));
    Ok(match current {
        Ok(_) => Exit::Done,
        Err(error) => {
            eprint!("{}", error.lines());
            error.exit
        }
    })
}
