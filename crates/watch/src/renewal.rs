//! Renews this host's certificates and token keys, and reports them to the cluster.

use std::path::Path;
use std::time::Duration;

use quorate_client::configure::Current;
use quorate_client::connection::{self, Client};
use quorate_client::context::Context;
use quorate_client::error::{Error, ErrorCode, Exit, Result};
use quorate_client::reader::Source;
use quorate_credentials::host::{Config, Options, Outcome, renew};
use quorate_node::clock;
use quorate_status::credentials::{Expiry, Report};
use quorate_status::duration;
use quorate_status::sections::CREDENTIALS;

use crate::board::Found;

/// Certificates are valid from a day before they are issued, so a smaller offset shuts out no client.
const OFFSET_MS_MAX: u64 = 3_600_000;

/// Reads the settings that `quorate up` has written.
pub fn settings(path: &Path) -> Result<Config> {
    let invalid = |reason: String| {
        let help =
            "run this as root, on a host of a site with [security]; `quorate up` writes the file";
        Error::new(ErrorCode::InvalidFile, reason, help).exit(Exit::Configuration)
    };
    let source = Source::read(path).map_err(|error| invalid(error.reason))?;
    // The parser's message could quote the seed of the token keys.
    toml::from_str(source.exact_text()?).map_err(|_| invalid(format!("{} is damaged", source.name)))
}

/// Fails if other hosts report, and none of them has about this time. Without quorum their reports may be of any age.
pub fn check_clock(context: &Context, now_ms: i64) -> Result<()> {
    let Ok(Current { state, local, .. }) = Current::fetch(context) else {
        return Ok(());
    };
    let others = state
        .nodes
        .iter()
        .filter(|(name, _)| name.0 != local.name && local.has_quorum);
    let offsets =
        others.filter_map(|(_, it)| Some(it.last_report()?.report.sent_wall_ms.abs_diff(now_ms)));
    match offsets.min().filter(|it| *it > OFFSET_MS_MAX) {
        None => Ok(()),
        Some(ms) => Err(Error::new(
            ErrorCode::Credentials,
            format!(
                "nothing was renewed: this host's clock differs from the other hosts' reports by {}",
                duration::brief(ms)
            ),
            "correct the clock; if it is right, run `quorate renew --force`",
        )),
    }
}

pub(crate) fn periodically(path: &Path, context: &Context) -> Found {
    let now_ms = clock::wall_ms();
    let config = check_clock(context, now_ms)
        .and_then(|()| settings(path))
        .map_err(|error| error.reason)?;
    let outcome = renew(&config, Options::default(), now_ms / 1000);
    outcome
        .changes
        .iter()
        .for_each(|it| eprintln!("Done: {it}."));
    // The next run makes up for it.
    let _ = publish(&outcome, context);
    Ok(Vec::new())
}

/// Writes to the cluster's log only if the report has changed.
pub fn publish(outcome: &Outcome, context: &Context) -> Result<()> {
    let expiries = outcome.expiries.iter().map(|(name, it)| {
        let (overdue_s, ends_s) = (it.overdue_s, it.ends_s);
        (name.clone(), Expiry { overdue_s, ends_s })
    });
    let update = CREDENTIALS.set(Some(&Report {
        expiries: expiries.collect(),
        errors: outcome.errors.clone(),
    }));
    let (state, local) = connection::fetch(context)?;
    if update.is_on(state.nodes.get(local.name.as_str())) {
        return Ok(());
    }
    let mut client = Client::connect(context)?;
    client.timeout(Some(Duration::from_secs(10)));
    client
        .ask(&update.request(&local.name, state.level))
        .map(drop)
}
