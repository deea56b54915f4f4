//! `cargo xtask bench failover`: how long the database is away, in numbers that can be compared.

mod activity;
mod appliers;
mod footprint;
mod galera;
mod hardware;
mod latency;
pub(crate) mod load;
mod paths;
mod policy;
mod results;
mod standby;
mod sysbench;
mod up;
mod zones;

use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Instant;

use clap::{Args, Subcommand};
use quorate_lab::{Lab, LabError, down_after, park_if_interrupted, state_dir};
use serde_json::Value;

use self::footprint::footprint;
use self::results::{Results, Sample};
use crate::agents::Agents;
use crate::case::Case;
use crate::driver::{self, Context, Plan, Scenario};
use crate::program::{Profile, build};
use crate::scenario::mysql::{Fencing, MysqlPlan, MysqlScenario};
use crate::wait::{describe, failure};

/// Measurements; no tests.
#[derive(Debug, Args)]
pub struct Bench {
    #[command(subcommand)]
    what: What,
}

#[derive(Debug, Subcommand)]
enum What {
    /// Outages of the demo's database under five faults.
    Failover(Failover),
    /// Outages of Galera's clients under faults and a switchover.
    Galera(galera::Galera),
    /// Time and memory of `quorate simulate`, beside those of `crm_simulate`.
    Policy(policy::Policy),
    /// Time and memory of a database backup and a restore, beside the same tools run by hand.
    Backup(crate::backup::bench::Backup),
    /// The cost of the address, failovers under load, and many clients that reconnect.
    Load(load::Load),
    /// A standby site's lag beside MariaDB's own replication, its memory, and the pause of a switch.
    Standby(standby::Standby),
    /// The time of `quorate up`, for a new site and without changes.
    Up(up::Up),
    /// A commit's time and the outages on a site in three zones.
    Zones(zones::Zones),
}

/// Outages of the demo's database.
#[derive(Debug, Args)]
struct Failover {
    /// In turns with Pacemaker and Corosync on the same hosts, with the same agents and detection time.
    #[arg(long)]
    peer: bool,
    /// Print JSON; progress goes to standard error.
    #[arg(long)]
    json: bool,
    /// How often each fault is measured.
    #[arg(long, default_value_t = 10)]
    runs: usize,
    /// Milliseconds without an answer after which a node counts as lost, for both.
    #[arg(long, default_value_t = 1000)]
    detection_ms: u64,
    /// Two servers without a third voter, for both.
    #[arg(long)]
    two_node: bool,
    /// Whose database agent Quorate runs.
    #[arg(long, value_enum, default_value_t = Agents::Stock)]
    agents: Agents,
    /// Only these scenarios.
    #[arg(long = "scenario", value_name = "NAME", value_parser = SCENARIOS)]
    scenarios: Vec<String>,
    /// Where to keep the result, renewed after each turn.
    #[arg(
        long,
        value_name = "FILE",
        default_value = "target/bench-failover.json"
    )]
    output: PathBuf,
    /// The lab's name: two at a time need two.
    #[arg(long, default_value = "bench")]
    name: String,
    /// Put this program onto the hosts instead of building a release.
    #[arg(long, value_name = "FILE")]
    program: Option<PathBuf>,
}

/// The two take turns of so many runs, so that a lab and a cluster are not made anew for each.
const RUNS_A_TURN: usize = 2;

/// What is measured, in order.
const SCENARIOS: [&str; 5] = [
    "power-loss",
    "frozen-host",
    "process-death",
    "standby",
    "cold-start",
];

/// Who is measured.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Who {
    Quorate,
    Peer,
}

impl Bench {
    /// Runs it.
    pub fn run(&self) -> Result<(), String> {
        match &self.what {
            What::Failover(failover) => failover.measure(),
            What::Galera(galera) => galera.measure(),
            What::Policy(policy) => policy.measure(),
            What::Backup(backup) => backup.measure(),
            What::Load(load) => load.measure(),
            What::Standby(standby) => standby.measure(),
            What::Up(up) => up.measure(),
            What::Zones(zones) => zones.measure(),
        }
    }
}

