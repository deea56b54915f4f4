//! Applies the primary's transactions in ordinary sessions, as the standby's own transactions.
//!
//! Rows are committed together with the position that they lead to, so none is applied twice. A schema change commits by itself. Its
//! [`Intent`] is committed first, and after an interruption the site's own history shows whether the change followed.

use std::collections::BTreeMap;

use quorate_backup::binlog::statement::{
    GARBLED, IGNORED_BY_GALERA, alters_routine, applying, substitute,
};
use quorate_backup::binlog::{Content, Session, Transaction, as_whole_statement, table_id};
use quorate_backup::server::Server;
use quorate_backup::{log, size};
use quorate_mariadb::statement::{after, quoted};
use quorate_mariadb::{Database, SqlError, events};

use crate::meaning::{self, Meaning};
use crate::record::{Intent, Position, Record};
use crate::site::Site;
use crate::store::Stored;
use crate::{Error, LONG, Result, SHORT, extras, without_events};

/// Events are sent to the server in statements of about this size.
const STATEMENT_BYTES: usize = 256 << 10;
/// Transactions are committed together up to this size.
const COMMIT_BYTES: usize = 1 << 20;
/// Galera replicates a larger transaction in parts of this size. Sent whole, it could hold all commits up until the agent restarts the server,
/// and would do so again at each attempt.
const FRAGMENT_BYTES: usize = 8 << 20;

/// After an error, drop it: that ends its transaction.
pub struct Applier<'s> {
    site: &'s Site,
    session: Database,
    packet_bytes: usize,
    /// The format event that the session has.
    format: Vec<u8>,
    /// The events that describe the tables of the current transaction, apart from the site's own.
    tables: BTreeMap<u64, Vec<u8>>,
    /// Events that have not been sent yet.
    unsent: Vec<u8>,
    uncommitted_bytes: usize,
    /// The last whole transaction in the session, and its time.
    pub position: Position,
    position_ms: i64,
    /// How many schema changes the current transaction has had. `None` once it has had rows.
    statements: Option<u32>,
    is_compound: bool,
    /// The changes of routines since the last transaction of the history.
    routine_changes: Vec<RoutineChange>,
    /// The primary runs another series of MariaDB, so a statement may be invalid here.
    pub has_other_series: bool,
}

/// Galera does not replicate it. The primary's writer logs it with a low number of its own, and sends it before the next transaction.
struct RoutineChange {
    transaction: Transaction,
    text: String,
    database: String,
    session: Session,
}

fn bytes(text: &str) -> Vec<u8> {
    text.chars().map(|character| character as u8).collect()
}

fn cannot_apply(what: &str, cause: impl std::fmt::Display) -> Error {
    Error::failed(format!("cannot apply {what}: {cause}"))
        .help("the standby tries again; if its data has been changed, run `quorate database reseed` on the standby site")
}

impl<'s> Applier<'s> {
    pub fn new(site: &'s Site, record: &Record) -> Result<Self> {
        let mut session = Database::own(&site.socket)?;
        // An annotation would repeat the whole statement, with all of its events, in the log and the write set for each of them.
        session.query(
            "SET autocommit = 0, binlog_annotate_row_events = 0, wait_timeout = 31536000",
            SHORT,
        )?;
        // A savepoint's name is logged in the quotes of its client's mode. This mode reads both kinds.
        session.query(
            "SET sql_mode = CONCAT_WS(',', NULLIF(@@sql_mode, ''), 'ANSI_QUOTES')",
            SHORT,
        )?;
        session.query(
            &format!(
                "SET wsrep_trx_fragment_unit = 'bytes', wsrep_trx_fragment_size = {FRAGMENT_BYTES}"
            ),
            SHORT,
        )?;
        let packet_bytes = session
            .query("SELECT @@max_allowed_packet", SHORT)?
            .concat()
            .concat();
        Ok(Self {
            site,
            session,
            packet_bytes: packet_bytes.parse().map_err(Error::failed)?,
            format: Vec::new(),
            tables: BTreeMap::new(),
            unsent: Vec::new(),
            uncommitted_bytes: 0,
            position: record.applied,
            position_ms: record.applied_ms,
            statements: Some(0),
            is_compound: false,
            routine_changes: Vec::new(),
            has_other_series: false,
        })
    }

    fn run(&mut self, statement: &[u8]) -> Result {
        let result = self.session.execute(statement, LONG);
        result
            .map(drop)
            .map_err(|error| cannot_apply("the primary's rows", error.cause()))
    }

