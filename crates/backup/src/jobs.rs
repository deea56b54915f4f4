//! The service that takes base backups, tests restores, removes what has expired and does the housekeeping. The cluster runs it on
//! one server. What is due follows from the destination, so a move to another server neither repeats nor skips a job.
//!
//! Jobs run one at a time, except that a restore test does not hold up a backup. It can take hours, during which new transactions
//! may have no base backup.

use std::collections::BTreeMap;
use std::thread::{Scope, ScopedJoinHandle};
use std::time::{Duration, Instant};

use quorate_status::backup::memory::Memory;
use quorate_status::backup::{Backup, Contents, Job, JobsReport};

use crate::archive::Archive;
use crate::catalog::{self, Catalog, Name};
use crate::cluster::Cluster;
use crate::config::Config;
use crate::server::Server;
use crate::{Error, Result, base, log, now_ms, plan, settings, site, tool, verify};

/// How often the destination is listed, and how often it is read although it lists the same, in its intervals.
const LIST_INTERVALS: u32 = 4;
const READ_INTERVALS: u32 = 60;
/// The pause after a job's first failure. It doubles with each further one, up to an hour.
const FIRST_PAUSE: Duration = Duration::from_secs(5);
const PAUSE_MAX: Duration = Duration::from_secs(3600);
/// After a reboot or a standby, this service starts together with the broker whose definitions it exports.
const NEIGHBOURS_START: Duration = Duration::from_secs(120);
/// Writes that Galera does not replicate can go on all day, so they get at most this many base backups in one.
const EXTRA_BACKUPS_MAX: usize = 4;
const HOUSEKEEPING_EVERY_S: u32 = 86_400;
const HOUSEKEEPING_LIMIT_S: u32 = 3600;

struct Failed {
    message: String,
    at: Instant,
    pause: Duration,
}

struct Runner<'scope, 'a> {
    scope: &'scope Scope<'scope, 'a>,
    /// The restore test that is running.
    test: Option<ScopedJoinHandle<'scope, Result>>,
    config: &'a Config,
    cluster: &'a dyn Cluster,
    archive: Archive,
    began: Instant,
    failures: BTreeMap<Job, Failed>,
    contents: Option<Contents>,
    /// The site's files when they were last saved, or when the service started.
    site_version: Vec<u8>,
    /// The server's position outside the archive's domain at the last backup, or when the service started.
    local_position: Option<String>,
    /// When backups were taken because that had changed.
    extra_backups: Vec<Instant>,
}

/// Runs for ever. `report` gets the state after each round.
pub fn run(config: &Config, cluster: &dyn Cluster, report: &dyn Fn(&JobsReport)) -> Result {
    std::thread::scope(|scope| run_in(scope, config, cluster, report))
}

fn run_in<'scope, 'a>(
    scope: &'scope Scope<'scope, 'a>,
    config: &'a Config,
    cluster: &'a dyn Cluster,
    report: &dyn Fn(&JobsReport),
) -> Result {
    let mut runner = Runner {
        scope,
        test: None,
        config,
        archive: Archive::open(&config.destination, &config.key_file)?,
        began: Instant::now(),
        failures: BTreeMap::new(),
        contents: None,
        site_version: Vec::new(),
        cluster,
        local_position: None,
        extra_backups: Vec::new(),
    };
    match cluster.memory().and_then(|it| it.running) {
        // That says nothing about the backups, and any restart of the database causes it. A test that never ends becomes overdue.
        Some(Job::Test) => log("The restore test was interrupted, and will be repeated."),
        Some(job) => runner.note(job, Err(Error::failed("it was interrupted"))),
        None => {}
    }
    let interval = runner.archive.store.interval();
    loop {
        if let Some(test) = runner.test.take_if(|test| test.is_finished()) {
            let result = test.join();
            let result = result.unwrap_or_else(|panic| std::panic::resume_unwind(panic));
            runner.note(Job::Test, result);
        }
        let catalog = runner
            .archive
            .check_owner(cluster)
            .and_then(|_| runner.archive.catalog());
        runner.remember(
            catalog.as_ref().ok(),
            runner.test.as_ref().map(|_| Job::Test),
        );
        runner.note(Job::Read, catalog.as_ref().map(drop).map_err(Error::clone));
        catalog
            .iter()
            .for_each(|catalog| cluster.publish_restorable(&restorable(catalog)));
        runner.contents = catalog.as_ref().ok().map(contents).or(runner.contents);
        report(&runner.report());
        let Ok(catalog) = catalog else {
            std::thread::sleep(interval * LIST_INTERVALS);
            continue;
        };
        if !runner.work(&catalog) {
            report(&runner.report());
            runner.wait_for_change(&catalog, interval);
        }
    }
}

