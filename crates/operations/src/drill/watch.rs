//! Looks at the service and at the cluster until a drill is over.

use std::time::{Duration, Instant};

use quorate_client::connection;
use quorate_client::context::Context;
use quorate_core::api::evidence::FenceOutcome;
use quorate_core::state::ClusterState;
use quorate_status::picture::Picture;

use super::fault::{self, Drill, Expectation};
use super::probe::{Client, Gaps, Probe};
use super::problem::Problem;
use super::resource::{self, Place};

/// How long a drill waits for its effect to begin.
const BEGIN_MAX: Duration = Duration::from_secs(30);
/// Added to the budget before the drill gives up watching.
const PATIENCE: Duration = Duration::from_secs(60);
/// After this long without an effect, a drill that must have none is over.
const QUIET: Duration = Duration::from_secs(8);
/// Between two looks.
const PERIOD: Duration = Duration::from_millis(50);
/// Gaps up to this length are the probe's own.
pub(super) const GAP_MAX: Duration = Duration::from_secs(1);

/// What was seen.
#[derive(Debug, Default)]
pub(super) struct Seen {
    /// The longest time without service, for a client.
    pub outage: Duration,
    /// From the beginning of the outage until the cluster has started the resource again; at least the outage.
    pub failover: Duration,
    /// The cluster at the end.
    pub state: Option<ClusterState>,
    pub to: String,
    pub fenced: Vec<String>,
    /// Milestones of the incident, seconds after the fault.
    pub phases: Vec<(String, f64)>,
    pub problems: Vec<Problem>,
}

impl Seen {
    /// Milliseconds from the detection of a loss to the confirmed fencing; 0 if there was none.
    pub fn fencing_ms(&self) -> u64 {
        let at = |wanted: &str| Some(self.phases.iter().find(|(name, _)| name == wanted)?.1);
        let took = at("fenced")
            .zip(at("detected"))
            .and_then(|(end, begin)| Duration::try_from_secs_f64(end - begin).ok());
        took.and_then(|took| u64::try_from(took.as_millis()).ok())
            .unwrap_or(0)
    }
}

/// What is watched.
pub(super) struct Watch<'a> {
    pub context: &'a Context,
    pub drill: Drill,
    pub resource: &'a str,
    pub from: &'a Place,
    /// When it was last started, before the drill.
    pub started_ms: i64,
    pub probe: Option<Probe>,
    pub victim: Option<&'a str>,
    /// The longest outage that the configured timeouts allow.
    pub timeouts: Duration,
}

impl Watch<'_> {
    /// Watches from `begun` (and its Unix milliseconds) until the effect is over.
    pub fn run(&self, client: Option<&Client>, begun: Instant, begun_ms: i64) -> Seen {
        let mut seen = Seen::default();
        let mut reported = Gaps::new(begun);
        let (mut gone, mut over) = (false, None);
        let mut last_state = None;
        let has_ended = loop {
            // A daemon that does not answer says nothing about the service.
            let fetched = connection::fetch(self.context).ok();
            let place = fetched.as_ref().and_then(|(state, local)| {
                resource::place(&Picture::new(state, local), self.resource)
            });
            last_state = fetched.map(|(state, _)| state).or(last_state);
            let now = Instant::now();
            let is_placed = place.is_some();
            if let Some(place) = place {
                seen.to = place.node;
                reported.served(now);
            }
            gone |= !is_placed;
            let is_over =
                is_placed && self.is_over(begun, begun_ms, gone, &seen, last_state.as_ref());
            over = over.or(Some(now)).filter(|_| is_over);
            if over.is_some_and(|over| client.is_none_or(|client| client.gaps().last >= over)) {
                break true;
            }
            if begun.elapsed() > BEGIN_MAX + self.timeouts + PATIENCE {
                break false;
            }
            std::thread::sleep(PERIOD);
        };
        // Its clients decide whether the service is there. The cluster's report counts where no probe can tell.
        let can_tell =
            self.drill != Drill::FrozenHost || self.probe.is_some_and(Probe::reaches_process);
        let client = client.filter(|_| can_tell);
        let mut gaps = client.map_or(reported, Client::gaps);
        if !has_ended {
            seen.problems.push(match gaps.last.elapsed() < GAP_MAX {
                true => Problem::NoEffect,
                false => Problem::ServiceDown,
            });
            gaps.served(Instant::now());
        }
        (seen.outage, seen.failover) = (gaps.longest, gaps.longest);
        if let Some(state) = &last_state {
            if let Some(over) = over.filter(|_| self.is_restarted(state, &seen)) {
                let mut from = gaps.longest_from;
                if client.is_none() {
                    // The cluster reports a fault only once it has detected it. Clients lose the service when it happens.
                    let happened = fault_after(state, &self.from.node, begun_ms);
                    from = happened.map_or(from, |after| from.min(begun + after));
                    seen.outage = seen.outage.max(over.saturating_duration_since(from));
                }
                seen.failover = seen.outage.max(over.saturating_duration_since(from));
            }
            seen.fenced = fenced(state, begun_ms);
            seen.phases = phases(state, begun_ms);
            self.judge(state, &mut seen);
        }
        seen.state = last_state;
        seen
    }

    fn is_restarted(&self, state: &ClusterState, seen: &Seen) -> bool {
        seen.to != self.from.node
            || resource::started_ms(state, self.resource, &seen.to) != self.started_ms
    }

    fn is_over(
        &self,
        begun: Instant,
        begun_ms: i64,
        gone: bool,
        seen: &Seen,
        state: Option<&ClusterState>,
    ) -> bool {
        let has_moved = seen.to != self.from.node;
        let is_fenced = || state.is_some_and(|state| !fenced(state, begun_ms).is_empty());
        let is_restarted = || {
            state.is_some_and(|state| {
                resource::started_ms(state, self.resource, &seen.to) > begun_ms
            })
        };
        match (fault::expectation(self.drill), self.drill) {
            (Expectation::Moves, _) => has_moved,
            // Of a pair the one without the service may be the one that is fenced.
            (_, Drill::AllLinksLost) => is_fenced(),
            (_, Drill::StandbyLoss) => is_fenced() && begun.elapsed() > QUIET,
            (Expectation::Stays, _) => begun.elapsed() > QUIET,
            (Expectation::Returns, Drill::ProcessDeath) => {
                is_restarted() || begun.elapsed() > BEGIN_MAX
            }
            (Expectation::Returns, _) => (has_moved || gone) && is_restarted(),
        }
    }

    fn judge(&self, state: &ClusterState, seen: &mut Seen) {
        let has_moved = seen.to != self.from.node;
        let is_restarted = self.is_restarted(state, seen);
        seen.problems.extend(match fault::expectation(self.drill) {
            Expectation::Stays if has_moved => Some(Problem::UnexpectedMove {
                to: seen.to.clone(),
            }),
            Expectation::Stays if is_restarted => Some(Problem::UnexpectedRestart),
            Expectation::Moves if !has_moved => Some(Problem::NotMoved),
            _ if self.drill == Drill::ProcessDeath && !is_restarted => {
                Some(Problem::FailureNotDetected)
            }
            _ => None,
        });
        let fenced = seen.fenced.clone();
        let problem = match (fault::fences(self.drill), self.victim) {
            (Some(false), _) if !fenced.is_empty() => Some(Problem::UnexpectedFencing { fenced }),
            (Some(true), _) if fenced.len() != 1 => Some(Problem::WrongFencingCount { fenced }),
            (Some(true), Some(victim)) if fenced != [victim] => Some(Problem::WrongNodeFenced {
                fenced,
                expected: victim.to_owned(),
            }),
            _ => None,
        };
        seen.problems.extend(problem);
    }
}

