//! Observes a running server.
//!
//! Once it serves, the queries run on a connection that is never given up while it waits. A new one could be refused when `max_connections` is used
//! up, and abandoned ones would use it up.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::{Duration, Instant, SystemTime};

use quorate_galera::{
    Cluster, Diagnosis, Disk, Kind, Observation, Phase, Position, Role, Sample, Session,
};
use quorate_status::galera::roster::Load;

use super::files;
use super::worker::{Pending, Worker, millis};
use crate::sql::{Database, SqlError};
use crate::{sessions, writer};

/// How long the supervisor waits for an answer before it continues.
pub const QUERY_LIMIT: Duration = Duration::from_secs(1);
/// How long a worker waits for an answer.
pub const WORKER_LIMIT: Duration = Duration::from_secs(3600);
/// A starting server can leave a request unanswered for ever. It has no clients, so a new connection is no risk.
const STARTING_LIMIT: Duration = Duration::from_secs(5);
/// How often the files of a starting server are measured.
const MEASURE_EVERY: Duration = Duration::from_secs(2);
/// How often the settings and sessions of a serving server are read.
const SAMPLE_EVERY: Duration = Duration::from_secs(1);

const STATUS: &str = "SHOW GLOBAL STATUS WHERE Variable_name IN \
    ('wsrep_cluster_status', 'wsrep_local_state', 'wsrep_cluster_state_uuid', 'wsrep_last_committed', 'wsrep_evs_evict_list', \
    'wsrep_ready', 'wsrep_local_state_comment', 'wsrep_local_recv_queue', 'wsrep_flow_control_active', 'wsrep_flow_control_requested', \
    'wsrep_flow_control_paused_ns', 'threads_connected', 'handler_write', 'handler_update', 'handler_delete')";
const VARIABLES: &str = "SHOW GLOBAL VARIABLES WHERE Variable_name IN \
    ('wsrep_on', 'wsrep_reject_queries', 'wsrep_desync', 'read_only', 'tx_read_only', 'transaction_read_only', 'max_connections', \
    'bind_address', 'port')";
/// The server updates this table in order with the transactions. The query does not wait for a client's lock.
pub const VIEW: &str = "SET STATEMENT lock_wait_timeout = 0 FOR SELECT node_name, node_uuid FROM mysql.wsrep_cluster_members";

/// The answers to one round of queries.
struct Answers {
    view: Result<Vec<Vec<String>>, SqlError>,
    status: BTreeMap<String, String>,
    sample: Option<Sample>,
}

/// What a round that takes a sample needs.
struct Sampling {
    writer_resource: Option<String>,
    inspection: Option<String>,
}

fn ask(
    database: &mut Database,
    sampling: Option<Sampling>,
    limit: Duration,
) -> Result<Answers, SqlError> {
    // Before the status, so that the last transaction is not older than the view. It is refused outside the primary component.
    let view = match database.query(VIEW, limit) {
        Err(error @ (SqlError::NoAnswer(_) | SqlError::Closed(_))) => return Err(error),
        view => view,
    };
    let status = database.pairs(STATUS, limit)?;
    let sample = sampling.map(|sampling| sample(database, &status, sampling));
    Ok(Answers {
        view,
        sample: sample.transpose()?,
        status,
    })
}

fn sample(
    database: &mut Database,
    status: &BTreeMap<String, String>,
    sampling: Sampling,
) -> Result<Sample, SqlError> {
    let role = || (sampling.writer_resource.as_deref()).map_or(Role::Undecided, writer::role);
    let (before, variables) = (role(), database.pairs(VARIABLES, WORKER_LIMIT)?);
    let role = Some(role()).filter(|it| *it == before).unwrap_or_default();
    let mut sessions = sessions::list(database, WORKER_LIMIT)?;
    // Listing the locks takes time on a busy server. They matter only if a statement lasts, or if Galera is paused.
    let lasts = |it: &Session| it.seconds > 0 && (!it.statement.is_empty() || it.searches_row());
    let is_paused = status.get("wsrep_local_state").is_some_and(|it| it != "4");
    if sessions.iter().any(lasts) || is_paused || sampling.inspection.is_some() {
        sessions::add_locks(database, &mut sessions, WORKER_LIMIT);
    }
    let values = status.clone().into_iter().chain(variables);
    Ok(Sample {
        role,
        values: values.map(|(name, it)| (name.to_lowercase(), it)).collect(),
        sessions,
        login_refusal: sampling
            .inspection
            .as_ref()
            .filter(|_| role != Role::Writer)
            .and_then(|_| database.test_login(QUERY_LIMIT).err())
            .map(|it| it.to_string()),
        inspection: sampling.inspection,
    })
}

