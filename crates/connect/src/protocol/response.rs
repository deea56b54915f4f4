//! Follows a server's response to its end, and reads what its last packets say about the session.

use mysql_common::constants::{CapabilityFlags as Can, StatusFlags as Status};
use mysql_common::io::{BufMutExt, ParseBuf};

use super::{Malformed, PAYLOAD_MAX};

/// The kinds of entries in an OK packet's changes.
const VARIABLE: u8 = 0;
const DATABASE: u8 = 1;
const ANYTHING: u8 = 2;
/// The length of an EOF packet. An OK packet in its place is longer.
const EOF_BYTES: usize = 5;

/// What a command is answered with.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Expected {
    /// No packet.
    Nothing,
    /// One packet.
    Single,
    /// OK packets and result sets.
    Results,
    /// The same, but the rows may stay on the server.
    ResultsOrCursor,
    /// Rows or column definitions, up to an end.
    Rows,
    /// A statement's number and its definitions.
    Prepared,
}

/// What one packet is.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Packet<'a> {
    /// A count or a definition, or text for people.
    Other,
    /// A row of a result set.
    Row,
    /// An OK or EOF packet.
    End(End<'a>),
    /// It ends the response.
    Error,
    /// The client now sends a file.
    Upload,
    /// The first packet of a prepared statement.
    Prepared {
        /// The server's number for it.
        id: u32,
        /// How many it has.
        parameters: u16,
    },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Stage {
    First,
    Columns { left: u64 },
    AfterColumns,
    Rows,
    Definitions { left: u32 },
    Done,
}

/// A response, as far as it has arrived.
#[derive(Debug)]
pub struct Response {
    expected: Expected,
    has_eof: bool,
    stage: Stage,
}

impl Response {
    /// `capabilities` are the client's.
    pub fn new(expected: Expected, capabilities: Can) -> Self {
        let stage = match expected {
            Expected::Nothing => Stage::Done,
            Expected::Rows => Stage::Rows,
            _ => Stage::First,
        };
        Self {
            expected,
            has_eof: !capabilities.contains(Can::CLIENT_DEPRECATE_EOF),
            stage,
        }
    }

    /// Whether no further packet belongs to it.
    pub fn is_done(&self) -> bool {
        self.stage == Stage::Done
    }

    /// Takes the next packet that does not continue another. `head` is the beginning of a payload of `length` bytes.
    pub fn take<'a>(&mut self, head: &'a [u8], length: usize) -> Result<Packet<'a>, Malformed> {
        let first = *head.first().ok_or(Malformed)?;
        // A row that begins with this byte has a value of 16 MiB or more.
        let is_end = first == 0xfe && length < PAYLOAD_MAX;
        let end = || {
            End::parse(head)
                .filter(|_| head.len() == length)
                .ok_or(Malformed)
        };
        let after = |end: End<'a>| {
            (
                if end.status.contains(Status::SERVER_MORE_RESULTS_EXISTS) {
                    Stage::First
                } else {
                    Stage::Done
                },
                Packet::End(end),
            )
        };
        let definitions = |left| {
            if left == 0 {
                Stage::Done
            } else {
                Stage::Definitions { left }
            }
        };
        let (stage, packet) = match (self.stage, self.expected) {
            (Stage::Done, _) => return Err(Malformed),
            _ if first == 0xff => (Stage::Done, Packet::Error),
            (Stage::First, Expected::Single) if first == 0 || is_end => {
                (Stage::Done, Packet::End(end()?))
            }
            (Stage::First, Expected::Single) => (Stage::Done, Packet::Other),
            (Stage::First, Expected::Prepared) => {
                let mut rest = ParseBuf(&head[1..]);
                let id = rest.checked_eat_u32_le().ok_or(Malformed)?;
                let (columns, parameters) = rest
                    .checked_eat_u16_le()
                    .zip(rest.checked_eat_u16_le())
                    .ok_or(Malformed)?;
                let packets = |count: u16| u32::from(count) + u32::from(count > 0 && self.has_eof);
                (
                    definitions(packets(columns) + packets(parameters)),
                    Packet::Prepared { id, parameters },
                )
            }
            (Stage::First, _) if first == 0 || is_end => after(end()?),
            (Stage::First, _) if first == 0xfb => (Stage::First, Packet::Upload),
            (Stage::First, _) => {
                let left = ParseBuf(head)
                    .checked_eat_lenenc_int()
                    .filter(|count| *count > 0)
                    .ok_or(Malformed)?;
                (Stage::Columns { left }, Packet::Other)
            }
            (Stage::Columns { left: 1 }, _) => (
                if self.has_eof {
                    Stage::AfterColumns
                } else {
                    Stage::Rows
                },
                Packet::Other,
            ),
            (Stage::Columns { left }, _) => (Stage::Columns { left: left - 1 }, Packet::Other),
            (Stage::AfterColumns, Expected::ResultsOrCursor)
                if end()?.status.contains(Status::SERVER_STATUS_CURSOR_EXISTS) =>
            {
                (Stage::Done, Packet::End(end()?))
            }
            (Stage::AfterColumns, _) => (Stage::Rows, Packet::End(end()?)),
            (Stage::Rows, _) if is_end => after(end()?),
            (Stage::Rows, _) => (Stage::Rows, Packet::Row),
            (Stage::Definitions { left }, _) => (definitions(left - 1), Packet::Other),
        };
        self.stage = stage;
        Ok(packet)
    }
}

