//! Blocking queries.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use mysql_async::prelude::Queryable;
use mysql_async::{Conn, OptsBuilder, Row, Value};

use crate::{Login, Result, account};

/// Global settings that must not apply to Quorate's sessions.
const SESSION: &str = "SET wsrep_sync_wait = 0, autocommit = 1, sql_mode = '', max_statement_time = 0, sql_safe_updates = 0, sql_select_limit = 18446744073709551615";

/// Far longer than a login through the socket of a working server takes.
const FIRST_LOGIN_LIMIT: Duration = Duration::from_millis(500);

/// Why a statement failed.
#[derive(Debug, thiserror::Error)]
pub enum SqlError {
    /// The server works, and has refused the login or the statement.
    #[error("the database server refused a request: {0}")]
    Refused(Refusal),
    /// The connection has failed, or the time is over.
    #[error("the database server does not answer: {0}")]
    NoAnswer(String),
    /// Its socket is missing, or has no listener.
    #[error("cannot connect to the database server: {0}")]
    Closed(String),
}

/// Why a request was refused. Callers decide by the number, because the message depends on the server's version and language.
#[derive(Debug, thiserror::Error)]
#[error("{message}")]
pub struct Refusal {
    number: Option<u16>,
    /// For people.
    pub message: String,
}

/// The server's errors that Quorate tells apart, with MariaDB's numbers.
#[derive(Debug, Clone, Copy)]
#[allow(missing_docs)]
pub enum Cause {
    GaleraNotReady = 1047,
    UnknownColumn = 1054,
    UnknownAccount = 1133,
    NoSuchGrant = 1141,
    NoSuchTable = 1146,
    LockWaitTimeout = 1205,
    Deadlock = 1213,
    NoSuchRoutine = 1305,
}

impl SqlError {
    /// A refusal that is Quorate's decision, and so has no number.
    pub fn declined(message: impl Into<String>) -> Self {
        Self::Refused(Refusal {
            number: None,
            message: message.into(),
        })
    }

    /// Whether the server has refused the request for one of these causes.
    pub fn is_any(&self, causes: &[Cause]) -> bool {
        matches!(self, Self::Refused(refusal) if causes.iter().any(|cause| refusal.number == Some(*cause as u16)))
    }

    /// The server's number for the error, if it has answered.
    pub fn number(&self) -> Option<u16> {
        match self {
            Self::Refused(refusal) => refusal.number,
            _ => None,
        }
    }

    /// The server's own words, if it has answered.
    #[must_use]
    pub fn cause(self) -> String {
        match self {
            Self::Refused(refusal) => refusal.message,
            other => other.to_string(),
        }
    }
}

/// What a statement has done.
#[derive(Default)]
pub struct Effect {
    /// How many rows it has changed.
    pub rows: u64,
    /// How many warnings it has caused.
    pub warnings: u16,
}

/// A connection that is opened when it is needed.
pub struct Database {
    options: OptsBuilder,
    /// Quorate's own account is tried before that of `options`.
    is_own: bool,
    connection: Option<Conn>,
    runtime: tokio::runtime::Runtime,
}

async fn connect(options: OptsBuilder, is_own: bool) -> mysql_async::Result<Conn> {
    let Some(password) = is_own.then(account::password).flatten() else {
        return Conn::new(options).await;
    };
    match Conn::new(
        options
            .clone()
            .user(Some(account::NAME))
            .pass(Some(password)),
    )
    .await
    {
        Err(refusal @ mysql_async::Error::Server(_)) => Conn::new(options).await.or(Err(refusal)),
        other => other,
    }
}

fn text(value: Value) -> String {
    match value {
        Value::Bytes(bytes) => String::from_utf8_lossy(&bytes).into_owned(),
        _ => String::new(),
    }
}

impl Database {
    /// Does not connect yet.
    pub fn new(socket: &str, user: &str, password: Option<String>) -> Result<Self> {
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build();
        Ok(Self {
            options: OptsBuilder::default()
                .socket(Some(socket))
                .user(Some(user))
                .pass(password)
                .init(vec![SESSION]),
            is_own: false,
            connection: None,
            runtime: runtime.map_err(|error| SqlError::Closed(error.to_string()))?,
        })
    }

