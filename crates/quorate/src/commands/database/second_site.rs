//! `quorate database switch`, `promote`, `compare` and `reseed`. The site's writer does the work, so it continues if the command ends.

use std::path::Path;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use quorate_backup::{Progress, now_ms, random_word, utc};
use quorate_client::connection;
use quorate_client::context::Context;
use quorate_client::error::{Error, ErrorCode, Exit, Result};
use quorate_import::INTERRUPTED;
use quorate_mariadb::Database;
use quorate_operations::database::{confirm, failed, read_config, with_progress};
use quorate_standby::record::{Action, Record, Request, Role};
use quorate_standby::rehearsal;
use quorate_standby::store::{self, Stored};
use quorate_status::picture::Picture;
use quorate_status::second_site::SecondSite;
use serde_json::json;

use super::alter::local_server;
use super::import::interruptible;

const POLL_EVERY: Duration = Duration::from_millis(50);
/// How long the local server may be away, and a switch may keep both sites closed, before the command stops waiting.
const PATIENCE: Duration = Duration::from_secs(120);

/// Arguments.
#[derive(Debug, clap::Args)]
pub struct SwitchArgs {
    /// Undo a switch that has not finished. If the other site has already taken over, the switch finishes instead.
    #[arg(long)]
    cancel: bool,
    /// Switch although the last comparison has found differences.
    #[arg(long, conflicts_with = "cancel")]
    force: bool,
}

/// Arguments.
#[derive(Debug, clap::Args)]
pub struct PromoteArgs {
    /// Promote a scratch copy from this site's backups, say what a real promotion would lose, and change nothing.
    #[arg(long)]
    rehearse: bool,
    /// Keep the data as it is now: discard what was received and not yet applied, such as a mistake within the delay.
    #[arg(long, conflicts_with = "rehearse")]
    as_is: bool,
}

/// The local server, and the site's record as it was last read.
struct Pair {
    database: Database,
    record: Record,
    name: String,
    other: String,
}

impl Pair {
    fn open() -> Result<Self> {
        let mut database = local_server()?;
        let settings =
            crate::commands::watch::read_settings(quorate_probe::settings::FILE.as_ref())?
                .other_site;
        let stored = Stored::read(&mut database).map_err(failed)?;
        let (settings, stored) = settings.zip(stored).ok_or_else(|| {
            Error::new(
                ErrorCode::Refused,
                "this site has no second site",
                "add [other_site] to both site files, as docs/guides/backups.md describes",
            )
        })?;
        Ok(Self {
            database,
            record: stored.record,
            name: settings.name,
            other: settings.other,
        })
    }

    /// Reads the record until `is_over`, or until the operator interrupts.
    fn wait(
        &mut self,
        mut is_over: impl FnMut(&Record) -> quorate_backup::Result<bool>,
    ) -> quorate_backup::Result {
        let mut read_at = Instant::now();
        loop {
            match Stored::read(&mut self.database) {
                Ok(Some(stored)) => (self.record, read_at) = (stored.record, Instant::now()),
                Err(error) if read_at.elapsed() >= PATIENCE => {
                    return Err(
                        error.help("the site's writer goes on; `quorate status` shows its state")
                    );
                }
                _ => {}
            }
            if is_over(&self.record)? {
                return Ok(());
            }
            if INTERRUPTED.load(Ordering::Relaxed) {
                return Err(quorate_backup::Error::failed("interrupted").help("the site's writer finishes what it has begun; `quorate status` shows its state"));
            }
            std::thread::sleep(POLL_EVERY);
        }
    }

    /// Returns when the writer has accepted the request.
    fn ask(&mut self, action: Action) -> Result<()> {
        let request = Request {
            id: random_word(),
            at_ms: now_ms(),
            action,
        };
        store::submit(&mut self.database, &request).map_err(failed)?;
        let is_answered = |record: &Record| {
            Ok(record
                .answer
                .as_ref()
                .is_some_and(|answer| answer.id == request.id))
        };
        if let Err(error) =
            interruptible("waiting for the site's writer", |_| self.wait(is_answered))
        {
            store::retract(&mut self.database, &request).map_err(failed)?;
            return Err(error);
        }
        let refusal = self.record.answer.clone().and_then(|answer| answer.refusal);
        refusal.map_or(Ok(()), |refusal| {
            Err(Error::new(
                ErrorCode::Refused,
                refusal.message,
                refusal.help,
            ))
        })
    }

