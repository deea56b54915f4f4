//! The picture of a cluster at one moment: what is blocked, nodes, resources, failures.

use std::collections::BTreeMap;

use quorate_core::api::admin::LocalView;
use quorate_core::api::reason::{FenceCause, NodeEvent};
use quorate_core::base::ids::NodeName;
use quorate_core::state::facts::{self, Quorum};
use quorate_core::state::{ClusterState, MemberRole, NodeStatus, Presence};
use quorate_model::crm::mask_inline;
use quorate_problem::{Area, Problem};
use quorate_scheduler::standing::{self, Standing};
use serde::Serialize;

use super::activity::{self, Pending, Role};
use super::backup::Backups;
use super::credentials::Credentials;
use super::failed::{CallStatus, ExitCode};
use super::galera::Galera;
use super::problems::{self, holds_up_nothing};
use super::resources::{self, Kind};
use super::services::{self, Reports, ServiceLine};
use super::treatment::{self, Controls, Management, Modes, Restrictions};

/// Everything that `status` shows.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct Picture {
    /// The cluster's name.
    pub cluster: String,
    /// Unix milliseconds.
    pub at_ms: i64,
    /// Whose view it is.
    pub seen_from: String,
    /// Who leads.
    pub leader: Option<String>,
    /// A quorum answers.
    pub has_quorum: bool,
    /// Number of the last log entry that is applied here.
    pub applied: u64,
    /// The last entry of this node's log, applied or not.
    pub last_entry: LastEntry,
    /// All problems, with their consequences.
    pub blocked: Vec<Problem>,
    /// The services that users know, if hosts probe them.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub services: Vec<ServiceLine>,
    /// The hosts of each replicated service, by resource.
    #[serde(
        skip_serializing_if = "BTreeMap::is_empty",
        serialize_with = "services::replicas::serialize"
    )]
    pub replicas: BTreeMap<String, quorate_model::services::replicas::Replicas>,
    /// The nodes.
    pub nodes: Vec<NodeLine>,
    /// The resources, in the order of the configuration.
    pub resources: Vec<ResourceLine>,
    /// Actions that failed and were not cleaned up.
    pub failures: Vec<Failure>,
    /// Moves and bans that hold.
    pub moves: Vec<MoveLine>,
    /// What runs now.
    pub running: Vec<String>,
    /// Resources are left alone.
    pub is_maintenance: bool,
    /// Fencing is disabled by the operator.
    pub is_unprotected: bool,
    /// Resources that are active but no longer configured.
    pub orphans: Vec<ResourceLine>,
    /// The clusters of `ocf:quorate:galera`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub galera: Vec<Galera>,
    /// The database's backups, if the cluster makes any.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub backups: Option<Backups>,
    /// The certificates and token keys of a site's services.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub credentials: Option<Credentials>,
    /// An import of databases that has not ended.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub import: Option<crate::import::Import>,
    /// This site and its second site.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub second_site: Option<crate::second_site::SecondSite>,
    /// The clients that the database has recently refused for lack of TLS.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub refused_logins: Vec<crate::logins::RefusedLogin>,
    /// Servers that run an older program than the one installed.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub outdated: Vec<crate::outdated::Outdated>,
    /// Tickets, bans and `stop-all-resources`.
    #[serde(flatten)]
    pub controls: Controls,
    /// The scheduler's reading of the state.
    #[serde(skip)]
    pub standing: Standing,
}

/// Where a log ends. Of two logs the one that ends in the later term is ahead; in the same term, the longer one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct LastEntry {
    /// The term in which it was written.
    pub term: u64,
    /// Its number.
    pub index: u64,
}

named! {
    /// How a node stands, in one word. [`Modes`] has what applies besides.
    pub enum NodeState {
        /// It may run resources.
        Online = "online",
        /// It is online, and runs no resources.
        Standby = "standby",
        /// It is online, and its resources are left alone.
        Maintenance = "maintenance",
        /// It is online, and has not yet reported what it runs.
        Pending = "pending",
        /// It runs nothing.
        Offline = "OFFLINE",
        /// It does not answer, and may still run what it held.
        Unclean = "UNCLEAN (offline)",
    }
}