    /// Connects to a server on another host.
    pub fn remote(login: &Login, limit: Duration) -> Result<Self> {
        let mut database = Self::new("", "", None)?;
        database.options = login.options(!login.is_plain);
        let without_tls = mysql_async::DriverError::NoClientSslFlagFromServer.to_string();
        match database.query("DO 1", limit) {
            Err(error) if login.trusted.is_none() && error.to_string().contains(&without_tls) => {
                database.options = login.options(false);
                database.query("DO 1", limit)?
            }
            answer => answer?,
        };
        Ok(database)
    }

    /// Runs a statement in any character set.
    pub fn execute(&mut self, statement: &[u8], limit: Duration) -> Result<Effect> {
        self.ask(statement, limit)?;
        Ok(self
            .connection
            .as_ref()
            .map(|it| Effect {
                rows: it.affected_rows(),
                warnings: it.get_warnings(),
            })
            .unwrap_or_default())
    }

    /// With Quorate's account. Where that is not set up or is refused, as root without a password.
    pub fn own(socket: &str) -> Result<Self> {
        let mut database = Self::new(socket, "root", None)?;
        database.is_own = true;
        Ok(database)
    }

    /// Connects now. A login that gets no answer is begun again on a new connection, each time with twice the patience.
    ///
    /// A stuck handshake would otherwise last until the server's `connect_timeout`, while a new one may pass at once.
    pub fn log_in(&mut self, limit: Duration) -> Result {
        let (began, mut patience) = (Instant::now(), FIRST_LOGIN_LIMIT);
        loop {
            let left = limit.saturating_sub(began.elapsed());
            match self.query(SESSION, patience.min(left)) {
                Err(SqlError::NoAnswer(_)) if patience < left => patience *= 2,
                answer => return answer.map(drop),
            }
        }
    }

    /// Logs in once more, and keeps the present connection.
    pub fn test_login(&mut self, limit: Duration) -> Result {
        self.in_new_session(|it| it.query("DO 1", limit).map(drop))
    }

    /// Uses a second connection for `work`.
    pub(crate) fn in_new_session(&mut self, work: impl FnOnce(&mut Self) -> Result) -> Result {
        let kept = self.connection.take();
        let answer = work(self);
        self.close();
        self.connection = kept;
        answer
    }

    /// Without this, the server logs an aborted connection.
    fn close(&mut self) {
        if let Some(connection) = self.connection.take() {
            let _ = self.runtime.block_on(async {
                tokio::time::timeout(Duration::from_secs(1), connection.disconnect()).await
            });
        }
    }

    /// Returns the rows, with each value as text.
    pub fn query(&mut self, statement: &str, limit: Duration) -> Result<Vec<Vec<String>>> {
        let texts = |row: Row| row.unwrap().into_iter().map(text).collect();
        Ok(self
            .ask(statement.as_bytes(), limit)?
            .into_iter()
            .map(texts)
            .collect())
    }

    /// Runs one write outside a transaction. Galera aborts a write that meets a schema change or another server's write, so it is repeated within `limit`.
    pub fn write(&mut self, statement: &str, limit: Duration) -> Result<()> {
        let began = Instant::now();
        loop {
            match self.query(statement, limit) {
                Err(error) if error.is_any(&[Cause::Deadlock]) && began.elapsed() < limit => {
                    std::thread::sleep(Duration::from_millis(20));
                }
                result => return result.map(drop),
            }
        }
    }

    /// Like `query`, for a statement with `N` columns.
    pub fn rows<const N: usize>(
        &mut self,
        statement: &str,
        limit: Duration,
    ) -> Result<Vec<[String; N]>> {
        Ok(self
            .query(statement, limit)?
            .into_iter()
            .filter_map(|it| it.try_into().ok())
            .collect())
    }

    /// Runs a schema change. Galera refuses to begin one while a backup holds its lock on this server, so it is repeated for a minute.
    pub fn change_schema(&mut self, statement: &str, limit: Duration) -> Result {
        const PATIENCE: Duration = Duration::from_secs(60);
        let began = Instant::now();
        loop {
            match self.query(statement, limit) {
                Err(error)
                    if error.is_any(&[Cause::GaleraNotReady]) && began.elapsed() < PATIENCE =>
                {
                    std::thread::sleep(Duration::from_millis(200));
                }
                answer => return answer.map(drop),
            }
        }
    }

