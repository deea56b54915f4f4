//! Entries of the replicated log.
//!
//! The encoding is numbered: new variants and new optional fields may be added, numbers are never used
//! again. An entry that a node cannot decode makes its state `broken`: it stops deciding.

use std::collections::BTreeSet;

use minicbor::{Decode, Encode};

use crate::api::promise::Promised;
use crate::api::report::Report;
use crate::api::service::Record;
use crate::api::start::Founder;
use crate::base::cbor;
use crate::base::ids::{Boot, Incarnation, LogIndex, NodeName, Term};
use crate::state::{FenceRecord, Incident, MoveRecord, OwedNotice, TransitionRecord};

/// An entry.
#[derive(Debug, Clone, PartialEq, Encode, Decode)]
pub enum Entry {
    /// A new configuration.
    #[n(1)]
    Configure {
        /// crm text.
        #[n(0)]
        text: String,
        /// It replaces this revision; void if another came first.
        #[n(1)]
        based_on: u64,
        /// Who.
        #[n(2)]
        who: String,
        /// When.
        #[n(3)]
        wall_ms: i64,
    },
    /// A node is there and has told what it runs.
    #[n(2)]
    NodeUp {
        /// Which.
        #[n(0)]
        node: NodeName,
        /// Its life.
        #[n(1)]
        incarnation: Incarnation,
        /// Its watchdog's time, if it armed one.
        #[n(2)]
        watchdog_ms: Option<u64>,
        /// When.
        #[n(3)]
        wall_ms: i64,
        /// Its own detection time, where the configuration has none, milliseconds; 0 if it has not said.
        #[n(4)]
        #[cbor(default)]
        detection_ms: u64,
    },
    /// A node was lost without a word.
    #[n(3)]
    NodeLost {
        /// Which.
        #[n(0)]
        node: NodeName,
        /// Which life.
        #[n(1)]
        incarnation: Incarnation,
        /// Why, one clause.
        #[n(2)]
        reason: String,
        /// When.
        #[n(3)]
        wall_ms: i64,
        /// It was off when it was last heard of, and whoever leads alone since its own start cannot know that it still is (R6).
        #[n(4)]
        #[cbor(default)]
        is_doubted: bool,
        /// What it had applied of the log: the last that it can have heard; absent where nobody can say.
        #[n(5)]
        applied: Option<LogIndex>,
        /// Where nobody fences it: what it does not stop, by the plan that it makes for itself. Since protocol version 2, only where the
        /// leader has seen that it cannot keep its promise.
        #[n(6)]
        #[cbor(default)]
        staying: Vec<String>,
    },
    /// A node left in good order: nothing runs there.
    #[n(4)]
    NodeLeft {
        /// Which.
        #[n(0)]
        node: NodeName,
        /// Which life.
        #[n(1)]
        incarnation: Incarnation,
        /// When.
        #[n(2)]
        wall_ms: i64,
    },
    /// With fencing disabled: lease and stop time of a lost node ran out.
    #[n(5)]
    NodeExpired {
        /// Which.
        #[n(0)]
        node: NodeName,
        /// Which boot.
        #[n(1)]
        boot: Boot,
        /// When.
        #[n(2)]
        wall_ms: i64,
    },
    /// A fencing ended.
    #[n(6)]
    Fencing(#[n(0)] FenceRecord),
    /// Actions that are about to be dispatched.
    #[n(7)]
    Intents {
        /// The leader's term; void in any other.
        #[n(0)]
        term: Term,
        /// The actions.
        #[n(1)]
        intents: Vec<Intent>,
    },
    /// Results of operations on one node, in the order in which they came about.
    #[n(8)]
    Results {
        /// Where.
        #[n(0)]
        node: NodeName,
        /// In which life.
        #[n(1)]
        incarnation: Incarnation,
        /// The results.
        #[n(2)]
        reports: Vec<Report>,
    },
    /// Node attributes changed.
    #[n(9)]
    Attributes {
        /// The changes.
        #[n(0)]
        changes: Vec<AttributeChange>,
        /// Who.
        #[n(1)]
        who: String,
        /// What, for the record of changes; empty where it is no operator's change.
        #[n(2)]
        what: String,
        /// When.
        #[n(3)]
        wall_ms: i64,
    },
    /// Forget the history (and with it, failures) of resources on nodes.
    #[n(10)]
    Forget {
        /// Node and resource; `None`: all of the node, so that it is probed anew.
        #[n(0)]
        what: Vec<(NodeName, Option<String>)>,
        /// Who.
        #[n(1)]
        who: String,
        /// When.
        #[n(2)]
        wall_ms: i64,
    },
    /// Moves and bans: by constraint id, `None` takes it back.
    #[n(11)]
    Moves {
        /// The changes.
        #[n(0)]
        changes: Vec<(String, Option<MoveRecord>)>,
        /// Who.
        #[n(1)]
        who: String,
        /// When.
        #[n(2)]
        wall_ms: i64,
    },
    /// A ticket was granted or revoked.
    #[n(12)]
    Ticket {
        /// Which.
        #[n(0)]
        ticket: String,
        /// Granted.
        #[n(1)]
        is_granted: bool,
        /// Who.
        #[n(2)]
        who: String,
        /// When.
        #[n(3)]
        wall_ms: i64,
    },
    /// A token for one join.
    #[n(13)]
    Token {
        /// Its hash.
        #[n(0)]
        hash: String,
        /// Its end.
        #[n(1)]
        expires_wall_ms: i64,
        /// Now, so that old ones go.
        #[n(2)]
        wall_ms: i64,
    },
    /// A node is taken in.
    #[n(14)]
    Admit {
        /// The node; its number is given when the consensus takes it in.
        #[n(0)]
        node: Founder,
        /// The token it used up.
        #[n(1)]
        token_hash: String,
        /// When.
        #[n(2)]
        wall_ms: i64,
    },
    /// Others were told of what happened to these instances, or nobody is left to be told.
    #[n(18)]
    Notified(#[n(0)] Vec<OwedNotice>),
    /// A transition began or ended.
    #[n(16)]
    Transition(#[n(0)] TransitionRecord),
    /// An incident began or reached a milestone.
    #[n(17)]
    Incident(#[n(0)] Incident),
    /// A member is about to be removed: from here on it takes nothing. Void where it may be running something.
    #[n(19)]
    Retire {
        /// Which.
        #[n(0)]
        node: NodeName,
    },
    /// Its removal came to nothing: it may be used again.
    #[n(20)]
    Keep {
        /// Which.
        #[n(0)]
        node: NodeName,
        /// The entry that retired it; a later one stands.
        #[n(1)]
        retired_at: LogIndex,
    },
    /// A remote operator's rights were taken away, or given back.
    #[n(21)]
    Rights {
        /// His name.
        #[n(0)]
        operator: String,
        /// Taken away.
        #[n(1)]
        is_revoked: bool,
        /// Who.
        #[n(2)]
        who: String,
        /// When.
        #[n(3)]
        wall_ms: i64,
    },
    /// What runs is to be stopped and started again.
    #[n(22)]
    Restart {
        /// Node and resource instance.
        #[n(0)]
        what: Vec<(NodeName, String)>,
        /// Who.
        #[n(1)]
        who: String,
        /// When.
        #[n(2)]
        wall_ms: i64,
    },
    /// A node replaces its promise. Void if that has changed since the node made the offer. Since protocol version 2.
    #[n(23)]
    Promise {
        /// Which.
        #[n(0)]
        node: NodeName,
        /// The new promise, with the index of the one that it replaces.
        #[n(1)]
        offer: Promised,
    },
    /// A report, an event or a closed incident. Since protocol version 3.
    #[n(24)]
    Record {
        /// From which host.
        #[n(0)]
        node: NodeName,
        /// The record.
        #[n(1)]
        record: Box<Record>,
        /// When the leader received it.
        #[n(2)]
        wall_ms: i64,
    },
    /// A node's kernel enforces the terms of its service lease, or cannot. Since protocol version 3.
    #[n(25)]
    Guarded {
        /// Which node.
        #[n(0)]
        node: NodeName,
        /// The entry that set the terms. Void if they have changed since.
        #[n(1)]
        terms: LogIndex,
        /// Why it cannot.
        #[n(2)]
        error: Option<String>,
    },
    /// A lost node's service lease has ended. Since protocol version 3.
    #[n(26)]
    LeaseEnded {
        /// Which node.
        #[n(0)]
        node: NodeName,
        /// The entry that records the loss. Void if the node has returned since.
        #[n(1)]
        lost_at: LogIndex,
        /// The voters whose grants have ended.
        #[n(2)]
        voters: BTreeSet<NodeName>,
        /// When.
        #[n(3)]
        wall_ms: i64,
    },
}

/// An action that is about to be dispatched: from now on the node counts as a holder.
#[derive(Debug, Clone, PartialEq, Encode, Decode)]
pub struct Intent {
    /// Name of the action.
    #[n(0)]
    pub action: String,
    /// The resource instance.
    #[n(1)]
    pub resource: String,
    /// The node.
    #[n(2)]
    pub node: NodeName,
    /// Its boot.
    #[n(3)]
    pub boot: Boot,
    /// Nobody else may hold it, except the source of a migration.
    #[n(4)]
    pub is_exclusive: bool,
    /// The source of a migration.
    #[n(5)]
    pub source: Option<NodeName>,
    /// The source has done its part, and the node is to take it up (`migrate_from`).
    #[n(6)]
    #[cbor(default)]
    pub is_source_done: bool,
    /// It is to be promoted.
    #[n(7)]
    #[cbor(default)]
    pub may_be_promoted: bool,
}

/// A change of a node attribute.
#[derive(Debug, Clone, PartialEq, Encode, Decode)]
pub struct AttributeChange {
    /// Whose.
    #[n(0)]
    pub node: NodeName,
    /// Its name.
    #[n(1)]
    pub name: String,
    /// The new value; `None`: delete it.
    #[n(2)]
    pub value: Option<String>,
    /// It outlives the node's stay.
    #[n(3)]
    pub is_permanent: bool,
    /// Agents' own note: no part of the status.
    #[n(4)]
    #[cbor(default)]
    pub is_private: bool,
}

impl AttributeChange {
    /// An attribute of a node's stay is deleted.
    #[must_use]
    pub fn taken_back(node: &NodeName, name: String) -> Self {
        Self {
            node: node.clone(),
            name,
            value: None,
            is_permanent: false,
            is_private: false,
        }
    }
}

impl Entry {
    /// Encodes it.
    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        cbor::encode(self)
    }

    /// Decodes one.
    ///
    /// # Errors
    /// The bytes are no entry of a version that is known here.
    pub fn decode(bytes: &[u8]) -> Result<Self, minicbor::decode::Error> {
        minicbor::decode(bytes)
    }
}
