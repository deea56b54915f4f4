//! What a node does that is cut off from the others, and how long that takes. Its promise is based on this plan (decision 0066).

use std::collections::BTreeSet;

use quorate_model::cib::{Cib, Primitive};
use quorate_scheduler::plan::{ActionKind, Plan};
use quorate_scheduler::{Memory, Options};

use crate::api::plan::Scheduler;
use crate::base::ids::{NodeName, base};
use crate::base::lease::{PATIENCE, on_any_clock};
use crate::base::seeded::{self, Bug};
use crate::state::facts::{self, Quorum};
use crate::state::{ClusterState, Presence, ResourceRecord};
use crate::state::{devices, instances, leases, probes};

/// The state as that node must act on it: the others are gone, and it runs what the log says that it may hold.
#[must_use]
pub fn state_of(state: &ClusterState, own: &NodeName) -> ClusterState {
    let mut alone = state.clone();
    leases::restore(&mut alone, own);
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
        if !seeded::has(Bug::LocalStopForgets) {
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

/// The plan for such a state, at this wall time (Unix milliseconds). With `manages_all`, nothing in it is left alone or blocked.
#[must_use]
pub fn plan(
    alone: &ClusterState,
    cib: &Cib,
    wall_ms: i64,
    manages_all: bool,
    scheduler: Scheduler,
) -> Plan {
    let options = Options {
        now: wall_ms / 1_000,
        manages_all,
        to_probe: probes::to_probe(alone, &[]),
        ..Options::default()
    };
    instances::without_numbers(scheduler(&Memory::default(), cib, &options))
}

/// The resources on which a plan runs one of these kinds of action.
#[must_use]
pub fn subjects<'p>(plan: &'p Plan, kinds: &[ActionKind]) -> BTreeSet<&'p str> {
    let actions = plan.actions.iter().filter(|it| kinds.contains(&it.kind));
    let resources = actions.filter_map(|action| action.resource.as_ref());
    resources.map(|resource| resource.id.as_str()).collect()
}

/// The longest that a node may take to stop all that it may be running, one after the other.
#[must_use]
pub fn stop_ms(state: &ClusterState, node: &NodeName, wall_ms: i64) -> u64 {
    let cib = facts::cib(state, Quorum::Has, wall_ms);
    let longer_ms = state.node(node).map_or(0, |it| it.stops_longer_ms);
    quorate_scheduler::duration::together_ms(&cib, wall_ms / 1_000, &operations(state, node))
        .saturating_add(longer_ms)
}

/// The time from the loss of an unfenced node until it has finished stops that take `stop_ms`. It allows for the longer wait of a node that
/// still expects to be fenced.
#[must_use]
pub fn stopped_after_ms(detection_ms: u64, stop_ms: u64) -> u64 {
    on_any_clock(stop_ms.saturating_add((1 + PATIENCE) * detection_ms))
}

/// The time from the loss of a node until its watchdog has reset it. `None` unless the node is lost and recovery relies on its watchdog.
#[must_use]
pub fn reset_after_ms(state: &ClusterState, node: &NodeName, detection_ms: u64) -> Option<u64> {
    let status = state.node(node)?;
    let watchdog_ms = status.watchdog_ms?;
    let is_awaited = status.presence == Presence::Lost
        && !status.runs_on
        && facts::is_fencing_enabled(state)
        // The node may not know that the device is gone: then it feeds its watchdog for ever.
        && !status.had_device
        && (devices::levels(state, node).is_empty() || status.fence_failures > 0 && facts::has_watchdog_fallback(state));
    // Its lease may have been extended up to the moment of the loss.
    is_awaited.then(|| on_any_clock(2 * detection_ms.max(status.detection_ms) + watchdog_ms))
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
        let record = state.record(node, resource);
        if record.is_none_or(|record| record.operations.is_empty()) {
            operations.push((resource, "monitor"));
        }
        operations.extend([(resource, "demote"), (resource, "stop")]);
    }
    operations
}

/// Whether the history says that a stop would not work: the last one has failed, or the agent cannot be run.
#[must_use]
pub fn cannot_stop(record: &ResourceRecord) -> bool {
    let last = record.operations.values().max_by_key(|known| known.call_id);
    last.is_some_and(|last| last.operation == "stop" && (last.rc, last.status) != (0, 0))
        || facts::is_blind(record)
}

/// What a node does not stop.
#[derive(Debug, Default)]
pub struct Staying {
    /// The instances.
    pub resources: BTreeSet<String>,
    /// After this many milliseconds a rule or a failure timeout may change the answer.
    pub lasts_ms: Option<u64>,
}

/// What a node that is lost at this wall time (Unix milliseconds) does not stop: what is left alone, be it by a rule, what is
/// blocked by a failure, and whatever that needs. Only the scheduler knows all reasons.
#[must_use]
pub fn staying(state: &ClusterState, node: &NodeName, detection_ms: u64, wall_ms: i64) -> Staying {
    let mut staying = Staying::default();
    let Some(status) = state.node(node) else {
        return staying;
    };
    let mut alone = state_of(state, node);
    // This is made within a step of the leader, and of a thousand members the others would take most of the time.
    alone.members.retain(|name, _| name == node);
    alone.nodes.retain(|name, _| name == node);
    instances::limit_anonymous(&mut alone.configuration);
    assume_running(&mut alone, node);
    // The node tries once more, and nothing says that this works.
    let records = status.resources.iter();
    for (id, record) in records.filter(|(_, it)| cannot_stop(it)) {
        if let Some(own) = alone.nodes.get_mut(node) {
            own.resources.insert(id.clone(), record.clone());
        }
        // Nor that it sees more when it looks once more.
        let holder = alone.holders.get_mut(id).and_then(|it| it.get_mut(node));
        if let Some(holder) = holder.filter(|_| facts::is_blind(record)) {
            holder.is_open = false;
        }
    }
    let mut add = |wall_ms: i64| {
        let mut cib = facts::cib(&alone, Quorum::Lost, wall_ms);
        has_to_stop(&mut cib);
        let plan = plan(&alone, &cib, wall_ms, false, Memory::schedule);
        let stopped = subjects(&plan, &[ActionKind::Stop]);
        let others = state.held_by(node).filter(|id| !stopped.contains(id));
        staying.resources.extend(others.map(str::to_owned));
        let change_ms = plan.recheck_at?.saturating_mul(1_000);
        Some(change_ms.abs_diff(wall_ms))
    };
    // A rule may take effect while the node is stopping.
    if let Some(lasts_ms) = add(wall_ms) {
        let wait_ms = stopped_after_ms(detection_ms, stop_ms(state, node, wall_ms));
        let later_ms = add(wall_ms.saturating_add_unsigned(wait_ms));
        staying.lasts_ms = Some(later_ms.map_or(lasts_ms, |it| it.min(lasts_ms)));
    }
    staying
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
