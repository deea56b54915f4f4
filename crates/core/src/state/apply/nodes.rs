//! Nodes come, are lost, leave and are fenced.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use super::{Change, owed, probes, unheard, void};
use crate::api::evidence::{Evidence, FenceOutcome};
use crate::api::reason::{NodeEvent, Refusal};
use crate::api::section::SectionKey;
use crate::base::ids::{Boot, Incarnation, NodeName};
use crate::base::seeded::{self, Bug};
use crate::base::shared::Shared;
use crate::state::devices::{self, Device};
use crate::state::{
    Certificate, ClusterState, FENCING_HISTORY_MAX, FenceRecord, NodeStatus, Presence,
    ResourceRecord,
};
use crate::state::{facts, leases, promises};

/// What a node's life leaves behind goes with it: history, transient attributes, holders.
fn forget_life(state: &mut ClusterState, node: &NodeName) {
    forget_all_but(state, node, &BTreeSet::new());
}

/// The same, but for resources that run on there: those it holds still, and their history says whether they are promoted.
fn forget_all_but(state: &mut ClusterState, node: &NodeName, kept: &BTreeSet<String>) {
    owed::ended(state, node, kept);
    if let Some(status) = state.nodes.get_mut(node) {
        status.resources.retain(|id, _| kept.contains(id));
        status.transient.clear();
        status.private.clear();
        status.retain_sections(SectionKey::is_durable);
        status.forget_fourth_level();
        status.has_history = false;
        status.recent.clear();
        status.watchdog_ms = None;
        status.runs_on = false;
        status.awaits_fencing = false;
        status.left_alone.clear();
    }
    release_all_but(state, node, kept);
}

pub(super) fn release(state: &mut ClusterState, node: &NodeName) {
    release_all_but(state, node, &BTreeSet::new());
}

fn release_all_but(state: &mut ClusterState, node: &NodeName, kept: &BTreeSet<String>) {
    state.holders.retain(|id, nodes| {
        if !kept.contains(id) {
            nodes.remove(node);
        }
        !nodes.is_empty()
    });
}

/// The histories of what nobody but this node may start: it was shut down in good order, under `shutdown-lock`.
pub(super) fn waiting_for(
    state: &ClusterState,
    node: &NodeName,
) -> BTreeMap<String, Shared<ResourceRecord>> {
    let locks = state.option("shutdown-lock");
    if !locks.is_some_and(crate::state::document::is_true) {
        return BTreeMap::new();
    }
    let is_locked = |record: &ResourceRecord| {
        let mut attributes = record.operations.values().flat_map(|done| &done.migration);
        attributes.any(|(name, _)| name == "shutdown-lock")
    };
    let records = state.nodes.get(node).map(|status| &status.resources);
    let records = records.into_iter().flatten();
    records
        .filter(|(_, record)| is_locked(record))
        .map(|(id, record)| (id.clone(), record.clone()))
        .collect()
}

pub(super) fn online(state: &ClusterState) -> Vec<NodeName> {
    let names = state.nodes.keys();
    names
        .filter(|name| state.is_online(name))
        .cloned()
        .collect()
}

/// What a node says of itself when it joins, as in the entry.
pub(super) struct Joined {
    pub incarnation: Incarnation,
    pub watchdog_ms: Option<u64>,
    pub wall_ms: i64,
    pub detection_ms: u64,
}

pub(super) fn node_up(state: &mut ClusterState, node: NodeName, joined: &Joined) -> Vec<Change> {
    let incarnation = joined.incarnation;
    if !state.members.contains_key(&node) {
        return void(Refusal::Stale);
    }
    let waiting = waiting_for(state, &node);
    let status = state.nodes.entry(node.clone()).or_default();
    let is_dead = |certificate: &Certificate| certificate.boot == incarnation.boot;
    let is_same_boot = status.incarnation.boot == incarnation.boot;
    if status.certificate.as_ref().is_some_and(is_dead)
        || (is_same_boot && !status.distrusted.is_empty())
    {
        return void(Refusal::Stale);
    }
    status.distrusted.clear();
    let before = std::mem::replace(&mut status.presence, Presence::Online);
    let has_left = matches!(before, Presence::Left | Presence::Expired);
    status.left_alone.clear();
    let ran_on = std::mem::take(&mut status.runs_on);
    status.awaits_fencing = false;
    status.lease.take_if(|_| !is_same_boot);
    if let Some(lease) = &mut status.lease {
        lease.lost_at = None;
    }
    leases::restore(state, &node);
    if !is_same_boot && !seeded::has(Bug::RebootKeepsHistory) {
        forget_life(state, &node);
        state.nodes.entry(node.clone()).or_default().resources = waiting;
    } else if is_same_boot && has_left {
        // While it was away somebody may have started by hand what it had stopped, or stopped what it had left running:
        // it is looked at anew.
        unheard::history_ends(state, &node);
        probes::after_absence(state, &node);
        let status = state.nodes.entry(node.clone()).or_default();
        status.resources.extend(waiting);
    } else if is_same_boot && ran_on && !facts::is_in_maintenance(state) {
        // The maintenance ended without it.
        probes::after_maintenance(state, vec![node.clone()]);
    }
    if is_same_boot && matches!(before, Presence::Lost | Presence::Expired) {
        unheard::taken_back(state, &node);
    }
    let applied = state.applied;
    let status = state.nodes.entry(node.clone()).or_default();
    if !is_same_boot {
        status.booted_at = applied;
        status.promised = None;
    }
    status.incarnation = incarnation;
    status.since_wall_ms = joined.wall_ms;
    status.reason = NodeEvent::Joined.stored();
    status.has_history = true;
    status.fence_failures = 0;
    status.unfence_failures = 0;
    status.watchdog_ms = joined.watchdog_ms;
    status.own_detection_ms = joined.detection_ms;
    status.transient.remove("shutdown");
    promises::loosen(state, |name| *name == node);
    vec![Change::Node(node)]
}

