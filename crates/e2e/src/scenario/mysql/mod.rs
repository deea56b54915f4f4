//! MariaDB on a shared disk, served by one of two servers.

mod configuration;
mod faults;
mod plan;
mod timeline;
mod watch;

use std::time::{Duration, Instant};

use quorate_lab::{BmcMode, Host, Lab, LabError};

pub use self::configuration::{Fencing, configuration};
use self::faults::Leader;
pub(crate) use self::faults::{SECONDS, firsts, latest, needs_witness};
pub(crate) use self::plan::MysqlPlan;
use self::watch::Watch;
use crate::client::Client;
use crate::cluster::{Cluster, wait_settled};
use crate::database;
use crate::driver::{
    Aim, Expectation, Mark, Phases, Progress, Round, Scenario, Step, fenced, is_fencing,
};
use crate::fault::services::DATABASE;
use crate::fault::{Fault, LASTING};
use crate::wait::failure;

/// The database servers of the demo.
pub const SERVERS: [&str; 2] = ["server1", "server2"];

/// The third voter.
pub const WITNESS: &str = "witness";

/// How long the database may be away before a fault counts as not survived.
const OUTAGE_MAX: Duration = Duration::from_secs(90);
/// How long a cluster may take until all hosts are members again.
const SETTLE_MAX: Duration = Duration::from_secs(120);
/// After this long without an effect, a fault that must have none is over.
const QUIET: Duration = Duration::from_secs(5);
/// How long a cluster may take to say why it does not go on.
const REASON_MAX: Duration = Duration::from_secs(60);
/// Gaps up to this length are the client's and the disk's own rhythm.
const GAP_MAX: Duration = Duration::from_millis(700);

/// A start of both servers; times are seconds since they were switched on.
#[derive(Debug, Clone, Copy)]
pub struct ColdStart {
    /// The client's first success.
    pub outage_s: f64,
    /// The timeline; detected: the manager's first decision.
    pub phases: Phases,
    /// See [`FaultResult`](crate::FaultResult).
    pub agents_s: Option<f64>,
    /// See [`FaultResult`](crate::FaultResult).
    pub own_s: Option<f64>,
}

/// A cluster under a client's load.
pub struct MysqlScenario<'a> {
    lab: &'a Lab,
    cluster: &'a dyn Cluster,
    client: Client,
    watch: Watch,
    /// The database's process before the current fault.
    process: Option<String>,
}

impl<'a> MysqlScenario<'a> {
    /// Waits until the database is served for the first time, and starts the client.
    pub fn start(lab: &'a Lab, cluster: &'a dyn Cluster) -> Result<Self, LabError> {
        let scenario = Self {
            lab,
            cluster,
            client: Client::start(&lab.namespace_file(), database::target()),
            watch: Watch::start(&cluster.servers()),
            process: None,
        };
        scenario.wait_served()?;
        // What was installed minutes ago is on a real machine's disk; here it may be younger than the disk's
        // own interval, and a power cut would take it away.
        for host in cluster.hosts() {
            host.run(["sync"])?;
        }
        Ok(scenario)
    }

    /// The longest time without an acknowledged row since then.
    #[must_use]
    pub fn longest_gap_s(&self, since: Instant) -> f64 {
        let gap = self.client.longest_outage(since);
        gap.map_or(0.0, |gap| gap.length().as_secs_f64())
    }

    /// Waits until nothing is left of the last fault.
    pub fn settle(&self) -> Result<(), LabError> {
        self.lab.heal()?;
        self.lab.boot()?;
        // Only a host that is up can make room.
        for host in self.cluster.hosts() {
            host.make_room()?;
        }
        wait_settled(self.cluster, SETTLE_MAX)?;
        let steady = Duration::from_secs(1);
        if self.client.wait_steady(steady, GAP_MAX, SETTLE_MAX) {
            return Ok(());
        }
        Err(LabError::Client {
            what: format!(
                "the client did not get steady service: {}",
                self.client.last_error()
            ),
        })
    }

