//! `quorate renew`: renews this host's service certificates and token keys, and reports them to the cluster.

use std::path::PathBuf;
use std::time::Duration;

use quorate_client::connection::{self, Client};
use quorate_client::context::Context;
use quorate_client::error::{Error, ErrorCode, Exit, Result};
use quorate_client::reader::Source;
use quorate_core::api::admin::{Access, Lifetime, Request};
use quorate_core::base::ids::NodeName;
use quorate_credentials::host::{Config, Options, Outcome, renew};
use quorate_status::credentials::{ATTRIBUTE, Expiry, Report};
use serde_json::json;

/// Arguments.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// Replace the certificates although they are not due.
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
    let invalid = |reason: String| {
        let help =
            "run this as root, on a host of a site with [security]; `quorate up` writes the file";
        Error::new(ErrorCode::InvalidFile, reason, help).exit(Exit::Configuration)
    };
    let source = Source::read(&args.config).map_err(|error| invalid(error.reason))?;
    // The parser's message could quote the seed of the token keys.
    let config: Config = toml::from_str(source.exact_text()?)
        .map_err(|_| invalid(format!("{} is damaged", source.name)))?;
    let options = Options {
        is_check: args.check,
        is_forced: args.force,
        only_accepts: args.accept,
    };
    let outcome = renew(&config, options, quorate_node::clock::wall_s());
    // At boot the daemon does not run yet. The timer's next run reports then.
    if !args.check && !args.accept && publish(&outcome, context).is_err() {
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

/// Writes to the cluster's log only if the report has changed.
fn publish(outcome: &Outcome, context: &Context) -> Result<()> {
    let expiries = outcome.expiries.iter().map(|(name, it)| {
        let (overdue_s, ends_s) = (it.overdue_s, it.ends_s);
        (name.clone(), Expiry { overdue_s, ends_s })
    });
    let report = json!(Report {
        expiries: expiries.collect(),
        errors: outcome.errors.clone(),
    });
    let (state, local) = connection::fetch(context)?;
    let node = NodeName(local.name);
    let known = state
        .nodes
        .get(&node)
        .and_then(|it| it.permanent.get(ATTRIBUTE));
    if known == Some(&report.to_string()) {
        return Ok(());
    }
    let mut client = Client::connect(context)?;
    client.timeout(Some(Duration::from_secs(10)));
    let request = Request::Attribute {
        who: format!("agent@{node}"),
        node,
        name: ATTRIBUTE.to_owned(),
        access: Access::Set(report.to_string()),
        lifetime: Lifetime::Forever,
    };
    client.ask(&request).map(drop)
}
