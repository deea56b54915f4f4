//! `quorate show`: the configuration, as it was written.

use quorate_client::configure::Current;
use quorate_client::configure::show::shown;
use quorate_client::context::Context;
use quorate_client::error::{Exit, Result};
use quorate_model::crm;
use serde_json::json;

/// Arguments.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// Show only the objects with these IDs.
    ids: Vec<String>,
    /// Print CIB XML.
    #[arg(long)]
    xml: bool,
    /// Show passwords and cookies. Without this they are masked; masked output can still be applied
    /// as it is.
    #[arg(long)]
    secrets: bool,
}

/// Shows it.
pub fn run(args: Args, context: &Context) -> Result {
    let current = Current::fetch(context)?;
    let text = shown(&current.document(), &args.ids, args.xml)?;
    let text = if args.secrets { text } else { crm::mask(&text) };
    if context.json {
        let document = &current.state.document;
        println!(
            "{}",
            json!({"text": text, "revision": document.revision, "who": document.who, "changed_ms": document.wall_ms})
        );
    } else {
        print!("{text}");
    }
    Ok(Exit::Done)
}
