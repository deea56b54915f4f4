//! One run of a case, and what came of it.

use std::collections::BTreeMap;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use quorate_lab::{Host, Lab, LabError};
use serde_json::{Map, Value};

use super::{Done, Progress, SESSION, Scenario};
use crate::case::Case;
use crate::cluster::Cluster;
use crate::fault::Fault;
use crate::history::Outage;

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
    /// The errors of each client's failed requests.
    #[serde(skip)]
    pub errors: BTreeMap<String, Vec<String>>,
    /// Keys of the scenario's own.
    #[serde(flatten)]
    pub figures: Map<String, Value>,
    /// A line of the scenario's own for the page.
    #[serde(skip)]
    pub remark: Option<String>,
}

impl FaultResult {
    /// The result in one line.
    pub(crate) fn line(&self) -> String {
        let Phases {
            detected_s,
            fenced_s,
            started_s,
            serving_s,
        } = self.phases;
        let phases = [
            ("detected", detected_s),
            ("fenced", fenced_s),
            ("started", started_s),
            ("serving", serving_s),
        ];
        let phases = String::from_iter(
            phases
                .iter()
                .filter_map(|(name, at)| Some(format!(", {name} {:.2}", (*at)?))),
        );
        format!(
            "outage {:.2} s, {} writes lost{phases} ({} -> {})",
            self.outage_s, self.lost_rows, self.active_before, self.active_after
        )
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

    /// Whether the host has booted since then, or has no power.
    pub(crate) fn has_ended(self, host: &Host) -> bool {
        self.has_logged(host, "boot") || !host.powered().unwrap_or(true)
    }

    /// Whether a line of the host's power log since then starts with that.
    pub(crate) fn has_logged(self, host: &Host, start: &str) -> bool {
        (host.power_log().iter()).any(|(at, line)| *at >= self.wall_s && line.starts_with(start))
    }

    /// Who was switched off or reset through its BMC since then, in order.
    pub(crate) fn fenced(self, lab: &Lab) -> Vec<String> {
        let mut fenced: Vec<(f64, String)> = Vec::new();
        for host in lab.hosts() {
            let log = host.power_log();
            // A host that has crashed is off already, so its fencing only switches it on. For a running host, that changes nothing.
            let has_ended = self.has_ended(host);
            let first = log.iter().find(|(at, what)| {
                *at >= self.wall_s
                    && is_fencing(what)
                    && (!what.starts_with("set power 1") || has_ended)
            });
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

/// A line of a power log that tells of the host being switched through its BMC.
pub(crate) fn is_fencing(line: &str) -> bool {
    line.starts_with("set ") && line.contains("(bmc")
}

/// One run of a case.
pub struct Round<'a> {
    pub(crate) case: &'a Case,
    /// The host that had the service before the case.
    pub(crate) active: Host,
    pub(crate) other: Host,
    /// When its steps began.
    pub(crate) mark: Mark,
    /// The clients' longest gap.
    outage: Option<Outage>,
    pub(crate) result: FaultResult,
    /// What commands have printed, and the roles that can change hands.
    pub(super) variables: BTreeMap<String, String>,
    pub(super) in_force: Vec<(Host, Fault)>,
    pub(super) progress: Progress<'a>,
}

impl<'a> Round<'a> {
    pub(super) fn new(
        case: &'a Case,
        scenario: &dyn Scenario,
        progress: Progress<'a>,
    ) -> Result<Self, LabError> {
        let active = scenario.active()?;
        Ok(Self {
            case,
            active: active.clone(),
            other: scenario.cluster().other_server(active).clone(),
            mark: Mark::now(),
            outage: None,
            result: FaultResult {
                name: case.name.clone(),
                title: case.about.clone(),
                ..FaultResult::default()
            },
            variables: BTreeMap::new(),
            in_force: Vec::new(),
            progress,
        })
    }

    pub(super) fn find_active(&mut self, scenario: &dyn Scenario) -> Done {
        self.active = scenario.active()?.clone();
        self.other = scenario.cluster().other_server(&self.active).clone();
        Ok(())
    }

    pub(super) fn begin(&mut self) {
        self.result.active_before = self.active.name().to_owned();
        self.say(&format!("{} is active", self.active.name()));
        self.mark = Mark::now();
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

    /// Records the clients' errors, and the longest gap of the session, or else of any client.
    pub(super) fn record_clients(&mut self, scenario: &dyn Scenario) {
        let (histories, since) = (scenario.judge().histories(), self.mark.mono);
        let errors = histories
            .iter()
            .map(|(name, history)| ((*name).to_owned(), history.errors_since(since)));
        self.result.errors = errors.collect();
        let measured = (histories.iter())
            .filter(|(name, _)| **name == SESSION || !histories.contains_key(SESSION));
        let longest = measured
            .map(|(_, history)| history.longest_outage(since))
            .max_by_key(|it| it.length());
        if let Some(outage) = longest {
            self.record_outage(outage, scenario.pace().gap_max);
        }
    }

    /// An outage that `given` has caused counts from the beginning of the steps.
    pub(crate) fn record_outage(&mut self, mut outage: Outage, rhythm: Duration) {
        if outage.last_success + rhythm < self.mark.mono {
            outage.last_success = self.mark.mono;
        }
        (self.result.outage_s, self.outage) = (outage.length().as_secs_f64(), Some(outage));
        self.result.phases.serving_s = self.serving_s(rhythm);
    }

    /// Seconds from the fault to the end of the recorded outage, if that was longer than `rhythm`.
    pub(crate) fn serving_s(&self, rhythm: Duration) -> Option<f64> {
        let outage = self.outage.filter(|outage| outage.length() > rhythm);
        outage.map(|outage| self.mark.until_s(outage.first_success))
    }
}
