//! Reads a dump or a script as the statements that a site may run.
//!
//! A dump can mix character sets, so text here has one character for each byte.

mod convert;
mod definer;
mod head;
pub mod outline;
mod reader;
mod session;
mod split;
#[cfg(test)]
mod tests;

use std::collections::{BTreeSet, VecDeque};

use head::Subject;
pub use head::name_in;
use quorate_mariadb::statement::{quoted, tokens, words};
use reader::Raw;
pub use reader::Reader;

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
const BRACKETS: [&str; 2] = ["@old_sql_mode", "@old_character_set_client"];
/// A dump tool saves this variable before each table, also with `--compact`.
const MARK_OF_TOOL: &str = "@saved_cs_client";
/// The part of a dump's header that `--compact` leaves out, although the rows need it.
const HEADER: &str =
    "SET foreign_key_checks = 0, sql_mode = 'NO_AUTO_VALUE_ON_ZERO', time_zone = '+00:00'";
const THROUGH_SERVER: &str = "load the script into any MariaDB with `mariadb --local-infile <SCRIPT`, and import a dump of that: mariadb-dump --databases NAME --routines --events >dump.sql";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Part {
    /// It sets a variable of the session.
    Session,
    /// It begins or ends a transaction.
    Transaction,
    Definition,
    Rows,
    /// It runs a query or a routine, so its result depends on the rows.
    Action,
    /// It creates or fills a table of the source's accounts.
    Accounts,
}

#[derive(Debug)]
pub struct Statement {
    pub part: Part,
    /// It names no account as a definer.
    pub text: Vec<u8>,
    /// The same definition with its own definer, if the site can have that account.
    pub with_definer: Option<(Identity, Vec<u8>)>,
    /// What it is about, for messages.
    pub subject: String,
    /// Its line and file.
    pub place: String,
    /// The name of its file.
    pub file: Option<String>,
    /// It accepts warnings, with `IGNORE`.
    pub is_lenient: bool,
    /// The size of the dump up to its end.
    pub offset: u64,
}

/// What the dump has shown so far.
#[derive(Default)]
pub struct Facts {
    /// A dump tool is writing it now.
    pub is_of_server: bool,
    pub databases: Names,
    pub findings: BTreeSet<Finding>,
    /// The definers that stay.
    pub definers: BTreeSet<Identity>,
    /// Those that would have the privileges of one of the site's accounts.
    pub replaced_definers: BTreeSet<Identity>,
    /// The enabled events with their databases. They are created disabled.
    pub events: BTreeSet<[String; 2]>,
    pub position: Option<Position>,
    /// It rolls a transaction back, so its transactions must stay as they are.
    pub has_rollback: bool,
    pub uses_time_zones: bool,
    pub bytes: u64,
}

pub struct Dump<'a> {
    reader: Reader,
    /// Empty for all.
    chosen: &'a Names,
    traits: &'a Traits,
    current: Option<String>,
    /// The databases that it has created, entered or filled, chosen or not.
    known: BTreeSet<String>,
    ready: VecDeque<Statement>,
    /// Where each of the [`BRACKETS`] that are open began, if it has any.
    open: Option<Vec<String>>,
    is_compact: bool,
    pub facts: Facts,
}

fn widened(bytes: &[u8]) -> String {
    bytes.iter().copied().map(char::from).collect()
}

pub fn narrowed(text: &str) -> Vec<u8> {
    text.chars().map(|it| it as u8).collect()
}

fn position_in(text: &str) -> Option<Position> {
    let after = |key| Some(text.split_once(key)?.1);
    Some(Position {
        file: name_in(after("_LOG_FILE=")?).0,
        offset: tokens(after("_LOG_POS=")?).next()?.parse().ok()?,
    })
}

impl<'a> Dump<'a> {
    pub fn new(reader: Reader, chosen: &'a Names, traits: &'a Traits) -> Self {
        Self {
            reader,
            chosen,
            traits,
            current: None,
            known: BTreeSet::new(),
            ready: VecDeque::new(),
            open: None,
            is_compact: false,
            facts: Facts::default(),
        }
    }