    /// The writer would refuse it too, but only after the operator has been asked.
    fn require(&self, is_possible: bool, reason: &str, help: &str) -> Result<()> {
        match is_possible {
            true => Ok(()),
            false => Err(Error::new(
                ErrorCode::Refused,
                format!("the site {} {reason}", self.name),
                help,
            )),
        }
    }

    fn wait_for_switch(&mut self, progress: Progress<'_>) -> quorate_backup::Result {
        let (other, mut closed_at) = (self.other.clone(), None);
        self.wait(|record| {
            match record.role {
                Role::Primary | Role::Standby | Role::Seeding => return Ok(true),
                Role::Preparing => progress(&format!("waiting until {other} has caught up")),
                Role::Closing | Role::Offering { .. } | Role::Withdrawing if closed_at.get_or_insert_with(Instant::now).elapsed() >= PATIENCE => {
                    return Err(quorate_backup::Error::failed(format!("this site is closed to writes, and {other} does not answer"))
                        .help("the switch is finished or undone when it answers; `quorate status` says how to continue without it"));
                }
                Role::Closing | Role::Offering { .. } | Role::Withdrawing => progress(&format!("waiting for the answer of {other}")),
                Role::Deposed => progress(&format!("{other} has taken over")),
            }
            Ok(false)
        })
    }
}

fn reported(context: &Context) -> Result<(Picture, SecondSite)> {
    let (state, local) = connection::fetch(context)?;
    let picture = Picture::new(&state, &local);
    let pair = picture.second_site.clone().ok_or_else(|| {
        Error::new(
            ErrorCode::NotCaughtUp,
            "this site's writer has not reported its role",
            "`quorate status` shows whether the database has a writer",
        )
    })?;
    Ok((picture, pair))
}

/// A restore in place could bring back a record from when the site was the primary.
pub fn refuse_on_standby() -> Result<()> {
    Pair::open().map_or(Ok(()), |pair| {
        pair.require(pair.record.role.is_open(), "is closed to writes", "restore on the primary site, or into a directory with --into; `quorate database reseed` gives a standby a new copy")
    })
}

pub fn switch(args: &SwitchArgs, context: &Context) -> Result {
    let mut pair = Pair::open()?;
    let (name, other) = (pair.name.clone(), pair.other.clone());
    pair.require(
        pair.record.role.is_source(),
        "is not the primary",
        &format!("run it on {other}; if that is lost, run `quorate database promote` here"),
    )?;
    if args.cancel {
        pair.ask(Action::Cancel)?;
    } else {
        confirm(
            context,
            &format!(
                "{other} will become the primary, and {name} its standby. Writes pause, and the sessions here end."
            ),
        )?;
        pair.ask(Action::Switch {
            is_forced: args.force,
        })?;
    }
    interruptible("switching", |progress| pair.wait_for_switch(progress))?;
    let is_switched = pair.record.role != Role::Primary;
    if !is_switched && !args.cancel {
        let reason = format!("the switch was undone, and {name} takes the writes again");
        return Err(Error::new(
            ErrorCode::ProgramFailed,
            reason,
            format!(
                "a switch is undone when it makes no progress for 30 s; see `quorate status` on {other}"
            ),
        ));
    }
    match (context.json, is_switched) {
        (true, _) => println!(
            "{}",
            json!({"primary": if is_switched { other } else { name }})
        ),
        (false, true) => println!(
            "{other} is the primary now, and {name} its standby. To go back, run the same command on {other}."
        ),
        (false, false) => println!("{name} is the primary, and no switch is in progress."),
    }
    Ok(Exit::Done)
}

/// What a promotion would lose.
fn loss(pair: &SecondSite, is_as_is: bool) -> String {
    match if is_as_is {
        pair.applied_ms
    } else {
        pair.received_ms
    } {
        Some(at_ms) => format!(
            "What {} has committed since {} may be missing here.",
            pair.other,
            utc(at_ms)
        ),
        None => format!("If {} has taken writes, they are missing here.", pair.other),
    }
}

