//! One run of the server: observes it, carries out each step, and keeps its record up to date.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use quorate_galera::{Candidacy, Cluster, Kind, Offer, RecordKeeper, SET_READ_ONLY, Step, Symptom};
use quorate_status::galera::notice::Notice;
use quorate_status::sections::{self, Update};

use super::confirmer::Confirmer;
use super::damage::DamageWatch;
use super::observer::{Observer, QUERY_LIMIT, WORKER_LIMIT};
use super::supervisor::Supervisor;
use super::worker::{Pending, Worker, millis};
use super::{RunFiles, access, arbitrator, files};
use crate::call::{Failure, Outcome, write_file};
use crate::sql::{Database, SqlError};
use crate::{outdated, sessions};

/// How often a changing seqno or load is reported.
const REPORT_EVERY: Duration = Duration::from_secs(5);
/// How long after an attempt to make the server read-only the next one begins. A new sample has shown its effect by then.
const READ_ONLY_EVERY: Duration = Duration::from_secs(3);

/// How long a server outside the primary component gets to apply what it has received.
const SHUTDOWN_LIMIT: Duration = Duration::from_secs(120);
/// How long one gets to leave the cluster if it is known to be stuck, or if its data will be replaced.
const LEAVING_LIMIT: Duration = Duration::from_secs(5);

/// Why a server is restarted.
pub struct Restart {
    pub reason: &'static str,
    /// How long it gets to shut down.
    pub patience: Duration,
    /// Its files are moved aside afterwards.
    pub is_damaged: bool,
}

pub struct Running<'s, 'c> {
    supervisor: &'s mut Supervisor<'c>,
    observer: Observer,
    /// A second connection, for statements that can wait for a client's lock.
    control: Worker<Database>,
    confirmer: Confirmer,
    read_only: Option<Pending<bool>>,
    read_only_at: Option<Instant>,
    candidacy: Candidacy,
    closed_sessions: BTreeSet<u64>,
    keeper: RecordKeeper,
    /// When the eviction list last had an entry.
    evicted_at: Option<Instant>,
    /// The seqno and the load, as they were last reported.
    reported: [Option<(Update, Instant)>; 2],
    socket_filter: Option<String>,
    /// The server's answer to an eviction without members, and when it was asked.
    eviction_test: Option<(Result<(), String>, Instant)>,
    outdated: outdated::Report,
    /// The value of `gcs.fc_limit` that was set last.
    queue_limit: Option<u64>,
    /// From the time at which the server first serves.
    damage: Option<DamageWatch>,
}

impl<'s, 'c> Running<'s, 'c> {
    pub fn new(supervisor: &'s mut Supervisor<'c>, keeper: RecordKeeper) -> Outcome<Self> {
        let (call, phase) = (supervisor.call, supervisor.own.record.phase);
        Ok(Self {
            supervisor,
            observer: Observer::new(access(call).open()?, phase, call.path("datadir")),
            control: Worker::new(access(call).open()?),
            confirmer: Confirmer::default(),
            read_only: None,
            read_only_at: None,
            candidacy: Candidacy::default(),
            closed_sessions: BTreeSet::new(),
            keeper,
            evicted_at: None,
            reported: [None, None],
            socket_filter: None,
            eviction_test: None,
            outdated: outdated::Report::default(),
            queue_limit: None,
            damage: None,
        })
    }

