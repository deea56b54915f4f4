//! Galera behind HAProxy under a client's load.

mod bank;
mod plan;

use std::time::{Duration, Instant};

use quorate_lab::{Host, Lab, LabError, VIRTUAL_ADDRESS};
use quorate_model::services::joins;

use self::bank::Bank;
pub(crate) use self::bank::SCHEMA as BANK_SCHEMA;
pub(crate) use self::plan::GaleraPlan;
use crate::client::Client;
use crate::cluster::{Cluster, wait_settled};
use crate::driver::{Aim, Expected, Phases, Progress, Round, Scenario, Step};
use crate::fault::Fault;
use crate::galera::{self, Agents};
use crate::wait::failure;

/// How long the database may be away before a fault counts as not survived.
const OUTAGE_MAX: Duration = Duration::from_secs(180);
/// How long a cluster may take until every host is a member again and every server has the data.
const SETTLE_MAX: Duration = Duration::from_secs(240);
/// A fault without an effect of its own is watched for so long.
const QUIET: Duration = Duration::from_secs(8);
/// The same with Quorate's own agents. Later effects are found while the cluster settles.
const NATIVE_QUIET: Duration = Duration::from_secs(2);
/// Gaps up to this length are the client's and the disks' own rhythm.
const GAP_MAX: Duration = Duration::from_millis(900);

/// How the database that was lost must get its data when it joins again.
#[derive(Debug, Clone, Copy)]
enum Transfer {
    /// Only what it had missed (IST).
    Incremental,
    /// Everything (SST).
    Full,
    /// Either is right, and so is no join.
    Either,
}

/// Galera under a client's load.
pub struct GaleraScenario<'a> {
    lab: &'a Lab,
    cluster: &'a dyn Cluster,
    agents: Agents,
    client: Client,
    /// Only with Quorate's own agents.
    bank: Option<Bank>,
    /// What the current fault requires.
    transfer: Transfer,
    /// How often each server had joined before the current fault.
    joined_before: Vec<usize>,
}

impl<'a> GaleraScenario<'a> {
    /// Waits until the database is served for the first time, and starts the client.
    pub fn start(lab: &'a Lab, cluster: &'a dyn Cluster, agents: Agents) -> Result<Self, LabError> {
        let servers = [0, 1].map(|index| lab.hosts()[index].clone());
        let scenario = Self {
            lab,
            cluster,
            agents,
            client: Client::start(&lab.namespace_file(), galera::target(lab)),
            bank: (agents == Agents::Native)
                .then(|| Bank::start(&lab.namespace_file(), galera::target(lab), servers)),
            transfer: Transfer::Either,
            joined_before: Vec::new(),
        };
        if !scenario.client.wait_success(Instant::now(), OUTAGE_MAX) {
            return Err(scenario.unserved());
        }
        Ok(scenario)
    }

    /// What is wrong with the transfers on any server, and whether two servers were writable at once.
    pub fn audit(&self) -> Result<Vec<String>, LabError> {
        let mut problems = Vec::new();
        for server in self.cluster.servers() {
            problems.extend(
                self.bank
                    .as_ref()
                    .map(|bank| bank.audit(server))
                    .transpose()?
                    .unwrap_or_default(),
            );
        }
        Ok(problems)
    }

    fn unserved(&self) -> LabError {
        LabError::Client {
            what: format!("the client got no service: {}", self.client.last_error()),
        }
    }

    /// Waits until nothing is left of the last fault: all hosts are members, and every server is synced.
    pub fn settle(&self) -> Result<(), LabError> {
        self.lab.heal()?;
        self.lab.boot()?;
        wait_settled(self.cluster, SETTLE_MAX)?;
        let deadline = Instant::now() + SETTLE_MAX;
        for host in self.cluster.servers() {
            while let Err(problem) = synced(host) {
                if Instant::now() > deadline {
                    return Err(LabError::Client {
                        what: format!(
                            "timed out after {} s waiting for {}: {problem}",
                            SETTLE_MAX.as_secs(),
                            host.name()
                        ),
                    });
                }
                std::thread::sleep(Duration::from_millis(500));
            }
        }
        wait_settled(self.cluster, SETTLE_MAX)?;
        // A state transfer writes files that nobody syncs. On a real machine the disk's own interval is over long
        // before the next power cut; here it may not be, and Aria does not start on half a log.
        for host in self.cluster.hosts() {
            host.run(["sync"])?;
        }
        if self
            .client
            .wait_steady(Duration::from_secs(2), GAP_MAX, SETTLE_MAX)
        {
            return Ok(());
        }
        Err(self.unserved())
    }

