//! `quorate apply FILE`.

use std::path::PathBuf;

use quorate_model::crm::OnExisting;

use crate::configure::{Change, Current, apply, kept, read_file, unreadable};
use crate::context::Context;
use crate::error::Result;

/// Arguments.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// Configuration in crm syntax or as CIB XML (`-`: standard input). A text that `quorate edit` kept is brought
    /// together with what others changed since.
    file: PathBuf,
    /// Keep what the file does not name (`crm configure load update`).
    #[arg(long)]
    update: bool,
    /// Load what can be loaded in spite of errors.
    #[arg(long)]
    force: bool,
    /// Watch until the cluster has settled [default at a terminal].
    #[arg(long)]
    wait: bool,
    /// Do not watch.
    #[arg(long, conflicts_with = "wait")]
    no_wait: bool,
    /// Judge the text alone: ask neither agents nor this host.
    #[arg(long)]
    no_host: bool,
}

/// Applies it.
pub fn run(args: Args, context: &Context) -> Result {
    let current = Current::fetch(context)?;
    let text = read_file(&args.file, &current.text, args.force)?;
    let name = args.file.display().to_string();
    let mut change = if args.update {
        update(&current, &text, &name, context)?
    } else {
        let merged = kept::on_top(&args.file, text, &current)?;
        if merged.conflicts > 0 {
            return Err(kept::conflict(&args.file, &merged, &current, true));
        }
        Change::new(merged.text, &name)
    };
    change.force = args.force;
    change.no_host = args.no_host;
    change.wait = args.wait || (change.wait && !args.no_wait);
    let exit = apply(context, &current, &change)?;
    kept::remove(&args.file);
    Ok(exit)
}

/// The present text with a file's statements in it.
pub fn update(current: &Current, text: &str, name: &str, context: &Context) -> Result<Change> {
    let document = current.document();
    if document.statements().is_empty() {
        return Ok(Change::new(text.to_owned(), name));
    }
    match document.define(text, OnExisting::Replace) {
        Ok(edited) => Ok(Change {
            notes: edited.notes,
            part: Some(text.to_owned()),
            ..Change::new(edited.text, name)
        }),
        Err(why) => Err(unreadable(name, text, &why, context)),
    }
}