/// An OK or EOF packet.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct End<'a> {
    /// The session's flags.
    pub status: Status,
    /// The statement's.
    pub warnings: u16,
    /// An id that the statement has inserted, or 0.
    pub insert_id: u64,
    payload: &'a [u8],
    status_at: usize,
    message: &'a [u8],
    changes: &'a [u8],
}

/// What a statement has changed in its session.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Change<'a> {
    /// A system variable.
    Variable {
        /// In lower case.
        name: &'a [u8],
        /// As `SHOW VARIABLES` has it.
        value: &'a [u8],
    },
    /// The default database. It is empty if there is none.
    Database(&'a [u8]),
    /// One of those, a user variable, a temporary table, or a statement of `PREPARE`.
    Anything,
    /// An entry that the client has asked for.
    Other,
}

impl<'a> End<'a> {
    /// Reads its payload.
    pub fn parse(payload: &'a [u8]) -> Option<Self> {
        let mut rest = ParseBuf(payload.get(1..)?);
        let mut end = Self {
            status: Status::empty(),
            warnings: 0,
            insert_id: 0,
            payload,
            status_at: 3,
            message: &[],
            changes: &[],
        };
        if payload.len() == EOF_BYTES {
            end.warnings = rest.checked_eat_u16_le()?;
            end.status = Status::from_bits_retain(rest.checked_eat_u16_le()?);
            return Some(end);
        }
        rest.checked_eat_lenenc_int()?;
        end.insert_id = rest.checked_eat_lenenc_int()?;
        end.status_at = payload.len() - rest.len();
        end.status = Status::from_bits_retain(rest.checked_eat_u16_le()?);
        end.warnings = rest.checked_eat_u16_le()?;
        for field in [&mut end.message, &mut end.changes] {
            if !rest.is_empty() {
                *field = rest.checked_eat_lenenc_str()?;
            }
        }
        Some(end)
    }

    /// Each change, with the bytes of its entry.
    fn entries(&self) -> impl Iterator<Item = (Change<'a>, &'a [u8])> + use<'a> {
        let mut rest = ParseBuf(self.changes);
        std::iter::from_fn(move || {
            let whole = rest.0;
            let (kind, mut data) = (
                rest.checked_eat_u8()?,
                ParseBuf(rest.checked_eat_lenenc_str()?),
            );
            let change = match kind {
                VARIABLE => Change::Variable {
                    name: data.checked_eat_lenenc_str()?,
                    value: data.checked_eat_lenenc_str()?,
                },
                DATABASE => Change::Database(data.checked_eat_lenenc_str()?),
                ANYTHING => Change::Anything,
                _ => Change::Other,
            };
            Some((change, &whole[..whole.len() - rest.len()]))
        })
    }

    /// What the server reports. An EOF packet has only the flag.
    pub fn changes(&self) -> impl Iterator<Item = Change<'a>> + use<'a> {
        self.entries().map(|(change, _)| change)
    }

    /// Whether the server says that the session has changed.
    pub fn has_changes(&self) -> bool {
        self.status.contains(Status::SERVER_SESSION_STATE_CHANGED)
    }

    /// The payload with only some of the changes.
    pub fn keeping(&self, is_kept: impl Fn(Change<'_>) -> bool) -> Vec<u8> {
        let kept = Vec::from_iter(
            self.entries()
                .filter(|(change, _)| is_kept(*change))
                .flat_map(|(_, bytes)| bytes.iter().copied()),
        );
        let mut status = self.status;
        status.set(Status::SERVER_SESSION_STATE_CHANGED, !kept.is_empty());
        let mut payload = [
            &self.payload[..self.status_at],
            &status.bits().to_le_bytes(),
        ]
        .concat();
        if self.payload.len() > EOF_BYTES {
            payload.extend(self.warnings.to_le_bytes());
        }
        if !self.message.is_empty() || !kept.is_empty() {
            payload.put_lenenc_str(self.message);
        }
        if !kept.is_empty() {
            payload.put_lenenc_str(&kept);
        }
        payload
    }
}

