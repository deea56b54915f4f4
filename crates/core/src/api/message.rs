//! Messages between managers: orders, results, inventory, fencing runs, forwarded requests.
//!
//! Each may be lost or come twice; whoever needs an answer asks again.

use minicbor::{Decode, Encode};

use crate::api::admin::{Request, Response, TransitionView};
use crate::api::event::{AgentCall, AgentResult};
use crate::api::promise::Promised;
use crate::api::report::{FailureWeight, Report};
use crate::base::cbor;
use crate::base::ids::{Boot, Incarnation, LogIndex, NodeName, Term};

/// A message.
#[derive(Debug, Clone, PartialEq, Encode, Decode)]
pub enum Message {
    /// The leader to an executor: do this.
    #[n(0)]
    Orders(#[n(0)] Vec<Order>),
    /// An executor to the leader: results that the log does not have yet, in order.
    #[n(1)]
    Reports {
        /// The executor's life.
        #[n(0)]
        incarnation: Incarnation,
        /// The results.
        #[n(1)]
        reports: Vec<Report>,
    },
    /// A new leader to each executor: what runs, what ended?
    #[n(2)]
    AskInventory {
        /// The leader's term.
        #[n(0)]
        term: Term,
        /// Revision of the configuration that it goes by.
        #[n(1)]
        #[cbor(default)]
        revision: u64,
    },
    /// The answer.
    #[n(3)]
    Inventory(#[n(0)] NodeInventory),
    /// The coordinator to a node that is to run a fence device.
    #[n(4)]
    RunDevice {
        /// Names the run for its coordinator.
        #[n(0)]
        id: u64,
        /// Names the coordinator's life, so that numbers of two of them cannot be mixed up. No term of the log.
        #[n(1)]
        term: Term,
        /// What to run.
        #[n(2)]
        call: AgentCall,
        /// The target is to be switched off even if it answers whoever runs this.
        #[n(3)]
        #[cbor(default)]
        is_sure: bool,
        /// The boot that this ends, where the machine is to be on again after it.
        #[n(4)]
        #[cbor(default)]
        reboots: Option<Boot>,
        /// Only word of the run is wanted: who has not begun it does not begin it any more.
        #[n(5)]
        #[cbor(default)]
        is_word: bool,
        /// The term of the log that the coordinator knew when it said this; none in the words of an older version.
        #[n(6)]
        said_in: Option<Term>,
    },
    /// The answer.
    #[n(5)]
    DeviceDone {
        /// The run.
        #[n(0)]
        id: u64,
        /// The coordinator's term.
        #[n(1)]
        term: Term,
        /// How it ended.
        #[n(2)]
        result: AgentResult,
    },
    /// A request for the leader.
    #[n(6)]
    Request {
        /// Names it for the answer.
        #[n(0)]
        id: u64,
        /// The request.
        #[n(1)]
        request: Request,
    },
    /// The leader's answer.
    #[n(7)]
    Answer {
        /// The request.
        #[n(0)]
        id: u64,
        /// The answer.
        #[n(1)]
        response: Response,
    },
    /// The leader to the other nodes, for their status: the transition that runs. Since protocol version 2.
    #[n(8)]
    Progress {
        /// The leader's term.
        #[n(0)]
        term: Term,
        /// The transition.
        #[n(1)]
        transition: TransitionView,
    },
    /// A node to the leader: the promise that is to replace its current one. Since protocol version 2.
    #[n(9)]
    Promise(#[n(0)] Promised),
    /// A voter to the leader: every service lease that it granted to a lost node has ended. Since protocol version 3.
    #[n(10)]
    GrantsEnded {
        /// The lost node.
        #[n(0)]
        node: NodeName,
        /// The entry that records the loss.
        #[n(1)]
        lost_at: LogIndex,
    },
}

/// What an executor tells a new leader.
#[derive(Debug, Clone, PartialEq, Encode, Decode)]
pub struct NodeInventory {
    /// The leader's term, as it asked.
    #[n(0)]
    pub term: Term,
    /// The executor's life.
    #[n(1)]
    pub incarnation: Incarnation,
    /// Its watchdog's time, if it armed one before its first start.
    #[n(2)]
    pub watchdog_ms: Option<u64>,
    /// Names of ordered actions that run or wait to run.
    #[n(3)]
    pub running: Vec<String>,
    /// Results that the log does not have.
    #[n(4)]
    pub reports: Vec<Report>,
    /// It drains: it wants to leave.
    #[n(5)]
    pub is_draining: bool,
    /// Its own detection time, where the configuration has none, milliseconds; 0: it does not say.
    #[n(6)]
    #[cbor(default)]
    pub detection_ms: u64,
    /// The host's cores, for the default of `node-action-limit`. Since protocol version 2.
    #[n(7)]
    pub cores: Option<u32>,
}

/// One order.
#[derive(Debug, Clone, PartialEq, Encode, Decode)]
pub struct Order {
    /// Names the action: term, transition, number.
    #[n(0)]
    pub name: String,
    /// The leader's term.
    #[n(1)]
    pub term: Term,
    /// The boot that it is meant for.
    #[n(2)]
    pub boot: Boot,
    /// What kind of order.
    #[n(3)]
    pub kind: OrderKind,
    /// What to run.
    #[n(4)]
    pub call: AgentCall,
    /// Operation key.
    #[n(5)]
    pub key: String,
    /// `transition-key`.
    #[n(6)]
    pub transition_key: String,
    /// Exit code that means "as expected".
    #[n(7)]
    pub expected_rc: i32,
    /// What a failure does to the fail count.
    #[n(8)]
    pub failure: FailureWeight,
    /// Further attributes of the history entry.
    #[n(9)]
    pub migration: Vec<(String, String)>,
}

impl Order {
    /// About as long as it is when encoded, rather more; bytes.
    #[must_use]
    pub fn length(&self) -> usize {
        let call = &self.call;
        let pairs = call
            .parameters
            .iter()
            .chain(&call.meta)
            .chain(&self.migration);
        // Beside each text its length is written.
        let pairs: usize = pairs
            .map(|(name, value)| name.len() + value.len() + 16)
            .sum();
        1_024 + 4 * call.resource.len() + pairs
    }
}

/// Kinds of order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub enum OrderKind {
    /// Run once; needs a valid lease (start, promote, migrate ...).
    #[n(0)]
    Begin,
    /// Run once; needs none (stop, demote, notify).
    #[n(1)]
    End,
    /// Run once and look (probe).
    #[n(2)]
    Look,
    /// Begin a recurring monitor.
    #[n(3)]
    Recurring,
    /// End a recurring monitor.
    #[n(4)]
    Cancel,
    /// Nothing is left to be done here: leave.
    #[n(5)]
    Leave,
    /// Nothing is run, nothing answered: a live migration brings the resource, with this agent and these parameters.
    #[n(6)]
    Expect,
}

impl Message {
    /// Encodes it.
    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        cbor::encode(self)
    }

    /// Decodes one.
    ///
    /// # Errors
    /// The bytes are no message of a version that is known here.
    pub fn decode(bytes: &[u8]) -> Result<Self, minicbor::decode::Error> {
        minicbor::decode(bytes)
    }
}
