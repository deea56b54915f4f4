//! The one runner of all cases. It performs a case's steps, waits until the clients are served, repairs the faults, and asks the judge.
//! A host that is fenced stays silent until the repair.
//!
//! A `Plan` says which hosts a kind of site needs, and sets it up. The resulting [`Scenario`] is that site under load, with the checks
//! that hold for all of its cases. The gate, the demo, the soak and the benchmarks differ only in the cases that they choose.

mod credentials;
mod forecast;
mod plan;
mod roles;
mod round;
mod steps;
mod update;

pub use update::update_packages;

use std::time::{Duration, Instant};

use quorate_lab::{Host, Lab, LabError, VIRTUAL_ADDRESS};
use serde_json::{Map, Value};

pub(crate) use self::plan::{Context, Event, Hosts, Plan, Played, Request, lab_options, play};
pub use self::round::{FaultResult, Mark, Phases, Round};
pub(crate) use self::round::{figures, is_fencing};
use crate::case::{Case, Fenced, Place, SiteKind};
use crate::cluster::Cluster;
use crate::wait::{causes, failure, until};
use crate::{Judge, Workstation};

/// Receives a line of progress.
pub type Progress<'a> = &'a mut dyn FnMut(&str);

pub(crate) type Done = Result<(), LabError>;

/// The judge's client whose gaps are the outage of a case, on a site that has it.
pub(crate) const SESSION: &str = "session";

/// How fast a kind of site is.
#[derive(Debug, Clone, Copy)]
pub struct Pace {
    /// How long any wait may take.
    pub patience: Duration,
    /// A fault that moves nothing shows its effect within this time.
    pub quiet: Duration,
    /// Gaps up to this length are the clients' and the disks' own rhythm.
    pub gap_max: Duration,
    /// The pause between two attempts of a step.
    pub pause_ms: u64,
}

