//! The replicated state: what the log says, the same on every node at the same index.
//!
//! It changes in `apply` only. Everything a new leader must know is here; nothing else may be remembered
//! elsewhere and relied upon.

pub mod apply;
pub mod cut_off;
pub mod dampening;
pub mod devices;
pub mod document;
pub mod entry;
pub mod facts;
pub mod failures;
mod history;
pub mod instances;
mod invariants;
pub mod leases;
pub mod limits;
pub mod marks;
pub mod power;
pub mod probes;
pub(crate) mod promises;
pub mod running;
pub mod sections;
pub mod services;
pub mod view;
pub mod weight;

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use minicbor::{Decode, Encode};
use quorate_model::cib::Configuration;

use crate::api::event::Digests;
use crate::api::evidence::Evidence;
pub use crate::api::members::MemberRole;
use crate::api::promise::Promised;
use crate::api::reason::Halt;
use crate::api::start::Founder;
use crate::base::ids::{Boot, Incarnation, Lineage, LogIndex, NodeName, RaftId, Session, Term};
use crate::base::level::Level;
use crate::base::seeded::{self, Bug};
use crate::base::shared::Shared;
pub use history::{ChangeRecord, FenceRecord, Incident, TransitionRecord};

/// Entries of the fencing history that are kept.
pub const FENCING_HISTORY_MAX: usize = 200;
/// Transitions that are kept in the ledger.
pub const LEDGER_MAX: usize = 200;
/// Incidents whose timeline is kept.
pub const INCIDENTS_MAX: usize = 100;
/// Operator's changes that are kept.
pub const CHANGES_MAX: usize = 200;
/// Names of results already in the history, for each node.
pub const RECENT_MAX: usize = 128;
/// Primitives of which it is known since when they are managed again. Of more the last entry counts for all.
pub const MANAGED_SINCE_MAX: usize = 100;
/// Earlier detection times that are kept. Of more the greater one counts for both of the oldest.
pub const DETECTIONS_MAX: usize = 8;
/// Tokens at a time.
pub const TOKENS_MAX: usize = 64;

/// The replicated state.
#[derive(Debug, Clone, Default, PartialEq, Encode, Decode)]
pub struct ClusterState {
    /// Index of the last entry applied.
    #[n(0)]
    pub applied: LogIndex,
    /// Name of the cluster.
    #[n(1)]
    pub cluster: String,
    /// Lineage of the cluster.
    #[n(2)]
    pub lineage: Lineage,
    /// The configuration as the operator wrote it.
    #[n(3)]
    pub document: Document,
    /// The members.
    #[n(4)]
    pub members: BTreeMap<NodeName, Member>,
    /// What is known of each node.
    #[n(5)]
    pub nodes: BTreeMap<NodeName, NodeStatus>,
    /// Who may be running what: by resource instance, then by node.
    #[n(6)]
    pub holders: BTreeMap<String, BTreeMap<NodeName, Holder>>,
    /// Fencing, newest last.
    #[n(7)]
    pub fencing: VecDeque<FenceRecord>,
    /// Transitions, newest last.
    #[n(8)]
    pub ledger: VecDeque<TransitionRecord>,
    /// Incidents, newest last.
    #[n(9)]
    pub incidents: VecDeque<Incident>,
    /// Moves and bans, by constraint id.
    #[n(10)]
    pub moves: BTreeMap<String, MoveRecord>,
    /// Tickets.
    #[n(11)]
    pub tickets: BTreeMap<String, TicketRecord>,
    /// Join tokens by hash: Unix milliseconds after which each is void.
    #[n(12)]
    pub tokens: BTreeMap<String, i64>,
    /// The next transition's number.
    #[n(14)]
    pub next_transition: u64,
    /// What operators changed, newest last.
    #[n(15)]
    pub changes: VecDeque<ChangeRecord>,
    /// What happened to instances of clones with notifications and was not told to the others yet.
    #[n(17)]
    #[cbor(default)]
    pub owed: BTreeSet<OwedNotice>,
    /// The level that the cluster runs at: what entries and this state are written as.
    #[n(18)]
    #[cbor(default)]
    pub level: Level,
    /// Entries of the rehearsed level since it is in force: the part of the state that only that version has.
    #[n(19)]
    #[cbor(default)]
    pub rehearsed: u64,
    /// Remote operators whose credentials count no more. No part of the document: whoever brings another one, or a former
    /// one again, gives nobody his rights back.
    #[n(20)]
    #[cbor(default)]
    pub revoked: BTreeSet<String>,
    /// Level 1 only. The entry that ended the last maintenance, of the cluster or of a node.
    #[n(21)]
    #[cbor(default)]
    pub rested_at: LogIndex,
    /// Level 1 only. The configuration that last switched fencing off: who has not heard of it counts on being fenced.
    #[n(22)]
    #[cbor(default)]
    pub stops_since: LogIndex,
    /// Level 1 only. The configuration that last ended that a primitive was left alone by its own settings, or by the defaults: who has not heard of it
    /// leaves that one alone still.
    #[n(23)]
    #[cbor(default)]
    pub managed_since: BTreeMap<String, LogIndex>,
    /// Level 1 only. Earlier detection times, newest last: who has not heard of a change goes by the one before.
    #[n(24)]
    #[cbor(default)]
    pub detections: VecDeque<EarlierDetection>,
    /// No history has a step of a live migration with a later time than this, Unix milliseconds.
    #[n(25)]
    pub migrated_wall_ms: Option<i64>,
    /// Outages and closed incidents. Since protocol version 3.
    #[n(26)]
    pub services: Option<Box<services::ServiceHistory>>,
    /// What could not be decoded or applied: the state is not to be acted upon any more.
    #[n(16)]
    pub broken: Option<String>,
    /// The configuration, derived from the document.
    #[cbor(skip)]
    pub configuration: Configuration,
}

