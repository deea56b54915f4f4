//! Reads a dump as the statements that a site may run.
//!
//! A dump can mix character sets, so text here has one character for each byte.

mod convert;
mod split;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::io::BufRead;

use quorate_mariadb::statement::{quoted, tokens, words};

use crate::accounts::{self, Identity};
use crate::finding::{Finding, Kind};
use crate::source::Position;
use crate::target::Traits;
use crate::{Error, Names, Result};

/// Databases that are never copied.
pub const INTERNAL: [&str; 5] = [
    "mysql",
    "sys",
    "information_schema",
    "performance_schema",
    "quorate_probe",
];
/// A dump saves these variables first, and restores them last.
const BRACKETS: [&str; 2] = ["@OLD_SQL_MODE", "@OLD_CHARACTER_SET_CLIENT"];
const HEAD_BYTES: usize = 400;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Part {
    /// It sets a variable of the session.
    Session,
    Definition,
    Rows,
    /// It creates or fills a table of the source's accounts.
    Accounts,
}

#[derive(Debug)]
pub struct Statement {
    pub part: Part,
    pub text: Vec<u8>,
    /// What it is about, for messages.
    pub subject: String,
    /// The size of the dump up to its end.
    pub offset: u64,
}

/// What the dump has shown so far.
#[derive(Default)]
pub struct Facts {
    pub databases: Names,
    pub findings: BTreeSet<Finding>,
    pub definers: BTreeSet<Identity>,
    /// The enabled events with their databases. They are created disabled.
    pub events: Vec<[String; 2]>,
    pub position: Option<Position>,
    pub bytes: u64,
}

pub struct Dump<'a, R> {
    splitter: split::Splitter<R>,
    /// Empty for all.
    chosen: &'a Names,
    traits: &'a Traits,
    current: Option<String>,
    pending: Option<Vec<u8>>,
    /// How many of the [`BRACKETS`] are open, if it has any.
    open: Option<i64>,
    pub facts: Facts,
}

fn truncated(line: u64) -> Error {
    Error::failed(format!("the dump is truncated after line {line}")).help("copy or write it again")
}

fn widened(bytes: &[u8]) -> String {
    bytes.iter().copied().map(char::from).collect()
}

pub fn narrowed(text: &str) -> Vec<u8> {
    text.chars().map(|it| it as u8).collect()
}

/// The first name in a text, as UTF-8 without its quotes, and the text after it.
pub fn name_in(text: &str) -> (String, &str) {
    let is_name = |it: &&str| {
        it.starts_with(|it: char| it.is_alphanumeric() || "`\"'_$".contains(it))
            && it.parse::<u32>().is_err()
            && !["IF", "NOT", "EXISTS"].contains(&&*it.to_uppercase())
    };
    let rest = &text[tokens(text)
        .take_while(|it| !is_name(it))
        .map(str::len)
        .sum()..];
    let (name, length) = match rest.chars().next().filter(|it| "`\"'".contains(*it)) {
        Some(quote) => {
            let parts = Vec::from_iter(tokens(rest).take_while(|it| it.starts_with(quote)));
            (
                Vec::from_iter(parts.iter().map(|it| it.trim_matches(quote)))
                    .join(&quote.to_string()),
                parts.concat().len(),
            )
        }
        None => {
            let word = tokens(rest)
                .next()
                .and_then(|it| it.split('.').next())
                .unwrap_or_default();
            (word.to_owned(), word.len())
        }
    };
    (
        String::from_utf8_lossy(&narrowed(&name)).into_owned(),
        &rest[length..],
    )
}

fn position_in(text: &str) -> Option<Position> {
    let after = |key| Some(text.split_once(key)?.1);
    Some(Position {
        file: name_in(after("_LOG_FILE=")?).0,
        offset: tokens(after("_LOG_POS=")?).next()?.parse().ok()?,
    })
}

impl<'a, R: BufRead> Dump<'a, R> {
    pub fn new(input: R, chosen: &'a Names, traits: &'a Traits) -> Self {
        Self {
            splitter: split::Splitter::new(input, traits.packet_bytes),
            chosen,
            traits,
            current: None,
            pending: None,
            open: None,
            facts: Facts::default(),
        }
    }

    /// A database's name in the site, if it is copied.
    fn choose(&mut self, name: &str) -> Option<String> {
        let new =
            self.chosen.get(name).cloned().or((self.chosen.is_empty()
                && !INTERNAL.contains(&name))
            .then(|| name.to_owned()))?;
        self.facts.databases.insert(name.to_owned(), new.clone());
        Some(new)
    }

