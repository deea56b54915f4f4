//! The record and the request in the site's database.

use quorate_mariadb::pair::TABLE;
use quorate_mariadb::statement::literal;
use quorate_mariadb::{Cause, Database};
use serde::Serialize;

use crate::record::{Record, Request};
use crate::{Error, Result, SHORT};

/// What the table has.
pub struct Stored {
    /// The record.
    pub record: Record,
    /// The latest request, if the record does not answer it.
    pub request: Option<Request>,
    /// The token of the writer that may change the record. It is empty until one has started since the record was created.
    writer: String,
    revision: u64,
}

/// A value as an SQL string of bytes.
fn json(value: &impl Serialize) -> String {
    literal(&serde_json::json!(value).to_string()).replacen("_utf8mb3 ", "", 1)
}

/// The statements that give a site its first record.
pub fn creation(name: &str, follows: bool) -> String {
    let record = Record::first(name, follows, quorate_backup::random_word());
    format!(
        "CREATE TABLE IF NOT EXISTS {TABLE} (id INT PRIMARY KEY, value BLOB NOT NULL, is_open BOOL NOT NULL DEFAULT 0, \
         writer VARBINARY(300) NOT NULL DEFAULT '', revision BIGINT UNSIGNED NOT NULL DEFAULT 0) ENGINE = InnoDB; \
         INSERT INTO {TABLE} (id, value, is_open) VALUES (1, {}, {})",
        json(&record),
        record.role.is_open()
    )
}

/// Stores a request in the place of the previous one.
pub fn submit(database: &mut Database, request: &Request) -> Result {
    let value = json(request);
    Ok(database.write(
        &format!("REPLACE INTO {TABLE} (id, value) VALUES (2, {value})"),
        SHORT,
    )?)
}

/// Removes a request. The writer may have read it already.
pub fn retract(database: &mut Database, request: &Request) -> Result {
    let value = json(request);
    Ok(database.write(
        &format!("DELETE FROM {TABLE} WHERE id = 2 AND value = {value}"),
        SHORT,
    )?)
}

impl Stored {
    /// `None` if the site has no second site.
    pub fn read(database: &mut Database) -> Result<Option<Self>> {
        let rows: Vec<[String; 4]> = match database.rows(
            &format!("SELECT id, value, writer, revision FROM {TABLE}"),
            SHORT,
        ) {
            Err(error) if error.is_any(&[Cause::NoSuchTable]) => return Ok(None),
            rows => rows?,
        };
        let row = |wanted: &str| rows.iter().find(|[id, ..]| id == wanted);
        let Some([_, value, writer, revision]) = row("1") else {
            return Ok(None);
        };
        let record: Record = serde_json::from_str(value)
            .map_err(|error| Error::failed(format!("the record in {TABLE} is invalid: {error}")))?;
        let request =
            row("2").and_then(|[_, value, ..]| serde_json::from_str::<Request>(value).ok());
        Ok(Some(Self {
            request: request.filter(|request| {
                record
                    .answer
                    .as_ref()
                    .is_none_or(|answer| answer.id != request.id)
            }),
            record,
            writer: writer.clone(),
            revision: revision.parse().map_err(Error::failed)?,
        }))
    }

    /// Whether the writer with this token may change the record.
    pub(crate) fn admits(&self, token: &str) -> bool {
        self.writer.is_empty() || self.writer == token
    }

    /// Replaces the record, within the session's transaction. It fails if the record has changed since it was read.
    pub(crate) fn save(&mut self, database: &mut Database, record: Record) -> Result {
        let update = format!(
            "UPDATE {TABLE} SET value = {}, is_open = {}, revision = revision + 1 WHERE id = 1 AND revision = {}",
            json(&record),
            record.role.is_open(),
            self.revision
        );
        if database.execute(update.as_bytes(), SHORT)?.rows != 1 {
            return Err(Error::failed("another server has become the writer"));
        }
        (self.record, self.revision) = (record, self.revision + 1);
        Ok(())
    }

    /// A statement that fails if the record has changed since it was read or saved.
    pub(crate) fn guard(&self) -> String {
        format!(
            "SET @guard = (SELECT 1 FROM {TABLE} WHERE id = 1 AND revision <> {} UNION ALL SELECT 1)",
            self.revision
        )
    }
}