    /// A database's name in the site, if it is copied.
    fn choose(&mut self, name: &str) -> Option<String> {
        if !self.known.contains(name) {
            self.known.insert(name.to_owned());
        }
        let new =
            self.chosen.get(name).cloned().or((self.chosen.is_empty()
                && !INTERNAL.contains(&name))
            .then(|| name.to_owned()))?;
        self.facts.databases.insert(name.to_owned(), new.clone());
        Some(new)
    }

    /// `None` at the end of a complete dump.
    pub fn next(&mut self) -> Result<Option<Statement>> {
        while self.ready.is_empty() {
            match self.reader.next()? {
                Some(raw) => self.translate(raw)?,
                None => return self.finish().map(|()| None),
            }
        }
        Ok(self.ready.pop_front())
    }

    fn finish(&mut self) -> Result {
        self.facts.bytes = self.reader.bytes();
        self.facts.findings.append(&mut self.reader.findings);
        match self.open.as_deref() {
            Some([]) => {}
            Some([place, ..]) => {
                return Err(Error::failed(format!("the dump is truncated: it does not restore the settings that it saves at {place}"))
                    .help("copy or write it again; if it is complete, remove that line"));
            }
            None => drop(self.facts.findings.insert(Kind::Change.of(
                "the input has no header and footer of a dump, so a missing end would not be noticed",
                if self.is_compact { "write it without --compact" } else { "" },
            ))),
        }
        Ok(())
    }

    /// Adds a statement that comes from `raw`.
    fn push(&mut self, raw: &Raw, part: Part, text: impl Into<Vec<u8>>) -> &mut Statement {
        self.ready.push_back(Statement {
            part,
            text: text.into(),
            with_definer: None,
            subject: raw.place.clone(),
            place: raw.place.clone(),
            file: raw.file.clone(),
            is_lenient: false,
            offset: self.reader.bytes(),
        });
        self.ready.back_mut().expect("it was just added")
    }

    fn converted(&mut self, text: &str, database: &str) -> String {
        convert::definition(text, database, self.traits, &mut self.facts)
    }

    fn translate(&mut self, mut raw: Raw) -> Result {
        let head = head::of(&raw.bytes);
        self.facts.is_of_server = raw.file.is_none();
        // A dump tool ends each statement. The client also runs a last one that a person has left open.
        if let Some(error) = raw.truncation.take()
            && (self.is_compact
                || self.open.as_ref().is_some_and(|open| !open.is_empty())
                || head.starts_with("/*") && !raw.bytes.trim_ascii_end().ends_with(b"*/"))
        {
            return Err(error);
        }
        let keywords = head::keywords(&head);
        let part = match Vec::from_iter(keywords.iter().map(String::as_str))[..] {
            ["BEGIN", "NOT", ..] | ["SET", "STATEMENT", ..] => Part::Action,
            [
                "BEGIN" | "COMMIT" | "ROLLBACK" | "SAVEPOINT" | "RELEASE",
                ..,
            ]
            | ["START", "TRANSACTION", ..] => {
                self.facts.has_rollback |= keywords[0] == "ROLLBACK";
                let bytes = std::mem::take(&mut raw.bytes);
                self.push(&raw, Part::Transaction, bytes);
                return Ok(());
            }
            // Galera has no table locks, and the server is not the script's to manage.
            []
            | ["LOCK" | "UNLOCK" | "START" | "STOP" | "FLUSH" | "RESET", ..]
            | ["ALTER", "TABLE", .., "DISABLE" | "ENABLE", "KEYS"] => return Ok(()),
            ["CHANGE", ..] => {
                self.facts.position = position_in(&head).or(self.facts.position.take());
                return Ok(());
            }
            ["GRANT" | "REVOKE", ..]
            | [
                "CREATE" | "ALTER" | "DROP" | "RENAME" | "SET",
                "USER" | "ROLE" | "PASSWORD" | "DEFAULT",
                ..,
            ] => {
                self.facts.findings.insert(Kind::Change.of("the dump's statements about accounts are left out", "write it with --all-databases and without --system, or declare the accounts in the site file"));
                return Ok(());
            }
            ["LOAD", ..] => {
                return Err(Error::failed(format!(
                    "{} has LOAD DATA or LOAD XML, which an import does not run",
                    raw.place
                ))
                .help(THROUGH_SERVER));
            }
            ["SET", ..] => {
                self.set(&raw);
                return Ok(());
            }
            ["USE", ..] => {
                self.enter(&raw, head::used(&head));
                return Ok(());
            }
            [
                verb @ ("CREATE" | "ALTER" | "DROP"),
                "DATABASE" | "SCHEMA",
                ..,
            ] => {
                if self.define_database(&raw, verb) {
                    return Ok(());
                }
                Part::Definition
            }
            ["INSERT" | "REPLACE" | "UPDATE" | "DELETE", ..] => Part::Rows,
            [
                "CALL" | "SELECT" | "WITH" | "DO" | "SHOW" | "EXECUTE" | "PREPARE" | "DEALLOCATE",
                ..,
            ] => Part::Action,
            _ => Part::Definition,
        };
        self.route(raw, part, &head, &keywords)
    }

