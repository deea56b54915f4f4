//! `quorate drill NAME`: break something on purpose, watch, and judge the failover against its budget.

mod armed;
mod budget;
mod fault;
mod injection;
mod outlets;
mod probe;
mod problem;
mod report;
mod resource;
pub mod site;
mod watch;

use std::net::SocketAddr;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use quorate_client::connection::{self, Client};
use quorate_client::context::Context;
use quorate_client::error::{Error, ErrorCode, Exit, Result};
use quorate_core::state::ClusterState;
use quorate_status::picture::Picture;

use self::armed::Armed;
use self::budget::{Budget, Forecast};
pub use self::fault::Drill;
use self::injection::{Facts, Injection};
use self::probe::Probe;
use self::problem::Problem;
pub use self::report::Report;
pub(crate) use self::watch::wait_until_recovered;
use self::watch::{Seen, Watch};
use crate::readiness::{self, Obstacle};
use crate::remote::Via;

/// A drill gives up after a day, whatever the timeouts allow.
const WATCH_MAX: Duration = Duration::from_secs(24 * 60 * 60);

/// The options of `quorate drill`.
#[derive(Debug)]
#[allow(missing_docs)]
pub struct Options {
    pub drill: Drill,
    pub resource: Option<String>,
    pub probe: Option<SocketAddr>,
    pub via: Option<String>,
    pub budget: Option<Duration>,
    pub only_shows: bool,
    /// How long to wait for all nodes afterwards, if at all.
    pub back_within: Option<Duration>,
}

/// What a failover is judged against.
enum Limit {
    /// The service must not be interrupted.
    NoOutage,
    /// The operator's `--budget`.
    Given(Duration),
    Phases(Budget),
    /// The configured timeouts, where a phase is not the cluster's to measure: a host's boot.
    Timeouts(Duration),
}

impl Limit {
    fn allowed(&self) -> Duration {
        match self {
            Self::NoOutage => watch::GAP_MAX,
            Self::Given(allowed) | Self::Timeouts(allowed) => *allowed,
            Self::Phases(budget) => budget.total(),
        }
    }

    fn describe(&self) -> String {
        let source = match self {
            Self::NoOutage => "the service must not be interrupted".to_owned(),
            Self::Given(_) => "--budget".to_owned(),
            Self::Phases(budget) => budget.sum(),
            Self::Timeouts(_) => "the configured timeouts".to_owned(),
        };
        format!("{:.2} s ({source})", self.allowed().as_secs_f64())
    }
}

/// Runs a drill. There is no report if it is only shown.
pub fn run(options: &Options, context: &Context) -> Result<Option<Report>> {
    let (state, local) = connection::fetch(context)?;
    let picture = Picture::new(&state, &local);
    readiness::is_healthy(&state, &local, &picture).map_err(Obstacle::against_fault)?;
    let resource = match &options.resource {
        Some(name) => resource::named(&state.configuration, name)?,
        None => resource::default(&state).ok_or_else(|| {
            Error::new(
                ErrorCode::Usage,
                "no resource to observe",
                "choose one with --resource",
            )
        })?,
    };
    let place = resource::place(&picture, &resource).ok_or_else(|| {
        Error::new(
            ErrorCode::DrillImpossible,
            format!("cannot run a drill on {resource}: it is not running"),
            format!("`quorate explain {resource}` shows the reason"),
        )
    })?;
    let timeouts = timeouts(options.drill, &state, &resource)?;
    let forecast = fault::budgeted(options.drill)
        .filter(|_| options.drill != Drill::BothReset)
        .and_then(|fault| Forecast::new(&state, local.wall_ms, fault, &resource, &place.node));
    let limit = |seen: &Seen| match (options.budget, &forecast) {
        (Some(given), _) => Limit::Given(given),
        (None, Some(forecast)) => {
            Limit::Phases(forecast.budget(seen.state.as_ref().unwrap_or(&state), seen.fencing_ms()))
        }
        (None, None) if fault::budgeted(options.drill).is_some() => Limit::Timeouts(timeouts),
        (None, None) => Limit::NoOutage,
    };
    let via = Via::new(options.via.as_deref(), context, &local.name);
    let facts = Facts {
        context,
        state: &state,
        picture: &picture,
        own: via.own,
        resource: &resource,
        place: &place,
    };
    let injection = injection::plan(options.drill, &facts)?;
    // Of two that lose each other one is fenced.
    let cut_off = (options.drill == Drill::AllLinksLost).then_some(place.node.as_str());
    if let Some(victim) = injection.victim.as_deref().or(cut_off) {
        readiness::keeps_quorum(&state, &picture, victim).map_err(Obstacle::against_fault)?;
    }
    let probe = options
        .probe
        .or_else(|| resource::endpoint(&state.configuration, &resource));
    let text = announcement(&injection, &via, &limit(&Seen::default()), probe);
    if options.only_shows {
        context.say(&text);
        return Ok(None);
    }
    for step in &injection.steps {
        via.try_out(&step.node)?;
    }
    if context.yes {
        context.note(&text);
    }
    match injection.victim.as_deref() {
        Some(victim) => quorate_client::configure::confirm_effect(context, &text, |now| {
            Ok(quorate_client::configure::Impact::of_fencing(now, &victim.into()).text())
        })?,
        None => context.confirm(&text)?,
    }
    let watch = Watch {
        context,
        drill: options.drill,
        resource: &resource,
        from: &place,
        started_ms: resource::started_ms(&state, &resource, &place.node),
        probe: probe.map(|address| learn(address, context)).transpose()?,
        victim: injection.victim.as_deref(),
        timeouts: timeouts
            .max(options.budget.unwrap_or_default())
            .min(WATCH_MAX),
    };
    let seen = carry_out(&injection, &via, &watch)?;
    let recovered = options
        .back_within
        .map(|patience| wait_until_recovered(context, patience, |_| true));
    Ok(Some(judge(&watch, limit(&seen), seen, recovered)))
}

