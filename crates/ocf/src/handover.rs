//! Lets the sessions of the local writer end before its role or its address moves. [`quorate_galera::drain`] decides.

use std::path::PathBuf;
use std::time::{Duration, Instant};

use quorate_galera::drain::{self, Client};

use super::call::{remove_file, run_file, write_file};
use super::sessions;
use super::sql::{Database, SqlError};

const POLL_EVERY: Duration = Duration::from_millis(10);
/// The server renews its list of transactions only if that has not been read for 100 ms.
const TRANSACTIONS_CACHED: Duration = Duration::from_millis(110);
const STATEMENT_LIMIT: Duration = Duration::from_secs(1);
const CLIENTS: &str = "SELECT id, host, IF(command = 'Sleep', FLOOR(time_ms), ''), \
    info LIKE 'SELECT /* quorate connect */%' FROM information_schema.processlist WHERE host LIKE '%:%'";

/// The process list does not say when a session began, but their numbers rise. This has the numbers at the last two monitors.
fn marks_file(galera: &str) -> PathBuf {
    run_file(galera, "session-marks")
}

fn marks(galera: &str) -> Vec<u64> {
    std::fs::read_to_string(marks_file(galera))
        .unwrap_or_default()
        .split(' ')
        .filter_map(|word| word.parse().ok())
        .collect()
}

/// Notes which sessions exist by now.
pub fn mark(galera: &str, database: &mut Database) {
    if let Ok(rows) = database.query("SELECT CONNECTION_ID()", STATEMENT_LIMIT) {
        let earlier = String::from_iter(marks(galera).last().map(|mark| format!("{mark} ")));
        let _ = write_file(&marks_file(galera), earlier + &rows.concat().concat());
    }
}

pub fn forget_marks(galera: &str) {
    let _ = remove_file(&marks_file(galera));
}

/// The sessions that came through the network. Those up to `old_until` are not new.
fn clients(database: &mut Database, old_until: u64) -> Result<Vec<Client>, SqlError> {
    let client = |row: Vec<String>| {
        let [id, host, idle_ms, is_connector] = <[String; 4]>::try_from(row).ok()?;
        let (address, port) = host.rsplit_once(':')?;
        let id = id.parse().ok()?;
        Some(Client {
            id,
            address: address.to_owned(),
            port: port.parse().ok()?,
            idle: idle_ms.parse().ok().map(Duration::from_millis),
            is_new: id > old_until,
            is_connector: is_connector == "1",
        })
    };
    let rows = database.query(CLIENTS, STATEMENT_LIMIT)?;
    Ok(rows.into_iter().filter_map(client).collect())
}

fn notify(database: &mut Database, connectors: &[u64]) {
    for id in connectors {
        // It may have left meanwhile.
        let _ = database.query(&format!("KILL QUERY {id}"), STATEMENT_LIMIT);
    }
}

/// Waits until each `quorate connect` has taken its sessions away. New sessions must still be admitted meanwhile, because a program
/// may need a second connection to finish the transaction on its first.
pub fn dismiss_connectors(database: &mut Database, patience: Duration) -> Result<(), SqlError> {
    let began = Instant::now();
    loop {
        let elapsed = began.elapsed();
        let connectors = drain::round(&clients(database, u64::MAX)?, elapsed, patience).connectors;
        if connectors.is_empty() || elapsed >= drain::limit(patience) {
            return Ok(());
        }
        notify(database, &connectors);
        std::thread::sleep(POLL_EVERY);
    }
}

/// New sessions must be held back meanwhile. `select` removes the sessions that are neither closed nor waited for.
pub fn drain(
    galera: &str,
    database: &mut Database,
    patience: Duration,
    select: impl Fn(&mut Vec<Client>),
) -> Result<(), SqlError> {
    let (began, old_until) = (
        Instant::now(),
        marks(galera).first().copied().unwrap_or(u64::MAX),
    );
    let mut transactions_read: Option<Instant> = None;
    loop {
        let mut clients = clients(database, old_until)?;
        select(&mut clients);
        let mut round = drain::round(&clients, began.elapsed(), patience);
        notify(database, &round.connectors);
        if !round.unused.is_empty()
            && transactions_read.is_none_or(|at| at.elapsed() >= TRANSACTIONS_CACHED)
        {
            let open = database
                .query(
                    "SELECT trx_mysql_thread_id FROM information_schema.innodb_trx",
                    STATEMENT_LIMIT,
                )?
                .concat();
            transactions_read = Some(Instant::now());
            round.late.extend(
                round
                    .unused
                    .into_iter()
                    .filter(|id| !open.contains(&id.to_string())),
            );
        }
        sessions::close(database, round.late, STATEMENT_LIMIT)?;
        if round.is_last {
            return Ok(());
        }
        std::thread::sleep(POLL_EVERY);
    }
}
