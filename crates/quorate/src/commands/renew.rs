//! `quorate renew`: renews this host's service certificates and token keys, and reports them to the cluster.

use std::path::PathBuf;

use quorate_client::context::Context;
use quorate_client::error::{Error, ErrorCode, Exit, Result};
use quorate_credentials::host::{Options, renew};
use quorate_watch::renewal;
use serde_json::json;

/// Arguments.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// Replace the certificates although they are not due, or the other hosts' clocks differ.
    #[arg(long, conflicts_with = "accept")]
    force: bool,
    /// Change nothing, and exit with 6 if something is due.
    #[arg(long)]
    check: bool,
    /// Only make Keystone accept the token keys of these settings. `quorate up` does this on all
    /// controllers before it changes the settings.
    #[arg(long)]
    accept: bool,
    /// The settings that `quorate up` has written (`-` for standard input).
    #[arg(long, value_name = "FILE", default_value = quorate_site::RENEWAL_FILE)]
    config: PathBuf,
}

/// Renews what is due.
pub fn run(args: Args, context: &Context) -> Result {
    let config = renewal::settings(&args.config)?;
    let now_ms = quorate_node::clock::wall_ms();
    if !args.force && !args.check {
        renewal::check_clock(context, now_ms)?;
    }
    let options = Options {
        is_check: args.check,
        is_forced: args.force,
        only_accepts: args.accept,
    };
    let outcome = renew(&config, options, now_ms / 1000);
    // At boot the daemon does not run yet. `quorate watch` reports then.
    if !args.check && !args.accept && renewal::publish(&outcome, context).is_err() {
        context.note("The cluster is not reachable, so `quorate status` does not show this run.");
    }
    if !outcome.errors.is_empty() {
        let help =
            "correct the cause, and run `quorate renew` again; `quorate up` restores missing files";
        return Err(Error::new(
            ErrorCode::Credentials,
            outcome.errors.join("\n"),
            help,
        ));
    }
    let changes = outcome.changes;
    match (context.json, changes.is_empty()) {
        (true, _) => println!("{}", json!({ "changes": changes, "is_check": args.check })),
        (false, true) => println!("Nothing is due."),
        (false, false) => {
            let state = if args.check { "Due" } else { "Done" };
            changes.iter().for_each(|it| println!("{state}: {it}"));
        }
    }
    Ok(match args.check && !changes.is_empty() {
        true => Exit::Attention,
        false => Exit::Done,
    })
}
