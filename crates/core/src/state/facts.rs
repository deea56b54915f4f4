//! The facts for the policy: the replicated state as an information base.

mod alone;
mod retry;
mod revoked;
mod unfencing;
mod unknown;
mod witness;

use std::collections::{BTreeMap, BTreeSet};

use quorate_model::cib::{
    AttributeSet, Cib, CloneChild, Configuration, Constraint, Extra, Location, Node, Pair,
    Primitive, Resource, Rule, SetKind,
};
use quorate_model::remote;
use quorate_model::sets::names_of;
use quorate_model::status::{
    HistoryExtra, NodeState, OperationHistory, RESTART_FOR, ResourceHistory, Status, TicketState,
};
use quorate_model::text::{Interner, Text};

use crate::base::ids::{NodeName, base};
use crate::base::level::Level;
use crate::base::seeded::{self, Bug};
use crate::base::shared::Shared;
use crate::state::{ClusterState, NodeStatus, OpRecord, Presence, ResourceRecord};
use crate::state::{document, probes};

pub use alone::{
    Rules, cannot_look, is_blind, is_left_alone, is_promoted, is_resting, left_alone,
    left_alone_where, left_running, resting_nodes, runs_on, tells_promoted, unwatched,
    what_is_left_running, why_left_alone,
};
pub(crate) use unknown::record_of;
pub use witness::takes_part;

/// Milliseconds between two decisions without a reason, where nothing is configured.
const RECHECK_MS: u64 = 900_000;

/// The transient attribute in which a node tells what `check` wants to know of its host. No rule of a configuration
/// speaks of it, and nobody decides by it.
pub const HOST_FACTS: &str = "#host-facts";

/// The transient attribute in which a node with a Galera server tells after how many milliseconds that server misses a
/// dead one: from its option files, which only its host has.
pub const MISSED_AFTER_MS: &str = "#host-galera-misses-after-ms";

/// Whether an attribute is a host's own word, and nothing that the scheduler or an operator works with.
fn is_host_word(name: &str) -> bool {
    [HOST_FACTS, MISSED_AFTER_MS].contains(&name)
        || crate::state::devices::reported::is_report(name)
}

/// What the deciding node knows beyond the log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Quorum {
    /// A majority (or what stands in for it) is there.
    Has,
    /// It is not.
    Lost,
}

/// The histories of an earlier information base, and the records that they were written of. In a large cluster most of
/// them are the same at the next decision: these are taken over.
#[derive(Debug, Default)]
pub struct Histories {
    nodes: BTreeMap<NodeName, Vec<(Shared<ResourceRecord>, ResourceHistory)>>,
    /// Names of resources, agents and operations: every node has the same.
    names: Interner,
}

impl Histories {
    /// Takes the histories back from an information base that nobody needs any more.
    pub fn keep(&mut self, state: &ClusterState, nodes: Vec<NodeState>) {
        self.nodes.clear();
        let mut open = probes::without_result(state);
        for (id, holders) in &state.holders {
            let holders = holders.iter().filter(|(_, holder)| holder.is_open);
            open.extend(holders.map(|(node, _)| (node, id.as_str())));
        }
        for node in nodes {
            let name = NodeName(node.uname);
            let Some(status) = state.nodes.get(&name) else {
                continue;
            };
            // Both are sorted by id; a record that did not count has no history.
            let mut written = node.resources.into_iter().peekable();
            let pairs = status.resources.iter().filter_map(|(id, record)| {
                let history = written.next_if(|history| history.id == *id)?;
                // Of what is open a plan believes something else than the record says.
                (!open.contains(&(&name, id.as_str()))).then(|| (record.clone(), history))
            });
            let pairs = pairs.collect();
            self.nodes.insert(name, pairs);
        }
    }

    /// The histories of a node, written anew only where the record is another one.
    fn of(&mut self, name: &NodeName, node: &NodeStatus) -> Vec<ResourceHistory> {
        let names = &mut self.names;
        let mut earlier = self
            .nodes
            .remove(name)
            .unwrap_or_default()
            .into_iter()
            .peekable();
        let says_something =
            |(_, record): &(&String, &Shared<ResourceRecord>)| !record.operations.is_empty();
        let records = node.resources.iter().filter(says_something);
        let written = records.map(|(id, record)| {
            // Both are sorted by id.
            while earlier
                .next_if(|(_, history)| history.id.as_str() < id.as_str())
                .is_some()
            {}
            let same = |(of, history): &(Shared<ResourceRecord>, ResourceHistory)| {
                history.id == *id && of.is_same(record)
            };
            match earlier.next_if(same) {
                Some((_, history)) => history,
                None => history(name, id, record, names),
            }
        });
        written.collect()
    }
}

