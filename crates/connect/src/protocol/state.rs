//! What a session has on its server, whether that can be carried to another one, and the statements that do so.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use mysql_common::constants::StatusFlags as Status;

use super::response::{Change, End};
use super::statement::Traits;

/// Makes the server report each change of the session.
pub const TRACK: &str = "SET SESSION session_track_system_variables = '*', session_track_schema = ON, session_track_state_change = ON";
/// MariaDB 11 reports a collation as its character set. A `SELECT` would change `ROW_COUNT()` and `FOUND_ROWS()`, so the name is passed
/// through a variable that only the commands of replication read.
pub const REPORT_COLLATION: &str =
    "SET SESSION default_master_connection = @@session.collation_connection";
const CARRIER: &str = "default_master_connection";
/// The last statement on a server. Its columns are those of [`State::take_last_check`].
pub const LAST_CHECK: &str = "SELECT CAST(LAST_INSERT_ID() AS BINARY), CAST(RELEASE_ALL_LOCKS() AS BINARY), \
    CAST((SELECT COUNT(variable_value) FROM information_schema.user_variables) AS BINARY) LIMIT 1";
/// How often a stored program has left something behind that nothing lists.
pub const LEFT_BEHIND: &str = "SELECT CAST(variable_name AS BINARY) FROM information_schema.session_status WHERE variable_value <> '0' \
    AND variable_name IN ('COM_CREATE_TEMPORARY_TABLE', 'COM_PREPARE_SQL', 'COM_SET_ROLE') LIMIT 3";

/// The text of a session's prepared statements is kept up to this size.
const PREPARED_BYTES_MAX: usize = 16 << 20;
const VARIABLES_MAX: usize = 256;
const VALUE_BYTES_MAX: usize = 4096;
/// They follow from something else, or cannot be set.
const DERIVED: [&str; 9] = [
    "character_set_database",
    "collation_database",
    "identity",
    "in_transaction",
    "last_gtid",
    "last_insert_id",
    "max_allowed_packet",
    "max_user_connections",
    "net_buffer_length",
];
/// Their reported value does not say how to set them.
const UNREPEATABLE: [&str; 7] = [
    "gtid_seq_no",
    "insert_id",
    "pseudo_thread_id",
    "rand_seed1",
    "rand_seed2",
    "timestamp",
    "wsrep_gtid_seq_no",
];
/// A character of these can end in a backslash, so the scanner cannot tell where a string ends.
const AMBIGUOUS_CHARACTER_SETS: [&str; 4] = ["big5", "cp932", "gbk", "sjis"];
const AMBIGUOUS_COLLATIONS: [u8; 8] = [1, 13, 28, 84, 87, 88, 95, 96];

/// What ties a session to its server.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, thiserror::Error)]
#[allow(missing_docs, reason = "the messages describe them")]
pub enum Tie {
    #[error("an open transaction")]
    Transaction,
    #[error("locked tables")]
    TableLocks,
    #[error("temporary tables")]
    TemporaryTables,
    #[error("user variables")]
    UserVariables,
    #[error("locks of GET_LOCK()")]
    NamedLocks,
    #[error("an open cursor, or a part of a parameter")]
    Cursor,
    #[error("settings for its next transaction")]
    NextTransaction,
    #[error("a role, a HANDLER, a BACKUP lock or a statement of PREPARE")]
    OtherState,
    #[error("a variable whose value cannot be repeated")]
    Variable,
    #[error("a character set in which statements cannot be read")]
    CharacterSet,
    #[error("prepared statements that are too long to keep")]
    LongStatements,
    #[error("state that is not known, such as that of a stored program")]
    Unknown,
}

/// What decides how a statement is understood.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Settings {
    /// The default database.
    pub database: Option<Vec<u8>>,
    /// In the order of their last change, because one can imply another.
    variables: Vec<(String, String)>,
}

