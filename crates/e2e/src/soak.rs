//! `cargo xtask soak`: random faults on real hosts, one after the other or two at a time, for as long as it is told.
//! After each: the client's acknowledged rows are all there, the service is where it had to be, one host at a time had its
//! disk, its address and its process, nobody was fenced who need not be, every host is a member again and tells the same.
//! All but the last is seen from outside the manager.

mod deck;
mod table;

use std::path::PathBuf;
use std::process::{Command, ExitCode};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use clap::Args;
use quorate_lab::{Host, Lab, LabError, LabOptions, down_on_interrupt, state_dir};
use serde_json::json;

use crate::database;
use crate::demo::{
    self, BrokerFault, BrokerScenario, FaultResult, Fencing, GaleraFault, GaleraScenario,
    Meanwhile, Mishap, Quorate, SERVERS, Scenario, WITNESS,
};
use crate::dice::Dice;
use crate::galera::{self, CONTROLLERS, Setup, Sst};
use crate::packages as install;
use crate::rabbitmq::{self, Agent};
use crate::tasks::agents::AgentsChoice;
use crate::tasks::demo::{Profile, build, build_both, chosen, describe, fault_names};
use crate::tasks::demo_galera::GaleraDemo;
use crate::tasks::demo_rabbitmq::RabbitmqDemo;
use deck::{Kind, Step};

/// Random faults on real hosts, until the time is over.
#[derive(Debug, Args)]
pub struct Soak {
    /// How long new faults are begun.
    #[arg(long, default_value_t = 10, value_name = "N")]
    minutes: u64,
    /// And how many at most.
    #[arg(long, value_name = "N")]
    faults: Option<usize>,
    /// Draws the same faults in the same order again; a new one each time where it is not given.
    #[arg(long)]
    seed: Option<u64>,
    /// Only these kinds, as the report names them.
    #[arg(long, value_name = "KIND", value_delimiter = ',', value_parser = kind_names())]
    only: Vec<String>,
    /// Go on after a fault that was not survived as it must be.
    #[arg(long)]
    keep_going: bool,
    /// Two servers without a witness.
    #[arg(long)]
    two_node: bool,
    /// Galera on two controllers with a tiebreaker, behind HAProxy, and that demo's faults.
    #[arg(long, conflicts_with = "two_node")]
    galera: bool,
    /// Whose agents run Galera.
    #[arg(long, value_enum, default_value_t = AgentsChoice::Native)]
    agents: AgentsChoice,
    /// Whole state transfers by mariabackup in place of rsync.
    #[arg(long, requires = "galera")]
    mariabackup: bool,
    /// RabbitMQ on three controllers, and that demo's faults; what a partition or the loss of all costs is counted only.
    #[arg(long, conflicts_with_all = ["two_node", "galera"])]
    rabbitmq: bool,
    /// The brokers under `ocf:heartbeat:rabbitmq-cluster` in place of `rabbitmq-server-ha`.
    #[arg(long, requires = "rabbitmq")]
    cluster_agent: bool,
    /// The 2021 document as it stands, once: where its text lies beside the workspace.
    #[arg(long, exclusive = true)]
    document: bool,
    /// Milliseconds without an answer after which a node counts as lost.
    #[arg(long, default_value_t = 1000)]
    detection_ms: u64,
    /// Print the results as JSON; progress goes to standard error.
    #[arg(long)]
    json: bool,
    /// The lab's name: two at a time need two.
    #[arg(long, default_value = "soak")]
    name: String,
    /// Put this program onto the hosts instead of building it.
    #[arg(long, value_name = "FILE")]
    program: Option<PathBuf>,
    /// And this one as the next version (built with the feature `next-version`).
    #[arg(long, value_name = "FILE", requires = "program")]
    next_program: Option<PathBuf>,
}

/// What came of all faults.
#[derive(Debug, Default)]
struct Outcome {
    results: Vec<FaultResult>,
    lost_rows: usize,
    rows: usize,
    /// Why it ended before its time.
    stuck: Option<String>,
}

impl Outcome {
    fn is_good(&self) -> bool {
        self.stuck.is_none() && self.results.iter().all(is_survived)
    }

    fn failed(&self) -> usize {
        self.results
            .iter()
            .filter(|result| !is_survived(result))
            .count()
    }
}

/// Rows that must not be lost are among the problems; a partition of the brokers may cost some.
fn is_survived(result: &FaultResult) -> bool {
    result.problems.is_empty()
}

impl Soak {
    /// Runs it.
    pub fn run(&self) -> ExitCode {
        if self.document {
            return match run_document() {
                Ok(()) => ExitCode::SUCCESS,
                Err(error) => {
                    eprintln!("error: {error}");
                    ExitCode::FAILURE
                }
            };
        }
        let clock = SystemTime::now()
            .duration_since(UNIX_EPOCH)
            .unwrap_or_default();
        let seed = self.seed.unwrap_or(clock.as_secs() % 1_000_000);
        match self.soak(seed) {
            Ok(outcome) => {
                self.conclude(seed, &outcome);
                if outcome.is_good() {
                    ExitCode::SUCCESS
                } else {
                    ExitCode::FAILURE
                }
            }
            Err(error) => {
                eprintln!("error: {error}");
                ExitCode::FAILURE
            }
        }
    }

