//! Moves the writes from the source to the site, or gives the import up.

mod steps;

use std::time::{Duration, Instant};

use quorate_mariadb::{Database, Login};
use quorate_status::import::Phase;

use self::steps::{Sides, Step};
use crate::accounts::{self, Identity, locking};
use crate::follow::Follower;
use crate::record::{Record, Thaw};
use crate::source::connect;
use crate::target::{Target, end_sessions};
use crate::{Error, Progress, Result, SHORT, check_interrupt, column, is_among, run_all};

/// The source is made writable again if the site cannot take over within this time.
const PAUSE_MAX: Duration = Duration::from_secs(4);
/// The writes stop only once the site catches up within this time.
const ROUND_MAX: Duration = Duration::from_secs(1);

/// Nothing can stop root from writing, so the source is watched for this long.
const QUIET: Duration = Duration::from_millis(250);

fn current(database: &mut Database) -> Result<Record> {
    Record::latest(database)?.ok_or_else(|| {
        Error::failed("no import is in progress")
            .help("`quorate database import --follow` begins one")
    })
}

/// The source and the databases of the import that is in progress.
pub fn subject(target: &mut Target) -> Result<(String, Vec<String>)> {
    current(&mut target.database).map(|it| (it.source, it.rules.databases))
}

/// Tries all servers, even if one fails.
fn thaw(record: &Record) -> Result {
    let login = record.login()?;
    let results = record.thaw.iter().map(|server| {
        let login = Login {
            host: server.host.clone(),
            port: server.port,
            ..login.clone()
        };
        run_all(&mut connect(&login)?, &server.statements)
    });
    Result::from_iter(Vec::from_iter(results))
        .map_err(|it| Error::failed(format!("cannot make the source writable again: {it}")))
}

/// The real source and site. The caller holds the lock.
struct Servers<'a> {
    record: &'a mut Record,
    site: &'a mut Database,
    /// Only the command has it, until it stops the writes.
    source: Option<Source>,
    stopped_at: Instant,
}

/// What is prepared to stop the writes quickly.
struct Source {
    writers: Vec<Writer>,
    clients: Vec<Identity>,
    follower: Follower,
}

struct Writer {
    server: Database,
    has_events: bool,
}

impl Sides for Servers<'_> {
    fn perform(&mut self, step: Step) -> Result {
        match step {
            Step::Save(phase) => self.record.save(self.site, phase),
            Step::StopWrites => {
                self.stopped_at = Instant::now();
                let source = self
                    .source
                    .take()
                    .ok_or_else(|| Error::failed("the source is not connected"))?;
                stop_writes(source, self.stopped_at + PAUSE_MAX)
            }
            Step::Thaw => thaw(self.record),
            Step::Admit => self.record.admit_clients(self.site),
        }
    }

    fn stored_phase(&mut self) -> Result<Phase> {
        *self.record = current(self.site)?;
        Ok(self.record.phase)
    }
}

/// Finishes or undoes a cutover whose command has ended. The caller holds the lock.
pub(crate) fn settle(record: &mut Record, site: &mut Database) -> Result {
    let (phase, stopped_at) = (record.phase, Instant::now());
    steps::settle(
        &mut Servers {
            record,
            site,
            source: None,
            stopped_at,
        },
        phase,
    )
}

/// Removes the copy. Returns a warning if the source could not be made writable.
pub fn cancel(target: &mut Target) -> Result<Option<String>> {
    let (_lock, database) = (target.lock()?, &mut target.database);
    let mut record = current(database)?;
    let settled = settle(&mut record, database);
    if record.phase == Phase::Opening {
        return settled.and(Err(Error::failed(
            "the import is complete, so it cannot be cancelled",
        )));
    }
    record.cancel(database).map(|()| {
        settled
            .err()
            .map(|it| format!("{it}; run there: {}", undoing(&record)))
    })
}

fn undoing(record: &Record) -> String {
    record
        .thaw
        .first()
        .map(|server| server.statements.join("; "))
        .unwrap_or_default()
}

