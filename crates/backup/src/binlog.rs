//! Finds the transactions in a binary log of MariaDB. It never changes or interprets their rows.
//!
//! The format is in MariaDB's manual, under "Replication Protocol".

mod event;
mod session;
pub mod statement;

use std::fmt;
use std::io::{self, Read};
use std::ops::Range;
use std::str::FromStr;

pub use event::{Content, as_whole_statement, end_offset, table_id};
pub(crate) use event::{as_utf8, with_statement};
pub use session::Session;

use crate::{Error, Result};

/// The first bytes of a file.
pub const MAGIC: &[u8] = b"\xfebin";

const HEADER_BYTES: usize = 19;
/// A server writes no larger event.
const EVENT_BYTES_MAX: usize = (1 << 30) + (1 << 20);
const STATEMENT_CHARACTERS_MAX: usize = 120;

const QUERY: u8 = 2;
const FORMAT: u8 = 15;
const XID: u8 = 16;
const TABLE_MAP: u8 = 19;
const INCIDENT: u8 = 26;
const XA_PREPARE: u8 = 38;
const ANNOTATE_ROWS: u8 = 160;
const GTID: u8 = 162;
const GTID_LIST: u8 = 163;
const START_ENCRYPTION: u8 = 164;
const COMPRESSED_QUERY: u8 = 165;

/// Flags of a GTID event: the transaction is one statement without a commit; it changes the schema.
const STANDALONE: u8 = 1;
const DDL: u8 = 32;

/// A global transaction ID.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Gtid {
    /// The replication domain.
    pub domain: u32,
    /// The server ID, which is equal on all servers of a site.
    pub server: u32,
    /// The sequence number within the domain.
    pub number: u64,
}

impl Gtid {
    /// The sequence number of a domain in a list of GTIDs; 0 if it has none.
    pub fn number_in(list: &str, domain: u32) -> u64 {
        let all = list.split(',').filter_map(|it| it.parse::<Self>().ok());
        let numbers = all.filter(|it| it.domain == domain).map(|it| it.number);
        numbers.max().unwrap_or(0)
    }
}

impl FromStr for Gtid {
    type Err = ();

    fn from_str(text: &str) -> std::result::Result<Self, ()> {
        let [domain, server, number] = Vec::from_iter(text.trim().split('-'))[..] else {
            return Err(());
        };
        Ok(Self {
            domain: domain.parse().map_err(drop)?,
            server: server.parse().map_err(drop)?,
            number: number.parse().map_err(drop)?,
        })
    }
}

impl fmt::Display for Gtid {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{}-{}-{}", self.domain, self.server, self.number)
    }
}

/// A complete transaction.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Transaction {
    /// Its ID.
    pub gtid: Gtid,
    /// When its last statement began, in whole seconds.
    pub time_ms: i64,
    /// Where its events are in the file.
    pub bytes: Range<u64>,
    /// A checksum of what it does. It is equal on all servers of a Galera cluster.
    pub fingerprint: u32,
    /// The beginning of its first statement, without its strings.
    pub statement: String,
    /// It changes the schema or the accounts.
    pub is_ddl: bool,
    /// It has a definition that the server has written, as for `CREATE TABLE … SELECT`, and that does not name InnoDB.
    pub may_create_other_engine: bool,
}

/// What a binary log consists of.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Item {
    /// The beginning of a file. It is `true` if the server had just started.
    Format(bool),
    /// The last GTIDs before this file.
    Before(Vec<Gtid>),
    /// A transaction.
    Transaction(Transaction),
    /// The server has changed data that it could not log.
    Incident,
}

/// Receives each event of a transaction, with the file's format event and what is known of the transaction so far.
pub type Sink<'a> = &'a mut dyn FnMut(&Transaction, &[u8], &[u8]) -> Result;

/// Reads a binary log item by item. It holds one event in memory.
pub struct Reader<R> {
    input: R,
    offset: u64,
    format: Vec<u8>,
    event: Vec<u8>,
}

/// An unsigned little-endian number. Bytes beyond the end count as zero.
fn number(bytes: &[u8], at: usize, length: usize) -> u64 {
    let bytes = bytes.iter().skip(at).take(length).rev();
    bytes.fold(0, |sum, byte| sum << 8 | u64::from(*byte))
}

fn query_text(body: &[u8]) -> &[u8] {
    let start = 13 + number(body, 11, 2) + number(body, 8, 1) + 1;
    body.get(start as usize..).unwrap_or_default()
}