impl Failover {
    fn measure(&self) -> Result<(), String> {
        self.plan(Who::Quorate).install(self.peer)?;
        let program = match &self.program {
            Some(program) => program.clone(),
            None => build(Profile::Release)?,
        };
        let results = Arc::new(Mutex::new(Results::default()));
        // Ended early, it was not for nothing.
        let (known, is_json) = (Arc::clone(&results), self.json);
        down_after(state_dir(), self.name.clone(), move || {
            say(&lock(&known), is_json);
        });
        let who: &[Who] = if self.peer {
            &[Who::Quorate, Who::Peer]
        } else {
            &[Who::Quorate]
        };
        for first in (1..=self.runs).step_by(RUNS_A_TURN) {
            let last = self.runs.min(first + RUNS_A_TURN - 1);
            for &who in who {
                eprintln!("runs {first} to {last} of {}: {}", self.runs, name(who));
                let begun = Instant::now();
                // One lab that does not come up must not cost the turns before it.
                match self.turn(who, &program, last + 1 - first, &results) {
                    Ok(()) => eprintln!("  they took {:.0} s", begun.elapsed().as_secs_f64()),
                    Err(error) => eprintln!("  the rest of the turn is lost: {}", describe(error)),
                }
            }
            self.save(&lock(&results).json_with_parts())?;
        }
        park_if_interrupted();
        say(&lock(&results), self.json);
        Ok(())
    }

    /// What is known so far, with the parts of each outage.
    fn save(&self, json: &Value) -> Result<(), String> {
        let file = &self.output;
        let text = format!("{json:#}\n");
        std::fs::write(file, text)
            .map_err(|error| format!("cannot write {}: {error}", file.display()))
    }

    fn is_wanted(&self, scenario: &str) -> bool {
        self.scenarios.is_empty() || self.scenarios.iter().any(|name| name == scenario)
    }

    /// A fresh lab, a cluster, every fault so many times.
    fn turn(
        &self,
        who: Who,
        program: &Path,
        runs: usize,
        results: &Mutex<Results>,
    ) -> Result<(), LabError> {
        let plan = self.plan(who);
        let lab = Lab::up(&plan.lab(&self.name, program))?;
        let cluster = plan.form(&Context {
            lab: &lab,
            program,
            is_peer: who == Who::Peer,
            detection_ms: self.detection_ms,
            say: &|_| {},
        })?;
        let mut scenario = MysqlScenario::start(&lab, &*cluster)?;
        scenario.settle()?;
        // It takes half a minute at rest, and hardly differs from lab to lab.
        if lock(results).footprint(who).is_none() {
            let footprint = footprint(&*cluster);
            lock(results).set_footprint(who, footprint);
        }
        let wanted = SCENARIOS
            .iter()
            .enumerate()
            .filter(|(_, name)| self.is_wanted(name));
        for (n, name) in (0..runs).flat_map(|_| wanted.clone()) {
            let case = Case::find(plan.site(), name).map_err(failure)?;
            let result = driver::run(&mut scenario, &case, &mut |_| ())?;
            for problem in &result.problems {
                eprintln!("  {name}: PROBLEM: {problem}");
            }
            let sample = Sample::of(&result);
            eprintln!("  {name}: {}", sample.line());
            lock(results).add(who, n, sample);
        }
        drop(scenario);
        if who == Who::Quorate {
            let latency = latency::measure(&*cluster)?;
            lock(results).set_latency(latency);
        }
        Ok(())
    }

    fn plan(&self, who: Who) -> MysqlPlan {
        MysqlPlan {
            has_witness: !self.two_node,
            fencing: Fencing::FenceIpmilan,
            agents: match who {
                Who::Quorate => self.agents,
                Who::Peer => Agents::Stock,
            },
            ..MysqlPlan::default()
        }
    }
}

fn lock(results: &Mutex<Results>) -> MutexGuard<'_, Results> {
    results.lock().unwrap_or_else(PoisonError::into_inner)
}

fn say(results: &Results, is_json: bool) {
    if is_json {
        println!("{}", results.json());
    } else {
        print!("{}", results.text());
    }
}

fn name(who: Who) -> &'static str {
    match who {
        Who::Quorate => "quorate",
        Who::Peer => "peer",
    }
}

pub fn median(mut numbers: Vec<f64>) -> Option<f64> {
    numbers.sort_by(f64::total_cmp);
    let middle = numbers.len() / 2;
    match numbers.len() {
        0 => None,
        n if n % 2 == 1 => Some(numbers[middle]),
        _ => Some(f64::midpoint(numbers[middle - 1], numbers[middle])),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_median_lies_in_the_middle() {
        assert_eq!(median(vec![]), None);
        assert_eq!(median(vec![3.0, 1.0, 2.0]), Some(2.0));
        assert_eq!(median(vec![4.0, 1.0, 2.0, 3.0]), Some(2.5));
    }
}