pub struct Observer {
    pub database: Worker<Database>,
    /// What is known of the server.
    pub seen: Observation,
    /// Its queue and flow control, for display.
    pub load: Load,
    /// The last request that the server refused, until one succeeds.
    pub refusal: Option<String>,
    /// The filter for `ss` that matches its clients' connections.
    pub socket_filter: Option<String>,
    pending: Option<Pending<Result<Answers, SqlError>>>,
    diagnosis: Diagnosis,
    /// The requests for an inspection that were seen last.
    inspections: Vec<(String, String)>,
    began: Instant,
    phase_since: Instant,
    answered_at: Option<Instant>,
    sampled_at: Option<Instant>,
    datadir: PathBuf,
    fingerprint: (u64, Option<SystemTime>),
    measured_at: Instant,
    changed_at: Instant,
}

impl Observer {
    pub fn new(database: Database, phase: Phase, datadir: PathBuf) -> Self {
        let now = Instant::now();
        Self {
            database: Worker::new(database),
            seen: Observation {
                phase,
                ..Observation::default()
            },
            load: Load::default(),
            refusal: None,
            socket_filter: None,
            pending: None,
            diagnosis: Diagnosis::default(),
            inspections: Vec::new(),
            began: now,
            phase_since: now,
            answered_at: None,
            sampled_at: None,
            datadir,
            fingerprint: (0, None),
            measured_at: now,
            changed_at: now,
        }
    }

    /// Milliseconds since the server was started.
    pub fn now_ms(&self) -> u64 {
        millis(self.began.elapsed())
    }

    /// The last round of queries has not been answered yet.
    pub fn is_busy(&self) -> bool {
        self.pending.is_some()
    }

    /// Brings `seen` up to date. `closed` is the status for which the local HAProxy gives this writer no clients.
    pub fn observe(
        &mut self,
        cluster: &Cluster,
        writer_resource: Option<&str>,
        disk: &Disk,
        closed: Option<&str>,
    ) {
        match self.answers(cluster, writer_resource) {
            None | Some(Err(SqlError::NoAnswer(_))) => {}
            Some(Err(SqlError::Closed(_))) => self.seen.is_closed = true,
            Some(answers) => {
                (self.answered_at, self.seen.is_closed) = (Some(Instant::now()), false);
                let taken = answers.and_then(|answers| self.take(answers, cluster));
                self.refusal = taken.err().map(|error| error.to_string());
            }
        }
        self.measure_files();
        self.seen.phase_ms = millis(self.phase_since.elapsed());
        self.seen.silent_ms = self.answered_at.map_or(0, |at| millis(at.elapsed()));
        self.seen.idle_ms = millis(self.changed_at.elapsed());
        // Without a sample, as when logins are refused, the last one would count for ever.
        if !self.seen.phase.is_serving() || self.refusal.is_some() {
            self.diagnosis = Diagnosis::default();
        }
        let (now_ms, silent_ms) = (self.now_ms(), self.seen.silent_ms);
        self.seen.findings = self.diagnosis.findings(now_ms, silent_ms, disk, closed);
    }

    fn answers(
        &mut self,
        cluster: &Cluster,
        writer_resource: Option<&str>,
    ) -> Option<Result<Answers, SqlError>> {
        let limit = match self.pending {
            Some(_) => Duration::ZERO,
            None => QUERY_LIMIT,
        };
        let pending = self.pending.take().unwrap_or_else(|| {
            let before = std::mem::replace(&mut self.inspections, cluster.inspections.clone());
            let inspection = self.inspections.iter().find(|it| !before.contains(it));
            let is_due = inspection.is_some()
                || (self.sampled_at).is_none_or(|at| at.elapsed() >= SAMPLE_EVERY);
            let sampling = (is_due && self.seen.phase.is_serving()).then(|| Sampling {
                writer_resource: writer_resource.map(str::to_owned),
                inspection: inspection.map(|(_, id)| id.clone()),
            });
            let limit = if self.seen.phase.is_serving() {
                WORKER_LIMIT
            } else {
                STARTING_LIMIT
            };
            (self.database).submit(move |database| ask(database, sampling, limit))
        });
        let answers = pending.wait(limit);
        self.pending = answers.is_none().then_some(pending);
        answers
    }