/// A `detection-time` that was in force.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct EarlierDetection {
    /// The configuration that ended it.
    #[n(0)]
    pub ended_at: LogIndex,
    /// Milliseconds; 0 where none was configured.
    #[n(1)]
    pub configured_ms: u64,
    /// None was configured, perhaps only for a part of the time: each node went by its own (`timing.detection_ms`).
    #[n(2)]
    pub is_own: bool,
}

/// A notification that is owed to the other instances of a clone.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
pub struct OwedNotice {
    /// `demote`, `stop`, `start` or `promote`.
    #[n(0)]
    pub operation: String,
    /// The instance.
    #[n(1)]
    pub resource: String,
    /// Where it happened.
    #[n(2)]
    pub node: NodeName,
    /// Who has heard of it. Others may be lost just now, with an instance that lives on.
    #[n(3)]
    #[cbor(default)]
    pub heard: BTreeSet<NodeName>,
}

/// The configuration as the operator wrote it.
#[derive(Debug, Clone, Default, PartialEq, Encode, Decode)]
pub struct Document {
    /// crm text with its comments.
    #[n(0)]
    pub text: String,
    /// Counts the changes.
    #[n(1)]
    pub revision: u64,
    /// Who changed it last.
    #[n(2)]
    pub who: String,
    /// When, Unix milliseconds.
    #[n(3)]
    pub wall_ms: i64,
}

/// A member.
#[derive(Debug, Clone, Default, PartialEq, Encode, Decode)]
pub struct Member {
    /// Its number in the consensus; zero until the consensus has taken it in.
    #[n(0)]
    pub raft_id: RaftId,
    /// Its part in the consensus.
    #[n(1)]
    pub role: MemberRole,
    /// `host:port` for each link.
    #[n(2)]
    pub addresses: Vec<String>,
    /// Fingerprint of its certificate.
    #[n(3)]
    pub fingerprint: String,
    /// It runs no resource unless a constraint names it.
    #[n(4)]
    pub is_witness: bool,
    /// When it was taken in, Unix milliseconds.
    #[n(5)]
    pub joined_wall_ms: i64,
    /// The level that it speaks.
    #[n(6)]
    #[cbor(default)]
    pub speaks: Level,
    /// It follows and runs resources, and never votes.
    #[n(7)]
    #[cbor(default)]
    pub is_remote: bool,
}

