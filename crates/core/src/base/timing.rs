//! Durations that a node measures for monitoring. Nothing is decided by them.

use minicbor::{Decode, Encode};

use crate::base::ids::NodeName;

/// A series of durations since the daemon started. The clock counts milliseconds, but the mean of many is finer than that.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Encode, Decode)]
pub struct Timing {
    /// How many.
    #[n(0)]
    pub count: u64,
    /// Their sum.
    #[n(1)]
    pub sum_ms: u64,
}

impl Timing {
    /// Adds one.
    pub fn add(&mut self, ms: u64) {
        self.count += 1;
        self.sum_ms = self.sum_ms.saturating_add(ms);
    }
}

/// What one node has measured.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct Timings {
    /// From this node's proposal of a log entry to its application here.
    #[n(0)]
    pub commits: Timing,
    /// From a heartbeat to its answer, for each peer and link.
    #[n(1)]
    pub round_trips: Vec<(NodeName, Vec<Timing>)>,
}