    /// Returns when the server must be restarted.
    pub fn attend(&mut self) -> Outcome<Restart> {
        let restart = |reason, patience| {
            Ok(Restart {
                reason,
                patience,
                is_damaged: false,
            })
        };
        let transfer_timeout = self.supervisor.call.duration("transfer_timeout")?;
        loop {
            self.supervisor.wait()?;
            let cluster = self.supervisor.own.cluster();
            self.observe(&cluster);
            let own = &self.supervisor.own;
            let limits = own.roster.limits(millis(transfer_timeout));
            match cluster.step(&own.name, &self.observer.seen, limits) {
                Step::Continue => self.test_eviction(),
                Step::Evict(uuid) => self.evict(&uuid),
                Step::ForgetEvictions => self.set_option("evs.evict="),
                Step::BecomePrimary => self.set_option("pc.bootstrap=YES"),
                Step::MakeReadOnly => self.make_read_only(),
                Step::CloseSessions(holders) => self.close_sessions(holders),
                Step::EndBackup(session) => self.end_backup(session),
                Step::Restart => {
                    return restart(
                        "The server is outside the primary component",
                        SHUTDOWN_LIMIT,
                    );
                }
                Step::TakeOut => {
                    let reason = "it held the cluster in flow control without committing";
                    self.supervisor.announce(Notice::TakenOut, reason);
                    return restart(
                        "The server holds the cluster in flow control",
                        LEAVING_LIMIT,
                    );
                }
                Step::ReplaceFiles => {
                    self.supervisor
                        .announce(Notice::TakenOut, "its files were deleted");
                    return restart("The server's files were deleted", SHUTDOWN_LIMIT);
                }
                Step::ReplaceData => {
                    let reason = match self.observer.seen.is_inconsistent {
                        true => "it could not apply a transaction, which its error log names",
                        false => "a schema change gave a different result than on the writer",
                    };
                    self.supervisor.announce(Notice::Diverged, reason);
                    return restart("The server's data differs from the others'", LEAVING_LIMIT);
                }
                Step::ReplaceDamaged => {
                    let found = self.supervisor.own.health.find(Kind::Damaged);
                    self.supervisor.announce(
                        Notice::TakenOut,
                        &format!(
                            "its data is damaged: {}",
                            found.map_or("", |symptom| &symptom.detail)
                        ),
                    );
                    let reason = "The server's data is damaged";
                    return Ok(Restart {
                        reason,
                        patience: LEAVING_LIMIT,
                        is_damaged: true,
                    });
                }
                // Over such a network, leaving in order would hold up the others.
                Step::Leave => return restart("The host's service network is bad", Duration::ZERO),
                Step::RequestCopy if own.request_copy().is_ok() => {
                    let reason = "it is so far behind that a full copy is probably faster";
                    self.supervisor.announce(Notice::TakenOut, reason);
                    return restart("The server is too far behind", LEAVING_LIMIT);
                }
                Step::RequestCopy => {}
                Step::Fail(trouble) => return Err(Failure::error(trouble)),
            }
            (self.confirmer).poll(&self.control, &cluster, &mut self.observer.seen);
            self.record(&cluster)?;
            let (now_ms, findings) = (self.observer.now_ms(), &self.observer.seen.findings);
            let name = self.supervisor.own.name.clone();
            let offer = (self.candidacy).decide(now_ms, (&cluster, &name), findings, limits);
            self.supervisor.own.offers_to_write = offer == Offer::Made;
            if cluster.has_quorum && self.supervisor.own.publish().is_ok() {
                self.report_figures();
                self.outdated
                    .update(self.supervisor.call, self.supervisor.process());
            }
            if let Offer::GivenUp(symptom) = offer {
                (self.supervisor).announce(Notice::WriterMoved, &symptom.problem(&name).why);
            }
            self.announce_read_only();
            if limits.permits_lag && cluster.is_managed(&name) {
                self.set_queue_limit();
            }
        }
    }

    fn observe(&mut self, cluster: &Cluster) {
        let disk = (self.supervisor.disk).poll(self.observer.seen.phase.is_serving());
        let own = &self.supervisor.own;
        let closed = (cluster.closed_routes.iter())
            .find(|(node, _)| *node == own.name && cluster.writer.as_ref() == Some(node));
        let closed = closed.map(|(_, status)| status.as_str());
        (self.observer).observe(cluster, own.writer_resource(), &disk, closed);
        let seen = &mut self.observer.seen;
        seen.needs_copy = self.keeper.needs_copy(own.needs_copy());
        if let Some(symptom) = own.withdrawal() {
            seen.findings.add(symptom, 0);
        }
        if let Some(damage) = self.damage.as_ref().and_then(DamageWatch::damage) {
            let symptom = Symptom::new(Kind::Damaged, damage.description);
            seen.findings
                .add(symptom, millis(damage.found_at.elapsed()));
            seen.can_keep_files = cluster.has_sound_copy_besides(&own.name)
                && files::can_keep(&self.supervisor.call.path("datadir"));
        }
        if let Some(filter) = &self.observer.socket_filter
            && self.socket_filter.as_ref() != Some(filter)
        {
            let file = RunFiles::of(&self.supervisor.call.resource).socket_filter;
            self.socket_filter = write_file(&file, filter).ok().map(|()| filter.clone());
        }
    }

