//! A whole run: the hosts, the set-up, and one fault after the other.

use std::fmt::Write as _;
use std::path::Path;

use quorate_lab::{Lab, LabError, LabOptions};
use serde_json::{Map, Value};

use super::{FaultResult, Scenario, Step, run};
use crate::cluster::{Cluster, Peer, Quorate};
use crate::fault::{self, Fault};
use crate::program::Profile;
use crate::{Judge, packages};

/// A scenario before its hosts exist.
pub(crate) trait Plan {
    /// What runs where, for the title of the page.
    fn title(&self) -> &'static str;
    /// What its clients write.
    fn noun(&self) -> &'static str {
        "rows"
    }
    /// The Debian packages that it needs.
    fn packages(&self) -> Vec<&'static str>;
    /// The build that its hosts need.
    fn profile(&self) -> Profile {
        Profile::Dev
    }
    /// Its hosts.
    fn lab(&self, name: &str, program: &Path) -> LabOptions;
    /// Its hosts, restored from a saved site. [`Plan::set_up`] then finds the service running.
    fn restore(
        &self,
        _options: &LabOptions,
        _program: &Path,
        _detection_ms: u64,
    ) -> Result<Lab, LabError> {
        Err(crate::wait::failure(
            "only a site that `quorate up` builds can be saved",
        ))
    }
    /// The faults that it can run, in the demo's order.
    fn faults(&self) -> Vec<Fault>;
    /// The faults that the demo runs for these values of `--fault`.
    fn choose(&self, names: &[String]) -> Result<Vec<Fault>, String> {
        fault::chosen(names, &self.faults())
    }
    /// Sets the service up, starts the clients, and calls `then`. The clients stop when that returns.
    fn set_up(
        &self,
        context: &Context<'_>,
        then: &mut dyn FnMut(&mut dyn Scenario),
    ) -> Result<(), LabError>;

    /// One fault's result in one line.
    fn line(&self, result: &FaultResult) -> String {
        let phase = |name: &str, at: Option<f64>| {
            at.map(|at| format!(", {name} {at:.2}")).unwrap_or_default()
        };
        format!(
            "outage {:.2} s, {} rows lost{}{}{}{} ({} -> {})",
            result.outage_s,
            result.lost_rows,
            phase("detected", result.phases.detected_s),
            phase("fenced", result.phases.fenced_s),
            phase("started", result.phases.started_s),
            phase("serving", result.phases.serving_s),
            result.active_before,
            result.active_after,
        )
    }

    /// All results as a table.
    fn summary(&self, results: &[FaultResult], acknowledged: usize) -> String {
        let mut text = format!("{:<50} {:>9} {:>10}\n", "fault", "outage s", "rows lost");
        for result in results {
            let _ = writeln!(
                text,
                "{:<50} {:>9.2} {:>10}{}",
                result.title,
                result.outage_s,
                result.lost_rows,
                result.verdict()
            );
        }
        format!("{text}{acknowledged} rows acknowledged")
    }

    /// Installs its packages, and Pacemaker if that is to be run.
    fn install(&self, has_peer: bool) -> Result<(), String> {
        let mut needed = self.packages();
        if has_peer {
            needed.extend(packages::PEER);
        }
        packages::check_machine()?;
        packages::ensure(&needed)
    }
}

/// Hosts that have `program` installed.
pub(crate) fn lab_options(name: &str, hosts: &[&str], program: &Path) -> LabOptions {
    let mut options = LabOptions::new(name, hosts);
    options.install = vec![("/usr/sbin/quorate".into(), program.to_owned())];
    options
}

/// What every set-up is given.
pub(crate) struct Context<'a> {
    pub lab: &'a Lab,
    /// The operator's `quorate`.
    pub program: &'a Path,
    /// Pacemaker manages the cluster.
    pub is_peer: bool,
    /// The outside judge watches, beside the scenario's own clients.
    pub is_judged: bool,
    /// Milliseconds without an answer after which a node counts as lost.
    pub detection_ms: u64,
    /// Prints a line about the set-up.
    pub say: &'a dyn Fn(&str),
}

impl<'a> Context<'a> {
    /// Makes a cluster of all hosts with that configuration.
    pub fn form(
        &self,
        servers: &[&str],
        configuration: &str,
    ) -> Result<Box<dyn Cluster + 'a>, LabError> {
        let (lab, detection_ms) = (self.lab, self.detection_ms);
        Ok(match self.is_peer {
            true => Box::new(Peer::form(lab, servers, detection_ms, configuration)?),
            false => Box::new(Quorate::form(lab, servers, detection_ms, configuration)?),
        })
    }
}

/// What happens in a run. Steps are numbered from 1.
#[derive(Clone, Copy)]
pub(crate) enum Event<'a> {
    Begins(usize, Step),
    Progress(&'a str),
    Ended(usize, &'a FaultResult),
    /// The step did not come to an end, and the run ends with it.
    Failed(usize, Step, &'a LabError),
}

/// What a run came to, as far as it came.
#[derive(Default)]
pub(crate) struct Played {
    pub results: Vec<FaultResult>,
    /// Writes acknowledged in all.
    pub acknowledged: usize,
    /// See [`Scenario::figures`].
    pub figures: Map<String, Value>,
    /// Why it ended early, or failed as a whole.
    pub stuck: Option<LabError>,
}

/// Sets a scenario up and runs one step after the other. A step is taken from `steps` only when it is about to begin. The error is that of
/// the set-up.
pub(crate) fn play(
    plan: &dyn Plan,
    context: &Context<'_>,
    mut steps: impl Iterator<Item = Step>,
    tell: &mut dyn FnMut(Event<'_>),
) -> Result<Played, LabError> {
    let mut played = Played::default();
    plan.set_up(context, &mut |scenario| {
        let judge = match context
            .is_judged
            .then(|| Judge::start(context.lab, context.program))
            .transpose()
        {
            Ok(judge) => judge,
            Err(error) => return played.stuck = Some(error),
        };
        for step in &mut steps {
            let number = played.results.len() + 1;
            tell(Event::Begins(number, step));
            match run(scenario, step, &mut |text| tell(Event::Progress(text))) {
                Ok(mut result) => {
                    result
                        .problems
                        .extend(judge.iter().flat_map(Judge::breaches));
                    tell(Event::Ended(number, &result));
                    played.results.push(result);
                }
                Err(error) => {
                    tell(Event::Failed(number, step, &error));
                    played.stuck = Some(error);
                    break;
                }
            }
        }
        drop(judge);
        played.acknowledged = scenario.acknowledged();
        played.figures = scenario.figures();
        if played.stuck.is_none() {
            played.stuck = scenario.conclude().err();
        }
    })?;
    Ok(played)
}
