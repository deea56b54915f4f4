//! `cargo xtask bench rabbitmq`: how long a publisher stands still and what is lost, in turns with the peer.

use std::path::PathBuf;
use std::time::{Duration, Instant};

use clap::Args;
use quorate_lab::{Lab, down_on_interrupt, state_dir};
use serde_json::{Value, json};

use super::{Who, context, median, name};
use crate::demo::narrate;
use crate::driver::{self, Context, Event, FaultResult, Plan, Step};
use crate::fault::Fault;
use crate::program::{Profile, build};
use crate::rabbitmq::{Agent, Setup};
use crate::scenario::rabbitmq::{FAULTS, RabbitmqPlan};
use crate::wait::describe;

/// Outages of a message publisher.
#[derive(Debug, Args)]
pub struct Rabbitmq {
    /// In turns with Pacemaker and Corosync on the same hosts, with the same agents and detection time.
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
    /// These faults; each takes up to two minutes on each side.
    #[arg(long = "fault", value_name = "NAME", value_parser = Vec::from_iter(faults().map(Fault::name)),
          default_values = [Fault::PromotedHostLost.name()])]
    faults: Vec<String>,
    /// With `cluster_partition_handling = pause_minority` on both sides: a broker that is alone stops.
    #[arg(long)]
    pause_minority: bool,
    /// No fault begins after so many minutes; what there is by then is printed.
    #[arg(long, value_name = "NUMBER")]
    minutes: Option<f64>,
    /// Add to what an earlier run of the same command has left in the output file, until there are so many runs.
    #[arg(long)]
    go_on: bool,
    /// Where to keep the result, renewed after each fault.
    #[arg(
        long,
        value_name = "FILE",
        default_value = "target/bench-rabbitmq.json"
    )]
    output: PathBuf,
    /// The lab's name: two at a time need two.
    #[arg(long, default_value = "bench-rabbitmq")]
    name: String,
    /// Put this program onto the hosts instead of building a release.
    #[arg(long, value_name = "FILE")]
    program: Option<PathBuf>,
}

/// All runs of one fault.
#[derive(Debug, Clone, Default, PartialEq)]
struct Sample {
    outage: Vec<f64>,
    promoted: Vec<f64>,
    whole: Vec<f64>,
    lost: usize,
    problems: usize,
}

/// All of one cluster manager.
#[derive(Debug, Clone, Default, PartialEq)]
struct Samples {
    assembled: Vec<f64>,
    faults: [Sample; FAULTS.len()],
    confirmed: usize,
}

impl Samples {
    fn add(&mut self, result: &FaultResult) {
        let position = faults().position(|fault| fault.name() == result.name);
        let Some(sample) = position.map(|n| &mut self.faults[n]) else {
            return;
        };
        sample.outage.push(result.outage_s);
        sample.promoted.extend(result.figure("promoted_s"));
        sample.whole.extend(result.figure("whole_s"));
        sample.lost += result.lost_rows;
        sample.problems += result.problems.len();
    }
}

impl Rabbitmq {
    /// Measures.
    pub fn measure(&self) -> Result<(), String> {
        self.plan().install(self.peer)?;
        let program = match &self.program {
            Some(program) => program.clone(),
            None => build(Profile::Release)?,
        };
        down_on_interrupt(state_dir(), self.name.clone());
        let mut samples = [Samples::default(), Samples::default()];
        if self.go_on {
            samples = self.earlier()?;
        }
        let minutes = self.minutes.map(|minutes| minutes * 60.0);
        let end = minutes.map(|seconds| Instant::now() + Duration::from_secs_f64(seconds));
        for (round, who) in self.turns(&samples) {
            if end.is_some_and(|end| Instant::now() >= end) {
                break;
            }
            eprintln!("round {round} of {}: {}", self.runs, name(who));
            if let Err(error) = self.round(who, &program, end, &mut samples) {
                eprintln!("  the rest of the round is lost: {error}");
            }
        }
        if self.json {
            println!("{}", self.to_json(&samples));
        } else {
            self.print(&samples);
        }
        Ok(())
    }