impl Settings {
    /// Those of a login.
    pub fn with_database(database: Option<Vec<u8>>) -> Self {
        Self {
            database,
            variables: Vec::new(),
        }
    }

    /// The statement that gives a session these variables, if there are any.
    pub fn assignments(&self) -> Option<String> {
        let assignment = |(name, value): &(String, String)| match value.as_str() {
            "" if name == "character_set_results" => format!("{name} = NULL"),
            number
                if number.contains(|c: char| c.is_ascii_digit())
                    && number.parse::<f64>().is_ok() =>
            {
                format!("{name} = {number}")
            }
            text => format!("{name} = '{text}'"),
        };
        (!self.variables.is_empty()).then(|| {
            format!(
                "SET SESSION {}",
                Vec::from_iter(self.variables.iter().map(assignment)).join(", ")
            )
        })
    }
}

/// A statement that the client has prepared.
#[derive(Debug)]
pub struct Prepared {
    /// The whole command; `None` if it was too long to keep.
    pub command: Option<Vec<u8>>,
    /// Those under which it was prepared.
    pub settings: Arc<Settings>,
    /// What each execution may do.
    pub traits: Traits,
    /// How many it has.
    pub parameters: u16,
    /// Its number on the present server; `None` if that could not prepare it.
    pub server_id: Option<u32>,
    /// The parameters' types, as the client last sent them.
    pub types: Option<Vec<u8>>,
    /// Whether the present server has those.
    pub server_has_types: bool,
    /// The server has rows or a part of a parameter for it.
    pub is_in_use: bool,
}

/// `LAST_INSERT_ID()`. An OK packet does not tell it, because that also reports an id that the statement has stated.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum InsertId {
    /// The connector can repeat it.
    Known(u64),
    /// Only the present server knows it.
    OnServer,
    /// A former server knew it. The present one has 0 until it generates an id.
    Lost,
}

/// How a command has ended.
#[derive(Debug, Clone, Copy, Default)]
pub struct Outcome {
    /// Its last packet was an error.
    pub has_failed: bool,
    /// One of its statements had some.
    pub has_warnings: bool,
}

/// One session.
#[derive(Debug)]
pub struct State {
    /// The server's last flags.
    pub status: Status,
    /// Prepared statements share them until they change.
    pub settings: Arc<Settings>,
    /// By the number that the client knows.
    pub prepared: BTreeMap<u32, Prepared>,
    /// The number for the statement that was prepared last, unless that failed.
    pub last_prepared: Option<u32>,
    /// See there.
    pub insert_id: InsertId,
    /// The client has chosen itself what the server reports.
    pub client_tracks: bool,
    next_id: u32,
    prepared_bytes: usize,
    ties: BTreeSet<Tie>,
    /// The calls of `GET_LOCK()` without a `RELEASE_LOCK()`. It only says when the server is worth asking.
    locks_expected: u32,
    /// The questions that only a former server could answer.
    stale: Traits,
    has_run_statements: bool,
    expects_question: bool,
}

impl State {
    /// A session that has just logged in with this collation.
    pub fn new(database: Option<Vec<u8>>, collation: u8) -> Self {
        Self {
            status: Status::SERVER_STATUS_AUTOCOMMIT,
            settings: Arc::new(Settings::with_database(database)),
            prepared: BTreeMap::new(),
            last_prepared: None,
            insert_id: InsertId::Known(0),
            client_tracks: false,
            next_id: 1,
            prepared_bytes: 0,
            ties: BTreeSet::from_iter(
                AMBIGUOUS_COLLATIONS
                    .contains(&collation)
                    .then_some(Tie::CharacterSet),
            ),
            locks_expected: 0,
            stale: Traits::empty(),
            has_run_statements: false,
            expects_question: false,
        }
    }

    /// Begins again. The numbers of former statements stay invalid.
    pub fn reset(&mut self, database: Option<Vec<u8>>, collation: u8) {
        *self = Self {
            next_id: self.next_id,
            ..Self::new(database, collation)
        };
    }

