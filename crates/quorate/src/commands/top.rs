//! `quorate top`.

use std::io::IsTerminal;

use quorate_client::context::Context;
use quorate_client::error::{Error, ErrorCode, Exit, Result};

/// Arguments.
#[derive(Debug, clap::Args)]
#[command(after_help = "Press ? for the keys. Set NO_COLOR to turn colours off.")]
pub struct Args {}

/// Shows the view until the operator quits.
pub fn run(Args {}: Args, context: &Context) -> Result {
    if context.json || !std::io::stdout().is_terminal() || !std::io::stdin().is_terminal() {
        let help = "use `quorate status --watch` in scripts; with ssh, pass -t";
        return Err(
            Error::new(ErrorCode::Usage, "`quorate top` needs a terminal", help).exit(Exit::Usage),
        );
    }
    quorate_client::configure::Current::fetch_or_time_out(context)?;
    quorate_console::top::run(context).map_err(|error| {
        Error::new(
            ErrorCode::Io,
            format!("cannot use the terminal: {error}"),
            "",
        )
    })?;
    Ok(Exit::Done)
}
