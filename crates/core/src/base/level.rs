//! Levels: versions of what nodes write into the log, say to each other, and keep as the replicated state.
//!
//! A cluster runs at one level, which the log says: the lowest that a member speaks. It rises by itself, one step at a
//! time, when every member speaks the next; an operator may hold it, or take it back by one before a downgrade.
//! An entry carries the level that its proposer wrote it at; one from above the level that is in force at its place in
//! the log is void on every node alike. So nothing is ever applied by one node and not understood by another.
//! How a new level is made: decision 0016.

use std::fmt;

/// A level. Greater ones understand all that the one before them wrote.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, minicbor::Encode, minicbor::Decode,
)]
#[cbor(transparent)]
pub struct Level(#[n(0)] pub u32);

/// Begins what is written at the rehearsed level. No item of ours begins so: an older version cannot read it.
const REHEARSED_MARK: u8 = 0xff;

impl Level {
    /// The first one; what a node speaks that does not say.
    pub const FIRST: Self = Self(1);
    /// Everything that was added to stored or replicated data after the first release.
    pub const SECOND: Self = Self(2);
    /// The hosts' reports on services, measured outages, events and closed incidents.
    pub const THIRD: Self = Self(3);
    /// The hosts' findings in their database servers, and the logins that were refused for lack of TLS.
    pub const FOURTH: Self = Self(4);
    /// What the shipped version speaks.
    const SHIPPED: Self = Self::FOURTH;
    /// The next version, as tests of upgrades have it: every entry, every message between managers and every record on the disk
    /// has another form, the engine's frames and the links' greeting have more in them, links have another framing, and the state
    /// counts entries of that level. No shipped program speaks it.
    pub const REHEARSED: Self = Self(Self::SHIPPED.0 + 1);
    /// What this version speaks.
    pub const CURRENT: Self = match cfg!(feature = "next-version") {
        true => Self::REHEARSED,
        false => Self::SHIPPED,
    };

    /// The next one.
    #[must_use]
    pub fn next(self) -> Self {
        Self(self.0.saturating_add(1))
    }

    /// Gives an entry, a message or a record on the disk the form that it has at this level.
    #[must_use]
    pub fn write(self, mut encoded: Vec<u8>) -> Vec<u8> {
        if self >= Self::REHEARSED {
            encoded.insert(0, REHEARSED_MARK);
        }
        encoded
    }

    /// Takes off what this level and those below it may have put around such bytes. What a greater one
    /// wrote stays as it is, and no decoder takes it.
    #[must_use]
    pub fn read(self, bytes: &[u8]) -> &[u8] {
        match bytes {
            [REHEARSED_MARK, rest @ ..] if self >= Self::REHEARSED => rest,
            _ => bytes,
        }
    }

    /// What a node says that is too old for its cluster, or for its own disk.
    #[must_use]
    pub fn too_old_for(self, cluster: Self) -> String {
        format!(
            "the cluster uses protocol version {cluster}, but this node supports at most {self}: install the version that the other \
             nodes run (or first run `quorate version --hold {self}` on one of them)"
        )
    }
}

impl Default for Level {
    fn default() -> Self {
        Self::FIRST
    }
}

impl fmt::Display for Level {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}