/// The server writes each column on a line of its own, and names the engine only if the client has.
fn is_generated_without_innodb(statement: &[u8]) -> bool {
    let definition =
        (statement.starts_with(b"CREATE ")).then(|| String::from_utf8_lossy(statement));
    definition.is_some_and(|text| text.contains("` (\n  `") && !text.contains("\n) ENGINE=InnoDB"))
}

fn one_line(text: &[u8]) -> String {
    let text = String::from_utf8_lossy(&text[..text.len().min(STATEMENT_CHARACTERS_MAX)]);
    quorate_mariadb::statement::redacted(&text).replace(char::is_control, " ")
}

impl<R: Read> Reader<R> {
    /// Reads from the beginning of a file.
    pub fn new(input: R) -> Self {
        Self::resume(input, 0, Vec::new())
    }

    /// Reads from the end of an item.
    pub fn resume(input: R, offset: u64, format: Vec<u8>) -> Self {
        Self {
            input,
            offset,
            format,
            event: Vec::new(),
        }
    }

    /// The number of bytes before the next event.
    pub fn offset(&self) -> u64 {
        self.offset
    }

    /// The last format event.
    pub fn format(&self) -> &[u8] {
        &self.format
    }

    fn invalid(&self, what: &str) -> Error {
        Error::damaged(format!("{what} at byte {}", self.offset))
    }

    /// Appends to the event. A false length allocates nothing.
    fn fill(&mut self, count: usize) -> Result<usize> {
        let read = (&mut self.input)
            .take(count as u64)
            .read_to_end(&mut self.event);
        read.map_err(|error: io::Error| Error::failed(error))
    }

    /// Reads an event, and returns its type and where its body is.
    fn read_event(&mut self) -> Result<Option<(u8, Range<usize>)>> {
        self.event.clear();
        if self.offset == 0 {
            self.fill(MAGIC.len())?;
            if self.event != MAGIC {
                return Err(self.invalid("not a binary log"));
            }
            self.event.clear();
            self.offset = MAGIC.len() as u64;
        }
        if self.fill(HEADER_BYTES)? == 0 {
            return Ok(None);
        }
        let (kind, length) = (
            number(&self.event, 4, 1) as u8,
            number(&self.event, 9, 4) as usize,
        );
        if self.event.len() < HEADER_BYTES
            || !(HEADER_BYTES..=EVENT_BYTES_MAX).contains(&length)
            || self.fill(length - HEADER_BYTES)? < length - HEADER_BYTES
        {
            return Err(self.invalid("an incomplete event"));
        }
        if kind == FORMAT {
            // The flag of a file that is in use. The checksum is that of the event without it.
            self.event[17] &= !1;
            self.format.clone_from(&self.event);
        }
        let Some(algorithm) = self.format.len().checked_sub(5).map(|at| self.format[at]) else {
            return Err(self.invalid("an event before the format event"));
        };
        let end = length - if algorithm == 0 { 0 } else { 4 };
        let is_intact =
            || u64::from(crc32fast::hash(&self.event[..end])) == number(&self.event, end, 4);
        if end < HEADER_BYTES || algorithm != 0 && !is_intact() {
            return Err(self.invalid("an event with a wrong checksum"));
        }
        self.offset += length as u64;
        Ok(Some((kind, HEADER_BYTES..end)))
    }

    /// The next item; `None` at the end.
    pub fn read(&mut self) -> Result<Option<Item>> {
        self.read_into(&mut |_, _, _| Ok(()))
    }

    /// The same, and a transaction's events go to `sink`. After an error, it may have a part of a transaction.
    pub fn read_into(&mut self, sink: Sink<'_>) -> Result<Option<Item>> {
        while let Some((kind, body)) = self.read_event()? {
            let body = &self.event[body];
            return Ok(Some(match kind {
                FORMAT => Item::Format(number(body, 52, 4) != 0),
                GTID_LIST => {
                    let (entries, _) = body.get(4..).unwrap_or_default().as_chunks::<16>();
                    Item::Before(Vec::from_iter(entries.iter().map(|it| Gtid {
                        domain: number(it, 0, 4) as u32,
                        server: number(it, 4, 4) as u32,
                        number: number(it, 8, 8),
                    })))
                }
                GTID => self.read_transaction(sink)?,
                INCIDENT => Item::Incident,
                START_ENCRYPTION => {
                    let help = "turn `encrypt_binlog` off; the archive has its own encryption";
                    return Err(Error::failed("the binary log is encrypted").help(help));
                }
                _ => continue,
            }));
        }
        Ok(None)
    }

