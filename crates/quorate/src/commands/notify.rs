//! `quorate notify`.

use std::path::PathBuf;

use quorate_client::connection;
use quorate_client::context::Context;
use quorate_client::error::{Error, ErrorCode, Exit, Result};
use quorate_probe::settings;
use serde_json::json;

/// Arguments.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// Send a test message from this host to each recipient, and exit with 6 if one fails.
    #[arg(long, required = true)]
    test: bool,
    /// The settings that `quorate up` has written.
    #[arg(long, value_name = "FILE", default_value = settings::FILE)]
    config: PathBuf,
}

/// Runs it.
pub fn run(args: Args, context: &Context) -> Result {
    let settings = super::watch::read_settings(&args.config)?
        .notify
        .ok_or_else(|| {
            Error::new(
                ErrorCode::Usage,
                "the site names nobody to notify",
                "add [notify] with `mail` or `webhook` to the site file, and run `quorate up`",
            )
            .exit(Exit::Configuration)
        })?;
    let (site, host) = connection::fetch(context).map_or_else(
        |_| ("quorate".to_owned(), "a host without a daemon".to_owned()),
        |(state, local)| (state.cluster, local.name),
    );
    let results = quorate_watch::notify::test(&settings, &site, &host);
    if context.json {
        println!(
            "{}",
            json!({"channels": Vec::from_iter(results.iter().map(|(name, result)| json!({"channel": name, "error": result.as_ref().err()})))})
        );
    }
    for (name, result) in &results {
        context.note(&result.as_ref().map_or_else(
            |error| format!("{name}: FAILED: {error}"),
            |()| format!("{name}: sent"),
        ));
    }
    Ok(if results.iter().all(|(_, result)| result.is_ok()) {
        Exit::Done
    } else {
        Exit::Attention
    })
}
