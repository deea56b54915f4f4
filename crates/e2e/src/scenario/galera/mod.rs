//! Galera behind HAProxy under a client's load.

mod bank;
mod observers;
mod plan;

use std::path::Path;
use std::time::Duration;

use quorate_lab::{Host, Lab, LabError};
use quorate_model::services::joins;

pub(crate) use self::bank::SCHEMA as BANK_SCHEMA;
use self::observers::Observers;
pub(crate) use self::plan::GaleraPlan;
use crate::Judge;
use crate::case::{Step, Transfer};
use crate::client::Workload;
use crate::cluster::{Cluster, wait_settled};
use crate::driver::{Done, Pace, Round, SESSION, Scenario};
use crate::galera::{self, Agents};
use crate::saved::wait_healthy;
use crate::wait::{failure, insist};

/// Galera under a client's load.
pub struct GaleraScenario<'a> {
    cluster: &'a dyn Cluster,
    judge: Judge<'a>,
    /// Only with Quorate's own agents.
    observers: Option<Observers>,
    /// How often each server had joined before the current case.
    joined_before: Vec<usize>,
}

impl<'a> GaleraScenario<'a> {
    /// Starts a client of a cluster with Debian's agents, and waits until it is served.
    pub fn with_stock_agents(lab: &'a Lab, cluster: &'a dyn Cluster) -> Result<Self, LabError> {
        let judge = Judge::without_probes(lab);
        judge.measure(SESSION, galera::target(lab), Workload::SESSION);
        Self::start(cluster, judge, None)
    }

    /// The same on a site that `program` has built.
    pub fn on_site(
        lab: &'a Lab,
        cluster: &'a dyn Cluster,
        program: &Path,
    ) -> Result<Self, LabError> {
        let judge = Judge::start(lab, program)?;
        // Keystone and the brokers leave no processor time for these.
        if !judge.histories().contains_key("tokens") {
            let session = if lab.zones().is_empty() {
                Workload::SESSION
            } else {
                Workload::DISTANT
            };
            judge.measure(SESSION, galera::target(lab), session);
            judge.measure(bank::NAME, galera::target(lab), bank::WORKLOAD);
        }
        Self::start(
            cluster,
            judge,
            Some(Observers::start(lab, &cluster.servers())?),
        )
    }

    fn start(
        cluster: &'a dyn Cluster,
        judge: Judge<'a>,
        observers: Option<Observers>,
    ) -> Result<Self, LabError> {
        let scenario = Self {
            cluster,
            judge,
            observers,
            joined_before: Vec::new(),
        };
        scenario.wait_served().map(|()| scenario)
    }

    fn agents(&self) -> Agents {
        self.observers
            .as_ref()
            .map_or(Agents::Stock, |_| Agents::Native)
    }

    fn check_joins(&self, round: &mut Round<'_>) {
        let mut wholes = Vec::new();
        for (host, before) in self.cluster.servers().iter().zip(&self.joined_before) {
            for is_whole in joined(host, self.agents()).into_iter().skip(*before) {
                let how = match is_whole {
                    true => "SST (full transfer)",
                    false => "IST (incremental transfer)",
                };
                let text = format!("{} joined by {how}", host.name());
                round.say(&text);
                round.result.joined.push(text);
                wholes.push(is_whole);
            }
        }
        let problem = match (round.case.rejoins_by, wholes.contains(&true)) {
            (Some(_), _) if wholes.is_empty() => "no database rejoined the cluster",
            (Some(Transfer::Ist), true) => {
                "a database with intact files needed a full state transfer"
            }
            (Some(Transfer::Sst), false) => {
                "a database without files joined by an incremental transfer"
            }
            _ => return,
        };
        round.result.problems.push(problem.to_owned());
    }
}

