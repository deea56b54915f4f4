//! The one driver of all scenarios. It injects a fault, has the clients measured, repairs the fault and judges the recovery.
//! A host that is fenced stays silent until the clients have been measured.
//!
//! A `Plan` says which hosts a scenario needs and which faults it runs, and sets it up. The resulting [`Scenario`] is a service under
//! load, with its checks. The demo, the soak, the benchmarks and the tests differ only in the faults that they choose and in what they print.

mod plan;
mod round;

use std::cell::RefCell;
use std::time::Duration;

pub use quorate_lab::drill::Expectation;
use quorate_lab::{Host, Lab, LabError};
use serde_json::{Map, Value};

pub(crate) use self::plan::{Context, Event, Plan, Played, lab_options, play};
pub use self::round::{FaultResult, Mark, Phases, Round};
pub(crate) use self::round::{figures, is_fencing};
use crate::cluster::Cluster;
use crate::fault::{Fault, Scene};
use crate::wait::failure;
use crate::workstation::Workstation;

/// Receives a line of progress.
pub type Progress<'a> = &'a mut dyn FnMut(&str);

/// One fault, perhaps with a second one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Step {
    /// What goes wrong first.
    pub fault: Fault,
    /// What happens while the cluster recovers, and how long after the first fault.
    pub second: Option<(Fault, Duration)>,
}

impl From<Fault> for Step {
    fn from(fault: Fault) -> Self {
        Self {
            fault,
            second: None,
        }
    }
}

impl Step {
    /// Both names.
    #[must_use]
    pub fn name(self) -> String {
        let second = self.second.map(|(second, _)| format!("+{}", second.name()));
        format!("{}{}", self.fault.name(), second.unwrap_or_default())
    }

    /// What happens, for people.
    #[must_use]
    pub fn title(self) -> String {
        let second = self.second.map(|(second, after)| {
            format!(", {:.2} s later {}", after.as_secs_f64(), second.title())
        });
        format!("{}{}", self.fault.title(), second.unwrap_or_default())
    }

    /// The error of a scenario that does not have this fault.
    pub(crate) fn refusal(self) -> LabError {
        failure(format!("this scenario has no fault {:?}", self.fault))
    }
}

/// What must come of a fault. The driver checks this for every scenario.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Expected {
    /// Where the service must be afterwards.
    pub place: Expectation,
    /// How many hosts must be fenced; `None` if any number is right.
    pub fenced: Option<usize>,
    /// Acknowledged data that is lost is counted, and is no problem.
    pub may_lose_data: bool,
}

/// Values of [`Expected::fenced`], for the scenarios' tables.
pub(crate) mod fenced {
    pub const NONE: Option<usize> = Some(0);
    pub const ONE: Option<usize> = Some(1);
    pub const ANY: Option<usize> = None;
}

impl Expected {
    pub(crate) fn new(place: Expectation, fenced: Option<usize>) -> Self {
        Self {
            place,
            fenced,
            may_lose_data: false,
        }
    }
}

/// Where a scenario wants a fault injected, and what it expects.
#[derive(Debug)]
pub struct Aim {
    active: Host,
    other: Host,
    expected: Expected,
}

impl Aim {
    /// `active` has the service, and `other` is another server.
    pub(crate) fn new(active: &Host, other: &Host, expected: Expected) -> Self {
        Self {
            active: active.clone(),
            other: other.clone(),
            expected,
        }
    }
}

/// A service under load. For each fault the driver calls `prepare`, injects the fault, calls `observe`, repairs the fault, and calls
/// `recover` and `check`.
///
/// An error ends the whole run. A failed check that leaves the service usable is a problem in the round's result.
pub trait Scenario {
    /// Its hosts.
    fn lab(&self) -> &Lab;
    /// Its cluster manager.
    fn cluster(&self) -> &dyn Cluster;
    /// Where its site file is, if `quorate up` built it.
    fn workstation(&self) -> Option<&Workstation> {
        None
    }
    /// How a problem names what moves and what may be lost.
    fn terms(&self) -> (&'static str, &'static str) {
        ("the database", "acknowledged rows")
    }
    /// How many writes were acknowledged so far.
    fn acknowledged(&self) -> usize;
    /// Waits until the clients are served.
    fn wait_served(&self) -> Result<(), LabError>;

