//! The result of an operation, as an executor sends it to the leader.

use minicbor::{Decode, Encode};

use crate::api::event::AgentResult;
use crate::base::ids::Session;

/// One result on its way from an executor into the log.
#[derive(Debug, Clone, PartialEq, Encode, Decode)]
pub struct Report {
    /// Counts the reports of this session.
    #[n(0)]
    pub number: u64,
    /// Name of the ordered action, empty for what the executor found by itself.
    #[n(1)]
    pub action: String,
    /// The resource instance.
    #[n(2)]
    pub resource: String,
    /// Class.
    #[n(3)]
    pub class: String,
    /// Provider.
    #[n(4)]
    pub provider: Option<String>,
    /// Agent.
    #[n(5)]
    pub agent: String,
    /// Operation key (`db_start_0`).
    #[n(6)]
    pub key: String,
    /// The task.
    #[n(7)]
    pub operation: String,
    /// Milliseconds between runs.
    #[n(8)]
    pub interval_ms: u64,
    /// `transition-key` of the order that began it.
    #[n(9)]
    pub transition_key: String,
    /// Exit code that was expected.
    #[n(10)]
    pub expected_rc: i32,
    /// The result.
    #[n(11)]
    pub result: AgentResult,
    /// When it came about.
    #[n(12)]
    pub wall_ms: i64,
    /// What it does to the fail count.
    #[n(13)]
    pub failure: FailureWeight,
    /// Further attributes of the history entry (`migrate_source` ...).
    #[n(14)]
    pub migration: Vec<(String, String)>,
    /// The session that ran it.
    #[n(15)]
    pub session: Session,
}

/// What a failure does to the fail count.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub enum FailureWeight {
    /// Nothing: it did not fail, or its failure is to be ignored.
    #[n(0)]
    #[default]
    None,
    /// Adds one.
    #[n(1)]
    One,
    /// It may not be tried here again (a failed start or stop).
    #[n(2)]
    Infinite,
}
