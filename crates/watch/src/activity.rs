//! Samples what this host's database server does. It needs no setting of the server, and no restart.

use std::time::{Duration, Instant};

use quorate_core::api::database::{ClientAccess, DatabaseReport, ServerLoad};
use quorate_mariadb::{Database, Result, activity};
use quorate_probe::settings;

use crate::board::Board;
use crate::decide::statements::Profile;

const SAMPLE_EVERY: Duration = Duration::from_millis(500);
/// With many connections, a sample takes longer. The pause is at least this many times as long.
const PAUSE_FACTOR: u32 = 200;
const REPORT_EVERY: Duration = Duration::from_secs(5);
const LIMIT: Duration = Duration::from_secs(10);
const SHOWN_MAX: usize = 8;
const STATUS: &str = "SHOW GLOBAL STATUS WHERE Variable_name IN ('Questions', 'Threads_connected', 'wsrep_local_recv_queue', 'wsrep_replicated', 'Binlog_commits')";
/// One of the two changes a row. No probe uses this id.
const COMMITS: [&str; 2] = [
    "DELETE FROM quorate_probe.probe WHERE id = 0 AND NOT @@global.read_only",
    "INSERT INTO quorate_probe.probe SELECT 0 FROM DUAL WHERE NOT @@global.read_only",
];

#[derive(Clone, Copy)]
struct Counters {
    at: Instant,
    queries: u64,
    commits: u64,
}

struct Sampler {
    board: &'static Board,
    own: &'static settings::Database,
    database: Database,
    counters: Option<Counters>,
}

pub fn sample(
    board: &'static Board,
    own: &'static settings::Database,
) -> std::result::Result<(), String> {
    let mut sampler = Sampler {
        board,
        own,
        database: Database::own(&own.socket).map_err(|error| error.to_string())?,
        counters: None,
    };
    let has_tls = board.settings.services.iter().any(|service| {
        service.name == settings::DATABASE
            && service
                .as_clients()
                .any(|(_, target)| target.trusted.is_some())
    });
    let access = ClientAccess {
        addresses: own.addresses.clone(),
        read_addresses: own.read_addresses.clone(),
        has_tls,
    };
    let (mut profile, mut reported, mut pause) = (Profile::default(), Instant::now(), SAMPLE_EVERY);
    loop {
        // An irregular pause, so that a statement with the same period is neither always nor never seen.
        std::thread::sleep(
            pause.mul_f64(0.5 + f64::from(quorate_node::pki::random::<1>()[0]) / 255.0),
        );
        let began = Instant::now();
        // A server that does not answer is reported by its probe.
        let sessions = activity::sessions(&mut sampler.database);
        let running = sessions
            .iter()
            .flatten()
            .filter(|session| !session.statement.is_empty());
        profile.add(
            pause.as_millis().try_into().unwrap_or(0),
            running.map(|session| {
                (
                    session.database.as_str(),
                    session.statement.as_str(),
                    session.seconds,
                )
            }),
        );
        pause = (began.elapsed() * PAUSE_FACTOR).clamp(SAMPLE_EVERY, REPORT_EVERY);
        if reported.elapsed() < REPORT_EVERY {
            continue;
        }
        reported = Instant::now();
        // A commit can wait for long, and the report must then show why.
        let busy = sessions
            .map(|all| activity::busy(&mut sampler.database, all))
            .unwrap_or_default();
        let load = board
            .notes()
            .database
            .as_ref()
            .and_then(|report| report.load);
        let sessions = busy
            .into_iter()
            .take(SHOWN_MAX)
            .map(quorate_client::readings::busy_session)
            .collect();
        let report = DatabaseReport {
            access: access.clone(),
            load,
            sessions,
            statements: profile.top(SHOWN_MAX),
            sampled_s: profile.sampled_s(),
        };
        board.notes().database = Some(Box::new(report));
        let load = sampler.load().unwrap_or_default();
        board
            .notes()
            .database
            .iter_mut()
            .for_each(|report| report.load = load);
    }
}

impl Sampler {
    /// `None` until it has two readings of one server.
    fn load(&mut self) -> Result<Option<ServerLoad>> {
        let before = self.counters.take();
        let status = self.database.pairs(STATUS, LIMIT)?;
        let number = |name: &str| {
            status
                .get(name)
                .and_then(|text| text.parse::<u64>().ok())
                .unwrap_or(0)
        };
        let now = Counters {
            at: Instant::now(),
            queries: number("Questions"),
            commits: number("wsrep_replicated").max(number("Binlog_commits")),
        };
        self.counters = Some(now);
        let Some(before) = before.filter(|before| before.queries <= now.queries) else {
            return Ok(None);
        };
        // One of them was this measurement's own. An idle site gets no write.
        let has_commits = now.commits > before.commits + 1
            && self
                .board
                .view()
                .is_some_and(|view| view.is_writer(&self.own.resource));
        let directory = self
            .database
            .query("SELECT @@datadir", LIMIT)?
            .concat()
            .concat();
        let space = rustix::fs::statvfs(directory.as_str()).ok();
        let used = space
            .as_ref()
            .map_or(0, |space| (space.f_blocks - space.f_bfree) * space.f_frsize);
        Ok(Some(ServerLoad {
            queries_per_s: (now.queries - before.queries) * 1000
                / u64::try_from((now.at - before.at).as_millis())
                    .unwrap_or(1)
                    .max(1),
            connections: number("Threads_connected"),
            commit_us: has_commits.then(|| self.time_commit()).flatten(),
            queue: number("wsrep_local_recv_queue"),
            disk_used_bytes: used,
            disk_bytes: used + space.map_or(0, |space| space.f_bavail * space.f_frsize),
        }))
    }

    fn time_commit(&mut self) -> Option<u64> {
        COMMITS.iter().find_map(|statement| {
            let began = Instant::now();
            let has_waited = || began.elapsed() >= LIMIT;
            let is_measured = self
                .database
                .execute(statement.as_bytes(), LIMIT)
                .map_or_else(|_| has_waited(), |effect| effect.rows > 0);
            is_measured.then(|| began.elapsed().as_micros().try_into().unwrap_or(u64::MAX))
        })
    }
}
