//! The service that copies new transactions to the destination. The cluster runs it on one server.
//!
//! It keeps nothing on its host. After a start or any error it reads the archive's end from the destination, and finds it in the
//! local server's logs by GTID.

use std::time::Instant;

use quorate_status::backup::ArchiveReport;

use crate::archive::Archive;
use crate::binlog::MAGIC;
use crate::catalog::{self, FORMAT, Head, Log, Name};
use crate::cluster::Cluster;
use crate::config::Config;
use crate::plan::{Cause, Continuity};
use crate::server::{Logging, Server};
use crate::source::{Batch, Next, Source};
use crate::state::State;
use crate::store::Listing;
use crate::{Error, ErrorKind, Result, log, now_ms, plan};

/// How often the head of an idle database is renewed, in intervals of the destination.
pub(crate) const IDLE_INTERVALS: u32 = 6;
/// Small logs are merged when there are this many, or when they have this size.
const MERGE_COUNT: usize = 600;
const MERGE_BYTES: usize = 16 << 20;

/// Runs for ever. `report` gets the state after each round.
pub fn run(config: &Config, cluster: &dyn Cluster, report: &dyn Fn(&ArchiveReport)) -> Result {
    let archive = Archive::open(&config.destination, &config.key_file)?;
    let mut state = ArchiveReport::default();
    loop {
        let result = follow(config, &archive, cluster, &mut |timeline, head| {
            if state.error.is_some() || state.timeline != Some(timeline) {
                log(format!(
                    "Archiving timeline {timeline} after {}.",
                    head.gtid(head.last)
                ));
            }
            state = ArchiveReport {
                at_ms: now_ms(),
                timeline: Some(timeline),
                reason: head.reason.clone(),
                gtid: Some(head.gtid(head.last).to_string()),
                complete_ms: Some(head.complete_ms),
                error: None,
            };
            report(&state);
        });
        if let Err(error) = result {
            if state.error.as_ref() != Some(&error.message) {
                log(format!("Cannot archive: {error}."));
            }
            (state.at_ms, state.error) = (now_ms(), Some(error.message));
            report(&state);
        }
        std::thread::sleep(archive.store.interval());
    }
}

/// Archives until the timeline ends.
fn follow(
    config: &Config,
    archive: &Archive,
    cluster: &dyn Cluster,
    report: &mut dyn FnMut(u32, &Head),
) -> Result {
    let mut server = Server::connect(&config.database.socket)?;
    server.catch_up()?;
    let logging = server.logging()?;
    let running_since = server.last_used_number(&logging)?;
    keep_ownership(archive, cluster)?;
    let (timeline, mut head) = open_timeline(archive, cluster, &mut server, &logging)?;
    let continuity = Continuity::new(&head, running_since);
    let mut source = Source::new(&logging.directory, &server.log_files()?, continuity)?;
    let (interval, mut merger) = (archive.store.interval(), Merger::default());
    let (mut written_at, mut listed_at) = (None::<Instant>, Instant::now());
    let mut known_state = crate::state::Version::default();
    let is_old = |at: Instant| at.elapsed() >= interval * IDLE_INTERVALS;
    loop {
        let (began, began_ms, last) = (Instant::now(), now_ms(), head.last);
        server.catch_up()?;
        let files = server.log_files()?;
        let mut changed = State::read_if_changed(&mut server, logging.domain, &mut known_state);
        let gap = loop {
            let next = source.next(&files)?;
            // Only from a server that continues the timeline.
            if let Some((number, state)) = changed.take_if(|_| !matches!(next, Next::Gap(..))) {
                archive.put_json(&Name::State(timeline, number), &state)?;
            }
            match next {
                Next::Batch(batch) => append(archive, timeline, &mut head, &batch, &mut merger)?,
                Next::Nothing => break None,
                Next::Gap(cause, reason) => break Some((cause, reason)),
            }
            report(timeline, &head);
        };
        if let Some(gap) = gap {
            return leave(archive, cluster, (timeline, head), gap);
        }
        if head.last != last || written_at.is_none_or(is_old) {
            head.complete_ms = began_ms;
            archive.put_json(&Name::Head(timeline), &head)?;
            written_at = Some(began);
            report(timeline, &head);
        }
        merger.store_if_due(archive, timeline, head.last)?;
        if is_old(listed_at) {
            listed_at = began;
            keep_ownership(archive, cluster)?;
            let files = archive.list()?;
            if files.contains_key(&Name::End(timeline).to_string())
                || newest(&files) != Some(timeline)
            {
                return Ok(());
            }
        }
        std::thread::sleep(interval.saturating_sub(began.elapsed()));
    }
}