/// Whatever it was to stop has stopped. What it leaves alone may run there for ever.
pub(super) fn node_expired(
    state: &mut ClusterState,
    node: NodeName,
    boot: Boot,
    wall_ms: i64,
) -> Vec<Change> {
    let applied = state.applied;
    let status = state.nodes.entry(node.clone()).or_default();
    if status.incarnation.boot != boot || status.presence != Presence::Lost {
        return void(Refusal::Stale);
    }
    status.presence = Presence::Expired;
    status.ended_at = applied;
    status.since_wall_ms = wall_ms;
    let left_alone = std::mem::take(&mut status.left_alone);
    forget_all_but(state, &node, &left_alone);
    vec![Change::Node(node)]
}

pub(super) fn node_left(
    state: &mut ClusterState,
    node: NodeName,
    incarnation: Incarnation,
    wall_ms: i64,
) -> Vec<Change> {
    let applied = state.applied;
    let Some(status) = state.nodes.get_mut(&node) else {
        return void(Refusal::Stale);
    };
    if status.incarnation != incarnation || status.presence != Presence::Online {
        return void(Refusal::Stale);
    }
    status.presence = Presence::Left;
    status.ended_at = applied;
    status.since_wall_ms = wall_ms;
    status.reason = NodeEvent::ShutDown.stored();
    status.transient.clear();
    status.private.clear();
    status.retain_sections(SectionKey::is_durable);
    status.forget_fourth_level();
    // A device that it was still starting ends with it, and is no reason to fence it.
    status
        .resources
        .retain(|_, record| record.class != "stonith");
    vec![Change::Node(node)]
}

/// Nodes that could not be fenced, or not be let in again, with the devices that did not do it.
pub(crate) fn failing(state: &ClusterState) -> Vec<(NodeName, Vec<Vec<Device>>)> {
    let has_failed = |status: &NodeStatus| status.fence_failures > 0 || status.unfence_failures > 0;
    let failing = state.nodes.iter().filter(|(_, status)| has_failed(status));
    let with_devices = failing.map(|(node, _)| {
        let all = devices::for_log(state);
        let mut levels = devices::levels_among(&all, state, node);
        levels.push(devices::unfencing_among(&all, node));
        (node.clone(), levels)
    });
    with_devices.collect()
}

/// Whom other devices fence than those that were `failing` before the configuration changed.
pub(super) fn devices_changed(
    state: &mut ClusterState,
    before: Vec<(NodeName, Vec<Vec<Device>>)>,
) -> Vec<Change> {
    let now = failing(state);
    let mut changed = before;
    changed.retain(|known| !now.contains(known));
    try_anew(state, changed.into_iter().map(|(node, _)| node).collect())
}

/// What failed before says nothing of the next attempt: these nodes have all their attempts again.
fn try_anew(state: &mut ClusterState, nodes: Vec<NodeName>) -> Vec<Change> {
    for node in &nodes {
        if let Some(status) = state.nodes.get_mut(node) {
            status.fence_failures = 0;
            status.unfence_failures = 0;
        }
    }
    nodes.into_iter().map(Change::Node).collect()
}

/// The device works again, or somebody has seen to it.
pub(super) fn device_is_back(state: &mut ClusterState, id: &str) -> Vec<Change> {
    let mut nodes = failing(state);
    nodes.retain(|(_, levels)| levels.iter().flatten().any(|device| device.id == id));
    try_anew(state, nodes.into_iter().map(|(node, _)| node).collect())
}