    /// `None` at the end of a complete dump.
    pub fn next(&mut self) -> Result<Option<Statement>> {
        while let Some(bytes) = self
            .pending
            .take()
            .map_or_else(|| self.splitter.next(), |it| Ok(Some(it)))?
        {
            let head = widened(&bytes[..bytes.len().min(HEAD_BYTES)]);
            let name = convert::object(&head).map(|it| name_in(it.1).0);
            if let Some((part, text)) =
                self.translate(bytes, &head, name.as_deref().unwrap_or_default())?
            {
                let subject = self.current.as_ref().zip(name).map_or_else(
                    || format!("line {} of the dump", self.splitter.line_number),
                    |(database, name)| format!("{database}.{name}"),
                );
                return Ok(Some(Statement {
                    part,
                    text,
                    subject,
                    offset: self.splitter.bytes,
                }));
            }
        }
        self.facts.bytes = self.splitter.bytes;
        match self.open {
            Some(1..) => return Err(truncated(self.splitter.line_number)),
            Some(_) => {}
            None => drop(self.facts.findings.insert(Kind::Change.of(
                "the dump has no header and footer, so a missing end would not be noticed",
                "write it without --compact",
            ))),
        }
        Ok(None)
    }

    fn converted(&mut self, text: &str, database: &str) -> Vec<u8> {
        narrowed(&convert::definition(
            text,
            database,
            self.traits,
            &mut self.facts,
        ))
    }

    fn translate(
        &mut self,
        bytes: Vec<u8>,
        head: &str,
        name: &str,
    ) -> Result<Option<(Part, Vec<u8>)>> {
        let first = Vec::from_iter(words(head).take(4));
        let part = match Vec::from_iter(first.iter().map(String::as_str))[..] {
            // The loader has its own transactions, and Galera has no table locks.
            []
            | [
                "LOCK" | "UNLOCK" | "BEGIN" | "START" | "STOP" | "COMMIT" | "FLUSH" | "RESET",
                ..,
            ]
            | ["DROP", "DATABASE" | "SCHEMA", ..]
            | ["ALTER", "TABLE", .., "DISABLE" | "ENABLE", "KEYS"] => return Ok(None),
            ["CHANGE", ..] => {
                self.facts.position = position_in(head).or(self.facts.position.take());
                return Ok(None);
            }
            ["GRANT" | "REVOKE", ..]
            | [
                "CREATE" | "ALTER" | "DROP" | "SET",
                "USER" | "ROLE" | "PASSWORD" | "DEFAULT",
                ..,
            ] => {
                self.facts.findings.insert(Kind::Change.of("the dump's statements about accounts are left out", "write it with --all-databases and without --system, or declare the accounts in the site file"));
                return Ok(None);
            }
            ["SET", ..] => {
                let upper = head.to_uppercase().replace(' ', "");
                for variable in BRACKETS.iter().filter(|it| upper.contains(**it)) {
                    *self.open.get_or_insert(0) += if upper.contains(&format!("{variable}=")) {
                        1
                    } else {
                        -1
                    };
                }
                let is_kept = !["GLOBAL", "SQL_LOG_BIN", "AUTOCOMMIT", "WSREP"]
                    .iter()
                    .any(|it| upper.contains(it));
                return Ok(is_kept.then(|| (Part::Session, self.converted(&widened(&bytes), ""))));
            }
            ["USE", ..] => return Ok(self.enter(name_in(name_in(head).1).0)),
            ["CREATE" | "ALTER", "DATABASE" | "SCHEMA", ..] => {
                let text = widened(&bytes);
                let options = name_in(convert::object(&text).unwrap_or_default().1).1;
                let new = self
                    .choose(name)
                    .filter(|_| words(options).next().is_some());
                return Ok(new.map(|it| {
                    (
                        Part::Definition,
                        [
                            format!("ALTER DATABASE {}", quoted(&it)).into_bytes(),
                            self.converted(options, &it),
                        ]
                        .concat(),
                    )
                }));
            }
            ["INSERT" | "REPLACE" | "UPDATE" | "DELETE", ..] => Part::Rows,
            _ => Part::Definition,
        };
        let Some(current) = self.current.clone() else {
            let only = self.chosen.keys().next().filter(|_| self.chosen.len() == 1);
            let only = only.ok_or_else(|| {
                Error::failed("the dump does not name its database")
                    .help("pass --database NAME once")
            })?;
            self.pending = Some(bytes);
            return Ok(self.enter(only.clone()));
        };
        Ok(match self.choose(&current) {
            Some(_) if part == Part::Rows => Some((part, bytes)),
            Some(new) => Some((part, self.converted(&widened(&bytes), &new))),
            None => (current == "mysql"
                && accounts::TABLES.contains(&name)
                && (part == Part::Rows || head.starts_with("CREATE TABLE")))
            .then_some((Part::Accounts, bytes)),
        })
    }

    fn enter(&mut self, database: String) -> Option<(Part, Vec<u8>)> {
        let new = self.choose(&database);
        self.current = Some(database);
        new.map(|it| {
            (
                Part::Definition,
                format!("USE {}", quoted(&it)).into_bytes(),
            )
        })
    }
}