/// The longest outage that the configured timeouts allow.
fn timeouts(drill: Drill, state: &ClusterState, resource: &str) -> Result<Duration> {
    let Some(fault) = fault::budgeted(drill) else {
        return Ok(Duration::ZERO);
    };
    let longest = quorate_scheduler::budget::budget(&state.configuration, resource, &fault)
        .ok_or_else(|| {
            Error::new(
                ErrorCode::WrongResourceKind,
                format!("`{resource}` is not a primitive"),
                "`quorate show` lists the resources",
            )
        })?;
    Ok(Duration::from_millis(longest.total_ms()))
}

fn learn(address: SocketAddr, context: &Context) -> Result<Probe> {
    let probe = Probe::learn(address).map_err(|error| {
        Error::new(ErrorCode::DrillImpossible,
            format!("the service does not respond at {address}: {error}"),
            "nothing was done; give an address that this host can reach with `--probe ADDRESS:PORT`",
        )
        .exit(Exit::Attention)
    })?;
    if !probe.reaches_process() {
        context.note(&format!("{address} accepts connections but sends no response, so the probe cannot detect a hung process."));
    }
    Ok(probe)
}

fn announcement(
    injection: &Injection,
    via: &Via<'_>,
    limit: &Limit,
    probe: Option<SocketAddr>,
) -> String {
    let mut text = injection.announcement.clone();
    for step in &injection.steps {
        text += &format!("\n  on {}: {}", step.node, via.show(step));
    }
    text += &format!("\nBudget: {}.", limit.describe());
    if matches!(limit, Limit::Phases(_)) {
        text += " A phase that has not been measured yet is added as it is measured in this drill.";
    }
    text += &match probe {
        Some(probe) => format!("\nThe drill connects to {probe} continuously, and sends a short request if the service sends no greeting."),
        None => "\nThe drill relies on the cluster's status only. Use `--probe ADDRESS:PORT` to test the service itself.".to_owned(),
    };
    text
}

/// Breaks it and watches. The steps run beside the watch: some never come back.
fn carry_out(injection: &Injection, via: &Via<'_>, watch: &Watch<'_>) -> Result<Seen> {
    // The way back is armed before the way is closed.
    let arm = |verb: &Vec<String>| Armed::verb(verb, watch.context);
    let undo = injection.undo.as_ref().map(arm).transpose()?;
    let client = watch.probe.map(Probe::start);
    let begun = Instant::now();
    let begun_ms = SystemTime::now()
        .duration_since(UNIX_EPOCH)
        .unwrap_or_default()
        .as_millis();
    let begun_ms = i64::try_from(begun_ms).unwrap_or(i64::MAX);
    if let Some(request) = &injection.request {
        Client::connect(watch.context)?.ask(request)?;
    }
    let mut running = Vec::new();
    for step in &injection.steps {
        running.push(via.begin(step).map_err(|problem| {
            Error::new(ErrorCode::DrillFailed, problem, "no further steps were run")
        })?);
    }
    let mut seen = watch.run(client.as_ref(), begun, begun_ms);
    for step in running {
        // Of a host that was fenced nobody expects an answer.
        if let Err(error) = step.end()
            && seen.fenced.is_empty()
        {
            seen.problems.push(Problem::StepFailed { error });
        }
    }
    if let (Some(undo), Some(verb)) = (undo, &injection.undo)
        && let Err(error) = undo.run()
    {
        let command = verb.join(" ");
        seen.problems.push(Problem::UndoFailed { command, error });
    }
    Ok(seen)
}

fn judge(
    watch: &Watch<'_>,
    limit: Limit,
    mut seen: Seen,
    recovered: Option<std::result::Result<Duration, String>>,
) -> Report {
    let allowed = limit.allowed();
    if seen.failover > allowed {
        seen.problems.push(Problem::OverBudget {
            took: seen.failover,
            budget: allowed,
        });
    }
    if let Some(Err(state)) = recovered.clone() {
        seen.problems.push(Problem::NotRecovered { state });
    }

    let recovered_s = recovered
        .and_then(std::result::Result::ok)
        .map(|took| took.as_secs_f64());
    Report {
        from: watch.from.node.clone(),
        resource: watch.resource.to_owned(),
        drill: watch.drill,
        recovered_s,
        limit,
        seen,
    }
}
