//! Applies events of the source's binary log in an ordinary session.

use std::collections::BTreeMap;

use data_encoding::BASE64;
use quorate_backup::binlog::{Content, as_whole_statement, table_id};
use quorate_mariadb::Database;
use quorate_mariadb::statement::{literal, qualified, redacted};

use super::statement::{Meaning, meaning};
use crate::dump::narrowed;
use crate::{Error, LONG, Result, column};

pub struct Applier {
    pub database: Database,
    followed: Vec<String>,
    /// The events that describe the followed tables of the current transaction.
    tables: BTreeMap<u64, Vec<u8>>,
    /// How many events have changed rows.
    pub changes: u64,
}

fn cannot_follow(what: &str) -> Error {
    Error::failed(format!("the source has logged a change that cannot be followed: {what}"))
        .help("run `quorate database import --cancel`, and import again while no schema changes and all sessions log rows")
}

impl Applier {
    pub fn new(socket: &str, followed: Vec<String>) -> Result<Self> {
        Ok(Self {
            database: Database::own(socket)?,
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
        self.run(format!("BINLOG '{}'", BASE64.encode(events)))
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
                Meaning::Savepoint => self.run(narrowed(&text))?,
                Meaning::Truncation(table) if !has_failed => self.empty(&table)?,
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

    /// `TRUNCATE` would commit without the position.
    fn empty(&mut self, [schema, name]: &[String; 2]) -> Result {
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
        self.run(format!(
            "SET STATEMENT foreign_key_checks = 0 FOR DELETE FROM {}",
            qualified(schema, name)
        ))
    }
}
