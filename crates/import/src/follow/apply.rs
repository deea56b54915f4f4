//! Applies events of the source's binary log in an ordinary session.

use std::collections::BTreeMap;

use quorate_backup::binlog::statement::applying;
use quorate_backup::binlog::{Content, as_whole_statement, table_id};
use quorate_backup::size;
use quorate_mariadb::Database;
use quorate_mariadb::statement::{literal, qualified, quoted, redacted};

use super::statement::{Meaning, meaning};
use crate::differences::larger_packets;
use crate::dump::narrowed;
use crate::{Error, LONG, Result, column, value};

/// A table is emptied in transactions of about this size, and of at most this many rows.
const DELETION_BYTES: u64 = 1 << 20;
const DELETION_ROWS_MAX: usize = 5000;

pub struct Applier {
    pub database: Database,
    followed: Vec<String>,
    /// The events that describe the followed tables of the current transaction.
    tables: BTreeMap<u64, Vec<u8>>,
    /// How many events have changed rows.
    pub changes: u64,
    /// The work that the last transaction has left.
    pub truncation: Option<Truncation>,
    packet_bytes: usize,
}

/// A table that must be emptied. `TRUNCATE` would commit without the position, and one `DELETE` can be too large for Galera.
pub struct Truncation {
    table: String,
    /// An expression for the size of a row.
    row_bytes: String,
    /// How many rows are measured for the next step.
    lookahead: usize,
}

fn cannot_follow(what: &str) -> Error {
    Error::failed(format!("the source has logged a change that cannot be followed: {what}"))
        .help("run `quorate database import --cancel`, and import again while no schema changes and all sessions log rows")
}

impl Applier {
    pub fn new(socket: &str, followed: Vec<String>) -> Result<Self> {
        let mut database = Database::own(socket)?;
        Ok(Self {
            packet_bytes: value(&mut database, "SELECT @@max_allowed_packet")?
                .parse()
                .map_err(Error::failed)?,
            truncation: None,
            database,
            followed,
            tables: BTreeMap::new(),
            changes: 0,
        })
    }

    pub fn run(&mut self, statement: impl AsRef<[u8]>) -> Result {
        self.database
            .execute(statement.as_ref(), LONG)
            .map(drop)
            .map_err(|it| {
                Error::failed(format!("cannot apply the source's changes: {}", it.cause()))
            })
    }

    pub fn send(&mut self, events: &[u8]) -> Result {
        let statements = applying(events, self.packet_bytes).map_err(|needed_bytes| {
            Error::failed(format!(
                "the source has logged a change of {} in one row, which is more than the site accepts",
                size(events.len() as u64)
            ))
            .help(format!("{}; the import then continues", larger_packets(needed_bytes as u64)))
        })?;
        statements
            .iter()
            .try_for_each(|statement| self.run(statement))
    }

    pub fn take(&mut self, format: &[u8], event: &[u8]) -> Result {
        match Content::of(format, event) {
            Content::Begin { .. } => self.tables.clear(),
            Content::Table([database, _], _) if self.followed.contains(&database) => {
                drop(self.tables.insert(table_id(event), event.to_vec()));
            }
            Content::Table(..) => drop(self.tables.remove(&table_id(event))),
            Content::Rows => {
                if let Some(table) = self.tables.get(&table_id(event)) {
                    self.changes += 1;
                    self.send(&[table.clone(), as_whole_statement(format, event)].concat())?;
                }
            }
            Content::Statement {
                text,
                database,
                has_failed,
            } => match meaning(&text, &database, &self.followed) {
                Meaning::Nothing => {}
                // Its name is logged in the quotes of its client's mode. This mode reads both kinds.
                Meaning::Savepoint => {
                    self.run("SET sql_mode = 'ANSI_QUOTES'")?;
                    self.run(narrowed(&text))?;
                    self.run("SET sql_mode = ''")?;
                }
                Meaning::Truncation(table) if !has_failed => {
                    self.truncation = Some(self.truncation_of(&table)?);
                }
                _ => {
                    return Err(cannot_follow(&format!(
                        "{:.120}",
                        redacted(&String::from_utf8_lossy(&narrowed(&text)))
                    )));
                }
            },
            Content::Variable | Content::Commit | Content::Annotation => {}
            Content::Other => return Err(cannot_follow(&format!("an event of type {}", event[4]))),
        }
        Ok(())
    }

    fn truncation_of(&mut self, [schema, name]: &[String; 2]) -> Result<Truncation> {
        let triggers = format!(
            "SELECT 1 FROM information_schema.triggers WHERE event_manipulation = 'DELETE' AND event_object_schema = {} AND event_object_table = {}",
            literal(schema),
            literal(name)
        );
        if !column(&mut self.database, &triggers)?.is_empty() {
            return Err(cannot_follow(&format!(
                "TRUNCATE of {schema}.{name}, which has a trigger"
            )));
        }
        self.changes += 1;
        let table = qualified(schema, name);
        let columns = self
            .database
            .query(&format!("SHOW COLUMNS FROM {table}"), LONG)?;
        let lengths = columns
            .iter()
            .map(|column| format!(" + IFNULL(LENGTH({}), 0)", quoted(&column[0])));
        Ok(Truncation {
            table,
            row_bytes: format!("0{}", String::from_iter(lengths)),
            lookahead: 1,
        })
    }

    /// Deletes the next rows. Returns false if there was none.
    pub fn delete_some(&mut self, truncation: &mut Truncation) -> Result<bool> {
        let Truncation {
            table,
            row_bytes,
            lookahead,
        } = truncation;
        let sizes = format!("SELECT {row_bytes} FROM {table} LIMIT {lookahead}");
        let (mut count, mut bytes) = (0, 0);
        for size in column(&mut self.database, &sizes)? {
            if bytes < DELETION_BYTES {
                count += 1;
                bytes += size.parse().unwrap_or(0);
            }
        }
        *lookahead = (4 * count).clamp(1, DELETION_ROWS_MAX);
        self.run(format!(
            "SET STATEMENT foreign_key_checks = 0 FOR DELETE FROM {table} LIMIT {count}"
        ))?;
        Ok(count > 0)
    }
}
