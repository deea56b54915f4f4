//! What stops writes or removes redundancy, each with its cause and its fix.

use quorate_problem::{Code, Fix, Problem, Subject, fix};

use crate::cluster::{Cluster, Host, Member};
use crate::election::{Obstacle, Outcome};
use crate::health::{Kind, Symptom};
use crate::record::Phase;

impl Symptom {
    /// The problem that it is on the server on `node`.
    #[must_use]
    pub fn problem(&self, node: &str) -> Problem {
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
        let check_disk = fix!("check the disk and {}", Inspect "dmesg" on node);
        let (code, why, fix) = match self.kind {
            Kind::DiskFull => (
                Code::GaleraDiskFull,
                format!("the disk of {detail} on {node} is full"),
                fix!("free space on {node}"),
            ),
            Kind::BadNetwork => (
                Code::ServiceNetworkBad,
                format!("the service network of {node} is bad"),
                Fix::default(),
            ),
            Kind::Withdrawn => (
                Code::AddressUnreachable,
                format!("clients were not served while {node} had the address or the writer"),
                Fix::default(),
            ),
            Kind::NoInodes => (
                Code::GaleraDiskFull,
                format!("the disk of {detail} on {node} has no free inodes"),
                fix!("delete files on {node}; {} shows where they are", Inspect "du --inodes -x -d 3 /" on node),
            ),
            Kind::Damaged => (
                Code::GaleraDataDamaged,
                format!("the data on {node} is damaged: {detail}"),
                fix!("check the disk and {}; the data is replaced if another server is sound, and {node} has room to keep its files; if it is the last copy, restore the table from a backup", Inspect "dmesg" on node),
            ),
            Kind::DiskLow => (
                Code::GaleraDiskLow,
                format!(
                    "the disk of {detail} on {node} is more than 90 % full; when it is full, the server fails and its data is replaced"
                ),
                fix!("free space on {node}"),
            ),
            Kind::DiskFailing => (
                Code::GaleraDiskFailing,
                format!("{node} cannot write to {detail}"),
                check_disk,
            ),
            Kind::FilesLost => (
                Code::GaleraFilesLost,
                format!("the server on {node} runs, but {detail} no longer exists"),
                fix!(
                    "it is restarted once another server can take over; if it is the last one, dump its data before you stop it"
                ),
            ),
            Kind::DiskHung => (
                Code::GaleraDiskHung,
                format!("writes to the disk of {detail} on {node} do not finish"),
                check_disk,
            ),
            Kind::Refusing => (
                Code::GaleraRefusing,
                format!("the server on {node} takes no writes, because {detail}"),
                fix!("reset that variable on {node}"),
            ),
            Kind::Silent => (
                Code::GaleraNotAnswering,
                format!("the server on {node} does not answer queries"),
                fix!("check the server's log, its socket file and the load on {node}"),
            ),
            Kind::GlobalLock => (
                Code::GaleraGlobalLock,
                format!(
                    "the server on {node} is paused by the global read lock or backup lock of {detail}"
                ),
                fix!("wait for that session, or end it with `KILL` on {node}"),
            ),
            Kind::FlowControl => (
                Code::GaleraFlowControl,
                format!("{node} holds the cluster in flow control{behind}"),
                fix!("{end_it}; after flow_control_timeout without a commit, the agent acts"),
            ),
            Kind::Throttled => (
                Code::GaleraFlowControl,
                format!("another member holds {node} in flow control"),
                fix!("check `wsrep_local_recv_queue` on the other servers"),
            ),
            Kind::Stalled => (
                Code::GaleraStalled,
                format!("writes wait on {node}{behind}"),
                end_it.into(),
            ),
            Kind::Behind if detail.is_empty() => (
                Code::GaleraBehind,
                format!("{node} is more than 10 s behind the writer"),
                fix!(
                    "wait until it has caught up; if that happens often, split large transactions"
                ),
            ),
            Kind::Behind => (
                Code::GaleraBehind,
                format!(
                    "{node} is more than 10 s behind the writer, because it applies a large transaction on {detail}"
                ),
                fix!(
                    "wait until it has caught up; if {detail} has no primary key, add one, or each changed row needs a scan of the table"
                ),
            ),
            Kind::Unreachable => (
                Code::GaleraRouteDown,
                format!("HAProxy on {node} reports the writer as down ({detail})"),
                fix!(
                    "run `quorate clustercheck --once` on the writer, and check that HAProxy can reach its ports"
                ),
            ),
            Kind::SchemaChange => (
                Code::GaleraSchemaChange,
                format!("a schema change is running on {node}: {detail}"),
                fix!("wait for it; Galera holds all writes until it has finished on every server"),
            ),
            Kind::Writable => (
                Code::GaleraSecondWritable,
                format!("the server on {node} is writable, but is not the writer"),
                fix!("end the statements that write on {node}, and set `read_only = ON` there"),
            ),
            Kind::ConnectionsFull => (
                Code::GaleraConnectionsFull,
                format!("max_connections is used up on {node}, so new clients are refused"),
                fix!("find the client with `SHOW PROCESSLIST` on {node}, or raise max_connections"),
            ),
            Kind::Restarting => (
                Code::GaleraRestarting,
                format!("the member on {node} has failed, and is started again: {detail}"),
                fix!(
                    "correct the cause, unless that is in its files, which are replaced if another server is sound; the pause between attempts grows to 60 s"
                ),
            ),
            Kind::CannotEvict => (
                Code::GaleraCannotEvict,
                format!(
                    "the server on {node} refuses to evict members, so a failover waits for Galera's own timeout, and the last of two servers does not continue: {detail}"
                ),
                fix!(
                    "turn the plugin wsrep_provider off, or give the agent's account the privilege SUPER, and restart the server on {node}"
                ),
            ),
            Kind::Unknown => (
                Code::GaleraProblem,
                format!("{node} reports a problem: {detail}"),
                fix!("run {}, which has a later version", Inspect "quorate status" on node),
            ),
        };
        on(node, code, why, fix)
    }
}