    /// The rounds that are still to be run, one manager after the other.
    fn turns(&self, samples: &[Samples; 2]) -> Vec<(usize, Who)> {
        let is_chosen = |fault: &Fault| self.faults.iter().any(|name| name == fault.name());
        let runs = |who: Who| {
            let faults = faults().zip(&samples[who as usize].faults);
            let chosen = faults.filter(|(fault, _)| is_chosen(fault));
            chosen.map(|(_, sample)| sample.outage.len()).min()
        };
        (1..=self.runs)
            .flat_map(|round| [(round, Who::Quorate), (round, Who::Peer)])
            .filter(|(_, who)| self.peer || *who == Who::Quorate)
            .filter(|(round, who)| runs(*who).is_some_and(|runs| runs < *round))
            .collect()
    }

    fn round(
        &self,
        who: Who,
        program: &std::path::Path,
        end: Option<Instant>,
        samples: &mut [Samples; 2],
    ) -> Result<(), String> {
        let plan = self.plan();
        let lab = Lab::up(&plan.lab(&self.name, program)).map_err(describe)?;
        let context = Context {
            is_judged: false,
            say: &|text| eprintln!("  {text}"),
            ..context(&lab, program, who, self.detection_ms)
        };
        let faults = plan.choose(&self.faults)?.into_iter();
        let steps = faults.map(Step::from).take_while(|_| {
            let is_over = end.is_some_and(|end| Instant::now() >= end);
            if is_over {
                (context.say)("no time is left for another fault");
            }
            !is_over
        });
        let mut kept = Ok(());
        let played = driver::play(&plan, &context, steps, &mut |event| {
            narrate(&plan, &context, event);
            if let Event::Ended(_, result) = event {
                eprintln!("  {}: {}", result.name, plan.line(result));
                samples[who as usize].add(result);
                kept = self.keep(samples);
            }
        });
        let played = played.map_err(describe)?;
        kept?;
        let assembled_s = played.figures.get("assembled_s").and_then(Value::as_f64);
        samples[who as usize].assembled.extend(assembled_s);
        samples[who as usize].confirmed += played.acknowledged;
        self.keep(samples)?;
        played.stuck.map_or(Ok(()), |error| Err(describe(error)))
    }

    fn plan(&self) -> RabbitmqPlan {
        RabbitmqPlan(Setup {
            agent: Agent::ServerHa,
            pauses_minority: self.pause_minority,
            ..Setup::default()
        })
    }

    fn keep(&self, samples: &[Samples; 2]) -> Result<(), String> {
        let text = format!("{:#}\n", self.to_json(samples));
        std::fs::write(&self.output, text)
            .map_err(|error| format!("cannot write {}: {error}", self.output.display()))
    }

    /// What the output file has.
    fn earlier(&self) -> Result<[Samples; 2], String> {
        let file = self.output.display();
        let text = std::fs::read_to_string(&self.output)
            .map_err(|error| format!("cannot go on with {file}: {error}"))?;
        let value = serde_json::from_str(&text)
            .map_err(|error| format!("cannot go on with {file}: {error}"))?;
        read(&value).ok_or_else(|| format!("cannot go on with {file}: it is of another command"))
    }

    fn to_json(&self, samples: &[Samples; 2]) -> Value {
        let one = |sample: &Sample| {
            json!({
                "outage": spread(&sample.outage),
                "promoted": spread(&sample.promoted),
                "whole": spread(&sample.whole),
                "lost": sample.lost,
                "problems": sample.problems,
                "runs": sample.outage.len(),
            })
        };
        let faults = faults().enumerate().map(|(n, fault)| {
            let mut value = json!({ "name": fault.name(), "quorate": one(&samples[0].faults[n]) });
            if self.peer {
                value["peer"] = one(&samples[1].faults[n]);
                value["ratio"] = json!(ratio(
                    &samples[0].faults[n].outage,
                    &samples[1].faults[n].outage
                ));
            }
            value
        });
        json!({
            "assembled": { "quorate": spread(&samples[0].assembled), "peer": spread(&samples[1].assembled) },
            "confirmed": { "quorate": samples[0].confirmed, "peer": samples[1].confirmed },
            "scenarios": faults.collect::<Vec<_>>(),
        })
    }

