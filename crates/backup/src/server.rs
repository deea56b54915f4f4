//! Queries to a server on this host, as root through its socket.

use std::path::{Path, PathBuf};
use std::time::Duration;

use mysql_async::prelude::Queryable;
use mysql_async::{Conn, OptsBuilder, Row};

use crate::binlog::Gtid;
use crate::{Error, Result};

const CONNECT_LIMIT: Duration = Duration::from_secs(5);
const QUERY_LIMIT: Duration = Duration::from_secs(40);

/// A connection. After an error, open a new one.
pub struct Server {
    connection: Option<Conn>,
    runtime: tokio::runtime::Runtime,
}

/// How a server logs its transactions.
#[derive(Debug, Clone)]
pub struct Logging {
    /// Galera's state UUID; empty for a single server.
    pub origin: String,
    /// The domain of the database's GTIDs.
    pub domain: u32,
    /// Their server ID.
    pub server: u32,
    /// The directory of the binary logs.
    pub directory: PathBuf,
}

/// Text as an SQL string, whatever the session's mode.
pub(crate) fn literal(text: &str) -> String {
    format!(
        "_utf8 x'{}'",
        data_encoding::HEXLOWER.encode(text.as_bytes())
    )
}

impl Server {
    /// Connects.
    pub fn connect(socket: &Path) -> Result<Self> {
        Self::connect_within(socket, CONNECT_LIMIT)
    }

    pub(crate) fn connect_within(socket: &Path, limit: Duration) -> Result<Self> {
        let mut runtime = tokio::runtime::Builder::new_current_thread();
        let runtime = runtime.enable_all().build().map_err(Error::failed)?;
        let options = OptsBuilder::default().user(Some("root"));
        let options = options.socket(Some(socket.to_string_lossy()));
        let options = options.init(vec!["SET wsrep_sync_wait = 0, max_statement_time = 0"]);
        let connect = async { tokio::time::timeout(limit, Conn::new(options)).await };
        let cause = match runtime.block_on(connect) {
            Ok(Ok(connection)) => {
                let connection = Some(connection);
                return Ok(Self {
                    connection,
                    runtime,
                });
            }
            Ok(Err(mysql_async::Error::Io(mysql_async::IoError::Io(error)))) => error.to_string(),
            Ok(Err(error)) => error.to_string(),
            Err(_) => "timed out".to_owned(),
        };
        let message = format!(
            "cannot connect to the database at {}: {cause}",
            socket.display()
        );
        Err(Error::failed(message).help("run this as root, on a host where the database runs"))
    }

    pub(crate) fn query_within(
        &mut self,
        statement: &str,
        limit: Duration,
    ) -> Result<Vec<Vec<String>>> {
        let failed = |cause: &dyn std::fmt::Display| {
            Error::failed(format!("a query to the database failed: {cause}"))
        };
        let mut connection = self
            .connection
            .take()
            .ok_or_else(|| failed(&"not connected"))?;
        let query =
            async { tokio::time::timeout(limit, connection.query::<Row, _>(statement)).await };
        let rows = self
            .runtime
            .block_on(query)
            .map_err(|_| failed(&"timed out"))?;
        self.connection = Some(connection);
        let text = |value| mysql_async::from_value_opt(value).unwrap_or_default();
        let texts = |row: Row| Vec::from_iter(row.unwrap().into_iter().map(text));
        Ok(rows
            .map_err(|error| failed(&error))?
            .into_iter()
            .map(texts)
            .collect())
    }

    /// Returns the rows, with each value as text.
    pub fn query(&mut self, statement: &str) -> Result<Vec<Vec<String>>> {
        self.query_within(statement, QUERY_LIMIT)
    }

    /// The first columns of the first row.
    pub fn row<const N: usize>(&mut self, statement: &str) -> Result<[String; N]> {
        let mut row = self
            .query(statement)?
            .into_iter()
            .next()
            .unwrap_or_default();
        row.truncate(N);
        row.try_into()
            .map_err(|_| Error::failed(format!("`{statement}` gave no result")))
    }

    /// Fails unless the server logs all that a restore needs.
    pub fn logging(&mut self) -> Result<Logging> {
        let [is_complete, is_galera, domain, server, basename] = self.row(
            "SELECT @@log_bin AND @@global.binlog_format = 'ROW' AND (NOT @@global.wsrep_on OR @@log_slave_updates AND @@wsrep_gtid_mode), \
             @@global.wsrep_on, IF(@@global.wsrep_on, @@wsrep_gtid_domain_id, @@global.gtid_domain_id), @@global.server_id, @@log_bin_basename",
        )?;
        if is_complete != "1" {
            return Err(
                Error::failed("the server does not write a complete binary log")
                    .help("run `quorate up`, which sets the options and restarts the server"),
            );
        }
        let [_, origin] = match is_galera.as_str() {
            "1" => self.row("SHOW GLOBAL STATUS LIKE 'wsrep_cluster_state_uuid'")?,
            _ => Default::default(),
        };
        Ok(Logging {
            origin,
            domain: domain.parse().map_err(Error::failed)?,
            server: server.parse().map_err(Error::failed)?,
            directory: Path::new(&basename)
                .parent()
                .unwrap_or(Path::new("/"))
                .to_owned(),
        })
    }

    /// Returns when the server has applied all that the cluster had committed.
    pub fn catch_up(&mut self) -> Result {
        self.query("SET wsrep_sync_wait = 1")?;
        self.query("SELECT 1 FROM mysql.db LIMIT 1")?;
        self.query("SET wsrep_sync_wait = 0").map(drop)
    }

    /// The number of the last transaction in the cluster.
    pub fn last_number(&mut self, domain: u32) -> Result<u64> {
        self.catch_up()?;
        let [list] = self.row("SELECT @@gtid_binlog_pos")?;
        Ok(Gtid::number_in(&list, domain))
    }

    /// The number of the last transaction before a place in the binary log.
    pub(crate) fn number_at(&mut self, file: &str, offset: &str, domain: u32) -> Result<u64> {
        let offset: u64 = offset.parse().map_err(Error::failed)?;
        let [list] = self.row(&format!(
            "SELECT BINLOG_GTID_POS({}, {offset})",
            literal(file)
        ))?;
        match Gtid::number_in(&list, domain) {
            0 => Err(Error::failed(format!(
                "the server has no GTID for {file}:{offset}"
            ))),
            number => Ok(number),
        }
    }

    /// The binary logs with their sizes, oldest first. The last one's size ends at a complete transaction.
    pub(crate) fn log_files(&mut self) -> Result<Vec<(String, u64)>> {
        let [current, end] = self.row("SHOW MASTER STATUS")?;
        let rows = self.query("SHOW BINARY LOGS")?;
        let closed = rows
            .iter()
            .filter_map(|row| Some((row.first()?.clone(), row.get(1)?.parse().ok()?)));
        let mut files = Vec::from_iter(closed.take_while(|(name, _)| *name != current));
        files.push((current, end.parse().map_err(Error::failed)?));
        Ok(files)
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        // Otherwise the server logs an aborted connection.
        if let Some(connection) = self.connection.take() {
            let limit = Duration::from_secs(1);
            let _ = (self.runtime)
                .block_on(async { tokio::time::timeout(limit, connection.disconnect()).await });
        }
    }
}
