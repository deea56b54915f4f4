//! One run of a fault, and what came of it.

use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use quorate_lab::{Host, Lab};
use serde_json::{Map, Value};

use super::{Aim, Expected, Progress, Step};
use crate::client::Outage;
use crate::cluster::Cluster;

/// When what happened, seconds after the fault.
#[derive(Debug, Clone, Copy, Default, PartialEq, serde::Serialize)]
pub struct Phases {
    /// The cluster noticed.
    pub detected_s: Option<f64>,
    /// The lost host was confirmed dead.
    pub fenced_s: Option<f64>,
    /// The database's process was started, as seen from outside the cluster manager.
    pub started_s: Option<f64>,
    /// The client's first success.
    pub serving_s: Option<f64>,
}

/// What came of one fault.
#[derive(Debug, Clone, Default, serde::Serialize)]
pub struct FaultResult {
    /// The fault's name.
    pub name: String,
    /// What happened, for people.
    pub title: String,
    /// Seconds between the last success before and the first success after.
    pub outage_s: f64,
    /// Acknowledged rows that are not there any more.
    pub lost_rows: usize,
    /// The timeline.
    pub phases: Phases,
    /// Who served before.
    pub active_before: String,
    /// Who serves now.
    pub active_after: String,
    /// Seconds of the outage after the detection that agents' own calls took.
    pub agents_s: Option<f64>,
    /// Seconds between the detection and the last start that were neither a fence device's nor an agent's: the
    /// manager's own. Known where the manager records its calls to the millisecond.
    pub own_s: Option<f64>,
    /// Hosts whose BMC was told to switch off or reset by the cluster.
    pub fenced: Vec<String>,
    /// Replicated databases that joined the others meanwhile, each with how: what it had missed (IST), or everything (SST).
    pub joined: Vec<String>,
    /// What is not as it must be; empty when the fault was survived.
    pub problems: Vec<String>,
    /// Keys of the scenario's own.
    #[serde(flatten)]
    pub figures: Map<String, Value>,
    /// A line of the scenario's own for the page.
    #[serde(skip)]
    pub remark: Option<String>,
}

impl FaultResult {
    /// A number among the scenario's own keys.
    #[must_use]
    pub fn figure(&self, key: &str) -> Option<f64> {
        self.figures.get(key)?.as_f64()
    }

    /// The end of its row in a table.
    pub(crate) fn verdict(&self) -> &'static str {
        if self.problems.is_empty() {
            ""
        } else {
            "  PROBLEM"
        }
    }
}

/// Keys for JSON.
pub(crate) fn figures<const N: usize>(pairs: [(&str, Value); N]) -> Map<String, Value> {
    Map::from_iter(pairs.map(|(key, value)| (key.to_owned(), value)))
}

/// One instant, on the monotonic and on the wall clock.
#[derive(Debug, Clone, Copy)]
pub struct Mark {
    pub(crate) mono: Instant,
    pub(crate) wall_s: f64,
}

impl Mark {
    pub(crate) fn now() -> Self {
        let wall = SystemTime::now().duration_since(UNIX_EPOCH);
        Self {
            mono: Instant::now(),
            wall_s: wall.unwrap_or_default().as_secs_f64(),
        }
    }

    /// Seconds from this instant to a later one.
    pub(crate) fn until_s(self, at: Instant) -> f64 {
        at.saturating_duration_since(self.mono).as_secs_f64()
    }

    pub(crate) fn elapsed_s(self) -> f64 {
        self.mono.elapsed().as_secs_f64()
    }

    /// Who was switched off or reset through its BMC since then, in order.
    pub(crate) fn fenced(self, lab: &Lab) -> Vec<String> {
        let mut fenced: Vec<(f64, String)> = Vec::new();
        for host in lab.hosts() {
            let log = host.power_log();
            let first = log
                .iter()
                .find(|(at, what)| *at >= self.wall_s && is_fencing(what));
            fenced.extend(first.map(|(at, _)| (*at, host.name().to_owned())));
        }
        fenced.sort_by(|a, b| a.0.total_cmp(&b.0));
        fenced.into_iter().map(|(_, name)| name).collect()
    }

    /// Seconds until the manager first recorded that it had detected the fault, decided, and fenced.
    pub(crate) fn recorded(self, cluster: &dyn Cluster) -> [Option<f64>; 3] {
        let milestones = cluster.milestones(self.wall_s);
        ["detected", "decided", "fenced"].map(|name| {
            let found = milestones.iter().filter(|milestone| milestone.name == name);
            found
                .map(|milestone| milestone.at_s - self.wall_s)
                .reduce(f64::min)
        })
    }
}

/// A line of a power log that tells of the host's power being switched through its BMC.
pub(crate) fn is_fencing(line: &str) -> bool {
    line.starts_with("set ") && line.contains("(bmc")
}

/// One run of a fault.
pub struct Round<'a> {
    pub(crate) step: Step,
    /// The host that had the service before the fault.
    pub(crate) active: Host,
    pub(crate) other: Host,
    pub(crate) expected: Expected,
    /// When the injection began.
    pub(crate) mark: Mark,
    /// The clients' longest gap, as last recorded.
    pub(crate) outage: Option<Outage>,
    pub(crate) result: FaultResult,
    progress: Progress<'a>,
}

impl<'a> Round<'a> {
    pub(super) fn begin(step: Step, aim: Aim, progress: Progress<'a>) -> Self {
        Self {
            result: FaultResult {
                name: step.name(),
                title: step.title(),
                active_before: aim.active.name().to_owned(),
                ..FaultResult::default()
            },
            step,
            active: aim.active,
            other: aim.other,
            expected: aim.expected,
            mark: Mark::now(),
            outage: None,
            progress,
        }
    }

    /// Reports progress.
    pub(crate) fn say(&mut self, text: &str) {
        (self.progress)(text);
    }

    /// Adds a problem to the result unless the condition holds.
    pub(crate) fn require(&mut self, holds: bool, problem: &str) {
        if !holds {
            self.result.problems.push(problem.to_owned());
        }
    }

    /// Records the clients' longest gap so far.
    pub(crate) fn record_outage(&mut self, outage: Option<Outage>) {
        let length_s = outage.map_or(0.0, |outage| outage.length().as_secs_f64());
        self.result.outage_s = self.result.outage_s.max(length_s);
        self.outage = outage;
    }

    /// Records the outage at the end of the wait for the service, or why that wait was in vain.
    pub(crate) fn record_service(&mut self, outage: Option<Outage>, unserved: Option<String>) {
        self.record_outage(outage);
        if let Some(problem) = unserved {
            self.result.problems.push(problem);
            self.result.outage_s = self.mark.elapsed_s();
        }
        let outage_s = self.result.outage_s;
        self.say(&format!("service restored; outage {outage_s:.2} s"));
    }

    /// Seconds from the fault to the end of the recorded outage, if that was longer than `rhythm`.
    pub(crate) fn serving_s(&self, rhythm: Duration) -> Option<f64> {
        let outage = self.outage.filter(|outage| outage.length() > rhythm);
        outage.map(|outage| self.mark.until_s(outage.first_success))
    }
}
