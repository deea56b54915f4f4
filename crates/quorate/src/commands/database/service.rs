//! `quorate database run`: the backup services, and their reports to the cluster.

use std::path::Path;
use std::sync::mpsc::{self, Receiver, RecvTimeoutError};
use std::time::{Duration, Instant};

use quorate_backup::{archiver, config, guard, jobs, now_ms, store};
use quorate_client::connection::{self, Client};
use quorate_client::context::Context;
use quorate_client::error::{Exit, Result};
use quorate_status::backup::{ArchiveReport, JobsReport};
use quorate_status::sections::{ARCHIVE, JOBS, Update};
use serde_json::json;

use super::cluster::Daemon;
use super::{failed, read_config};

/// How often the archive's progress is written to the cluster's log. Other changes are written at once.
const PROGRESS_EVERY: Duration = Duration::from_secs(10);
const RETRY_EVERY: Duration = Duration::from_secs(2);

#[derive(Debug, Clone, Copy, clap::ValueEnum)]
pub enum Service {
    /// Archive the binary log.
    Archive,
    /// Run the scheduled jobs.
    Jobs,
    /// Keep binary logs from filling the disk.
    Guard,
    /// Serve the destination's directory.
    Store,
}

/// A report, and the part of it whose change must be published at once.
struct Report {
    update: Update,
    essence: String,
}

pub fn run(service: Service, path: &Path, context: &Context) -> Result {
    let publisher = || {
        let ((sender, reports), context) = (mpsc::channel(), context.clone());
        std::thread::spawn(move || publish(&reports, &context));
        move |update, essence| drop(sender.send(Report { update, essence }))
    };
    let ended = match service {
        Service::Store => config::read(path).and_then(|it| store::serve(&it)),
        Service::Guard => guard::run(&read_config(path)?),
        Service::Archive => {
            let send = publisher();
            archiver::run(
                &read_config(path)?,
                &Daemon::new(context),
                &|it: &ArchiveReport| {
                    send(
                        ARCHIVE.set(Some(it)),
                        json!([it.timeline, it.error]).to_string(),
                    );
                },
            )
        }
        Service::Jobs => {
            let send = publisher();
            jobs::run(&read_config(path)?, &Daemon::new(context), &|it| {
                let dated = JobsReport {
                    at_ms: now_ms(),
                    ..it.clone()
                };
                send(JOBS.set(Some(&dated)), json!(it).to_string());
            })
        }
    };
    ended.map(|()| Exit::Done).map_err(failed)
}

/// A daemon that is unreachable or has no quorum must not hold up the backups, so this has its own thread.
fn publish(reports: &Receiver<Report>, context: &Context) {
    let set = |update: &Update| -> Result<()> {
        let (state, local) = connection::fetch(context)?;
        let mut client = Client::connect(context)?;
        client.timeout(Some(PROGRESS_EVERY));
        client
            .ask(&update.request(&local.name, state.level))
            .map(drop)
    };
    let (mut pending, mut published) = (None, None::<(String, Instant)>);
    loop {
        match reports.recv_timeout(RETRY_EVERY) {
            Ok(report) => pending = reports.try_iter().last().or(Some(report)),
            Err(RecvTimeoutError::Timeout) => {}
            Err(RecvTimeoutError::Disconnected) => return,
        }
        let is_due = |report: &&Report| {
            published.as_ref().is_none_or(|(essence, at)| {
                *essence != report.essence
                    || !report.update.key.is_durable() && at.elapsed() >= PROGRESS_EVERY
            })
        };
        if pending
            .as_ref()
            .filter(is_due)
            .is_some_and(|it| set(&it.update).is_ok())
        {
            published = pending.take().map(|it| (it.essence, Instant::now()));
            // An error whose text keeps changing must not flood the cluster's log.
            std::thread::sleep(RETRY_EVERY);
        }
    }
}
