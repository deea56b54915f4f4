//! What a server's sessions do, and for whose locks they wait.

use std::collections::BTreeSet;
use std::time::Duration;

use crate::statement::{form, tokens};
use crate::{Database, Result};

const LIMIT: Duration = Duration::from_secs(10);
const STATEMENT_BYTES_MAX: usize = 240;
const ROW_LOCKS: &str = "SELECT DISTINCT waiting.trx_mysql_thread_id, holding.trx_mysql_thread_id FROM information_schema.innodb_lock_waits \
    JOIN information_schema.innodb_trx waiting ON waiting.trx_id = requesting_trx_id JOIN information_schema.innodb_trx holding ON holding.trx_id = blocking_trx_id \
    WHERE holding.trx_requested_lock_id IS NULL OR holding.trx_requested_lock_id <> blocking_lock_id LIMIT 1000";
const TABLE_LOCKS: &str = "SELECT DISTINCT thread_id, table_name FROM information_schema.metadata_lock_info WHERE table_name <> '' LIMIT 5000";

/// A client's session.
#[derive(Debug, Clone, Default)]
pub struct Session {
    /// Its number.
    pub id: u64,
    /// Its account.
    pub user: String,
    /// Its client's address, without the port.
    pub client: String,
    /// Its default database.
    pub database: String,
    /// For how long it has run its statement, or has been idle.
    pub seconds: u64,
    /// What the server does for it.
    pub state: String,
    /// The form of its statement; empty if it is idle.
    pub statement: String,
    /// The sessions whose locks it waits for.
    pub waits_for: Vec<u64>,
}

/// The sessions of clients. This takes no lock and no temporary table.
pub fn sessions(database: &mut Database) -> Result<Vec<Session>> {
    let session = |row: Vec<String>| {
        let [id, user, host, database, _, seconds, state, statement, ..] = &row[..] else {
            return None;
        };
        let is_own = [
            "system user",
            "event_scheduler",
            "clustercheck",
            crate::account::NAME,
            "quorate_probe",
        ]
        .contains(&user.as_str());
        (!is_own
            && !statement.starts_with("SELECT /* quorate connect */")
            && statement != "SHOW FULL PROCESSLIST")
            .then(|| Session {
                id: id.parse().unwrap_or(0),
                user: user.clone(),
                client: host
                    .rsplit_once(':')
                    .map_or(host.as_str(), |(address, _)| address)
                    .to_owned(),
                database: database.clone(),
                seconds: seconds.parse().unwrap_or(0),
                state: state.clone(),
                statement: form(statement, STATEMENT_BYTES_MAX),
                waits_for: Vec::new(),
            })
    };
    Ok(database
        .query("SHOW FULL PROCESSLIST", LIMIT)?
        .into_iter()
        .filter_map(session)
        .collect())
}

/// Of these sessions, those that run a statement or that others wait for. The latter come first, and then the oldest.
pub fn busy(database: &mut Database, mut sessions: Vec<Session>) -> Vec<Session> {
    // Reading the locks holds up a busy server, so it is done only while a statement is slow.
    if sessions
        .iter()
        .any(|session| !session.statement.is_empty() && session.seconds > 0)
    {
        let rows: Vec<[String; 2]> = database.rows(ROW_LOCKS, LIMIT).unwrap_or_default();
        let waits_for_table = |session: &Session| session.state.starts_with("Waiting for table");
        let waiting = BTreeSet::from_iter(
            sessions
                .iter()
                .filter(|session| waits_for_table(session))
                .map(|session| session.id.to_string()),
        );
        let tables: Vec<[String; 2]> = if waiting.is_empty() {
            Vec::new()
        } else {
            database.rows(TABLE_LOCKS, LIMIT).unwrap_or_default()
        };
        for session in &mut sessions {
            let names = |table: &str| {
                tokens(&session.statement)
                    .flat_map(|token| token.split('.'))
                    .any(|name| name.trim_matches('`') == table)
            };
            let of_rows = rows
                .iter()
                .filter(|[waiter, _]| *waiter == session.id.to_string())
                .map(|[_, holder]| holder);
            let of_tables = tables
                .iter()
                .filter(|[holder, table]| {
                    waits_for_table(session) && !waiting.contains(holder) && names(table)
                })
                .map(|[holder, _]| holder);
            session.waits_for = of_rows
                .chain(of_tables)
                .filter_map(|holder| holder.parse().ok())
                .take(5)
                .collect();
        }
    }
    let holders = BTreeSet::from_iter(
        sessions
            .iter()
            .flat_map(|session| session.waits_for.clone()),
    );
    sessions.retain(|session| !session.statement.is_empty() || holders.contains(&session.id));
    sessions.sort_by_key(|session| {
        (
            !holders.contains(&session.id),
            std::cmp::Reverse(session.seconds),
            session.id,
        )
    });
    sessions
}