/// A node.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct NodeLine {
    /// Its name.
    pub name: String,
    /// How it stands.
    pub state: NodeState,
    /// It is there.
    pub is_online: bool,
    /// It may still run what it held.
    pub is_unclean: bool,
    /// It is unclean, but its lease has ended and it holds nothing else.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_released: bool,
    /// Votes only.
    pub is_witness: bool,
    /// It runs resources and never votes.
    pub is_remote: bool,
    /// It follows, and does not vote yet.
    pub is_learner: bool,
    /// Why it stands there.
    pub reason: String,
    /// The stable code of `reason`.
    pub code: &'static str,
    /// Since when, Unix milliseconds; 0 if unknown.
    pub since_ms: i64,
    /// Links over which it does not answer, of all.
    pub links_down: Vec<u8>,
    /// Standby, maintenance, shutdown and health.
    #[serde(flatten)]
    pub modes: Modes,
}

/// A resource.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct ResourceLine {
    /// Its id.
    pub id: String,
    /// What it is.
    pub kind: Kind,
    /// How deep in groups and clones.
    pub depth: usize,
    /// `ocf:heartbeat:IPaddr2`.
    pub spec: String,
    /// Its class is `stonith`.
    #[serde(skip)]
    pub is_fence_device: bool,
    /// Where it is active.
    pub active: Vec<Active>,
    /// The configuration wants it stopped (`target-role=Stopped`).
    pub is_disabled: bool,
    /// Copies of it may be promoted.
    #[serde(skip)]
    pub is_promotable: bool,
    /// Its copies are told apart by their numbers.
    #[serde(skip)]
    pub is_unique: bool,
    /// Whether the cluster acts on it.
    #[serde(flatten)]
    pub management: Management,
    /// What restricts where and how it runs.
    #[serde(flatten)]
    pub restrictions: Restrictions,
}

/// An active instance.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct Active {
    /// The instance.
    pub id: String,
    /// Where.
    pub node: String,
    /// Role.
    pub role: Role,
    /// Whether the cluster acts on it.
    #[serde(flatten)]
    pub management: Management,
    /// Its last action failed.
    pub is_failed: bool,
    /// The node is unclean: it may or may not run there.
    pub is_uncertain: bool,
    /// This node has no quorum, and knows only what the other node reported before that.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_stale: bool,
    /// What it is being made.
    pub pending: Option<Pending>,
}

/// A failed action.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct Failure {
    /// `db_monitor_20000`.
    pub key: String,
    /// The resource.
    pub resource: String,
    /// `start`, `monitor` ...
    pub operation: String,
    /// Milliseconds between its runs; 0 if it does not recur.
    pub interval_ms: u64,
    /// Where.
    pub node: String,
    /// Exit code.
    pub rc: i32,
    /// The same, shown in words.
    pub result: ExitCode,
    /// Whether the call ran to its end.
    pub status: CallStatus,
    /// Number of the call.
    pub call_id: i64,
    /// The agent's reason.
    pub exit_reason: String,
    /// Its code, if Quorate gave the reason; otherwise `other`.
    pub code: &'static str,
    /// When, Unix milliseconds.
    pub at_ms: i64,
    /// Milliseconds it took.
    pub took_ms: u64,
    /// Tail of its output.
    pub output: String,
}

/// A move or ban.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct MoveLine {
    /// The id of its constraint.
    pub id: String,
    /// The resource.
    pub resource: String,
    /// The node.
    pub node: String,
    /// It may not run there (otherwise: it should).
    pub is_ban: bool,
    /// Unix milliseconds of its end; none: it stays.
    pub expires_ms: Option<i64>,
    /// Who asked.
    pub who: String,
}

