//! `quorate restore`: a former configuration again.

use std::path::PathBuf;

use quorate_client::configure::{
    Change, Current, apply, backups, barriers, read_backup, read_file,
};
use quorate_client::context::Context;
use quorate_client::error::{Error, ErrorCode, Result};
use quorate_core::api::admin::Switch;
use quorate_core::state::document;
use quorate_core::state::facts::is_in_maintenance;
use quorate_core::state::running::in_maintenance;

/// Arguments.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// A backup file or a revision number [default: the newest backup that differs from the current
    /// configuration].
    backup: Option<String>,
    /// Load the valid parts of a configuration that has errors.
    #[arg(long)]
    force: bool,
}

/// Restores it.
pub fn run(args: Args, context: &Context) -> Result {
    let current = Current::fetch(context)?;
    let (path, text) = chosen(args.backup.as_deref(), &current)?;
    context.note(&format!("Restoring from {}:", path.display()));
    let text = with_present_maintenance(text, &current, context)?;
    // What ran before may run again, whatever this host thinks of it today.
    let mut change = Change {
        force: args.force,
        no_host: true,
        ..Change::new(text, &path.display().to_string())
    };
    barriers::keep(&current.text, &mut change)?;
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
            "Maintenance mode stays on. To end it, run `quorate maintenance off`.",
            "restoring this backup would turn maintenance mode off",
        ),
        false => (
            Switch::Off,
            "The backup was made in maintenance mode. Maintenance mode stays off.",
            "restoring this backup would turn maintenance mode on",
        ),
    };
    let text = in_maintenance(&text, switch).map_err(|why| {
        Error::new(ErrorCode::InvalidConfiguration,
            format!("{otherwise}: {why}"),
            "copy the file, set maintenance-mode in the copy, and load it with `quorate apply FILE`",
        )
    })?;
    context.note(told);
    Ok(text)
}

fn chosen(backup: Option<&str>, current: &Current) -> Result<(PathBuf, String)> {
    let Some(backup) = backup else {
        return backups::last_other(current)?.ok_or_else(|| {
            Error::new(
                ErrorCode::NoBackup,
                "this host has no backup that differs from the current configuration",
                "backups are stored on the host where the change was made\n\
                 `quorate backup --list` also shows backups of clusters that this host has left; \
                 restore those by file name",
            )
        });
    };
    let path = match backup.parse::<u64>() {
        Ok(number) => {
            let path = backups::of_revision(&current.state, number);
            if !path.exists() {
                return Err(Error::new(
                    ErrorCode::NoBackup,
                    format!("this host has no backup of revision {number}"),
                    "`quorate backup --list` shows this host's backups; others are on the host where the change was made",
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
