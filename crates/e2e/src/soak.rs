//! `cargo xtask soak`: random faults on real hosts, one after the other or two at a time, for as long as it is told.
//! After each: the client's acknowledged rows are all there, the service is where it had to be, one host at a time had its
//! disk, its address and its process, nobody was fenced who need not be, every host is a member again and tells the same.
//! All but the last is seen from outside the manager.

mod deck;
mod site;
mod table;

pub use site::fault::script as soak_script;

use std::cell::Cell;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use clap::Args;
use quorate_lab::{Lab, LabError, down_on_interrupt, state_dir};
use serde_json::json;

use crate::cluster::NEXT_VERSION;
use crate::dice::Dice;
use crate::driver::{self, Context, Event, FaultResult, Plan, Step};
use crate::fault::{self, Fault};
use crate::packages;
use crate::program::{Profile, build, build_both};
use crate::rabbitmq::{self, Agent};
use crate::scenario::mysql::{self, MysqlPlan};
use crate::scenario::rabbitmq::RabbitmqPlan;
use crate::wait::{causes, describe};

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
    #[arg(long, value_name = "KIND", value_delimiter = ',', value_parser = Fault::names(|_| true))]
    only: Vec<String>,
    /// Go on after a fault that was not survived as it must be.
    #[arg(long)]
    keep_going: bool,
    /// Two servers without a witness.
    #[arg(long)]
    two_node: bool,
    /// Draw faults and an operator's actions on this saved site, under the outside judge.
    #[arg(long, value_enum, conflicts_with_all = ["two_node", "only"])]
    site: Option<site::Kind>,
    /// Repeat the events in this file instead.
    #[arg(long, value_name = "FILE", requires = "site")]
    replay: Option<PathBuf>,
    /// Find the fewest of those events that lead to a violation.
    #[arg(long, requires = "replay")]
    shorten: bool,
    /// RabbitMQ on three controllers, and that demo's faults; what a partition or the loss of all costs is counted only.
    #[arg(long, conflicts_with_all = ["two_node", "site"])]
    rabbitmq: bool,
    /// The brokers under `ocf:heartbeat:rabbitmq-cluster` in place of `rabbitmq-server-ha`.
    #[arg(long, requires = "rabbitmq")]
    cluster_agent: bool,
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
        let clock = SystemTime::now()
            .duration_since(UNIX_EPOCH)
            .unwrap_or_default();
        let seed = self.seed.unwrap_or(clock.as_secs() % 1_000_000);
        let is_good = match self.site {
            Some(kind) => self.on_site(kind, seed),
            None => self
                .soak(seed)
                .inspect(|it| self.conclude(seed, it))
                .map(|it| it.is_good()),
        };
        match is_good {
            Ok(is_good) => ExitCode::from(u8::from(!is_good)),
            Err(error) => {
                eprintln!("error: {error}");
                ExitCode::FAILURE
            }
        }
    }

    fn on_site(&self, kind: site::Kind, seed: u64) -> Result<bool, String> {
        packages::check_machine()?;
        packages::ensure(&[packages::LAB, packages::SITE].concat())?;
        // A cloud leaves no processor time for an unoptimized program.
        let profile = match kind {
            site::Kind::Mariadb => Profile::Dev,
            site::Kind::Openstack => Profile::Quick,
        };
        let program = &self.program.clone().map_or_else(|| build(profile), Ok)?;
        down_on_interrupt(state_dir(), self.name.clone());
        site::Run {
            options: self,
            kind,
            program,
            seed,
        }
        .run()
        .map_err(describe)
    }

    fn say(&self, text: &str) {
        if self.json {
            eprintln!("{text}");
        } else {
            println!("{text}");
        }
    }

    fn plan(&self) -> Box<dyn Plan> {
        if self.rabbitmq {
            Box::new(RabbitmqPlan(rabbitmq::Setup {
                agent: match self.cluster_agent {
                    true => Agent::Cluster,
                    false => Agent::ServerHa,
                },
                ..rabbitmq::Setup::default()
            }))
        } else {
            Box::new(MysqlPlan {
                has_witness: !self.two_node,
                retries_fence_devices: true,
                ..MysqlPlan::default()
            })
        }
    }

    /// The steps, without end.
    fn draw(
        &self,
        plan: &dyn Plan,
        seed: u64,
        has_next: bool,
    ) -> Result<Box<dyn Iterator<Item = Step>>, String> {
        let (dice, mut kinds) = (Dice::new(seed), plan.faults());
        if self.rabbitmq {
            return Ok(Box::new(deck::any(
                dice,
                fault::chosen(&self.only, &kinds)?,
            )));
        }
        kinds.extend(mysql::SECONDS);
        kinds.retain(|kind| !self.two_node || !mysql::needs_witness(*kind));
        kinds.retain(|kind| *kind != Fault::Upgrade || has_next);
        let kinds = fault::chosen(&self.only, &kinds)?;
        Ok(Box::new(deck::deal(dice, kinds, !self.two_node)))
    }

    fn soak(&self, seed: u64) -> Result<Outcome, String> {
        let plan = self.plan();
        plan.install(false)?;
        if !self.rabbitmq {
            packages::ensure(&["libfaketime"])?;
        }
        let (program, next) = match &self.program {
            Some(program) => (program.clone(), self.next_program.clone()),
            None if self.rabbitmq => (build(Profile::Dev)?, None),
            None => build_both(Profile::Dev).map(|(this, next)| (this, Some(next)))?,
        };
        self.say(&format!(
            "seed {seed}: `--seed {seed}` draws the same faults again"
        ));
        down_on_interrupt(state_dir(), self.name.clone());
        let steps = self.draw(&*plan, seed, next.is_some())?;
        let mut options = plan.lab(&self.name, &program);
        options
            .install
            .extend(next.map(|next| (NEXT_VERSION.into(), next)));
        let lab = Lab::up(&options).map_err(describe)?;
        let context = Context {
            is_judged: false,
            lab: &lab,
            program: &program,
            is_peer: false,
            detection_ms: self.detection_ms,
            say: &|_| {},
        };
        self.play(&*plan, &context, steps).map_err(describe)
    }

    /// One fault after the other, until the time is over or one was not survived.
    fn play(
        &self,
        plan: &dyn Plan,
        context: &Context<'_>,
        steps: impl Iterator<Item = Step>,
    ) -> Result<Outcome, LabError> {
        let (has_failed, mut first, mut stuck) = (Cell::new(false), None, None);
        let steps = steps
            .take(self.faults.unwrap_or(usize::MAX))
            .take_while(|_| {
                // The set-up does not count.
                let begun = first.get_or_insert_with(Instant::now);
                begun.elapsed() < Duration::from_secs(self.minutes * 60)
                    && (self.keep_going || !has_failed.get())
            });
        let played = driver::play(plan, context, steps, &mut |event| match event {
            Event::Ended(number, result) => {
                self.say(&line(number, result));
                has_failed.set(!is_survived(result));
            }
            Event::Failed(number, step, error) => {
                let (name, why) = (step.name(), causes(error));
                stuck = Some(format!("before or in fault {number} ({name}): {why}"));
            }
            Event::Begins(..) | Event::Progress(_) => {}
        })?;
        let lost = played.results.iter().map(|result| result.lost_rows);
        Ok(Outcome {
            lost_rows: match self.rabbitmq {
                // Each fault has a queue of its own.
                true => lost.sum(),
                false => lost.max().unwrap_or(0),
            },
            results: played.results,
            rows: played.acknowledged,
            stuck: stuck.or(played.stuck.map(describe)),
        })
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