impl Picture {
    /// Draws it.
    pub fn new(state: &ClusterState, local: &LocalView) -> Self {
        let cib = facts::cib(state, Quorum::Has, local.wall_ms);
        let standing = standing::of(&cib, &crate::inputs::options(local.wall_ms / 1_000));
        let nodes: Vec<NodeLine> = names(state)
            .map(|name| node_line(state, local, name, Modes::of(state, &standing, name)))
            .collect();
        let lines = |lines| resource_lines(state, local, &nodes, &standing, lines);
        let resources = lines(resources::lines(&state.configuration));
        let orphans = lines(treatment::orphans(state, &standing));
        let failures = failures(state);
        let mut blocked = problems::of_nodes(state, local);
        problems::add_resources(&mut blocked, state, local, &resources, &failures);
        let galera = Galera::all(state, &standing, local.has_quorum);
        blocked.splice(0..0, galera.iter().flat_map(|it| it.blocked.clone()));
        blocked.extend(problems::procedures::unfinished(state));
        let backups = Backups::of(state, local.wall_ms);
        blocked.extend(backups.iter().flat_map(|it| it.blocked.clone()));
        let credentials = Credentials::of(state, &nodes, local.wall_ms);
        blocked.extend(credentials.iter().flat_map(|it| it.blocked.clone()));
        let mut picture = Self {
            services: Vec::new(),
            import: crate::import::Import::of(state, &nodes),
            second_site: None,
            cluster: state.cluster.clone(),
            at_ms: local.wall_ms,
            seen_from: local.name.clone(),
            leader: local.leader.as_ref().map(|n| n.0.clone()),
            has_quorum: local.has_quorum,
            applied: state.applied.0,
            last_entry: LastEntry {
                term: local.last_entry.0.0,
                index: local.last_entry.1.0,
            },
            blocked,
            galera,
            backups,
            credentials,
            refused_logins: crate::logins::all(state, local.wall_ms),
            outdated: crate::outdated::all(state, &resources),
            resources,
            failures,
            moves: moves(state, local.wall_ms),
            running: local
                .transition
                .as_ref()
                .map(|t| t.running.clone())
                .unwrap_or_default(),
            is_maintenance: standing.settings.is_maintenance,
            is_unprotected: !quorate_core::state::facts::is_fencing_enabled(state),
            nodes,
            orphans,
            controls: Controls::of(state, &standing),
            standing,
            replicas: BTreeMap::new(),
        };
        let reports = Reports::of(state, local);
        picture.services = services::lines(state, &reports, &picture);
        picture.replicas = services::replicas(state, &reports);
        picture
            .blocked
            .extend(services::problems(state, &reports, &picture));
        picture.second_site = crate::second_site::SecondSite::of(&reports);
        picture.blocked.extend(
            picture
                .second_site
                .iter()
                .flat_map(|pair| pair.problems.clone()),
        );
        let import = picture.import.iter();
        picture
            .blocked
            .extend(import.filter_map(crate::import::Import::problem));
        let services = services::known(state, &picture);
        problems::link(&mut picture.blocked, state, &services);
        picture
    }

    /// A service cannot work. Less redundancy does not count: it can be what the operator has asked for. Nor do the probes,
    /// which lag behind the command that asks this.
    pub fn has_outage(&self) -> bool {
        let is_probed =
            |problem: &Problem| matches!(problem.code.area(), Area::Probes | Area::Broker);
        (self.blocked.iter()).any(|problem| problem.is_critical() && !is_probed(problem))
    }

    /// The problem to name where there is room for one: the cause of the first critical problem, or else of the first.
    pub fn main_problem(&self) -> Option<&Problem> {
        let folded = quorate_problem::fold(&self.blocked).into_iter();
        let most_severe = folded.min_by_key(|folded| std::cmp::Reverse(folded.severity()));
        most_severe.map(|folded| folded.cause)
    }

    /// Something needs an operator.
    pub fn needs_attention(&self) -> bool {
        !self.has_quorum || !self.blocked.is_empty() || self.nodes.iter().any(|n| n.is_unclean)
    }
}

/// Members, and nodes that left something behind.
fn names(state: &ClusterState) -> impl Iterator<Item = &NodeName> {
    let others = state
        .nodes
        .iter()
        .filter(|(name, node)| {
            !state.members.contains_key(*name) && node.presence == Presence::Lost
        })
        .map(|(name, _)| name);
    state.members.keys().chain(others)
}

fn node_line(state: &ClusterState, local: &LocalView, name: &NodeName, modes: Modes) -> NodeLine {
    let default = NodeStatus::default();
    let node = state.nodes.get(name).unwrap_or(&default);
    let member = state.members.get(name);
    let view = local.peers.iter().find(|p| p.name == *name);
    let is_silent = view.is_some_and(|p| !p.has_contact) && name.0 != local.name;
    let node_state = match node.presence {
        Presence::Online if is_silent => NodeState::Unclean,
        Presence::Online if modes.is_maintenance => NodeState::Maintenance,
        Presence::Online if modes.is_standby => NodeState::Standby,
        Presence::Online if !node.has_history && !member.is_some_and(|m| m.is_witness) => {
            NodeState::Pending
        }
        Presence::Online => NodeState::Online,
        Presence::Lost => NodeState::Unclean,
        Presence::Unseen | Presence::Fenced | Presence::Left | Presence::Expired => {
            NodeState::Offline
        }
    };
    let reason = match node.presence {
        Presence::Online if is_silent => "not responding on any link".to_owned(),
        Presence::Unseen => "never seen by this cluster".to_owned(),
        Presence::Fenced => FenceCause::read(&node.reason).to_string(),
        _ => NodeEvent::read(&node.reason).to_string(),
    };
    let code = match node.presence {
        Presence::Online if is_silent => "node-not-responding",
        Presence::Unseen => "node-never-seen",
        Presence::Fenced => FenceCause::read(&node.reason).code(),
        _ => NodeEvent::read(&node.reason).code(),
    };
    let links_down = view
        .filter(|p| p.has_contact)
        .map(|p| {
            (0u8..)
                .zip(&p.links)
                .filter(|(_, l)| !super::links::is_up(**l))
                .map(|(n, _)| n)
                .collect()
        })
        .unwrap_or_default();
    NodeLine {
        name: name.0.clone(),
        state: node_state,
        is_online: !matches!(node_state, NodeState::Offline | NodeState::Unclean),
        is_unclean: node_state == NodeState::Unclean,
        is_released: holds_up_nothing(state, name),
        is_witness: member.is_some_and(|m| m.is_witness),
        is_remote: member.is_some_and(|m| m.is_remote),
        is_learner: member.is_some_and(|m| m.role != MemberRole::Voter && !m.is_remote),
        reason,
        code,
        // Since when it is silent is known when the cluster has recorded it.
        since_ms: if is_silent && node.presence == Presence::Online {
            0
        } else {
            node.since_wall_ms
        },
        links_down,
        modes,
    }
}

