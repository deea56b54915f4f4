//! The files of a destination: their names, and the descriptions that they hold. This is a stored format: see
//! `docs/reference/backup-format.md`. Add fields only with a default, and rename nothing.

use std::collections::BTreeMap;
use std::fmt;

use quorate_status::backup::Test;
use serde::{Deserialize, Serialize};

use crate::binlog::Gtid;
use crate::store::Listing;

/// The only file that is not encrypted, and its content.
pub const FORMAT: (&str, &str) = ("FORMAT", "quorate-backup 1\n");

const STAMP: &str = "%Y%m%dT%H%M%S%.3fZ";

/// The transactions of one binary log: those with a number above `after`, up to `last`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Log {
    /// The last transaction of the log before it.
    pub after: u64,
    /// Its own last transaction.
    pub last: u64,
}

/// The name of a file. A `u32` is the number of a timeline, and an `i64` a time in milliseconds.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Name {
    /// A [`Head`].
    Head(u32),
    /// An [`End`].
    End(u32),
    /// A [`Base`]. It is written after the data, and makes that a backup.
    Base(u32, i64),
    /// The output of `mariadb-backup`.
    Data(u32, i64),
    /// A binary log.
    Log(u32, Log),
    /// The accounts and settings after the transaction with this number.
    State(u32, u64),
    /// What a lost site needs beside the database.
    Site(i64),
    /// The [`Jobs`].
    Jobs,
    /// The [`Owner`].
    Owner,
    /// A file that is being written.
    Partial(i64, String),
}

/// A time as file names have it. It is also the ID of a base backup.
pub fn stamp(wall_ms: i64) -> String {
    quorate_status::when::formatted(wall_ms, &jiff::tz::TimeZone::UTC, STAMP)
}

impl fmt::Display for Name {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Head(timeline) => write!(out, "{timeline:04}-head.json.age"),
            Self::End(timeline) => write!(out, "{timeline:04}-end.json.age"),
            Self::Base(timeline, at) => write!(out, "{timeline:04}-base-{}.json.age", stamp(*at)),
            Self::Data(timeline, at) => write!(out, "{timeline:04}-base-{}.xb.zst.age", stamp(*at)),
            Self::Log(timeline, Log { after, last }) => {
                write!(out, "{timeline:04}-log-{after:016}-{last:016}.binlog.age")
            }
            Self::State(timeline, number) => {
                write!(out, "{timeline:04}-state-{number:016}.json.age")
            }
            Self::Site(at) => write!(out, "site-{}.tar.age", stamp(*at)),
            Self::Owner => write!(out, "owner.json.age"),
            Self::Jobs => write!(out, "jobs.json.age"),
            Self::Partial(at, unique) => write!(out, "partial-{}-{unique}", stamp(*at)),
        }
    }
}

impl Name {
    /// `None` for a file that is not a backup's. Such a file is never removed.
    pub fn parse(text: &str) -> Option<Self> {
        let time = |text: &str| {
            let time = jiff::civil::DateTime::strptime(STAMP, text.get(..20)?).ok()?;
            let time = jiff::tz::Offset::UTC.to_timestamp(time).ok()?;
            Some(time.as_millisecond())
        };
        let name = match Vec::from_iter(text.split('-'))[..] {
            ["jobs.json.age"] => Self::Jobs,
            ["owner.json.age"] => Self::Owner,
            ["site", rest] => Self::Site(time(rest)?),
            ["partial", at, unique] => Self::Partial(time(at)?, unique.to_owned()),
            [timeline, "head.json.age"] => Self::Head(timeline.parse().ok()?),
            [timeline, "end.json.age"] => Self::End(timeline.parse().ok()?),
            [timeline, "base", rest] if rest.ends_with(".json.age") => {
                Self::Base(timeline.parse().ok()?, time(rest)?)
            }
            [timeline, "base", rest] => Self::Data(timeline.parse().ok()?, time(rest)?),
            [timeline, "state", rest] => Self::State(
                timeline.parse().ok()?,
                rest.split('.').next()?.parse().ok()?,
            ),
            [timeline, "log", after, rest] => {
                let (after, last) = (after.parse().ok()?, rest.split('.').next()?.parse().ok()?);
                Self::Log(
                    timeline.parse().ok()?,
                    (after < last).then_some(Log { after, last })?,
                )
            }
            _ => return None,
        };
        (name.to_string() == text).then_some(name)
    }

