//! What a member reports about its server beside its record. It is JSON that lasts until a reboot; readers ignore what they do not know.

use serde::{Deserialize, Serialize};

use crate::position::Position;

/// A member's report. It is empty while all is well.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Health {
    /// What is wrong.
    pub symptoms: Vec<Symptom>,
    /// Its answer to the last inspection.
    pub inspection: Option<Inspection>,
    /// The members in its view that were started by hand.
    pub unsupervised: Vec<String>,
    /// The position that InnoDB holds, of files that Galera does not accept as consistent.
    pub recovered: Option<Position>,
}

/// What a server was running just after a switchover had asked. Symptoms are reported only when they last, which would be too late.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Inspection {
    /// The request's identifier.
    pub id: String,
    /// What a switchover must wait for, such as `a schema change is running`, and the session.
    pub obstacle: Option<(String, String)>,
}

/// Something that is wrong with a server.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Symptom {
    /// What it is.
    pub kind: Kind,
    /// The setting, session, directory or error concerned. It may be empty.
    pub detail: String,
}

/// The kinds of symptom.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Kind {
    /// Its host is to blame for a bad service network.
    BadNetwork,
    /// Clients were not served, so its host lets another one try.
    Withdrawn,
    /// The data disk has no inodes left.
    NoInodes,
    /// The data disk has no space left.
    DiskFull,
    /// A write to the data disk has failed.
    DiskFailing,
    /// A write to the data disk does not finish.
    DiskHung,
    /// Its data or its socket was deleted while it runs.
    FilesLost,
    /// A file of its data is corrupt.
    Damaged,
    /// A setting makes the server refuse clients or writes.
    Refusing,
    /// It does not answer queries.
    Silent,
    /// A session holds the global read lock or a backup lock.
    GlobalLock,
    /// It has paused all other servers through flow control.
    FlowControl,
    /// Writes wait, and nothing is committed.
    Stalled,
    /// It has received transactions ten seconds ago that it has not applied yet.
    Behind,
    /// It is the writer, and the HAProxy on its own host reports it as down.
    Unreachable,
    /// Another server has paused it through flow control.
    Throttled,
    /// A schema change holds all writes.
    SchemaChange,
    /// It is writable, and is not the writer.
    Writable,
    /// `max_connections` is used up.
    ConnectionsFull,
    /// The data disk is nearly full.
    DiskLow,
    /// Its last run has failed, and it has not served since.
    Restarting,
    /// It refuses to change provider options, so it can neither evict a member nor become primary.
    CannotEvict,
    /// A later version reports it.
    #[serde(other)]
    Unknown,
}

impl Kind {
    /// It is certain that the server cannot take writes, so there is nothing to wait for.
    #[must_use]
    pub fn is_certain(self) -> bool {
        matches!(
            self,
            Self::BadNetwork
                | Self::Withdrawn
                | Self::NoInodes
                | Self::DiskFull
                | Self::DiskFailing
                | Self::FilesLost
                | Self::Damaged
                | Self::Refusing
        )
    }

    /// The server cannot take writes, for a reason that another server need not share.
    #[must_use]
    pub fn impairs(self) -> bool {
        self.is_certain()
            || matches!(
                self,
                Self::DiskHung
                    | Self::Silent
                    | Self::GlobalLock
                    | Self::FlowControl
                    | Self::Stalled
                    | Self::Behind
                    | Self::Unreachable
            )
    }
}

impl Symptom {
    /// A symptom of this kind.
    #[must_use]
    pub fn new(kind: Kind, detail: impl Into<String>) -> Self {
        Self {
            kind,
            detail: detail.into(),
        }
    }
}

impl Health {
    /// Its answer to this request for an inspection.
    #[must_use]
    pub fn answer_to(&self, id: &str) -> Option<&Inspection> {
        self.inspection.as_ref().filter(|it| it.id == id)
    }

    /// The symptom of this kind.
    #[must_use]
    pub fn find(&self, kind: Kind) -> Option<&Symptom> {
        self.symptoms.iter().find(|it| it.kind == kind)
    }

    /// Whether the server's data can be read, although it may take no writes.
    #[must_use]
    pub fn is_readable(&self) -> bool {
        [
            Kind::BadNetwork,
            Kind::NoInodes,
            Kind::DiskFull,
            Kind::DiskFailing,
            Kind::DiskHung,
            Kind::FilesLost,
        ]
        .into_iter()
        .all(|it| self.find(it).is_none())
    }

    /// Whether its data can be read, and is not known to be corrupt.
    #[must_use]
    pub fn is_sound(&self) -> bool {
        self.is_readable() && self.find(Kind::Damaged).is_none()
    }

    /// The first reason why the server cannot take writes.
    #[must_use]
    pub fn impairment(&self) -> Option<&Symptom> {
        self.symptoms.iter().find(|it| it.kind.impairs())
    }
}
