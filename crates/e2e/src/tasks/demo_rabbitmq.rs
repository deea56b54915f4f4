//! `cargo xtask demo --rabbitmq`: three brokers under a publisher with confirms, broken in seven ways.

use std::path::Path;
use std::time::Instant;

use quorate_lab::{Lab, LabError, LabOptions};

use crate::demo::{BrokerFault, BrokerResult, BrokerScenario, Cluster, Peer, Quorate};
use crate::rabbitmq::{self, Agent, CONTROLLERS, Setup};
use crate::tasks::diagnosis;

/// What the demo was asked for.
pub struct RabbitmqDemo<'a> {
    /// Only these faults; all when empty.
    pub faults: &'a [String],
    /// Milliseconds without an answer after which a node counts as lost.
    pub detection_ms: u64,
    /// Whether the peer (Pacemaker) manages.
    pub is_peer: bool,
    /// Which agent runs the brokers.
    pub agent: Agent,
    /// Whether a broker that is alone stops.
    pub pauses_minority: bool,
    /// No fault begins after this time.
    pub end: Option<Instant>,
    /// Where each line of progress goes.
    pub say: &'a dyn Fn(&str),
}

/// All that a run gives, as far as it came.
#[derive(Default)]
pub struct Outcome {
    /// By fault.
    pub results: Vec<BrokerResult>,
    /// Messages confirmed in all.
    pub confirmed: usize,
    /// Seconds from the load of the configuration to one cluster of all brokers.
    pub assembled_s: f64,
    /// Why it ended early.
    pub stuck: Option<LabError>,
}

impl RabbitmqDemo<'_> {
    /// The lab: three controllers.
    pub fn lab(name: &str, program: &Path) -> Result<Lab, LabError> {
        let mut options = LabOptions::new(name, &CONTROLLERS);
        options.install = vec![("/usr/sbin/quorate".into(), program.to_owned())];
        Lab::up(&options)
    }

    /// Forms the cluster on a lab and breaks it. `each` is told every result when it is there.
    pub fn on_lab(
        &self,
        lab: &Lab,
        each: &mut dyn FnMut(&BrokerResult),
    ) -> Result<Outcome, LabError> {
        let setup = self.setup();
        rabbitmq::prepare(lab.hosts(), setup)?;
        let configuration = rabbitmq::configuration(lab.hosts(), setup);
        (self.say)("forming the cluster; the brokers take a minute to become one");
        if self.is_peer {
            // The peer knows the agent only where Debian has it.
            let configuration = configuration.replace("ocf:rabbitmq:", "ocf:heartbeat:");
            let peer = Peer::form(lab, &CONTROLLERS, self.detection_ms, &configuration)?;
            self.play(lab, &peer, each)
        } else {
            let quorate = Quorate::form(lab, &CONTROLLERS, self.detection_ms, &configuration)?;
            self.play(lab, &quorate, each)
        }
    }

    fn setup(&self) -> Setup {
        Setup {
            agent: self.agent,
            pauses_minority: self.pauses_minority,
            ..Setup::default()
        }
    }

    fn play(
        &self,
        lab: &Lab,
        cluster: &dyn Cluster,
        each: &mut dyn FnMut(&BrokerResult),
    ) -> Result<Outcome, LabError> {
        let mut scenario = BrokerScenario::start(lab, cluster, self.setup())?;
        let assembled_s = scenario.assembled_s;
        (self.say)(&format!(
            "one broker cluster after {assembled_s:.0} s; a message is published every 20 ms, persistent, with confirms"
        ));
        let mut outcome = Outcome {
            assembled_s,
            ..Outcome::default()
        };
        for fault in BrokerFault::ALL {
            if !self.faults.is_empty() && !self.faults.iter().any(|name| name == fault.name()) {
                continue;
            }
            if self.end.is_some_and(|end| Instant::now() >= end) {
                (self.say)("no time is left for another fault");
                break;
            }
            let number = outcome.results.len() + 1;
            (self.say)(&format!("\n[{number}] {}", fault.title()));
            let result = match scenario.run(fault, &mut |text| (self.say)(&format!("    {text}"))) {
                Ok(result) => result,
                Err(error) => {
                    (self.say)(&format!("    FAILED: {error}{}", diagnosis::of(lab)));
                    outcome.stuck = Some(error);
                    break;
                }
            };
            (self.say)(&format!("    {}", line(&result)));
            for problem in &result.base.problems {
                (self.say)(&format!("    PROBLEM: {problem}"));
            }
            if !result.base.problems.is_empty() {
                (self.say)(&diagnosis::of(lab));
            }
            each(&result);
            outcome.results.push(result);
        }
        outcome.confirmed = scenario.confirmed();
        Ok(outcome)
    }
}

/// A result in one line.
pub fn line(result: &BrokerResult) -> String {
    let part =
        |name: &str, at: Option<f64>| at.map(|at| format!(", {name} {at:.2}")).unwrap_or_default();
    let base = &result.base;
    let between = result
        .lost_between_s
        .map(|(first, last)| format!(" (confirmed {first:.2} to {last:.2} s after the fault)"));
    format!(
        "outage {:.2} s, {} messages lost{}{}{}{}{} ({} -> {})",
        base.outage_s,
        base.lost_rows,
        between.unwrap_or_default(),
        part("detected", base.phases.detected_s),
        part("fenced", base.phases.fenced_s),
        part("promoted", result.promoted_s),
        part("one cluster", result.whole_s),
        base.active_before,
        base.active_after,
    )
}