/// Makes room for one more. That a device failed once more is the least news: such attempts go first, the oldest before the
/// others, so that a night with a dead device leaves the history of everything else.
pub(crate) fn make_room(history: &mut VecDeque<FenceRecord>, most: usize) {
    while history.len() >= most {
        let failed = |record: &FenceRecord| record.outcome.is_failed();
        let is_repeated = |(place, record): (usize, &FenceRecord)| {
            let is_same = |later: &FenceRecord| {
                later.target == record.target && later.boot == record.boot && failed(later)
            };
            failed(record) && history.iter().skip(place + 1).any(is_same)
        };
        let place = history.iter().enumerate().position(is_repeated);
        history.remove(place.unwrap_or(0));
    }
}

pub(super) fn fencing(state: &mut ClusterState, mut record: FenceRecord) -> Vec<Change> {
    if state.fencing.contains(&record) {
        return void(Refusal::Stale);
    }
    if record.outcome.is_failed() && seeded::has(Bug::FailedFencingCounts) {
        record.outcome = FenceOutcome::Confirmed(Evidence::PowerOff);
    }
    let target = record.target.clone();
    let applied = state.applied;
    let gates = devices::unfencing_among(&devices::for_log(state), &target);
    let is_used = |gate: &Device| record.devices.contains(&gate.id);
    let may_be_kept_out = gates.iter().any(is_used);
    // Who is powered on, by whatever switches its power, is not let in to its storage by that.
    let is_let_in = gates.iter().all(is_used);
    let mut changes = vec![Change::Fencing(target.clone())];
    // Of one that was removed before, nothing but the record is left.
    if let Some(status) = state.nodes.get_mut(&target) {
        changes.push(Change::Node(target.clone()));
        match &record.outcome {
            FenceOutcome::Confirmed(evidence) if record.action != "on" => {
                let is_this_life = status.incarnation.boot == record.boot;
                let certificate = Certificate {
                    boot: record.boot,
                    evidence: *evidence,
                    wall_ms: record.wall_ms,
                    by: record.devices.join(", "),
                };
                if is_this_life {
                    status.certificate = Some(certificate);
                    status.presence = Presence::Fenced;
                    status.ended_at = applied;
                    status.since_wall_ms = record.wall_ms;
                    status.reason.clone_from(&record.reason);
                    status.fence_failures = 0;
                    // Its devices may power it on again then. By another device's word two that lie would be asked in turns for ever.
                    if *evidence == Evidence::Operator {
                        status.distrusted.clear();
                    }
                    forget_life(state, &target);
                }
            }
            // This boot has to be let in still.
            FenceOutcome::Confirmed(_) if !is_let_in || status.incarnation.boot != record.boot => {}
            FenceOutcome::Confirmed(_) => {
                // The scheduler reads from it that nothing stands against starts there.
                let seconds = (record.wall_ms / 1_000).to_string();
                status
                    .transient
                    .insert("#node-unfenced".to_owned(), seconds);
                status.unfence_failures = 0;
            }
            // What was tried with an earlier boot says nothing of this one.
            FenceOutcome::Failed(_) if status.incarnation.boot != record.boot => {}
            FenceOutcome::Failed(_) if record.is_on() => {
                status.unfence_failures = status.failures_with(&record);
            }
            FenceOutcome::Failed(_) => {
                status.fence_failures = status.failures_with(&record);
                if may_be_kept_out {
                    // It runs on, and was kept from its storage before another device failed.
                    status.transient.remove("#node-unfenced");
                }
            }
            FenceOutcome::Refuted => {
                // The certificate was wrong: whatever ran there may run still.
                if let Some(certificate) = status.certificate.take() {
                    status
                        .distrusted
                        .extend(certificate.by.split(", ").map(str::to_owned));
                }
                status.presence = Presence::Lost;
                status.since_wall_ms = record.wall_ms;
                status.reason = NodeEvent::Refuted.stored();
            }
        }
    }
    make_room(&mut state.fencing, FENCING_HISTORY_MAX);
    state.fencing.push_back(record);
    changes
}

#[cfg(test)]
mod tests {
    use super::super::histories;
    use super::super::losses::{Loss, node_lost};
    use super::*;
    use crate::base::ids::LogIndex;
    use crate::state::Holder;

    fn record(target: &str, boot: u64, outcome: FenceOutcome) -> FenceRecord {
        FenceRecord {
            target: target.into(),
            boot: Boot(boot),
            action: "reboot".to_owned(),
            devices: Vec::new(),
            by: "n3".into(),
            reason: String::new(),
            outcome,
            wall_ms: 0,
            took_ms: 0,
            is_ordered: false,
        }
    }