    fn measure_files(&mut self) {
        if self.seen.phase.is_serving() {
            self.changed_at = Instant::now();
            let measure = || files::fingerprint(&self.datadir).0;
            let behind = self.seen.findings.lasted_ms(Kind::Behind);
            self.seen.data_bytes = behind.map(|_| self.seen.data_bytes.unwrap_or_else(measure));
        } else if self.measured_at.elapsed() >= MEASURE_EVERY {
            let now = files::fingerprint(&self.datadir);
            self.measured_at = Instant::now();
            if std::mem::replace(&mut self.fingerprint, now) != now {
                self.changed_at = self.measured_at;
            }
        }
    }

    fn take(&mut self, answers: Answers, cluster: &Cluster) -> Result<(), SqlError> {
        let value = |name: &str| answers.status.get(name).map_or("", String::as_str);
        let was_serving = self.seen.phase.is_serving();
        let phase = match (value("wsrep_cluster_status"), value("wsrep_local_state")) {
            ("Primary", "4") => Phase::Synced,
            // After a transfer a donor is "Joined" until it has caught up.
            ("Primary", "2" | "3") if was_serving => Phase::Donor,
            ("Primary", _) => Phase::Joining,
            _ => Phase::NonPrimary,
        };
        if phase.is_serving() {
            match answers.view {
                Ok(rows) => {
                    let entry =
                        |row: Vec<String>| Some((row.first()?.clone(), row.get(1)?.clone()));
                    let mut view = Vec::from_iter(rows.into_iter().filter_map(entry));
                    view.sort();
                    self.seen.unsupervised = cluster.unsupervised(&view, &self.seen);
                    self.seen.view = view;
                }
                // A lock or `wsrep_reject_queries` is in the way, which the sample shows.
                Err(_) if was_serving => {}
                Err(error) => return Err(error),
            }
            let number = |name| value(name).parse::<u64>().unwrap_or(0);
            self.load = Load {
                queue: number("wsrep_local_recv_queue"),
                paused_ms: number("wsrep_flow_control_paused_ns") / 1_000_000,
            };
            let seqno = value("wsrep_last_committed").parse().ok();
            let uuid = value("wsrep_cluster_state_uuid").to_owned();
            self.seen.position = seqno.map(|seqno| Position { uuid, seqno });
        }
        self.seen.is_inconsistent = value("wsrep_local_state_comment") == "Inconsistent";
        self.seen.evicted = value("wsrep_evs_evict_list")
            .split(',')
            .filter(|it| !it.is_empty())
            .map(str::to_owned)
            .collect();
        if phase != self.seen.phase {
            (self.seen.phase, self.phase_since) = (phase, Instant::now());
        }
        if let Some(sample) = &answers.sample {
            let value = |name: &str| sample.values.get(name).map_or("", String::as_str);
            let port = value("port").parse().unwrap_or(0);
            self.socket_filter = sessions::socket_filter(value("bind_address"), port);
            self.diagnosis.note(self.now_ms(), sample);
            self.sampled_at = Some(Instant::now());
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_starting_server_that_leaves_a_request_unanswered_is_asked_again() {
        let directory = tempfile::tempdir().unwrap();
        let socket = directory.path().join("socket");
        let server = std::os::unix::net::UnixListener::bind(&socket).unwrap();
        server.set_nonblocking(true).unwrap();
        let mut observer = Observer::new(
            Database::new(socket.to_str().unwrap(), "root", None).unwrap(),
            Phase::Joining,
            directory.path().into(),
        );
        let mut connections = Vec::new();
        assert!((0..600).any(|_| {
            observer.observe(&Cluster::default(), None, &Disk::default(), None);
            connections.extend(server.accept());
            std::thread::sleep(Duration::from_millis(100));
            connections.len() > 1
        }));
    }
}
