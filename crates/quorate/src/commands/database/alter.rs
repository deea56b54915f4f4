//! `quorate database alter` and `activity`.

use std::sync::atomic::Ordering;

use quorate_client::connection;
use quorate_client::context::Context;
use quorate_client::error::{Error, ErrorCode, Exit, Result};
use quorate_import::INTERRUPTED;
use quorate_mariadb::Database;
use quorate_mariadb::alter::{Change, Job, Stage};
use quorate_operations::database::alter::{self, Method};
use quorate_operations::database::{confirm, failed};
use quorate_status::services::Reports;
use serde_json::json;

use super::import::interruptible;

/// Arguments.
#[derive(Debug, clap::Args)]
#[command(group = clap::ArgGroup::new("what").required(true))]
pub struct Args {
    /// The statement, such as "ALTER TABLE shop.orders ADD INDEX (customer)".
    #[arg(group = "what")]
    statement: Option<String>,
    /// The database of a table that is named without one.
    #[arg(long, value_name = "NAME", requires = "statement")]
    database: Option<String>,
    /// Say what it will cost, and change nothing.
    #[arg(long, requires = "statement")]
    plan: bool,
    /// Let the server make the change itself, although all writes wait for it.
    #[arg(long, requires = "statement")]
    blocking: bool,
    /// Show the progress of the running change, or the result of the last one.
    #[arg(long, group = "what")]
    follow: bool,
    /// Give up the running change.
    #[arg(long, group = "what")]
    cancel: bool,
}

/// This host's database server.
pub fn local_server() -> Result<Database> {
    let settings = crate::commands::watch::read_settings(quorate_probe::settings::FILE.as_ref())?;
    let own = settings.database.ok_or_else(|| {
        Error::new(
            ErrorCode::Usage,
            "this host has no database server",
            "run it on the writer, or with --site",
        )
        .exit(Exit::Usage)
    })?;
    Database::own(&own.socket).map_err(|error| failed(error.into()))
}

fn require_writer(database: &mut Database) -> Result<()> {
    match database
        .query(
            "SELECT @@global.read_only + 0",
            std::time::Duration::from_secs(30),
        )
        .map_err(|error| failed(error.into()))?
        .concat()
        == ["0"]
    {
        true => Ok(()),
        false => Err(Error::new(
            ErrorCode::GaleraState,
            "this host's server is not the writer",
            "run it on the writer, which `quorate status` names, or with --site",
        )),
    }
}

pub fn run(args: &Args, context: &Context) -> Result {
    let parse = |text: &String| {
        Change::parse(text, args.database.as_deref()).map_err(|reason| {
            Error::new(
                ErrorCode::Usage,
                reason,
                "give one ALTER TABLE, in quotation marks",
            )
            .exit(Exit::Usage)
        })
    };
    let (change, mut database) = (
        args.statement.as_ref().map(parse).transpose()?,
        local_server()?,
    );
    if !args.plan && !args.follow {
        require_writer(&mut database)?;
    }
    if let Some(change) = change {
        let mut assessment = alter::assess(&mut database, &change).map_err(failed)?;
        match assessment.method {
            Method::Online if args.blocking => assessment.method = Method::Direct,
            Method::Online => assessment
                .check_online(&mut database, &change)
                .map_err(failed)?,
            _ => {}
        }
        if args.plan && context.json {
            println!(
                "{}",
                json!({"method": format!("{:?}", assessment.method).to_lowercase(), "rows": assessment.rows, "bytes": assessment.bytes})
            );
        }
        match assessment.method {
            Method::Online if !args.plan => confirm(context, &assessment.text(&change))?,
            _ => context.note(&assessment.text(&change)),
        }
        if args.plan {
            return Ok(Exit::Done);
        }
        if assessment.method != Method::Online {
            alter::run_directly(&mut database, &change, assessment.method).map_err(failed)?;
            context.say(&format!("Changed {}.", change.name()));
            return Ok(Exit::Done);
        }
        Job::submit(&mut database, &change).map_err(|error| {
            Error::new(
                ErrorCode::Conflict,
                error.cause(),
                "`quorate database alter --follow` shows it",
            )
        })?;
        context.note("The site makes the change, also after a failover or if this terminal is lost. Ctrl-C cancels it.");
    }
    let job = interruptible("starting", |progress| {
        alter::follow(&mut database, progress, || {
            args.cancel || !args.follow && INTERRUPTED.load(Ordering::Relaxed)
        })
    })?;
    match job.stage {
        Stage::Done if args.cancel => {
            return Err(Error::new(
                ErrorCode::Conflict,
                format!("{} has already been changed", job.change.name()),
                "",
            ));
        }
        Stage::Done => context.say(&format!("Changed {}.", job.change.name())),
        _ if args.cancel => context.say(&format!("{} is as it was.", job.change.name())),
        _ => {
            return Err(Error::new(
                ErrorCode::ProgramFailed,
                format!("{} is as it was, because {}", job.change.name(), job.reason),
                "",
            ));
        }
    }
    Ok(Exit::Done)
}

/// The servers' reports. On a server, its own sessions are read now, and all of them.
pub fn activity(context: &Context) -> Result {
    let (state, local) = connection::fetch(context)?;
    let reports = Reports::of(&state, &local);
    let mut all = Vec::from_iter(
        quorate_status::database::reports(&reports).map(|(host, report)| (host, report.clone())),
    );
    if all.is_empty() {
        return Err(Error::new(
            ErrorCode::NotCaughtUp,
            "no database server has reported its activity",
            "`quorate status` shows whether one runs; all hosts need version 1.2",
        ));
    }
    if let Some((_, own)) = all
        .iter_mut()
        .find(|(host, _)| *host == local.name && context.remote.is_none())
        && let Ok(mut database) = local_server()
        && let Ok(sessions) = quorate_mariadb::activity::sessions(&mut database)
    {
        own.sessions = quorate_mariadb::activity::busy(&mut database, sessions)
            .into_iter()
            .map(quorate_client::readings::busy_session)
            .collect();
    }
    let all = Vec::from_iter(all.iter().map(|(host, report)| (*host, report)));
    match context.json {
        true => println!("{}", quorate_status::database::json(&all)),
        false => print!("{}", quorate_status::database::text(&all)),
    }
    Ok(Exit::Done)
}