    fn send(&mut self) -> Result {
        if self.unsent.is_empty() {
            return Ok(());
        }
        let statements = applying(&std::mem::take(&mut self.unsent), self.packet_bytes).map_err(
            |needed_bytes| {
                Error::failed("a row of the primary is larger than the standby accepts").help(
                    format!(
                        "raise `max_allowed_packet` in [mariadb] of the standby site above {}",
                        size(needed_bytes as u64)
                    ),
                )
            },
        )?;
        statements
            .iter()
            .try_for_each(|statement| self.run(statement.as_bytes()))
    }

    /// Takes one event of a transaction.
    pub fn take(
        &mut self,
        stored: &mut Stored,
        transaction: &Transaction,
        format: &[u8],
        event: &[u8],
    ) -> Result {
        match Content::of(format, event) {
            content if transaction.gtid.number <= self.position.number => {
                if let Content::Statement { text, database, .. } = content
                    && alters_routine(&text)
                {
                    self.routine_changes.push(RoutineChange {
                        transaction: transaction.clone(),
                        text,
                        database,
                        session: Session::of(format, event),
                    });
                }
            }
            Content::Begin { is_compound } => {
                self.change_routines(stored, transaction)?;
                self.tables.clear();
                (self.statements, self.is_compound) = (Some(0), is_compound);
            }
            Content::Table(table, _) if meaning::is_sites_own(&table) => {
                drop(self.tables.remove(&table_id(event)));
            }
            Content::Table(..) => drop(self.tables.insert(table_id(event), event.to_vec())),
            Content::Rows => self.take_rows(format, event)?,
            Content::Statement {
                text,
                database,
                has_failed,
            } => match meaning::of(&text) {
                Meaning::Nothing | Meaning::Accounts => {}
                Meaning::Savepoint => self.send().and_then(|()| self.run(&bytes(&text)))?,
                Meaning::Definition if let Some(index) = self.statements => {
                    let text = substitute(&text, has_failed).unwrap_or(text);
                    let change = Change {
                        transaction,
                        index,
                        is_compound: self.is_compound,
                        text: &text,
                        database: &database,
                        session: Session::of(format, event),
                    };
                    self.change_schema(stored, &change)?;
                    self.statements = Some(index + 1);
                }
                Meaning::Definition | Meaning::Unknown => {
                    return Err(cannot_apply(
                        &transaction.gtid.to_string(),
                        format!("it is logged as a statement: {}", transaction.statement),
                    ));
                }
            },
            Content::Variable | Content::Annotation | Content::Commit => {}
            Content::Other => {
                return Err(cannot_apply(
                    &transaction.gtid.to_string(),
                    format!("it has an event of type {}", event[4]),
                ));
            }
        }
        Ok(())
    }

    fn take_rows(&mut self, format: &[u8], event: &[u8]) -> Result {
        if self.format != format {
            self.send()?;
            (self.format, self.unsent) = (format.to_vec(), format.to_vec());
            self.send()?;
        }
        if self.unsent.len() + event.len() > STATEMENT_BYTES {
            self.send()?;
        }
        if let Some(table) = self.tables.get(&table_id(event)) {
            self.unsent.extend_from_slice(table);
            self.unsent.extend(as_whole_statement(format, event));
            self.uncommitted_bytes += event.len();
            self.statements = None;
        }
        Ok(())
    }

    /// Notes that all events of a transaction were taken. The standby then has all from before `time_ms`.
    pub fn finish(&mut self, transaction: &Transaction, time_ms: i64) {
        if transaction.gtid.number > self.position.number {
            self.position = Position {
                number: transaction.gtid.number,
                fingerprint: Some(transaction.fingerprint),
                ..self.position
            };
            self.position_ms = time_ms;
        } else if !alters_routine(&transaction.statement) {
            // This transaction was applied before, and so was what precedes it.
            self.routine_changes.clear();
        }
    }

    pub fn is_full(&self) -> bool {
        self.uncommitted_bytes >= COMMIT_BYTES
    }

    /// Commits the transactions that are finished.
    pub fn commit(&mut self, stored: &mut Stored) -> Result {
        if self.position == stored.record.applied {
            return Ok(());
        }
        let pending = stored
            .record
            .intent
            .filter(|intent| intent.transaction > self.position.number);
        self.commit_with(stored, pending)
    }

    fn commit_with(&mut self, stored: &mut Stored, intent: Option<Intent>) -> Result {
        self.send()?;
        // An event sets the session's time, and the backups go by that of the last statement.
        self.run(b"SET timestamp = DEFAULT")?;
        let record = Record {
            applied: self.position,
            applied_ms: self.position_ms,
            intent,
            ..stored.record.clone()
        };
        stored.save(&mut self.session, record)?;
        self.uncommitted_bytes = 0;
        self.run(b"COMMIT")
    }

