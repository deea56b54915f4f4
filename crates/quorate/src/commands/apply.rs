//! `quorate apply FILE`.

use std::path::PathBuf;

use quorate_client::configure::{Change, Current, apply, barriers, kept, read_file, unreadable};
use quorate_client::context::Context;
use quorate_client::error::Result;
use quorate_model::crm::OnExisting;

/// Arguments.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// Configuration in crm syntax or CIB XML (`-` for standard input). A file saved by `quorate
    /// edit` is merged with changes made since.
    file: PathBuf,
    /// Keep objects that the file does not mention, like `crm configure load update`.
    #[arg(long)]
    update: bool,
    /// Load the valid parts of a configuration that has errors.
    #[arg(long)]
    force: bool,
    /// Wait until the cluster has settled [default on a terminal].
    #[arg(long)]
    wait: bool,
    /// Do not wait for the cluster to settle.
    #[arg(long, conflicts_with = "wait")]
    no_wait: bool,
    /// Check only the text: do not query agents or inspect this host.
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
    barriers::keep(&current.text, &mut change)?;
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
