//! `quorate database run`: the backup services, and their reports to the cluster.

use std::sync::mpsc::{self, Receiver, RecvTimeoutError};
use std::time::{Duration, Instant};

use quorate_backup::config::Config;
use quorate_backup::{archiver, jobs, now_ms};
use quorate_client::connection::{self, Client};
use quorate_client::context::Context;
use quorate_client::error::Result;
use quorate_status::backup::{ArchiveReport, JobsReport};
use quorate_status::sections::{ARCHIVE, JOBS, Update};
use serde_json::json;

use super::daemon::Daemon;

/// How often the archive's progress is written to the cluster's log. Other changes are written at once.
const PROGRESS_EVERY: Duration = Duration::from_secs(10);
const RETRY_EVERY: Duration = Duration::from_secs(2);

/// A report, and the part of it whose change must be published at once.
struct Report {
    update: Update,
    urgent: String,
}

fn publisher(context: &Context) -> impl Fn(Update, String) + use<> {
    let ((sender, reports), context) = (mpsc::channel(), context.clone());
    std::thread::spawn(move || publish(&reports, &context));
    move |update, urgent| drop(sender.send(Report { update, urgent }))
}

/// Archives the binary log.
pub fn archive(config: &Config, context: &Context) -> quorate_backup::Result {
    let send = publisher(context);
    archiver::run(config, &Daemon::new(context), &|report: &ArchiveReport| {
        let urgent = json!([report.timeline, report.error]).to_string();
        send(ARCHIVE.set(Some(report)), urgent);
    })
}

/// Runs the scheduled jobs.
pub fn jobs(config: &Config, context: &Context) -> quorate_backup::Result {
    let send = publisher(context);
    jobs::run(config, &Daemon::new(context), &|report| {
        let dated = JobsReport {
            at_ms: now_ms(),
            ..report.clone()
        };
        send(JOBS.set(Some(&dated)), json!(report).to_string());
    })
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
            published.as_ref().is_none_or(|(urgent, at)| {
                *urgent != report.urgent
                    || !report.update.key.is_durable() && at.elapsed() >= PROGRESS_EVERY
            })
        };
        if pending
            .as_ref()
            .filter(is_due)
            .is_some_and(|it| set(&it.update).is_ok())
        {
            published = pending.take().map(|it| (it.urgent, Instant::now()));
            // An error whose text keeps changing must not flood the cluster's log.
            std::thread::sleep(RETRY_EVERY);
        }
    }
}
