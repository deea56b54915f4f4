//! `quorate database repair-definers`.

use std::path::Path;
use std::time::Duration;

use quorate_client::connection;
use quorate_client::context::Context;
use quorate_client::error::{Exit, Result};
use quorate_client::switchover::cluster_of;
use quorate_import::definers::{self, Missing, databases_of};
use serde_json::json;

use super::failed;
use super::import::{galera, writer};

/// How long the servers may take to report the new accounts.
const REPORT_MAX: Duration = Duration::from_secs(30);

#[derive(Debug, clap::Args)]
pub struct Args {
    /// List the missing definers, and change nothing.
    #[arg(long)]
    plan: bool,
}

fn describe(missing: &Missing) -> String {
    let names = quorate_mariadb::definers::descriptions(missing);
    let lines = names.zip(missing.values()).map(|(name, objects)| {
        let databases = Vec::from_iter(databases_of(objects)).join(", ");
        format!("\n  {name}: all privileges on {databases}").replace(['\x1b', '\r'], " ")
    });
    format!(
        "These definers will be created as accounts that cannot log in:{}",
        String::from_iter(lines)
    )
}

/// After this, `status` no longer has the problem.
fn wait_for_reports(context: &Context) {
    if let Some((_, _, roster)) = galera(context) {
        // The accounts exist, however late the report is.
        let _ = connection::wait_for(context, REPORT_MAX, &|state, local| {
            let cluster = cluster_of(&roster, state, local);
            let reports = roster.contents(state, &cluster);
            reports
                .iter()
                .all(|(_, contents)| contents.missing_definers.is_none())
        });
    }
}

pub fn run(args: &Args, config: &Path, context: &Context) -> Result {
    let mut target = writer(config)?;
    let missing = definers::missing(&mut target).map_err(failed)?;
    let end = |failures: &[String], text: &str| match context.json {
        true => {
            let definers = missing.iter().map(|(definer, objects)| {
                json!({
                    "user": definer.user,
                    "host": definer.host,
                    "databases": databases_of(objects),
                    "objects": Vec::from_iter(objects.iter().map(ToString::to_string)),
                })
            });
            println!(
                "{}",
                json!({"definers": Vec::from_iter(definers), "failures": failures})
            );
        }
        false => println!("{text}"),
    };
    if missing.is_empty() {
        end(&[], "No definer is missing.");
        return Ok(Exit::Done);
    }
    if args.plan {
        end(
            &[],
            &format!("{}\nNothing was changed.", describe(&missing)),
        );
        return Ok(Exit::Attention);
    }
    if context.yes {
        context.note(&describe(&missing));
    }
    context.confirm(&describe(&missing))?;
    let failures = definers::create(&mut target, &missing).map_err(failed)?;
    wait_for_reports(context);
    for failure in &failures {
        context.note(&format!(
            "PROBLEM: {failure}\n  fix: grant its definer SELECT on the other databases that it reads, or correct the view"
        ));
    }
    end(&failures, "The definers exist now.");
    Ok(if failures.is_empty() {
        Exit::Done
    } else {
        Exit::Attention
    })
}
