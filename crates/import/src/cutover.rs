//! Moves the writes from the source to the site, or gives the import up.
//!
//! One change of the record decides. Before it, any failure makes the source writable again. After it, nothing does.

use std::time::{Duration, Instant};

use quorate_mariadb::{Database, Login};
use quorate_status::import::Phase;

use crate::accounts::{self, Identity, locking};
use crate::follow::Follower;
use crate::record::Record;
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
    let results = record.thaw.iter().map(|(host, port, statements)| {
        run_all(
            &mut connect(&Login {
                host: host.clone(),
                port: *port,
                ..login.clone()
            })?,
            statements,
        )
    });
    Result::from_iter(Vec::from_iter(results))
        .map_err(|it| Error::failed(format!("cannot make the source writable again: {it}")))
}

/// Finishes or undoes a cutover whose command has ended. The caller holds the lock.
pub(crate) fn settle(record: &mut Record, database: &mut Database) -> Result {
    match record.phase {
        Phase::Freezing | Phase::Thawing => {
            record.save(database, Phase::Thawing)?;
            thaw(record)?;
            record.save(database, Phase::Following)
        }
        Phase::Opening => record.open(database),
        Phase::Copying | Phase::Following | Phase::Cancelling => Ok(()),
    }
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
        .map(|it| it.2.join("; "))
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
    let mut servers = Vec::new();
    record.thaw.clear();
    for login in follower.source.writers()? {
        let mut server = connect(&login)?;
        let settings = server.pairs("SHOW GLOBAL VARIABLES WHERE (Variable_name, Value) IN (('read_only', 'OFF'), ('event_scheduler', 'ON'))", SHORT)?;
        require_no_administrator(&mut server, &record, &clients)?;
        server.query("SET lock_wait_timeout = 2", SHORT)?;
        record.thaw.push((
            login.host,
            login.port,
            settings
                .iter()
                .rev()
                .map(|(name, it)| format!("SET GLOBAL {name} = {it}"))
                .chain(locking(&clients, "UNLOCK"))
                .collect(),
        ));
        servers.push((server, settings.contains_key("event_scheduler")));
    }
    approach(&mut follower, progress)?;

    record.save(database, Phase::Freezing)?;
    let began = Instant::now();
    let stopped = stop_writes(&mut servers, &clients, follower, began + PAUSE_MAX);
    let has_tried = stopped.is_ok();
    let Err(error) = stopped.and_then(|()| record.open(database)) else {
        return Ok((began.elapsed(), undoing(&record)));
    };
    // Only this process can decide for the site. If it has not tried, the source need not wait for the site's database.
    let is_thawed = !has_tried && thaw(&record).is_ok();
    let outcome = match current(database)
        .and_then(|mut it| settle(&mut it, database).map(|()| it.phase))
    {
        Ok(Phase::Opening) => return Ok((began.elapsed(), undoing(&record))),
        Err(_) if !is_thawed => {
            "the site's writer will finish or undo the cutover; `quorate status` shows its state"
        }
        _ => "the source is writable again, and the site still follows it",
    };
    Err(Error::failed(format!("the cutover failed: {error}")).help(outcome))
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
fn stop_writes(
    servers: &mut [(Database, bool)],
    clients: &[Identity],
    mut follower: Follower,
    deadline: Instant,
) -> Result {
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
        servers[0].0.query(&lock, left()?)?;
    }
    for (server, has_events) in servers {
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