    fn say(&self, text: &str) {
        if self.json {
            eprintln!("{text}");
        } else {
            println!("{text}");
        }
    }

    fn soak(&self, seed: u64) -> Result<Outcome, String> {
        install::ensure_root(&install::PACKAGES)?;
        install::ensure(&install::PACKAGES)?;
        if self.galera {
            install::ensure(&install::GALERA_PACKAGES)?;
        }
        let (program, next) = match &self.program {
            Some(program) => (program.clone(), self.next_program.clone()),
            None if self.galera || self.rabbitmq => (build(Profile::Dev)?, None),
            None => build_both(Profile::Dev).map(|(this, next)| (this, Some(next)))?,
        };
        self.say(&format!(
            "seed {seed}: `--seed {seed}` draws the same faults again"
        ));
        down_on_interrupt(state_dir(), self.name.clone());
        if self.galera {
            let mut all = GaleraFault::ALL.to_vec();
            if self.agents == AgentsChoice::Native {
                all.extend(GaleraFault::NATIVE);
            }
            let faults = self.chosen(&all, GaleraFault::name)?;
            let lab = GaleraDemo::lab(&self.name, &program).map_err(describe)?;
            let drawn = deck::any(Dice::new(seed), faults);
            return self.on_galera(&lab, drawn).map_err(describe);
        }
        if self.rabbitmq {
            let faults = self.chosen(&BrokerFault::ALL, BrokerFault::name)?;
            let lab = RabbitmqDemo::lab(&self.name, &program).map_err(describe)?;
            let drawn = deck::any(Dice::new(seed), faults);
            return self.on_rabbitmq(&lab, drawn).map_err(describe);
        }
        let mut kinds = Kind::all();
        kinds.retain(|kind| !self.two_node || !kind.needs_witness());
        let upgrade = Kind::Alone(Mishap::Upgrade);
        kinds.retain(|kind| *kind != upgrade || next.is_some());
        let steps = deck::deal(
            Dice::new(seed),
            self.chosen(&kinds, Kind::name)?,
            !self.two_node,
        );
        let mut hosts = SERVERS.to_vec();
        if !self.two_node {
            hosts.push(WITNESS);
        }
        let mut options = LabOptions::new(&self.name, &hosts);
        options.install = vec![("/usr/sbin/quorate".into(), program)];
        options
            .install
            .extend(next.map(|next| (demo::NEXT_VERSION.into(), next)));
        let lab = Lab::up(&options).map_err(describe)?;
        self.on_lab(&lab, steps).map_err(describe)
    }

    fn on_lab(&self, lab: &Lab, steps: impl Iterator<Item = Step>) -> Result<Outcome, LabError> {
        let servers: Vec<&Host> = SERVERS
            .iter()
            .map(|name| lab.host(name))
            .collect::<Result<_, _>>()?;
        database::prepare(&servers)?;
        // A fence device whose board was busy when it was to start is tried again while the next fault waits.
        let configuration = demo::configuration(&servers, Fencing::ExternalIpmi);
        let (last, retried) = (
            "interface=\"lan\"",
            "interface=\"lan\" meta failure-timeout=\"30s\"",
        );
        let configuration = configuration.replace(last, retried);
        let cluster = Quorate::form(lab, &SERVERS, self.detection_ms, &configuration)?;
        let scenario = Scenario::start(lab, &cluster)?;
        let mut outcome = self.play(steps, Step::name, &mut |step| match step.second {
            None => scenario.run(step.fault, &mut |_| {}),
            Some(second) => scenario.run_two(step.fault, second, &cluster, &mut |_| {}),
        });
        outcome.rows = scenario.acknowledged();
        Ok(outcome)
    }

    fn on_galera(
        &self,
        lab: &Lab,
        drawn: impl Iterator<Item = GaleraFault>,
    ) -> Result<Outcome, LabError> {
        let setup = Setup {
            sst: match self.mariabackup {
                true => Sst::Mariabackup,
                false => Sst::Rsync,
            },
            agents: self.agents.into(),
            ..Setup::default()
        };
        galera::prepare(lab.hosts(), setup)?;
        let configuration = galera::configuration(lab.hosts(), setup);
        let cluster = Quorate::form(lab, &CONTROLLERS, self.detection_ms, &configuration)?;
        let scenario = GaleraScenario::start(lab, &cluster, setup.agents)?;
        let mut outcome = self.play(drawn, |fault| fault.name().to_owned(), &mut |fault| {
            scenario.run(fault, &mut |_| {})
        });
        outcome.rows = scenario.acknowledged();
        Ok(outcome)
    }