    fn print(&self, samples: &[Samples; 2]) {
        let show =
            |values: &[f64]| median(values.to_vec()).map_or("-".to_owned(), |m| format!("{m:.2}"));
        println!(
            "{:<24} {:<8} {:>9} {:>9} {:>9} {:>6}   (medians, seconds)",
            "fault", "", "outage", "promoted", "whole", "lost"
        );
        for (n, fault) in faults().enumerate() {
            for who in [Who::Quorate, Who::Peer] {
                let sample = &samples[who as usize].faults[n];
                if sample.outage.is_empty() {
                    continue;
                }
                println!(
                    "{:<24} {:<8} {:>9} {:>9} {:>9} {:>6}",
                    fault.name(),
                    name(who),
                    show(&sample.outage),
                    show(&sample.promoted),
                    show(&sample.whole),
                    sample.lost
                );
            }
            if let Some(ratio) = ratio(&samples[0].faults[n].outage, &samples[1].faults[n].outage) {
                println!("{:<24} {:<8} {ratio:>9.2}", "", "ratio");
            }
        }
        for who in [Who::Quorate, Who::Peer] {
            let samples = &samples[who as usize];
            println!(
                "{}: one cluster after {} s; {} messages confirmed",
                name(who),
                show(&samples.assembled),
                samples.confirmed
            );
        }
    }
}

fn faults() -> impl Iterator<Item = Fault> {
    FAULTS.iter().map(|row| row.0)
}

fn spread(values: &[f64]) -> Value {
    json!({
        "min_s": values.iter().copied().reduce(f64::min),
        "median_s": median(values.to_vec()),
        "max_s": values.iter().copied().reduce(f64::max),
        "all_s": values,
    })
}

/// The samples in a result; none where it is no result of this benchmark.
fn read(value: &Value) -> Option<[Samples; 2]> {
    let numbers = |spread: &Value| -> Option<Vec<f64>> {
        let all = spread["all_s"].as_array()?;
        all.iter().map(Value::as_f64).collect()
    };
    let count = |value: &Value| usize::try_from(value.as_u64()?).ok();
    let side = |name: &str| {
        let mut samples = Samples {
            assembled: numbers(&value["assembled"][name])?,
            confirmed: count(&value["confirmed"][name])?,
            ..Samples::default()
        };
        for (n, fault) in faults().enumerate() {
            let scenario = &value["scenarios"][n];
            // The peer is absent where it was not measured.
            let Some(sample) = scenario.get(name) else {
                continue;
            };
            if scenario["name"] != fault.name() {
                return None;
            }
            samples.faults[n] = Sample {
                outage: numbers(&sample["outage"])?,
                promoted: numbers(&sample["promoted"])?,
                whole: numbers(&sample["whole"])?,
                lost: count(&sample["lost"])?,
                problems: count(&sample["problems"])?,
            };
        }
        Some(samples)
    };
    Some([side("quorate")?, side("peer")?])
}

fn ratio(ours: &[f64], peers: &[f64]) -> Option<f64> {
    Some(median(ours.to_vec())? / median(peers.to_vec())?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn medians_make_the_ratio() {
        assert_eq!(ratio(&[], &[2.0]), None);
        let known = ratio(&[3.0, 1.0, 2.0], &[4.0]).expect("both sides");
        assert!((known - 0.5).abs() < 1e-9);
    }

    #[test]
    fn an_interrupted_run_goes_on_with_whom_it_has_not_measured() {
        #[derive(clap::Parser)]
        struct Words {
            #[command(flatten)]
            bench: Rabbitmq,
        }
        let words = ["bench", "--peer", "--runs", "2"];
        let bench = <Words as clap::Parser>::parse_from(words).bench;
        let mut samples = [Samples::default(), Samples::default()];
        assert_eq!(bench.turns(&samples).len(), 4);
        let lost_host = &mut samples[0].faults[2];
        lost_host.outage.push(2.5);
        lost_host.whole.push(70.25);
        samples[0].assembled.push(55.0);
        samples[0].confirmed = 1200;
        let kept = bench.to_json(&samples);
        assert_eq!(read(&kept).as_ref(), Some(&samples));
        assert_eq!(
            bench.turns(&samples),
            [(1, Who::Peer), (2, Who::Quorate), (2, Who::Peer)]
        );
        assert_eq!(read(&json!({ "scenarios": [] })), None);
    }
}
