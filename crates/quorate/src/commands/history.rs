//! `quorate history`: what happened, and why.

use quorate_client::context::Context;
use quorate_client::error::{Exit, Result};
use quorate_client::{clock, connection};
use quorate_core::state::view::leaves;
use quorate_status::{duration, history, incidents};

/// Arguments.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// Show only events for this node or resource.
    about: Option<String>,
    /// Show only events within this period (`1h`, `2d`).
    #[arg(long, value_name = "TIME", value_parser = duration::parse)]
    since: Option<u64>,
    /// Show at most this many of the newest events.
    #[arg(long, short = 'n', default_value_t = 20)]
    number: usize,
    /// Show the single records in place of incidents: every transition, and the latest run of each agent operation.
    #[arg(long)]
    operations: bool,
}

/// Shows it.
pub fn run(args: Args, context: &Context) -> Result {
    let (state, local) = connection::fetch(context)?;
    let from_ms = args.since.map_or(0, |ms| {
        local.wall_ms - i64::try_from(ms).unwrap_or(i64::MAX)
    });
    // A group's history is that of its members.
    let names = args
        .about
        .map(|about| [leaves(&state.configuration, &about), vec![about]].concat());
    let mut incidents = incidents::all(&state);
    let mut records = history::all(&state);
    if args.operations {
        records.extend(history::operations(&state));
        records.sort_by_key(|record| record.at_ms);
    }
    if let Some(names) = &names {
        incidents = incidents::about(incidents, names);
        records = history::about(records, names);
    }
    incidents.retain(|incident| incident.at_ms >= from_ms);
    incidents.drain(..incidents.len().saturating_sub(args.number));
    records.retain(|record| record.at_ms >= from_ms);
    records.drain(..records.len().saturating_sub(args.number));
    let text = match args.operations {
        true => history::text(&records, &clock::zone()),
        false => incidents::text(&incidents, &clock::zone()),
    };
    if context.json {
        println!(
            "{}",
            serde_json::json!({ "history": records, "incidents": incidents })
        );
    } else if text.is_empty() {
        println!("No matching events are recorded.");
    } else {
        print!("{text}");
    }
    Ok(Exit::Done)
}
