//! The state of each `ocf:quorate:galera` cluster, for `status` and `galera report`.

pub mod notice;
pub mod roster;

use std::fmt::Write as _;

use quorate_core::state::ClusterState;
use quorate_galera::{Cluster, Data, Kind, Member, Outcome, Phase};
use quorate_problem::{Code, Problem, Subject};
use quorate_scheduler::standing::Standing;
use serde::Serialize;

use super::resources::is_instance;
use crate::galera::roster::{Load, Roster, TIMEOUT_DEFAULT};

/// One Galera cluster.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct Galera {
    /// The id of its `galera` resource.
    pub resource: String,
    /// The node on which the writer has started.
    pub writer: Option<String>,
    /// The cluster's state UUID.
    pub uuid: Option<String>,
    /// The servers, then the arbitrator.
    pub members: Vec<MemberLine>,
    /// The server that bootstraps now.
    pub bootstraps: Option<String>,
    /// The first few tables without a primary key.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub without_primary_key: Option<String>,
    /// For how long a server can be away without needing a full copy, at the recent write rate.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub gcache_minutes: Option<u64>,
    /// What needs an operator. The problems that stop writes are critical.
    pub blocked: Vec<Problem>,
}

named! {
    /// What the files of a server that does not run are worth.
    pub enum DataState {
        /// They have a position in the cluster's history.
        Usable = "usable",
        /// Their position is not known.
        Unknown = "unknown",
        /// They are missing or may be inconsistent.
        Zero = "zero-uuid",
        /// They belong to another cluster.
        Foreign = "foreign-uuid",
        /// They have transactions that the cluster has discarded.
        Diverged = "diverged",
    }
}

/// A server or the arbitrator.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct MemberLine {
    /// Its node.
    pub node: String,
    /// What it is doing.
    pub state: Phase,
    /// Its last transaction.
    pub seqno: Option<i64>,
    /// The state UUID of its data.
    pub uuid: Option<String>,
    /// What its files are worth, if it is a server that does not run.
    pub data: Option<DataState>,
    /// The members of its last primary view.
    pub last_view: Vec<String>,
    /// Its queue, if it is a server that runs and reports one.
    pub load: Option<Load>,
    /// Its part in a lasting flow control, if it is a server that runs.
    pub flow_control: Option<FlowControl>,
    /// Whether it is a server that could be the writer, at once or when it has caught up.
    #[serde(skip)]
    pub can_write: bool,
}

named! {
    /// Whether flow control holds a server's writes.
    pub enum FlowControl {
        /// It does not.
        Off = "off",
        /// This server is behind, and has paused all others.
        Requested = "requested",
        /// Another server has paused this one.
        Paused = "paused",
    }
}

impl MemberLine {
    /// `synced`, `donor` and so on.
    pub fn state_name(&self) -> String {
        state_name(self.state)
    }
}

fn state_name(phase: Phase) -> String {
    serde_json::json!(phase)
        .as_str()
        .unwrap_or_default()
        .to_owned()
}

fn data_state(data: Data) -> DataState {
    match data {
        Data::At(_) => DataState::Usable,
        Data::Unknown => DataState::Unknown,
        Data::Zero => DataState::Zero,
        Data::Foreign => DataState::Foreign,
        Data::Diverged => DataState::Diverged,
    }
}

impl Galera {
    pub(crate) fn all(state: &ClusterState, standing: &Standing, has_quorum: bool) -> Vec<Self> {
        let galera = |it: &Roster| Self::new(it, state, &it.cluster(state, standing, has_quorum));
        Roster::all(state).iter().map(galera).collect()
    }

    /// The member is not expected to answer, and has its own problem and advice. A restart would abort its state transfer.
    pub(crate) fn is_out_of_service(&self, node: &str) -> bool {
        self.members
            .iter()
            .any(|it| it.node == node && !it.state.is_serving())
            && self
                .blocked
                .iter()
                .any(|it| it.node.as_deref() == Some(node))
    }

