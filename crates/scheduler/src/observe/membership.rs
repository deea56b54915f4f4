//! The state of a node, as far as its `node_state` element and its attributes tell it.

use quorate_model::cib::{Configuration, SetKind};
use quorate_model::status;
use quorate_model::text::Text;

use super::{NodeState, Presence, Unclean};
use crate::resolve::{
    Attributes, Catalog, Clock, Cluster, Condition, Node, NodeId, NodeKind, Subject,
};
use crate::score::{is_true, parse_bool};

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
            let signs = Signs::read(entry, &state, get("terminate").is_some_and(is_set));
            state.expected_up = signs.is_expected && !signs.is_leaving;
            (state.presence, state.unclean) = match cluster.fencing {
                true => signs.with_fencing(),
                false => signs.without_fencing(),
            };
            deadline = signs
                .pending_deadline(cluster)
                .filter(|_| state.presence == Presence::Pending);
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

/// True, or a number other than 0.
fn is_set(text: &str) -> bool {
    parse_bool(text).unwrap_or_else(|| crate::score::parse(text) != 0)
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

/// The fields of a member's `node_state`.
struct Signs<'a> {
    /// `in_ccm`.
    is_member: Option<bool>,
    /// `in_ccm` where it is a time.
    member_since: Option<i64>,
    /// `crmd`.
    has_daemon: bool,
    join: &'a str,
    is_expected: bool,
    is_leaving: bool,
    must_terminate: bool,
}

impl<'a> Signs<'a> {
    fn read(entry: &'a status::NodeState, state: &NodeState, must_terminate: bool) -> Self {
        let member = entry.in_cluster.as_deref();
        Signs {
            is_member: member.map(is_set),
            member_since: member.and_then(|it| it.parse().ok()).filter(|it| *it > 1),
            has_daemon: (entry.crmd.as_deref()).is_some_and(|it| it == "online" || is_set(it)),
            join: entry.join.as_deref().unwrap_or("down"),
            is_expected: entry.expected.as_deref() == Some("member"),
            is_leaving: state.shutdown.is_some(),
            must_terminate,
        }
    }

    /// A node that was not expected to be up, or that asked to shut down, may be absent. Any other absence is a failure.
    fn with_fencing(&self) -> (Presence, Option<Unclean>) {
        use Presence::{Offline, Online, Pending};
        let is_member = self.is_member == Some(true);
        let unclean = |why| (if is_member { Online } else { Offline }, Some(why));
        let is_gone = !is_member && !self.has_daemon;
        match self.join {
            _ if self.is_leaving && self.has_daemon => (Online, None),
            _ if self.is_leaving => (Offline, None),
            _ if self.is_member.is_none() => unclean(Unclean::NeverSeen),
            "banned" => unclean(Unclean::Refused),
            "down" if self.must_terminate && is_gone => (Offline, None),
            _ if self.must_terminate => unclean(Unclean::Requested),
            _ if !self.is_expected && is_gone => (Offline, None),
            _ if !self.is_expected => (Pending, None),
            _ if !is_member => unclean(Unclean::Lost),
            _ if !self.has_daemon => unclean(Unclean::DaemonLost),
            "member" => (Online, None),
            _ => (Pending, None),
        }
    }

    /// Without fencing, a node that is not a full member is assumed to run nothing.
    fn without_fencing(&self) -> (Presence, Option<Unclean>) {
        match (self.is_member, self.has_daemon) {
            (Some(true), true) if self.join == "member" => (Presence::Online, None),
            (Some(true), false) if self.is_expected && !self.is_leaving => {
                (Presence::Offline, Some(Unclean::DaemonLost))
            }
            _ => (Presence::Offline, None),
        }
    }

    /// When a member whose daemon has not appeared is fenced.
    fn pending_deadline(&self, cluster: &Cluster) -> Option<i64> {
        let since = self.member_since.filter(|_| !self.has_daemon)?;
        let timeout = Some(cluster.node_pending_timeout_ms).filter(|it| *it > 0)?;
        Some(since.saturating_add(super::seconds(timeout)))
    }
}
