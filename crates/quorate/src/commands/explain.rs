//! `quorate explain RESOURCE`: why here, why not there, why restarted, why stopped, and what if.

use std::path::PathBuf;

use quorate_core::state::view::{leaves, resource_ids};
use quorate_scheduler::event::{self, Event, FORMS, judge_quorum};
use quorate_scheduler::explain::{Explanation, explain_only, without_each};

use crate::cli::context::Context;
use crate::cli::error::{Error, ErrorCode, Exit, Result};
use crate::cli::ticker::Ticker;
use crate::inputs::Inputs;
use crate::view::explanation::{Report, Scene};
use crate::view::history;
use crate::view::lines::Lines;
use crate::view::picture::Picture;

/// Arguments.
#[derive(Debug, clap::Args)]
#[command(after_help = format!("Events: {FORMS}."))]
pub struct Args {
    /// The resource: a primitive, group or clone.
    resource: String,
    /// Use this CIB or configuration file instead of the running cluster.
    #[arg(long, value_name = "FILE")]
    cib: Option<PathBuf>,
    /// Show what would happen after this event (`node b down`, `monitor of db fails`); may be
    /// repeated.
    #[arg(long = "if", value_name = "EVENT")]
    events: Vec<String>,
    /// Skip the analysis of which configuration lines decide the placement (faster for large
    /// configurations).
    #[arg(long)]
    quick: bool,
}

/// Explains it.
pub fn run(args: Args, context: &Context) -> Result {
    let ticker = Ticker::start("reading the configuration and placing its resources");
    let inputs = match &args.cib {
        Some(path) => Inputs::file(path)?,
        None => Inputs::live(context)?,
    };
    let parts = known(&inputs, &args.resource)?;
    let report = report(&args, &inputs, &parts, &ticker)?;
    drop(ticker);
    if context.json {
        println!("{}", report.json());
    } else {
        inputs.notes.iter().for_each(|note| println!("{note}"));
        print!("{}", report.text());
    }
    Ok(if report.is_blocked() {
        Exit::Attention
    } else {
        Exit::Done
    })
}

/// The explanation for a resource of the running cluster, without the slow analysis of configuration lines.
pub fn live_text(context: &Context, resource: &str) -> Result<String> {
    let args = Args {
        resource: resource.to_owned(),
        cib: None,
        events: Vec::new(),
        quick: true,
    };
    let inputs = Inputs::live(context)?;
    let parts = known(&inputs, resource)?;
    Ok(report(&args, &inputs, &parts, &Ticker::silent())?.text())
}

/// The primitives of a resource.
fn known(inputs: &Inputs, resource: &str) -> Result<Vec<String>> {
    let configuration = &inputs.cib.configuration;
    let parts = leaves(configuration, resource);
    if !parts.is_empty() {
        return Ok(parts);
    }
    let known = resource_ids(configuration);
    let near = quorate_model::diag::nearest(resource, known.iter().map(String::as_str));
    let help = match near {
        Some(near) => format!(
            "did you mean `{near}`? The resources are: {}",
            known.join(", ")
        ),
        None => format!("the resources are: {}", known.join(", ")),
    };
    Err(Error::new(
        ErrorCode::UnknownResource,
        format!("unknown resource `{resource}`"),
        help,
    ))
}

fn report(args: &Args, inputs: &Inputs, parts: &[String], ticker: &Ticker) -> Result<Report> {
    ticker.stage("collecting the reasons for each placement");
    let lines = Lines::new(&inputs.name, &inputs.text, &inputs.cib);
    let explained = explain_only(&inputs.cib, &inputs.options, parts);
    let scene = Scene {
        resource: &args.resource,
        parts,
        cib: &inputs.cib,
        options: &inputs.options,
        lines: &lines,
    };
    if !args.events.is_empty() {
        let (changed, events) = happened(args, inputs)?;
        let then = explain_only(&changed, &inputs.options, parts);
        let scene = Scene {
            cib: &changed,
            ..scene
        };
        let mut report = Report::new(&scene, &then);
        report.decisive(
            &lines,
            &decisive(args, &changed, inputs, parts, &then, ticker),
        );
        ticker.stage("simulating the events");
        report.what_if(&scene, &explained, &then, events);
        return Ok(report);
    }
    let mut report = Report::new(&scene, &explained);
    report.decisive(
        &lines,
        &decisive(args, &inputs.cib, inputs, parts, &explained, ticker),
    );
    if let Some((state, local)) = &inputs.live {
        report.live(
            &Picture::new(state, local),
            history::all(state),
            parts,
            &args.resource,
        );
    }
    Ok(report)
}

fn decisive(
    args: &Args,
    cib: &quorate_model::cib::Cib,
    inputs: &Inputs,
    parts: &[String],
    explained: &Explanation,
    ticker: &Ticker,
) -> Vec<quorate_scheduler::explain::WithoutLine> {
    if args.quick {
        return Vec::new();
    }
    let lines = explained.lines(parts);
    if lines.is_empty() {
        return Vec::new();
    }
    ticker.stage("testing which configuration lines decide the placement (--quick skips this)");
    without_each(cib, &inputs.options, parts, &lines)
}

/// The inputs with the events applied.
fn happened(args: &Args, inputs: &Inputs) -> Result<(quorate_model::cib::Cib, Vec<String>)> {
    let told =
        |e: event::EventError| Error::new(ErrorCode::Usage, e.what, e.help).exit(Exit::Usage);
    let mut cib = inputs.cib.clone();
    let mut judged = false;
    for text in &args.events {
        let event = Event::parse(text).map_err(told)?;
        event::apply(&mut cib, &event, inputs.options.now).map_err(told)?;
        judged |= matches!(event, Event::Quorum(_));
        if matches!(event, Event::Node(..)) && !judged {
            let witnesses = inputs.surroundings.witnesses.len();
            judge_quorum(&mut cib, inputs.options.now, witnesses, witnesses);
        }
    }
    Ok((cib, args.events.clone()))
}
