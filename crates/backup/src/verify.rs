//! Checks of the backups: that every file is intact, and that a restore gives the live data.

use std::time::Instant;

use quorate_status::backup::Test;

use crate::archive::Archive;
use crate::catalog::{self, Catalog, Failure, Name};
use crate::config::Config;
use crate::plan::{self, Target};
use crate::restore::{Point, Restored};
use crate::server::Server;
use crate::{Error, ErrorKind, Progress, Result, base, compare, disk, now_ms};

/// How many tables a message names.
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
            (Name::Site(_), _) => archive.get(&name, &|_| {}, discard).map(drop),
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

/// Restores the present into a scratch directory, compares it with the live data, and records the result at the destination.
pub fn restore_test(config: &Config, archive: &Archive, progress: Progress<'_>) -> Result<Test> {
    let _lock = disk::lock(&config.work_directory, "restore test")?;
    let mut base_ms = None;
    let result = compare_with_live(config, archive, &mut base_ms, progress);
    let mut jobs = archive.catalog()?.jobs;
    match &result {
        Ok(test) => (jobs.proven, jobs.failure) = (Some(test.clone()), None),
        // The test could not run, which says nothing about the backups.
        Err(error) if error.kind == ErrorKind::Failed && base_ms.is_none() => return result,
        Err(error) => {
            let base_ms = base_ms.filter(|_| error.kind != ErrorKind::Failed);
            jobs.failure = Some(Failure {
                at_ms: now_ms(),
                reason: error.message.clone(),
                base_ms: jobs.failure.and_then(|it| it.base_ms).or(base_ms),
            });
        }
    }
    let recorded = archive.put_json(&Name::Jobs, &jobs);
    result.and_then(|test| recorded.map(|()| test))
}

fn compare_with_live(
    config: &Config,
    archive: &Archive,
    base_ms: &mut Option<i64>,
    progress: Progress<'_>,
) -> Result<Test> {
    let mut server = Server::connect(&config.database.socket)?;
    let logging = server.logging()?;
    let (timeline, _) = base::current_head(archive, &logging)?;
    server.catch_up()?;
    let (live, [file, offset]) = compare::checksums(&mut server, progress)?;
    let number = server.number_at(&file, &offset, logging.domain)?;
    drop(server);
    progress("waiting for the archive");
    let gtid = base::wait_for_archive(archive, &logging, timeline, number)?.gtid(number);
    let (began, catalog) = (Instant::now(), archive.catalog()?);
    let mut bases = catalog
        .bases()
        .filter(|it| it.timeline == timeline && it.last <= number);
    let base = bases.next_back().ok_or_else(|| {
        Error::failed(format!("timeline {timeline} has no base backup yet"))
            .help("run `quorate database backup`")
    })?;
    *base_ms = Some(base.began_ms);
    let point = Point::find(archive, &catalog, Target::Gtid(gtid), None, progress)?;
    let directory = config.work_directory.join("test");
    disk::remove_directory(&directory)?;
    let files = Restored::unpack(archive, &point, &directory, progress)?;
    let scratch = files.replay(archive, &point, progress)?;
    let restore_ms = began.elapsed().as_millis().try_into().unwrap_or(u64::MAX);
    let (restored, _) = compare::checksums(&mut scratch.connect()?, progress)?;
    let different = compare::differences(&live, &restored);
    if !different.is_empty() {
        let more = if different.len() > NAMED_MAX {
            " and more"
        } else {
            ""
        };
        let tables = different[..different.len().min(NAMED_MAX)].join(", ");
        let message =
            format!("the restored data differs from the live data at {gtid}, in {tables}{more}");
        return Err(Error::new(ErrorKind::Damaged, message).help(
            "a write with sql_log_bin=0 or wsrep_on=0 is not archived; `quorate database backup` takes a backup that has it",
        ));
    }
    Ok(Test {
        at_ms: now_ms(),
        timeline,
        base_ms: base.began_ms,
        gtid: gtid.to_string(),
        restore_ms,
        tables: live.len(),
    })
}