fn keep_ownership(archive: &Archive, cluster: &dyn Cluster) -> Result {
    if !archive.check_owner(cluster)? {
        archive.claim(cluster)?;
    }
    Ok(())
}

/// Passes the work to a server that has not been asked yet, or else ends the timeline.
fn leave(
    archive: &Archive,
    cluster: &dyn Cluster,
    (timeline, mut head): (u32, Head),
    (cause, reason): (Cause, String),
) -> Result {
    let mut servers = cluster
        .servers()
        .into_iter()
        .filter(|_| cause != Cause::Unlogged);
    head.asked.extend(servers.next());
    let next = servers.find(|it| !head.asked.contains(it));
    head.asked.extend(next.clone());
    archive.put_json(&Name::Head(timeline), &head)?;
    if let Some(server) = next {
        log(format!("Trying {server}, because {reason}."));
        cluster.move_archiver(&server);
        return Ok(());
    }
    log(format!("Timeline {timeline} ends: {reason}."));
    archive.end(timeline, &reason, cause == Cause::Missing)
}

/// Archives the rest of a stopped server's log. The service must not be running.
pub fn finish(config: &Config, archive: &Archive) -> Result {
    let (directory, stored) = (&config.database.directory, archive.list()?);
    let index = std::fs::read_to_string(directory.join("binlog.index")).unwrap_or_default();
    let files = Vec::from_iter(
        index
            .lines()
            .filter_map(|it| Some((it.to_owned(), directory.join(it).metadata().ok()?.len()))),
    );
    let Some(timeline) = newest(&stored).filter(|_| !files.is_empty()) else {
        return Ok(());
    };
    let Ok(mut head) = resume(archive, timeline, &stored)? else {
        return Ok(());
    };
    let mut source = Source::new(directory, &files, Continuity::new(&head, None))?;
    loop {
        match source.next(&files)? {
            Next::Batch(batch) => {
                append(archive, timeline, &mut head, &batch, &mut Merger::default())?;
            }
            Next::Gap(_, reason) => return Err(Error::failed(reason)),
            Next::Nothing => {
                return archive.put_json(
                    &Name::Head(timeline),
                    &Head {
                        complete_ms: now_ms(),
                        ..head
                    },
                );
            }
        }
    }
}

fn append(
    archive: &Archive,
    timeline: u32,
    head: &mut Head,
    batch: &Batch,
    merger: &mut Merger,
) -> Result {
    let (after, last) = (head.last, batch.last.gtid.number);
    archive.put(&Name::Log(timeline, Log { after, last }), |out| {
        out.write_all(&[MAGIC, &batch.format].concat())?;
        batch.write(out)
    })?;
    (head.last, head.fingerprint) = (last, batch.last.fingerprint);
    head.asked.clear();
    merger.add(after, batch)
}

fn newest(files: &Listing) -> Option<u32> {
    catalog::names(files)
        .filter_map(|name| name.timeline())
        .max()
}

/// The newest timeline if this database can continue it, or else a new one.
fn open_timeline(
    archive: &Archive,
    cluster: &dyn Cluster,
    server: &mut Server,
    logging: &Logging,
) -> Result<(u32, Head)> {
    let files = archive.list()?;
    archive.check_format(&files)?;
    let number = newest(&files);
    let head = number.map(|it| resume(archive, it, &files)).transpose()?;
    // Also a test that the destination takes files, before the server's logs are searched.
    let mut upload = archive.store.create(FORMAT.0)?;
    upload.write(FORMAT.1.as_bytes())?;
    upload.commit()?;
    let reason = match number.zip(head) {
        None => None,
        Some((number, Ok(head)))
            if (&head.origin, head.domain) == (&logging.origin, logging.domain) =>
        {
            return Ok((number, head));
        }
        Some((number, head)) => {
            let reason = head
                .err()
                .unwrap_or_else(|| "the database was replaced by another one".to_owned());
            archive.end_timeline(number, &reason)?;
            Some(reason)
        }
    };
    let catalog = archive.catalog()?;
    let archived = catalog
        .timelines
        .values()
        .map(plan::last_known)
        .max()
        .unwrap_or(0);
    let first = plan::first_number(archived.max(server.last_number(logging.domain)?));
    // Files that are missing may return, so their names are not used again.
    let remembered = cluster
        .memory()
        .and_then(|it| it.held.iter().map(|it| it.timeline).max());
    let (number, began_ms) = (
        number.max(remembered).unwrap_or(0).saturating_add(1),
        now_ms(),
    );
    mark(server, logging, number, first)?;
    let head = Head {
        origin: logging.origin.clone(),
        domain: logging.domain,
        server: logging.server,
        first,
        last: first - 1,
        fingerprint: 0,
        began_ms,
        complete_ms: began_ms,
        asked: Vec::new(),
        reason,
    };
    archive.put_json(&Name::Head(number), &head)?;
    Ok((number, head))
}

