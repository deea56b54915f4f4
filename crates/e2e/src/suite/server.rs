//! Reads one server as its administrator, through its socket. This shares no code with the product's own comparisons.

use std::collections::BTreeMap;
use std::time::Duration;

use mysql_async::prelude::Queryable;
use mysql_async::{Conn, OptsBuilder, Row, Value};
use quorate_lab::{Host, LabError};

use crate::wait::failure;

/// The longest time that a server may need to apply what it has received.
const PATIENCE: Duration = Duration::from_secs(600);
const LOG: &str = "/var/log/mysql/error.log";

/// Each object's definition and each table's sum of rows, by a description.
pub type Contents = BTreeMap<String, String>;

pub struct Server {
    connection: Conn,
}

pub fn quoted(name: &str) -> String {
    format!("`{}`", name.replace('`', "``"))
}

/// The server's log of this boot.
pub fn log_of(host: &Host) -> String {
    let bytes = host
        .path(LOG)
        .ok()
        .and_then(|path| std::fs::read(path).ok());
    String::from_utf8_lossy(&bytes.unwrap_or_default()).into_owned()
}

fn text(value: Value) -> String {
    match value {
        Value::Bytes(bytes) => String::from_utf8_lossy(&bytes).into_owned(),
        other => other.as_sql(true),
    }
}

/// The counter differs between servers after a rollback, and follows the rows on a new writer. A nullable column has the default
/// NULL, whether that is shown or not.
fn without_counter(definition: &str) -> String {
    let definition = definition.replace(" DEFAULT NULL", "");
    let words = definition.split(' ');
    Vec::from_iter(words.filter(|word| !word.starts_with("AUTO_INCREMENT="))).join(" ")
}

impl Server {
    pub async fn connect(host: &Host) -> Result<Self, LabError> {
        let socket = host.socket("/run/mysqld/mysqld.sock")?;
        let options = OptsBuilder::default()
            .socket(socket.to_str())
            .user(Some("root"));
        match tokio::time::timeout(Duration::from_secs(10), Conn::new(options)).await {
            Ok(Ok(connection)) => Ok(Self { connection }),
            Ok(Err(error)) => Err(failure(format!("{}: {error}", host.name()))),
            Err(_) => Err(failure(format!("{} does not answer", host.name()))),
        }
    }

    /// The rows, or the server's error number.
    pub async fn try_query(
        &mut self,
        query: &str,
    ) -> Result<Result<Vec<Vec<String>>, u16>, LabError> {
        match tokio::time::timeout(PATIENCE, self.connection.query::<Row, _>(query)).await {
            Ok(Ok(rows)) => {
                let texts = |row: Row| row.unwrap().into_iter().map(text).collect();
                Ok(Ok(rows.into_iter().map(texts).collect()))
            }
            Ok(Err(mysql_async::Error::Server(error))) => Ok(Err(error.code)),
            Ok(Err(error)) => Err(failure(format!("{query}: {error}"))),
            Err(_) => Err(failure(format!("{query}: no answer"))),
        }
    }

    pub async fn query(&mut self, query: &str) -> Result<Vec<Vec<String>>, LabError> {
        let answer = self.try_query(query).await?;
        answer.map_err(|code| failure(format!("{query}: error {code}")))
    }

    /// Repeats statements for as long as the server refuses schema changes, as it does at the end of a base backup.
    pub async fn change_schema(&mut self, statements: &str) -> Result<(), LabError> {
        const PAUSED: u16 = 1047;
        for _ in 0..300 {
            match self.try_query(statements).await? {
                Ok(_) => return Ok(()),
                Err(PAUSED) => tokio::time::sleep(Duration::from_millis(100)).await,
                Err(code) => return Err(failure(format!("{statements}: error {code}"))),
            }
        }
        Err(failure(format!("{statements}: the server stays paused")))
    }

    pub async fn status(&mut self, name: &str) -> Result<String, LabError> {
        let rows = self
            .query(&format!("SHOW GLOBAL STATUS LIKE '{name}'"))
            .await?;
        Ok(rows.concat().pop().unwrap_or_default())
    }

    /// Returns when it has applied all that the cluster has committed.
    pub async fn catch_up(&mut self) -> Result<(), LabError> {
        const TIMED_OUT: u16 = 1205;
        let read = "SET STATEMENT wsrep_sync_wait = 1 FOR SELECT 1 FROM mysql.wsrep_cluster";
        self.query("SET wsrep_sync_wait = 1").await?;
        for _ in 0..20 {
            match self.try_query(read).await? {
                Ok(_) => return self.query("SET wsrep_sync_wait = 0").await.map(drop),
                Err(TIMED_OUT) => {}
                Err(code) => return Err(failure(format!("cannot catch up: error {code}"))),
            }
        }
        Err(failure("the server has not caught up"))
    }

    /// What the databases in this SQL list contain.
    pub async fn contents(&mut self, databases: &str) -> Result<Contents, LabError> {
        let mut all = Contents::new();
        for (kind, query) in [
            (
                "database",
                "schema_name, '', default_collation_name FROM information_schema.schemata WHERE schema_name",
            ),
            (
                "view",
                "table_schema, table_name, view_definition, definer, security_type FROM information_schema.views WHERE table_schema",
            ),
            (
                "trigger",
                "trigger_schema, trigger_name, event_object_table, action_statement, definer FROM information_schema.triggers WHERE trigger_schema",
            ),
            (
                "routine",
                "db, CONCAT(name, ' ', type), param_list, body, definer FROM mysql.proc WHERE db",
            ),
            ("event", "db, name, body, definer FROM mysql.event WHERE db"),
        ] {
            for row in self
                .query(&format!("SELECT {query} IN ({databases})"))
                .await?
            {
                all.insert(format!("{kind} {}.{}", row[0], row[1]), row[2..].join(" "));
            }
        }
        let tables = format!(
            "SELECT table_schema, table_name, table_type FROM information_schema.tables WHERE table_schema IN ({databases}) AND table_type <> 'VIEW'"
        );
        for row in self.query(&tables).await? {
            let table = format!("{}.{}", quoted(&row[0]), quoted(&row[1]));
            let definition = self
                .try_query(&format!("SHOW CREATE TABLE {table}"))
                .await?;
            let definition = definition.map_or_else(
                |code| format!("error {code}"),
                |rows| without_counter(&rows[0][1]),
            );
            all.insert(format!("table {table}"), definition);
            // Each server has its own cache of a sequence's numbers.
            if row[2] != "SEQUENCE" {
                all.insert(format!("rows of {table}"), self.sum(&table).await?);
            }
        }
        Ok(all)
    }

    async fn sum(&mut self, table: &str) -> Result<String, LabError> {
        let stored = format!("SHOW COLUMNS FROM {table} WHERE Extra NOT LIKE '%VIRTUAL%'");
        let columns = self.try_query(&stored).await?.unwrap_or_default();
        let value = |column: &Vec<String>| format!(", IFNULL(MD5({}), '-')", quoted(&column[0]));
        let values = String::from_iter(columns.iter().map(value));
        let query = format!("SELECT COUNT(*), SUM(CRC32(CONCAT(''{values}))) FROM {table}");
        Ok(format!("{:?}", self.try_query(&query).await?))
    }
}