    /// The timeline that the file belongs to.
    pub fn timeline(&self) -> Option<u32> {
        match self {
            Self::Head(it) | Self::End(it) => Some(*it),
            Self::Base(it, _) | Self::Data(it, _) | Self::Log(it, _) | Self::State(it, _) => {
                Some(*it)
            }
            Self::Site(_) | Self::Jobs | Self::Owner | Self::Partial(..) => None,
        }
    }
}

/// How far a timeline's logs go. It is replaced after each log, so that the loss of the newest ones shows.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Head {
    /// Galera's state UUID; empty for a single server.
    pub origin: String,
    /// The domain of the GTIDs.
    pub domain: u32,
    /// The server ID of the GTIDs.
    pub server: u32,
    /// The number of the first transaction.
    pub first: u64,
    /// The number of the last transaction.
    pub last: u64,
    /// The fingerprint of the last transaction.
    pub fingerprint: u32,
    /// When the timeline began.
    pub began_ms: i64,
    /// Every transaction that was committed before this time is in the logs.
    pub complete_ms: i64,
    /// Why the timeline before it ended.
    pub reason: Option<String>,
    /// The servers that were asked for the transaction after `last`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub asked: Vec<String>,
}

impl Head {
    /// The GTID with this sequence number.
    pub fn gtid(&self, number: u64) -> Gtid {
        Gtid {
            domain: self.domain,
            server: self.server,
            number,
        }
    }
}

/// That a timeline gets no further logs.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct End {
    /// When this was found or decided.
    pub at_ms: i64,
    /// Why.
    pub reason: String,
    /// Transactions were committed that no log has.
    #[serde(default)]
    pub is_loss: bool,
}

/// Which cluster may change the destination.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Owner {
    /// The token that the cluster has too.
    pub token: String,
    /// That cluster is lost. The first other one takes its place.
    pub is_lost: bool,
}

/// What restore tests have shown about the points from one base backup to the next.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Tested {
    /// When the last test ended.
    pub at_ms: i64,
    /// The last transaction that was applied.
    pub replayed: u64,
    /// The last transaction at which the result equalled the live data.
    pub proven: u64,
    /// Why the points after `replayed` cannot be restored.
    pub failure: Option<String>,
}

/// The description of a base backup.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Base {
    /// Its timeline.
    pub timeline: u32,
    /// When it began.
    pub began_ms: i64,
    /// When it finished. All its transactions were committed before.
    pub finished_ms: i64,
    /// The number of its last transaction.
    pub last: u64,
    /// The domain of that GTID.
    pub domain: u32,
    /// The server ID of that GTID.
    pub server: u32,
    /// The host that made it.
    pub host: String,
    /// The server's version.
    pub version: String,
    /// Server options that the data depends on.
    pub options: BTreeMap<String, String>,
    /// The approximate size of the restored files.
    pub data_bytes: u64,
    /// Identifies the file with the data.
    pub file: Seal,
}

impl Base {
    /// The GTID with this sequence number.
    pub fn gtid(&self, number: u64) -> Gtid {
        Gtid {
            domain: self.domain,
            server: self.server,
            number,
        }
    }

    /// The name of the file with the data.
    pub fn data(&self) -> Name {
        Name::Data(self.timeline, self.began_ms)
    }
}

/// Identifies an encrypted file. Its beginning has age's header, whose key authenticates all the rest.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Seal {
    /// Its size.
    pub bytes: u64,
    /// The SHA-256 of its first 4096 bytes.
    pub beginning_sha256: String,
}