/// The newest spans and base backups.
fn restorable(catalog: &Catalog) -> quorate_status::backup::Restorable {
    const SHOWN_MAX: usize = 100;
    let spans = plan::spans(catalog);
    let growing = spans
        .last()
        .filter(|span| plan::current_base(catalog).is_some() && span.to_ms.is_some());
    let shown = |span: &plan::Span| {
        // The time of its last transaction is not known, if a missing file ends it.
        let to_ms = span.to_ms.unwrap_or(span.from_ms);
        quorate_status::backup::RestorableSpan {
            from_ms: span.from_ms,
            to_ms: (Some(span) != growing).then_some(to_ms),
        }
    };
    quorate_status::backup::Restorable {
        spans: spans[spans.len().saturating_sub(SHOWN_MAX)..]
            .iter()
            .map(shown)
            .collect(),
        bases_ms: catalog
            .bases()
            .rev()
            .take(SHOWN_MAX)
            .map(|base| base.finished_ms)
            .collect(),
    }
}

fn contents(catalog: &Catalog) -> Contents {
    let gap = plan::current_base(catalog)
        .is_none()
        .then(|| verify::gaps(catalog).pop());
    Contents {
        last_backup: catalog.bases().next_back().map(|base| Backup {
            at_ms: base.finished_ms,
            timeline: base.timeline,
            gtid: base.gtid(base.last).to_string(),
            node: base.host.clone(),
            bytes: base.file.bytes,
            took_ms: (base.finished_ms - base.began_ms).try_into().unwrap_or(0),
        }),
        restorable_from_ms: plan::spans(catalog).last().map(|span| span.from_ms),
        last_test: catalog.jobs.proven.clone(),
        test_failure: catalog.jobs.failure.as_ref().map(|it| it.reason.clone()),
        damage: gap.flatten().or_else(|| catalog.damage.last().cloned()),
    }
}

fn test(config: &Config, cluster: &dyn Cluster) -> Result {
    let archive = Archive::open(&config.destination, &config.key_file)?;
    let (test, failures) = verify::restore_test(config, cluster, &archive, &|_| {})?;
    failures
        .iter()
        .for_each(|it| log(format!("The restore test failed {it}.")));
    log(format!(
        "A restore to {} took {} ms, and its {} tables equal the live ones.",
        test.gtid, test.restore_ms, test.tables
    ));
    Ok(())
}

/// The failures that need an operator. An export that fails while the host's services start keeps its earlier content, and is repeated.
fn errors(failures: &BTreeMap<Job, Failed>, began: Instant) -> BTreeMap<Job, String> {
    failures
        .iter()
        .filter(|(job, it)| **job != Job::Site || it.at >= began + NEIGHBOURS_START)
        .map(|(job, it)| (*job, it.message.clone()))
        .collect()
}

impl Runner<'_, '_> {
    fn report(&self) -> JobsReport {
        JobsReport {
            at_ms: 0,
            every_s: self.config.schedule.every_s,
            test_every_s: self.config.schedule.test_every_s,
            contents: self.contents.clone(),
            errors: errors(&self.failures, self.began),
        }
    }

