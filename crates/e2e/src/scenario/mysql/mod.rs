//! MariaDB on a shared disk, served by one of two servers.

mod configuration;
mod plan;
mod timeline;
mod watch;

use std::time::Duration;

use quorate_lab::{Host, Lab, LabError};

pub use self::configuration::{Fencing, configuration};
pub(crate) use self::plan::MysqlPlan;
use self::watch::Watch;
use super::DATABASE;
use crate::case::Place;
use crate::client::Workload;
use crate::cluster::{Cluster, wait_settled};
use crate::driver::{Done, Mark, Pace, Phases, Round, SESSION, Scenario, is_fencing};
use crate::{Fault, Judge, database};

/// The database servers of the demo.
pub const SERVERS: [&str; 2] = ["server1", "server2"];

/// The third voter.
pub const WITNESS: &str = "witness";

const PACE: Pace = Pace {
    patience: Duration::from_secs(120),
    quiet: Duration::from_secs(5),
    gap_max: Duration::from_millis(700),
    pause_ms: 50,
};

/// A cluster under a client's load.
pub struct MysqlScenario<'a> {
    cluster: &'a dyn Cluster,
    judge: Judge<'a>,
    watch: Watch,
    /// The database's process before the current case.
    process: Option<String>,
}

impl<'a> MysqlScenario<'a> {
    /// Waits until the database is served for the first time, and starts the client.
    pub fn start(lab: &'a Lab, cluster: &'a dyn Cluster) -> Result<Self, LabError> {
        let scenario = Self {
            cluster,
            judge: Judge::without_probes(lab),
            watch: Watch::start(&cluster.servers()),
            process: None,
        };
        scenario
            .judge
            .measure(SESSION, database::target(), Workload::SESSION);
        scenario.wait_served()?;
        // What was installed minutes ago is on a real machine's disk; here it may be younger than the disk's
        // own interval, and a power cut would take it away.
        for host in cluster.hosts() {
            host.run(["sync"])?;
        }
        Ok(scenario)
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
    fn cluster(&self) -> &dyn Cluster {
        self.cluster
    }

    fn judge(&self) -> &Judge<'_> {
        &self.judge
    }

    fn pace(&self) -> Pace {
        PACE
    }

    fn is_active(&self, server: &Host) -> bool {
        server.has_shared_mounted()
    }

    fn settle(&self) -> Done {
        wait_settled(self.cluster, PACE.patience)?;
        self.judge.wait_repaired()
    }

    fn prepare(&mut self, round: &mut Round<'_>) -> Done {
        self.process = round.active.process(DATABASE);
        Ok(())
    }

    fn check(&mut self, round: &mut Round<'_>) -> Done {
        let mark = round.mark;
        // A restart in place may take less than what a busy machine makes any client wait: the process tells.
        let is_restarted = self.database_started_s(mark).is_some();
        let serving_s = round.serving_s(if is_restarted {
            Duration::ZERO
        } else {
            PACE.gap_max
        });
        let result = &mut round.result;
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
        if let Ok(cluster) = self.cluster.quorate() {
            result
                .problems
                .extend(cluster.all_tell_the_same().err().map(|it| it.to_string()));
            // A cluster that is recovered begins with a term that the lost nodes may have had, too.
            if !round
                .case
                .faults()
                .any(|(_, fault)| *fault == Fault::Destroy)
            {
                result
                    .problems
                    .extend(led_twice(cluster.leaders_since(mark.wall_s)));
            }
        }
        if round.case.place == Place::Stays {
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
