//! `quorate connect`: the connector on an application's host.

use std::path::{Path, PathBuf};

use quorate_client::context::Context;
use quorate_client::error::{Error, ErrorCode, Exit, Result};
use quorate_client::reader::Source;
use quorate_connect::Check;
use quorate_connect::settings::{FILE, Settings};
use serde_json::json;

/// Arguments.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// The settings, which `quorate render --client` writes for each account. SIGHUP reads them again.
    #[arg(long, value_name = "FILE", default_value = FILE)]
    config: PathBuf,
    /// Try each login at each server, print the results, and exit with 6 if one fails.
    #[arg(long)]
    check: bool,
}

fn read(path: &Path) -> Result<Settings> {
    let source = Source::read(path).map_err(|error| Error {
        help: "`quorate render site.toml DIR --client` writes connect.toml for each account"
            .to_owned(),
        ..error
    })?;
    Settings::parse(source.exact_text()?).map_err(|invalid| {
        Error::new(
            ErrorCode::InvalidFile,
            format!("{}: {}", source.name, invalid.reason),
            invalid.help,
        )
        .exit(Exit::Configuration)
    })
}

fn failed(error: quorate_connect::Error) -> Error {
    match error {
        quorate_connect::Error::Listen { .. } => Error::new(
            ErrorCode::CannotListen,
            error.to_string(),
            "choose another place in `listen`; a socket's directory must exist",
        ),
        quorate_connect::Error::System(_) => Error::new(ErrorCode::System, error.to_string(), ""),
    }
}

/// Runs until it is stopped, or checks once.
pub fn run(args: Args, context: &Context) -> Result {
    let settings = read(&args.config)?;
    if !args.check {
        quorate_connect::run(settings, || {
            read(&args.config).map_err(|error| error.reason)
        })
        .map_err(failed)?;
        return Ok(Exit::Done);
    }
    let checks = quorate_connect::check(&settings).map_err(failed)?;
    if context.json {
        let one = |check: &Check| json!({"server": check.way.name, "address": check.way.address, "account": check.user, "writer": check.result.as_ref().ok(), "error": check.result.as_ref().err()});
        println!(
            "{}",
            json!({"checks": Vec::from_iter(checks.iter().map(one))})
        );
    }
    for Check { way, user, result } in checks.iter().filter(|_| !context.json) {
        let outcome = result.as_ref().map_or_else(
            |reason| format!("FAILED: {reason}"),
            |writer| format!("the writer is {writer}"),
        );
        context.say(&format!(
            "{user} at {} ({}): {outcome}",
            way.name, way.address
        ));
    }
    Ok(if checks.iter().all(|check| check.result.is_ok()) {
        Exit::Done
    } else {
        Exit::Attention
    })
}
