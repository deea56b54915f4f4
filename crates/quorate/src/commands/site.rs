//! `quorate site`: the cluster's record of what `quorate up` has applied.

use quorate_client::connection::{self, Client};
use quorate_client::context::Context;
use quorate_client::error::{Error, ErrorCode, Exit, Result};
use quorate_client::reader::Source;
use quorate_core::api::admin::Request;
use quorate_core::api::service;
use quorate_core::base::level::Level;
use quorate_site::up::Record;
use quorate_status::when;

/// Arguments.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// Replace the record with the one on standard input. `quorate up` does this.
    #[arg(long, hide = true)]
    store: bool,
}

/// Shows or stores it.
pub fn run(args: Args, context: &Context) -> Result {
    let (state, local) = connection::fetch(context)?;
    let parse = |text: &str| {
        serde_json::from_str::<Record>(text).map_err(|error| {
            Error::new(
                ErrorCode::InvalidFile,
                format!("invalid record of the site: {error}"),
                "",
            )
        })
    };
    if args.store {
        let text = Source::read("-".as_ref())?.exact_text()?.to_owned();
        parse(&text)?;
        if state.level >= Level::THIRD {
            Client::connect(context)?.ask(&Request::record(
                local.name.as_str().into(),
                service::Record::Site(text),
            ))?;
        }
        return Ok(Exit::Done);
    }
    let record = state
        .services
        .and_then(|it| it.site)
        .as_deref()
        .map(parse)
        .transpose()?;
    match record {
        _ if context.json => println!("{}", serde_json::json!({ "site": record })),
        None => println!(
            "No run of `quorate up` is recorded. The record needs protocol version 3, and from another machine the role `configure`."
        ),
        Some(record) => {
            for revision in record.revisions.iter().rev() {
                println!(
                    "Revision {}, {} ago, by {}",
                    revision.number,
                    when::ago(local.wall_ms, revision.at_ms),
                    revision.by
                );
                let has_new_table = |key: &&String| {
                    revision
                        .before
                        .keys()
                        .any(|it| key.starts_with(&format!("{it}.")))
                };
                revision
                    .before
                    .keys()
                    .filter(|it| !has_new_table(it))
                    .for_each(|key| println!("  {key}"));
            }
            record
                .backups
                .iter()
                .for_each(|it| println!("Backups: {it}"));
        }
    }
    Ok(Exit::Done)
}
