//! The state of a node, as far as its `node_state` element and its attributes tell it.

use quorate_model::cib::{Configuration, SetKind};
use quorate_model::text::Text;
use quorate_model::{lease, status};

use super::presence::{self, is_set};
use super::{NodeState, Presence, Unclean};
use crate::resolve::{
    Attributes, Catalog, Clock, Cluster, Condition, Node, NodeId, NodeKind, Subject,
};
use crate::score::is_true;

/// What reading the state of a node depends on.
pub(super) struct Context<'a> {
    pub configuration: &'a Configuration,
    pub cluster: &'a Cluster,
    pub clock: &'a Clock,
    pub now: i64,
}

/// The state of a node, and the time at which it changes by itself. A remote node is offline until its connection is read.
pub(super) fn read(
    context: &Context<'_>,
    node: &Node,
    entry: Option<&status::NodeState>,
    is_leader: bool,
) -> (NodeState, Option<i64>) {
    let attributes = attributes(context, node, entry, is_leader);
    let get = |name: &str| attributes.get(name).map(Text::as_str);
    let extra = |name: &str| {
        let found = entry?.extra.iter().find(|it| it.0 == name);
        found.map(|it| it.1.as_str())
    };
    let shutdown = get("shutdown").filter(|it| *it != "0");
    let mut state = NodeState {
        is_listed: entry.is_some(),
        leased: extra(lease::NODE_ATTRIBUTE)
            .into_iter()
            .flat_map(str::split_whitespace)
            .map(str::to_owned)
            .collect(),
        standby: is_true(get("standby")),
        maintenance: is_true(get("maintenance")),
        shutdown: shutdown.map(|it| it.parse().unwrap_or(context.now)),
        fenced_at: extra("node_fenced")
            .and_then(|it| it.parse().ok())
            .filter(|it| *it != 0),
        ..NodeState::default()
    };
    let mut deadline = None;
    let cluster = context.cluster;
    match entry {
        _ if node.kind.is_remote() => {}
        None if cluster.fencing && cluster.startup_fencing => {
            state.unclean = Some(Unclean::NoState);
        }
        None => {}
        Some(entry) => {
            let is_leaving = state.shutdown.is_some();
            let must_terminate = get("terminate").is_some_and(is_set);
            state.expected_up = entry.expected.as_deref() == Some("member") && !is_leaving;
            (state.presence, state.unclean) =
                presence::of(entry, is_leaving, must_terminate, cluster.fencing);
            deadline =
                pending_deadline(entry, cluster).filter(|_| state.presence == Presence::Pending);
        }
    }
    if deadline.is_some_and(|it| it <= context.now) {
        (state.presence, state.unclean) = (Presence::Online, Some(Unclean::PendingTooLong));
        deadline = None;
    }
    if node.kind == NodeKind::Ping {
        state.unclean = None;
    }
    state.attributes = attributes;
    (state, deadline)
}

fn attributes(
    context: &Context<'_>,
    node: &Node,
    entry: Option<&status::NodeState>,
    is_leader: bool,
) -> Attributes {
    let mut attributes = node.attributes.clone();
    attributes.insert("#is_dc".into(), is_leader.to_string().into());
    let sets = entry.into_iter().flat_map(|it| &it.transient);
    let sets = context.configuration.in_order(sets, SetKind::Instance);
    for set in sets.into_iter().rev() {
        let rule = set.rule.as_ref();
        let condition =
            rule.map(|it| Condition::of(it, &Subject::default(), context.clock, &|_| None));
        if condition.is_none_or(|it| it.holds(&attributes)) {
            let settings = context.configuration.settings(set);
            attributes.extend(settings.map(|it| (it.name.into(), it.value.into())));
        }
    }
    if let Some(site) = attributes.get("site-name").cloned() {
        attributes.insert("#site-name".into(), site);
    }
    attributes
}

/// What a node provides: its transient utilization attributes over the configured ones.
pub(super) fn capacity(
    context: &Context<'_>,
    catalog: &Catalog,
    node: NodeId,
    entry: Option<&status::NodeState>,
) -> Vec<i64> {
    let mut capacity = catalog.node(node).capacity.clone();
    let sets = entry.into_iter().flat_map(|it| &it.transient);
    let sets = context.configuration.in_order(sets, SetKind::Utilization);
    for setting in sets
        .into_iter()
        .rev()
        .flat_map(|set| context.configuration.settings(set))
    {
        if let Some(kind) = catalog.capacities.iter().position(|it| it == setting.name) {
            capacity[kind] = setting.value.trim().parse().unwrap_or(0);
        }
    }
    capacity
}

/// When a member whose daemon has not appeared is fenced. `in_ccm` may hold the time at which it became a member.
fn pending_deadline(entry: &status::NodeState, cluster: &Cluster) -> Option<i64> {
    let since: i64 = entry.in_cluster.as_deref()?.parse().ok()?;
    let timeout = cluster.node_pending_timeout_ms;
    (since > 1 && timeout > 0 && !presence::has_daemon(entry))
        .then(|| since.saturating_add(super::seconds(timeout)))
}
