//! The sections that agents and jobs add to their host's report. Each has one writer, and fails apart from the probes.

use minicbor::{Decode, Encode};

/// What a section is about. `quorate_status::sections` gives each topic its type.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
#[cbor(index_only)]
pub enum Topic {
    /// A Galera member's state and position.
    #[n(0)]
    GaleraMember,
    /// That a server is or was the writer.
    #[n(1)]
    GaleraWriter,
    /// A member's symptoms.
    #[n(2)]
    GaleraHealth,
    /// A running server's last transaction.
    #[n(3)]
    GaleraSeqno,
    /// How far it is behind.
    #[n(4)]
    GaleraLoad,
    /// A switchover's request to list the running statements.
    #[n(5)]
    GaleraInspection,
    /// The result of HAProxy's check, while that fails for the writer.
    #[n(6)]
    GaleraRoute,
    /// A running program that an update has replaced.
    #[n(7)]
    Outdated,
    /// The archiver's progress.
    #[n(8)]
    BackupArchive,
    /// The results of the scheduled jobs.
    #[n(9)]
    BackupJobs,
    /// When certificates and keys expire.
    #[n(10)]
    Credentials,
    /// Nothing. An agent writes it to learn the end of the log.
    #[n(11)]
    Barrier,
    /// A server's definitions and accounts. This topic and the later ones are published only in protocol version 3.
    #[n(12)]
    GaleraContents,
    /// A request to replace a server's data when it next joins.
    #[n(13)]
    GaleraRecopy,
    /// What the backups could restore, and what they have lost.
    #[n(14)]
    BackupMemory,
    /// The time up to which an operator has acknowledged those losses.
    #[n(15)]
    BackupAcknowledged,
    /// The token by which the cluster owns its destination.
    #[n(16)]
    BackupOwner,
    /// An import of databases that has not ended.
    #[n(17)]
    Import,
}

/// Names a section of a host.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
pub struct SectionKey {
    /// What it is about.
    #[n(0)]
    pub topic: Topic,
    /// The resource, for topics that have one.
    #[n(1)]
    pub resource: String,
}

impl SectionKey {
    /// Whether it outlasts its host's boot. The others expire when the host leaves or is fenced.
    #[must_use]
    pub fn is_durable(&self) -> bool {
        matches!(
            self.topic,
            Topic::GaleraMember
                | Topic::GaleraWriter
                | Topic::BackupJobs
                | Topic::Credentials
                | Topic::GaleraRecopy
                | Topic::BackupMemory
                | Topic::BackupAcknowledged
                | Topic::BackupOwner
        )
    }

    /// The node attribute that holds it in protocol version 2.
    #[must_use]
    pub fn attribute(&self) -> String {
        let id = &self.resource;
        match self.topic {
            Topic::GaleraMember => format!("#{id}-member"),
            Topic::GaleraWriter => format!("#{id}-writer"),
            Topic::GaleraHealth => format!("#{id}-health"),
            Topic::GaleraSeqno => format!("{id}-seqno"),
            Topic::GaleraLoad => format!("#{id}-load"),
            Topic::GaleraInspection => format!("#{id}-inspect"),
            Topic::GaleraRoute => format!("#{id}-route"),
            Topic::Outdated => format!("#{id}-outdated"),
            Topic::BackupArchive => "#backup-archive".to_owned(),
            Topic::BackupJobs => "#backup-jobs".to_owned(),
            Topic::Credentials => "#credentials".to_owned(),
            Topic::Barrier => "agent-barrier".to_owned(),
            Topic::GaleraContents => format!("#{id}-contents"),
            Topic::GaleraRecopy => format!("#{id}-recopy"),
            Topic::BackupMemory => "#backup-memory".to_owned(),
            Topic::BackupAcknowledged => "#backup-acknowledged".to_owned(),
            Topic::Import => "#import".to_owned(),
            Topic::BackupOwner => "#backup-owner".to_owned(),
        }
    }
}