    /// Switches both servers on after both were off, until the client's first success.
    pub fn cold_start(&self) -> Result<ColdStart, LabError> {
        self.settle()?;
        let servers = self.cluster.servers();
        for server in &servers {
            server.power_off()?;
        }
        std::thread::sleep(Duration::from_secs(3));
        let mark = Mark::now();
        for server in &servers {
            server.power_on()?;
        }
        if !self.client.wait_success(mark.mono, OUTAGE_MAX) {
            return Err(LabError::Client {
                what: format!(
                    "the client got no service within {} s of a cold start: {}",
                    OUTAGE_MAX.as_secs(),
                    self.client.last_error()
                ),
            });
        }
        let first = self
            .client
            .longest_outage(mark.mono)
            .map_or_else(Instant::now, |outage| outage.first_success);
        let outage_s = mark.until_s(first);
        // The agents' last calls are known when they have ended.
        self.settle()?;
        let phases = self.phases(mark, Some(outage_s));
        let calls = self.cluster.calls_since(mark.wall_s);
        let share = timeline::share(&calls, mark.wall_s, &phases);
        Ok(ColdStart {
            outage_s,
            phases,
            agents_s: share.agents_s,
            own_s: share.own_s,
        })
    }

    /// Looks how the cluster shows the fault before the fencing is through, where that is of interest; what was wrong.
    fn watch_status(&self, round: &Round<'_>) -> Result<Option<String>, LabError> {
        let (fault, active, passive) = (round.step.fault, &round.active, &round.other);
        // The server cannot be known to be off: the cluster must start nothing and say why, until the BMC is repaired.
        if matches!(fault, Fault::BmcSilent | Fault::BmcLies) {
            let problem = self.await_reason(active, passive);
            active.set_bmc_mode(BmcMode::Honest)?;
            return Ok(problem);
        }
        if fault != Fault::AllLinksLost {
            return Ok(None);
        }
        let deadline = Instant::now() + Duration::from_secs(10);
        while Instant::now() < deadline {
            if self.cluster.shows_unclean(active) || self.cluster.shows_unclean(passive) {
                return Ok(None);
            }
            std::thread::sleep(Duration::from_millis(20));
        }
        let unseen = "no surviving node reported the lost host as UNCLEAN (offline)";
        Ok(Some(unseen.to_owned()))
    }

    /// Waits until the cluster says why it does not go on without the server that is lost; until then it must not.
    fn await_reason(&self, lost: &Host, other: &Host) -> Option<String> {
        let deadline = Instant::now() + REASON_MAX;
        while Instant::now() < deadline {
            if other.has_shared_mounted() {
                return Some(format!(
                    "the database was started on {} before {} was confirmed to be off",
                    other.name(),
                    lost.name()
                ));
            }
            let reasons = self.cluster.reasons();
            if reasons.iter().any(|reason| reason.contains(lost.name())) {
                return None;
            }
            std::thread::sleep(Duration::from_millis(100));
        }
        Some(format!(
            "the cluster reported no reason for the outage within {} s",
            REASON_MAX.as_secs()
        ))
    }

    /// Waits until the fault's effect is over: the database has come back as it had to, or a quiet time.
    fn await_effect(&self, round: &Round<'_>) -> bool {
        let lasts = faults::lasts(round.step.fault);
        if lasts || round.expected.place == Expectation::Stays {
            self.await_fencing(round);
            std::thread::sleep(if lasts { LASTING } else { QUIET });
            return self.client.wait_success(Instant::now(), OUTAGE_MAX);
        }
        // What was held back began when it was repaired.
        let deadline = Instant::now() + OUTAGE_MAX;
        while Instant::now() < deadline {
            if self.effect_is_there(round) {
                return self.is_served_again(deadline, Duration::from_secs(1));
            }
            std::thread::sleep(Duration::from_millis(50));
        }
        false
    }

    /// The same where two things happened, and the database may be anywhere.
    fn await_both(&self, round: &Round<'_>) -> bool {
        let deadline = Instant::now() + OUTAGE_MAX;
        self.await_fencing(round);
        self.is_served_again(deadline, Duration::from_secs(3))
    }