    fn evict(&mut self, uuid: &str) {
        if uuid.chars().all(|it| it.is_ascii_hexdigit() || it == '-') {
            self.set_option(&format!("evs.evict={uuid}"));
        }
    }

    /// `None` if the server is busy, or has not answered yet.
    fn try_option(&mut self, option: &str) -> Option<Result<(), SqlError>> {
        if self.observer.is_busy() {
            return None;
        }
        let statement = format!("SET GLOBAL wsrep_provider_options = '{option}'");
        let done = (self.observer.database).submit(move |it| it.query(&statement, WORKER_LIMIT));
        done.wait(QUERY_LIMIT).map(|answer| answer.map(drop))
    }

    /// After a failure, the next step decides again.
    fn set_option(&mut self, option: &str) {
        if self.observer.is_busy() {
            return;
        }
        let text = match self.try_option(option) {
            Some(Ok(())) => format!("Set {option}."),
            Some(Err(error)) => format!("Cannot set {option}: {error}."),
            None => format!("Setting {option}; the server has not answered yet."),
        };
        self.supervisor.note(&text);
    }

    fn set_queue_limit(&mut self) {
        let seen = &self.observer.seen;
        let wanted = (seen.findings.lowered_queue_limit).unwrap_or(quorate_galera::QUEUE_MAX);
        if seen.phase.is_serving()
            && self.queue_limit != Some(wanted)
            && let Some(Ok(())) = self.try_option(&format!("gcs.fc_limit={wanted}"))
        {
            self.queue_limit = Some(wanted);
        }
    }

    /// Asks the server whether it evicts, before a failover needs that.
    fn test_eviction(&mut self) {
        let (seen, own) = (&self.observer.seen, &self.supervisor.own);
        let is_due = (self.eviction_test.as_ref())
            .is_none_or(|(answer, at)| answer.is_err() && at.elapsed() >= REPORT_EVERY);
        // The test empties the eviction list, and a server with symptoms may refuse any statement.
        let is_quiet = seen.evicted.is_empty() && seen.findings.symptoms.is_empty();
        if !(is_due && is_quiet && seen.phase.is_serving() && own.cluster().is_managed(&own.name)) {
            return;
        }
        let answer = match self.try_option("evs.evict=") {
            Some(Ok(())) => Ok(()),
            Some(Err(SqlError::Refused(refusal))) => Err(refusal.message),
            _ => return,
        };
        self.eviction_test = Some((answer, Instant::now()));
    }

    /// The statement waits for as long as a client's write or lock is in its way.
    fn make_read_only(&mut self) {
        let is_due = (self.read_only_at).is_none_or(|at| at.elapsed() >= READ_ONLY_EVERY);
        if is_due && self.read_only.is_none() {
            let set = |database: &mut Database| database.query(SET_READ_ONLY, WORKER_LIMIT).is_ok();
            self.read_only = Some(self.control.submit(set));
        }
    }

    fn announce_read_only(&mut self) {
        let Some(is_set) = (self.read_only.as_ref()).and_then(|it| it.wait(Duration::ZERO)) else {
            return;
        };
        (self.read_only, self.read_only_at) = (None, Some(Instant::now()));
        if is_set {
            let reason = "it was writable, and is not the writer";
            self.supervisor.announce(Notice::MadeReadOnly, reason);
        }
    }

