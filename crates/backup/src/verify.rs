//! Checks of the backups: that every file is intact, and that a restore gives the live data.

use std::time::Instant;

use quorate_mariadb::routines::{self, Routine};
use quorate_status::backup::Test;

use crate::archive::Archive;
use crate::catalog::{self, Base, Catalog, Failure, Name, Tested};
use crate::cluster::Cluster;
use crate::compare::Snapshot;
use crate::config::Config;
use crate::plan::{self, Stretch, Target};
use crate::restore::{Point, Restored};
use crate::server::Server;
use crate::{Error, ErrorKind, Progress, Result, base, disk, now_ms};

/// How many differences a message names.
const NAMED_MAX: usize = 5;

/// Reads and authenticates every file, and looks for missing logs. Returns what is wrong.
pub fn files(archive: &Archive, catalog: &Catalog, progress: Progress<'_>) -> Result<Vec<String>> {
    let mut damage = catalog.damage.clone();
    let discard = |mut output| {
        std::io::copy(&mut output, &mut std::io::sink())
            .map(drop)
            .map_err(Error::failed)
    };
    for (index, name) in catalog::names(&catalog.files).enumerate() {
        progress(&format!(
            "reading file {} of {}",
            index + 1,
            catalog.files.len()
        ));
        let read = match (&name, catalog.bases().find(|it| it.data() == name)) {
            (_, Some(base)) => archive.get_data(base, &|_| {}, discard),
            (Name::Log(timeline, log), _) => {
                archive.read_log(*timeline, *log, &mut |_, _, _| Ok(()), &mut drop)
            }
            (Name::Site(_) | Name::State(..), _) => archive.get(&name, &|_| {}, discard).map(drop),
            _ => Ok(()),
        };
        match read {
            Ok(()) => {}
            // The retention has removed it meanwhile.
            Err(_) if !archive.list()?.contains_key(&name.to_string()) => {}
            Err(error) if error.kind == ErrorKind::Failed => return Err(error),
            Err(error) => damage.push(error.message),
        }
    }
    damage.extend(gaps(catalog));
    Ok(damage)
}

/// The logs that are missing after a base backup.
pub fn gaps(catalog: &Catalog) -> Vec<String> {
    let mut gaps = Vec::from_iter(catalog.bases().filter_map(|base| {
        let timeline = &catalog.timelines[&base.timeline];
        let reach = plan::reach(&timeline.logs, base.last);
        (reach < plan::last_known(timeline))
            .then(|| plan::missing(base.timeline, &timeline.logs, reach).message)
    }));
    gaps.dedup();
    gaps
}

/// One run of the restore test.
struct Tester<'a> {
    config: &'a Config,
    cluster: &'a dyn Cluster,
    archive: &'a Archive,
    progress: Progress<'a>,
    live: Snapshot,
    /// The live server's altered routines before the snapshot.
    routines: Vec<Routine>,
    /// The number of the snapshot's last transaction.
    number: u64,
}

/// Replays every log that no test has replayed, and then the newest base backup. Each replay that reaches the present is compared with
/// the live data. The destination records the results.
///
/// Returns the test of the newest base backup, and the new failures of earlier ones.
pub fn restore_test(
    config: &Config,
    cluster: &dyn Cluster,
    archive: &Archive,
    progress: Progress<'_>,
) -> Result<(Test, Vec<String>)> {
    let _lock = disk::take_turn(&config.work_directory, "restore test", progress)?;
    let mut server = Server::connect(&config.database.socket)?;
    let logging = server.logging()?;
    let (timeline, _) = base::current_head(archive, &logging)?;
    server.catch_up()?;
    let routines = routines::recorded(&mut server.0)?;
    let mut live = Snapshot::open(&mut server, &mut Server::connect(&config.database.socket)?)?;
    live.read_rows(&mut server, !logging.origin.is_empty(), progress)?;
    let number = server.number_at(&live.place[0], &live.place[1], logging.domain)?;
    drop(server);
    progress("waiting for the archive");
    let gtid = base::wait_for_archive(archive, &logging, timeline, number)?.gtid(number);
    let (catalog, tester) = (
        archive.catalog()?,
        Tester {
            config,
            cluster,
            archive,
            progress,
            live,
            routines,
            number,
        },
    );
    let newest = catalog
        .bases()
        .rfind(|it| it.timeline == timeline && it.last <= number)
        .ok_or_else(|| {
            Error::failed(format!("timeline {timeline} has no base backup yet"))
                .help("run `quorate database backup`")
        })?;

    let (mut failures, mut covered) = (Vec::new(), 0);
    for stretch in plan::stretches(&catalog)
        .iter()
        .take_while(|it| it.base != newest)
        .filter(|it| it.needs_test())
    {
        if stretch.last > covered {
            match tester.test_earlier(&catalog, stretch) {
                Ok(last) => covered = last,
                Err(error) => failures.push(format!(
                    "from the base backup {}: {error}",
                    catalog::stamp(stretch.base.began_ms)
                )),
            }
        }
    }
    let outcome = tester.replay(&catalog, newest, number);
    tester.record(newest, number, &outcome)?;
    let result = outcome.map(|restore_ms| Test {
        at_ms: now_ms(),
        timeline,
        base_ms: newest.began_ms,
        gtid: gtid.to_string(),
        restore_ms,
        tables: tester.live.rows.len(),
    });
    let mut jobs = archive.catalog()?.jobs;
    match &result {
        Ok(test) => (jobs.proven, jobs.failure) = (Some(test.clone()), None),
        Err(error) => {
            let base_ms = (error.kind != ErrorKind::Failed).then_some(newest.began_ms);
            jobs.failure = Some(Failure {
                at_ms: now_ms(),
                reason: error.message.clone(),
                base_ms: jobs.failure.and_then(|it| it.base_ms).or(base_ms),
            });
        }
    }
    let recorded = archive.put_json(&Name::Jobs, &jobs);
    result.and_then(|test| recorded.map(|()| (test, failures)))
}