    /// Seed 1798153573162: an operator ended his work when the node was cut off, and the next leader had never met it: nobody can say what it has
    /// heard since it booted.
    #[test]
    fn whom_a_leader_has_never_met_has_heard_of_nothing_since_it_booted() {
        for (ended_at, is_left) in [(4, false), (6, true)] {
            let mut state = ClusterState::default();
            let status = NodeStatus {
                booted_at: LogIndex(5),
                ..NodeStatus::default()
            };
            state.nodes.insert("n1".into(), status);
            let holder = Holder::default();
            let holders = [("n1".into(), holder)];
            state.holders.insert("db".to_owned(), holders.into());
            state.managed_since = [("db".to_owned(), LogIndex(ended_at))].into();
            let loss = Loss {
                reason: String::new(),
                wall_ms: 0,
                is_doubted: false,
                applied: None,
                staying: Vec::new(),
            };
            node_lost(&mut state, "n1".into(), Incarnation::default(), loss);
            let status = &state.nodes[&NodeName::from("n1")];
            assert_eq!(status.left_alone.contains("db"), is_left);
        }
    }

    /// Its return, or a cleanup before that, forgets the failure that blocks the database; the node has not heard of that, and leaves it running.
    #[test]
    fn who_is_lost_before_it_hears_that_its_failure_is_forgotten_keeps_what_it_holds() {
        let node = NodeName::from("n1");
        for (is_cleaned, heard, is_left) in [(false, 8, true), (false, 9, false), (true, 8, true)] {
            let mut record = ResourceRecord::default();
            let failure = crate::state::OpRecord::default().into();
            record
                .operations
                .insert("db_last_failure_0".to_owned(), failure);
            let status = NodeStatus {
                presence: Presence::Expired,
                resources: [("db".to_owned(), record.into())].into(),
                ..NodeStatus::default()
            };
            let text = "primitive db ocf:heartbeat:mysql\nproperty stonith-enabled=false\n";
            let mut state = ClusterState {
                configuration: crate::state::document::derive(text),
                applied: LogIndex(9),
                ..ClusterState::default()
            };
            state
                .members
                .insert(node.clone(), crate::state::Member::default());
            state.nodes.insert(node.clone(), status);
            let holders = [(node.clone(), Holder::default())];
            state.holders.insert("db".to_owned(), holders.into());
            let joined = Joined {
                incarnation: Incarnation::default(),
                watchdog_ms: None,
                wall_ms: 0,
                detection_ms: 0,
            };
            if is_cleaned {
                unheard::cleaned(&mut state, LogIndex(9), &node);
                let configured = histories::configured(&state);
                histories::forget(&mut state, &node, None, &configured);
            }
            node_up(&mut state, node.clone(), &joined);
            let loss = Loss {
                reason: String::new(),
                wall_ms: 0,
                is_doubted: false,
                applied: Some(LogIndex(heard)),
                staying: Vec::new(),
            };
            node_lost(&mut state, node.clone(), Incarnation::default(), loss);
            assert_eq!(state.nodes[&node].left_alone.contains("db"), is_left);
        }
    }

    /// Seed 1798066588527 of pairs: a device took so long to start that it was through when all else had gone, and its node was fenced
    /// since it was thought to be active there.
    #[test]
    fn of_who_has_left_no_fence_device_is_active() {
        let mut state = ClusterState::default();
        let record = |class: &str| {
            let class = class.to_owned();
            Shared::from(ResourceRecord {
                class,
                ..ResourceRecord::default()
            })
        };
        let status = NodeStatus {
            presence: Presence::Online,
            resources: [("ipmi", "stonith"), ("db", "ocf")]
                .map(|(id, class)| (id.to_owned(), record(class)))
                .into(),
            ..NodeStatus::default()
        };
        let life = status.incarnation;
        state.nodes.insert("n1".into(), status);
        node_left(&mut state, "n1".into(), life, 0);
        let left: Vec<&String> = state.nodes[&NodeName::from("n1")]
            .resources
            .keys()
            .collect();
        assert_eq!(left, ["db"]);
    }

    /// A night with a dead device: who was fenced before it, and when, was not known any more in the morning.
    #[test]
    fn failures_do_not_push_out_of_the_history_what_was_fenced() {
        let mut state = ClusterState::default();
        let confirmed = record("n2", 1, FenceOutcome::Confirmed(Evidence::PowerOff));
        fencing(&mut state, confirmed.clone());
        for number in 0..2 * FENCING_HISTORY_MAX {
            let failed = FenceOutcome::Failed(number.to_string());
            fencing(&mut state, record("n1", 1, failed));
        }
        assert_eq!(state.fencing.len(), FENCING_HISTORY_MAX);
        assert_eq!(state.fencing[0], confirmed);
        let last = (2 * FENCING_HISTORY_MAX - 1).to_string();
        let newest = state.fencing.back().expect("a record");
        assert_eq!(newest.outcome, FenceOutcome::Failed(last));
    }
}
