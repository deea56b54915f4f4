//! Turns what a member measures on its host into symptoms, and tracks how long they have lasted.
//!
//! Nothing is written to the database. A server fails to commit if it says so, if a lock or its disk prevents every commit, or if
//! writes wait while its last transaction stays the same.

use std::collections::BTreeMap;
use std::ops::Range;

use crate::backlog::{Backlog, Reading};
use crate::health::{Inspection, Kind, Symptom};
use crate::session::{Session, blocked_backup, is_deadlocked, lock_holders, switchover_obstacle};

/// Shorter pauses are normal, and are not reported.
const NOTICE_MS: u64 = 2_000;
/// A server that is this far behind the writer would delay a failover noticeably.
const BEHIND_MS: u64 = 10_000;
/// A client that gives up and tries again leaves a gap in which no write waits.
const RETRY_GAP_MS: u64 = 3_000;
/// Flow control regulates every busy cluster. It is a symptom if at most this many transactions are committed between two samples.
const CRAWL_COMMITS_MAX: i64 = 2;
/// InnoDB extends its files by 4 MiB, and needs 12 MiB for its temporary file at each start.
const FULL_BYTES: u64 = 24 << 20;
/// A table needs two, and a start or a new binary log a few more.
const INODES_MIN: u64 = 16;
/// A disk with more free space than this is never nearly full.
const LOW_BYTES_MAX: u64 = 20 << 30;

/// Whether the `galera-writer` resource runs on this host.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Role {
    /// It runs.
    Writer,
    /// It runs, and the site is closed to writes, as a standby is.
    ClosedWriter,
    /// It does not run.
    Reader,
    /// It is starting or stopping, or none is configured.
    #[default]
    Undecided,
}

/// What a serving server says about itself, about once a second.
#[derive(Debug, Clone, Default)]
pub struct Sample {
    /// Its role, if that was the same before and after the queries.
    pub role: Role,
    /// Status and system variables, by their names in lower case.
    pub values: BTreeMap<String, String>,
    /// All sessions but the one that asks.
    pub sessions: Vec<Session>,
    /// The request for an inspection that this sample answers.
    pub inspection: Option<String>,
    /// Why a new login has failed in that inspection.
    pub login_refusal: Option<String>,
}

/// Whether the value of a switch is on. From MariaDB 12, `read_only` has several words for that.
#[must_use]
pub fn is_on(value: &str) -> bool {
    !["", "0", "OFF", "NONE", "FALSE"].contains(&value.to_ascii_uppercase().as_str())
}

impl Sample {
    fn is_on(&self, name: &str) -> bool {
        self.values.get(name).is_some_and(|value| is_on(value))
    }

    fn number(&self, name: &str) -> Option<i64> {
        self.values.get(name)?.parse().ok()
    }

    /// The setting by which the server refuses clients or writes.
    fn refusal(&self) -> Option<String> {
        let refusing = [
            ("wsrep_on", false),
            ("wsrep_ready", false),
            ("wsrep_reject_queries", true),
            // The health check then closes the server in HAProxy.
            ("wsrep_desync", true),
            ("tx_read_only", true),
            ("transaction_read_only", true),
        ];
        let of_writer = (self.role == Role::Writer).then_some(("read_only", true));
        refusing
            .into_iter()
            .chain(of_writer)
            .find_map(|(name, on)| {
                let value = self.values.get(name)?;
                (is_on(value) == on).then(|| format!("{name} is {value}"))
            })
    }
}

/// The state of the data disk.
#[derive(Debug, Clone, Default)]
pub struct Disk {
    /// The data directory.
    pub directory: String,
    /// The free bytes for the server's user and all bytes, if they are known.
    pub space: Option<(u64, u64)>,
    /// The free inodes, if the file system limits them.
    pub free_inodes: Option<u64>,
    /// How the last test write has failed.
    pub error: Option<String>,
    /// A file of the running server that no longer exists.
    pub lost: Option<String>,
    /// For how long a test write has been under way.
    pub pending_ms: u64,
}