/// The values of a row in the text protocol. NULL becomes an empty value.
pub fn values(row: &[u8]) -> Result<Vec<Vec<u8>>, Malformed> {
    let mut rest = ParseBuf(row);
    std::iter::from_fn(|| {
        (!rest.is_empty()).then(|| {
            rest.checked_eat_lenenc_str()
                .map(<[u8]>::to_vec)
                .ok_or(Malformed)
        })
    })
    .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const OK: &[u8] = &[0, 0, 0, 2, 0, 0, 0];
    const MORE: &[u8] = &[0, 0, 0, 10, 0, 0, 0];
    const EOF: &[u8] = &[0xfe, 0, 0, 2, 0];
    const CURSOR: &[u8] = &[0xfe, 0, 0, 0x42, 0];
    const COLUMN: &[u8] = b"\x03def";
    const ERROR: &[u8] = b"\xff\x01\x02#HY000no";

    /// Checks that the response ends with the last packet, and not before.
    #[track_caller]
    fn ends_with_last(expected: Expected, capabilities: Can, packets: &[&[u8]]) {
        let mut response = Response::new(expected, capabilities);
        for packet in packets {
            assert!(!response.is_done());
            response.take(packet, packet.len()).unwrap();
        }
        assert!(response.is_done());
    }

    #[test]
    fn each_kind_of_response_ends_where_it_should() {
        let (old, new) = (Can::empty(), Can::CLIENT_DEPRECATE_EOF);
        ends_with_last(Expected::Nothing, old, &[]);
        ends_with_last(Expected::Single, old, &[b"Uptime: 1"]);
        // A row may begin like an OK packet, or like a request for a file.
        ends_with_last(
            Expected::Results,
            old,
            &[MORE, &[2], COLUMN, COLUMN, EOF, &[0, 0], &[0xfb, 0], EOF],
        );
        ends_with_last(
            Expected::Results,
            new,
            &[&[1], COLUMN, &[0], &[0xfe, 0, 0, 2, 0, 0, 0]],
        );
        ends_with_last(Expected::Results, old, &[&[1], COLUMN, EOF, &[0], ERROR]);
        ends_with_last(Expected::Results, old, &[b"\xfbfile", OK]);
        ends_with_last(Expected::ResultsOrCursor, old, &[&[1], COLUMN, CURSOR]);
        ends_with_last(Expected::Results, old, &[&[1], COLUMN, CURSOR, EOF]);
        let prepared: &[u8] = &[0, 9, 0, 0, 0, 1, 0, 2, 0, 0, 0, 0];
        ends_with_last(
            Expected::Prepared,
            old,
            &[prepared, COLUMN, COLUMN, EOF, COLUMN, EOF],
        );
        ends_with_last(Expected::Prepared, new, &[prepared, COLUMN, COLUMN, COLUMN]);
    }

    #[test]
    fn a_huge_value_is_no_end() {
        assert_eq!(
            Response::new(Expected::Rows, Can::empty()).take(EOF, PAYLOAD_MAX),
            Ok(Packet::Row)
        );
    }

    #[test]
    fn changes_are_read_and_can_be_left_out() {
        let payload =
            b"\x00\x01\x05\x02\x40\x03\x00\x02hi\x0d\x00\x04\x01a\x01b\x01\x02\x01d\x02\x011";
        let end = End::parse(payload).unwrap();
        assert_eq!((end.insert_id, end.warnings), (5, 3));
        assert_eq!(
            Vec::from_iter(end.changes()),
            [
                Change::Variable {
                    name: b"a",
                    value: b"b"
                },
                Change::Database(b"d"),
                Change::Anything
            ]
        );
        assert_eq!(end.keeping(|_| true), payload);
        assert_eq!(
            end.keeping(|_| false),
            b"\x00\x01\x05\x02\x00\x03\x00\x02hi"
        );
        assert_eq!(
            End::parse(&[0xfe, 1, 0, 2, 0x40])
                .unwrap()
                .keeping(|_| true),
            [0xfe, 1, 0, 2, 0]
        );
    }
}