impl Member {
    /// A founder, or a node that is being admitted; without a vote.
    pub(crate) fn new(node: &Founder) -> Self {
        Self {
            raft_id: node.raft_id,
            addresses: node.addresses.clone(),
            fingerprint: node.fingerprint.clone(),
            is_witness: node.is_witness,
            is_remote: node.is_remote,
            ..Self::default()
        }
    }
}

/// What is known of a node.
#[derive(Debug, Clone, Default, PartialEq, Encode, Decode)]
pub struct NodeStatus {
    /// Its present life; zero if it was never seen.
    #[n(0)]
    pub incarnation: Incarnation,
    /// Where it stands.
    #[n(1)]
    pub presence: Presence,
    /// Since when, Unix milliseconds.
    #[n(2)]
    pub since_wall_ms: i64,
    /// Why it stands there, one clause.
    #[n(3)]
    pub reason: String,
    /// The last certificate of its fencing.
    #[n(4)]
    pub certificate: Option<Certificate>,
    /// Attributes that live until the node leaves, fail counts among them.
    #[n(5)]
    pub transient: BTreeMap<String, String>,
    /// Attributes that live until they are deleted.
    #[n(6)]
    pub permanent: BTreeMap<String, String>,
    /// Operation history by resource.
    #[n(7)]
    pub resources: BTreeMap<String, Shared<ResourceRecord>>,
    /// Its history is complete: since this boot it was asked what runs there.
    #[n(8)]
    pub has_history: bool,
    /// The next call's number.
    #[n(9)]
    pub next_call: i64,
    /// The last report taken in from this session.
    #[n(10)]
    pub last_report: u64,
    /// Session of `last_report`.
    #[n(11)]
    pub report_session: Session,
    /// Names of actions whose results are in, newest last.
    #[n(12)]
    pub recent: VecDeque<String>,
    /// It armed a hardware watchdog before its first start.
    #[n(13)]
    pub watchdog_ms: Option<u64>,
    /// Attempts to fence it that failed, one after the other, since it was lost.
    #[n(14)]
    pub fence_failures: u32,
    /// Devices that said that this boot was dead, and it spoke again.
    #[n(15)]
    #[cbor(default)]
    pub distrusted: Vec<String>,
    /// Attributes that are agents' own notes (`attrd_updater -p`).
    #[n(16)]
    #[cbor(default)]
    pub private: BTreeMap<String, String>,
    /// The entry since which it takes nothing, since it is about to be removed.
    #[n(17)]
    #[cbor(default)]
    pub retired_at: Option<LogIndex>,
    /// The entry that says how its life ended last: it left, was fenced, or ran out of its time.
    #[n(18)]
    #[cbor(default)]
    pub ended_at: LogIndex,
    /// The entry with which its present boot joined.
    #[n(19)]
    #[cbor(default)]
    pub booted_at: LogIndex,
    /// Attempts to let it in again that failed, one after the other, since it joined.
    #[n(20)]
    #[cbor(default)]
    pub unfence_failures: u32,
    /// A device could fence it when it was lost: its watchdog was fed whatever became of its lease.
    #[n(21)]
    #[cbor(default)]
    pub had_device: bool,
    /// All that it held goes on there, whomever it misses: it was cut off in maintenance.
    #[n(22)]
    #[cbor(default)]
    pub runs_on: bool,
    /// The greatest detection time that it may have gone by when it was lost, milliseconds; 0 where that is not known.
    #[n(23)]
    #[cbor(default)]
    pub detection_ms: u64,
    /// What it held may go on there without a quorum, since it counts on being fenced.
    #[n(24)]
    #[cbor(default)]
    pub awaits_fencing: bool,
    /// Level 1 only. The configuration that took the last device from it that could fence it. Until it has heard of that it feeds its watchdog
    /// whatever becomes of its lease.
    #[n(25)]
    #[cbor(default)]
    pub undeviced_at: LogIndex,
    /// What it leaves running, whomever it misses, of what it held when it was lost: the operator had that left alone, by what it had
    /// heard, or it cannot be stopped, or may arrive there yet. It holds this also when its time has run out.
    #[n(26)]
    #[cbor(default)]
    pub left_alone: BTreeSet<String>,
    /// Its own detection time, where the configuration has none, milliseconds; 0 if it has not said.
    #[n(27)]
    #[cbor(default)]
    pub own_detection_ms: u64,
    /// Level 1 only. The last entry that may have ended a reason for it not to stop something, where nobody is fenced: a failure, a rule, or a lost ticket.
    #[n(28)]
    #[cbor(default)]
    pub unblocked_at: LogIndex,
    /// Level 1 only. The last configuration that gave it less time for something that it has to do until it has stopped all, where nobody is fenced.
    #[n(29)]
    #[cbor(default)]
    pub shortened_at: LogIndex,
    /// So much longer it may take than is configured, if it has not heard of that; milliseconds.
    #[n(30)]
    #[cbor(default)]
    pub stops_longer_ms: u64,
    /// Level 1 only. The last entry that it counted as having heard when it was lost last.
    #[n(31)]
    #[cbor(default)]
    pub heard_when_lost: LogIndex,
    /// Level 1 only. The last entry that took it back after a loss during which operators had said something. Until it has heard of that entry it goes
    /// by what was said before, whatever else it has heard.
    #[n(32)]
    #[cbor(default)]
    pub back_at: LogIndex,
    /// What its present boot has promised to do when it is cut off. Since protocol version 2.
    #[n(33)]
    pub promised: Option<Box<Promised>>,
    /// Its latest report on the services. It is kept when the node is lost, to show what is unknown. Since protocol version 3.
    #[n(34)]
    pub received: Option<Box<services::Received>>,
    /// The service lease of its present boot. Since protocol version 3.
    #[n(35)]
    pub lease: Option<Box<leases::ServiceLease>>,
    /// What its agents and jobs have published. Since protocol version 3.
    #[n(36)]
    pub sections: Option<Box<sections::Sections>>,
    /// What it has found in its database server since it joined. Since protocol version 4.
    #[n(37)]
    pub database: Option<Box<crate::api::database::DatabaseFindings>>,
    /// The logins that it has seen refused since it joined. Since protocol version 4.
    #[n(38)]
    pub logins_without_tls: Option<Box<crate::api::database::LoginsWithoutTls>>,
}