/// Builds the information base at this wall time (Unix milliseconds).
#[must_use]
pub fn cib(state: &ClusterState, quorum: Quorum, wall_ms: i64) -> Cib {
    cib_with(state, quorum, wall_ms, &mut Histories::default())
}

fn cib_with(state: &ClusterState, quorum: Quorum, wall_ms: i64, histories: &mut Histories) -> Cib {
    let mut configuration = state.configuration.clone();
    // Refused by `check` and `apply`, but for those who insist: nothing could be decided beside them.
    remote::leave_out(&mut configuration);
    // The same: a plan must fence where the core waits for that, and only there.
    for set in configuration
        .options
        .iter_mut()
        .filter(|set| set.rule.is_some())
    {
        set.pairs
            .retain(|pair| names_of("fencing-enabled").all(|name| name != pair.name));
    }
    configuration.nodes = nodes(state);
    configuration
        .constraints
        .extend(state.moves.iter().filter_map(|(id, record)| {
            let is_over = record.expires_wall_ms.is_some_and(|end| end <= wall_ms);
            (!is_over).then(|| move_constraint(&state.configuration, id, record))
        }));
    configuration.constraints.extend(witness::bans(state));
    alone::leave(&mut configuration, state);
    retry::add(&mut configuration, state);
    revoked::ban(&mut configuration, state);
    if has_watchdogs(state) {
        set_option(&mut configuration, "have-watchdog", "true");
    }
    let have_quorum = if quorum == Quorum::Has { "1" } else { "0" };
    let mut cib = Cib {
        attributes: vec![
            ("validate-with".to_owned(), "pacemaker-3.9".to_owned()),
            ("epoch".to_owned(), state.document.revision.to_string()),
            ("num_updates".to_owned(), state.applied.to_string()),
            ("have-quorum".to_owned(), have_quorum.to_owned()),
        ],
        configuration,
        status: Status {
            nodes: state
                .nodes
                .iter()
                .filter(|(name, _)| takes_part(state, name))
                .filter_map(|(name, node)| node_state(state, name, node, histories))
                .collect(),
            tickets: state
                .tickets
                .iter()
                .map(|(id, ticket)| TicketState {
                    id: id.clone(),
                    granted: Some(ticket.granted.to_string()),
                    last_granted: ticket.last_granted.map(|at| at.to_string()),
                    standby: None,
                    extra: Extra::new(),
                })
                .collect(),
        },
    };
    unfencing::add(&mut cib, state);
    cib
}

/// The same for a new plan. An intent that is open still was not begun, or its result is lost: what is known of its
/// resource there does not count, so that it is probed (see `to_probe`). Except for what is `under_way`: there the plan is made as if
/// it had not begun. And what is not configured any more is probed by nobody: it counts as running, so that it is stopped. So does what a
/// lost node may have begun, or holds without a history: nobody can look there, and what it needs is not to be stopped before that node is off.
///
/// The same for equal state and time, whatever is in `earlier`.
#[must_use]
pub fn cib_for_plan(
    state: &ClusterState,
    under_way: &[(NodeName, String)],
    wall_ms: i64,
    earlier: &mut Histories,
) -> Cib {
    let to_look_at = probes::without_result(state);
    let is_open = |node: &NodeName, resource: &str| {
        let is_it = |(at, what): &(NodeName, String)| at == node && what == resource;
        to_look_at.contains(&(node, resource)) && !under_way.iter().any(is_it)
    };
    let mut settled = std::borrow::Cow::Borrowed(state);
    for (name, node) in &state.nodes {
        let is_lost = node.presence == Presence::Lost;
        if node.presence != Presence::Online && !is_lost {
            continue;
        }
        for resource in node.resources.keys().filter(|id| is_open(name, id)) {
            let base = base(resource);
            let is_configured = state.configuration.primitives().any(|own| own.id == base)
                && !crate::state::instances::is_surplus(state, resource);
            let Some(status) = settled.to_mut().nodes.get_mut(name) else {
                continue;
            };
            if is_lost {
                // What was about to arrive there by a live migration runs where it came from, as long as that one may run anything.
                let holders = state.holders.get(resource);
                let source = holders.and_then(|nodes| nodes.get(name)?.source.as_deref());
                let has_source = source
                    .zip(holders)
                    .is_some_and(|(source, nodes)| nodes.contains_key(source));
                if !has_source {
                    status.has_begun(resource);
                }
            } else if is_configured {
                status.resources.remove(resource);
            } else {
                status.has_begun(resource);
            }
        }
    }
    for (name, id, record) in unknown::forgotten_on_lost(state) {
        if let Some(status) = settled.to_mut().nodes.get_mut(name) {
            status.resources.insert(id.to_owned(), record.into());
            status.has_begun(id);
        }
    }
    cib_with(&settled, Quorum::Has, wall_ms, earlier)
}

