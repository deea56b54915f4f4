//! What hosts record about the services that clients use. Since protocol version 3.

use std::collections::BTreeMap;

use minicbor::{Decode, Encode};

use crate::api::database::{DatabaseFindings, DatabaseReport, LoginWithoutTls, Restorable};
use crate::api::network::{NetworkReport, Withdrawal};
use crate::api::notice::Notices;
use crate::api::pair::PairReport;
use crate::api::section::SectionKey;
use crate::base::level::Level;

/// Something for the cluster to remember. No record changes a decision of the cluster.
#[derive(Debug, Clone, PartialEq, Encode, Decode)]
pub enum Record {
    /// Replaces the host's previous report.
    #[n(0)]
    Report(#[n(0)] HostReport),
    /// Something that a host has done by itself, for the history.
    #[n(1)]
    Event {
        /// Its stable code.
        #[n(0)]
        code: String,
        /// One sentence.
        #[n(1)]
        text: String,
    },
    /// An incident that is over.
    #[n(2)]
    Incident(#[n(0)] ClosedIncident),
    /// Replaces or deletes one section of what the host publishes.
    #[n(3)]
    Section {
        /// Which one.
        #[n(0)]
        key: SectionKey,
        /// Its value, in the format of its topic.
        #[n(1)]
        value: Option<String>,
    },
    /// Replaces the record of what `quorate up` has applied, which is JSON.
    #[n(4)]
    Site(#[n(0)] String),
    /// Replaces the host's previous findings. Since protocol version 4.
    #[n(5)]
    Database(#[n(0)] DatabaseFindings),
    /// Replaces the host's list of recent refusals. Since protocol version 4.
    #[n(6)]
    LoginsWithoutTls(#[n(0)] Vec<LoginWithoutTls>),
    /// Adds messages that the owner has been sent. Since protocol version 4.
    #[n(7)]
    Notices(#[n(0)] Notices),
    /// Replaces what the backups can restore. Since protocol version 4.
    #[n(8)]
    Restorable(#[n(0)] Restorable),
}

/// What one host's probes have found. Its times are Unix milliseconds on that host's clock.
#[derive(Debug, Clone, Default, PartialEq, Encode, Decode)]
pub struct HostReport {
    /// When it was sent.
    #[n(0)]
    pub sent_wall_ms: i64,
    /// For how long it counts.
    #[n(1)]
    pub valid_ms: u32,
    /// The host has the virtual address, so its requests to that address do not cross the network.
    #[n(2)]
    pub holds_address: bool,
    /// How well the host could serve the virtual address.
    #[n(3)]
    pub fitness: Fitness,
    /// The services, each after those that it needs.
    #[n(4)]
    pub services: Vec<ServiceReport>,
    /// Problems other than failed probes.
    #[n(5)]
    pub conditions: Vec<Condition>,
    /// Measurements.
    #[n(6)]
    pub figures: Vec<Figure>,
    /// Since protocol version 4.
    #[n(7)]
    pub network: Option<NetworkReport>,
    /// Since protocol version 4.
    #[n(8)]
    pub withdrawal: Option<Withdrawal>,
    /// Since protocol version 4.
    #[n(9)]
    pub database: Option<Box<DatabaseReport>>,
    /// Only the writer of a site with a second site has it. Since protocol version 4.
    #[n(10)]
    pub pair: Option<Box<PairReport>>,
}

/// The first thing that a host lacks to serve the virtual address. Later values are better.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
#[cbor(index_only)]
pub enum Fitness {
    /// Its service link is down.
    #[n(0)]
    NoLink,
    /// It has no proxy that answers, or never takes the address.
    #[default]
    #[n(1)]
    NoProxy,
    /// It has withdrawn: its network is bad, or clients were not served while it had a role.
    #[n(2)]
    Unreachable,
    /// Its proxy does not reach the database's writer.
    #[n(3)]
    NoWriter,
    /// It lacks nothing.
    #[n(4)]
    Fit,
}

/// One service, as one host sees it.
#[derive(Debug, Clone, Default, PartialEq, Encode, Decode)]
pub struct ServiceReport {
    /// Its name in `status`.
    #[n(0)]
    pub name: String,
    /// The primitive that runs it.
    #[n(1)]
    pub resource: String,
    /// How many instances it needs.
    #[n(2)]
    pub redundancy: Redundancy,
    /// The services without which it cannot answer.
    #[n(3)]
    pub needs: Vec<String>,
    /// Clients use it at the virtual address.
    #[n(4)]
    pub is_public: bool,
    /// This host is set up to run an instance.
    #[n(5)]
    pub is_hosted: bool,
    /// After how long an instance that does not answer is restarted, if at all.
    #[n(6)]
    pub restart_after_ms: Option<u64>,
    /// The probe of this host's instance, while that is started.
    #[n(7)]
    pub instance: Option<Finding>,
    /// The probe through the virtual address. A site without one has here what a client gets that can use any entrance.
    #[n(8)]
    pub at_address: Option<Finding>,
    /// The hosts that this host's instance counts as members, if the service keeps such a list.
    #[n(9)]
    pub members: Option<Vec<String>>,
    /// The probes through the entrances, by host. Since protocol version 4.
    #[n(10)]
    pub at_entrances: Option<BTreeMap<String, Finding>>,
}

/// How a service survives the loss of a host.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub enum Redundancy {
    /// Any one instance is enough.
    #[default]
    #[n(0)]
    Copies,
    /// More than half of the instances are needed.
    #[n(1)]
    Majority,
    /// Its one instance starts on another host.
    #[n(2)]
    Failover,
}

/// The result of a repeated probe.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct Finding {
    /// The latest result.
    #[n(0)]
    pub verdict: Verdict,
    /// Since when it has answered, or has not.
    #[n(1)]
    pub since_wall_ms: i64,
    /// The latest error.
    #[n(2)]
    pub error: String,
    /// The beginning and end of the latest time without answers that is over.
    #[n(3)]
    pub gap: Option<(i64, i64)>,
    /// How long the latest answer took, if that was so long that a client with several requests may give up.
    #[n(4)]
    pub slow_ms: Option<u64>,
}

/// The result of one probe.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub enum Verdict {
    /// The request succeeded.
    #[default]
    #[n(0)]
    Answers,
    /// The instance has not answered since its recent start.
    #[n(1)]
    Starting,
    /// There was an error, or no answer in time.
    #[n(2)]
    Fails,
    /// The instance works, but the service as a whole holds requests back.
    #[n(3)]
    Blocked,
    /// The probe's own account was rejected, so nothing is known about clients.
    #[n(4)]
    Rejected,
}

/// A problem on a host.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct Condition {
    /// What kind.
    #[n(0)]
    pub kind: ConditionKind,
    /// What it is about: a service, an interface, a path or a kind of alarm.
    #[n(1)]
    pub subject: String,
    /// The error or the measurement.
    #[n(2)]
    pub detail: String,
}

/// The kinds of [`Condition`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub enum ConditionKind {
    /// The interface for the virtual address is down.
    #[n(0)]
    LinkDown,
    /// The host's broker has a resource alarm.
    #[n(1)]
    BrokerAlarm,
    /// The host's broker is kept stopped after an alarm.
    #[n(2)]
    BrokerTakenOut,
    /// The host's proxy holds a server down that answers on its own host.
    #[n(3)]
    BackEndDown,
    /// The firewall's rules are missing, and could not be restored.
    #[n(4)]
    FirewallOpen,
    /// A file system is nearly full.
    #[n(5)]
    DiskFull,
    /// A periodic task fails, or does not finish.
    #[n(6)]
    TaskFailed,
    /// The connection tracker hears nothing from the holder of the virtual address.
    #[n(7)]
    TrackerDeaf,
    /// Clients keep waiting in the host's proxy, because all servers are at their limit.
    #[n(8)]
    Overloaded,
    /// A file that `quorate up` has written is changed or missing.
    #[n(9)]
    FileChanged,
    /// Quorum queues have no leader, although a majority of the brokers answers.
    #[n(10)]
    QueuesStalled,
    /// The daemon's settings are missing or invalid.
    #[n(11)]
    SettingsInvalid,
    /// The broker of the host in the subject runs, but some of its queues' replicas do not.
    #[n(12)]
    ReplicasStopped,
    /// The resource in the subject has lost its data directory.
    #[n(13)]
    DataMissing,
    /// An instance answers, but has not rejoined the others after a partition. The subject is its host, and the detail its service.
    #[n(14)]
    SplitOff,
    /// The unit in the subject, which systemd runs without the cluster, is stopped. Since protocol version 4.
    #[n(15)]
    UnitStopped,
    /// The file in the subject has transactions that the primary site lacks. Since protocol version 4.
    #[n(16)]
    TransactionsSaved,
}

/// A measurement.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct Figure {
    /// What is measured.
    #[n(0)]
    pub kind: FigureKind,
    /// The service or path.
    #[n(1)]
    pub subject: String,
    /// In the kind's unit.
    #[n(2)]
    pub value: u64,
    /// Of a file system that limits them. Since protocol version 4.
    #[n(3)]
    pub free_inodes: Option<u64>,
}

/// The kinds of [`Figure`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub enum FigureKind {
    /// The duration of the latest probe through the virtual address.
    #[n(0)]
    ProbeMs,
    /// The free space of a file system.
    #[n(1)]
    FreeBytes,
}