    /// Who must be fenced is: healed before that, the fault would be over without it.
    fn await_fencing(&self, round: &Round<'_>) {
        let deadline = Instant::now() + OUTAGE_MAX;
        let is_due = round.expected.fenced == fenced::ONE;
        while is_due && self.fenced(round).is_empty() && Instant::now() < deadline {
            std::thread::sleep(Duration::from_millis(50));
        }
    }

    fn is_served_again(&self, deadline: Instant, steady: Duration) -> bool {
        let left = deadline.saturating_duration_since(Instant::now());
        self.client.wait_success(Instant::now(), left)
            && self.client.wait_steady(steady, GAP_MAX, QUIET * 2)
    }

    /// What shows from outside that the cluster has reacted.
    fn effect_is_there(&self, round: &Round<'_>) -> bool {
        let (mark, active) = (round.mark, &round.active);
        let elsewhere = || {
            let servers = self.cluster.servers();
            servers
                .iter()
                .any(|host| host.name() != active.name() && host.has_shared_mounted())
        };
        match round.step.fault {
            Fault::ProcessDeath
            | Fault::HangingAgents
            | Fault::HangingMonitor
            | Fault::LyingMonitor
            | Fault::LyingStart => {
                elsewhere()
                    || active
                        .process(DATABASE)
                        .is_some_and(|now| Some(now) != self.process)
            }
            // What an operator had to do is done.
            Fault::Disaster => true,
            Fault::BothReset | Fault::Blackout => self
                .watch
                .seen()
                .mounted
                .iter()
                .any(|(at, _)| *at > mark.mono),
            // The active server runs on without the others: its service is away only when they have taken it.
            Fault::AllLinksLost | Fault::DeafHost | Fault::MuteHost => {
                !self.fenced(round).is_empty()
            }
            _ => elsewhere(),
        }
    }

    fn active(&self) -> Result<&'a Host, LabError> {
        let mut servers = self.cluster.servers().into_iter();
        let active = servers.find(|host| host.has_shared_mounted());
        active.ok_or_else(|| failure("no server has the shared disk mounted"))
    }

    /// The timeline: the manager's own record, and what the lab saw from outside.
    fn phases(&self, mark: Mark, serving_s: Option<f64>) -> Phases {
        let [detected_s, decided_s, fenced_s] = mark.recorded(self.cluster);
        let (mut asked, mut fenced) = (None, None);
        for host in self.cluster.hosts() {
            let mut by_bmc = false;
            for (at, what) in host.power_log() {
                if at < mark.wall_s {
                    continue;
                }
                if is_fencing(&what) {
                    by_bmc = true;
                    asked = asked.or(Some(at - mark.wall_s));
                } else if what.starts_with("done") && by_bmc {
                    fenced = fenced.or(Some(at - mark.wall_s));
                }
            }
        }
        Phases {
            // Where nobody was lost, what the manager did first shows that it knew.
            detected_s: detected_s.or(asked).or(serving_s.and(decided_s)),
            fenced_s: fenced_s.or(fenced),
            started_s: serving_s.and(self.database_started_s(mark)),
            serving_s,
        }
    }

    /// When the database's process that runs now was started, if that was after `mark`; seconds after it.
    fn database_started_s(&self, mark: Mark) -> Option<f64> {
        let servers = self.cluster.servers();
        let started = servers.into_iter().filter_map(|host| {
            let at = host.process_started_s(DATABASE)? - mark.wall_s;
            (at > 0.0).then_some(at)
        });
        started.reduce(f64::min)
    }
}

