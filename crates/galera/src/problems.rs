//! What stops writes or removes redundancy, each with its cause and its fix.

use crate::cluster::{Cluster, Host, Member};
use crate::election::{Obstacle, Outcome};
use crate::health::{Kind, Symptom};
use crate::record::Phase;

/// Something that an operator must know about.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Problem {
    /// The stable code.
    pub code: &'static str,
    /// The node concerned, if it is one.
    pub node: Option<String>,
    /// Clients cannot write. Otherwise redundancy is reduced or at risk.
    pub stops_writes: bool,
    /// The cause and its consequence.
    pub why: String,
    /// What to do.
    pub fix: String,
}

impl Problem {
    fn on(node: &str, code: &'static str, why: String, fix: impl Into<String>) -> Self {
        Self {
            code,
            node: Some(node.to_owned()),
            stops_writes: false,
            why,
            fix: fix.into(),
        }
    }

    fn of_cluster(code: &'static str, why: String, fix: impl Into<String>) -> Self {
        Self {
            node: None,
            stops_writes: true,
            ..Self::on("", code, why, fix)
        }
    }
}

impl Symptom {
    /// Its code, its description for the server on `node`, and its fix.
    #[must_use]
    pub fn explained(&self, node: &str) -> (&'static str, String, String) {
        let detail = &self.detail;
        let (behind, end_it) = match detail.as_str() {
            "" => (
                String::new(),
                format!("check `SHOW PROCESSLIST` and the disks on {node}"),
            ),
            holder => (
                format!(", probably behind the locks of {holder}"),
                format!("end that session with `KILL` on {node}"),
            ),
        };
        match self.kind {
            Kind::DiskFull => (
                "galera-disk-full",
                format!("the disk of {detail} on {node} is full"),
                format!("free space on {node}"),
            ),
            Kind::DiskLow => (
                "galera-disk-low",
                format!(
                    "the disk of {detail} on {node} is more than 90 % full; when it is full, the server fails and its data is replaced"
                ),
                format!("free space on {node}"),
            ),
            Kind::DiskFailing => (
                "galera-disk-failing",
                format!("{node} cannot write to {detail}"),
                format!("check the disk and `dmesg` on {node}"),
            ),
            Kind::FilesLost => (
                "galera-files-lost",
                format!("the server on {node} runs, but {detail} no longer exists"),
                "it is restarted once another server can take over; if it is the last one, dump its data before you stop it".to_owned(),
            ),
            Kind::DiskHung => (
                "galera-disk-hung",
                format!("writes to the disk of {detail} on {node} do not finish"),
                format!("check the disk and `dmesg` on {node}"),
            ),
            Kind::Refusing => (
                "galera-refusing",
                format!("the server on {node} takes no writes, because {detail}"),
                format!("reset that variable on {node}"),
            ),
            Kind::Silent => (
                "galera-not-answering",
                format!("the server on {node} does not answer queries"),
                format!("check the server's log, its socket file and the load on {node}"),
            ),
            Kind::GlobalLock => (
                "galera-global-lock",
                format!(
                    "the server on {node} is paused by the global read lock or backup lock of {detail}"
                ),
                format!("wait for that session, or end it with `KILL` on {node}"),
            ),
            Kind::FlowControl => (
                "galera-flow-control",
                format!("{node} holds the cluster in flow control{behind}"),
                format!("{end_it}; after flow_control_timeout without a commit, the agent acts"),
            ),
            Kind::Throttled => (
                "galera-flow-control",
                format!("another member holds {node} in flow control"),
                "check `wsrep_local_recv_queue` on the other servers".to_owned(),
            ),
            Kind::Stalled => (
                "galera-stalled",
                format!("writes wait on {node}{behind}"),
                end_it,
            ),
            Kind::Behind if detail.is_empty() => (
                "galera-behind",
                format!("{node} is more than 10 s behind the writer"),
                "wait until it has caught up; if that happens often, split large transactions".to_owned(),
            ),
            Kind::Behind => (
                "galera-behind",
                format!("{node} is more than 10 s behind the writer, because it applies a large transaction on {detail}"),
                format!("wait until it has caught up; if {detail} has no primary key, add one, or each changed row needs a scan of the table"),
            ),
            Kind::Unreachable => (
                "galera-route-down",
                format!("HAProxy on {node} reports the writer as down ({detail})"),
                "run `quorate clustercheck --once` on the writer, and check that HAProxy can reach its ports".to_owned(),
            ),
            Kind::SchemaChange => (
                "galera-schema-change",
                format!("a schema change is running on {node}: {detail}"),
                "wait for it; Galera holds all writes until it has finished on every server"
                    .to_owned(),
            ),
            Kind::Writable => (
                "galera-second-writable",
                format!("the server on {node} is writable, but is not the writer"),
                format!("end the statements that write on {node}, and set `read_only = ON` there"),
            ),
            Kind::ConnectionsFull => (
                "galera-connections-full",
                format!("max_connections is used up on {node}, so new clients are refused"),
                format!("find the client with `SHOW PROCESSLIST` on {node}, or raise max_connections"),
            ),
            Kind::Restarting => (
                "galera-restarting",
                format!("the member on {node} has failed, and is started again: {detail}"),
                "correct the cause; the pause between attempts grows to 60 s".to_owned(),
            ),
            Kind::CannotEvict => (
                "galera-cannot-evict",
                format!(
                    "the server on {node} refuses to evict members, so a failover waits for Galera's own timeout, and the last of two servers does not continue: {detail}"
                ),
                format!("turn the plugin wsrep_provider off, or give the agent's account the privilege SUPER, and restart the server on {node}"),
            ),
            Kind::Unknown => (
                "galera-problem",
                format!("{node} reports a problem: {detail}"),
                format!("run `quorate status` on {node}, which has a later version"),
            ),
        }
    }
}

