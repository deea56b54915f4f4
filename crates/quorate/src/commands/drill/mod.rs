//! `quorate drill NAME`: break something on purpose, watch, and judge the failover against its budget.

mod armed;
mod budget;
mod deed;
mod fault;
mod outlets;
mod probe;
mod problem;
mod resource;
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
use self::deed::{Deed, Facts};
pub(super) use self::deed::{Step, Via};
use self::fault::Drill;
use self::probe::Probe;
use self::problem::Problem;
pub(super) use self::watch::wait_whole;
use self::watch::{Seen, Watch};
use super::ready;

/// A drill gives up after a day, whatever the timeouts allow.
const WATCH_MAX: Duration = Duration::from_secs(24 * 60 * 60);

/// Arguments.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// The fault to inject.
    #[arg(value_parser = fault::parser())]
    name: Drill,
    /// The resource to observe; of a group, its last member [default: the first group, or else the
    /// first primitive].
    #[arg(long, short)]
    resource: Option<String>,
    /// Connect to this address continuously to measure the outage [default: the virtual IP address
    /// of the resource's group and the standard port of its agent, if both are known].
    #[arg(long, value_name = "ADDRESS:PORT")]
    probe: Option<SocketAddr>,
    /// Command prefix for running commands on another host; `{node}` is replaced with its name
    /// [default: ssh -o BatchMode=yes {node}].
    #[arg(long, value_name = "COMMAND")]
    via: Option<String>,
    /// Maximum failover time that passes [default: the sum of this fault's phases as last measured,
    /// plus 50%].
    #[arg(long, value_name = "SECONDS", value_parser = parse_seconds)]
    budget: Option<Duration>,
    /// Print the steps without running them.
    #[arg(long)]
    show: bool,
    /// Do not wait for all nodes to return afterwards.
    #[arg(long)]
    no_wait: bool,
    /// Seconds to wait for all nodes to return.
    #[arg(long, default_value_t = 600, value_name = "SECONDS")]
    back_within: u64,
}

fn parse_seconds(text: &str) -> std::result::Result<Duration, &'static str> {
    let seconds = text
        .parse()
        .ok()
        .and_then(|it| Duration::try_from_secs_f64(it).ok());
    seconds.ok_or("expected a number of seconds, such as 10 or 2.5")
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