    fn active(&self) -> Option<&'a Host> {
        let mut servers = self.cluster.servers().into_iter();
        servers.find(|host| host.has_address(VIRTUAL_ADDRESS))
    }

    /// A switchover is measured by the client that reconnects between transactions.
    fn planned(&self, step: Step) -> Option<&Bank> {
        self.bank
            .as_ref()
            .filter(|_| step.fault == Fault::Switchover)
    }

    fn check_joins(&self, round: &mut Round<'_>) {
        let mut wholes = Vec::new();
        for (host, before) in self.cluster.servers().iter().zip(&self.joined_before) {
            for is_whole in joined(host, self.agents).into_iter().skip(*before) {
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
        let had_full = wholes.contains(&true);
        let problem = match self.transfer {
            Transfer::Incremental | Transfer::Full if wholes.is_empty() => {
                "no database rejoined the cluster"
            }
            Transfer::Incremental if had_full => {
                "a database with intact files needed a full state transfer"
            }
            Transfer::Full if !had_full => {
                "a database without files joined by an incremental transfer"
            }
            _ => return,
        };
        round.result.problems.push(problem.to_owned());
    }
}

impl Scenario for GaleraScenario<'_> {
    fn lab(&self) -> &Lab {
        self.lab
    }

    fn cluster(&self) -> &dyn Cluster {
        self.cluster
    }

    fn terms(&self) -> (&'static str, &'static str) {
        ("the virtual IP", "acknowledged rows")
    }

    fn acknowledged(&self) -> usize {
        self.client.acknowledged() + self.bank.as_ref().map_or(0, Bank::acknowledged)
    }

    fn wait_served(&self) -> Result<(), LabError> {
        match self
            .client
            .wait_steady(Duration::from_secs(1), GAP_MAX, OUTAGE_MAX)
        {
            true => Ok(()),
            false => Err(self.unserved()),
        }
    }

    fn prepare(&mut self, step: Step, progress: Progress<'_>) -> Result<Aim, LabError> {
        let mut rows = plan::FAULTS.iter().chain(plan::NATIVE_FAULTS);
        let row = rows.find(|row| row.0 == step.fault);
        let &(fault, place, fenced, transfer) = row.ok_or_else(|| step.refusal())?;
        self.settle()?;
        let active = self
            .active()
            .ok_or_else(|| failure("no server has the virtual IP"))?;
        progress(&format!(
            "{} has the virtual IP; injecting: {}",
            active.name(),
            step.title()
        ));
        // As with the stock agents, these faults hit the server that has the clients.
        if self.bank.is_some()
            && matches!(
                fault,
                Fault::ServerKilled | Fault::HostKilled | Fault::PowerCord
            )
        {
            active.run(["quorate", "galera", "switchover", active.name()])?;
            self.wait_served()?;
        }
        let servers = self.cluster.servers().into_iter();
        self.joined_before = servers
            .map(|host| joined(host, self.agents).len())
            .collect();
        self.transfer = transfer;
        self.client.pause(self.planned(step).is_some());
        let other = self.cluster.other_server(active);
        Ok(Aim::new(active, other, Expected::new(place, fenced)))
    }

    fn observe(&mut self, round: &mut Round<'_>) -> Result<(), LabError> {
        self.client.pause(false);
        if round.step.fault != Fault::StopStart {
            // Whatever the fault does to the clients, it does it within this time.
            std::thread::sleep(if self.bank.is_some() {
                NATIVE_QUIET
            } else {
                QUIET
            });
        }
        let left = OUTAGE_MAX.saturating_sub(round.mark.mono.elapsed());
        let is_served = self.client.wait_success(Instant::now(), left)
            && self
                .client
                .wait_steady(Duration::from_secs(2), GAP_MAX, OUTAGE_MAX);
        let unserved = (!is_served).then(|| self.unserved().to_string());
        round.record_service(self.client.longest_outage(round.mark.mono), unserved);
        // Under a lease, the clients are served before the fencing. One that does not come is reported later.
        let is_fenced =
            || Ok(round.mark.fenced(self.lab).len() >= round.expected.fenced.unwrap_or(0));
        let _ = crate::wait::until("the host is fenced", OUTAGE_MAX, 200, is_fenced);
        Ok(())
    }

    fn recover(&mut self, round: &mut Round<'_>) -> Result<(), LabError> {
        if let Err(error) = self.settle() {
            round.result.problems.push(error.to_string());
        }
        // What happened while the lost server came back counts, too.
        round.record_outage(self.client.longest_outage(round.mark.mono));
        round.say(&format!(
            "cluster healthy again after {:.1} s",
            round.mark.elapsed_s()
        ));
        Ok(())
    }

    fn check(&mut self, round: &mut Round<'_>) -> Result<(), LabError> {
        self.check_joins(round);
        let [detected_s, decided_s, fenced_s] = round.mark.recorded(self.cluster);
        let serving_s = round.serving_s(GAP_MAX);
        let result = &mut round.result;
        result.active_after = self.active().map_or("", Host::name).to_owned();
        result.lost_rows = self.client.lost_rows()?.len();
        result.phases = Phases {
            detected_s: detected_s.or(serving_s.and(decided_s)),
            fenced_s,
            started_s: None,
            serving_s,
        };
        if let Some(bank) = self.planned(round.step) {
            let (gap, errors) = bank.since(round.mark.mono);
            result.outage_s = gap.as_secs_f64();
            let failed = errors
                .iter()
                .map(|error| format!("a transfer failed: {error}"));
            result.problems.extend(failed);
        }
        result.problems.extend(self.audit()?);
        let servers = self.cluster.servers();
        let uuids: Vec<String> = servers
            .iter()
            .map(|host| status_value(host, "wsrep_cluster_state_uuid"))
            .collect();
        if uuids.windows(2).any(|pair| pair[0] != pair[1]) {
            result.problems.push(format!(
                "the servers belong to different Galera clusters: {}",
                uuids.join(", ")
            ));
        }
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