    fn set(&mut self, raw: &Raw) {
        let text = self.converted(&widened(&raw.bytes), "");
        let set = session::Set::of(&text);
        for assignment in &set.assignments {
            let (variable, value) = (assignment.variable.as_str(), &assignment.value);
            if BRACKETS.contains(&variable) {
                self.open.get_or_insert_default().push(raw.place.clone());
            } else if BRACKETS.iter().any(|saved| value.contains(saved)) {
                self.open.get_or_insert_default().pop();
            } else if variable == MARK_OF_TOOL && self.open.is_none() && !self.is_compact {
                self.is_compact = true;
                self.push(raw, Part::Session, HEADER);
            }
            if assignment.is_global {
                // A dump tool sets those of replication and of its own load.
                self.facts.findings.extend(self.open.is_none().then(|| {
                    Kind::Note.of(
                        format!("the global setting at {} is left out", raw.place),
                        "if the application needs it, set it in [mariadb] of the site file",
                    )
                }));
            } else if variable == "sql_mode" {
                self.reader.syntax.has_escapes = !value.contains("no_backslash_escapes");
            } else if variable == "autocommit" {
                self.push(
                    raw,
                    Part::Transaction,
                    narrowed(&format!("SET autocommit = {value}")),
                );
            } else if assignment.chooses_engine() && !value.contains("innodb") {
                self.facts.findings.insert(Kind::Note.of(
                    "the script's default storage engine is not used, so its tables get InnoDB",
                    "",
                ));
            }
        }
        if let Some(allowed) = set.allowed() {
            self.push(raw, Part::Session, narrowed(&allowed));
        }
        if raw.was_utf16 {
            self.push(raw, Part::Session, "SET character_set_client = utf8mb4");
        }
    }

    fn enter(&mut self, raw: &Raw, database: String) {
        if let Some(new) = self.choose(&database) {
            self.push(raw, Part::Definition, format!("USE {}", quoted(&new)));
        }
        self.current = Some(database);
    }

    /// The site has each database, empty, before the first statement. Returns false for a statement about the current database.
    fn define_database(&mut self, raw: &Raw, verb: &str) -> bool {
        let text = widened(&raw.bytes);
        let Subject { name, range, .. } = Subject::of(&text).unwrap_or_default();
        let is_option = ["CHARACTER", "CHARSET", "COLLATE", "COMMENT", "DEFAULT"]
            .contains(&&*text[range.clone()].to_uppercase());
        if verb == "ALTER" && is_option {
            return false;
        }
        let is_known = self.known.contains(&name);
        if verb == "DROP" && !is_known {
            return true;
        }
        let Some(new) = self.choose(&name) else {
            return true;
        };
        let (database, options) = (quoted(&new), &text[range.end..]);
        if is_known && (verb == "DROP" || words(&text).nth(1).is_some_and(|word| word == "OR")) {
            self.push(
                raw,
                Part::Definition,
                format!("CREATE OR REPLACE DATABASE {database}"),
            );
        }
        if verb != "DROP" && words(options).next().is_some() {
            let options = narrowed(&self.converted(options, &new));
            let start = format!("ALTER DATABASE {database}").into_bytes();
            self.push(raw, Part::Definition, [start, options].concat())
                .subject = new;
        }
        true
    }