    /// Brings the service into the state that the fault needs, and records what `check` compares with.
    fn prepare(&mut self, step: Step, progress: Progress<'_>) -> Result<Aim, LabError>;
    /// Follows the cluster's reaction while the fault is in force, normally until the clients are served again.
    fn observe(&mut self, round: &mut Round<'_>) -> Result<(), LabError>;
    /// Waits until nothing is left of the repaired fault.
    fn recover(&mut self, round: &mut Round<'_>) -> Result<(), LabError>;
    /// Completes the result (`active_after`, `lost_rows`, `phases`) and makes the service's own checks.
    fn check(&mut self, round: &mut Round<'_>) -> Result<(), LabError>;
    /// The hosts that were fenced in this round.
    fn fenced(&self, round: &Round<'_>) -> Vec<String> {
        round.mark.fenced(self.lab())
    }

    /// Keys to add to the JSON report of the whole run.
    fn figures(&self) -> Map<String, Value> {
        Map::new()
    }
    /// A check of the whole run, after the last fault.
    fn conclude(&self) -> Result<(), LabError> {
        Ok(())
    }

    /// Runs one fault, from a healthy service to a healthy service.
    fn run(&mut self, fault: Fault, progress: Progress<'_>) -> Result<FaultResult, LabError>
    where
        Self: Sized,
    {
        run(self, fault.into(), progress)
    }
}

fn run(
    scenario: &mut dyn Scenario,
    step: Step,
    progress: Progress<'_>,
) -> Result<FaultResult, LabError> {
    let aim = scenario.prepare(step, progress)?;
    scenario.lab().slow_boots()?;
    let held = RefCell::default();
    let mut round = Round::begin(step, aim, progress);
    let act = |scenario: &dyn Scenario, round: &Round<'_>, fault, action: Action| {
        let scene = Scene {
            lab: scenario.lab(),
            cluster: scenario.cluster(),
            active: &round.active,
            other: &round.other,
            first: step.fault,
            wait_served: &|| scenario.wait_served(),
            workstation: scenario.workstation(),
            held: &held,
        };
        action(fault, &scene)
    };

    act(scenario, &round, step.fault, Fault::inject)?;
    if let Some((second, after)) = step.second {
        std::thread::sleep(after.saturating_sub(round.mark.mono.elapsed()));
        act(scenario, &round, second, Fault::inject)?;
    }
    scenario.observe(&mut round)?;

    scenario.lab().fast_boots();
    act(scenario, &round, step.fault, Fault::repair)?;
    if let Some((second, _)) = step.second {
        act(scenario, &round, second, Fault::repair)?;
    }
    held.borrow_mut().clear();
    scenario.lab().heal()?;
    scenario.recover(&mut round)?;

    scenario.check(&mut round)?;
    round.result.fenced = scenario.fenced(&round);
    let problems = judge(&round.result, round.expected, scenario.terms());
    round.result.problems.extend(problems);
    Ok(round.result)
}

type Action = fn(Fault, &Scene<'_>) -> Result<(), LabError>;

fn judge(result: &FaultResult, expected: Expected, (service, data): (&str, &str)) -> Vec<String> {
    let mut problems = Vec::new();
    if result.lost_rows > 0 && !expected.may_lose_data {
        problems.push(format!("{} {data} were lost", result.lost_rows));
    }
    let stayed = result.active_before == result.active_after;
    match expected.place {
        Expectation::Moves if stayed => problems.push(format!("{service} did not move")),
        Expectation::Stays if !stayed => problems.push(format!("{service} moved unexpectedly")),
        _ => {}
    }
    let fenced = result.fenced.len();
    if let Some(wanted) = expected.fenced.filter(|wanted| *wanted != fenced) {
        let names = result.fenced.join(" and ");
        problems.push(format!(
            "{fenced} hosts were fenced ({names}), expected {wanted}"
        ));
    }
    problems
}

#[cfg(test)]
mod tests {
    use super::fenced::{ANY, NONE, ONE};
    use super::*;

    #[test]
    fn lost_data_a_wrong_place_and_a_wrong_fencing_are_each_a_problem() {
        let count = |result: &FaultResult, expected| judge(result, expected, ("", "")).len();
        let stayed = FaultResult::default();
        let moved = FaultResult {
            active_after: "b".to_owned(),
            fenced: vec!["a".to_owned()],
            ..FaultResult::default()
        };
        for (place, fenced, problems) in [
            (Expectation::Stays, NONE, [0, 2]),
            (Expectation::Stays, ANY, [0, 1]),
            (Expectation::Moves, ONE, [2, 0]),
            (Expectation::Returns, ONE, [1, 0]),
            (Expectation::Returns, ANY, [0, 0]),
        ] {
            let expected = Expected::new(place, fenced);
            let found = [&stayed, &moved].map(|result| count(result, expected));
            assert_eq!(found, problems, "{expected:?}");
        }
        let lossy = FaultResult {
            lost_rows: 1,
            ..stayed
        };
        let mut expected = Expected::new(Expectation::Returns, ANY);
        assert_eq!(count(&lossy, expected), 1);
        expected.may_lose_data = true;
        assert_eq!(count(&lossy, expected), 0);
    }
}