impl Scenario for GaleraScenario<'_> {
    fn cluster(&self) -> &dyn Cluster {
        self.cluster
    }

    fn judge(&self) -> &Judge<'_> {
        &self.judge
    }

    /// Without a virtual address, that is the writer.
    fn is_active(&self, server: &Host) -> bool {
        match self.workstation().map(crate::Workstation::way_in) {
            Ok(way) if way.is_balancer => server
                .path("/run/resource-agents/quorate-galera-writer.started")
                .is_ok_and(|file| file.exists()),
            _ => server.has_address(quorate_lab::VIRTUAL_ADDRESS),
        }
    }

    fn pace(&self) -> Pace {
        Pace {
            patience: Duration::from_secs(if self.observers.is_some() { 120 } else { 240 }),
            quiet: Duration::from_secs(if self.observers.is_some() { 2 } else { 8 }),
            gap_max: Duration::from_millis(900),
            pause_ms: 200,
        }
    }

    /// All hosts are members, and every server is synced.
    fn settle(&self) -> Done {
        let patience = self.pace().patience;
        if self.agents() == Agents::Native {
            self.judge.wait_repaired()?;
            wait_healthy(self.lab())?;
        }
        wait_settled(self.cluster, patience)?;
        for host in self.cluster.servers() {
            insist(patience, 500, || {
                synced(host).map_err(|it| failure(format!("{}: {it}", host.name())))
            })?;
        }
        wait_settled(self.cluster, patience)?;
        // A state transfer writes files that nobody syncs. On a real machine the disk's own interval is over long
        // before the next power cut; here it may not be, and Aria does not start on half a log.
        (self.cluster.hosts().iter()).try_for_each(|host| host.run(["sync"]).map(drop))
    }

    fn prepare(&mut self, round: &mut Round<'_>) -> Done {
        let servers = self.cluster.servers().into_iter();
        self.joined_before = servers
            .map(|host| joined(host, self.agents()).len())
            .collect();
        round.result.problems.extend(
            self.observers
                .iter_mut()
                .flat_map(|it| it.take_problems(None)),
        );
        Ok(())
    }

    fn check(&mut self, round: &mut Round<'_>) -> Done {
        self.check_joins(round);
        let servers = self.cluster.servers();
        round.result.problems.extend(
            self.observers
                .iter_mut()
                .flat_map(|it| it.take_problems(Some(round.case))),
        );
        if let Some(transfers) = self.judge.histories().get(bank::NAME) {
            for server in &servers {
                round
                    .result
                    .problems
                    .extend(bank::audit(transfers, server)?);
            }
            // The session gives up on a connection that HAProxy holds.
            if round.case.has_step(|step| *step == Step::ShortSessions) {
                round.record_outage(
                    transfers.longest_outage(round.mark.mono),
                    self.pace().gap_max,
                );
            }
        }
        if let Some(listed) = self.judge.histories().get(crate::judge::LISTED) {
            let outage_s = listed
                .longest_outage(round.mark.mono)
                .length()
                .as_secs_f64();
            round
                .result
                .figures
                .insert("listed_outage_s".to_owned(), outage_s.into());
            round.result.remark = Some(format!("with a list of hosts: outage {outage_s:.2} s"));
        }
        let uuids = Vec::from_iter(
            servers
                .iter()
                .map(|host| status_value(host, "wsrep_cluster_state_uuid")),
        );
        let is_one = uuids.windows(2).all(|pair| pair[0] == pair[1]);
        round.require(
            is_one,
            &format!("the servers belong to different Galera clusters: {uuids:?}"),
        );
        Ok(())
    }
}

fn query(host: &Host, statement: &str) -> Result<String, LabError> {
    host.run([
        "mariadb",
        "--user=root",
        "--password=root",
        "--batch",
        "--skip-column-names",
        "-e",
        statement,
    ])
}

fn status_value(host: &Host, name: &str) -> String {
    let text = query(host, &format!("SHOW STATUS LIKE '{name}'")).unwrap_or_default();
    text.split_whitespace().nth(1).unwrap_or("").to_owned()
}

/// How the server has joined the others so far, as its log tells: each time with everything, or not.
fn joined(host: &Host, agents: Agents) -> Vec<bool> {
    let log = galera::server_log(host, agents);
    let joins = joins(&log.unwrap_or_default()).into_iter();
    joins.map(|join| join.is_whole).collect()
}

/// Whether the server is a synced member of the primary component together with all others.
pub(crate) fn synced(host: &Host) -> Result<(), String> {
    let state = status_value(host, "wsrep_local_state_comment");
    let size = status_value(host, "wsrep_cluster_size");
    let status = status_value(host, "wsrep_cluster_status");
    if (state.as_str(), size.as_str(), status.as_str()) == ("Synced", "3", "Primary") {
        return Ok(());
    }
    Err(format!(
        "Galera state {state:?}, component {status:?}, size {size:?}"
    ))
}
