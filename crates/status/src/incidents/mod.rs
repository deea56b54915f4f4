//! The history as incidents: one entry for each cause, with what the cluster did, how long each service was down, and how it ended.
//!
//! An open incident is derived. `causes` assigns the log's changes, losses, fencings and transitions to causes, `steps` works out which
//! planned actions were carried out, and `services` follows each service through them.

mod causes;
mod closed;
mod outages;
mod services;
mod steps;
#[cfg(test)]
mod tests;

use jiff::tz::TimeZone;
use quorate_core::api::service::Outage;
use quorate_core::state::{ClusterState, Presence};
use serde::Serialize;

use self::causes::Cause;
pub use self::services::Service;
use self::steps::{Fate, Step};
use crate::history::{Milestone, names_one_of};
use crate::{duration, operation, when};

/// The log keeps this many actions of a transition.
const RECORDED_ACTIONS_MAX: usize = 100;

named! {
    /// How an incident ended.
    pub enum Outcome {
        /// The cluster had nothing to do.
        NoAction = "no-action",
        /// The cluster is still working on it.
        InProgress = "in-progress",
        /// The cluster did what was requested.
        Finished = "finished",
        /// After a failure, every service runs again.
        Recovered = "recovered",
        /// A service stayed down, or the cluster needed an operator.
        Unresolved = "unresolved",
    }
}

/// A cause and all that followed from it.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct Incident {
    /// When it began, Unix milliseconds.
    pub at_ms: i64,
    /// The stable code of the cause.
    pub code: String,
    /// What happened, or who asked for what.
    pub text: String,
    /// It began with a failure, not with a request.
    pub is_failure: bool,
    /// Fencings, failed operations and remarks, one line each.
    pub details: Vec<String>,
    /// What became of each service.
    pub services: Vec<Service>,
    /// The phases of a failover.
    pub milestones: Vec<Milestone>,
    /// How it ended.
    pub outcome: Outcome,
    /// The same as a sentence; empty if the cluster had nothing to do.
    pub ending: String,
    /// Milliseconds until the last action ended.
    pub took_ms: u64,
    /// What the probes measured.
    #[serde(serialize_with = "outages::as_json")]
    pub outages: Vec<Outage>,
    /// It is stored, and will not change.
    pub is_closed: bool,
    /// The numbers of its transitions.
    #[serde(skip)]
    transitions: Vec<u64>,
}

/// All incidents that the replicated state remembers, newest last.
pub fn all(state: &ClusterState) -> Vec<Incident> {
    let (causes, owners) = causes::find(state);
    let steps = steps::find(state, &owners, &causes);
    let services = services::follow(state, &causes, &steps);
    let mut own_steps = vec![Vec::new(); causes.len()];
    for step in &steps {
        own_steps[step.cause].push(step);
    }
    let parts = causes.into_iter().zip(own_steps).zip(services);
    let mut all = Vec::from_iter(parts.filter_map(|((cause, steps), services)| {
        let is_incidental = cause.is_incidental;
        let incident = Incident::new(state, cause, &steps, services);
        (!is_incidental || incident.outcome != Outcome::NoAction).then_some(incident)
    }));
    all.retain(|it| !closed::covers(state, it));
    outages::add(state, &mut all);
    all.retain(|it| !closed::is_forgotten(state, it));
    all.splice(
        ..0,
        closed::stored(state).cloned().map(Incident::from_stored),
    );
    all.sort_by_key(|incident| incident.at_ms);
    all
}

