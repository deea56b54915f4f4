//! What a client's command is, and the parts of it that depend on the server.

use mysql_common::io::ParseBuf;

use super::response::Expected;

/// The first bytes of the commands that the connector sends itself.
pub mod code {
    /// `COM_QUIT`.
    pub const QUIT: u8 = 0x01;
    /// `COM_INIT_DB`.
    pub const USE: u8 = 0x02;
    /// `COM_QUERY`.
    pub const QUERY: u8 = 0x03;
    /// `COM_STMT_PREPARE`.
    pub const PREPARE: u8 = 0x16;
}

const BULK: u8 = 0xfa;
/// In the flags of a bulk execution: the parameters' types follow.
const BULK_HAS_TYPES: u8 = 0x80;
/// Where a command has the number of its statement.
pub const STATEMENT_ID: std::ops::Range<usize> = 1..5;
/// A longer statement is not taken for a `KILL`.
const KILL_BYTES_MAX: usize = 64;

/// What a command does with a prepared statement.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Use {
    /// Once, or for many rows.
    Execute,
    /// It sends a part of a parameter.
    LongData,
    /// It reads rows from a cursor.
    Fetch,
    /// It drops the cursor and those parts.
    Reset,
    /// The statement ends.
    Close,
}

/// The kinds of commands.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// SQL text.
    Query,
    /// The same, to be prepared.
    Prepare,
    /// It uses the statement to which the connector has given this number.
    Statement(Use, u32),
    /// It allows or forbids several statements in one query.
    AllowScripts(bool),
    /// The session begins again.
    Reset,
    /// The same, with a new login.
    ChangeUser,
    /// The client leaves.
    Quit,
    /// It would turn the connection into a replica's.
    Replication,
    /// It leaves nothing behind that the server does not report.
    Other,
}

/// Reads the beginning of a command.
pub fn classify(head: &[u8]) -> (Kind, Expected) {
    let id = head
        .get(1..)
        .and_then(|rest| ParseBuf(rest).checked_eat_u32_le());
    let statement = |how| id.map_or(Kind::Other, |id| Kind::Statement(how, id));
    match head {
        [code::QUIT, ..] => (Kind::Quit, Expected::Nothing),
        [code::QUERY, ..] => (Kind::Query, Expected::Results),
        [0x04, ..] => (Kind::Other, Expected::Rows),
        [0x0a, ..] => (Kind::Other, Expected::Results),
        [0x11, ..] => (Kind::ChangeUser, Expected::Single),
        [0x12 | 0x15 | 0x1e, ..] => (Kind::Replication, Expected::Single),
        [code::PREPARE, ..] => (Kind::Prepare, Expected::Prepared),
        [0x17, _, _, _, _, flags, ..] if flags & 1 != 0 => {
            (statement(Use::Execute), Expected::ResultsOrCursor)
        }
        [0x17 | BULK, ..] => (statement(Use::Execute), Expected::Results),
        [0x18, ..] => (statement(Use::LongData), Expected::Nothing),
        [0x19, ..] => (statement(Use::Close), Expected::Nothing),
        [0x1a, ..] => (statement(Use::Reset), Expected::Single),
        [0x1b, option, ..] => (Kind::AllowScripts(*option == 0), Expected::Single),
        [0x1c, ..] => (statement(Use::Fetch), Expected::Rows),
        [0x1f, ..] => (Kind::Reset, Expected::Single),
        _ => (Kind::Other, Expected::Single),
    }
}

/// Where an execution has the types of its parameters, or would have them. A client may send them only the first time.
#[derive(Debug, Clone, Copy)]
pub struct Types {
    flag_at: usize,
    flag: u8,
    at: usize,
    length: usize,
}