impl Scenario for MysqlScenario<'_> {
    fn lab(&self) -> &Lab {
        self.lab
    }

    fn cluster(&self) -> &dyn Cluster {
        self.cluster
    }

    fn acknowledged(&self) -> usize {
        self.client.acknowledged()
    }

    fn wait_served(&self) -> Result<(), LabError> {
        if self.client.wait_success(Instant::now(), OUTAGE_MAX) {
            return Ok(());
        }
        Err(failure(format!(
            "the client got no service within {} s: {}",
            OUTAGE_MAX.as_secs(),
            self.client.last_error()
        )))
    }

    fn prepare(&mut self, step: Step, progress: Progress<'_>) -> Result<Aim, LabError> {
        self.settle()?;
        let active = self.active()?;
        let passive = self.cluster.other_server(active);
        let leader = || match self.cluster.leader() {
            Some(leader) if leader == active.name() => Leader::Active,
            Some(leader) if leader == passive.name() => Leader::Passive,
            _ => Leader::Neither,
        };
        let expected = faults::expected(step, leader).ok_or_else(|| step.refusal())?;
        self.process = active.process(DATABASE);
        progress(&format!(
            "{} is active; injecting: {}",
            active.name(),
            step.title()
        ));
        Ok(Aim::new(active, passive, expected))
    }

    fn observe(&mut self, round: &mut Round<'_>) -> Result<(), LabError> {
        let is_served = if round.step.second.is_some() {
            self.await_both(round)
        } else {
            let problem = self.watch_status(round)?;
            round.result.problems.extend(problem);
            self.await_effect(round)
        };
        let unserved = (!is_served).then(|| {
            format!(
                "the database did not recover within {} s: {}",
                OUTAGE_MAX.as_secs(),
                self.client.last_error()
            )
        });
        round.record_service(self.client.longest_outage(round.mark.mono), unserved);
        Ok(())
    }

    fn recover(&mut self, round: &mut Round<'_>) -> Result<(), LabError> {
        let settled = self.settle().map_err(|error| error.to_string());
        let agreed = settled.and_then(|()| self.cluster.agreed());
        round.result.problems.extend(agreed.err());
        if round.step.second.is_some() || round.step.fault == Fault::WitnessLost {
            // The second may have moved it once more; and that the witness is back may disturb no more than that it was gone.
            round.record_outage(self.client.longest_outage(round.mark.mono));
        }
        Ok(())
    }

    fn check(&mut self, round: &mut Round<'_>) -> Result<(), LabError> {
        let mark = round.mark;
        // A restart in place may take less than what a busy machine makes any client wait: the process tells.
        let is_restarted = self.database_started_s(mark).is_some();
        let serving_s = round.serving_s(if is_restarted {
            Duration::ZERO
        } else {
            GAP_MAX
        });
        let result = &mut round.result;
        result.active_after = self.active().map_or("", Host::name).to_owned();
        result.lost_rows = self.client.lost_rows()?.len();
        result.phases = self.phases(mark, serving_s);
        let calls = self.cluster.calls_since(mark.wall_s);
        let share = timeline::share(&calls, mark.wall_s, &result.phases);
        (result.agents_s, result.own_s) = (share.agents_s, share.own_s);
        let wrong = self.watch.seen().wrong;
        if let Some((at, what)) = wrong.into_iter().find(|(at, _)| *at >= mark.mono) {
            let after_s = mark.until_s(at);
            result
                .problems
                .push(format!("{after_s:.2} s after the fault, {what}"));
        }
        // A lineage of its own begins with a term that the lost ones may have had, too.
        if round.step.fault != Fault::Disaster {
            result
                .problems
                .extend(led_twice(self.cluster.leaders_since(mark.wall_s)));
        }
        if round.expected.place == Expectation::Stays {
            let outage_s = result.outage_s;
            round.require(
                outage_s <= 1.0,
                &format!("unexpected outage of {outage_s:.2} s"),
            );
            let is_same = round.active.process(DATABASE) == self.process;
            round.require(is_same, "the database was restarted");
        }
        Ok(())
    }
}

/// Two hosts that led in the same term, in words.
fn led_twice(mut leaders: Vec<(u64, String)>) -> Option<String> {
    leaders.sort();
    leaders.dedup();
    let pair = leaders.windows(2).find(|pair| pair[0].0 == pair[1].0)?;
    let [(term, one), (_, other)] = pair else {
        return None;
    };
    Some(format!("{one} and {other} were both leader in term {term}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_term_has_one_leader() {
        let led = |leaders: &[(u64, &str)]| {
            led_twice(
                leaders
                    .iter()
                    .map(|(term, host)| (*term, (*host).to_owned()))
                    .collect(),
            )
        };
        assert_eq!(led(&[(4, "a"), (5, "b"), (4, "a")]), None);
        assert_eq!(
            led(&[(4, "b"), (5, "b"), (4, "a")]),
            Some("a and b were both leader in term 4".to_owned())
        );
    }
}