/// A time during which no host's probe was answered at the virtual address.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct Outage {
    /// The service.
    #[n(0)]
    pub service: String,
    /// Its beginning.
    #[n(1)]
    pub began_wall_ms: i64,
    /// Its end, once it is over.
    #[n(2)]
    pub ended_wall_ms: Option<i64>,
    /// What a probe got.
    #[n(3)]
    pub error: String,
}

/// An entry of `quorate history`, as it stays.
#[derive(Debug, Clone, Default, PartialEq, Encode, Decode)]
pub struct ClosedIncident {
    /// When it began. With the code, this identifies it.
    #[n(0)]
    pub began_wall_ms: i64,
    /// When it was closed. Nothing later belongs to it.
    #[n(1)]
    pub closed_wall_ms: i64,
    /// The stable code of its cause.
    #[n(2)]
    pub code: String,
    /// Its cause.
    #[n(3)]
    pub text: String,
    /// It began with a failure.
    #[n(4)]
    pub is_failure: bool,
    /// Further lines.
    #[n(5)]
    pub details: Vec<String>,
    /// What became of each resource.
    #[n(6)]
    pub effects: Vec<IncidentEffect>,
    /// The phases of a failover, with milliseconds since the beginning.
    #[n(7)]
    pub milestones: Vec<(String, u64)>,
    /// The stable code of its outcome.
    #[n(8)]
    pub outcome: String,
    /// The outcome as a sentence.
    #[n(9)]
    pub ending: String,
    /// Its duration.
    #[n(10)]
    pub took_ms: u64,
    /// The numbers of its transitions.
    #[n(11)]
    pub transitions: Vec<u64>,
    /// What the probes measured.
    #[n(12)]
    pub outages: Vec<Outage>,
}