impl Types {
    /// `None` without parameters, and for a command that the server will refuse as too short.
    pub fn of(head: &[u8], parameters: u16) -> Option<Self> {
        let (nulls, length) = (
            usize::from(parameters).div_ceil(8),
            2 * usize::from(parameters),
        );
        let types = match *head.first()? {
            BULK => Self {
                flag_at: 5,
                flag: BULK_HAS_TYPES,
                at: 7,
                length,
            },
            _ => Self {
                flag_at: 10 + nulls,
                flag: 1,
                at: 11 + nulls,
                length,
            },
        };
        (parameters > 0 && head.len() >= types.at).then_some(types)
    }

    /// Whether the command says that it has them.
    pub fn are_sent(self, head: &[u8]) -> bool {
        head[self.flag_at] & self.flag != 0
    }

    /// Their bytes, if they are sent.
    pub fn sent(self, head: &[u8]) -> Option<&[u8]> {
        head.get(self.at..self.at + self.length)
            .filter(|_| self.are_sent(head))
    }

    /// Adds them to a command that lacks them.
    pub fn insert(self, head: &mut Vec<u8>, types: &[u8]) {
        head[self.flag_at] |= self.flag;
        head.splice(self.at..self.at, types.iter().copied());
    }
}

/// If the command ends a connection or its statement: the same command for the connection that `actual` gives for its number.
pub fn redirected_kill(payload: &[u8], actual: impl FnOnce(u32) -> u32) -> Option<Vec<u8>> {
    let text = match payload {
        [0x0c, id @ ..] => {
            return Some(
                [
                    &[0x0c][..],
                    &actual(u32::from_le_bytes(id.try_into().ok()?)).to_le_bytes(),
                ]
                .concat(),
            );
        }
        [code::QUERY, text @ ..]
            if text.len() <= KILL_BYTES_MAX
                && text
                    .trim_ascii_start()
                    .get(..4)?
                    .eq_ignore_ascii_case(b"kill") =>
        {
            text
        }
        _ => return None,
    };
    let (before, id) = str::from_utf8(text)
        .ok()?
        .trim_end()
        .trim_end_matches(';')
        .rsplit_once(char::is_whitespace)?;
    let is_known = |word: &str| {
        ["kill", "hard", "soft", "connection", "query"]
            .iter()
            .any(|known| known.eq_ignore_ascii_case(word))
    };
    let id = id
        .parse()
        .ok()
        .filter(|_| before.split_whitespace().all(is_known))?;
    Some(
        [
            &[code::QUERY],
            format!("{before} {}", actual(id)).as_bytes(),
        ]
        .concat(),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn types_that_a_client_has_sent_once_can_be_added_later() {
        let header = [0x17, 1, 0, 0, 0, 0, 1, 0, 0, 0, 0];
        for (first, mut later) in [
            (
                [&header[..], &[1, 3, 0], b"data"].concat(),
                [&header[..], &[0], b"data"].concat(),
            ),
            (
                b"\xfa\x01\0\0\0\x80\0\x03\0data".to_vec(),
                b"\xfa\x01\0\0\0\0\0data".to_vec(),
            ),
        ] {
            let place = Types::of(&later, 1).unwrap();
            assert_eq!(place.sent(&later), None);
            place.insert(&mut later, place.sent(&first).unwrap());
            assert_eq!(later, first);
        }
    }

    #[test]
    fn only_a_kill_of_a_connection_is_redirected() {
        let redirected = |text: &str| {
            redirected_kill(format!("\x03{text}").as_bytes(), |id| id + 1)
                .map(|payload| String::from_utf8(payload[1..].to_vec()).unwrap())
        };
        assert_eq!(
            redirected("kill QUERY 41;").as_deref(),
            Some("kill QUERY 42")
        );
        assert_eq!(
            ["KILL QUERY ID 41", "KILL USER 41", "SELECT 41", "K"].map(redirected),
            [None, None, None, None]
        );
        assert_eq!(
            redirected_kill(&[0x0c, 1, 0, 0, 0], |id| id + 1),
            Some(vec![0x0c, 2, 0, 0, 0])
        );
    }
}