impl Disk {
    /// What is wrong with it.
    #[must_use]
    pub fn symptom(&self) -> Option<Symptom> {
        let here = |kind| Some(Symptom::new(kind, &self.directory));
        let space = self.space.filter(|(_, all)| *all > 0);
        match (space, &self.error) {
            _ if self.pending_ms >= NOTICE_MS => here(Kind::DiskHung),
            _ if self.lost.is_some() => self
                .lost
                .as_ref()
                .map(|it| Symptom::new(Kind::FilesLost, it)),
            (Some((free, _)), _) if free < FULL_BYTES => here(Kind::DiskFull),
            _ if self.free_inodes.is_some_and(|free| free < INODES_MIN) => here(Kind::NoInodes),
            (_, Some(error)) => Some(Symptom::new(
                Kind::DiskFailing,
                format!("{}: {error}", self.directory),
            )),
            (Some((free, all)), _) if free < LOW_BYTES_MAX.min(all / 10) => here(Kind::DiskLow),
            _ => None,
        }
    }
}

/// What follows from the measurements.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Findings {
    /// The symptoms, the most fundamental first, each with the milliseconds that it has lasted.
    pub symptoms: Vec<(Symptom, u64)>,
    /// For how long the server has committed nothing.
    pub no_commit_ms: u64,
    /// For how long its samples have shown two schema changes that wait for each other.
    pub deadlocked_ms: u64,
    /// The session of a backup that has kept this writer paused for some time, while it waits for a client's lock.
    pub blocked_backup: Option<u64>,
    /// It has changed rows in the last seconds.
    pub is_applying: bool,
    /// The answer to the last inspection.
    pub inspection: Option<Inspection>,
    /// The clients whose locks may be in the way, each with its description.
    pub lock_holders: Vec<(u64, String)>,
    /// The value for `gcs.fc_limit` while the server needs slower writes to keep up.
    pub lowered_queue_limit: Option<u64>,
}

impl Findings {
    /// Adds a symptom that was found elsewhere.
    pub fn add(&mut self, symptom: Symptom, lasted_ms: u64) {
        self.symptoms.push((symptom, lasted_ms));
        self.symptoms.sort_by_key(|(symptom, _)| symptom.kind);
    }

    /// For how long the server has had this symptom.
    #[must_use]
    pub fn lasted_ms(&self, kind: Kind) -> Option<u64> {
        let found = self.symptoms.iter().find(|(it, _)| it.kind == kind);
        found.map(|(_, lasted_ms)| *lasted_ms)
    }
}

/// A server that has changed no row for this long is not working on a large transaction.
const APPLYING_MS: u64 = 5_000;

/// The memory of one run of a server. Times are milliseconds from any fixed moment.
#[derive(Debug, Clone, Default)]
pub struct Diagnosis {
    /// The last transaction, and when it was first seen.
    committed: Option<(i64, u64)>,
    /// The count of changed rows, and when it was first seen.
    rows: (i64, u64),
    /// When a write was last seen waiting since then.
    waited_at_ms: Option<u64>,
    /// What the last sample showed, each with its beginning.
    signs: BTreeMap<Kind, (String, u64)>,
    /// Since when the local HAProxy reports the server as down.
    closed_since_ms: Option<u64>,
    lost_since_ms: Option<u64>,
    /// From the first to the last of the consecutive samples with a deadlock.
    deadlocked_ms: Option<Range<u64>>,
    /// The session of a backup that is blocked, and the times of the consecutive samples that show it.
    blocked_backup: Option<(u64, Range<u64>)>,
    inspection: Option<Inspection>,
    lock_holders: Vec<(u64, String)>,
    backlog: Backlog,
    /// The tables in which the applier was last seen searching for a row, while the server is behind.
    searched_table: Option<String>,
}

