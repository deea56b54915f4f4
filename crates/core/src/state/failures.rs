//! What the history counts as a failure.
//!
//! `ID_last_failure_0` holds every result that was not expected, also a probe that found a healthy service.

use quorate_scheduler::configured::{Call, Configured, as_configured};

use crate::api::event::PROMOTED;
use crate::base::ids::{NodeName, base};
use crate::state::apply::undegraded;
use crate::state::facts;
use crate::state::{ClusterState, OpRecord, Presence, ResourceRecord};

/// Whether a result is that of a probe that found the service running and healthy, in either role.
#[must_use]
pub fn is_found_running(operation: &str, interval_ms: u64, (rc, status): (i32, i32)) -> bool {
    let is_probe = operation == "monitor" && interval_ms == 0;
    is_probe && status == 0 && matches!(undegraded(rc), 0 | PROMOTED)
}

/// Whether an exit code is "invalid parameter", "not installed" or "not configured".
#[must_use]
pub fn is_refusal(rc: i32) -> bool {
    matches!(rc, 2 | 5 | 6)
}

impl OpRecord {
    /// Whether this is a probe that found the service running and healthy. That is not a failure.
    #[must_use]
    pub fn is_found_running(&self) -> bool {
        is_found_running(&self.operation, self.interval_ms, (self.rc, self.status))
    }
}

impl ResourceRecord {
    /// The last failed operation of the resource with this id, unless it was cleaned up.
    #[must_use]
    pub fn last_failure(&self, id: &str) -> Option<&OpRecord> {
        let last: &OpRecord = self.operations.get(&format!("{id}_last_failure_0"))?;
        (!last.is_found_running()).then_some(last)
    }
}

/// An agent's refusal (`is_refusal`) of a resource that has not run on that node since.
#[derive(Debug, Clone, Copy)]
pub struct Refusal<'s> {
    /// The node.
    pub node: &'s NodeName,
    id: &'s str,
    record: &'s ResourceRecord,
    /// The failed operation.
    pub failure: &'s OpRecord,
}

/// The refusals of managed resources on nodes that are online.
#[must_use]
pub fn refusals(state: &ClusterState) -> Vec<Refusal<'_>> {
    let mut found = Vec::new();
    let online = state
        .nodes
        .iter()
        .filter(|(_, it)| it.presence == Presence::Online);
    for (node, status) in online {
        let records = status.resources.iter();
        for (id, record) in
            records.filter(|(_, it)| it.operations.values().any(|it| is_refusal(it.rc)))
        {
            let Some(failure) = record.last_failure(id).filter(|it| is_refusal(it.rc)) else {
                continue;
            };
            let is_stopped = record
                .operations
                .values()
                .all(|it| it.call_id <= failure.call_id || it.operation == "stop");
            if is_stopped {
                found.push(Refusal {
                    node,
                    id,
                    record,
                    failure,
                });
            }
        }
    }
    if !found.is_empty() {
        let unmanaged = facts::left_alone(&state.configuration);
        found.retain(|it| !unmanaged.contains(base(it.id)) && !facts::is_resting(state, it.node));
    }
    found
}

/// The nodes and resources of those refusals whose parameters or agent have changed since.
#[must_use]
pub fn corrected(
    state: &ClusterState,
    wall_ms: i64,
    refusals: &[Refusal<'_>],
) -> Vec<(NodeName, String)> {
    if refusals.is_empty() {
        return Vec::new();
    }
    let calls = refusals.iter().map(|it| Call {
        resource: it.id,
        node: &it.node.0,
        operation: &it.failure.operation,
        interval_ms: it.failure.interval_ms,
    });
    let cib = facts::cib(state, facts::Quorum::Has, wall_ms);
    let configured = as_configured(&cib, wall_ms / 1_000, calls);
    let differs = |refusal: &Refusal<'_>, now: &Configured| {
        let (record, digests) = (refusal.record, refusal.failure.digests.as_ref());
        let provider = record.provider.as_deref();
        (record.class.as_str(), provider, record.agent.as_str())
            != (
                now.class.as_str(),
                now.provider.as_deref(),
                now.agent.as_str(),
            )
            || digests.is_some_and(|digests| digests.all != now.digest)
    };
    let pairs = refusals.iter().zip(configured);
    pairs
        .filter(|(refusal, now)| now.as_ref().is_some_and(|now| differs(refusal, now)))
        .map(|(refusal, _)| (refusal.node.clone(), refusal.id.to_owned()))
        .collect()
}