/// A problem of one member.
pub(crate) fn on(node: &str, code: Code, why: String, fix: impl Into<Fix>) -> Problem {
    Problem::new(code, Subject::Node(node.to_owned()), why, fix)
}

impl Cluster {
    /// All problems, those that stop writes first; these are critical. `resource` is the name of the `galera` resource.
    #[must_use]
    pub fn problems(&self, resource: &str) -> Vec<Problem> {
        let mut all = self.member_problems(resource);
        for problem in &mut all {
            problem.subject = Subject::Resource(resource.to_owned());
        }
        all.sort_by_key(|problem| !problem.is_critical());
        all
    }

    fn member_problems(&self, resource: &str) -> Vec<Problem> {
        let mut all = self.bootstrap_problems();
        let is_blocked = !all.is_empty();
        all.extend(self.members().filter_map(refused_query));
        // Without quorum the reports are out of date.
        if !self.has_quorum || self.is_disabled {
            return all;
        }
        if self.needs_writer && self.writer.is_none() && !is_blocked {
            let why = "no server is the writer, so clients cannot work";
            let fix = fix!("{} shows each server's state", Inspect "quorate galera report");
            all.push(
                Problem::new(Code::GaleraNoWriter, Subject::Cluster, why, fix).critical_if(true),
            );
        }
        for member in self.members() {
            all.extend(self.symptom_problems(member));
            all.extend(self.absence(member, resource));
        }
        // The writer has its own report of the HAProxy beside it.
        let of_others = |(node, _): &&(String, String)| Some(node) != self.writer.as_ref();
        for (node, status) in self.closed_routes.iter().filter(of_others) {
            all.push(
                Symptom::new(Kind::Unreachable, status)
                    .problem(node)
                    .critical_if(true),
            );
        }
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
            // The host's own report has these.
            Kind::BadNetwork | Kind::Withdrawn => true,
            // It names the table that holds up the applier.
            Kind::Behind if !symptom.detail.is_empty() => false,
            Kind::Restarting => member.is_standby || !member.is_managed,
            // These are effects of any other impairment.
            Kind::Silent | Kind::Stalled | Kind::Behind | Kind::Unreachable => {
                member.health.impairment() != Some(symptom)
            }
            _ => false,
        };
        let problem = |symptom: &Symptom| {
            let mut problem = symptom.problem(&member.name);
            if symptom.kind == Kind::Damaged {
                return problem;
            }
            let stops_writes = match symptom.kind {
                Kind::FlowControl | Kind::Throttled | Kind::SchemaChange => true,
                kind => is_writer && (kind.impairs() || kind == Kind::ConnectionsFull),
            };
            problem.why += match (symptom.kind.impairs(), stops_writes) {
                (true, true) => "; clients cannot write",
                (true, false) if symptom.kind == Kind::Behind => "; a failover would wait for it",
                (true, false) => "; it cannot take over as the writer",
                (false, _) => "",
            };
            problem.critical_if(stops_writes)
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
            return Some(on(name, Code::GaleraUnsupervised, why, fix));
        }
        let log = format!("check the Galera log on {name}");
        let (state, fix) = match member.phase() {
            _ if member.host != Host::Online => ("is offline", fix!("bring {name} back")),
            Phase::Synced | Phase::Donor => return None,
            _ if self.has_bad_network(name) => {
                ("is kept out", fix!("repair the service network of {name}"))
            }
            Phase::Arbitrating if serving.any(|it| it.record.view.contains(name)) => return None,
            Phase::Arbitrating | Phase::NonPrimary => (
                "is outside the primary component",
                match member.record.term {
                    // It has never been a member.
                    0 => fix!(
                        "if this lasts, {log}, and that TCP port 4567 is open between the members"
                    ),
                    _ => fix!("it rejoins by itself; if this lasts, {log}"),
                },
            ),
            Phase::Stopped if member.is_standby => (
                "is in standby",
                fix!("run {}", Repair "quorate online {name}"),
            ),
            Phase::Stopped | Phase::Waiting if !member.is_managed => {
                ("is stopped during maintenance", fix!("end the maintenance"))
            }
            _ if member.health.find(Kind::Restarting).is_some() => return None,
            Phase::Stopped => (
                "is stopped",
                fix!("{} shows the reason", Inspect "quorate explain {resource}"),
            ),
            Phase::Waiting => ("waits for its turn to join", fix!("if this lasts, {log}")),
            Phase::Joining | Phase::Bootstrapping => (
                "is receiving the data that it lacks",
                fix!("if this lasts, {log}"),
            ),
        };
        let is_server = self.servers.iter().any(|it| it.name == *name);
        let (code, what) = match is_server {
            true => (Code::GaleraServerMissing, "server"),
            false => (Code::GaleraArbitratorMissing, "arbitrator"),
        };
        let why = format!("the {what} on {name} {state}; redundancy is reduced");
        Some(on(name, code, why, fix))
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
        let salvage = advised.filter(|(server, _)| election.best.as_ref() != Some(&server.name));
        let problem = |obstacle: &Obstacle| {
            let advice = match (obstacle, salvage) {
                (_, Some((_, seqno))) => format!(
                    "InnoDB on {name} holds the most transactions, up to {seqno}, although Galera has not marked its files as \
                     consistent; to continue with them, copy its data directory and run"
                ),
                (Obstacle::MayBeAhead { server, .. }, None) => {
                    format!("bring {server} back with its data; if it is gone for good, run")
                }
                _ => "compare the servers with `quorate galera report`, then run".to_owned(),
            };
            let fix = match (obstacle, advised) {
                (Obstacle::InMaintenance { server }, _) => {
                    fix!("run {}", Repair "quorate maintenance off {server}")
                }
                (_, Some(_)) => {
                    fix!("{advice} {}", LastResort "quorate galera bootstrap {name} --accept-loss")
                }
                (_, None) => fix!("{advice} `quorate galera bootstrap NODE --accept-loss`"),
            };
            let why = format!("Galera cannot bootstrap: {obstacle}");
            let problem =
                Problem::new(obstacle.code(), Subject::Cluster, why, fix).critical_if(true);
            match obstacle {
                // Without a last resort in its fix, folding it under the lost host would hide the way to continue.
                Obstacle::MayBeAhead { server, .. } if advised.is_some() => problem.on(server),
                _ => problem,
            }
        };
        obstacles.iter().map(problem).collect()
    }
}

fn refused_query(member: &Member) -> Option<Problem> {
    let refusal = member.record.problem.as_ref()?;
    member.phase().is_running().then(|| {
        on(
            &member.name,
            Code::GaleraQueryRefused,
            format!("on {}, {refusal}", member.name),
            "check the account in the resource's `client_file`, and the server's log",
        )
    })
}