impl Diagnosis {
    /// Takes a new sample.
    pub fn note(&mut self, now_ms: u64, sample: &Sample) {
        let seqno = sample.number("wsrep_last_committed").unwrap_or(-1);
        let commits = self.committed.map_or(0, |(before, _)| seqno - before);
        if self.committed.is_none() || commits != 0 {
            (self.committed, self.waited_at_ms) = (Some((seqno, now_ms)), None);
        }
        let rows = ["handler_write", "handler_update", "handler_delete"]
            .iter()
            .filter_map(|it| sample.number(it))
            .sum();
        if rows != self.rows.0 {
            self.rows = (rows, now_ms);
        }
        let sessions = &sample.sessions;
        let has_queue = sample.number("wsrep_local_recv_queue") > Some(0);
        if has_queue || sessions.iter().any(Session::waits_to_write) {
            self.waited_at_ms = Some(now_ms);
        }
        self.note_backlog(now_ms, sample);
        let since_ms = (self.deadlocked_ms.take()).map_or(now_ms, |times| times.start);
        self.deadlocked_ms = (commits == 0 && is_deadlocked(sessions)).then_some(since_ms..now_ms);
        let backup = blocked_backup(sessions)
            .filter(|_| commits == 0 && matches!(sample.role, Role::Writer | Role::ClosedWriter));
        let earlier = (self.blocked_backup.take()).filter(|(session, _)| Some(*session) == backup);
        let since_ms = earlier.map_or(now_ms, |(_, times)| times.start);
        self.blocked_backup = backup.map(|session| (session, since_ms..now_ms));
        let holders = lock_holders(sessions, self.is_applying(now_ms));
        self.lock_holders = Vec::from_iter(holders.iter().map(|it| (it.id, it.to_string())));
        if let Some(id) = sample.inspection.clone() {
            let refusal = sample
                .login_refusal
                .clone()
                .map(|it| ("a new login fails".to_owned(), it));
            let obstacle = refusal.or_else(|| switchover_obstacle(sessions));
            self.inspection = Some(Inspection { id, obstacle });
        }

        let is_full = sample.number("max_connections").is_some()
            && sample.number("threads_connected") >= sample.number("max_connections");
        let is_writable = sample.role == Role::Reader && !sample.is_on("read_only");
        let signs = [
            sample.refusal().map(|it| (Kind::Refusing, it)),
            self.pause(now_ms, sample, commits),
            is_writable.then(|| (Kind::Writable, String::new())),
            is_full.then(|| (Kind::ConnectionsFull, String::new())),
        ];
        // One cause of a pause can turn into another. Flow control has a timeout of its own.
        let impaired_since_ms = (self.signs.iter())
            .filter_map(|(kind, (_, since_ms))| kind.impairs().then_some(*since_ms))
            .min();
        let dated = signs.into_iter().flatten().map(|(kind, detail)| {
            let since_ms = self.signs.get(&kind).map(|(_, since_ms)| *since_ms);
            let continues = kind.impairs() && kind != Kind::FlowControl;
            let since_ms = since_ms.or(impaired_since_ms.filter(|_| continues));
            (kind, (detail, since_ms.unwrap_or(now_ms)))
        });
        self.signs = dated.collect();
    }

    fn note_backlog(&mut self, now_ms: u64, sample: &Sample) {
        let count = |name| u64::try_from(sample.number(name).unwrap_or(0)).unwrap_or(0);
        let reading = Reading {
            at_ms: now_ms,
            committed: count("wsrep_last_committed"),
            queue: count("wsrep_local_recv_queue"),
        };
        self.backlog.note(reading);
        let is_searching = |it: &&Session| it.searches_row() && !it.written_tables.is_empty();
        let searching = sample.sessions.iter().find(is_searching);
        let is_stalled = (self.committed).is_some_and(|(_, since_ms)| since_ms < now_ms);
        self.searched_table = (searching.filter(|_| is_stalled))
            .map(|applier| {
                applier.written_tables[..applier.written_tables.len().min(3)].join(" or ")
            })
            .or(self.searched_table.take())
            .filter(|_| reading.queue > 0);
    }

    fn is_applying(&self, now_ms: u64) -> bool {
        self.rows.0 > 0 && now_ms - self.rows.1 < APPLYING_MS
    }