fn resource_lines(
    state: &ClusterState,
    local: &LocalView,
    nodes: &[NodeLine],
    standing: &Standing,
    lines: Vec<resources::Line>,
) -> Vec<ResourceLine> {
    let left = quorate_core::state::facts::left_running(state);
    lines
        .into_iter()
        .map(|line| ResourceLine {
            active: match line.kind {
                Kind::Primitive => active(state, local, nodes, &line),
                _ => Vec::new(),
            },
            kind: line.kind,
            is_disabled: false,
            management: Management::default(),
            restrictions: Restrictions::default(),
            is_promotable: line.is_promotable,
            is_unique: line.is_unique,
            id: line.id,
            depth: line.depth,
            spec: line.spec,
            is_fence_device: line.is_fence_device,
        })
        .map(|line| line.treated(standing, &left))
        .collect()
}

fn active(
    state: &ClusterState,
    local: &LocalView,
    nodes: &[NodeLine],
    line: &resources::Line,
) -> Vec<Active> {
    let mut found = Vec::new();
    for (name, status) in &state.nodes {
        let Some(node) = nodes.iter().find(|n| n.name == name.0) else {
            continue;
        };
        if !node.is_online && !node.is_unclean {
            continue;
        }
        // Its instances sort right behind its id.
        let records = status.resources.range(line.id.clone()..);
        for (id, record) in records.take_while(|(id, _)| id.starts_with(&line.id)) {
            if !resources::is_instance(id, &line.id) {
                continue;
            }
            let activity = activity::of(record, line.is_promotable);
            if activity.role == Role::Stopped && activity.pending.is_none() {
                continue;
            }
            found.push(Active {
                id: id.clone(),
                node: name.0.clone(),
                role: activity.role,
                management: Management::default(),
                is_failed: activity.is_failed,
                is_uncertain: node.is_unclean,
                is_stale: !local.has_quorum && name.0 != local.name,
                pending: activity.pending,
            });
        }
    }
    found
}

fn failures(state: &ClusterState) -> Vec<Failure> {
    let mut found: Vec<Failure> = state
        .nodes
        .iter()
        .flat_map(|(name, node)| {
            node.resources
                .iter()
                .map(move |(id, record)| (name, id, record))
        })
        .flat_map(|(name, id, record)| {
            record
                .operations
                .iter()
                .filter(|(key, op)| key.contains("_last_failure_") && !op.is_found_running())
                .map(move |(_, op)| Failure {
                    key: op.key.clone(),
                    resource: id.clone(),
                    operation: op.operation.clone(),
                    interval_ms: op.interval_ms,
                    node: name.0.clone(),
                    rc: op.rc,
                    result: ExitCode(op.rc),
                    status: CallStatus(op.status),
                    call_id: op.call_id,
                    exit_reason: mask_inline(&op.exit_reason),
                    code: quorate_core::api::reason::ExitReason::read(&op.exit_reason).code(),
                    at_ms: op.changed_wall_ms,
                    took_ms: op.took_ms,
                    output: mask_inline(&op.output),
                })
        })
        .collect();
    found.sort_by_key(|f| f.at_ms);
    found
}

fn moves(state: &ClusterState, now_ms: i64) -> Vec<MoveLine> {
    state
        .moves
        .iter()
        .filter(|(_, m)| m.expires_wall_ms.is_none_or(|end| end > now_ms))
        .map(|(id, m)| MoveLine {
            id: id.clone(),
            resource: m.resource.clone(),
            node: m.node.0.clone(),
            is_ban: m.score.starts_with('-'),
            expires_ms: m.expires_wall_ms,
            who: m.who.clone(),
        })
        .collect()
}