impl NodeStatus {
    /// It runs here, whatever its history says: where that says that it was stopped, or not found, a start counts as the last that
    /// happened. Tells nothing of one that has no history: what agent it has is not known.
    pub fn has_begun(&mut self, resource: &str) {
        let record = self.resources.get_mut(resource);
        let Some(record) = record.filter(|record| !record.agent.is_empty()) else {
            return;
        };
        let known = record.operations.values();
        let last = known.max_by_key(|operation| operation.call_id);
        if last.is_some_and(|operation| !operation.has_ended()) {
            return;
        }
        self.next_call = self.next_call.max(last.map_or(0, |last| last.call_id)) + 1;
        let begun = OpRecord {
            key: format!("{resource}_start_0"),
            operation: "start".to_owned(),
            call_id: self.next_call,
            // Done as was expected; without that it would count as failed, and be stopped whatever the policy.
            transition_key: "0:0:0:begun".to_owned(),
            ..OpRecord::default()
        };
        record
            .operations
            .insert(format!("{resource}_last_0"), begun.into());
    }

    /// How many attempts have failed, this one included. Whoever asked for it has seen to the device: what failed before
    /// counts no more.
    #[must_use]
    pub fn failures_with(&self, failed: &FenceRecord) -> u32 {
        let before = match failed.is_on() {
            _ if failed.is_ordered => 0,
            true => self.unfence_failures,
            false => self.fence_failures,
        };
        before.saturating_add(1)
    }
}

/// Where a node stands.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub enum Presence {
    /// It was never seen in this cluster.
    #[n(0)]
    #[default]
    Unseen,
    /// It is there and takes orders.
    #[n(1)]
    Online,
    /// It was lost without a word: it may still be running what it held.
    #[n(2)]
    Lost,
    /// It was fenced; what it held is gone.
    #[n(3)]
    Fenced,
    /// It left in good order.
    #[n(4)]
    Left,
    /// It was lost and, with no device to fence it, its lease and its time to stop have run out. It holds what it was to leave alone.
    #[n(5)]
    Expired,
}