/// Sets a cluster option, whatever the operator's document says of it.
pub(crate) fn set_option(configuration: &mut Configuration, name: &str, value: &str) {
    for set in &mut configuration.options {
        set.pairs.retain(|pair| pair.name != name);
    }
    let mut set = empty_set(SetKind::Cluster, name.to_owned());
    set.pairs.push(pair_of(name, name, value));
    configuration.options.push(set);
}

/// Sets a meta attribute of some primitives, whatever the operator's document says of it.
pub(crate) fn set_meta(
    configuration: &mut Configuration,
    (name, value): (&str, &str),
    is_meant: impl Fn(&Primitive) -> bool,
) {
    each_primitive(configuration, |member| {
        if is_meant(member) {
            let id = format!("{}-own-{name}", member.id);
            let mut set = empty_set(SetKind::Meta, id.clone());
            set.pairs.push(pair_of(&id, name, value));
            // The greatest score counts, and among equals the last set.
            set.score = Some("INFINITY".to_owned());
            member.sets.push(set);
        }
    });
}

/// Every node that may run resources has armed a watchdog: each makes an end of itself when its lease has ended. Who is
/// known to be gone runs nothing, and says anew whether it has one when it is back.
fn has_watchdogs(state: &ClusterState) -> bool {
    let may_run = |node: &NodeStatus| matches!(node.presence, Presence::Online | Presence::Lost);
    let mut seen = state
        .nodes
        .iter()
        .filter(|(name, node)| takes_part(state, name) && may_run(node))
        .peekable();
    seen.peek().is_some() && seen.all(|(_, node)| node.watchdog_ms.is_some())
}

fn move_constraint(
    configuration: &Configuration,
    id: &str,
    record: &crate::state::MoveRecord,
) -> Constraint {
    // What a clone multiplies may be there as numbered instances only, and a constraint on it would hold for nothing.
    let clone = crate::state::view::clone_of(configuration, &record.resource);
    Constraint::Location(Location {
        id: id.to_owned(),
        resource: Some(clone.map_or(&record.resource, |clone| &clone.id).clone()),
        node: Some(record.node.0.clone()),
        score: Some(record.score.clone()),
        ..Location::default()
    })
}

/// The configured nodes with the attributes that were set at run time, and the members that the
/// configuration does not name.
fn nodes(state: &ClusterState) -> Vec<Node> {
    let mut nodes: Vec<Node> = Vec::new();
    for configured in &state.configuration.nodes {
        let member = member_named(state, &configured.uname);
        let mut node = configured.clone();
        if let Some(name) = member {
            if !takes_part(state, name) {
                continue;
            }
            node.uname.clone_from(&name.0);
            // Pacemaker reached it through a connection; here it has joined by itself.
            node.kind.take_if(|kind| kind == "remote");
            if node.id.is_empty() {
                node.id.clone_from(&name.0);
            }
            overlay(&mut node, state.nodes.get(name));
            nodes.push(node);
        } else if configured
            .kind
            .as_deref()
            .is_some_and(|kind| kind != "member" && kind != "remote")
        {
            nodes.push(node);
        }
    }
    let configured: BTreeSet<String> = nodes.iter().map(|node| node.uname.clone()).collect();
    for (name, status) in &state.nodes {
        let is_there = configured.contains(&name.0);
        if is_there || !state.members.contains_key(name) || !takes_part(state, name) {
            continue;
        }
        let mut node = Node {
            id: name.0.clone(),
            uname: name.0.clone(),
            ..Node::default()
        };
        overlay(&mut node, Some(status));
        nodes.push(node);
    }
    nodes
}