/// What an incident did to one resource.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct IncidentEffect {
    /// The resource.
    #[n(0)]
    pub resource: String,
    /// Such as `moved from n1 to n2`.
    #[n(1)]
    pub what: String,
    /// For how long it was down.
    #[n(2)]
    pub down_ms: Option<u64>,
    /// That time is an upper limit.
    #[n(3)]
    pub is_upper_limit: bool,
    /// It was not started again.
    #[n(4)]
    pub is_left_down: bool,
    /// It is part of a clone.
    #[n(5)]
    pub is_cloned: bool,
}

impl Record {
    /// Whether the time of its arrival is stored.
    #[must_use]
    pub fn needs_leaders_clock(&self) -> bool {
        matches!(
            self,
            Self::Report(_) | Self::Event { .. } | Self::Incident(_)
        )
    }

    /// The first protocol version that has it.
    #[must_use]
    pub fn level(&self) -> Level {
        match self {
            Self::Report(report) if report.needs_fourth_level() => Level::FOURTH,
            Self::Report(_)
            | Self::Event { .. }
            | Self::Incident(_)
            | Self::Section { .. }
            | Self::Site(_) => Level::THIRD,
            Self::Database(_)
            | Self::LoginsWithoutTls(_)
            | Self::Notices(_)
            | Self::Restorable(_) => Level::FOURTH,
        }
    }
}

impl Finding {
    /// Whether the latest request succeeded.
    #[must_use]
    pub fn answers(&self) -> bool {
        self.verdict == Verdict::Answers
    }

    /// Whether a client's request would have failed too.
    #[must_use]
    pub fn is_failure(&self) -> bool {
        !matches!(self.verdict, Verdict::Answers | Verdict::Rejected)
    }
}

impl HostReport {
    fn needs_fourth_level(&self) -> bool {
        let has_inodes = self
            .figures
            .iter()
            .any(|figure| figure.free_inodes.is_some());
        let has_entrances = self
            .services
            .iter()
            .any(|service| service.at_entrances.is_some());
        has_inodes
            || has_entrances
            || self.network.is_some()
            || self.withdrawal.is_some()
            || self.database.is_some()
            || self.pair.is_some()
    }

    /// Drops what only protocol version 4 can store.
    pub fn limit_to_third_level(&mut self) {
        (self.network, self.withdrawal, self.database, self.pair) = (None, None, None, None);
        self.conditions.retain(|condition| {
            !matches!(
                condition.kind,
                ConditionKind::UnitStopped | ConditionKind::TransactionsSaved
            )
        });
        for service in &mut self.services {
            service.at_entrances = None;
        }
        for figure in &mut self.figures {
            figure.free_inodes = None;
        }
    }

    /// Whether other hosts can use this host's instances.
    #[must_use]
    pub fn is_reachable(&self) -> bool {
        self.fitness != Fitness::NoLink && self.withdrawal != Some(Withdrawal::BadNetwork)
    }

    /// The service of this name.
    #[must_use]
    pub fn service(&self, name: &str) -> Option<&ServiceReport> {
        self.services.iter().find(|it| it.name == name)
    }

    /// Whether something that the service needs fails on this host. A failure of its instance is then not its own.
    #[must_use]
    pub fn excuses(&self, service: &ServiceReport) -> bool {
        let fails = |needed: &ServiceReport| match needed.is_public {
            true => needed.at_address.as_ref().is_some_and(Finding::is_failure),
            false => needed.instance.as_ref().is_none_or(Finding::is_failure),
        };
        !self.is_reachable()
            || service
                .needs
                .iter()
                .filter_map(|it| self.service(it))
                .any(fails)
    }
}