/// Returns for how long the writes were stopped, and the statements that would make the source writable.
pub fn run(target: &mut Target, progress: Progress<'_>) -> Result<(Duration, String)> {
    let (_lock, database) = (target.lock()?, &mut target.database);
    let mut record = current(database)?;
    settle(&mut record, database)?;
    if record.phase != Phase::Following {
        return Err(Error::failed("the import does not follow a source")
            .help("`quorate status` shows its state"));
    }
    let mut follower = Follower::new(&record, &target.socket)?;
    progress("copying the accounts");
    let clients = record.create_accounts(
        database,
        &accounts::read(&mut follower.source.database, "mysql", &record.names())?,
    )?;
    let mut writers = Vec::new();
    record.thaw.clear();
    for login in follower.source.writers()? {
        let mut server = connect(&login)?;
        let settings = server.pairs("SHOW GLOBAL VARIABLES WHERE (Variable_name, Value) IN (('read_only', 'OFF'), ('event_scheduler', 'ON'))", SHORT)?;
        require_no_administrator(&mut server, &record, &clients)?;
        server.query("SET lock_wait_timeout = 2", SHORT)?;
        let statements = settings
            .iter()
            .rev()
            .map(|(name, value)| format!("SET GLOBAL {name} = {value}"));
        let statements = statements.chain(locking(&clients, "UNLOCK")).collect();
        record.thaw.push(Thaw {
            host: login.host,
            port: login.port,
            statements,
        });
        let has_events = settings.contains_key("event_scheduler");
        writers.push(Writer { server, has_events });
    }
    approach(&mut follower, progress)?;
    let undo = undoing(&record);
    let mut servers = Servers {
        record: &mut record,
        site: database,
        source: Some(Source {
            writers,
            clients,
            follower,
        }),
        stopped_at: Instant::now(),
    };
    steps::cut_over(&mut servers).map(|()| (servers.stopped_at.elapsed(), undo))
}

/// Neither the locks nor `read_only` would stop it.
fn require_no_administrator(
    server: &mut Database,
    record: &Record,
    clients: &[Identity],
) -> Result {
    let (uses_them, is_client) = (
        is_among("db", &record.rules.databases),
        is_among("user", clients.iter().map(|it| &it.user)),
    );
    let sessions = column(
        server,
        &format!(
            "SELECT CONCAT(user, ' from ', host) FROM information_schema.processlist WHERE {uses_them} AND NOT {is_client} AND user <> 'system user' AND command <> 'Connect'"
        ),
    )?;
    sessions.first().map_or(Ok(()), |it| {
        Err(Error::failed(format!(
            "{it} uses the databases at the source, and a cutover could not stop its writes"
        ))
        .help("end that session, or give the client an ordinary account"))
    })
}

fn approach(follower: &mut Follower, progress: Progress<'_>) -> Result {
    let began = Instant::now();
    loop {
        check_interrupt()?;
        let round = Instant::now();
        let lag_s = follower.catch_up(5 * ROUND_MAX)?.unwrap_or(0);
        if round.elapsed() < ROUND_MAX {
            return Ok(());
        }
        progress(&format!("catching up, {lag_s} s behind"));
        if began.elapsed() > SHORT {
            return Err(Error::failed(
                "the site has not caught up, so the source was left as it is",
            )
            .help("try again when `quorate status` shows no lag"));
        }
    }
}

/// Returns when the site has the source's last transaction.
fn stop_writes(mut source: Source, deadline: Instant) -> Result {
    let Source {
        writers,
        clients,
        follower,
    } = &mut source;
    let late = || {
        Error::failed(format!(
            "it would have stopped the writes for more than {} s",
            PAUSE_MAX.as_secs()
        ))
    };
    let left = || {
        check_interrupt().and(
            deadline
                .checked_duration_since(Instant::now())
                .ok_or_else(late),
        )
    };
    // Unlike `read_only`, the locks outlast a restart, and hold for privileged accounts.
    if let Some(lock) = locking(clients, "LOCK") {
        writers[0].server.query(&lock, left()?)?;
    }
    for Writer { server, has_events } in writers {
        if *has_events {
            server.query("SET GLOBAL event_scheduler = OFF", left()?)?;
        }
        while end_sessions(
            server,
            &is_among("user", clients.iter().map(|it| &it.user)),
            left()?,
        )? > 0
        {
            std::thread::sleep(Duration::from_millis(10));
        }
        server
            .query("SET GLOBAL read_only = ON", left()?)
            .map_err(|it| {
                Error::failed(format!("cannot make the source read-only: {}", it.cause()))
            })?;
    }
    let mut drain = || {
        follower.patience = left()?;
        follower
            .catch_up(left()?)?
            .map_or(Ok(follower.applier.changes), |_| Err(late()))
    };
    let changes = drain()?;
    std::thread::sleep(QUIET);
    if drain()? != changes {
        return Err(Error::failed(
            "an administrator, such as root, still writes to the source",
        ));
    }
    left().map(drop)
}