impl Tester<'_> {
    /// Replays from the stretch as far as the logs go, and returns the last transaction that was applied.
    fn test_earlier(&self, catalog: &Catalog, stretch: &Stretch<'_>) -> Result<u64> {
        let base = stretch.base;
        let mut last =
            plan::reach(&catalog.timelines[&base.timeline].logs, base.last).min(self.number);
        let mut outcome = self.replay(catalog, base, last);
        // That transaction belongs to a later stretch, which gets its own test.
        if outcome
            .as_ref()
            .is_err_and(|it| it.transaction > Some(stretch.last))
        {
            (last, outcome) = (stretch.last, self.replay(catalog, base, stretch.last));
        }
        self.record(base, last, &outcome)?;
        outcome.map(|_| last)
    }

    /// Returns how many milliseconds the restore took.
    fn replay(&self, catalog: &Catalog, base: &Base, last: u64) -> Result<u64> {
        let (archive, progress, began, gtid) =
            (self.archive, self.progress, Instant::now(), base.gtid(last));
        let point = Point::find(
            archive,
            catalog,
            Target::Gtid(gtid),
            Some(&catalog::stamp(base.began_ms)),
            progress,
        )?;
        let directory = self.config.work_directory.join("test");
        disk::remove_directory(&directory)?;
        let files = Restored::unpack(archive, &point, &directory, progress)?;
        let mut scratch = files.replay(archive, &point, progress)?;
        let restore_ms = began.elapsed().as_millis().try_into().unwrap_or(u64::MAX);
        let different = if last == self.number {
            self.live.differences(&mut scratch.server, progress)?
        } else {
            Vec::new()
        };
        if different.is_empty() {
            return Ok(restore_ms);
        }
        // An altered routine reaches the servers and the archive some seconds apart, so a difference in that time proves nothing.
        let mut server = Server::connect(&self.config.database.socket)?;
        if routines::recorded(&mut server.0)? != self.routines {
            return Err(Error::failed("a routine was altered during the test").help("try again"));
        }
        // The backups may come from another server, and it is not known which server has the correct data.
        if self.cluster.servers_differ() {
            return Err(
                Error::failed("the servers differ, so the live data proves nothing")
                    .help("`quorate status` shows the difference and its fix"),
            );
        }
        let (named, more) = different.split_at(different.len().min(NAMED_MAX));
        let message = format!(
            "the restored data differs from the live data at {gtid}, in {}{}",
            named.join(", "),
            if more.is_empty() { "" } else { " and more" }
        );
        Err(Error::new(ErrorKind::Damaged, message).help("a change with sql_log_bin=0 or wsrep_on=0 is not archived; `quorate database backup` takes a backup that has it"))
    }

    /// A success counts for every stretch that the replay went through. A test that could not run says nothing.
    fn record(&self, first: &Base, last: u64, outcome: &Result<u64>) -> Result {
        let catalog = self.archive.catalog()?;
        let (mut jobs, at_ms) = (catalog.jobs.clone(), now_ms());
        jobs.tested
            .retain(|began_ms, _| catalog.bases().any(|it| it.began_ms == *began_ms));
        for Stretch { base, tested, .. } in plan::stretches(&catalog)
            .into_iter()
            .skip_while(|it| it.base != first)
        {
            let now = match outcome {
                Ok(_) if base == first || base.last <= last && tested.failure.is_none() => Tested {
                    at_ms,
                    replayed: last,
                    proven: if last == self.number {
                        last
                    } else {
                        tested.proven
                    },
                    failure: None,
                },
                Err(error) if base == first && error.kind != ErrorKind::Failed => {
                    let replayed = error.transaction.map_or(tested.proven, |it| it - 1);
                    Tested {
                        at_ms: if tested.failure.is_some() {
                            tested.at_ms
                        } else {
                            at_ms
                        },
                        replayed,
                        proven: tested.proven.min(replayed),
                        failure: Some(error.message.clone()),
                    }
                }
                _ => continue,
            };
            jobs.tested.insert(base.began_ms, now);
        }
        self.archive.put_json(&Name::Jobs, &jobs)
    }
}
