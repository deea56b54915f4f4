//! `quorate explain RESOURCE`: why here, why not there, why restarted, why stopped, and what if.

use std::path::PathBuf;

use quorate_client::context::Context;
use quorate_client::error::{Exit, Result};
use quorate_client::explain::{self, Question};
use quorate_client::{clock, inputs};
use quorate_scheduler::event::FORMS;

use quorate_operations::ticker::Ticker;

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
        Some(path) => inputs::file(path)?,
        None => inputs::live(context)?,
    };
    let question = Question {
        resource: args.resource,
        events: args.events,
        quick: args.quick,
    };
    let report = explain::report(&question, &inputs, &|stage| ticker.stage(stage))?;
    drop(ticker);
    if context.json {
        println!("{}", report.json());
    } else {
        inputs.notes.iter().for_each(|note| println!("{note}"));
        print!("{}", report.text(&clock::zone()));
    }
    Ok(if report.is_blocked() {
        Exit::Attention
    } else {
        Exit::Done
    })
}
