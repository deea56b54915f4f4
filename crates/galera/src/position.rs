//! How far a server's files have advanced.

use std::fmt;

use serde::{Deserialize, Serialize};

const ZERO_UUID: &str = "00000000-0000-0000-0000-000000000000";

/// A point in the history of a Galera cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Position {
    /// The cluster's state UUID.
    pub uuid: String,
    /// The number of the last transaction, or -1.
    pub seqno: i64,
}

impl Position {
    /// The position of a server without usable data.
    #[must_use]
    pub fn zero() -> Self {
        Self {
            uuid: ZERO_UUID.to_owned(),
            seqno: -1,
        }
    }

    /// Galera writes the zero UUID while the files may be inconsistent.
    #[must_use]
    pub fn is_zero(&self) -> bool {
        self.uuid == ZERO_UUID || self.seqno < 0
    }

    /// Reads `grastate.dat`. `None` means that the server crashed, and only `--wsrep-recover` finds its position.
    #[must_use]
    pub fn of_grastate(grastate: &str) -> Option<Self> {
        let seqno = field(grastate, "seqno").and_then(|text| text.parse().ok());
        match (field(grastate, "uuid"), seqno) {
            (Some(ZERO_UUID) | None, _) | (_, None) => Some(Self::zero()),
            (Some(uuid), Some(seqno)) => (seqno >= 0).then(|| Self {
                uuid: uuid.to_owned(),
                seqno,
            }),
        }
    }

    /// Reads the log of `--wsrep-recover`. A position in another history than that of `grastate.dat` is unusable.
    #[must_use]
    pub fn recovered(grastate: &str, log: &str) -> Option<Self> {
        let (_, rest) = log.rsplit_once("Recovered position:")?;
        // MariaDB's own GTID may follow after a comma.
        let (uuid, seqno) = rest
            .split_whitespace()
            .next()?
            .split(',')
            .next()?
            .split_once(':')?;
        let found = Self {
            uuid: uuid.to_owned(),
            seqno: seqno.parse().ok()?,
        };
        Some(if field(grastate, "uuid") == Some(uuid) {
            found
        } else {
            Self::zero()
        })
    }
}

impl fmt::Display for Position {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{}:{}", self.uuid, self.seqno)
    }
}

fn field<'t>(grastate: &'t str, name: &str) -> Option<&'t str> {
    let mut pairs = grastate.lines().filter_map(|line| line.split_once(':'));
    pairs
        .find(|(key, _)| key.trim() == name)
        .map(|(_, value)| value.trim())
}

/// The text of `grastate.dat` with which Galera permits a bootstrap.
#[must_use]
pub fn with_safe_to_bootstrap(grastate: &str) -> String {
    let others = grastate
        .lines()
        .filter(|line| !line.starts_with("safe_to_bootstrap"));
    others
        .chain(["safe_to_bootstrap: 1\n"])
        .collect::<Vec<_>>()
        .join("\n")
}