impl Incident {
    fn new(
        state: &ClusterState,
        cause: Cause,
        steps: &[&Step<'_>],
        services: Vec<Service>,
    ) -> Self {
        let ends = steps.iter().map(|step| step.ended_ms);
        let end_ms = ends.chain([cause.fenced_ms.unwrap_or(0)]).max();
        let took_ms = match cause.milestones.last() {
            Some(last) if last.name == "started" => last.after_ms,
            _ => u64::try_from(end_ms.unwrap_or(0) - cause.at_ms).unwrap_or(0),
        };
        let (outcome, ending) = ending(state, &cause, steps, &services, took_ms);
        let mut details = cause.details;
        let mut plans = cause.transitions.iter().map(|index| &state.ledger[*index]);
        if plans.any(|plan| plan.actions.len() >= RECORDED_ACTIONS_MAX) {
            details.push(format!(
                "only the first {RECORDED_ACTIONS_MAX} actions of a plan are recorded, so services may be missing here"
            ));
        }
        Self {
            at_ms: cause.at_ms,
            code: cause.code.to_owned(),
            outages: Vec::new(),
            is_closed: false,
            transitions: cause
                .transitions
                .iter()
                .map(|it| state.ledger[*it].number)
                .collect(),
            text: cause.text,
            is_failure: cause.is_failure,
            details,
            services,
            milestones: cause.milestones,
            outcome,
            ending,
            took_ms,
        }
    }

    fn end_ms(&self) -> i64 {
        self.at_ms.saturating_add_unsigned(self.took_ms)
    }

    /// What follows the first line. Services that fared alike share a line.
    pub fn lines(&self) -> Vec<String> {
        let mut alike: Vec<(Vec<&str>, String)> = Vec::new();
        for service in &self.services {
            let words = service.words();
            match alike.iter_mut().find(|(_, other)| *other == words) {
                Some((names, _)) => names.push(&service.resource),
                None => alike.push((vec![&service.resource], words)),
            }
        }
        let services = alike
            .iter()
            .map(|(names, words)| format!("{} {words}", names.join(", ")));
        let ending = Some(self.ending.clone()).filter(|it| !it.is_empty());
        (self.details.iter().cloned().chain(services).chain(ending)).collect()
    }
}

fn ending(
    state: &ClusterState,
    cause: &Cause,
    steps: &[&Step<'_>],
    services: &[Service],
    took_ms: u64,
) -> (Outcome, String) {
    let took = duration::brief(took_ms);
    let last = cause.transitions.last().copied();
    let is_running = last.is_some_and(|it| it + 1 == state.ledger.len())
        && state.ledger.back().is_some_and(|it| it.end.is_empty())
        && !(steps.is_empty() && cause.node.is_none());
    let is_unfenced = cause.node.as_ref().is_some_and(|name| {
        let node = state.node(name).filter(|it| it.presence == Presence::Lost);
        cause.is_latest_loss && node.is_some() && !crate::problems::holds_up_nothing(state, name)
    });
    let left_down = services.iter().filter(|it| it.is_left_down);
    let left_down = Vec::from_iter(left_down.map(|it| it.resource.as_str())).join(", ");
    let has_failed = cause.is_failure || steps.iter().any(|it| it.fate == Fate::Failed);
    let blocked = newly_blocked(state, cause);
    if is_unfenced {
        let ending = "Not recovered yet: the node is not fenced.";
        (Outcome::InProgress, ending.to_owned())
    } else if is_running || steps.iter().any(|it| it.fate == Fate::Pending) {
        (Outcome::InProgress, "In progress.".to_owned())
    } else if let Some(blocked) = blocked {
        (Outcome::Unresolved, format!("Ended blocked: {blocked}."))
    } else if has_failed && !left_down.is_empty() {
        let ending = format!("Not recovered: {left_down} stayed down.");
        (Outcome::Unresolved, ending)
    } else if cause.is_failure && !services.is_empty() {
        (Outcome::Recovered, format!("Recovered after {took}."))
    } else if steps.iter().any(|it| it.fate != Fate::Dropped) || cause.fenced_ms.is_some() {
        (Outcome::Finished, format!("Finished after {took}."))
    } else {
        (Outcome::NoAction, String::new())
    }
}

/// What the cause's last plan could not do, unless that was so before.
fn newly_blocked(state: &ClusterState, cause: &Cause) -> Option<String> {
    let before = cause.transitions.first()?.checked_sub(1);
    let before = before.map_or(&[][..], |index| &state.ledger[index].blocked);
    let blocked = state.ledger[*cause.transitions.last()?].blocked.iter();
    let mut new = blocked.filter(|it| !before.contains(it));
    let (what, why, _) = new.next()?;
    let more = match new.count() {
        0 => String::new(),
        count => format!(" (and {count} more)"),
    };
    let why = operation::in_words(why);
    Some(match why.starts_with(what) {
        true => format!("{why}{more}"),
        false => format!("{what}: {why}{more}"),
    })
}

/// The incidents that concern one of these nodes or resources. Unless the cause itself does, only the services that do are kept.
pub fn about(mut all: Vec<Incident>, names: &[String]) -> Vec<Incident> {
    all.retain_mut(|incident| {
        let mut lines = incident.details.iter().chain([&incident.text]);
        if lines.any(|line| names_one_of(line, names)) {
            return true;
        }
        (incident.services).retain(|it| names_one_of(&it.resource, names) || it.is_on(names));
        !incident.services.is_empty()
    });
    all
}

/// As text.
pub fn text(all: &[Incident], zone: &TimeZone) -> String {
    let mut out = String::new();
    for incident in all {
        out += &format!("{}  {}\n", when::date(incident.at_ms, zone), incident.text);
        for line in incident.lines() {
            out += &format!("    {line}\n");
        }
    }
    out
}
