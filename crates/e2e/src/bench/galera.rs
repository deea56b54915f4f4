//! `cargo xtask bench galera`: how long writes stand still, under Quorate and under the peer in turns.

use std::path::{Path, PathBuf};

use clap::{Args, ValueEnum};
use quorate_lab::{Lab, LabError, down_on_interrupt, state_dir};
use serde_json::{Value, json};

use super::{Who, context, hardware, median, name};
use crate::driver::{self, Event, Plan, Step};
use crate::fault::Fault;
use crate::galera::stock::{self, Entry, Sst, Timers};
use crate::galera::{Agents, Setup, keepalived};
use crate::program::{Profile, build};
use crate::scenario::galera::GaleraPlan;
use crate::wait::describe;

/// Outages of Galera's clients.
#[derive(Debug, Args)]
pub struct Galera {
    /// In turns with Pacemaker and Corosync on the same hosts, with the same agents and detection time; for the hardware faults, with keepalived.
    #[arg(long)]
    peer: bool,
    /// Print JSON; progress goes to standard error.
    #[arg(long)]
    json: bool,
    /// How often each fault is measured.
    #[arg(long, default_value_t = 3)]
    runs: usize,
    /// Milliseconds without an answer after which a node counts as lost, for both.
    #[arg(long, default_value_t = 1000)]
    detection_ms: u64,
    /// What clients of the address reach.
    #[arg(long, value_enum, default_value_t = EntryChoice::Proxy)]
    entry: EntryChoice,
    /// Galera's own timers, alike on the servers and the arbitrator.
    #[arg(long, value_enum, default_value_t = TimersChoice::Default)]
    timers: TimersChoice,
    /// Whose agents Quorate runs. `quorate up` sets up its own, and `--timers` applies to Pacemaker only.
    #[arg(long, value_enum, default_value_t = Agents::Stock, conflicts_with = "entry")]
    agents: Agents,
    /// Only these scenarios.
    #[arg(long = "scenario", value_name = "NAME", value_parser = [&SCENARIOS.map(Fault::name)[..], &hardware::FAULTS.map(|it| it.0)].concat())]
    scenarios: Vec<String>,
    /// Where to keep the result, renewed after each round.
    #[arg(long, value_name = "FILE", default_value = "target/bench-galera.json")]
    output: PathBuf,
    /// The lab's name: two at a time need two.
    #[arg(long, default_value = "bench-galera")]
    name: String,
    /// Put this program onto the hosts instead of building a release.
    #[arg(long, value_name = "FILE")]
    program: Option<PathBuf>,
}

/// What clients of the address reach.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum EntryChoice {
    /// HAProxy, as the document has it.
    Proxy,
    /// The database itself.
    Direct,
}

/// Galera's own timers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum TimersChoice {
    /// As installed: 5 s until a member counts as lost.
    Default,
    /// 1 s.
    Short,
}

const SCENARIOS: [Fault; 5] = [
    Fault::HostKilled,
    Fault::ServerKilled,
    Fault::ControllerStandby,
    Fault::BothKilled,
    Fault::Switchover,
];

/// Outages and losses of one scenario.
#[derive(Debug, Clone, Default)]
pub(super) struct Sample {
    pub outages: Vec<f64>,
    pub lost_rows: usize,
}

impl Sample {
    fn print(&self, fault: &str, side: &str) {
        if let Some(middle) = median(self.outages.clone()) {
            let least = self.outages.iter().copied().fold(f64::MAX, f64::min);
            let most = self.outages.iter().copied().fold(0.0, f64::max);
            println!(
                "{fault:<16} {side:<16} {least:>7.2} {middle:>7.2} {most:>7.2} {:>10}",
                self.lost_rows
            );
        }
    }
}

type Samples = [[Sample; SCENARIOS.len()]; 2];

impl Galera {
    /// Measures.
    pub fn measure(&self) -> Result<(), String> {
        GaleraPlan(Setup::Site).install(false)?;
        GaleraPlan(self.setup(Who::Quorate)).install(false)?;
        if self.peer {
            GaleraPlan(self.setup(Who::Peer)).install(true)?;
        }
        let program = match &self.program {
            Some(program) => program.clone(),
            None => build(Profile::Release)?,
        };
        down_on_interrupt(state_dir(), self.name.clone());
        let who: &[Who] = if self.peer {
            &[Who::Quorate, Who::Peer]
        } else {
            &[Who::Quorate]
        };
        let mut samples = Samples::default();
        let hardware = self.measure_hardware(&program);
        let who = if SCENARIOS.iter().any(|it| self.is_wanted(it.name())) {
            who
        } else {
            &[]
        };
        for round in 1..=self.runs {
            for &who in who {
                eprintln!("round {round} of {}: {}", self.runs, name(who));
                if let Err(error) = self.round(who, &program, &mut samples[who as usize]) {
                    eprintln!("  the rest of the round is lost: {}", describe(error));
                }
            }
            let text = format!("{:#}\n", self.to_json(&samples, &hardware));
            std::fs::write(&self.output, text)
                .map_err(|error| format!("cannot write {}: {error}", self.output.display()))?;
        }
        if self.json {
            println!("{}", self.to_json(&samples, &hardware));
        } else {
            self.print(&samples);
            hardware
                .iter()
                .for_each(|((fault, side), it)| it.print(fault, side));
        }
        Ok(())
    }

    fn is_wanted(&self, fault: &str) -> bool {
        self.scenarios.is_empty() || self.scenarios.iter().any(|it| it == fault)
    }

