//! An engine that keeps what it is given: the harness is the log.

use std::cell::Cell;
use std::collections::BTreeMap;

use crate::base::ids::{Lineage, LogIndex, Millis, NodeName, Term};
use crate::engine::grants::Grants;
use crate::engine::store::StoreError;
use crate::engine::{EngineInput, EngineOutput, EngineStart};

thread_local! {
    /// Whether the next engine has a lease from its first step on.
    pub static STARTS_WITH_LEASE: Cell<bool> = const { Cell::new(true) };
}

/// Stands in for the engine.
#[derive(Debug)]
pub struct Engine {
    pub inputs: Vec<EngineInput>,
    pub has_lease: bool,
    /// It has stood still for longer than a lease may be trusted, and has not noticed yet.
    pub was_paused: bool,
    /// When any peer last answered; `None`: they do all the time.
    pub heard: Option<Millis>,
    /// What each peer has applied.
    pub applied: BTreeMap<NodeName, LogIndex>,
    /// Later entries wait for its disk.
    pub kept: LogIndex,
    /// For so long each peer's disk has been at one write.
    pub writing_ms: u64,
    pub given_up: Vec<NodeName>,
    now: Millis,
    lineage: Lineage,
}

impl Engine {
    #[allow(clippy::needless_pass_by_value, reason = "as the real one")]
    pub fn start(start: EngineStart, now: Millis) -> Result<(Self, Vec<EngineOutput>), StoreError> {
        let engine = Self {
            inputs: Vec::new(),
            has_lease: STARTS_WITH_LEASE.replace(true),
            was_paused: false,
            heard: None,
            applied: BTreeMap::new(),
            kept: LogIndex(u64::MAX),
            writing_ms: 0,
            given_up: Vec::new(),
            now,
            lineage: start.identity.lineage,
        };
        Ok((engine, Vec::new()))
    }

    pub fn step(&mut self, now: Millis, input: EngineInput) -> Vec<EngineOutput> {
        self.now = now;
        if let EngineInput::Force { lineage, .. } = input {
            self.lineage = lineage;
        }
        if !matches!(input, EngineInput::Tick) {
            self.inputs.push(input);
        }
        Vec::new()
    }

    pub fn given_up(&self) -> Vec<NodeName> {
        self.given_up.clone()
    }

    #[allow(clippy::unnecessary_wraps, reason = "as the real one")]
    pub fn check_invariants(&self) -> crate::base::invariants::Checked {
        Ok(())
    }

    pub fn lineage(&self) -> Lineage {
        self.lineage
    }

    pub fn applied_by(&self, peer: &NodeName) -> Option<LogIndex> {
        self.applied.get(peer).copied()
    }

    pub fn applied_for_others(&self) -> LogIndex {
        self.kept
    }

    pub fn round_trips(&self) -> Vec<(NodeName, Vec<crate::base::timing::Timing>)> {
        Vec::new()
    }

    pub fn is_stale(&self, _: &NodeName) -> bool {
        false
    }

    pub fn last_entry(&self) -> (Term, LogIndex) {
        (Term(0), LogIndex(0))
    }

    pub fn grants(&self) -> &Grants {
        static NONE: std::sync::LazyLock<Grants> = std::sync::LazyLock::new(Grants::default);
        &NONE
    }

    pub fn heard(&self) -> Millis {
        self.heard.unwrap_or(Millis(u64::MAX))
    }

    pub fn writing_ms_of(&self, _peer: &NodeName) -> u64 {
        self.writing_ms
    }

    pub fn deadline(&self) -> Millis {
        Millis(u64::MAX)
    }

    pub fn notice_pause(&mut self, now: Millis) {
        self.has_lease &= !std::mem::take(&mut self.was_paused);
        self.now = now;
    }

    pub fn lease_until(&self) -> Option<Millis> {
        self.has_lease.then_some(Millis(u64::MAX))
    }

    pub fn leader_lease_until(&self) -> Option<Millis> {
        self.has_lease.then_some(Millis(u64::MAX))
    }
}
