//! A server's sessions, and what their statements and locks mean.

use std::fmt;

/// How much of a statement is shown.
const STATEMENT_CHARS_MAX: usize = 80;

const SCHEMA_CHANGES: [&str; 8] = [
    "ALTER", "ANALYZE", "CREATE", "DROP", "OPTIMIZE", "RENAME", "REPAIR", "TRUNCATE",
];
const WRITES: [&str; 6] = ["COMMIT", "DELETE", "INSERT", "LOAD", "REPLACE", "UPDATE"];

/// `FLUSH TABLES WITH READ LOCK`, and the stages of `BACKUP STAGE` in which Galera is paused.
const GLOBAL_LOCKS: [&str; 4] = [
    "MDL_BACKUP_FTWRL1",
    "MDL_BACKUP_FTWRL2",
    "MDL_BACKUP_WAIT_DDL",
    "MDL_BACKUP_WAIT_COMMIT",
];
/// `LOCK TABLES`.
const TABLE_LOCKS: [&str; 2] = ["MDL_SHARED_READ_ONLY", "MDL_SHARED_NO_READ_WRITE"];
/// What a statement holds while it changes a schema.
const SCHEMA_LOCKS: [&str; 2] = ["MDL_BACKUP_DDL", "MDL_BACKUP_ALTER_COPY"];
/// What a statement holds while it changes rows.
const WRITE_LOCKS: [&str; 2] = ["MDL_BACKUP_DML", "MDL_BACKUP_TRANS_DML"];

/// The statement by which the agents make a server read-only. It takes the global read lock for a moment.
pub const SET_READ_ONLY: &str = "SET GLOBAL read_only = ON";

/// A row of `SHOW PROCESSLIST`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Session {
    /// Its number.
    pub id: u64,
    /// Its account, or `system user`.
    pub user: String,
    /// `ADDRESS:PORT` for a TCP connection.
    pub host: String,
    /// For how long it has run its statement, or has been idle.
    pub seconds: u64,
    /// It was told to end, and has not ended yet.
    pub is_killed: bool,
    /// What it is doing.
    pub state: String,
    /// Its statement; empty if it is idle.
    pub statement: String,
    /// The modes of the metadata locks that it holds, if the server can list them.
    pub locks: Vec<String>,
    /// The quoted names of the tables that it has locked to change rows.
    pub written_tables: Vec<String>,
}

impl Session {
    /// It is not one of the server's own threads.
    #[must_use]
    pub fn is_client(&self) -> bool {
        !["system user", "event_scheduler"].contains(&self.user.as_str())
    }

    /// It is a client that came through the network, as all of HAProxy's do.
    #[must_use]
    pub fn is_remote(&self) -> bool {
        self.is_client() && self.host.contains(':')
    }

    /// The statement without leading comments and without `SET STATEMENT ... FOR`.
    fn text(&self) -> &str {
        let mut text = self.statement.trim_start();
        loop {
            let after = |end: &str| text.split_once(end).map_or("", |(_, rest)| rest);
            // The server runs the content of `/*!40000 ... */`.
            let rest = if let Some(rest) = text.strip_prefix("/*!") {
                rest.trim_start_matches(|it: char| it.is_ascii_digit())
            } else if text.starts_with("/*") {
                after("*/")
            } else if text.starts_with("--") || text.starts_with('#') {
                after("\n")
            } else if let upper = text.to_ascii_uppercase()
                && upper.starts_with("SET STATEMENT ")
                && let Some(at) = upper.find(" FOR ")
            {
                &text[at + " FOR ".len()..]
            } else {
                return text;
            };
            text = rest.trim_start();
        }
    }

    fn starts_with(&self, keywords: &[&str]) -> bool {
        let mut words = self.text().split(|it: char| !it.is_ascii_alphabetic());
        let first = words.next().unwrap_or_default();
        keywords.iter().any(|it| it.eq_ignore_ascii_case(first))
    }

    fn holds(&self, modes: &[&str]) -> bool {
        self.locks.iter().any(|it| modes.contains(&it.as_str()))
    }

    fn is_waiting(&self) -> bool {
        self.state.starts_with("Waiting")
    }

    /// It changes a schema, as a client or as Galera's applier, and does not wait for a lock.
    #[must_use]
    pub fn changes_schema(&self) -> bool {
        (self.starts_with(&SCHEMA_CHANGES) || self.holds(&SCHEMA_LOCKS)) && !self.is_waiting()
    }

    /// It is a client whose write waits for the server, and not for another transaction's rows.
    pub(crate) fn waits_to_write(&self) -> bool {
        let is_write = self.starts_with(&WRITES)
            || self.starts_with(&SCHEMA_CHANGES)
            || self.holds(&WRITE_LOCKS);
        self.is_client() && (self.state == "Commit" || is_write && self.is_waiting())
    }