/// Proof that a boot is dead.
#[derive(Debug, Clone, PartialEq, Encode, Decode)]
pub struct Certificate {
    /// Which boot.
    #[n(0)]
    pub boot: Boot,
    /// How sure it is.
    #[n(1)]
    pub evidence: Evidence,
    /// When, Unix milliseconds.
    #[n(2)]
    pub wall_ms: i64,
    /// The device or the operator.
    #[n(3)]
    pub by: String,
}

/// A node that may be running a resource instance.
#[derive(Debug, Clone, Default, PartialEq, Encode, Decode)]
pub struct Holder {
    /// Its boot.
    #[n(0)]
    pub boot: Boot,
    /// The action that made it a holder, or `probe`.
    #[n(1)]
    pub action: String,
    /// The leader's term.
    #[n(2)]
    pub term: Term,
    /// Where the intent stands in the log, or the end of the migration.
    #[n(3)]
    pub index: LogIndex,
    /// The intent's action has not reported its result.
    #[n(4)]
    pub is_open: bool,
    /// Where a live migration brings it from. Few have one: boxed, it takes no room in the others.
    #[n(5)]
    pub source: Option<Box<NodeName>>,
    /// What it ran with where it came from by a live migration, as long as it does so here.
    #[n(6)]
    pub brought: Option<Box<Digests>>,
    /// The source has done what it does for the migration, since the entry at `index`: what has not arrived by now never will.
    #[n(7)]
    #[cbor(default)]
    pub is_source_done: bool,
    /// A promotion was ordered or found, and no demotion or probe has told otherwise since. Its history may be forgotten, or lack a result.
    #[n(8)]
    #[cbor(default)]
    pub may_be_promoted: bool,
}

impl Holder {
    /// The source of a live migration that is not over for whoever has heard of the log up to this entry.
    #[must_use]
    pub fn awaited_source(&self, heard: LogIndex) -> Option<&NodeName> {
        let is_over = self.is_source_done && heard >= self.index;
        self.source.as_deref().filter(|_| !is_over)
    }
}

/// History of one resource on one node.
#[derive(Debug, Clone, Default, PartialEq, Encode, Decode)]
pub struct ResourceRecord {
    /// Class.
    #[n(0)]
    pub class: String,
    /// Provider.
    #[n(1)]
    pub provider: Option<String>,
    /// Agent.
    #[n(2)]
    pub agent: String,
    /// Latest results by operation id (`db_last_0`, `db_monitor_20000`, `db_last_failure_0`).
    #[n(3)]
    pub operations: BTreeMap<String, Shared<OpRecord>>,
    /// Who asked for it to be stopped and started again, until that is done.
    #[n(4)]
    pub restart_for: Option<String>,
    /// An operator may have started it here since: it is probed before it starts anywhere. Other such records are forgotten for that;
    /// this one has a failure, whose consequences are to last.
    #[n(5)]
    #[cbor(default)]
    pub is_outdated: bool,
}

/// The latest result of one operation; field names as in `quorate_model::status::OperationHistory`.
#[derive(Debug, Clone, Default, PartialEq, Encode, Decode)]
pub struct OpRecord {
    /// `operation_key`.
    #[n(0)]
    pub key: String,
    /// The task.
    #[n(1)]
    pub operation: String,
    /// Its number on the node.
    #[n(2)]
    pub call_id: i64,
    /// Exit code.
    #[n(3)]
    pub rc: i32,
    /// 0 done, 2 timeout, 4 error ...
    #[n(4)]
    pub status: i32,
    /// Milliseconds between runs.
    #[n(5)]
    pub interval_ms: u64,
    /// `transition-key`.
    #[n(6)]
    pub transition_key: String,
    /// The last words of the agent.
    #[n(7)]
    pub exit_reason: String,
    /// Unix milliseconds of the last change of the result.
    #[n(8)]
    pub changed_wall_ms: i64,
    /// Milliseconds it took.
    #[n(9)]
    pub took_ms: u64,
    /// Digests of its parameters.
    #[n(10)]
    pub digests: Option<Digests>,
    /// Bounded tail of its output, kept of failures only.
    #[n(11)]
    pub output: String,
    /// Further attributes: `migrate_source` and `migrate_target` where it migrated, `shutdown-lock`, `cancelled`.
    #[n(12)]
    pub migration: Vec<(String, String)>,
}

