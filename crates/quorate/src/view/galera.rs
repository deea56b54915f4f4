//! The state of each `ocf:quorate:galera` cluster, for `status` and `galera report`.

use std::fmt::Write as _;

use quorate_core::state::ClusterState;
use quorate_galera::{Data, Member, Obstacle, Outcome, Phase};
use serde::Serialize;

use super::picture::Blocked;
use crate::ocf::galera::log::Roster;

/// One Galera cluster.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct Galera {
    pub resource: String,
    pub writer: Option<String>,
    /// The cluster's state UUID.
    pub uuid: Option<String>,
    pub members: Vec<MemberLine>,
    /// The server that bootstraps now.
    pub bootstraps: Option<String>,
    /// What needs an operator.
    pub blocked: Vec<Blocked>,
}

/// A server or the arbitrator.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct MemberLine {
    pub node: String,
    pub state: Phase,
    pub seqno: Option<i64>,
    pub uuid: Option<String>,
    /// What its files are worth, if it is a server that does not run.
    pub data: Option<&'static str>,
    /// The members of its last primary view.
    pub last_view: Vec<String>,
}

fn state_name(phase: Phase) -> String {
    serde_json::json!(phase)
        .as_str()
        .unwrap_or_default()
        .to_owned()
}

fn data_name(data: Data) -> &'static str {
    match data {
        Data::At(_) => "usable",
        Data::Unknown => "unknown",
        Data::Zero => "zero-uuid",
        Data::Foreign => "foreign-uuid",
        Data::Diverged => "diverged",
    }
}

fn next_step(obstacle: &Obstacle, best: Option<&str>) -> String {
    let force = format!(
        "`quorate galera bootstrap {} --accept-loss`",
        best.unwrap_or("NODE")
    );
    match obstacle {
        Obstacle::MayBeAhead { server, .. } => {
            format!("bring {server} back with its data; to continue without it, run {force}")
        }
        Obstacle::NoData | Obstacle::SeveralHistories => {
            format!("compare the servers with `quorate galera report`, then run {force}")
        }
    }
}

impl Galera {
    pub fn all(state: &ClusterState) -> Vec<Self> {
        Roster::all(state)
            .iter()
            .map(|roster| Self::new(roster, state))
            .collect()
    }

    pub fn new(roster: &Roster, state: &ClusterState) -> Self {
        let cluster = roster.cluster(state, true);
        let (election, history) = (cluster.election(), cluster.history());
        let line = |(index, member): (usize, &Member)| {
            let (phase, position) = (member.phase(), member.record.position.as_ref());
            MemberLine {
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
                    .map(|data| data_name(*data)),
                last_view: member.record.view.clone(),
            }
        };
        let blocks = |code, why, way_out| Blocked {
            what: roster.id.clone(),
            code,
            why,
            way_out,
        };
        let problem = |member: &Member| {
            let problem = member
                .record
                .problem
                .as_ref()
                .filter(|_| member.phase().is_running())?;
            let fix = "check the account in the resource's `client_file`, and the server's log"
                .to_owned();
            Some(blocks(
                "galera-query-refused",
                format!("on {}, {problem}", member.name),
                fix,
            ))
        };
        let mut blocked: Vec<Blocked> = cluster.members().filter_map(problem).collect();
        // If no server waits, the cluster is stopped on purpose or for a reason that is shown elsewhere.
        if let Outcome::Blocked(obstacles) = &election.outcome
            && cluster
                .servers
                .iter()
                .any(|server| server.phase() == Phase::Waiting)
        {
            let best = election.best.as_deref();
            blocked.extend(obstacles.iter().map(|it| {
                blocks(
                    it.code(),
                    format!("Galera cannot bootstrap: {it}"),
                    next_step(it, best),
                )
            }));
        }
        Self {
            resource: roster.id.clone(),
            writer: roster.writer(state),
            members: cluster.members().enumerate().map(line).collect(),
            uuid: Some(history.uuid.clone()).filter(|it| !it.is_empty()),
            bootstraps: match &election.outcome {
                Outcome::Winner(name) => Some(name.clone()),
                _ => None,
            },
            blocked,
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
                &or_dash(member.data),
                &or_dash(member.uuid.as_deref()),
                &or_dash(seqno.as_deref()),
                &member.last_view.join(" "),
            ]);
        }
        if let Some(winner) = &self.bootstraps {
            let _ = writeln!(text, "{winner} bootstraps the cluster.");
        }
        for item in &self.blocked {
            let _ = writeln!(text, "BLOCKED: {}\n  -> {}", item.why, item.way_out);
        }
        text
    }
}