/// A site under load. An error ends the whole run. A failed check that leaves the site usable is a problem in the round's result.
pub trait Scenario {
    /// Its cluster manager.
    fn cluster(&self) -> &dyn Cluster;
    /// It has the clients.
    fn judge(&self) -> &Judge<'_>;
    /// How long to wait for it.
    fn pace(&self) -> Pace;
    /// Waits until nothing is left of a repaired fault. This includes the judge's third rule.
    fn settle(&self) -> Done;
    /// Makes the checks that hold for all of its cases.
    fn check(&mut self, round: &mut Round<'_>) -> Done;

    /// Its hosts.
    fn lab(&self) -> &Lab {
        self.judge().lab()
    }
    /// Where its site file is.
    fn workstation(&self) -> Result<&Workstation, LabError> {
        self.judge().workstation()
    }
    /// Whether that server has the service.
    fn is_active(&self, server: &Host) -> bool {
        server.has_address(VIRTUAL_ADDRESS)
    }
    /// The one server that has the service.
    fn active(&self) -> Result<&Host, LabError> {
        let mut servers = self.cluster().servers();
        servers.retain(|server| self.is_active(server));
        match servers[..] {
            [server] => Ok(server),
            _ => Err(failure(format!("{} servers are active", servers.len()))),
        }
    }
    /// How many writes were acknowledged so far.
    fn acknowledged(&self) -> usize {
        self.judge().acknowledged()
    }
    /// Waits until each client has had an answer to a new request, and the session has had no gap for a second.
    fn wait_served(&self) -> Done {
        let (judge, pace) = (self.judge(), self.pace());
        // The first answer may be to a request that was under way.
        (0..2).try_for_each(|_| judge.wait_served(pace.patience))?;
        match judge.histories().get(SESSION) {
            Some(session)
                if !session.wait_steady(Duration::from_secs(1), pace.gap_max, pace.patience) =>
            {
                Err(failure(format!(
                    "the service is not steady: {}",
                    session.last_error()
                )))
            }
            _ => Ok(()),
        }
    }
    /// Performs the step `setup`.
    fn enter(&mut self, setup: &str, _: Progress<'_>) -> Done {
        Err(failure(format!("this site has no set-up `{setup}`")))
    }
    /// Records what `check` compares with, just before the steps.
    fn prepare(&mut self, _: &mut Round<'_>) -> Done {
        Ok(())
    }
    /// Follows the cluster's reaction after the steps, while the faults are in force.
    fn follow(&mut self, _: &mut Round<'_>) -> Done {
        Ok(())
    }
    /// Follows it after the repair.
    fn recover(&mut self, _: &mut Round<'_>) -> Done {
        self.settle()
    }
    /// Keys to add to the JSON report of the whole run.
    fn figures(&self) -> Map<String, Value> {
        Map::new()
    }
    /// A check of the whole run, after the last case.
    fn conclude(&self) -> Done {
        Ok(())
    }

    /// Runs one case on a site that a test has set up. Panics unless it passes.
    fn pass(&mut self, site: SiteKind, name: &str) -> FaultResult
    where
        Self: Sized,
    {
        let case = Case::find(site, name).unwrap_or_else(|error| panic!("{error}"));
        let result =
            (self.settle()).and_then(|()| run(self, &case, &mut |text| eprintln!("{text}")));
        let result = result.unwrap_or_else(|error| panic!("{name}: {}", causes(&error)));
        assert!(result.problems.is_empty(), "{result:#?}");
        result
    }
}

/// Runs one case, from a healthy site to a healthy site.
pub(crate) fn run(
    scenario: &mut dyn Scenario,
    case: &Case,
    progress: Progress<'_>,
) -> Result<FaultResult, LabError> {
    scenario.wait_served()?;
    let mut round = Round::new(case, scenario, progress)?;
    round.perform(scenario, &case.given)?;
    scenario.prepare(&mut round)?;
    let predicted = round.predict(scenario)?;
    let lost_before = scenario.judge().lost();
    scenario.lab().slow_boots()?;
    round.begin();
    round.perform(scenario, &case.steps)?;
    scenario.follow(&mut round)?;
    if let Err(error) = await_reaction(scenario, &round) {
        round.result.problems.push(causes(&error));
    }

    round.say(&format!("{:5.1} s  repair", round.mark.elapsed_s()));
    round.repair(scenario)?;
    round.perform(scenario, &case.then)?;
    scenario.recover(&mut round)?;
    scenario.wait_served()?;
    round.say(&format!(
        "healthy again after {:.1} s",
        round.mark.elapsed_s()
    ));

    round.record_clients(scenario);
    predicted
        .iter()
        .for_each(|predicted| round.compare(predicted));
    round.result.active_after = scenario.active()?.name().to_owned();
    round.result.fenced = round.mark.fenced(scenario.lab());
    [
        round.result.phases.detected_s,
        _,
        round.result.phases.fenced_s,
    ] = round.mark.recorded(scenario.cluster());
    scenario.check(&mut round)?;
    let lost: usize = scenario.judge().count_losses()?.values().sum();
    round.result.lost_rows += lost.saturating_sub(lost_before);
    let breaches = [scenario.judge().take_silences(), unmet(case, &round.result)];
    round.result.problems.extend(breaches.concat());
    Ok(round.result)
}

/// Waits for what the case expects while its faults are in force.
fn await_reaction(scenario: &dyn Scenario, round: &Round<'_>) -> Done {
    let (pace, began) = (scenario.pace(), Instant::now());
    if round.case.fenced() == Fenced::One {
        until("a host is fenced", pace.patience, pace.pause_ms, || {
            Ok(!round.mark.fenced(scenario.lab()).is_empty())
        })?;
    }
    match round.case.place {
        Place::Moves => until(
            "the service has moved",
            pace.patience,
            pace.pause_ms,
            || Ok(scenario.is_active(&round.other)),
        )?,
        _ => std::thread::sleep(pace.quiet.saturating_sub(began.elapsed())),
    }
    scenario.wait_served()
}

/// What a result lacks of what its case expects.
fn unmet(case: &Case, result: &FaultResult) -> Vec<String> {
    let mut problems = Vec::new();
    if result.lost_rows > 0 && !case.may_lose_data {
        problems.push(format!(
            "{} acknowledged writes were lost",
            result.lost_rows
        ));
    }
    match (case.place, result.active_before == result.active_after) {
        (Place::Moves, true) => problems.push("the service did not move".to_owned()),
        (Place::Stays, false) => problems.push("the service moved unexpectedly".to_owned()),
        _ => {}
    }
    if let (Fenced::None, 1..) | (Fenced::One, 0 | 2..) = (case.fenced(), result.fenced.len()) {
        problems.push(format!(
            "{:?} were fenced, expected: {:?}",
            result.fenced,
            case.fenced()
        ));
    }
    for (client, &most) in &case.max_failures {
        match result.errors.get(client) {
            None => problems.push(format!("the site has no client `{client}`")),
            Some(errors) if errors.len() > most => {
                problems.push(format!(
                    "{client}: {} requests failed: {}",
                    errors.len(),
                    errors[0]
                ));
            }
            Some(_) => {}
        }
    }
    problems
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lost_data_a_wrong_place_a_wrong_fencing_and_a_failed_request_are_each_a_problem() {
        let stayed = FaultResult {
            errors: [("rows".to_owned(), vec!["refused".to_owned()])].into(),
            ..FaultResult::default()
        };
        let moved = FaultResult {
            active_after: "b".to_owned(),
            fenced: vec!["a".to_owned()],
            lost_rows: 1,
            ..FaultResult::default()
        };
        for (keys, problems) in [
            ("place = 'stays'", [0, 3]),
            ("place = 'stays'\nfenced = 'any'", [0, 2]),
            ("place = 'moves'\nfenced = 'one'", [2, 1]),
            ("fenced = 'any'\nmay_lose_data = true", [0, 0]),
            ("fenced = 'any'\nmax_failures = { rows = 0 }", [1, 2]),
            ("fenced = 'any'\nmax_failures = { rows = 1 }", [0, 2]),
        ] {
            let text = format!("name = ''\nabout = ''\nsites = {{}}\nsteps = ''\n{keys}");
            let case = toml::from_str(&text).unwrap();
            assert_eq!(
                [&stayed, &moved].map(|result| unmet(&case, result).len()),
                problems,
                "{keys}"
            );
        }
    }
}