impl OpRecord {
    /// It says that the resource does not run here any more, or was to end, or never ran.
    fn has_ended(&self) -> bool {
        match self.operation.as_str() {
            // One that failed is tried again.
            "stop" | "migrate_to" => true,
            "monitor" => self.status == 0 && self.rc == 7,
            _ => false,
        }
    }
}

/// A move or ban.
#[derive(Debug, Clone, PartialEq, Encode, Decode)]
pub struct MoveRecord {
    /// The resource.
    #[n(0)]
    pub resource: String,
    /// The node.
    #[n(1)]
    pub node: NodeName,
    /// `INFINITY` for a move, `-INFINITY` for a ban.
    #[n(2)]
    pub score: String,
    /// Unix milliseconds of its end; `None`: it stays.
    #[n(3)]
    pub expires_wall_ms: Option<i64>,
    /// Who asked.
    #[n(4)]
    pub who: String,
}

/// A ticket.
#[derive(Debug, Clone, Default, PartialEq, Encode, Decode)]
pub struct TicketRecord {
    /// It is granted.
    #[n(0)]
    pub granted: bool,
    /// Unix seconds of the last grant.
    #[n(1)]
    pub last_granted: Option<i64>,
}

/// Why a snapshot cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum SnapshotError {
    /// Written by a version that this one does not know.
    #[error(
        "the state uses protocol version {found}, but this node supports at most {speaks}: install the version that the other nodes run"
    )]
    Version {
        /// Its level.
        found: Level,
        /// What can be read here.
        speaks: Level,
    },
    /// Cut short or damaged.
    #[error("the state cannot be decoded: wipe this node and join it again")]
    Damaged(#[source] minicbor::decode::Error),
    /// Nothing there.
    #[error("the state is empty: wipe this node and join it again")]
    Empty,
}

impl From<SnapshotError> for Halt {
    fn from(error: SnapshotError) -> Self {
        match error {
            SnapshotError::Version { .. } => Self::VersionTooOld {
                detail: error.to_string(),
            },
            _ => Self::BadState {
                error: error.to_string(),
            },
        }
    }
}