    /// Runs the changes that precede `next`, unless an earlier attempt has got beyond them.
    fn change_routines(&mut self, stored: &Stored, next: &Transaction) -> Result {
        let changes = std::mem::take(&mut self.routine_changes);
        let intent = stored.record.intent;
        if changes.is_empty() || intent.is_some_and(|intent| intent.transaction >= next.gtid.number)
        {
            return Ok(());
        }
        for routine in changes {
            let change = Change {
                transaction: &routine.transaction,
                index: 0,
                is_compound: false,
                text: &routine.text,
                database: &routine.database,
                session: routine.session,
            };
            change
                .run(&mut Database::own(&self.site.socket)?, &stored.guard())
                .map_err(|error| cannot_apply(&routine.transaction.statement, error.cause()))?;
        }
        Ok(())
    }

    fn change_schema(&mut self, stored: &mut Stored, change: &Change<'_>) -> Result {
        let transaction = change.transaction.gtid.number;
        if let Some(intent) = stored
            .record
            .intent
            .filter(|intent| intent.transaction == transaction && intent.statement >= change.index)
        {
            // This commit waits for a schema change that is still running, and makes the guard of a later one fail.
            self.commit_with(stored, Some(intent))?;
            if intent.statement > change.index
                || extras::has_schema_change(self.site, intent.own_number)?
            {
                return Ok(());
            }
        }
        let mut server = Server::connect(&self.site.config.database.socket)?;
        let domain = server.logging()?.domain;
        let own_number = server.last_number(domain)?;
        self.commit_with(
            stored,
            Some(Intent {
                transaction,
                statement: change.index,
                own_number,
            }),
        )?;

        let has_other_series = self.has_other_series;
        let mut run = || match change.run(&mut server.0, &stored.guard()) {
            Err(error)
                if error
                    .number()
                    .is_some_and(|number| change.may_fail_with(number, has_other_series)) =>
            {
                log(format!(
                    "Second site: skipped {}, which cannot be run again: {}.",
                    change.transaction.gtid, change.transaction.statement
                ));
                Ok(())
            }
            result => result.map_err(|error| {
                cannot_apply(
                    &format!(
                        "{} ({})",
                        change.transaction.gtid, change.transaction.statement
                    ),
                    error.cause(),
                )
            }),
        };
        match events::effect(change.text) {
            None => run(),
            // The statement may keep the event's state, so the events have their real states meanwhile.
            Some(_) => without_events(&self.site.socket, |database| {
                events::follow(database, true, SHORT)?;
                run()
            }),
        }
    }
}

/// A statement that changes the schema.
struct Change<'a> {
    transaction: &'a Transaction,
    index: u32,
    /// Its transaction has more than this statement.
    is_compound: bool,
    /// It has one character for each byte.
    text: &'a str,
    database: &'a str,
    session: Session,
}

impl Change<'_> {
    fn may_fail_with(&self, error: u16, has_other_series: bool) -> bool {
        error == self.session.error
            || IGNORED_BY_GALERA.contains(&error) && !(error == GARBLED && has_other_series)
    }

    /// Runs it in a new session. The guard is in the same packet, so no pause of this process can come between the two.
    fn run(&self, session: &mut Database, guard: &str) -> std::result::Result<(), SqlError> {
        // `CREATE DATABASE` is logged with a database that does not exist yet.
        match session.query(&format!("USE {}", quoted(self.database)), SHORT) {
            Ok(_) | Err(SqlError::Refused(_)) => {}
            Err(error) => return Err(error),
        }
        // What the primary has accepted, perhaps through a session's setting, must not be refused.
        session.query("SET wsrep_sync_wait = 1, innodb_strict_mode = 0, system_versioning_alter_history = KEEP", SHORT)?;
        for setting in &self.session.settings {
            session.query(setting, SHORT)?;
        }
        // The server writes the definition for `CREATE … SELECT` itself, in UTF-8, but labels it with the client's character set.
        if self.is_compound && self.text.starts_with("CREATE") {
            session.query("SET character_set_client = utf8mb4", SHORT)?;
        }
        let statement = match (&self.session.invoker, after(self.text, "ALTER EVENT")) {
            // The event would otherwise get this session's account as its definer.
            (Some(invoker), Some(rest)) => [
                format!("ALTER DEFINER = {invoker} EVENT").into_bytes(),
                bytes(rest),
            ]
            .concat(),
            _ => bytes(self.text),
        };
        session
            .execute(&[guard.as_bytes(), b"; ", &statement].concat(), LONG)
            .map(drop)
    }
}
