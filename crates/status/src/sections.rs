//! The type of each section that agents and jobs publish.
//!
//! Values are text or JSON, as programs of protocol version 2 read them. Add fields only with a default, and rename nothing.

use quorate_core::api::admin::{Access, Lifetime, Request};
use quorate_core::api::section::{SectionKey, Topic};
use quorate_core::api::service::Record;
use quorate_core::base::level::Level;
use quorate_core::state::NodeStatus;
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::backup::{ArchiveReport, JobsReport};
use crate::galera::roster::{Load, WriterMark};

/// See [`Topic::GaleraMember`].
pub const MEMBER: Section<quorate_galera::Record> = Section::json(Topic::GaleraMember);
/// See [`Topic::GaleraWriter`].
pub const WRITER: Section<WriterMark> = Section::json(Topic::GaleraWriter);
/// See [`Topic::GaleraHealth`].
pub const HEALTH: Section<quorate_galera::Health> = Section::json(Topic::GaleraHealth);
/// See [`Topic::GaleraSeqno`].
pub const SEQNO: Section<i64> = Section::json(Topic::GaleraSeqno);
/// See [`Topic::GaleraLoad`].
pub const LOAD: Section<Load> = Section::json(Topic::GaleraLoad);
/// See [`Topic::GaleraInspection`].
pub const INSPECTION: Section<String> = Section::text(Topic::GaleraInspection);
/// See [`Topic::GaleraRoute`].
pub const ROUTE: Section<String> = Section::text(Topic::GaleraRoute);
/// See [`Topic::Outdated`].
pub const OUTDATED: Section<String> = Section::text(Topic::Outdated);
/// See [`Topic::BackupArchive`].
pub const ARCHIVE: Section<ArchiveReport> = Section::json(Topic::BackupArchive);
/// See [`Topic::BackupJobs`].
pub const JOBS: Section<JobsReport> = Section::json(Topic::BackupJobs);
/// See [`Topic::Credentials`].
pub const CREDENTIALS: Section<crate::credentials::Report> = Section::json(Topic::Credentials);
/// See [`Topic::GaleraContents`].
pub const CONTENTS: Section<quorate_galera::contents::Contents> =
    Section::json(Topic::GaleraContents);
/// See [`Topic::GaleraRecopy`]. The value is the server's term.
pub const RECOPY: Section<u64> = Section::json(Topic::GaleraRecopy);
/// See [`Topic::BackupMemory`].
pub const MEMORY: Section<crate::backup::memory::Memory> = Section::json(Topic::BackupMemory);
/// See [`Topic::BackupAcknowledged`].
pub const ACKNOWLEDGED: Section<i64> = Section::json(Topic::BackupAcknowledged);
/// See [`Topic::BackupOwner`].
pub const OWNER: Section<String> = Section::text(Topic::BackupOwner);
/// See [`Topic::Import`].
pub const IMPORT: Section<crate::import::Import> = Section::json(Topic::Import);
/// See [`Topic::Barrier`].
pub const BARRIER: Section<String> = Section::text(Topic::Barrier);

/// A section with values of one type.
#[derive(Debug)]
pub struct Section<T> {
    key: SectionKey,
    encode: fn(&T) -> String,
    decode: fn(&str) -> Option<T>,
}

/// A new value for a section, or its deletion.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Update {
    /// The section.
    pub key: SectionKey,
    value: Option<String>,
}

impl Section<String> {
    const fn text(topic: Topic) -> Self {
        Self {
            key: SectionKey {
                topic,
                resource: String::new(),
            },
            encode: String::clone,
            decode: |it| Some(it.to_owned()),
        }
    }
}

impl<T: Serialize + DeserializeOwned> Section<T> {
    const fn json(topic: Topic) -> Self {
        Self {
            key: SectionKey {
                topic,
                resource: String::new(),
            },
            encode: |it| serde_json::to_string(it).expect("sections are plain data"),
            decode: |it| serde_json::from_str(it).ok(),
        }
    }

    /// The section of one resource.
    #[must_use]
    pub fn of(mut self, resource: &str) -> Self {
        quorate_core::base::ids::base(resource).clone_into(&mut self.key.resource);
        self
    }

    /// Its value on a node.
    pub fn on<'s>(&self, node: impl Into<Option<&'s NodeStatus>>) -> Option<T> {
        (self.decode)(node.into()?.section(&self.key)?)
    }

    /// The update to a value. `None` deletes it.
    pub fn set(self, value: Option<&T>) -> Update {
        Update {
            key: self.key,
            value: value.map(self.encode),
        }
    }
}

impl Update {
    /// Whether the node already has this value.
    pub fn is_on(&self, node: Option<&NodeStatus>) -> bool {
        node.and_then(|it| it.section(&self.key)) == self.value.as_ref()
    }

    /// The request for a cluster that uses this protocol version.
    pub fn request(&self, node: &str, level: Level) -> Request {
        let Self { key, value } = self.clone();
        if level >= Level::THIRD {
            return Request::record(node.into(), Record::Section { key, value });
        }
        Request::Attribute {
            node: node.into(),
            name: key.attribute(),
            access: value.map_or(Access::Delete, Access::Set),
            lifetime: if key.is_durable() {
                Lifetime::Forever
            } else {
                Lifetime::Private
            },
            who: format!("agent@{node}"),
        }
    }
}
