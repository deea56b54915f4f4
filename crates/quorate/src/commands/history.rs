//! `quorate history`: what happened, and why.

use quorate_client::context::Context;
use quorate_client::error::{Exit, Result};
use quorate_client::{clock, connection};
use quorate_core::state::view::leaves;
use quorate_status::{duration, history};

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
    /// Also show the latest run of each agent operation, with its duration.
    #[arg(long)]
    operations: bool,
}

/// Shows it.
pub fn run(args: Args, context: &Context) -> Result {
    let (state, local) = connection::fetch(context)?;
    let from_ms = args.since.map_or(0, |ms| {
        local.wall_ms - i64::try_from(ms).unwrap_or(i64::MAX)
    });
    let mut all = history::all(&state);
    if args.operations {
        all.extend(history::operations(&state));
        all.sort_by_key(|h| h.at_ms);
    }
    if let Some(about) = args.about {
        // A group's history is that of its members.
        let mut names = leaves(&state.configuration, &about);
        names.push(about);
        all = history::about(all, &names);
    }
    let mut list: Vec<_> = all.into_iter().filter(|h| h.at_ms >= from_ms).collect();
    list.drain(..list.len().saturating_sub(args.number));
    if context.json {
        println!("{}", serde_json::json!({ "history": list }));
    } else if list.is_empty() {
        println!("No matching events are recorded.");
    } else {
        print!("{}", history::text(&list, &clock::zone()));
    }
    Ok(Exit::Done)
}