    /// Adds a statement if its database is copied.
    fn route(&mut self, mut raw: Raw, part: Part, head: &str, keywords: &[String]) -> Result {
        let subject = Subject::of(head);
        // A statement can name another of the site's databases. That is not copied, and the server refuses the statement.
        let named = subject
            .as_ref()
            .and_then(|subject| subject.database.clone());
        let named = named.filter(|database| {
            self.known.contains(database)
                || keywords[0] == "CREATE" && !INTERNAL.contains(&&**database)
        });
        let is_query = ["SELECT", "SHOW", "DO"].contains(&&*keywords[0]);
        if self.current.is_none() && !is_query {
            let only = self.chosen.keys().next().filter(|_| self.chosen.len() == 1);
            match only.filter(|only| named.as_ref().is_none_or(|named| named == *only)) {
                Some(only) => self.enter(&raw, only.clone()),
                None if subject
                    .as_ref()
                    .is_some_and(|subject| subject.database.is_none()) =>
                {
                    return Err(
                        Error::failed(format!("{} does not name its database", raw.place))
                            .help("choose one, and run the command again with: --database NAME"),
                    );
                }
                None => {}
            }
        }
        let name = subject.map(|subject| subject.name);
        let database = named.or(self.current.clone());
        let bytes = std::mem::take(&mut raw.bytes);
        let statement = match database.as_ref().map(|database| self.choose(database)) {
            Some(None) => {
                let name = name.as_deref().unwrap_or_default();
                let is_internal = database.as_deref() == Some("mysql");
                self.facts.uses_time_zones |=
                    is_internal && part == Part::Rows && name == "time_zone_name";
                if !(is_internal
                    && accounts::TABLES.contains(&name)
                    && (part == Part::Rows || head.starts_with("CREATE TABLE")))
                {
                    return Ok(());
                }
                self.push(&raw, Part::Accounts, bytes)
            }
            _ if part == Part::Rows => {
                let renamed = self.renamed(head);
                let text = match renamed == head {
                    true => bytes,
                    false => [&narrowed(&renamed)[..], &bytes[head.chars().count()..]].concat(),
                };
                self.push(&raw, part, text)
            }
            new => {
                let text = self.renamed(&widened(&bytes));
                let text = self.converted(&text, &new.flatten().unwrap_or_default());
                self.define(&raw, part, &text)
            }
        };
        statement.is_lenient = keywords.iter().any(|word| word == "IGNORE");
        if let Some((database, name)) = database.zip(name) {
            statement.subject = format!("{database}.{name}");
        }
        Ok(())
    }

    /// Gives a database its new name where the name cannot be a table's: before the statement's object, a trigger's table, and that of a foreign key.
    fn renamed(&self, text: &str) -> String {
        if self.chosen.iter().all(|(old, new)| old == new) {
            return text.to_owned();
        }
        let mut names = Vec::from_iter(Subject::of(text));
        let kind = names.first().map(|subject| subject.kind.clone());
        let (keyword, count) = match kind.as_deref() {
            Some("TABLE") => ("REFERENCES", usize::MAX),
            Some("TRIGGER") => ("ON", 1),
            _ => ("", 0),
        };
        let mut end = 0;
        let ends = tokens(text).filter_map(|token| {
            end += token.len();
            token.eq_ignore_ascii_case(keyword).then_some(end)
        });
        names.extend(ends.take(count).map(|end| Subject::after(text, end)));
        let (mut result, mut at) = (String::new(), 0);
        for Subject {
            database, range, ..
        } in names
        {
            let new = database.and_then(|old| self.chosen.get(&old));
            if let Some((new, before)) = new.zip(text.get(at..range.start)) {
                result += before;
                result += &widened(quoted(new).as_bytes());
                at = range.end;
            }
        }
        result + &text[at..]
    }

    /// Adds a statement that may name definers.
    fn define(&mut self, raw: &Raw, part: Part, text: &str) -> &mut Statement {
        let (clauses, mut with_definer) = (definer::clauses(text), None);
        for clause in clauses.iter().filter(|clause| clause.is_explicit()) {
            let definer = clause.definer.clone();
            match clause
                .statement(text)
                .filter(|_| definer.can_be_created(&self.traits.users))
            {
                Some(statement) => {
                    self.facts.definers.insert(definer.clone());
                    with_definer = Some((definer, statement));
                }
                None => self.facts.replaced_definers.extend([definer]),
            }
        }
        let statement = self.push(
            raw,
            part,
            narrowed(&definer::without_accounts(text, &clauses)),
        );
        statement.with_definer = with_definer;
        statement
    }
}