    fn measure_hardware(&self, program: &Path) -> hardware::Samples {
        let faults = Vec::from_iter(
            hardware::FAULTS
                .into_iter()
                .filter(|it| self.is_wanted(it.0)),
        )
        .repeat(self.runs);
        let sides = [
            ("quorate", None),
            (
                "keepalived-tuned",
                Some(keepalived::Timers::Tuned(self.detection_ms)),
            ),
            ("keepalived", Some(keepalived::Timers::Default)),
        ];
        let mut samples = hardware::Samples::new();
        for side in sides
            .into_iter()
            .filter(|it| !faults.is_empty() && (self.peer || it.1.is_none()))
        {
            if let Err(error) = hardware::measure(
                (&self.name, program, self.detection_ms),
                side,
                &faults,
                &mut samples,
            ) {
                eprintln!(
                    "  the other runs of {} are lost: {}",
                    side.0,
                    describe(error)
                );
            }
        }
        samples
    }

    fn setup(&self, who: Who) -> Setup {
        if who == Who::Quorate && self.agents == Agents::Native {
            return Setup::Site;
        }
        Setup::Stock(stock::Options {
            sst: Sst::Rsync,
            entry: match self.entry {
                EntryChoice::Proxy => Entry::Proxy,
                EntryChoice::Direct => Entry::Direct,
            },
            timers: match self.timers {
                TimersChoice::Default => Timers::Default,
                TimersChoice::Short => Timers::Short,
            },
        })
    }

    /// A fresh lab, a cluster, every fault once.
    fn round(
        &self,
        who: Who,
        program: &Path,
        samples: &mut [Sample; SCENARIOS.len()],
    ) -> Result<(), LabError> {
        let plan = GaleraPlan(self.setup(who));
        let mut options = plan.lab(&self.name, program);
        // Pacemaker's hosts have this machine's packages, and both sides must run the same MariaDB.
        if let Some(name) = options.distribution.as_mut().filter(|_| self.peer) {
            *name = quorate_lab::own_distribution();
        }
        let lab = Lab::up(&options)?;
        let is_wanted =
            |fault: &Fault| plan.faults().contains(fault) && self.is_wanted(fault.name());
        let steps = SCENARIOS.into_iter().filter(is_wanted).map(Step::from);
        let context = context(&lab, program, who, self.detection_ms);
        let played = driver::play(&plan, &context, steps, &mut |event| {
            let Event::Ended(_, result) = event else {
                return;
            };
            let name = &result.name;
            for problem in &result.problems {
                eprintln!("  {name}: PROBLEM: {problem}");
            }
            eprintln!(
                "  {name}: {:.2} s, {} rows lost",
                result.outage_s, result.lost_rows
            );
            if let Some(n) = SCENARIOS.iter().position(|fault| fault.name() == name) {
                samples[n].outages.push(result.outage_s);
                samples[n].lost_rows += result.lost_rows;
            }
        })?;
        played.stuck.map_or(Ok(()), Err)
    }

    fn to_json(&self, samples: &Samples, hardware: &hardware::Samples) -> Value {
        let one = |sample: &Sample| {
            json!({
                "min_s": sample.outages.iter().copied().reduce(f64::min),
                "median_s": median(sample.outages.clone()),
                "max_s": sample.outages.iter().copied().reduce(f64::max),
                "lost_rows": sample.lost_rows,
                "runs": sample.outages.len(),
            })
        };
        let scenarios = SCENARIOS.iter().enumerate().map(|(n, fault)| {
            let mut value = json!({ "name": fault.name(), "quorate": one(&samples[0][n]) });
            if self.peer {
                value["peer"] = one(&samples[1][n]);
                value["ratio"] = json!(ratio(&samples[0][n], &samples[1][n]));
            }
            value
        });
        json!({
            "entry": format!("{:?}", self.entry).to_lowercase(),
            "agents": format!("{:?}", self.agents).to_lowercase(),
            "timers": format!("{:?}", self.timers).to_lowercase(),
            "hardware": Vec::from_iter(hardware.iter().map(|((fault, side), it)| json!({"name": fault, "side": side, "outage": one(it)}))),
            "scenarios": scenarios.collect::<Vec<_>>(),
        })
    }

    fn print(&self, samples: &Samples) {
        println!(
            "{:<16} {:<16} {:>7} {:>7} {:>7} {:>10}",
            "scenario", "", "min s", "median", "max", "rows lost"
        );
        for (n, fault) in SCENARIOS.iter().enumerate() {
            for who in [Who::Quorate, Who::Peer] {
                samples[who as usize][n].print(fault.name(), name(who));
            }
            if let Some(ratio) = ratio(&samples[0][n], &samples[1][n]) {
                println!("{:<16} {:<16} {ratio:>15.2}", "", "ratio");
            }
        }
    }
}

fn ratio(ours: &Sample, peers: &Sample) -> Option<f64> {
    Some(median(ours.outages.clone())? / median(peers.outages.clone())?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_ratio_needs_both_sides() {
        let sample = |outages: &[f64]| Sample {
            outages: outages.to_vec(),
            lost_rows: 0,
        };
        assert_eq!(ratio(&sample(&[1.0]), &sample(&[])), None);
        let known = ratio(&sample(&[1.0, 3.0, 2.0]), &sample(&[4.0]));
        assert!((known.unwrap() - 0.5).abs() < 1e-9);
    }
}
