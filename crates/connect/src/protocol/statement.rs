//! Finds in SQL text what the server's responses do not report. It reads any amount of text in parts, and keeps none.
//!
//! It errs in one direction: a false finding can only keep a session from moving.

use mysql_common::constants::StatusFlags as Status;

bitflags::bitflags! {
    /// What the statements of one command may do.
    #[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
    pub struct Traits: u32 {
        /// `FOUND_ROWS()`.
        const READS_FOUND_ROWS = 1 << 0;
        /// `ROW_COUNT()`.
        const READS_ROW_COUNT = 1 << 1;
        /// `SHOW WARNINGS` and its relatives.
        const READS_WARNINGS = 1 << 2;
        /// `LASTVAL()` and its relatives.
        const READS_SEQUENCE = 1 << 3;
        /// `LAST_INSERT_ID()`, which can also set the value.
        const READS_INSERT_ID = 1 << 4;
        /// It renews `FOUND_ROWS()`.
        const SELECTS = 1 << 5;
        /// It clears the warnings.
        const USES_TABLES = 1 << 6;
        /// It can generate an id.
        const INSERTS = 1 << 7;
        /// `SQL_CALC_FOUND_ROWS`.
        const COUNTS_ROWS = 1 << 8;
        /// `GET_LOCK()`.
        const TAKES_LOCK = 1 << 9;
        /// `RELEASE_LOCK()`.
        const RELEASES_LOCK = 1 << 10;
        /// It names a user variable.
        const USER_VARIABLE = 1 << 11;
        /// `CREATE TEMPORARY`.
        const TEMPORARY_TABLE = 1 << 12;
        /// `LOCK TABLES`, or a global lock.
        const LOCKS_TABLES = 1 << 13;
        /// `UNLOCK TABLES`.
        const UNLOCKS_TABLES = 1 << 14;
        /// It sets the properties of the next transaction only.
        const NEXT_TRANSACTION = 1 << 15;
        /// It runs a stored program, which can do all of this.
        const RUNS_PROGRAM = 1 << 16;
        /// `PREPARE`, `HANDLER`, `BACKUP` or `SET ROLE`.
        const OTHER_STATE = 1 << 17;
        /// It sets the connection's collation in a way that the server may not report.
        const SETS_COLLATION = 1 << 18;
        /// It changes what the server reports.
        const SETS_TRACKING = 1 << 19;
        /// It may begin a transaction.
        const BEGINS = 1 << 20;
        /// What asks about the statement just before.
        const READS_DIAGNOSTICS = Self::READS_FOUND_ROWS.bits() | Self::READS_ROW_COUNT.bits() | Self::READS_WARNINGS.bits();
    }
}

/// Longer than every word that matters.
const WORD_BYTES_MAX: usize = 24;

/// The beginning of a word, in lower case.
#[derive(Debug, Clone, Copy, Default)]
struct Word {
    bytes: [u8; WORD_BYTES_MAX],
    length: usize,
    /// How many `@` stand before it.
    signs: u8,
}

impl Word {
    fn text(&self) -> &[u8] {
        &self.bytes[..self.length]
    }
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum Place {
    #[default]
    Code,
    AfterSlash,
    AfterDash,
    AfterDashes,
    Quoted(u8),
    Escaped(u8),
    LineComment,
    CommentStart,
    AfterCommentM,
    /// The number in `/*!50700`, whose content the server runs.
    Version,
    Comment,
    CommentStar,
}

/// Reads the text of one command.
#[derive(Debug, Default)]
pub struct Scanner {
    status: Status,
    place: Place,
    word: Word,
    previous: Word,
    /// The present statement's first word.
    verb: Word,
    words: usize,
    /// What earlier statements of this command have renewed.
    renewed: Traits,
    traits: Traits,
}

impl Scanner {
    /// The session's `status` says how strings are quoted.
    pub fn new(status: Status) -> Self {
        Self {
            status,
            ..Self::default()
        }
    }

    /// Reads the next part.
    pub fn read(&mut self, text: &[u8]) {
        text.iter().for_each(|byte| self.place = self.after(*byte));
    }

    /// Reads the end.
    pub fn finish(&mut self) {
        self.end_word();
    }

    /// What it has found so far.
    pub fn traits(&self) -> Traits {
        self.traits
    }

    fn after(&mut self, byte: u8) -> Place {
        match (self.place, byte) {
            (Place::Quoted(quote), _) if byte == quote => Place::Code,
            (Place::Quoted(quote), b'\\') if self.has_escapes(quote) => Place::Escaped(quote),
            (Place::Quoted(quote) | Place::Escaped(quote), _) => Place::Quoted(quote),
            (Place::LineComment | Place::AfterDashes, b'\n') | (Place::CommentStar, b'/') => {
                Place::Code
            }
            (Place::LineComment, _) | (Place::AfterDashes, ..=b' ') => Place::LineComment,
            (Place::AfterDash | Place::AfterDashes, b'-') => Place::AfterDashes,
            (Place::AfterSlash, b'*') => Place::CommentStart,
            (Place::CommentStart, b'M') => Place::AfterCommentM,
            (Place::CommentStart | Place::AfterCommentM, b'!') | (Place::Version, b'0'..=b'9') => {
                Place::Version
            }
            (
                Place::CommentStart | Place::AfterCommentM | Place::Comment | Place::CommentStar,
                b'*',
            ) => Place::CommentStar,
            (
                Place::CommentStart | Place::AfterCommentM | Place::Comment | Place::CommentStar,
                _,
            ) => Place::Comment,
            _ => self.in_code(byte),
        }
    }