    /// Takes an OK or EOF packet of one of the client's commands.
    pub fn observe(&mut self, end: &End<'_>) {
        let was_in_transaction = self.status.contains(Status::SERVER_STATUS_IN_TRANS);
        self.status = end.status;
        if was_in_transaction && !end.status.contains(Status::SERVER_STATUS_IN_TRANS) {
            self.ties.remove(&Tie::NextTransaction);
        }
        if end.insert_id != 0 {
            self.may_have_inserted();
        }
        if !end.has_changes() {
            return;
        }
        let (mut is_reported, mut is_explained, mut is_anything) = (false, false, false);
        // One report has no order, and setting a character set would reset its collation.
        let mut changes = Vec::from_iter(end.changes());
        changes.sort_by_key(|change| matches!(change, Change::Variable { name, .. } if name.starts_with(b"collation_")));
        for change in changes {
            is_reported = true;
            match change {
                Change::Variable { name, value } => is_explained |= self.set_variable(name, value),
                Change::Database(name) => {
                    Arc::make_mut(&mut self.settings).database =
                        Some(name.to_vec()).filter(|name| !name.is_empty());
                    is_explained = true;
                }
                Change::Anything => is_anything = true,
                Change::Other => {}
            }
        }
        if !is_reported || is_anything && !is_explained {
            self.ties.insert(Tie::Unknown);
        }
    }

    /// Takes the answer to [`REPORT_COLLATION`], and returns the statement that undoes it.
    pub fn take_collation(&mut self, end: Option<&End<'_>>) -> String {
        let collation = end
            .into_iter()
            .flat_map(End::changes)
            .find_map(|change| match change {
                Change::Variable { name, value } if name == CARRIER.as_bytes() => Some(value),
                _ => None,
            });
        match collation {
            Some(collation) => self.set_variable(b"collation_connection", collation),
            None => self.ties.insert(Tie::Unknown),
        };
        let own = self
            .settings
            .variables
            .iter()
            .find(|(name, _)| name == CARRIER);
        format!(
            "SET SESSION {CARRIER} = '{}'",
            own.map_or("", |(_, value)| value)
        )
    }

    /// Returns whether a statement can have set it.
    pub fn set_variable(&mut self, name: &[u8], value: &[u8]) -> bool {
        let (name, value) = (
            String::from_utf8_lossy(name).to_ascii_lowercase(),
            String::from_utf8_lossy(value),
        );
        if DERIVED.contains(&name.as_str()) || name.starts_with("session_track_") {
            return name != "last_gtid";
        }
        let is_plain = |text: &str, others: &str| {
            text.chars()
                .all(|c| c.is_ascii_alphanumeric() || others.contains(c))
        };
        let variables = &mut Arc::make_mut(&mut self.settings).variables;
        variables.retain(|(other, _)| *other != name);
        if name == "character_set_client" && AMBIGUOUS_CHARACTER_SETS.contains(&&*value) {
            self.ties.insert(Tie::CharacterSet);
        }
        // It may stand for `collation_server`, which only the server knows.
        if name == "character_set_server" {
            self.ties.insert(Tie::Unknown);
        }
        let is_small =
            variables.len() < VARIABLES_MAX && name.len() + value.len() <= VALUE_BYTES_MAX;
        if is_small
            && is_plain(&name, "_")
            && is_plain(&value, "_,=:+-./* ")
            && !UNREPEATABLE.contains(&name.as_str())
        {
            variables.push((name, value.into_owned()));
        } else {
            self.ties.insert(Tie::Variable);
        }
        true
    }

    /// The query for the names and values of all variables that may have been set.
    pub fn variables_query(&self) -> String {
        let known = String::from_iter(
            self.settings
                .variables
                .iter()
                .map(|(name, _)| format!(", '{}'", name.to_ascii_uppercase())),
        );
        format!(
            "SELECT CAST(variable_name AS BINARY), CAST(session_value AS BINARY) FROM information_schema.system_variables \
             WHERE variable_scope = 'SESSION' AND read_only = 'NO' AND (NOT session_value <=> global_value OR variable_name IN \
             ('CHARACTER_SET_CLIENT', 'CHARACTER_SET_RESULTS', 'COLLATION_CONNECTION'{known})) ORDER BY variable_name LIMIT {}",
            VARIABLES_MAX + 1
        )
    }

