//! How far a server's files have advanced.

use std::fmt;

use serde::{Deserialize, Serialize};

const ZERO_UUID: &str = "00000000-0000-0000-0000-000000000000";

/// A point in the history of a Galera cluster.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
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

    /// Reads the log of `--wsrep-recover`.
    #[must_use]
    pub fn recovered(log: &str) -> Option<Self> {
        let (_, rest) = log.rsplit_once("Recovered position:")?;
        // MariaDB's own GTID may follow after a comma.
        let (uuid, seqno) = rest
            .split_whitespace()
            .next()?
            .split(',')
            .next()?
            .split_once(':')?;
        Some(Self {
            uuid: uuid.to_owned(),
            seqno: seqno.parse().ok()?,
        })
    }

    /// The text of `grastate.dat` after a crash in this history.
    #[must_use]
    pub fn grastate_after_crash(&self) -> String {
        format!(
            "# GALERA saved state\nversion: 2.1\nuuid:    {}\nseqno:   -1\nsafe_to_bootstrap: 0\n",
            self.uuid
        )
    }
}

/// What `grastate.dat` says.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Grastate {
    /// The server has shut down cleanly.
    Saved(Position),
    /// It has crashed in the history with this UUID. Only `--wsrep-recover` finds its position.
    Crashed(String),
    /// The file is empty or unreadable, which says nothing about the data. InnoDB has the position.
    Damaged,
    /// Galera has marked the files as inconsistent, or the file was removed to request a state transfer.
    Unusable,
}

impl Grastate {
    /// Reads the file's text, if there is a file.
    #[must_use]
    pub fn parse(text: Option<&str>) -> Self {
        let Some(text) = text else {
            return Self::Unusable;
        };
        let uuid = field(text, "uuid").filter(|it| it.len() == ZERO_UUID.len());
        match (uuid, field(text, "seqno").and_then(|it| it.parse().ok())) {
            (Some(ZERO_UUID), _) => Self::Unusable,
            (Some(uuid), Some(seqno @ 0..)) if field(text, "safe_to_bootstrap").is_some() => {
                Self::Saved(Position {
                    uuid: uuid.to_owned(),
                    seqno,
                })
            }
            (Some(uuid), Some(..0)) => Self::Crashed(uuid.to_owned()),
            // A file that ends early can end within the number.
            _ => Self::Damaged,
        }
    }

    /// The position of the files, given what InnoDB has recovered. A position in another history than the file's is unusable.
    #[must_use]
    pub fn position(&self, recovered: Position) -> Position {
        match self {
            Self::Saved(position) => position.clone(),
            Self::Crashed(uuid) if *uuid == recovered.uuid => recovered,
            Self::Damaged => recovered,
            Self::Crashed(_) | Self::Unusable => Position::zero(),
        }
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
