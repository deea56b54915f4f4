//! Converts tables whose rows Galera does not replicate to InnoDB, while clients are served.

use std::time::Duration;

use crate::inventory::{OF_USERS, comparable};
use crate::statement::{literal, qualified, quoted};
use crate::{Database, Result, SqlError};

/// The engines that keep rows of their own, apart from InnoDB.
pub(crate) const OTHER_ENGINES: [&str; 6] =
    ["MYISAM", "ARIA", "MEMORY", "CSV", "ARCHIVE", "ROCKSDB"];
/// A copy is one transaction, which every server holds in memory.
const COPY_BYTES_MAX: u64 = 256 << 20;
/// The names that a table's copy and its original have during a conversion.
const COPY: &str = "quorate_converted";
const ORIGINAL: &str = "quorate_unconverted";
const LIMIT: Duration = Duration::from_secs(86_400);

/// A table of one of those engines.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Table {
    /// Its database.
    pub database: String,
    /// Its name there.
    pub name: String,
}

/// The query for the database and the name of each of the users' tables of those engines.
#[must_use]
pub fn list_query() -> String {
    format!(
        "SELECT table_schema, table_name FROM information_schema.tables WHERE table_schema {OF_USERS} \
         AND table_type IN ('BASE TABLE', 'SYSTEM VERSIONED') AND UPPER(engine) IN ('{}') \
         AND table_name NOT IN ('{COPY}', '{ORIGINAL}')",
        OTHER_ENGINES.join("', '")
    )
}

/// The tables of [`list_query`].
pub fn list(server: &mut Database) -> Result<Vec<Table>> {
    let rows = server.rows(&list_query(), LIMIT)?.into_iter();
    Ok(rows
        .map(|[database, name]| Table { database, name })
        .collect())
}

/// The statement that converts a table on each server, with the rows that this server has.
#[must_use]
pub fn alter_statement(qualified_name: &str) -> String {
    format!("ALTER TABLE {qualified_name} ENGINE = InnoDB, ROW_FORMAT = DEFAULT")
}

impl Table {
    /// Its name as an identifier.
    #[must_use]
    pub fn qualified(&self) -> String {
        qualified(&self.database, &self.name)
    }

    /// Whether it has no rows on this server.
    pub fn is_empty(&self, server: &mut Database) -> Result<bool> {
        let query = format!("SELECT 1 FROM {} LIMIT 1", self.qualified());
        Ok(server.query(&query, LIMIT)?.is_empty())
    }

    /// Converts a table that is equal on all servers.
    pub fn alter(&self, server: &mut Database) -> Result {
        // Otherwise a client's `CREATE VIEW` can lock the table during the conversion, and the two then deadlock.
        let statement = alter_statement(&self.qualified()) + ", LOCK = EXCLUSIVE";
        server.query(&statement, LIMIT).map(drop)
    }

    /// Whether [`Self::replace_with_copy`] applies: the table is small, and has no triggers and no history.
    pub fn can_be_copied(&self, server: &mut Database) -> Result<bool> {
        let (database, name) = (literal(&self.database), literal(&self.name));
        let query = format!(
            "SELECT 1 FROM information_schema.tables WHERE table_schema = {database} AND table_name = {name} \
             AND table_type = 'BASE TABLE' AND data_length <= {COPY_BYTES_MAX} \
             AND NOT EXISTS (SELECT 1 FROM information_schema.triggers WHERE event_object_schema = {database} AND event_object_table = {name})"
        );
        Ok(!server.query(&query, LIMIT)?.is_empty())
    }