    /// Why the server commits nothing, or next to nothing.
    fn pause(&self, now_ms: u64, sample: &Sample, commits: i64) -> Option<(Kind, String)> {
        let holder = || (self.lock_holders.first()).map_or_else(String::new, |it| it.1.clone());
        let sessions = || sample.sessions.iter();
        let is_waited_for = (self.waited_at_ms).is_some_and(|at| now_ms - at <= RETRY_GAP_MS);
        if let Some(session) = sessions().find(|it| it.holds_global_lock()) {
            Some((Kind::GlobalLock, session.to_string()))
        } else if commits > CRAWL_COMMITS_MAX {
            None
        } else if let Some(session) = sessions().find(|it| it.changes_schema()) {
            (commits == 0).then(|| (Kind::SchemaChange, session.to_string()))
        } else if sample.is_on("wsrep_flow_control_requested") {
            Some((Kind::FlowControl, holder()))
        } else if sample.is_on("wsrep_flow_control_active") {
            Some((Kind::Throttled, String::new()))
        } else {
            // A server that works on a long transaction is only behind.
            let is_working = sample.role == Role::Reader && self.is_applying(now_ms);
            (commits == 0 && is_waited_for && !is_working).then(|| (Kind::Stalled, holder()))
        }
    }

    /// `closed` is the status for which the local HAProxy gives this server no clients, although it is the writer.
    pub fn findings(
        &mut self,
        now_ms: u64,
        silent_ms: u64,
        disk: &Disk,
        closed: Option<&str>,
    ) -> Findings {
        self.closed_since_ms = closed.map(|_| self.closed_since_ms.unwrap_or(now_ms));
        let is_silent = silent_ms >= NOTICE_MS;
        let sign = |(kind, (detail, since_ms)): (&Kind, &(String, u64))| {
            (Symptom::new(*kind, detail), now_ms - since_ms)
        };
        // The last sample of a silent server is out of date.
        let mut symptoms = match is_silent {
            true => vec![(Symptom::new(Kind::Silent, ""), silent_ms)],
            false => Vec::from_iter(self.signs.iter().map(sign)),
        };
        let closed = closed.zip(self.closed_since_ms);
        symptoms.extend(
            closed.map(|(status, since)| (Symptom::new(Kind::Unreachable, status), now_ms - since)),
        );
        symptoms.retain(|(it, lasted_ms)| {
            it.kind.is_certain() || it.kind == Kind::Writable || *lasted_ms >= NOTICE_MS
        });
        let lag_ms = self.backlog.lag_ms(now_ms);
        if lag_ms >= BEHIND_MS && !is_silent {
            let table = self.searched_table.clone().unwrap_or_default();
            symptoms.push((Symptom::new(Kind::Behind, table), lag_ms));
        }
        let no_commit_ms = self.committed.map_or(0, |(_, since_ms)| now_ms - since_ms);
        // A disk that is slow for the test write does not hang while the server commits.
        let lasted_ms = disk.pending_ms.min(no_commit_ms);
        let is_real = |it: &Symptom| it.kind != Kind::DiskHung || lasted_ms >= NOTICE_MS;
        self.lost_since_ms = disk
            .lost
            .as_ref()
            .map(|_| self.lost_since_ms.unwrap_or(now_ms));
        symptoms.extend(disk.symptom().filter(is_real).map(|it| {
            match (it.kind, self.lost_since_ms) {
                (Kind::FilesLost, Some(since_ms)) => (it, now_ms - since_ms),
                _ => (it, lasted_ms),
            }
        }));
        symptoms.sort_by_key(|(it, _)| it.kind);
        Findings {
            symptoms,
            no_commit_ms,
            deadlocked_ms: (self.deadlocked_ms.as_ref()).map_or(0, |times| times.end - times.start),
            blocked_backup: (self.blocked_backup.as_ref())
                .filter(|(_, times)| times.end - times.start >= NOTICE_MS)
                .map(|(session, _)| *session),
            is_applying: self.is_applying(now_ms),
            inspection: self.inspection.clone(),
            lock_holders: self.lock_holders.clone(),
            lowered_queue_limit: self.backlog.lowered_limit(),
        }
    }
}