/// The head of a timeline, or why it cannot continue. Logs that were stored after the head count too.
fn resume(
    archive: &Archive,
    timeline: u32,
    files: &Listing,
) -> Result<std::result::Result<Head, String>> {
    let has = |name: &Name| files.contains_key(&name.to_string());
    let read = || {
        if has(&Name::End(timeline)) {
            return Ok(Err(archive
                .get_json::<catalog::End>(&Name::End(timeline))?
                .reason));
        }
        if !has(&Name::Head(timeline)) {
            // It fails with a wrong key, so that nothing is added to another site's backups.
            archive.catalog()?;
            return Ok(Err(format!("{} is missing", Name::Head(timeline))));
        }
        let mut head: Head = archive.get_json(&Name::Head(timeline))?;
        let last = catalog::logs(files, timeline)
            .iter()
            .map(|it| it.last)
            .max();
        if let Some(last) = last.filter(|last| *last > head.last) {
            archive.scan(
                timeline,
                Log {
                    after: last - 1,
                    last,
                },
                |it| {
                    (head.last, head.fingerprint) = (it.gtid.number, it.fingerprint);
                    true
                },
            )?;
        }
        Ok(Ok(head))
    };
    read().or_else(|error: Error| match error.kind {
        ErrorKind::Damaged => Ok(Err(error.message)),
        _ => Err(error),
    })
}

/// Commits a timeline's first transaction with a chosen number. All servers continue from that number, even if they counted
/// differently before, as they do when their binary logs were turned on one after the other. Only a change of rows has that effect.
fn mark(server: &mut Server, logging: &Logging, timeline: u32, number: u64) -> Result {
    let variable = match logging.origin.is_empty() {
        true => "gtid_seq_no",
        false => "wsrep_gtid_seq_no",
    };
    server.query(
        "CREATE TABLE IF NOT EXISTS mysql.quorate_timeline \
         (id INT PRIMARY KEY, timeline INT UNSIGNED NOT NULL, first_number BIGINT UNSIGNED NOT NULL) ENGINE = InnoDB",
    )?;
    server.query(&format!("SET {variable} = {number}"))?;
    server
        .query(&format!(
            "REPLACE INTO mysql.quorate_timeline VALUES (1, {timeline}, {number})"
        ))
        .map(drop)
}

/// The small logs since the last merge, as one. The retention removes those that it covers.
#[derive(Default)]
struct Merger {
    after: u64,
    count: usize,
    format: Vec<u8>,
    bytes: Vec<u8>,
}

impl Merger {
    fn add(&mut self, after: u64, batch: &Batch) -> Result {
        if batch.bytes > MERGE_BYTES as u64 / 4 || self.bytes.len() > 2 * MERGE_BYTES {
            *self = Self::default();
            return Ok(());
        }
        if self.count == 0 {
            (self.after, self.bytes) = (after, MAGIC.to_vec());
        }
        if self.format != batch.format {
            self.format.clone_from(&batch.format);
            self.bytes.extend_from_slice(&batch.format);
        }
        self.count += 1;
        batch.write(&mut self.bytes).map_err(Error::failed)
    }

    fn store_if_due(&mut self, archive: &Archive, timeline: u32, last: u64) -> Result {
        if self.count < MERGE_COUNT && self.bytes.len() < MERGE_BYTES {
            return Ok(());
        }
        let Self { after, bytes, .. } = std::mem::take(self);
        archive.put(&Name::Log(timeline, Log { after, last }), |out| {
            out.write_all(&bytes)
        })
    }
}