    /// It is an applier that searches for a row to change.
    #[must_use]
    pub fn searches_row(&self) -> bool {
        !self.is_client() && self.state.contains("find_row")
    }

    fn is_long_write(&self) -> bool {
        let is_write = self.starts_with(&WRITES) || self.holds(&WRITE_LOCKS);
        self.is_client() && is_write && !self.waits_to_write() && self.seconds > 0
    }

    pub(crate) fn holds_global_lock(&self) -> bool {
        self.is_client() && self.holds(&GLOBAL_LOCKS) && self.statement != SET_READ_ONLY
    }
}

/// Whether a schema change waits for a session that it has aborted, while that one waits for its turn after it.
/// `CREATE VIEW` can cause this, because it locks its tables before Galera has ordered it.
pub(crate) fn is_deadlocked(sessions: &[Session]) -> bool {
    let is_victim = |it: &Session| it.is_killed && it.state == "Waiting to execute in isolation";
    let is_blocked = |it: &Session| !it.is_killed && it.holds(&SCHEMA_LOCKS) && it.is_waiting();
    sessions.iter().any(is_victim)
        && sessions.iter().any(is_blocked)
        && !sessions.iter().any(Session::changes_schema)
}

/// The backup that waits to block schema changes, unless it waits for one that Galera has ordered, which ends by itself.
///
/// `BACKUP STAGE` first pauses Galera, and then waits for its lock. `CREATE TABLE … SELECT` holds that lock until it commits, which it
/// cannot do during the pause. Only the end of the backup's session ends the pause; the end of its statement does not.
pub(crate) fn blocked_backup(sessions: &[Session]) -> Option<u64> {
    let contains = |session: &Session, word| session.statement.to_ascii_uppercase().contains(word);
    let is_ordered = |session: &Session| {
        let copies_rows = session.starts_with(&["CREATE"]) && contains(session, "SELECT");
        session.changes_schema() && session.state != "Commit" && !copies_rows
    };
    let backup = sessions.iter().find(|session| {
        session.starts_with(&["BACKUP"]) && contains(session, "BLOCK_") && session.is_waiting()
    })?;
    (!sessions.iter().any(is_ordered)).then_some(backup.id)
}

/// The clients that others may be waiting for, the oldest first: those with an explicit lock, or else those with any.
/// While the server applies rows, it does not wait for an ordinary query.
pub(crate) fn lock_holders(sessions: &[Session], is_applying: bool) -> Vec<&Session> {
    let is_holder = |it: &&Session| {
        it.is_client()
            && !it.locks.is_empty()
            && !it.waits_to_write()
            && it.statement != SET_READ_ONLY
    };
    let is_explicit = |it: &&Session| it.holds(&TABLE_LOCKS) || it.holds(&GLOBAL_LOCKS);
    let mut holders = Vec::from_iter(sessions.iter().filter(is_holder));
    if is_applying || holders.iter().any(is_explicit) {
        holders.retain(is_explicit);
    }
    holders.sort_by_key(|it| it.id);
    holders
}

/// What a switchover would fail on or interrupt, and its session.
pub(crate) fn switchover_obstacle(sessions: &[Session]) -> Option<(String, String)> {
    let find = |what: &str, is_it: fn(&Session) -> bool| {
        let session = sessions.iter().find(|it| is_it(it))?;
        Some((what.to_owned(), session.to_string()))
    };
    find("a schema change is running", Session::changes_schema)
        .or_else(|| {
            find(
                "a global read lock or backup lock is held",
                Session::holds_global_lock,
            )
        })
        .or_else(|| find("a table lock is held", |it| it.holds(&TABLE_LOCKS)))
        .or_else(|| find("a long write is running", Session::is_long_write))
}

/// For the cluster's log, which every role can read: a statement ends before its first string or list of values.
impl fmt::Display for Session {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let printable = |text: &str| {
            let words = text.split(|it: char| it.is_whitespace() || it.is_control());
            Vec::from_iter(words.filter(|it| !it.is_empty())).join(" ")
        };
        let whole = printable(self.text());
        let head = whole.split(['\'', '"', '(', '=']).next();
        let head = String::from_iter(head.unwrap_or_default().chars().take(STATEMENT_CHARS_MAX));
        let more = if head.len() < whole.len() { " ..." } else { "" };
        let statement = format!("`{}{more}`", head.trim_end().replace('`', ""));
        let who = format!("session {} of {}", self.id, printable(&self.user));
        match (self.is_client(), whole.is_empty()) {
            (false, _) => out.write_str(&statement),
            (true, true) => out.write_str(&who),
            (true, false) => write!(out, "{statement} in {who}"),
        }
    }
}
