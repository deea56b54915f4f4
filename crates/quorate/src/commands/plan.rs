//! `quorate plan [FILE]`: what a configuration, or an upgrade to this program, would change.

mod pending;

use std::path::PathBuf;

use quorate_client::configure::{
    Change, Current, Impact, barriers, kept, masked_diff, new_findings, read_file, unmasked,
};
use quorate_client::context::Context;
use quorate_client::error::{Exit, Result};
use quorate_model::diag::{Severity, without_repeats};
use serde_json::json;

use super::apply::update;
use super::check::diagnostic_json;

/// Arguments.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// Configuration in crm syntax or CIB XML (`-` for standard input). Without it, show what this
    /// version would do in the cluster as it is. Run that with the new program before an upgrade.
    file: Option<PathBuf>,
    /// Keep objects that the file does not mention.
    #[arg(long, requires = "file")]
    update: bool,
    /// Check only the text: do not query agents or inspect this host.
    #[arg(long)]
    no_host: bool,
}

/// Shows it.
pub fn run(args: Args, context: &Context) -> Result {
    let current = Current::fetch(context)?;
    let Some(file) = args.file else {
        pending::show(&current, context);
        return Ok(Exit::Done);
    };
    let text = read_file(&file, &current.text, false)?;
    let name = file.display().to_string();
    let mut change = if args.update {
        update(&current, &unmasked(&text, &current)?, &name, context)?
    } else {
        let merged = kept::on_top(&file, text, &current)?;
        if merged.conflicts > 0 {
            return Err(kept::conflict(&file, &merged, &current, false));
        }
        Change::new(unmasked(&merged.text, &current)?, &name)
    };
    barriers::keep(&current.text, &mut change)?;
    change.no_host = args.no_host;
    let found = new_findings(&current, &change);
    let impact = Impact::of(&current, &change.text);
    let diff = masked_diff(&current.text, &change.text);
    let pending = pending::find(&current);
    let errors = found
        .iter()
        .filter(|d| d.severity == Severity::Error)
        .count();
    if context.json {
        let diagnostics: Vec<_> = found
            .iter()
            .map(|d| diagnostic_json(d, &change.text))
            .collect();
        println!(
            "{:#}",
            json!({"diff": diff, "impact": impact.json(), "diagnostics": diagnostics, "notes": change.notes, "pending": pending})
        );
    } else {
        print!("{diff}");
        change.notes.iter().for_each(|note| println!("{note}"));
        print!("{}", impact.text());
        print!("{}", pending::text("Even without this change", &pending));
        for finding in without_repeats(&found) {
            println!("{}: {}", finding.severity.as_str(), finding.message);
        }
    }
    Ok(if errors > 0 {
        Exit::Configuration
    } else {
        Exit::Done
    })
}