/// Runs one.
pub fn run(args: Args, context: &Context) -> Result {
    let (state, local) = connection::fetch(context)?;
    let picture = Picture::new(&state, &local);
    ready::must_be_well(&state, &local, &picture)?;
    let resource = match &args.resource {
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
    let timeouts = timeouts(args.name, &state, &resource)?;
    let forecast = fault::budgeted(args.name)
        .filter(|_| args.name != Drill::BothReset)
        .and_then(|fault| Forecast::new(&state, local.wall_ms, fault, &resource, &place.node));
    let limit = |seen: &Seen| match (args.budget, &forecast) {
        (Some(given), _) => Limit::Given(given),
        (None, Some(forecast)) => {
            Limit::Phases(forecast.budget(seen.state.as_ref().unwrap_or(&state), seen.fencing_ms()))
        }
        (None, None) if fault::budgeted(args.name).is_some() => Limit::Timeouts(timeouts),
        (None, None) => Limit::NoOutage,
    };
    let facts = Facts {
        context,
        state: &state,
        picture: &picture,
        own: &local.name,
        resource: &resource,
        place: &place,
    };
    let deed = deed::plan(args.name, &facts)?;
    // Of two that lose each other one is fenced.
    let cut_off = (args.name == Drill::AllLinksLost).then_some(place.node.as_str());
    if let Some(victim) = deed.victim.as_deref().or(cut_off) {
        ready::must_be_spared(&state, &picture, victim)?;
    }
    let via = Via {
        template: args.via.as_deref(),
        own: &local.name,
    };
    let probe = args
        .probe
        .or_else(|| resource::endpoint(&state.configuration, &resource));
    let text = announcement(&deed, &via, &limit(&Seen::default()), probe);
    if args.show {
        context.say(&text);
        return Ok(Exit::Done);
    }
    for step in &deed.steps {
        via.try_out(&step.node)?;
    }
    if context.yes && !context.json {
        println!("{text}");
    }
    match deed.victim.as_deref() {
        Some(victim) => quorate_client::configure::confirm_effect(context, &text, |now| {
            Ok(quorate_client::configure::Impact::of_fencing(now, &victim.into()).text())
        })?,
        None => context.confirm(&text)?,
    }
    let watch = Watch {
        context,
        drill: args.name,
        resource: &resource,
        from: &place,
        started_ms: resource::started_ms(&state, &resource, &place.node),
        probe: probe.map(|address| learn(address, context)).transpose()?,
        victim: deed.victim.as_deref(),
        timeouts: timeouts.max(args.budget.unwrap_or_default()).min(WATCH_MAX),
    };
    let seen = carry_out(&deed, &via, &watch)?;
    let whole = match args.no_wait {
        true => None,
        false => Some(wait_whole(
            context,
            Duration::from_secs(args.back_within),
            |_| true,
        )),
    };
    Ok(report(
        context,
        args.name,
        &watch,
        &limit(&seen),
        seen,
        whole,
    ))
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

fn announcement(deed: &Deed, via: &Via<'_>, limit: &Limit, probe: Option<SocketAddr>) -> String {
    let mut text = deed.announcement.clone();
    for step in &deed.steps {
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
fn carry_out(deed: &Deed, via: &Via<'_>, watch: &Watch<'_>) -> Result<Seen> {
    // The way back is armed before the way is closed.
    let arm = |verb: &Vec<String>| Armed::verb(verb, watch.context);
    let undo = deed.undo.as_ref().map(arm).transpose()?;
    let client = watch.probe.map(Probe::start);
    let begun = Instant::now();
    let begun_ms = SystemTime::now()
        .duration_since(UNIX_EPOCH)
        .unwrap_or_default()
        .as_millis();
    let begun_ms = i64::try_from(begun_ms).unwrap_or(i64::MAX);
    if let Some(request) = &deed.request {
        Client::connect(watch.context)?.ask(request)?;
    }
    let mut running = Vec::new();
    for step in &deed.steps {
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
    if let (Some(undo), Some(verb)) = (undo, &deed.undo)
        && let Err(error) = undo.run()
    {
        let command = verb.join(" ");
        seen.problems.push(Problem::UndoFailed { command, error });
    }
    Ok(seen)
}

fn report(
    context: &Context,
    drill: Drill,
    watch: &Watch<'_>,
    limit: &Limit,
    mut seen: Seen,
    whole: Option<std::result::Result<Duration, String>>,
) -> Exit {
    let allowed = limit.allowed();
    let is_in_budget = seen.failover <= allowed;
    if !is_in_budget {
        seen.problems.push(Problem::OverBudget {
            took: seen.failover,
            budget: allowed,
        });
    }
    if let Some(Err(state)) = whole.clone() {
        seen.problems.push(Problem::NotRecovered { state });
    }
    let is_good = seen.problems.is_empty();
    let whole_s = whole
        .and_then(std::result::Result::ok)
        .map(|took| took.as_secs_f64());
    if context.json {
        let phases: serde_json::Map<String, serde_json::Value> = seen
            .phases
            .iter()
            .map(|(name, at)| (format!("{name}_s"), serde_json::json!(at)))
            .collect();
        let budget_phases: Vec<serde_json::Value> = match limit {
            Limit::Phases(budget) => budget.0.iter().map(budget::Phase::json).collect(),
            _ => Vec::new(),
        };
        let problems: Vec<String> = seen.problems.iter().map(Problem::to_string).collect();
        let codes: Vec<&str> = seen.problems.iter().map(Problem::code).collect();
        println!(
            "{}",
            serde_json::json!({
                "failover_s": seen.failover.as_secs_f64(), "budget_phases": budget_phases,
                "drill": drill.name(), "resource": watch.resource, "from": watch.from.node, "to": seen.to,
                "outage_s": seen.outage.as_secs_f64(), "budget_s": allowed.as_secs_f64(), "in_budget": is_in_budget,
                "phases": phases, "fenced": seen.fenced, "whole_after_s": whole_s, "good": is_good,
                "problems": problems, "problem_codes": codes,
            })
        );
    } else {
        println!(
            "{}: {} -> {}, outage {:.2} s.\n  from the beginning of the outage until the agent confirmed the service: {:.2} s\n  budget: {}",
            watch.resource,
            watch.from.node,
            seen.to,
            seen.outage.as_secs_f64(),
            seen.failover.as_secs_f64(),
            limit.describe(),
        );
        for (name, at) in &seen.phases {
            println!("  {name} {at:.2} s after the drill began");
        }
        if !seen.fenced.is_empty() {
            println!("  fenced: {}", seen.fenced.join(", "));
        }
        if let Some(whole_s) = whole_s {
            println!("  all nodes and resources were back {whole_s:.1} s later");
        }
        for problem in &seen.problems {
            println!("PROBLEM: {problem}");
        }
        println!("{}", if is_good { "Passed." } else { "Failed." });
    }
    if is_good { Exit::Done } else { Exit::Attention }
}
