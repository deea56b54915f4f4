//! What a node does that is cut off from the others. It makes this plan for itself; where nobody fences it the leader makes it, too, to know what
//! goes on there (decision 0066).

use std::collections::BTreeSet;

use quorate_model::cib::{Cib, Primitive};
use quorate_scheduler::plan::{ActionKind, Plan};
use quorate_scheduler::{Memory, Options};

use crate::api::plan::Scheduler;
use crate::base::ids::{NodeName, base};
use crate::state::facts::{self, Quorum};
use crate::state::{ClusterState, Presence, ResourceRecord};
use crate::state::{instances, probes};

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
        if !crate::base::seeded::has(crate::base::seeded::Bug::LocalStopForgets) {
            state.held_by(own).for_each(|id| node.has_begun(id));
        }
    }
    alone
}

/// Without fencing every `no-quorum-policy` counts as `stop`, and every resource needs a quorum: nothing else would leave it one owner.
pub fn has_to_stop(cib: &mut Cib) {
    facts::set_option(&mut cib.configuration, "no-quorum-policy", "stop");
    let is_service = |own: &Primitive| own.class.as_deref() != Some("stonith");
    facts::set_meta(&mut cib.configuration, ("requires", "quorum"), is_service);
}

/// The plan for such a state, at this wall time (Unix milliseconds).
#[must_use]
pub fn plan(alone: &ClusterState, cib: &Cib, wall_ms: i64, scheduler: Scheduler) -> Plan {
    let options = Options {
        now: wall_ms / 1_000,
        own_rules: true,
        to_probe: probes::to_probe(alone, &[]),
        ..Options::default()
    };
    instances::without_numbers(scheduler(&Memory::default(), cib, &options))
}

/// All that a node may have to do until it has stopped what it may be running, each with its resource. What is under way there ends first.
#[must_use]
pub fn operations<'s>(state: &'s ClusterState, node: &NodeName) -> Vec<(&'s str, &'static str)> {
    let mut operations = Vec::new();
    for (resource, nodes) in &state.holders {
        let Some(holder) = nodes.get(node) else {
            continue;
        };
        let resource = resource.as_str();
        if holder.is_open {
            let arrives = holder.source.is_some();
            operations.push((resource, if arrives { "migrate_from" } else { "start" }));
        }
        let mut targets = nodes.values();
        if targets.any(|target| target.awaited_source(state.applied) == Some(node)) {
            operations.push((resource, "migrate_to"));
        }
        // After a cleanup the node looks at it before it stops it.
        let record = state.node(node).and_then(|it| it.resources.get(resource));
        if record.is_none_or(|record| record.operations.is_empty()) {
            operations.push((resource, "monitor"));
        }
        operations.extend([(resource, "demote"), (resource, "stop")]);
    }
    operations
}

/// What a node that is lost now does not stop at one of these wall times (Unix milliseconds): what is left alone, be it by a rule, what is
/// blocked by a failure, and whatever that needs. Only the scheduler knows all reasons.
#[must_use]
pub fn staying(state: &ClusterState, node: &NodeName, times: [i64; 2]) -> Vec<String> {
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
    let records = status.resources.iter();
    for (id, record) in records.filter(|(_, it)| has_failed_to_stop(it) || facts::is_blind(it)) {
        if let Some(own) = alone.nodes.get_mut(node) {
            own.resources.insert(id.clone(), record.clone());
        }
        // Nor that it sees more when it looks once more.
        let holder = alone.holders.get_mut(id).and_then(|it| it.get_mut(node));
        if let Some(holder) = holder.filter(|_| facts::is_blind(record)) {
            holder.is_open = false;
        }
    }
    let mut staying = BTreeSet::new();
    for wall_ms in times {
        let mut cib = facts::cib(&alone, Quorum::Lost, wall_ms);
        has_to_stop(&mut cib);
        let plan = plan(&alone, &cib, wall_ms, quorate_scheduler::Memory::schedule);
        let stops = plan.actions.iter().filter(|it| it.kind == ActionKind::Stop);
        let stopped: BTreeSet<&str> = stops
            .filter_map(|stop| Some(stop.resource.as_ref()?.id.as_str()))
            .collect();
        staying.extend(state.held_by(node).filter(|id| !stopped.contains(id)));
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