    /// Runs statements that are neither replicated nor logged. They may change the session's mode.
    ///
    /// This session must not change replicated rows afterwards: on MariaDB 11.8, the other servers can fail to apply them.
    pub(crate) fn locally(&mut self, statements: &[String], limit: Duration) -> Result {
        self.query("SET wsrep_on = 0, sql_log_bin = 0", limit)?;
        let done = statements
            .iter()
            .try_for_each(|it| self.query(it, limit).map(drop));
        self.query(
            "SET wsrep_on = @@global.wsrep_on, sql_log_bin = 1, sql_mode = ''",
            limit,
        )
        .and(done)
    }

    /// The first row, by the names of its columns.
    pub fn record(&mut self, statement: &str, limit: Duration) -> Result<BTreeMap<String, String>> {
        Ok(self
            .records(statement, limit)?
            .into_iter()
            .next()
            .unwrap_or_default())
    }

    /// The same for all rows.
    pub fn records(
        &mut self,
        statement: &str,
        limit: Duration,
    ) -> Result<Vec<BTreeMap<String, String>>> {
        let named = |row: Row| {
            row.columns()
                .iter()
                .map(|it| it.name_str().into_owned())
                .zip(row.unwrap().into_iter().map(text))
                .collect()
        };
        Ok(self
            .ask(statement.as_bytes(), limit)?
            .into_iter()
            .map(named)
            .collect())
    }

    fn ask(&mut self, statement: &[u8], limit: Duration) -> Result<Vec<Row>> {
        let kept = self.connection.take();
        let (options, is_own) = (self.options.clone(), self.is_own);
        let ask = async {
            let mut connection = match kept {
                Some(connection) => connection,
                None => connect(options, is_own).await?,
            };
            let rows: mysql_async::Result<Vec<Row>> = connection.query(statement).await;
            Ok((connection, rows))
        };
        let answer = self
            .runtime
            .block_on(async { tokio::time::timeout(limit, ask).await });
        let classify = |error| match error {
            mysql_async::Error::Server(error) => SqlError::Refused(Refusal {
                number: Some(error.code),
                message: error.message,
            }),
            mysql_async::Error::Io(mysql_async::IoError::Io(error)) => {
                SqlError::NoAnswer(error.to_string())
            }
            other => SqlError::NoAnswer(other.to_string()),
        };
        let (connection, rows) = answer
            .map_err(|_| SqlError::NoAnswer("timed out".to_owned()))?
            .map_err(|error| match classify(error) {
                SqlError::NoAnswer(reason) => SqlError::Closed(reason),
                refused => refused,
            })?;
        let rows = rows.map_err(classify);
        if !matches!(rows, Err(SqlError::NoAnswer(_))) {
            self.connection = Some(connection);
        }
        rows
    }

    /// Returns the first two columns as names and values.
    pub fn pairs(&mut self, statement: &str, limit: Duration) -> Result<BTreeMap<String, String>> {
        let pair = |row: Vec<String>| Some((row.first()?.clone(), row.get(1)?.clone()));
        Ok(self
            .query(statement, limit)?
            .into_iter()
            .filter_map(pair)
            .collect())
    }
}

impl Drop for Database {
    fn drop(&mut self) {
        self.close();
    }
}

#[cfg(test)]
mod tests {
    use std::io::Write;
    use std::os::unix::net::UnixListener;

    use super::*;

    /// The beginning of a packet whose rest never comes.
    const UNFINISHED: &[u8] = b"\x17\x03\x03\x00\x13";
    /// Error 1040, in the place of the greeting.
    const REFUSAL: &[u8] = b"\x0d\x00\x00\x00\xff\x10\x04#08004full";

    #[test]
    fn a_stuck_login_is_begun_again() {
        let directory = tempfile::tempdir().unwrap();
        let socket = directory.path().join("socket");
        let listener = UnixListener::bind(&socket).unwrap();
        // The connections stay open until the thread is joined.
        let server = std::thread::spawn(move || {
            [UNFINISHED, REFUSAL].map(|bytes| {
                let (mut client, _) = listener.accept().unwrap();
                client.write_all(bytes).unwrap();
                client
            })
        });
        let mut database = Database::new(socket.to_str().unwrap(), "root", None).unwrap();
        let error = database.log_in(Duration::from_secs(60)).unwrap_err();
        assert!(matches!(error, SqlError::Refused(_)), "{error}");
        server.join().unwrap();
    }
}