    fn on_rabbitmq(
        &self,
        lab: &Lab,
        drawn: impl Iterator<Item = BrokerFault>,
    ) -> Result<Outcome, LabError> {
        let setup = rabbitmq::Setup {
            agent: match self.cluster_agent {
                true => Agent::Cluster,
                false => Agent::ServerHa,
            },
            ..rabbitmq::Setup::default()
        };
        rabbitmq::prepare(lab.hosts(), setup)?;
        let configuration = rabbitmq::configuration(lab.hosts(), setup);
        let cluster = Quorate::form(
            lab,
            &rabbitmq::CONTROLLERS,
            self.detection_ms,
            &configuration,
        )?;
        let mut scenario = BrokerScenario::start(lab, &cluster, setup)?;
        let mut outcome = self.play(drawn, |fault| fault.name().to_owned(), &mut |fault| {
            scenario.run(fault, &mut |_| {}).map(|result| result.base)
        });
        outcome.rows = scenario.confirmed();
        // Each fault has a queue of its own.
        outcome.lost_rows = outcome.results.iter().map(|result| result.lost_rows).sum();
        Ok(outcome)
    }

    /// What `--only` leaves of all kinds.
    fn chosen<K: Copy>(&self, all: &[K], name: fn(K) -> &'static str) -> Result<Vec<K>, String> {
        chosen(&self.only, all, name)
    }

    /// One fault after the other, until the time is over or one was not survived.
    fn play<F: Copy>(
        &self,
        mut drawn: impl Iterator<Item = F>,
        name: fn(F) -> String,
        run: &mut dyn FnMut(F) -> Result<FaultResult, LabError>,
    ) -> Outcome {
        let mut outcome = Outcome::default();
        let end = Instant::now() + Duration::from_secs(self.minutes * 60);
        while Instant::now() < end && self.faults.is_none_or(|most| outcome.results.len() < most) {
            let Some(fault) = drawn.next() else { break };
            let number = outcome.results.len() + 1;
            let result = match run(fault) {
                Ok(result) => result,
                Err(error) => {
                    outcome.stuck = Some(format!(
                        "before or in fault {number} ({}): {}",
                        name(fault),
                        describe(error)
                    ));
                    break;
                }
            };
            self.say(&line(number, &result));
            let is_bad = !is_survived(&result);
            outcome.lost_rows = outcome.lost_rows.max(result.lost_rows);
            outcome.results.push(result);
            if is_bad && !self.keep_going {
                break;
            }
        }
        outcome
    }

    fn conclude(&self, seed: u64, outcome: &Outcome) {
        if let Some(stuck) = &outcome.stuck {
            self.say(&format!("STUCK {stuck}"));
        }
        if self.json {
            let faults: Vec<_> = outcome
                .results
                .iter()
                .map(|r| json!({"name": r.name, "outage_s": r.outage_s, "lost_rows": r.lost_rows, "problems": r.problems}))
                .collect();
            let whole = json!({
                "seed": seed, "faults": faults, "not_survived": outcome.failed(), "lost_rows": outcome.lost_rows,
                "rows": outcome.rows, "stuck": outcome.stuck,
            });
            println!("{whole}");
            return;
        }
        print!("\n{}\n", table::of(&outcome.results));
        let worst = outcome
            .results
            .iter()
            .map(|result| result.outage_s)
            .fold(0.0, f64::max);
        println!(
            "seed {seed}: {} faults, {} not survived as they must be, {} of {} acknowledged rows lost, longest outage {worst:.2} s",
            outcome.results.len(),
            outcome.failed() + usize::from(outcome.stuck.is_some()),
            outcome.lost_rows,
            outcome.rows,
        );
    }
}

/// Those of all soaks; of another one's there is nothing to draw.
fn kind_names() -> Vec<&'static str> {
    let mut names = fault_names();
    names.extend(Meanwhile::ALL.map(Meanwhile::name));
    names
}

/// The test that is too long to be run with the others.
fn run_document() -> Result<(), String> {
    let packages = [&install::PACKAGES[..], &install::GALERA_PACKAGES].concat();
    install::ensure_root(&packages)?;
    install::ensure(&packages)?;
    build(Profile::Dev)?;
    let status = Command::new(std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into()))
        .args(["test", "--package", "quorate-e2e", "--test", "document"])
        .args(["--", "--nocapture"])
        .env("QUORATE_LONG_TESTS", "1")
        .status();
    match status {
        Ok(status) if status.success() => Ok(()),
        Ok(status) => Err(format!("the document's test ended with {status}")),
        Err(error) => Err(format!("cargo cannot be run: {error}")),
    }
}

fn line(number: usize, result: &FaultResult) -> String {
    let mut text = format!(
        "{number:>4} {:<37} outage {:>6.2} s, {} rows lost, {} -> {}",
        result.name, result.outage_s, result.lost_rows, result.active_before, result.active_after
    );
    for problem in &result.problems {
        text += &format!("\n     PROBLEM: {problem}");
    }
    text
}