/// What the scheduled jobs have done.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Jobs {
    /// The last restore test that succeeded.
    pub proven: Option<Test>,
    /// The last restore test, if it failed.
    pub failure: Option<Failure>,
    /// By the time at which each base backup began.
    pub tested: BTreeMap<i64, Tested>,
    /// When the housekeeping last succeeded.
    pub housekeeping_ms: Option<i64>,
}

/// A restore test that failed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Failure {
    /// When.
    pub at_ms: i64,
    /// Why.
    pub reason: String,
    /// The first base backup that has failed since the last success through a fault of the backups, by when it began.
    pub base_ms: Option<i64>,
}

/// An unbroken run of transactions.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Timeline {
    /// `None` if its file is missing or damaged.
    pub head: Option<Head>,
    /// Why it has ended.
    pub end: Option<End>,
    /// The base backups whose data is present, oldest first.
    pub bases: Vec<Base>,
    /// Its logs, sorted. A merged log can cover others.
    pub logs: Vec<Log>,
}

/// What a destination holds.
#[derive(Debug, Clone, Default)]
pub struct Catalog {
    /// All files.
    pub files: Listing,
    /// The timelines by number.
    pub timelines: BTreeMap<u32, Timeline>,
    /// What the scheduled jobs have done.
    pub jobs: Jobs,
    /// What is wrong with the files that were left out.
    pub damage: Vec<String>,
}

/// The backups' files in a listing.
pub fn names(files: &Listing) -> impl Iterator<Item = Name> {
    files.keys().filter_map(|name| Name::parse(name))
}

/// The logs of a timeline in a listing, sorted.
pub fn logs(files: &Listing, timeline: u32) -> Vec<Log> {
    let own = files.range(format!("{timeline:04}-log-")..format!("{timeline:04}-log."));
    let mut logs = Vec::from_iter(own.filter_map(|(name, _)| match Name::parse(name) {
        Some(Name::Log(_, log)) => Some(log),
        _ => None,
    }));
    logs.sort_unstable();
    logs
}

impl Catalog {
    /// The newest timeline.
    pub fn current(&self) -> Option<(u32, &Timeline)> {
        self.timelines.last_key_value().map(|(key, it)| (*key, it))
    }

    /// All base backups, oldest first.
    pub fn bases(&self) -> impl DoubleEndedIterator<Item = &Base> {
        self.timelines.values().flat_map(|it| &it.bases)
    }

    /// When the site's files were saved, oldest first.
    pub fn site_files(&self) -> Vec<i64> {
        Vec::from_iter(names(&self.files).filter_map(|name| match name {
            Name::Site(at) => Some(at),
            _ => None,
        }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_names_of_version_1_are_read_and_others_are_not() {
        let at = 1_798_618_500_007;
        for (name, text) in [
            (Name::Head(1), "0001-head.json.age"),
            (Name::End(12345), "12345-end.json.age"),
            (Name::Base(2, at), "0002-base-20261230T081500.007Z.json.age"),
            (
                Name::Data(2, at),
                "0002-base-20261230T081500.007Z.xb.zst.age",
            ),
            (
                Name::Log(2, Log { after: 5, last: 9 }),
                "0002-log-0000000000000005-0000000000000009.binlog.age",
            ),
            (Name::Site(at - 7), "site-20261230T081500.000Z.tar.age"),
            (Name::Jobs, "jobs.json.age"),
            (
                Name::Partial(at, "ab".into()),
                "partial-20261230T081500.007Z-ab",
            ),
        ] {
            assert_eq!(name.to_string(), text);
            assert_eq!(Name::parse(text), Some(name));
        }
        for text in [
            "FORMAT",
            "1-head.json.age",
            "0002-base-20261230T081500.007Z.xb",
            "site-é",
        ] {
            assert_eq!(Name::parse(text), None);
        }
    }
}