pub fn promote(args: &PromoteArgs, config: &Path, context: &Context) -> Result {
    let mut pair = Pair::open()?;
    let (name, other) = (pair.name.clone(), pair.other.clone());
    pair.require(
        !pair.record.role.is_open(),
        "is the primary already",
        &format!("run it on {other}"),
    )?;
    let (picture, report) = reported(context)?;
    if args.rehearse {
        return rehearse(&name, &picture, &report, config, context);
    }
    let works = report.other_role == Some(quorate_status::second_site::Role::Primary);
    pair.require(
        args.as_is || !works,
        &format!("hears its primary, {other}"),
        "run `quorate database switch` there, which loses nothing; to discard its latest transactions, add --as-is",
    )?;
    confirm(
        context,
        &format!(
            "{name} will become the primary without the consent of {other}.\n{}\n\
         If {other} still runs, it takes writes until it hears from this site, so keep its clients away.\n\
         It then saves what this site lacks to a file, replaces its data, and follows.",
            loss(&report, args.as_is)
        ),
    )?;
    let was_standby = pair.record.role == Role::Standby;
    pair.ask(Action::Promote {
        is_as_is: args.as_is,
    })?;
    let complete_ms = was_standby.then_some(pair.record.applied_ms);
    if context.json {
        println!("{}", json!({"primary": name, "complete_ms": complete_ms}));
    } else {
        let complete = complete_ms
            .map(|at_ms| format!(" It has all that {other} committed before {}.", utc(at_ms)));
        println!("{name} is the primary now.{}", complete.unwrap_or_default());
    }
    Ok(Exit::Done)
}

fn rehearse(
    name: &str,
    picture: &Picture,
    report: &SecondSite,
    config: &Path,
    context: &Context,
) -> Result {
    let config = read_config(config)?;
    let mut rehearsal = with_progress(|progress| rehearsal::run(&config, name, progress))?;
    rehearsal
        .problems
        .extend(picture.blocked.iter().map(ToString::to_string));
    if context.json {
        println!("{}", json!({"rehearsal": rehearsal, "second_site": report}));
    } else {
        println!(
            "Promoted a scratch copy from this site's backups. Tables: {}. Scheduled events that would run: {}.",
            rehearsal.tables, rehearsal.events
        );
        println!("If you promoted this site now: {}", loss(report, false));
        rehearsal
            .problems
            .iter()
            .for_each(|problem| println!("PROBLEM: {problem}"));
        println!("Nothing was changed.");
    }
    Ok(if rehearsal.problems.is_empty() {
        Exit::Done
    } else {
        Exit::Attention
    })
}

pub fn compare(context: &Context) -> Result {
    let mut pair = Pair::open()?;
    pair.ask(Action::Compare)?;
    let before = pair.record.comparison.clone();
    interruptible("comparing, after the standby's delay if it has one", |_| {
        pair.wait(|record| match record.role {
            Role::Standby => Ok(record.comparison != before),
            _ => Err(quorate_backup::Error::failed("the site no longer follows")),
        })
    })?;
    let comparison = pair.record.comparison.ok_or_else(|| {
        failed(quorate_backup::Error::failed(
            "the site has got a new copy meanwhile",
        ))
    })?;
    match &comparison.differences[..] {
        _ if context.json => println!("{}", json!(comparison)),
        [] => println!(
            "The definitions, the accounts and the rows of {} tables equal those of {}.",
            comparison.tables, pair.other
        ),
        differences => println!(
            "The sites differ in:\n  {}\n`quorate database reseed` replaces this site's data with a new copy.",
            differences.join("\n  ")
        ),
    }
    Ok(if comparison.differences.is_empty() {
        Exit::Done
    } else {
        Exit::Attention
    })
}

pub fn reseed(context: &Context) -> Result {
    let mut pair = Pair::open()?;
    let (name, other) = (pair.name.clone(), pair.other.clone());
    pair.require(
        !pair.record.role.is_source(),
        "is the primary",
        &format!("run it on {other}"),
    )?;
    confirm(
        context,
        &format!(
            "All databases and accounts of {name} will be replaced with a copy from {other}.\n\
         {name} cannot be promoted until that is complete. Its backups keep the present data."
        ),
    )?;
    pair.ask(Action::Reseed)?;
    interruptible("copying", |_| {
        let mut asked_at = Instant::now();
        pair.wait(|record| {
            if asked_at.elapsed() >= 40 * POLL_EVERY {
                asked_at = Instant::now();
                // A report from before the request has the problems that the copy is to end.
                let problems = reported(context)
                    .ok()
                    .filter(|(_, report)| report.role == quorate_status::second_site::Role::Seeding)
                    .map_or(Vec::new(), |(_, report)| report.problems);
                if let Some(problem) = problems
                    .iter()
                    .find(|problem| problem.code != quorate_problem::Code::StandbyMissing)
                {
                    return Err(quorate_backup::Error::failed(&problem.why)
                        .help("the site tries again; `quorate status` shows its state"));
                }
            }
            Ok(record.role != Role::Seeding)
        })
    })?;
    context.say(&format!("{name} has a new copy, and follows {other}."));
    Ok(Exit::Done)
}