    fn may_have_inserted(&mut self) {
        if self.insert_id != InsertId::Lost {
            self.insert_id = InsertId::OnServer;
        }
    }

    /// Takes the end of a command that has run statements.
    pub fn finish(&mut self, traits: Traits, outcome: Outcome) {
        if traits.contains(Traits::UNLOCKS_TABLES) && !outcome.has_failed {
            self.ties.remove(&Tie::TableLocks);
        } else if traits.contains(Traits::LOCKS_TABLES) {
            self.ties.insert(Tie::TableLocks);
        }
        for (cause, tie) in [
            (Traits::TAKES_LOCK, Tie::NamedLocks),
            (Traits::USER_VARIABLE, Tie::UserVariables),
            (Traits::TEMPORARY_TABLE, Tie::TemporaryTables),
            (Traits::NEXT_TRANSACTION, Tie::NextTransaction),
            (Traits::OTHER_STATE, Tie::OtherState),
            (Traits::RUNS_PROGRAM, Tie::Unknown),
        ] {
            self.ties.extend(traits.contains(cause).then_some(tie));
        }
        self.locks_expected = self
            .locks_expected
            .saturating_add(traits.contains(Traits::TAKES_LOCK).into())
            .saturating_sub(traits.contains(Traits::RELEASES_LOCK).into());
        if traits.intersects(Traits::INSERTS | Traits::READS_INSERT_ID | Traits::RUNS_PROGRAM) {
            self.may_have_inserted();
        }
        // An error has no flags, and its statement may have begun a transaction.
        if outcome.has_failed && !self.status.contains(Status::SERVER_STATUS_AUTOCOMMIT) {
            self.status |= Status::SERVER_STATUS_IN_TRANS;
        }
        self.stale -= Traits::READS_ROW_COUNT;
        if traits.contains(Traits::SELECTS) && !outcome.has_failed {
            self.stale -= Traits::READS_FOUND_ROWS;
        }
        if traits.contains(Traits::USES_TABLES) || outcome.has_warnings || outcome.has_failed {
            self.stale -= Traits::READS_WARNINGS;
        }
        self.has_run_statements = true;
        self.expects_question = traits.contains(Traits::COUNTS_ROWS)
            || outcome.has_warnings && !traits.contains(Traits::READS_WARNINGS);
    }

    /// Keeps a statement, and returns the client's number for it.
    pub fn add_prepared(
        &mut self,
        command: Option<Vec<u8>>,
        traits: Traits,
        server_id: u32,
        parameters: u16,
    ) -> u32 {
        let command =
            command.filter(|command| self.prepared_bytes + command.len() <= PREPARED_BYTES_MAX);
        self.prepared_bytes += command.as_ref().map_or(0, Vec::len);
        // The numbers have the range of the server's own.
        while self.next_id == 0 || self.prepared.contains_key(&self.next_id) {
            self.next_id = (self.next_id + 1) & i32::MAX.cast_unsigned();
        }
        let id = self.next_id;
        self.next_id = (id + 1) & i32::MAX.cast_unsigned();
        let settings = Arc::clone(&self.settings);
        self.prepared.insert(
            id,
            Prepared {
                command,
                settings,
                traits,
                parameters,
                server_id: Some(server_id),
                types: None,
                server_has_types: false,
                is_in_use: false,
            },
        );
        self.last_prepared = Some(id);
        id
    }

    /// The statement that a command means by this number.
    pub fn resolve(&self, id: u32) -> u32 {
        if id == u32::MAX {
            self.last_prepared.unwrap_or(0)
        } else {
            id
        }
    }

