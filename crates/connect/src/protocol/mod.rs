//! MariaDB's client protocol, and the state of a session. This has no I/O.

pub mod command;
pub mod login;
pub mod response;
pub mod state;
pub mod statement;

/// A packet of this length is continued by the next one.
pub const PAYLOAD_MAX: usize = 0xff_ffff;

/// A packet that the protocol does not allow here.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("a packet is malformed")]
pub struct Malformed;

impl From<Malformed> for std::io::Error {
    fn from(error: Malformed) -> Self {
        Self::new(std::io::ErrorKind::InvalidData, error)
    }
}

/// The payload of an error packet.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Refusal(pub Vec<u8>);

impl Refusal {
    /// `state` is the SQLSTATE.
    pub fn new(code: u16, state: [u8; 5], message: &str) -> Self {
        Self(
            [
                &[0xff],
                &code.to_le_bytes()[..],
                b"#",
                &state,
                message.as_bytes(),
            ]
            .concat(),
        )
    }

    /// The error with which the connector ends a connection. Pools know its number and its state as a lost connection.
    pub fn ended(reason: impl std::fmt::Display) -> Self {
        Self::new(1927, *b"08S01", &format!("quorate connect: {reason}"))
    }

    /// MariaDB's error number.
    pub fn code(&self) -> u16 {
        self.0
            .get(1..)
            .and_then(<[u8]>::first_chunk)
            .map_or(0, |bytes| u16::from_le_bytes(*bytes))
    }

    /// Whether the server is starting, stopping or outside its cluster, so that another attempt can succeed.
    pub fn is_passing(&self) -> bool {
        [1047, 1053, 1927].contains(&self.code())
    }

    /// The same in the place of a greeting, where an error has no SQLSTATE.
    pub fn as_greeting(&self) -> Vec<u8> {
        [&[0xff][..], &self.code().to_le_bytes(), self.message()].concat()
    }

    fn message(&self) -> &[u8] {
        let rest = self.0.get(3..).unwrap_or_default();
        rest.strip_prefix(b"#")
            .and_then(|rest| rest.get(5..))
            .unwrap_or(rest)
    }
}

impl std::fmt::Display for Refusal {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(
            formatter,
            "{} ({})",
            String::from_utf8_lossy(self.message())
                .escape_debug()
                .to_string()
                .replace("\\'", "'"),
            self.code()
        )
    }
}

fn serialized(packet: &impl mysql_common::proto::MySerialize) -> Vec<u8> {
    let mut payload = Vec::new();
    packet.serialize(&mut payload);
    payload
}
