//! Blocking queries to the local database server.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use mysql_async::prelude::Queryable;
use mysql_async::{Conn, OptsBuilder, Row};
use serde::{Deserialize, Serialize};

use super::call::{Failure, Outcome, cannot};

/// Why a statement failed.
#[derive(Debug, thiserror::Error)]
pub enum SqlError {
    /// The server works, and has refused the login or the statement.
    #[error("the database server refused a request: {0}")]
    Refused(String),
    /// The connection has failed, or the time is over.
    #[error("the database server does not answer: {0}")]
    NoAnswer(String),
    /// Its socket is missing, or has no listener.
    #[error("cannot connect to the database server: {0}")]
    Closed(String),
}

impl From<SqlError> for Failure {
    fn from(error: SqlError) -> Self {
        Self::error(error)
    }
}

/// Where the server is, and where its administrator's credentials are.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Access {
    pub socket: String,
    pub client_file: Option<PathBuf>,
}

impl Access {
    pub fn open(&self) -> Outcome<Database> {
        let Some(path) = &self.client_file else {
            return Database::new(&self.socket, "root", None);
        };
        let text = std::fs::read_to_string(path).map_err(cannot("read", path))?;
        let client = crate::my_cnf::parse(&text)
            .map_err(|error| Failure::error(format!("{}: {error}", path.display())))?;
        Database::new(&self.socket, &client.user, client.password)
    }
}

/// A connection that is opened when it is needed.
pub struct Database {
    options: OptsBuilder,
    connection: Option<Conn>,
    runtime: tokio::runtime::Runtime,
}

impl Database {
    /// Does not connect yet.
    pub fn new(socket: &str, user: &str, password: Option<String>) -> Outcome<Self> {
        Ok(Self {
            options: OptsBuilder::default()
                .socket(Some(socket))
                .user(Some(user))
                .pass(password)
                .init(vec!["SET wsrep_sync_wait = 0"]),
            connection: None,
            runtime: tokio::runtime::Builder::new_current_thread()
                .enable_all()
                .build()
                .map_err(Failure::error)?,
        })
    }

    /// Returns the rows, with each value as text.
    pub fn query(
        &mut self,
        statement: &str,
        limit: Duration,
    ) -> Result<Vec<Vec<String>>, SqlError> {
        let kept = self.connection.take();
        let options = self.options.clone();
        let ask = async {
            let mut connection = match kept {
                Some(connection) => connection,
                None => Conn::new(options).await?,
            };
            let rows: mysql_async::Result<Vec<Row>> = connection.query(statement).await;
            Ok((connection, rows))
        };
        let answer = self
            .runtime
            .block_on(async { tokio::time::timeout(limit, ask).await });
        let classify = |error| match error {
            mysql_async::Error::Server(error) => SqlError::Refused(error.message),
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
        let texts = |row: Row| {
            row.unwrap()
                .into_iter()
                .map(|value| mysql_async::from_value_opt(value).unwrap_or_default())
                .collect()
        };
        Ok(rows?.into_iter().map(texts).collect())
    }

    /// Returns the first two columns as names and values.
    pub fn pairs(
        &mut self,
        statement: &str,
        limit: Duration,
    ) -> Result<BTreeMap<String, String>, SqlError> {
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
        // Otherwise the server logs an aborted connection.
        if let Some(connection) = self.connection.take() {
            let _ = self.runtime.block_on(async {
                tokio::time::timeout(Duration::from_secs(1), connection.disconnect()).await
            });
        }
    }
}