impl Cluster {
    /// All problems, those that stop writes first. `resource` is the name of the `galera` resource.
    #[must_use]
    pub fn problems(&self, resource: &str) -> Vec<Problem> {
        let mut all = self.bootstrap_problems();
        let is_blocked = !all.is_empty();
        all.extend(self.members().filter_map(refused_query));
        // Without quorum the reports are out of date.
        if !self.has_quorum || self.is_disabled {
            return all;
        }
        if self.needs_writer && self.writer.is_none() && !is_blocked {
            let why = "no server is the writer, so clients cannot work".to_owned();
            let fix = "`quorate galera report` shows each server's state";
            all.push(Problem::of_cluster("galera-no-writer", why, fix));
        }
        for member in self.members() {
            all.extend(self.symptom_problems(member));
            all.extend(self.absence(member, resource));
        }
        // The writer has its own report of the HAProxy beside it.
        let of_others = |(node, _): &&(String, String)| Some(node) != self.writer.as_ref();
        for (node, status) in self.closed_routes.iter().filter(of_others) {
            let (code, why, fix) = Symptom::new(Kind::Unreachable, status).explained(node);
            all.push(Problem {
                stops_writes: true,
                ..Problem::on(node, code, why, fix)
            });
        }
        all.sort_by_key(|problem| !problem.stops_writes);
        all
    }

    fn symptom_problems(&self, member: &Member) -> Vec<Problem> {
        let is_writer = self.writer.as_ref() == Some(&member.name);
        let reports = |server: &Member, kind| server.health.find(kind).is_some();
        let is_explained = |symptom: &Symptom| match symptom.kind {
            Kind::Throttled => {
                let is_cause = |it: &Member| {
                    reports(it, Kind::SchemaChange) || it.health.impairment().is_some()
                };
                !is_writer || self.servers.iter().any(is_cause)
            }
            // The writer shows it with its session.
            Kind::SchemaChange if !is_writer => {
                let mut writer = self.writer.iter().filter_map(|name| self.member(name));
                writer.any(|it| reports(it, Kind::SchemaChange))
            }
            Kind::Restarting => member.is_standby || !member.is_managed,
            // These are effects of any other impairment.
            Kind::Silent | Kind::Stalled | Kind::Behind | Kind::Unreachable => {
                member.health.impairment() != Some(symptom)
            }
            _ => false,
        };
        let problem = |symptom: &Symptom| {
            let (code, why, fix) = symptom.explained(&member.name);
            let stops_writes = match symptom.kind {
                Kind::FlowControl | Kind::Throttled | Kind::SchemaChange => true,
                kind => is_writer && (kind.impairs() || kind == Kind::ConnectionsFull),
            };
            let consequence = match (symptom.kind.impairs(), stops_writes) {
                (true, true) => "; clients cannot write",
                (true, false) if symptom.kind == Kind::Behind => "; a failover would wait for it",
                (true, false) => "; it cannot take over as the writer",
                (false, _) => "",
            };
            Problem {
                stops_writes,
                ..Problem::on(&member.name, code, why + consequence, fix)
            }
        };
        let symptoms = member.health.symptoms.iter();
        symptoms
            .filter(|it| !is_explained(it))
            .map(problem)
            .collect()
    }

