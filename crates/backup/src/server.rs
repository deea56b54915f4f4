//! Queries to a server on this host.

use std::path::{Path, PathBuf};
use std::time::Duration;

use quorate_mariadb::Database;
use quorate_mariadb::statement::literal;

use crate::binlog::Gtid;
use crate::{Error, Result};

const CONNECT_LIMIT: Duration = Duration::from_secs(5);
pub(crate) const QUERY_LIMIT: Duration = Duration::from_secs(40);

/// A connection. After an error, open a new one.
pub struct Server(pub Database);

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

impl Server {
    /// Connects.
    pub fn connect(socket: &Path) -> Result<Self> {
        let mut database = Database::own(&socket.to_string_lossy())?;
        database.query("DO 1", CONNECT_LIMIT).map_err(|error| Error::failed(format!("{}: {error}", socket.display()))
.help("run this as root, on a host where the database runs; `quorate status` shows the database's problems"))?;
        Ok(Self(database))
    }

    /// Returns the rows, with each value as text.
    pub fn query(&mut self, statement: &str) -> Result<Vec<Vec<String>>> {
        Ok(self.0.query(statement, QUERY_LIMIT)?)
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

    /// The last number that Galera has used, whether its transaction was logged or not. `None` without Galera.
    pub(crate) fn last_used_number(&mut self, logging: &Logging) -> Result<Option<u64>> {
        if logging.origin.is_empty() {
            return Ok(None);
        }
        let [gtid] = self.row("SELECT WSREP_LAST_SEEN_GTID()")?;
        Ok(Some(Gtid::number_in(&gtid, logging.domain)))
    }

    /// A value that changes with each logged transaction that Galera does not replicate.
    pub(crate) fn local_position(&mut self) -> Result<String> {
        let (domain, [list]) = (
            self.logging()?.domain,
            self.row("SELECT @@gtid_binlog_pos")?,
        );
        Ok(list
            .split(',')
            .filter(|it| Gtid::number_in(it, domain) == 0)
            .collect())
    }

    /// The number of the last transaction before a place in the binary log.
    pub fn number_at(&mut self, file: &str, offset: &str, domain: u32) -> Result<u64> {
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