    /// The state of the cluster that a roster describes.
    pub fn new(roster: &Roster, state: &ClusterState, cluster: &Cluster) -> Self {
        let (election, history) = (cluster.election(), cluster.history());
        let line = |(index, member): (usize, &Member)| {
            // Without quorum a member cannot record that it has stopped.
            let node = member.name.as_str().into();
            let is_held = state.held_by(&node).any(|id| is_instance(id, &roster.id));
            let phase = match cluster.has_quorum || is_held {
                true => member.phase(),
                false => Phase::Stopped,
            };
            let recovered = member.health.recovered.as_ref();
            let position = recovered.or(member.record.position.as_ref());
            let is_serving = phase.is_serving() && index < cluster.servers.len();
            let has = |kind| member.health.find(kind).is_some();
            let impairment = member.health.impairment();
            MemberLine {
                can_write: is_serving && impairment.is_none_or(|it| it.kind == Kind::Behind),
                load: roster.load(state, &member.name).filter(|_| is_serving),
                flow_control: is_serving.then(|| {
                    match (has(Kind::FlowControl), has(Kind::Throttled)) {
                        (true, _) => FlowControl::Requested,
                        (_, true) => FlowControl::Paused,
                        _ => FlowControl::Off,
                    }
                }),
                node: member.name.clone(),
                state: phase,
                seqno: if phase.is_serving() {
                    roster.seqno(state, &member.name)
                } else {
                    position.map(|it| it.seqno)
                }
                .filter(|_| index < cluster.servers.len()),
                uuid: if phase.is_serving() {
                    Some(history.uuid.clone())
                } else {
                    position.map(|it| it.uuid.clone())
                }
                .filter(|_| index < cluster.servers.len()),
                data: election
                    .data
                    .get(index)
                    .filter(|_| !phase.is_running())
                    .map(|data| data_state(*data)),
                last_view: member.record.view.clone(),
            }
        };
        let mut problems = cluster.problems(&roster.id);
        problems.extend(roster.invalid_timeouts().map(|(name, value)| {
            let why = format!(
                "`{name}` must be a time such as 30s, found `{value}`; {TIMEOUT_DEFAULT} applies"
            );
            let fix = "correct the parameter with `quorate edit`";
            Problem::new(
                Code::GaleraInvalidTimeout,
                Subject::Resource(roster.id.clone()),
                why,
                fix,
            )
        }));
        let contents = roster.contents(state, cluster);
        problems.extend(quorate_galera::contents::problems(
            &roster.id,
            &contents,
            cluster.writer.as_deref(),
        ));
        Self {
            resource: roster.id.clone(),
            writer: roster.writer(state),
            gcache_minutes: contents.iter().filter_map(|it| it.1.gcache_minutes).min(),
            without_primary_key: contents.into_iter().find_map(|it| it.1.without_key),
            members: cluster.members().enumerate().map(line).collect(),
            uuid: Some(history.uuid.clone()).filter(|it| !it.is_empty()),
            bootstraps: match &election.outcome {
                Outcome::Winner(name) => Some(name.clone()),
                _ => None,
            },
            blocked: problems,
        }
    }

    fn name_width(&self) -> usize {
        self.members
            .iter()
            .map(|member| member.node.len())
            .max()
            .unwrap_or(0)
            .max(4)
    }

    /// The section of `status`.
    pub fn summary(&self) -> String {
        let writer = self
            .writer
            .as_ref()
            .map_or_else(|| "no writer".to_owned(), |name| format!("writer {name}"));
        let (mut text, width) = (
            format!("Galera {}: {writer}\n", self.resource),
            self.name_width(),
        );
        for member in &self.members {
            let seqno = member
                .seqno
                .map(|seqno| format!("seqno {seqno}"))
                .unwrap_or_default();
            let _ = writeln!(
                text,
                "{}",
                format!(
                    "  {:width$}  {:13}  {seqno}",
                    member.node,
                    state_name(member.state)
                )
                .trim_end()
            );
        }
        text.extend(self.gcache_minutes.map(|minutes| {
let reach = if minutes < quorate_galera::gcache::MINUTES_MAX { format!("{minutes} min") } else { "over a day".to_owned() };
format!("  the gcache covers {reach} of writes; a server that is away for longer needs a full copy\n")
}));
        if let Some(tables) = &self.without_primary_key {
            let _ = writeln!(
                text,
                "  no primary key, so slow to replicate and restore: {tables}"
            );
        }
        text
    }

    /// The table of `galera report`.
    pub fn table(&self) -> String {
        let width = self.name_width();
        let row = |cells: [&str; 6]| {
            let [node, state, data, uuid, seqno, view] = cells;
            format!("  {node:width$}  {state:13}  {data:12}  {uuid:36}  {seqno:>10}  {view}")
                .trim_end()
                .to_owned()
                + "\n"
        };
        let or_dash = |text: Option<&str>| text.unwrap_or("-").to_owned();
        let mut text = format!(
            "Galera {}: state UUID {}, writer {}\n",
            self.resource,
            or_dash(self.uuid.as_deref()),
            or_dash(self.writer.as_deref())
        );
        text += &row([
            "node",
            "state",
            "data",
            "UUID",
            "seqno",
            "last primary view",
        ]);
        for member in &self.members {
            let seqno = member.seqno.map(|it| it.to_string());
            text += &row([
                &member.node,
                &state_name(member.state),
                &or_dash(member.data.map(|it| it.to_string()).as_deref()),
                &or_dash(member.uuid.as_deref()),
                &or_dash(seqno.as_deref()),
                &member.last_view.join(" "),
            ]);
        }
        if let Some(winner) = &self.bootstraps {
            let _ = writeln!(text, "{winner} bootstraps the cluster.");
        }
        for item in &self.blocked {
            let _ = writeln!(text, "BLOCKED: {}\n  -> {}", item.why, item.fix);
        }
        text
    }
}