    fn close_sessions(&mut self, mut holders: Vec<(u64, String)>) {
        holders.retain(|(id, _)| self.closed_sessions.insert(*id));
        let Some((_, first)) = holders.first() else {
            return;
        };
        let ids = Vec::from_iter(holders.iter().map(|(id, _)| *id));
        (self.observer.database).submit(|database| sessions::close(database, ids, WORKER_LIMIT));
        let reason = match holders.len() {
            1 => format!("the locks of {first} held the cluster in flow control"),
            count => format!(
                "the locks of {count} sessions held the cluster in flow control, among them {first}"
            ),
        };
        self.supervisor.announce(Notice::SessionsClosed, &reason);
    }

    fn end_backup(&mut self, session: u64) {
        if self.closed_sessions.insert(session) {
            (self.observer.database)
                .submit(move |database| sessions::close(database, [session], WORKER_LIMIT));
            let reason = format!(
                "the backup in session {session} had paused all writes, and waited for a client's lock"
            );
            self.supervisor.announce(Notice::SessionsClosed, &reason);
        }
    }

    fn report_health(&mut self) {
        let (seen, restarting) = (&self.observer.seen, self.supervisor.restarting());
        let health = &mut self.supervisor.own.health;
        let symptoms = seen.findings.symptoms.iter().map(|(it, _)| it.clone());
        // A server that is made read-only at once needs no operator.
        let is_shown = |it: &Symptom| {
            it.kind != Kind::Writable || seen.findings.lasted_ms(it.kind) >= Some(2_000)
        };
        let refusal = (self.eviction_test.as_ref()).and_then(|(answer, _)| answer.as_ref().err());
        let refusal = refusal.map(|reason| Symptom::new(Kind::CannotEvict, reason));
        health.symptoms = symptoms
            .filter(is_shown)
            .chain(restarting)
            .chain(refusal)
            .collect();
        health.inspection.clone_from(&seen.findings.inspection);
        let by_hand = (seen.view.iter()).filter(|(_, uuid)| seen.unsupervised.contains(uuid));
        health.unsupervised = by_hand.map(|(name, _)| name.clone()).collect();
    }

    fn record(&mut self, cluster: &Cluster) -> Outcome {
        let (seen, before) = (&self.observer.seen, &self.supervisor.own.record);
        let mut record = self.keeper.next(before, cluster, seen);
        record.problem.clone_from(&self.observer.refusal);
        if !seen.evicted.is_empty() {
            self.evicted_at = Some(Instant::now());
        }
        // An evicted member joins again when it is no longer in the recorded view.
        if (self.evicted_at).is_some_and(|at| at.elapsed() < arbitrator::FORGETS_WITHIN) {
            record.view.clone_from(&before.view);
        }
        if record.term != before.term {
            files::flush(self.supervisor.call)?;
            self.supervisor.begin_serving();
            let call = self.supervisor.call;
            files::note_options(call);
            self.damage = Some(DamageWatch::start(
                call.path("datadir"),
                call.path("log"),
                super::scan_mib_per_s(call)?,
            ));
            // It takes its place now, while `max_connections` leaves one.
            let keep_open = "SET wait_timeout = 31536000";
            self.control.submit(|it| it.query(keep_open, WORKER_LIMIT));
        }
        self.supervisor.own.record = record;
        self.report_health();
        Ok(())
    }

    fn report_figures(&mut self) {
        let Some(position) = &self.observer.seen.position else {
            return;
        };
        let own = &self.supervisor.own;
        let figures = [
            sections::SEQNO
                .of(&own.roster.id)
                .set(Some(&position.seqno)),
            sections::LOAD
                .of(&own.roster.id)
                .set(Some(&self.observer.load)),
        ];
        for (value, reported) in figures.into_iter().zip(&mut self.reported) {
            let is_due =
                |(known, at): &(Update, Instant)| *known != value && at.elapsed() >= REPORT_EVERY;
            if reported.as_ref().is_none_or(is_due) {
                let _ = own.send(&value);
                *reported = Some((value, Instant::now()));
            }
        }
    }
}