    /// The current event is its GTID.
    fn read_transaction(&mut self, sink: Sink<'_>) -> Result<Item> {
        let flags = number(&self.event, HEADER_BYTES + 12, 1) as u8;
        let mut transaction = Transaction {
            gtid: Gtid {
                domain: number(&self.event, HEADER_BYTES + 8, 4) as u32,
                server: number(&self.event, 5, 4) as u32,
                number: number(&self.event, HEADER_BYTES, 8),
            },
            time_ms: number(&self.event, 0, 4) as i64 * 1000,
            bytes: self.offset - self.event.len() as u64..0,
            is_ddl: flags & DDL != 0,
            ..Transaction::default()
        };
        sink(&transaction, &self.format, &self.event)?;
        let mut fingerprint = crc32fast::Hasher::new();
        loop {
            let Some((kind, body)) = self.read_event()?.filter(|(kind, _)| *kind != GTID) else {
                return Err(self.invalid("an incomplete transaction"));
            };
            let body = &self.event[body];
            let text = match kind {
                QUERY => query_text(body),
                ANNOTATE_ROWS => body,
                _ => &[],
            };
            if transaction.statement.is_empty() {
                transaction.statement = one_line(text);
                transaction.may_create_other_engine =
                    kind == QUERY && is_generated_without_innodb(text);
            }
            fingerprint.update(match kind {
                // Rows, after the table's ID and the flags, which differ between servers.
                23..=25 | 30..=32 => body.get(8..).unwrap_or_default(),
                // With Galera, its number in the cluster's history.
                XID => body,
                QUERY if flags & STANDALONE != 0 => text,
                _ => &[],
            });
            sink(&transaction, &self.format, &self.event)?;
            match kind {
                INCIDENT => return Ok(Item::Incident),
                XID | XA_PREPARE => break,
                QUERY | COMPRESSED_QUERY if flags & STANDALONE != 0 => break,
                QUERY if text == b"COMMIT" || text == b"ROLLBACK" => break,
                _ => {}
            }
        }
        transaction.bytes.end = self.offset;
        transaction.fingerprint = fingerprint.finalize();
        Ok(Item::Transaction(transaction))
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// Written by MariaDB 10.11 with Galera: rows, schema changes, and a write in a local domain.
    const WRITER: &[u8] = include_bytes!("testdata/writer.binlog");
    /// The same transactions on the other server, and more.
    const APPLIER: &[u8] = include_bytes!("testdata/applier.binlog");

    fn transactions(bytes: &[u8]) -> (Vec<Transaction>, Result) {
        let (mut reader, mut found) = (Reader::new(bytes), Vec::new());
        loop {
            match reader.read() {
                Ok(Some(Item::Transaction(it))) => found.push(it),
                Ok(Some(_)) => {}
                end => return (found, end.map(drop)),
            }
        }
    }

    #[test]
    fn two_servers_have_equal_fingerprints_in_different_files() {
        let [(writer, first), (applier, second)] = [WRITER, APPLIER].map(transactions);
        assert_eq!((first, second), (Ok(()), Ok(())));
        let shared = Vec::from_iter(writer.iter().filter(|it| it.gtid.domain == 1));
        assert_eq!((shared.len(), writer.len()), (5, 6));
        for own in shared {
            let is_equal = |it: &&Transaction| it.fingerprint == own.fingerprint;
            let equal = Vec::from_iter(applier.iter().filter(is_equal).map(|it| it.gtid));
            assert_eq!(equal, [own.gtid]);
        }
        let last = writer.last().unwrap();
        assert!(last.is_ddl && last.statement.starts_with("DROP TABLE"));
    }

    #[test]
    fn a_truncated_file_gives_no_part_of_a_transaction() {
        let (all, _) = transactions(WRITER);
        for length in 0..WRITER.len() {
            let (found, end) = transactions(&WRITER[..length]);
            let whole = all.iter().filter(|it| it.bytes.end <= length as u64);
            assert!(found.iter().eq(whole));
            let is_cut =
                |it: &Transaction| (it.bytes.start + 1..it.bytes.end).contains(&(length as u64));
            assert!(end.is_err() || !all.iter().any(is_cut));
        }
    }

    proptest! {
        #[test]
        fn an_altered_transaction_is_an_error(at in 0..WRITER.len(), bits in 1..=255u8) {
            let mut bytes = WRITER.to_vec();
            bytes[at] ^= bits;
            let is_hit = transactions(WRITER).0.iter().any(|it| it.bytes.contains(&(at as u64)));
            prop_assert!(transactions(&bytes).1.is_err() || !is_hit);
        }
    }
}
