//! Single events, as a replay reads and corrects them.

use super::{
    ANNOTATE_ROWS, GTID, HEADER_BYTES, QUERY, STANDALONE, TABLE_MAP, XID, number, query_text,
};

/// What a replay must know about an event.
pub enum Content {
    /// It begins a transaction.
    Begin {
        /// It is more than one statement.
        is_compound: bool,
    },
    /// It sets a variable for the next statement.
    Variable,
    /// A statement.
    Statement {
        /// It has one character for each byte.
        text: String,
        /// The session's database.
        database: String,
        /// It had an effect, and then an error.
        has_failed: bool,
    },
    /// Changed rows of one table.
    Rows,
    /// The statement that has caused the following rows.
    Annotation,
    /// It ends a transaction.
    Commit,
    /// The rows that follow belong to this database and table, and have this many columns.
    Table([String; 2], u64),
    /// Anything else.
    Other,
}

pub(super) fn body<'e>(format: &[u8], event: &'e [u8]) -> &'e [u8] {
    let checksum = if format[format.len() - 5] == 0 { 0 } else { 4 };
    &event[HEADER_BYTES..event.len() - checksum]
}

/// A statement's event with another text, in the form of [`Content::Statement`], and without an error.
pub(crate) fn with_statement(format: &[u8], event: &[u8], text: &str) -> Vec<u8> {
    let body = body(format, event);
    let checksum = event.len() - HEADER_BYTES - body.len();
    let mut new = event[..HEADER_BYTES + body.len() - query_text(body).len()].to_vec();
    new.extend(text.chars().map(|it| it as u8));
    let length = (new.len() + checksum) as u32;
    new[9..13].copy_from_slice(&length.to_le_bytes());
    new[HEADER_BYTES + 9..][..2].fill(0);
    new.extend_from_slice(&crc32fast::hash(&new).to_le_bytes()[..checksum]);
    new
}

/// A statement's event with UTF-8 as the client's character set.
pub(crate) fn as_utf8(format: &[u8], event: &[u8]) -> Vec<u8> {
    const UTF8: [u8; 2] = [33, 0];
    let (end, mut at) = (HEADER_BYTES + body(format, event).len(), HEADER_BYTES + 13);
    let mut new = event[..end].to_vec();
    // The status variables before it: flags, the SQL mode, the catalog and the increments.
    while let Some([code, first, second, ..]) = new.get_mut(at..) {
        at += match code {
            0 | 3 => 5,
            1 => 9,
            6 => 2 + usize::from(*first),
            4 => {
                [*first, *second] = UTF8;
                break;
            }
            _ => break,
        };
    }
    new.extend_from_slice(&crc32fast::hash(&new).to_le_bytes()[..event.len() - end]);
    new
}

/// The number by which [`Content::Rows`] refers to its [`Content::Table`].
pub fn table_id(event: &[u8]) -> u64 {
    number(event, HEADER_BYTES, 6)
}

/// Where the first or last event of a transaction ends in its file.
pub fn end_offset(event: &[u8]) -> u64 {
    number(event, 13, 4)
}

/// An event with rows, marked as the last one of its statement.
pub fn as_whole_statement(format: &[u8], event: &[u8]) -> Vec<u8> {
    let end = HEADER_BYTES + body(format, event).len();
    let mut new = event[..end].to_vec();
    if let Some(flags) = new.get_mut(HEADER_BYTES + 6) {
        *flags |= 1;
    }
    new.extend_from_slice(&crc32fast::hash(&new).to_le_bytes()[..event.len() - end]);
    new
}

impl Content {
    /// For an event that a [`super::Reader`] has checked.
    pub fn of(format: &[u8], event: &[u8]) -> Self {
        let body = body(format, event);
        match event[4] {
            GTID => Self::Begin {
                is_compound: number(body, 12, 1) as u8 & STANDALONE == 0,
            },
            23..=25 | 30..=32 => Self::Rows,
            ANNOTATE_ROWS => Self::Annotation,
            XID => Self::Commit,
            5 | 13 | 14 => Self::Variable,
            QUERY => Self::Statement {
                text: query_text(body).iter().copied().map(char::from).collect(),
                database: String::from_utf8_lossy(&Vec::from_iter(
                    body.iter()
                        .copied()
                        .skip(13 + number(body, 11, 2) as usize)
                        .take(number(body, 8, 1) as usize),
                ))
                .into_owned(),
                has_failed: number(body, 9, 2) != 0,
            },
            TABLE_MAP => {
                let mut at = 8;
                let names = [(); 2].map(|()| {
                    let name = body
                        .get(at + 1..at + 1 + number(body, at, 1) as usize)
                        .unwrap_or_default();
                    at += name.len() + 2;
                    String::from_utf8_lossy(name).into_owned()
                });
                Self::Table(
                    names,
                    match number(body, at, 1) {
                        252 => number(body, at + 1, 2),
                        count => count,
                    },
                )
            }
            _ => Self::Other,
        }
    }
}
