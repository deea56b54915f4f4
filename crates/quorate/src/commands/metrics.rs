//! `quorate metrics`.

use crate::cli::context::Context;
use crate::cli::error::{Exit, Result};
use crate::view::{console, metrics};

/// Arguments.
#[derive(Debug, clap::Args)]
pub struct Args {}

/// Prints what `quorate web` serves at `/metrics`.
pub fn run(Args {}: Args, context: &Context) -> Result {
    let current = console::fetch(context);
    print!("{}", metrics::text(current.as_ref().ok()));
    Ok(match current {
        Ok(_) => Exit::Done,
        Err(error) => {
            eprint!("{}", error.lines());
            error.exit
        }
    })
}
