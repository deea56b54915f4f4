//! Observes a running server.

use std::path::PathBuf;
use std::time::{Duration, Instant, SystemTime};

use quorate_galera::{Observation, Phase};

use super::files;
use crate::ocf::sql::{Database, SqlError};

pub const QUERY_LIMIT: Duration = Duration::from_secs(1);
/// How often the files of a starting server are measured.
const MEASURE_EVERY: Duration = Duration::from_secs(2);

const STATUS: &str = "SHOW GLOBAL STATUS WHERE Variable_name IN \
    ('wsrep_cluster_status', 'wsrep_local_state', 'wsrep_cluster_state_uuid', 'wsrep_last_committed', 'wsrep_evs_evict_list')";
/// The server updates this table in order with the transactions.
const VIEW: &str = "SELECT node_name, node_uuid FROM mysql.wsrep_cluster_members";

pub struct Observer {
    pub database: Database,
    /// The state UUID and the last transaction.
    pub position: Option<(String, i64)>,
    /// The last request that the server refused, until one succeeds.
    pub refusal: Option<String>,
    phase: (Phase, Instant),
    view: Vec<(String, String)>,
    evicted: Vec<String>,
    answered_at: Option<Instant>,
    datadir: PathBuf,
    fingerprint: (u64, Option<SystemTime>),
    measured_at: Instant,
    changed_at: Instant,
}

fn millis(since: Instant) -> u64 {
    u64::try_from(since.elapsed().as_millis()).unwrap_or(u64::MAX)
}

impl Observer {
    pub fn new(database: Database, phase: Phase, datadir: PathBuf) -> Self {
        let now = Instant::now();
        Self {
            database,
            position: None,
            refusal: None,
            phase: (phase, now),
            view: Vec::new(),
            evicted: Vec::new(),
            answered_at: None,
            datadir,
            fingerprint: (0, None),
            measured_at: now,
            changed_at: now,
        }
    }

    pub fn observe(&mut self) -> Observation {
        let answer = self.query();
        if !matches!(answer, Err(SqlError::NoAnswer(_))) {
            self.answered_at = Some(Instant::now());
            self.refusal = answer.err().map(|error| error.to_string());
        }
        if self.phase.0.is_serving() {
            self.changed_at = Instant::now();
        } else if self.measured_at.elapsed() >= MEASURE_EVERY {
            let now = files::fingerprint(&self.datadir);
            self.measured_at = Instant::now();
            if std::mem::replace(&mut self.fingerprint, now) != now {
                self.changed_at = self.measured_at;
            }
        }
        Observation {
            phase: self.phase.0,
            phase_ms: millis(self.phase.1),
            silent_ms: self.answered_at.map_or(0, millis),
            idle_ms: millis(self.changed_at),
            view: self.view.clone(),
            evicted: self.evicted.clone(),
        }
    }

    fn query(&mut self) -> Result<(), SqlError> {
        // Before the status, so that the last transaction is not older than the view. It is refused outside the primary component.
        let view = self.database.query(VIEW, QUERY_LIMIT);
        if let Err(error @ SqlError::NoAnswer(_)) = view {
            return Err(error);
        }
        let status = self.database.pairs(STATUS, QUERY_LIMIT)?;
        let value = |name: &str| status.get(name).map_or("", String::as_str);
        let phase = match (value("wsrep_cluster_status"), value("wsrep_local_state")) {
            ("Primary", "4") => Phase::Synced,
            // After a transfer a donor is "Joined" until it has caught up.
            ("Primary", "2" | "3") if self.phase.0.is_serving() => Phase::Donor,
            ("Primary", _) => Phase::Joining,
            _ => Phase::NonPrimary,
        };
        if phase.is_serving() {
            self.view = view?
                .into_iter()
                .filter_map(|row| Some((row.first()?.clone(), row.get(1)?.clone())))
                .collect();
            self.view.sort();
            let seqno = value("wsrep_last_committed").parse().ok();
            self.position =
                seqno.map(|seqno| (value("wsrep_cluster_state_uuid").to_owned(), seqno));
        }
        self.evicted = value("wsrep_evs_evict_list")
            .split(',')
            .filter(|it| !it.is_empty())
            .map(str::to_owned)
            .collect();
        if phase != self.phase.0 {
            self.phase = (phase, Instant::now());
        }
        Ok(())
    }
}
