//! `quorate restore`: a former configuration again.

use std::path::PathBuf;

use quorate_core::admin::Switch;
use quorate_core::document;
use quorate_core::facts::is_in_maintenance;
use quorate_core::running::in_maintenance;

use crate::configure::{Change, Current, apply, backups, read_backup, read_file};
use crate::context::Context;
use crate::error::{Error, Result};

/// Arguments.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// A backup's file, or the number of a revision [default: the newest backup that differs from the present text].
    backup: Option<String>,
    /// Load what can be loaded in spite of errors.
    #[arg(long)]
    force: bool,
}

/// Restores it.
pub fn run(args: Args, context: &Context) -> Result {
    let current = Current::fetch(context)?;
    let (path, text) = chosen(args.backup.as_deref(), &current)?;
    context.note(&format!("From {}:", path.display()));
    let text = with_present_maintenance(text, &current, context)?;
    // What ran before may run again, whatever this host thinks of it today.
    let change = Change {
        force: args.force,
        no_host: true,
        ..Change::new(text, &path.display().to_string())
    };
    apply(context, &current, &change)
}

/// Whether the cluster is left alone is a matter of the moment: a former configuration neither begins nor ends that.
///
/// # Errors
/// The text says in several places whether there is one, or cannot be changed at all.
fn with_present_maintenance(text: String, current: &Current, context: &Context) -> Result<String> {
    let is_on = is_in_maintenance(&current.state);
    let said = document::derive(&text);
    if document::option(&said, "maintenance-mode").is_some_and(document::is_true) == is_on {
        return Ok(text);
    }
    let (switch, told, otherwise) = match is_on {
        true => (
            Switch::On,
            "The maintenance goes on: end it with `quorate maintenance off`.",
            "the present maintenance would end with it",
        ),
        false => (
            Switch::Off,
            "It was made in a maintenance, which is over.",
            "its maintenance would begin again with it",
        ),
    };
    let text = in_maintenance(&text, switch).map_err(|(why, _)| {
        Error::new(
            format!("{otherwise}: {why}"),
            "set maintenance-mode in a copy of that file as it is to be, and load it: quorate apply FILE",
        )
    })?;
    context.note(told);
    Ok(text)
}

fn chosen(backup: Option<&str>, current: &Current) -> Result<(PathBuf, String)> {
    let Some(backup) = backup else {
        return backups::last_other(current)?.ok_or_else(|| {
            Error::new(
                "this host has no backup of another configuration of this cluster",
                "backups are on the host where the change was made; `quorate backup --list` also shows those of clusters \
                 that this host has left: name a file",
            )
        });
    };
    let path = match backup.parse::<u64>() {
        Ok(number) => {
            let path = backups::of_revision(&current.state, number);
            if !path.exists() {
                return Err(Error::new(
                    format!("there is no backup of revision {number} on this host"),
                    "`quorate backup --list` shows those that are here; others are where the change was made",
                ));
            }
            path
        }
        Err(_) => {
            let path = PathBuf::from(backup);
            // The cluster's own backups may be empty. Any other empty file is a failed export.
            if !backups::of(&current.state).contains(&path) {
                return Ok((path.clone(), read_file(&path, &current.text, false)?));
            }
            path
        }
    };
    let text = read_backup(&path)?;
    Ok((path, text))
}