/// How long after `since_ms` the node's first incident began. That of a lost node begins with its last sign of life.
fn fault_after(state: &ClusterState, node: &str, since_ms: i64) -> Option<Duration> {
    let incident = state.incidents.iter().find(|incident| {
        let last_ms = incident.milestones.last().map_or(0, |(_, ms)| *ms);
        incident.node.0 == node
            && incident.began_wall_ms.saturating_add_unsigned(last_ms) >= since_ms
    })?;
    let after_ms = u64::try_from(incident.began_wall_ms - since_ms).unwrap_or(0);
    Some(Duration::from_millis(after_ms))
}

/// Hosts that were confirmed off since then.
fn fenced(state: &ClusterState, since_ms: i64) -> Vec<String> {
    let mut names: Vec<String> = Vec::new();
    for record in &state.fencing {
        let is_confirmed = matches!(record.outcome, FenceOutcome::Confirmed(_));
        let is_off = !record.action.eq_ignore_ascii_case("on");
        if record.wall_ms >= since_ms && is_confirmed && is_off && !names.contains(&record.target.0)
        {
            names.push(record.target.0.clone());
        }
    }
    names
}

/// The first incident's milestones, as seconds after the fault.
fn phases(state: &ClusterState, since_ms: i64) -> Vec<(String, f64)> {
    let mut phases: Vec<(String, f64)> = Vec::new();
    for incident in state
        .incidents
        .iter()
        .filter(|incident| incident.began_wall_ms >= since_ms - 2_000)
    {
        for (name, after_ms) in &incident.milestones {
            let at_ms = incident.began_wall_ms.saturating_add_unsigned(*after_ms);
            if at_ms >= since_ms && !phases.iter().any(|(known, _)| known == name) {
                #[allow(clippy::cast_precision_loss, reason = "milliseconds of a drill")]
                phases.push((name.clone(), (at_ms - since_ms) as f64 / 1_000.0));
            }
        }
    }
    phases
}

/// Something is being started, stopped or looked at. Only the leader knows of running actions; what is pending shows
/// everywhere.
fn is_busy(picture: &Picture) -> bool {
    let active = || picture.resources.iter().flat_map(|line| &line.active);
    !picture.running.is_empty() || active().any(|active| active.pending.is_some())
}

/// Waits until every node is back and nothing needs attention; what is missing where it takes too long. `is_after_fault` rejects
/// a state from before the fault, which this node may still have.
pub(crate) fn wait_until_recovered(
    context: &Context,
    patience: Duration,
    is_after_fault: impl Fn(&ClusterState) -> bool,
) -> Result<Duration, String> {
    let begun = Instant::now();
    loop {
        let problem = match connection::fetch(context) {
            Ok((state, local)) => {
                let picture = Picture::new(&state, &local);
                let absent = picture
                    .nodes
                    .iter()
                    .find(|node| !node.is_online || node.is_learner);
                match absent {
                    Some(node) => Some(format!("{} is {}", node.name, node.state)),
                    None if picture.needs_attention() => {
                        Some("`quorate status` reports a problem".to_owned())
                    }
                    None if is_busy(&picture) => Some("actions are still running".to_owned()),
                    None if !is_after_fault(&state) => Some("the node has not rebooted".to_owned()),
                    None => None,
                }
            }
            Err(error) => Some(error.to_string()),
        };
        match problem {
            None => return Ok(begun.elapsed()),
            Some(problem) if begun.elapsed() > patience => return Err(problem),
            Some(_) => std::thread::sleep(Duration::from_millis(250)),
        }
    }
}