/// The member that a configuration means; names differ in case at most.
#[must_use]
pub fn member_named<'a>(state: &'a ClusterState, name: &str) -> Option<&'a NodeName> {
    state
        .members
        .get_key_value(name)
        .map(|(member, _)| member)
        .or_else(|| {
            state
                .members
                .keys()
                .find(|member| member.0.eq_ignore_ascii_case(name))
        })
}

fn overlay(node: &mut Node, status: Option<&NodeStatus>) {
    let Some(status) = status else { return };
    let wants_to_leave = status.retired_at.is_some()
        || status
            .transient
            .get("shutdown")
            .is_some_and(|value| value != "0");
    // Whoever leaves takes nothing any more and gives up what it has: what standby says, too.
    let leaving = wants_to_leave.then(|| ("standby".to_owned(), "on".to_owned()));
    let permanent = status
        .permanent
        .iter()
        .filter(|(name, _)| !(wants_to_leave && *name == "standby"))
        .map(|(name, value)| (name.clone(), value.clone()));
    for (name, value) in permanent.chain(leaving) {
        let (name, value) = (&name, &value);
        let sets = node.sets.iter_mut();
        let sets = sets.filter(|set| set.kind == SetKind::Instance && set.rule.is_none());
        let mut is_written = false;
        for pair in sets
            .flat_map(|set| &mut set.pairs)
            .filter(|pair| pair.name == *name)
        {
            pair.value = Some(value.clone());
            is_written = true;
        }
        if is_written {
            continue;
        }
        let id = format!("nodes-{}", node.id);
        let set = match node.sets.iter().position(|set| set.id == id) {
            Some(position) => &mut node.sets[position],
            None => {
                node.sets.push(empty_set(SetKind::Instance, id.clone()));
                node.sets.last_mut().expect("a set was just added")
            }
        };
        set.pairs.push(pair_of(&id, name, value));
    }
}

/// Changes the primitives that are configured, but for those of bundles.
fn each_primitive(configuration: &mut Configuration, mut change: impl FnMut(&mut Primitive)) {
    for resource in &mut configuration.resources {
        match resource {
            Resource::Primitive(primitive) => change(primitive),
            Resource::Group(group) => group.members.iter_mut().for_each(&mut change),
            Resource::Clone(clone) => match &mut clone.child {
                CloneChild::Primitive(primitive) => change(primitive),
                CloneChild::Group(group) => group.members.iter_mut().for_each(&mut change),
            },
            Resource::Bundle(_) | Resource::Template(_) => {}
        }
    }
}

fn empty_set(kind: SetKind, id: String) -> AttributeSet {
    AttributeSet {
        kind,
        id,
        id_ref: None,
        score: None,
        rule: None::<Rule>,
        pairs: Vec::new(),
        extra: Extra::new(),
    }
}

fn pair_of(set: &str, name: &str, value: &str) -> Pair {
    Pair {
        id: Some(format!("{set}-{name}")),
        id_ref: None,
        name: name.to_owned(),
        value: Some(value.to_owned()),
    }
}

fn node_state(
    state: &ClusterState,
    name: &NodeName,
    node: &NodeStatus,
    histories: &mut Histories,
) -> Option<NodeState> {
    let id = state
        .configuration
        .nodes
        .iter()
        .find(|configured| configured.uname.eq_ignore_ascii_case(&name.0))
        .filter(|configured| !configured.id.is_empty())
        .map_or_else(|| name.0.clone(), |configured| configured.id.clone());
    let (in_cluster, crmd, join, expected) = match node.presence {
        Presence::Unseen => return None,
        Presence::Online => ("true", "online", "member", "member"),
        Presence::Lost if seeded::has(Bug::LostIsGone) => ("false", "offline", "down", "down"),
        Presence::Lost => ("false", "offline", "down", "member"),
        Presence::Fenced | Presence::Left | Presence::Expired => {
            ("false", "offline", "down", "down")
        }
    };
    let mut transient = Vec::new();
    if !node.transient.is_empty() {
        let set_id = format!("status-{id}");
        let mut set = empty_set(SetKind::Instance, set_id.clone());
        for (name, value) in node
            .transient
            .iter()
            .filter(|(name, _)| !is_host_word(name))
        {
            set.pairs.push(pair_of(&set_id, name, value));
        }
        transient.push(set);
    }
    Some(NodeState {
        id,
        uname: name.0.clone(),
        in_cluster: Some(in_cluster.to_owned()),
        crmd: Some(crmd.to_owned()),
        join: Some(join.to_owned()),
        expected: Some(expected.to_owned()),
        extra: revoked::coverage(node),
        transient,
        resources: histories.of(name, node),
        has_history: node.has_history,
    })
}