    fn remember(&self, catalog: Option<&Catalog>, running: Option<Job>) {
        let Some(before) = self.cluster.memory() else {
            return;
        };
        let (now, retention_ms) = (now_ms(), i64::from(self.config.schedule.retention_s) * 1000);
        let after = Memory {
            running,
            ..catalog.map_or_else(
                || before.clone(),
                |it| plan::remember(&before, it, now - retention_ms, now),
            )
        };
        if after != before {
            self.cluster.remember(&Memory {
                revision: before.revision + 1,
                ..after
            });
        }
    }

    /// A change on this server that the archive cannot hold.
    fn unarchived_change(&mut self, catalog: &Catalog) -> Option<&'static str> {
        let (base, mut server) = (
            plan::current_base(catalog)?,
            Server::connect(&self.config.database.socket).ok()?,
        );
        if settings::read(&mut server).ok()? != base.options {
            return Some("the server's settings have changed");
        }
        // A restore replays the transaction as that server did. The comparison needs clocks that roughly agree.
        if (self.cluster.diverged_ms())
            .is_some_and(|at_ms| (base.began_ms..now_ms()).contains(&at_ms))
        {
            return Some("a transaction has had different results on two servers");
        }
        self.extra_backups
            .retain(|it| it.elapsed().as_secs() < 86_400);
        let position = server.local_position().ok()?;
        (*self.local_position.get_or_insert_with(|| position.clone()) != position
            && self.extra_backups.len() < EXTRA_BACKUPS_MAX)
            .then_some("this server has a change that Galera does not replicate")
    }

    fn note(&mut self, job: Job, result: Result) {
        let before = self.failures.remove(&job);
        if let Err(Error { message, .. }) = result {
            if before.as_ref().is_none_or(|it| it.message != message) {
                log(format!("{}: {message}.", job.failure()));
            }
            let pause = before.map_or(FIRST_PAUSE, |it| PAUSE_MAX.min(it.pause * 2));
            let at = Instant::now();
            self.failures.insert(job, Failed { message, at, pause });
        }
    }

    /// Runs the first job that is due. Returns whether there was one.
    fn work(&mut self, catalog: &Catalog) -> bool {
        let (config, schedule, now) = (self.config, self.config.schedule, now_ms());
        let expired = plan::expired(catalog, now - i64::from(schedule.retention_s) * 1000, now);
        let reason =
            plan::backup_reason(catalog, schedule, now).or(self.unarchived_change(catalog));
        let (base, site_version) = (plan::current_base(catalog), site::version(config));
        let saved_ms = catalog.site_files().pop();
        let has_site = !config.site.paths.is_empty() || !config.site.exports.is_empty();
        let is_site_due = site_version != self.site_version
            || self.failures.contains_key(&Job::Site)
            || base.is_some_and(|base| saved_ms < Some(base.began_ms));
        let is_housekeeping_due = (catalog.jobs.housekeeping_ms)
            .is_none_or(|at| plan::has_passed(HOUSEKEEPING_EVERY_S, schedule.offset_s, at, now));
        // The retention comes first: it may free the space that a backup needs.
        let jobs = [
            (Job::Retention, !expired.is_empty()),
            (Job::Backup, reason.is_some()),
            (Job::Site, base.is_some() && has_site && is_site_due),
            (Job::Test, plan::is_test_due(catalog, schedule, now)),
            (
                Job::Housekeeping,
                base.is_some() && !config.housekeeping.is_empty() && is_housekeeping_due,
            ),
        ];
        for (job, _) in jobs.iter().filter(|(_, is_due)| !is_due) {
            self.failures.remove(job);
        }
        let may_run = |job: &Job| {
            let has_paused = (self.failures.get(job)).is_none_or(|it| it.at.elapsed() >= it.pause);
            has_paused && self.is_free_for(*job)
        };
        let Some((job, _)) = jobs
            .into_iter()
            .find(|(job, is_due)| *is_due && may_run(job))
        else {
            return false;
        };
        if matches!(job, Job::Backup | Job::Test) {
            self.remember(None, Some(job));
        }
        let result = match job {
            Job::Backup => self.backup(reason.unwrap_or_default()),
            Job::Site => self.save_site(site_version),
            Job::Test => {
                let cluster = self.cluster;
                self.test = Some(self.scope.spawn(move || test(config, cluster)));
                return true;
            }
            Job::Housekeeping => self.housekeeping(),
            Job::Retention | Job::Read => self.remove(&expired),
        };
        self.note(job, result);
        true
    }

    /// The retention would remove files that a test reads, and the housekeeping writes the same file as a test.
    fn is_free_for(&self, job: Job) -> bool {
        self.test.is_none() || matches!(job, Job::Backup | Job::Site)
    }

    /// A store that ignores the request must not keep the other jobs from running.
    fn remove(&self, names: &[String]) -> Result {
        self.archive.store.remove(names)?;
        let files = self.archive.list()?;
        match names.iter().find(|name| files.contains_key(*name)) {
            Some(name) => Err(Error::failed(format!("the destination still has {name}"))),
            None => Ok(()),
        }
    }

    fn backup(&mut self, reason: &str) -> Result {
        log(format!("Taking a base backup, because {reason}."));
        let position = Server::connect(&self.config.database.socket)?.local_position()?;
        let base = base::take(self.config, &self.archive, &|_| {})?;
        if self
            .local_position
            .replace(position.clone())
            .is_some_and(|it| it != position)
        {
            self.extra_backups.push(Instant::now());
        }
        log(format!(
            "Stored {} at {}.",
            base.data(),
            base.gtid(base.last)
        ));
        Ok(())
    }

    fn save_site(&mut self, version: Vec<u8>) -> Result {
        let failures = site::save(self.config, &self.archive)?;
        self.site_version = version;
        failures.first().map_or(Ok(()), |it| Err(Error::failed(it)))
    }

    fn housekeeping(&self) -> Result {
        for (name, words) in &self.config.housekeeping {
            tool::output(&mut site::limited(HOUSEKEEPING_LIMIT_S, words)).map_err(|error| {
                Error::failed(format!(
                    "{name}: {}",
                    error.message.replacen("timeout", "the command", 1)
                ))
            })?;
            log(format!("Housekeeping done: {name}."));
        }
        let mut jobs = self.archive.catalog()?.jobs;
        jobs.housekeeping_ms = Some(now_ms());
        self.archive.put_json(&Name::Jobs, &jobs)
    }

    /// Returns when the destination has other files than new logs, when a job may be due, or after some time.
    fn wait_for_change(&mut self, catalog: &Catalog, interval: Duration) {
        let outline = |files: &crate::store::Listing| {
            let names =
                catalog::names(files).filter(|it| !matches!(it, Name::Log(..) | Name::Partial(..)));
            (
                Vec::from_iter(names),
                files.get(&Name::Jobs.to_string()).copied(),
            )
        };
        let pauses = (self.failures.iter())
            .filter(|(job, _)| self.is_free_for(**job))
            .map(|(_, it)| it.pause.saturating_sub(it.at.elapsed()));
        let period = Duration::from_secs(self.config.schedule.every_s.into());
        let limit = pauses.fold(period.min(interval * READ_INTERVALS), Duration::min);
        let (began, known) = (Instant::now(), outline(&catalog.files));
        loop {
            std::thread::sleep(interval * LIST_INTERVALS);
            if began.elapsed() >= limit
                || self
                    .test
                    .as_ref()
                    .is_some_and(ScopedJoinHandle::is_finished)
                || self.unarchived_change(catalog).is_some()
                || self
                    .archive
                    .list()
                    .ok()
                    .is_none_or(|it| outline(&it) != known)
            {
                return;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failed_export_is_reported_once_the_broker_has_had_time_to_start() {
        let began = Instant::now();
        let reported = |after_s| {
            let failed = || Failed {
                message: String::new(),
                at: began + Duration::from_secs(after_s),
                pause: FIRST_PAUSE,
            };
            let failures = BTreeMap::from([(Job::Backup, failed()), (Job::Site, failed())]);
            Vec::from_iter(errors(&failures, began).into_keys())
        };
        assert_eq!(reported(5), [Job::Backup]);
        assert_eq!(reported(155), [Job::Backup, Job::Site]);
    }
}