    /// Gives all servers and the backups this server's definition and rows, in an InnoDB table. Writes to the table wait meanwhile.
    ///
    /// After an interruption the table is either unchanged or converted. The next conversion in its database removes what is left over.
    pub fn replace_with_copy(&self, socket: &str) -> Result {
        let (mut server, mut locker) = (Database::own(socket)?, Database::own(socket)?);
        let [copy, original] = [COPY, ORIGINAL].map(|name| qualified(&self.database, name));
        let clean_up = format!("DROP TABLE IF EXISTS {copy}, {original}");
        let settings = "SET sql_mode = 'NO_AUTO_VALUE_ON_ZERO,ALLOW_INVALID_DATES,STRICT_ALL_TABLES', sql_quote_show_create = 1";
        server.query(settings, LIMIT)?;
        server.query(&clean_up, LIMIT)?;
        let replaced = self.copy_and_rename(&mut server, &mut locker);
        // Closing the session releases its lock.
        drop(locker);
        let cleaned = server.query(&clean_up, LIMIT);
        replaced.and(cleaned.map(drop))
    }

    fn copy_and_rename(&self, server: &mut Database, locker: &mut Database) -> Result {
        let table = self.qualified();
        let [copy, original] = [COPY, ORIGINAL].map(|name| qualified(&self.database, name));
        let copied = self.definition(server, &self.name)?;
        server.query(&format!("CREATE TABLE {copy} {copied}"), LIMIT)?;
        server.query(&alter_statement(&copy), LIMIT)?;
        let stored = format!("SHOW COLUMNS FROM {table} WHERE Extra NOT LIKE '%GENERATED%'");
        let columns = server.query(&stored, LIMIT)?;
        let columns = Vec::from_iter(columns.iter().map(|column| quoted(&column[0]))).join(", ");
        let session = server
            .query("SELECT CONNECTION_ID()", LIMIT)?
            .concat()
            .concat();

        locker.query(&format!("FLUSH TABLES {table} WITH READ LOCK"), LIMIT)?;
        let insert = format!("INSERT INTO {copy} ({columns}) SELECT {columns} FROM {table}");
        server.query(&insert, LIMIT)?;
        // A schema change ends the session with the lock. This fails then.
        locker.query("DO 1", LIMIT)?;
        // The other servers may lack the table. The rename is queued behind the lock, where it comes before the waiting writes.
        let rename = format!("RENAME TABLE IF EXISTS {table} TO {original}, {copy} TO {table}");
        std::thread::scope(|scope| {
            let renaming = scope.spawn(|| server.query(&rename, LIMIT));
            let is_queued = format!(
                "SELECT 1 FROM information_schema.processlist WHERE id = {session} AND state = 'Waiting for table metadata lock'"
            );
            while !renaming.is_finished()
                && (locker.query(&is_queued, LIMIT)).is_ok_and(|rows| rows.is_empty())
            {
                std::thread::sleep(Duration::from_millis(5));
            }
            let _ = locker.query("UNLOCK TABLES", LIMIT);
            (renaming.join()).unwrap_or_else(|panic| std::panic::resume_unwind(panic))
        })?;

        // A client's schema change can have come between the copy and the rename.
        let undo = match self.definition(server, ORIGINAL) {
            Ok(now) if comparable(&now) == comparable(&copied) => return Ok(()),
            Ok(_) => format!("RENAME TABLE IF EXISTS {table} TO {copy}, {original} TO {table}"),
            Err(SqlError::Refused(_)) if !self.is_listed(server, ORIGINAL)? => {
                format!("RENAME TABLE {table} TO {copy}")
            }
            Err(error) => return Err(error),
        };
        server.query(&undo, LIMIT)?;
        Err(SqlError::declined(
            "a client has changed its definition meanwhile",
        ))
    }

    fn is_listed(&self, server: &mut Database, name: &str) -> Result<bool> {
        let tables = server.query(
            &format!("SHOW TABLES FROM {}", quoted(&self.database)),
            LIMIT,
        )?;
        Ok(tables.concat().iter().any(|table| table == name))
    }

    /// What follows the name in the definition of a table of its database.
    fn definition(&self, server: &mut Database, name: &str) -> Result<String> {
        let query = format!("SHOW CREATE TABLE {}", qualified(&self.database, name));
        let text = server
            .query(&query, LIMIT)?
            .concat()
            .pop()
            .unwrap_or_default();
        let rest = text.strip_prefix(&format!("CREATE TABLE {} ", quoted(name)));
        rest.map(str::to_owned)
            .ok_or_else(|| SqlError::declined(format!("{name} is no longer a table")))
    }
}