impl ClusterState {
    /// Encodes it for a snapshot.
    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        let mut bytes = vec![u8::try_from(self.level.0).unwrap_or(u8::MAX)];
        minicbor::encode(self, &mut bytes).expect("encoding into memory cannot fail");
        bytes
    }

    /// Encodes it for a reader that stores nothing. Versions 3 and 4 only append fields, which a reader of version 2 skips. Such readers
    /// outlive an upgrade: a Galera supervisor keeps its program until its server restarts.
    #[must_use]
    pub fn encode_for_clients(&self) -> Vec<u8> {
        let mut state = std::borrow::Cow::Borrowed(self);
        if self.nodes.values().any(|it| it.sections.is_some()) {
            state
                .to_mut()
                .nodes
                .values_mut()
                .for_each(NodeStatus::copy_sections_to_attributes);
        }
        let mut bytes = Self::encode(&state);
        if (Level::THIRD..=Level::FOURTH).contains(&self.level) {
            bytes[0] = 2;
        }
        bytes
    }

    /// Decodes it and derives the configuration.
    ///
    /// # Errors
    /// Another version wrote it, or it is damaged.
    pub fn decode(bytes: &[u8]) -> Result<Self, SnapshotError> {
        Self::decode_at(Level::CURRENT, bytes)
    }

    /// The same for a version that speaks another level.
    ///
    /// # Errors
    /// A greater level wrote it, or it is damaged.
    pub fn decode_at(speaks: Level, bytes: &[u8]) -> Result<Self, SnapshotError> {
        match bytes.split_first() {
            None => Err(SnapshotError::Empty),
            Some((&version, rest)) if (1..=speaks.0).contains(&u32::from(version)) => {
                let mut state: Self = minicbor::decode(rest).map_err(SnapshotError::Damaged)?;
                state.configuration = crate::state::document::derive(&state.document.text);
                if speaks >= Level::THIRD {
                    state
                        .nodes
                        .values_mut()
                        .for_each(NodeStatus::remove_copies_of_sections);
                }
                Ok(state)
            }
            Some((&version, _)) => Err(SnapshotError::Version {
                found: Level(u32::from(version)),
                speaks,
            }),
        }
    }

    /// A digest of all of it: equal index means equal digest on every node.
    #[must_use]
    pub fn digest(&self) -> String {
        use md5::Digest as _;
        let mut digest = String::with_capacity(32);
        for byte in md5::Md5::digest(self.encode()) {
            digest.push_str(&format!("{byte:02x}"));
        }
        digest
    }

    /// The node that may be sending it there at this moment, by a live migration: that one has not told of an end, and is not known to be
    /// off. No look at the target tells anything until then.
    #[must_use]
    pub fn sender(&self, target: &NodeName, resource: &str) -> Option<&NodeName> {
        let nodes = self.holders.get(resource)?;
        let source = nodes.get(target)?.awaited_source(self.applied)?;
        let may_act = match self.node(source)?.presence {
            Presence::Lost => true,
            Presence::Online => !seeded::has(Bug::SenderNotAwaited),
            _ => false,
        };
        (may_act && nodes.contains_key(source)).then_some(source)
    }

    /// The node's presence, or `None` for an unknown node.
    pub(crate) fn presence(&self, node: &NodeName) -> Option<Presence> {
        self.node(node).map(|status| status.presence)
    }

    /// Whether the log has the node as online.
    pub(crate) fn is_online(&self, node: &NodeName) -> bool {
        self.presence(node) == Some(Presence::Online)
    }

    /// The members that vote.
    pub(crate) fn voters(&self) -> impl Iterator<Item = (&NodeName, &Member)> {
        self.members
            .iter()
            .filter(|(_, member)| member.role == MemberRole::Voter)
    }

    pub(crate) fn is_voter(&self, node: &NodeName) -> bool {
        self.members
            .get(node)
            .is_some_and(|it| it.role == MemberRole::Voter)
    }

    pub(crate) fn is_witness(&self, node: &NodeName) -> bool {
        self.members.get(node).is_some_and(|it| it.is_witness)
    }

    pub(crate) fn is_remote(&self, node: &NodeName) -> bool {
        self.members.get(node).is_some_and(|it| it.is_remote)
    }

    /// The node as a holder of this resource instance, if it may be running it.
    pub(crate) fn holder(&self, node: &NodeName, resource: &str) -> Option<&Holder> {
        self.holders.get(resource)?.get(node)
    }

    /// The history of a resource instance on a node.
    pub(crate) fn record(&self, node: &NodeName, resource: &str) -> Option<&ResourceRecord> {
        Some(self.node(node)?.resources.get(resource)?)
    }

    /// The nodes that may be running this resource instance.
    pub fn holders_of(&self, resource: &str) -> impl Iterator<Item = (&NodeName, &Holder)> {
        self.holders.get(resource).into_iter().flatten()
    }

    /// What this node may be running.
    pub fn held_by<'a>(&'a self, node: &'a NodeName) -> impl Iterator<Item = &'a str> {
        self.holders
            .iter()
            .filter(move |(_, nodes)| nodes.contains_key(node))
            .map(|(resource, _)| resource.as_str())
    }

    /// The node's status, if there is one.
    #[must_use]
    pub fn node(&self, name: &NodeName) -> Option<&NodeStatus> {
        self.nodes.get(name)
    }

    /// A node's present boot; zero if it was never seen.
    #[must_use]
    pub fn boot(&self, name: &NodeName) -> Boot {
        self.nodes
            .get(name)
            .map_or(Boot(0), |node| node.incarnation.boot)
    }

    /// A cluster option as configured (the first set that has it).
    #[must_use]
    pub fn option(&self, name: &str) -> Option<&str> {
        crate::state::document::option(&self.configuration, name)
    }
}