    fn has_escapes(&self, quote: u8) -> bool {
        let is_name = quote == b'`'
            || quote == b'"' && self.status.contains(Status::SERVER_STATUS_ANSI_QUOTES);
        !is_name
            && !self
                .status
                .contains(Status::SERVER_STATUS_NO_BACKSLASH_ESCAPES)
    }

    fn in_code(&mut self, byte: u8) -> Place {
        if byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'$' | 0x80..) {
            if let Some(free) = self.word.bytes.get_mut(self.word.length) {
                *free = byte.to_ascii_lowercase();
                self.word.length += 1;
            }
            return Place::Code;
        }
        if byte != b'@' || self.word.length > 0 {
            self.end_word();
        }
        match byte {
            b'\'' | b'"' | b'`' => return Place::Quoted(byte),
            b'/' => return Place::AfterSlash,
            b'-' => return Place::AfterDash,
            b'#' => return Place::LineComment,
            b'@' => self.word.signs = self.word.signs.saturating_add(1),
            b'(' => self.call(),
            b';' => self.end_statement(),
            _ => {}
        }
        Place::Code
    }

    fn end_statement(&mut self) {
        self.renewed |= Traits::READS_ROW_COUNT;
        self.renewed.set(
            Traits::READS_FOUND_ROWS,
            self.traits.contains(Traits::SELECTS),
        );
        self.renewed.set(
            Traits::READS_WARNINGS,
            self.traits.contains(Traits::USES_TABLES),
        );
        (self.words, self.previous) = (0, Word::default());
    }

    fn add(&mut self, traits: Traits) {
        // An unlock counts only if it comes last.
        if traits.contains(Traits::LOCKS_TABLES) {
            self.traits -= Traits::UNLOCKS_TABLES;
        }
        self.traits |= traits - self.renewed;
    }

    /// A parenthesis follows the previous word.
    fn call(&mut self) {
        self.add(match self.previous.text() {
            b"found_rows" => Traits::READS_FOUND_ROWS,
            b"row_count" => Traits::READS_ROW_COUNT,
            b"lastval" => Traits::READS_SEQUENCE,
            b"get_lock" => Traits::TAKES_LOCK,
            b"release_lock" | b"release_all_locks" => Traits::RELEASES_LOCK,
            _ => Traits::empty(),
        });
    }

    fn end_word(&mut self) {
        if self.word.length == 0 && self.word.signs == 0 {
            return;
        }
        let word = std::mem::take(&mut self.word);
        if self.words == 0 {
            self.verb = word;
        }
        self.add(if self.words == 0 {
            of_verb(word.text())
        } else {
            self.of_word(&word)
        });
        // What follows `SET STATEMENT … FOR` is a statement.
        if self.words == 1 && (self.verb.text(), word.text()) == (b"set", b"statement") {
            self.verb = word;
        }
        self.words = if (self.verb.text(), word.text()) == (b"statement", b"for") {
            0
        } else {
            self.words + 1
        };
        self.previous = word;
    }

    fn of_word(&self, word: &Word) -> Traits {
        match (self.verb.text(), self.previous.text(), word.text()) {
            _ if word.signs == 1 => Traits::USER_VARIABLE,
            (.., b"last_insert_id") => Traits::READS_INSERT_ID,
            (.., b"identity") if word.signs + self.previous.signs > 0 => Traits::READS_INSERT_ID,
            (.., b"warning_count" | b"error_count") if word.signs + self.previous.signs > 0 => {
                Traits::READS_WARNINGS
            }
            (b"show", _, b"warnings" | b"errors") => Traits::READS_WARNINGS,
            (b"get", _, b"diagnostics") => Traits::READS_WARNINGS | Traits::READS_ROW_COUNT,
            (_, b"previous", b"value") | (.., b"currval") => Traits::READS_SEQUENCE,
            (.., b"sql_calc_found_rows") => Traits::COUNTS_ROWS,
            (b"select" | b"with", _, b"from") => Traits::USES_TABLES,
            (_, b"create" | b"replace", b"temporary") => Traits::TEMPORARY_TABLE,
            (b"create", _, b"select") => Traits::INSERTS,
            (b"flush", _, b"lock" | b"export") => Traits::LOCKS_TABLES,
            (b"begin", b"not", b"atomic") => Traits::RUNS_PROGRAM,
            (b"set", b"set", b"transaction") => Traits::NEXT_TRANSACTION,
            (
                b"set",
                _,
                b"tx_isolation"
                | b"tx_read_only"
                | b"transaction_isolation"
                | b"transaction_read_only",
            ) if word.signs > 0 => Traits::NEXT_TRANSACTION,
            (b"set", b"set", b"role") => Traits::OTHER_STATE,
            (b"set", _, b"collate" | b"collation_connection" | b"character" | b"charset") => {
                Traits::SETS_COLLATION
            }
            (b"set", _, name) if name.starts_with(b"session_track_") => Traits::SETS_TRACKING,
            _ => Traits::empty(),
        }
    }
}