    /// Why a member adds no redundancy to the servers that run.
    fn absence(&self, member: &Member, resource: &str) -> Option<Problem> {
        let name = &member.name;
        let mut serving = self.servers.iter().filter(|it| it.is_serving());
        serving.clone().next()?;
        if (serving.clone()).any(|it| it.health.unsupervised.contains(name)) {
            let why = format!(
                "the member on {name} was started by hand; it may be writable, and cannot take over as the writer"
            );
            let fix = match member.is_managed {
                true => "stop it, so that the cluster can start it",
                false => "end the maintenance; the cluster then restarts it",
            };
            return Some(Problem::on(name, "galera-unsupervised", why, fix));
        }
        let log = format!("check the Galera log on {name}");
        let (state, fix) = match member.phase() {
            _ if member.host != Host::Online => ("is offline", format!("bring {name} back")),
            Phase::Synced | Phase::Donor => return None,
            Phase::Arbitrating if serving.any(|it| it.record.view.contains(name)) => return None,
            Phase::Arbitrating | Phase::NonPrimary => (
                "is outside the primary component",
                format!("{log}, and that TCP port 4567 is open between the members"),
            ),
            Phase::Stopped if member.is_standby => {
                ("is in standby", format!("run `quorate online {name}`"))
            }
            Phase::Stopped | Phase::Waiting if !member.is_managed => (
                "is stopped during maintenance",
                "end the maintenance".to_owned(),
            ),
            _ if member.health.find(Kind::Restarting).is_some() => return None,
            Phase::Stopped => (
                "is stopped",
                format!("`quorate explain {resource}` shows the reason"),
            ),
            Phase::Waiting => (
                "waits for its turn to join",
                format!("if this lasts, {log}"),
            ),
            Phase::Joining | Phase::Bootstrapping => (
                "is receiving the data that it lacks",
                format!("if this lasts, {log}"),
            ),
        };
        let is_server = self.servers.iter().any(|it| it.name == *name);
        let (code, what) = match is_server {
            true => ("galera-server-missing", "server"),
            false => ("galera-arbitrator-missing", "arbitrator"),
        };
        let why = format!("the {what} on {name} {state}; redundancy is reduced");
        Some(Problem::on(name, code, why, fix))
    }

    fn bootstrap_problems(&self) -> Vec<Problem> {
        let election = self.election();
        // If no server waits, the cluster is stopped on purpose or for a reason that is shown elsewhere.
        let is_waiting = |server: &Member| server.phase() == Phase::Waiting;
        let obstacles = match &election.outcome {
            Outcome::Blocked(all) if self.servers.iter().any(is_waiting) => all.as_slice(),
            _ => &[],
        };
        let advised = self.most_complete();
        let name = advised.map_or("NODE", |(server, _)| &server.name);
        let force = format!("`quorate galera bootstrap {name} --accept-loss`");
        let salvage = advised.filter(|(server, _)| election.best.as_ref() != Some(&server.name));
        let problem = |obstacle: &Obstacle| {
            let fix = match (obstacle, salvage) {
                (Obstacle::InMaintenance { server }, _) => {
                    format!("run `quorate maintenance off {server}`")
                }
                (_, Some((_, seqno))) => format!(
                    "InnoDB on {name} holds the most transactions, up to {seqno}, although Galera has not marked its files as \
                     consistent; to continue with them, copy its data directory and run {force}"
                ),
                (Obstacle::MayBeAhead { server, .. }, None) => {
                    format!(
                        "bring {server} back with its data; to continue without it, run {force}"
                    )
                }
                (Obstacle::NoData | Obstacle::SeveralHistories, None) => {
                    format!("compare the servers with `quorate galera report`, then run {force}")
                }
            };
            let why = format!("Galera cannot bootstrap: {obstacle}");
            Problem::of_cluster(obstacle.code(), why, fix)
        };
        obstacles.iter().map(problem).collect()
    }
}

fn refused_query(member: &Member) -> Option<Problem> {
    let refusal = member.record.problem.as_ref()?;
    member.phase().is_running().then(|| {
        Problem::on(
            &member.name,
            "galera-query-refused",
            format!("on {}, {refusal}", member.name),
            "check the account in the resource's `client_file`, and the server's log",
        )
    })
}
