//! The running cluster as a CIB: its stored configuration, plus what Pacemaker would keep there too.
//!
//! Members, permanent node attributes, moves and bans are not in the configuration's text. They are added here.

use std::collections::BTreeSet;

use quorate_core::api::admin::LocalView;
use quorate_core::base::ids::NodeName;
use quorate_core::state::facts::{self, Quorum, member_named};
use quorate_core::state::{ClusterState, MoveRecord};
use quorate_model::cib::{Cib, Constraint, Extra, Location, Node, Rule, RulePart};
use quorate_model::crm::constraint_id;
use quorate_model::status::NodeState;

/// An attribute of `node_state` for nodes that are not ordinary members: `witness`, `remote` or `none`.
pub(crate) const MEMBERSHIP: &str = "quorate-membership";

/// The newest feature set with which Debian 12's own tools still change a file.
pub const FEATURE_SET: &str = "3.16.1";

/// The option set that the cluster adds when every node has a watchdog.
const WATCHDOG_SET: &str = "have-watchdog";

/// The CIB, as this node sees it.
pub fn of(state: &ClusterState, local: &LocalView) -> Cib {
    let quorum = match local.has_quorum {
        true => Quorum::Has,
        false => Quorum::Lost,
    };
    let mut cib = facts::cib(state, quorum, local.wall_ms);
    // The scheduler's input has internal additions to resources and options, which must not be copied back.
    let scheduled = std::mem::replace(&mut cib.configuration, state.configuration.clone());
    let configuration = &mut cib.configuration;
    let watchdog = scheduled
        .options
        .into_iter()
        .rfind(|set| set.id == WATCHDOG_SET);
    if state.option(WATCHDOG_SET).is_none() {
        configuration.options.extend(watchdog);
    }
    let stored = state.configuration.constraints.iter().map(constraint_id);
    let stored: BTreeSet<&str> = stored.collect();
    for constraint in scheduled.constraints {
        let id = constraint_id(&constraint);
        if !stored.contains(id) {
            configuration
                .constraints
                .push(with_expiry(state, constraint));
        }
    }
    let configured = std::mem::replace(&mut configuration.nodes, scheduled.nodes);
    for status in &mut cib.status.nodes {
        mark(state, status);
    }
    for node in configured {
        let is_it = |shown: &Node| shown.uname.eq_ignore_ascii_case(&node.uname);
        if !configuration.nodes.iter().any(is_it) {
            cib.status.nodes.push(bystander(state, &node));
            configuration.nodes.push(node);
        }
    }
    let leader = local.leader.as_ref().map(|leader| {
        let node = configuration
            .nodes
            .iter()
            .find(|node| node.uname == leader.0);
        let id = node.map_or(&leader.0, |node| &node.id);
        ("dc-uuid".to_owned(), id.clone())
    });
    let own = [("crm_feature_set", FEATURE_SET), ("admin_epoch", "0")];
    let own = own.map(|(name, value)| (name.to_owned(), value.to_owned()));
    cib.attributes.extend(own.into_iter().chain(leader));
    cib
}

fn mark(state: &ClusterState, status: &mut NodeState) {
    let member = member_named(state, &status.uname).and_then(|name| state.members.get(name));
    let membership = match member {
        None => "none",
        Some(member) if member.is_witness => "witness",
        Some(member) if member.is_remote => "remote",
        Some(_) => return,
    };
    status.extra.push((MEMBERSHIP.into(), membership.into()));
}

/// The status of a configured node that cannot run resources: a witness, or a node that has not joined. Without one,
/// a scheduler that reads this CIB would fence the node.
fn bystander(state: &ClusterState, node: &Node) -> NodeState {
    let mut status = NodeState {
        id: node.id.clone(),
        uname: node.uname.clone(),
        in_cluster: Some("false".into()),
        crmd: Some("offline".into()),
        join: Some("down".into()),
        expected: Some("down".into()),
        ..NodeState::default()
    };
    mark(state, &mut status);
    status
}

/// The scheduler's constraint for a move has no end, because it is dropped when the move expires.
fn with_expiry(state: &ClusterState, constraint: Constraint) -> Constraint {
    match (&constraint, state.moves.get(constraint_id(&constraint))) {
        (Constraint::Location(location), Some(record)) if record.expires_wall_ms.is_some() => {
            let record = MoveRecord {
                resource: location.resource.clone().unwrap_or_default(),
                ..record.clone()
            };
            move_constraint(&location.id, &record)
        }
        _ => constraint,
    }
}

/// The constraint that stands for a move or ban.
pub(crate) fn move_constraint(id: &str, record: &MoveRecord) -> Constraint {
    let mut location = Location {
        id: id.to_owned(),
        resource: Some(record.resource.clone()),
        ..Location::default()
    };
    let end = record.expires_wall_ms.map(|ms| ms / 1_000);
    let Some(end) = end.and_then(|seconds| jiff::Timestamp::from_second(seconds).ok()) else {
        location.node = Some(record.node.0.clone());
        location.score = Some(record.score.clone());
        return Constraint::Location(location);
    };
    let node = RulePart::Expression {
        id: format!("{id}-node"),
        attribute: "#uname".into(),
        operation: "eq".into(),
        value: Some(record.node.0.clone()),
        value_type: None,
        value_source: None,
    };
    let date = RulePart::Date {
        id: format!("{id}-end"),
        operation: Some("lt".into()),
        start: None,
        end: Some(end.to_string()),
        duration: None,
        spec: None,
    };
    location.rules.push(Rule {
        id: format!("{id}-rule"),
        id_ref: None,
        boolean: Some("and".into()),
        score: Some(record.score.clone()),
        score_attribute: None,
        role: None,
        parts: vec![node, date],
        extra: Extra::new(),
    });
    Constraint::Location(location)
}

/// The move or ban that a constraint stands for, with its id.
pub fn as_move(constraint: &Constraint) -> Option<(String, MoveRecord)> {
    let Constraint::Location(location) = constraint else {
        return None;
    };
    let (node, score, expires_wall_ms) = match location.rules.as_slice() {
        [] => (location.node.as_ref()?, location.score.as_ref()?, None),
        [rule] => match rule.parts.as_slice() {
            [
                RulePart::Expression {
                    attribute,
                    operation,
                    value: Some(node),
                    ..
                },
                RulePart::Date { end: Some(end), .. },
            ] if attribute == "#uname" && operation == "eq" => {
                let end = end.replace(" +", "+").replace(" -", "-");
                let end = end.parse::<jiff::Timestamp>().ok()?.as_millisecond();
                (node, rule.score.as_ref()?, Some(end))
            }
            _ => return None,
        },
        _ => return None,
    };
    let resource = location.resource.clone()?;
    let expected = match score.as_str() {
        "INFINITY" => format!("cli-prefer-{resource}"),
        "-INFINITY" => format!("cli-ban-{resource}-on-{node}"),
        _ => return None,
    };
    let is_for_all_roles = matches!(location.role.as_deref(), None | Some("Started"));
    let record = MoveRecord {
        resource,
        node: NodeName(node.clone()),
        score: score.clone(),
        expires_wall_ms,
        who: String::new(),
    };
    (location.id == expected && is_for_all_roles).then_some((expected, record))
}