fn of_verb(verb: &[u8]) -> Traits {
    match verb {
        b"begin" | b"start" | b"xa" => Traits::BEGINS,
        b"select" | b"with" => Traits::SELECTS,
        b"insert" | b"replace" | b"load" => Traits::USES_TABLES | Traits::INSERTS,
        b"update" | b"delete" => Traits::USES_TABLES,
        b"lock" => Traits::LOCKS_TABLES,
        b"unlock" => Traits::UNLOCKS_TABLES,
        b"prepare" | b"handler" | b"backup" => Traits::OTHER_STATE,
        b"call" | b"execute" | b"declare" | b"if" | b"case" | b"for" | b"loop" | b"repeat"
        | b"while" => Traits::RUNS_PROGRAM,
        _ => Traits::empty(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn scan(status: Status, parts: &[&[u8]]) -> Traits {
        let mut scanner = Scanner::new(status);
        parts.iter().for_each(|part| scanner.read(part));
        scanner.finish();
        scanner.traits()
    }

    #[test]
    fn statements_have_their_traits_wherever_they_are_cut() {
        let reads_table = Traits::SELECTS | Traits::USES_TABLES;
        for (text, expected) in [
            (
                "SELECT row_count, identity FROM t WHERE mail = 'a@b' -- @c",
                reads_table,
            ),
            (
                r"INSERT INTO t VALUES ('it\'s @', 'get_lock(''x'')', `@`) /* @ */ # @",
                Traits::INSERTS | Traits::USES_TABLES,
            ),
            ("select 1--@a", Traits::SELECTS | Traits::USER_VARIABLE),
            ("DO @`a b`", Traits::USER_VARIABLE),
            (
                "(SELECT @@version, Row_Count ())",
                Traits::SELECTS | Traits::READS_ROW_COUNT,
            ),
            (
                "SELECT SQL_CALC_FOUND_ROWS a FROM t; SELECT FOUND_ROWS()",
                reads_table | Traits::COUNTS_ROWS,
            ),
            (
                "DO 1; SELECT FOUND_ROWS()",
                Traits::SELECTS | Traits::READS_FOUND_ROWS,
            ),
            ("SHOW COUNT(*) WARNINGS", Traits::READS_WARNINGS),
            ("DO @@session.identity", Traits::READS_INSERT_ID),
            ("/*!40000 LOCK TABLES t READ */", Traits::LOCKS_TABLES),
            (
                "UNLOCK TABLES; /*M!100000 FLUSH TABLES WITH READ LOCK */",
                Traits::LOCKS_TABLES,
            ),
            (
                "SET STATEMENT sql_mode = '' FOR CALL p()",
                Traits::RUNS_PROGRAM,
            ),
            (
                "CREATE OR REPLACE TEMPORARY TABLE t (a INT)",
                Traits::TEMPORARY_TABLE,
            ),
            ("SET TRANSACTION READ ONLY", Traits::NEXT_TRANSACTION),
            (
                "SET @@tx_isolation = 'SERIALIZABLE'",
                Traits::NEXT_TRANSACTION,
            ),
            (
                "SET SESSION TRANSACTION READ ONLY; SET @@session.tx_read_only = 1; BEGIN",
                Traits::BEGINS,
            ),
            (
                "SET NAMES utf8mb4 COLLATE utf8mb4_bin",
                Traits::SETS_COLLATION,
            ),
            (
                "set autocommit=1, session_track_system_variables='a'",
                Traits::SETS_TRACKING,
            ),
        ] {
            for at in 0..text.len() {
                let (one, other) = text.as_bytes().split_at(at);
                assert_eq!(scan(Status::empty(), &[one, other]), expected, "{text}");
            }
        }
    }

    #[test]
    fn the_sql_mode_decides_where_a_string_ends() {
        for (mode, text) in [
            (Status::SERVER_STATUS_NO_BACKSLASH_ESCAPES, r"DO '\', @a"),
            (Status::SERVER_STATUS_ANSI_QUOTES, r#"DO "\", @a"#),
        ] {
            assert_eq!(scan(mode, &[text.as_bytes()]), Traits::USER_VARIABLE);
            assert_eq!(scan(Status::empty(), &[text.as_bytes()]), Traits::empty());
        }
    }
}
