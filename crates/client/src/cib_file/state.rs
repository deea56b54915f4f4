//! The cluster state that a CIB describes: the reverse of [`live_cib`].

use std::collections::BTreeMap;

use quorate_core::api::admin::LocalView;
use quorate_core::api::event::Digests;
use quorate_core::base::ids::{LogIndex, NodeName, RaftId};
use quorate_core::state::document::is_true;
use quorate_core::state::{
    ClusterState, Holder, Member, MemberRole, NodeStatus, OpRecord, Presence, ResourceRecord,
    TicketRecord,
};
use quorate_model::cib::{AttributeSet, Cib, Node, SetKind};
use quorate_model::status::{NodeState, OperationHistory, ResourceHistory};
use quorate_model::text::Text;
use quorate_model::xml;
use quorate_status::activity::{self, Role};

use crate::live_cib::{self, MEMBERSHIP};

/// The state, as seen from the node `name` at this time.
pub(super) fn of(mut cib: Cib, name: String, wall_ms: i64) -> (ClusterState, LocalView) {
    let attribute = |name: &str| {
        let found = cib.attributes.iter().find(|(known, _)| known == name);
        found.map(|(_, value)| value.as_str())
    };
    let number = |name| attribute(name).and_then(|n| n.parse().ok()).unwrap_or(0);
    let nodes = &cib.configuration.nodes;
    let leader = attribute("dc-uuid").and_then(|id| {
        let node = nodes.iter().find(|node| node.id == id);
        // A witness can lead without being listed. Its id is its name.
        let unlisted = id.parse::<u64>().is_err().then_some(id);
        node.map(|node| node.uname.as_str()).or(unlisted)
    });
    let local = LocalView {
        name,
        leader: leader.map(NodeName::from),
        has_quorum: attribute("have-quorum").is_some_and(is_true),
        wall_ms,
        version: env!("CARGO_PKG_VERSION").to_owned(),
        ..LocalView::default()
    };
    let mut state = ClusterState {
        applied: LogIndex(number("num_updates")),
        ..ClusterState::default()
    };
    state.document.revision = number("epoch");
    for (position, node) in (1..).zip(nodes) {
        let is_own = |status: &&NodeState| status.id == node.id || status.uname == node.uname;
        add_node(
            &mut state,
            node,
            cib.status.nodes.iter().find(is_own),
            position,
        );
    }
    for ticket in &cib.status.tickets {
        let record = TicketRecord {
            granted: ticket.granted.as_deref().is_some_and(is_true),
            last_granted: ticket.last_granted.as_ref().and_then(|at| at.parse().ok()),
        };
        state.tickets.insert(ticket.id.clone(), record);
    }
    cib.configuration.constraints.retain(|constraint| {
        let found = live_cib::as_move(constraint);
        let is_move = found.is_some();
        state.moves.extend(found);
        !is_move
    });
    state.document.text = xml::write::configuration(&cib.configuration);
    state.configuration = cib.configuration;
    state.cluster = state.option("cluster-name").unwrap_or_default().to_owned();
    (state, local)
}

fn add_node(state: &mut ClusterState, node: &Node, status: Option<&NodeState>, position: u64) {
    let mut extra = status.iter().flat_map(|status| &status.extra);
    let membership = extra.find(|(name, _)| name == MEMBERSHIP);
    let membership = membership.map(|(_, value)| value.as_str());
    if membership == Some("none") {
        return;
    }
    let name = NodeName(node.uname.clone());
    let member = Member {
        raft_id: RaftId(node.id.parse().unwrap_or(position)),
        role: MemberRole::Voter,
        is_witness: membership == Some("witness"),
        is_remote: membership == Some("remote") || node.kind.as_deref() == Some("remote"),
        ..Member::default()
    };
    let mut own = NodeStatus {
        permanent: attributes(&node.sets),
        ..NodeStatus::default()
    };
    if let Some(status) = status {
        own.presence = presence(status);
        own.transient = attributes(&status.transient);
        own.has_history = status.has_history;
        for history in &status.resources {
            let record = resource(history);
            let role = activity::of(&record, true).role;
            if role != Role::Stopped && matches!(own.presence, Presence::Online | Presence::Lost) {
                let holder = Holder {
                    may_be_promoted: role == Role::Promoted,
                    ..Holder::default()
                };
                let holders = state.holders.entry(history.id.to_string()).or_default();
                holders.insert(name.clone(), holder);
            }
            own.resources.insert(history.id.to_string(), record.into());
        }
    }
    state.members.insert(name.clone(), member);
    state.nodes.insert(name, own);
}

/// The unconditional attributes in these sets.
fn attributes(sets: &[AttributeSet]) -> BTreeMap<String, String> {
    let plain = |set: &&AttributeSet| set.kind == SetKind::Instance && set.rule.is_none();
    let pairs = sets.iter().rev().filter(plain).flat_map(|set| &set.pairs);
    pairs
        .filter_map(|pair| Some((pair.name.clone(), pair.value.clone()?)))
        .collect()
}

fn presence(status: &NodeState) -> Presence {
    // Since Pacemaker 2.1.7 these attributes hold the time at which the node joined, or 0.
    let is_set = |value: &Option<String>| {
        let is_time = |value: &str| value.parse::<u64>().is_ok_and(|time| time > 0);
        let value = value.as_deref();
        value.is_some_and(|value| value == "online" || is_true(value) || is_time(value))
    };
    let is_remote = status.crmd.is_none();
    match &status.in_cluster {
        None => Presence::Unseen,
        joined if is_set(joined) && (is_remote || is_set(&status.crmd)) => Presence::Online,
        _ if status.expected.as_deref() == Some("member") => Presence::Lost,
        _ => Presence::Left,
    }
}

fn resource(history: &ResourceHistory) -> ResourceRecord {
    let operations = history.operations.iter();
    ResourceRecord {
        class: history.class.to_string(),
        provider: owned(history.provider.as_ref()),
        agent: history.agent.to_string(),
        operations: operations
            .map(|one| (one.id.to_string(), operation(one).into()))
            .collect(),
        ..ResourceRecord::default()
    }
}

fn operation(history: &OperationHistory) -> OpRecord {
    let extra = history.extra.iter();
    let (took, others): (Vec<_>, Vec<_>) = extra
        .map(|(name, value)| (name.to_string(), value.to_string()))
        .partition(|(name, _)| name == "exec-time");
    OpRecord {
        key: history.key.as_ref().unwrap_or(&history.id).to_string(),
        operation: history.operation.to_string(),
        call_id: history.call_id,
        rc: history.rc,
        status: history.status,
        interval_ms: history.interval_ms,
        transition_key: owned(history.transition_key.as_ref()).unwrap_or_default(),
        exit_reason: owned(history.exit_reason.as_ref()).unwrap_or_default(),
        changed_wall_ms: history.last_rc_change.unwrap_or(0).saturating_mul(1_000),
        took_ms: took
            .first()
            .and_then(|(_, ms)| ms.parse().ok())
            .unwrap_or(0),
        digests: Some(Digests {
            all: owned(history.digest.as_ref()).unwrap_or_default(),
            restart: owned(history.restart_digest.as_ref()),
            secure: owned(history.secure_digest.as_ref()),
            force_restart: owned(history.force_restart.as_ref()),
            secure_params: owned(history.secure_params.as_ref()),
        }),
        migration: others,
        ..OpRecord::default()
    }
}

fn owned(text: Option<&Text>) -> Option<String> {
    text.map(ToString::to_string)
}
