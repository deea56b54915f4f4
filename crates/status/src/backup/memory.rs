//! What the cluster remembers about its backups, apart from the destination. Add fields only with a default, and rename nothing.

use quorate_core::state::ClusterState;
use serde::{Deserialize, Serialize};

use super::Job;
use crate::sections;

/// A run of points that the destination has held.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Held {
    /// Its timeline.
    pub timeline: u32,
    /// Its first time.
    pub from_ms: i64,
    /// Its last time.
    pub to_ms: i64,
    /// The number of its last transaction.
    pub last: u64,
    /// Since when a part of it is missing.
    pub missed_ms: Option<i64>,
}

/// Points within the retention that cannot be restored.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Loss {
    /// When it was found.
    pub at_ms: i64,
    /// Which points, and why.
    pub what: String,
}

/// The service of the scheduled jobs keeps it, and takes it along to another host.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Memory {
    /// Of several hosts' versions, the highest counts.
    pub revision: u64,
    /// What should be restorable.
    pub held: Vec<Held>,
    /// The losses that are not acknowledged, oldest first.
    pub losses: Vec<Loss>,
    /// Losses that were found up to this time are acknowledged.
    pub acknowledged_ms: i64,
    /// The job that has begun, and has not ended.
    pub running: Option<Job>,
}

impl Memory {
    /// The cluster's present memory.
    pub fn of(state: &ClusterState) -> Self {
        let nodes = || state.nodes.values();
        let mut memory = nodes()
            .filter_map(|it| sections::MEMORY.on(it))
            .max_by_key(|it| it.revision)
            .unwrap_or_default();
        memory.acknowledged_ms = nodes()
            .filter_map(|it| sections::ACKNOWLEDGED.on(it))
            .fold(memory.acknowledged_ms, i64::max);
        memory.losses.retain(|it| it.at_ms > memory.acknowledged_ms);
        memory
    }
}