fn history(
    node: &NodeName,
    id: &str,
    record: &ResourceRecord,
    names: &mut Interner,
) -> ResourceHistory {
    let mut operations: Vec<OperationHistory> = record
        .operations
        .iter()
        .map(|(op_id, operation)| operation_history(node, op_id, operation, names))
        .collect();
    operations.sort_by_key(|operation| operation.call_id);
    let attributes = operations.iter().flat_map(|operation| &operation.extra);
    let lock = attributes
        .filter(|(name, _)| name == "shutdown-lock")
        .cloned();
    let restart = record.restart_for.as_deref();
    let restart = restart.map(|who| (names.text(RESTART_FOR), who.into()));
    ResourceHistory {
        id: names.text(id),
        class: names.text(&record.class),
        provider: record.provider.as_deref().map(|name| names.text(name)),
        agent: names.text(&record.agent),
        container: None,
        extra: lock.take(1).chain(restart).collect(),
        operations: operations.into(),
    }
}

fn operation_history(
    node: &NodeName,
    id: &str,
    record: &OpRecord,
    names: &mut Interner,
) -> OperationHistory {
    let digests = record.digests.clone().unwrap_or_default();
    let mut extra: HistoryExtra = vec![("exec-time".into(), record.took_ms.to_string().into())];
    let migration = record.migration.iter();
    extra.extend(migration.map(|(name, value)| (name.into(), value.into())));
    OperationHistory {
        id: names.text(id),
        key: Some(names.text(&record.key)),
        operation: names.text(&record.operation),
        call_id: record.call_id,
        rc: record.rc,
        status: record.status,
        interval_ms: record.interval_ms,
        transition_key: Some(record.transition_key.as_str().into()),
        transition_magic: Some(
            format!("{}:{};{}", record.status, record.rc, record.transition_key).into(),
        ),
        exit_reason: given(&record.exit_reason),
        last_rc_change: Some(record.changed_wall_ms / 1_000),
        on_node: Some(names.text(&node.0)),
        // Empty, not absent: what a service that was taken over was started with is not known, and no reason to
        // restart it.
        digest: Some(digests.all.as_str().into()),
        restart_digest: digests.restart.map(Into::into),
        secure_digest: digests.secure.map(Into::into),
        force_restart: digests.force_restart.map(Into::into),
        secure_params: digests.secure_params.map(Into::into),
        extra,
    }
}

/// A text where there is one.
fn given(text: &str) -> Option<Text> {
    (!text.is_empty()).then(|| text.into())
}

/// Whether the operator wants the whole cluster left alone.
#[must_use]
pub fn is_in_maintenance(state: &ClusterState) -> bool {
    state
        .option("maintenance-mode")
        .is_some_and(document::is_true)
}

/// How often everything is decided anew without a reason, in milliseconds (`cluster-recheck-interval`); `u64::MAX`: never.
#[must_use]
pub fn recheck_ms(state: &ClusterState) -> u64 {
    let every = state.option("cluster-recheck-interval");
    match every.and_then(document::milliseconds) {
        None => RECHECK_MS,
        Some(0) => u64::MAX,
        Some(every) => every,
    }
}

/// Whether the operator has fencing enabled (Pacemaker's default: yes).
#[must_use]
pub fn is_fencing_enabled(state: &ClusterState) -> bool {
    state
        .option("stonith-enabled")
        .is_none_or(document::is_true)
}

/// Whether a watchdog counts after a node's fence devices have failed. A node of a pair has no lease while it fences its peer.
#[must_use]
pub fn has_watchdog_fallback(state: &ClusterState) -> bool {
    state.level >= Level::THIRD
        && state
            .option("watchdog-fallback")
            .is_some_and(document::is_true)
        && state.voters().count() > 2
}

#[cfg(test)]
mod tests;