    /// Forgets a statement.
    pub fn close_prepared(&mut self, id: u32) {
        self.prepared_bytes -= self
            .prepared
            .remove(&id)
            .and_then(|statement| statement.command)
            .map_or(0, |command| command.len());
    }

    fn all_ties(&self) -> impl Iterator<Item = Tie> {
        let of_statement = |statement: &Prepared| match statement.command {
            None => Some(Tie::LongStatements),
            Some(_) => statement.is_in_use.then_some(Tie::Cursor),
        };
        let transaction = self
            .status
            .contains(Status::SERVER_STATUS_IN_TRANS)
            .then_some(Tie::Transaction);
        transaction
            .into_iter()
            .chain(self.ties.iter().copied())
            .chain(self.prepared.values().filter_map(of_statement))
    }

    /// What the session may have that no other server would.
    pub fn tie(&self) -> Option<Tie> {
        self.all_ties().next()
    }

    /// Whether the client is in the middle of something, so that waiting may let the session move.
    pub fn is_busy(&self) -> bool {
        // Only [`LAST_CHECK`] can clear those.
        self.locks_expected > 0
            || self
                .all_ties()
                .any(|tie| !matches!(tie, Tie::NamedLocks | Tie::UserVariables | Tie::Unknown))
    }

    /// Whether the client will probably ask about its last statement.
    pub fn expects_question(&self) -> bool {
        self.expects_question
    }

    /// Whether [`LEFT_BEHIND`] and [`Self::variables_query`] must be asked too.
    pub fn is_unknown(&self) -> bool {
        self.ties.contains(&Tie::Unknown)
    }

    /// Takes the row of [`LAST_CHECK`], and the flags after it.
    pub fn take_last_check(&mut self, row: &[Vec<u8>], status: Status) {
        let number = |column: usize| str::from_utf8(row.get(column)?).ok()?.parse::<u64>().ok();
        self.status = status;
        match (number(0), self.insert_id) {
            (None, _) | (Some(0), InsertId::Lost) => {}
            (Some(id), _) => self.insert_id = InsertId::Known(id),
        }
        for (column, tie) in [(1, Tie::NamedLocks), (2, Tie::UserVariables)] {
            if number(column) == Some(0) {
                self.ties.remove(&tie)
            } else {
                self.ties.insert(tie)
            };
        }
        self.locks_expected = 0;
    }

    /// Takes the rows of [`LEFT_BEHIND`] and of [`Self::variables_query`].
    pub fn take_unknown(&mut self, left_behind: &[Vec<Vec<u8>>], variables: &[Vec<Vec<u8>>]) {
        self.ties.remove(&Tie::Unknown);
        let tie = |row: &Vec<Vec<u8>>| {
            if row.concat() == b"COM_CREATE_TEMPORARY_TABLE" {
                Tie::TemporaryTables
            } else {
                Tie::OtherState
            }
        };
        self.ties.extend(left_behind.iter().map(tie));
        self.take_variables(variables);
    }

    /// Takes the rows of [`Self::variables_query`].
    pub fn take_variables(&mut self, rows: &[Vec<Vec<u8>>]) {
        for row in rows {
            if let [name, value] = &row[..] {
                self.set_variable(name, value);
            }
        }
    }

    /// A change may have been missed.
    pub fn doubt(&mut self) {
        self.ties.insert(Tie::Unknown);
    }

    /// The session has no server any more.
    pub fn detach(&mut self) {
        if self.insert_id == InsertId::OnServer {
            self.insert_id = InsertId::Lost;
        }
        if self.has_run_statements {
            self.stale = Traits::READS_DIAGNOSTICS | Traits::READS_SEQUENCE;
        }
        self.expects_question = false;
    }

    /// Whether a command asks what only a former server could answer.
    pub fn is_stale(&self, traits: Traits) -> bool {
        self.stale.intersects(traits)
    }
}

#[cfg(test)]
mod tests;
