//! What a node does that is cut off from the others. It makes this plan for itself; where nobody fences it the leader makes it, too, to know what
//! goes on there (`docs/decisions/0064`).

use std::collections::BTreeSet;

use quorate_model::cib::Cib;
use quorate_policy::Options;
use quorate_policy::plan::{ActionKind, Plan};

use crate::facts::{self, Quorum, base};
use crate::ids::NodeName;
use crate::orders;
use crate::planner::Scheduler;
use crate::state::{ClusterState, Presence, ResourceRecord};

/// The state as that node must act on it: the others are gone, and it runs what the log says that it may hold.
#[must_use]
pub fn state_of(state: &ClusterState, own: &NodeName) -> ClusterState {
    let mut alone = state.clone();
    // What they held is no reason to leave it alone here: a resource may just have come from there.
    for nodes in alone.holders.values_mut() {
        nodes.retain(|name, _| name == own);
    }
    for (name, node) in &mut alone.nodes {
        if name != own {
            node.presence = Presence::Left;
            node.resources.clear();
            continue;
        }
        // The log may say already that it was lost: of such a node nothing would be stopped.
        node.presence = Presence::Online;
        if !crate::seeded::has(crate::seeded::Bug::LocalStopForgets) {
            state.held_by(own).for_each(|id| node.has_begun(id));
        }
    }
    alone
}

/// Without fencing every `no-quorum-policy` counts as `stop`: no other would leave a resource one owner.
pub fn has_to_stop(cib: &mut Cib) {
    facts::set_option(&mut cib.configuration, "no-quorum-policy", "stop");
}

/// The plan for such a state, at this wall time (Unix milliseconds).
#[must_use]
pub fn plan(alone: &ClusterState, cib: &Cib, wall_ms: i64, scheduler: Scheduler) -> Plan {
    let options = Options {
        now: wall_ms / 1_000,
        own_rules: true,
        to_probe: facts::to_probe(alone, &[]),
        ..Options::default()
    };
    orders::without_numbers(scheduler(cib, &options))
}

/// What a lost node does not stop although it has had the time, beside what the log knows to be left alone there: what a rule had left alone
/// at its loss or has now, what is blocked by a failure, and whatever that needs. Only the scheduler knows all reasons.
#[must_use]
pub fn staying(state: &ClusterState, node: &NodeName, wall_ms: i64) -> Vec<String> {
    let Some(status) = state.node(node) else {
        return Vec::new();
    };
    let mut alone = state_of(state, node);
    // This is made within a step of the leader, and of a thousand members the others would take most of the time.
    alone.members.retain(|name, _| name == node);
    alone.nodes.retain(|name, _| name == node);
    assume_running(&mut alone, node);
    // The node tries once more, and nothing says that this works.
    let has_failed_to_stop = |record: &ResourceRecord| {
        let last = record.operations.values().max_by_key(|known| known.call_id);
        last.is_some_and(|last| last.operation == "stop" && (last.rc, last.status) != (0, 0))
    };
    if let Some(own) = alone.nodes.get_mut(node) {
        let records = status.resources.iter();
        let failed = records.filter(|(_, record)| has_failed_to_stop(record));
        own.resources
            .extend(failed.map(|(id, record)| (id.clone(), record.clone())));
    }
    let left_alone: Vec<&str> = status.left_alone.iter().map(|id| base(id)).collect();
    let mut staying = BTreeSet::new();
    for wall_ms in [status.since_wall_ms, wall_ms] {
        let mut cib = facts::cib(&alone, Quorum::Lost, wall_ms);
        has_to_stop(&mut cib);
        // It may not have heard that they are managed again.
        facts::leave_alone(&mut cib.configuration, &left_alone);
        let plan = plan(&alone, &cib, wall_ms, quorate_policy::schedule);
        let stops = plan.actions.iter().filter(|it| it.kind == ActionKind::Stop);
        let stopped: BTreeSet<&str> = stops
            .filter_map(|stop| Some(base(&stop.resource.as_ref()?.id)))
            .collect();
        staying.extend(state.held_by(node).filter(|id| !stopped.contains(base(id))));
    }
    staying.into_iter().map(str::to_owned).collect()
}

/// What it holds without a history it looks at first, and may find running.
fn assume_running(alone: &mut ClusterState, node: &NodeName) {
    let held: Vec<String> = alone.held_by(node).map(str::to_owned).collect();
    let Some(status) = alone.nodes.get_mut(node) else {
        return;
    };
    for id in held {
        let record = status.resources.entry(id.clone()).or_default();
        if !record.agent.is_empty() {
            continue;
        }
        let mut primitives = alone.configuration.primitives();
        let configured = primitives.find(|primitive| primitive.id == base(&id));
        // Of another agent than is configured it is stopped all the same.
        let or_any = |name: Option<&String>| name.map_or("unknown", String::as_str).to_owned();
        record.class = or_any(configured.and_then(|own| own.class.as_ref()));
        record.provider = configured.and_then(|own| own.provider.clone());
        record.agent = or_any(configured.and_then(|own| own.agent.as_ref()));
        status.has_begun(&id);
    }
}
