//! The procedures of `quorate database` that involve the cluster.

pub mod alter;
pub mod copy;
pub mod daemon;
mod holds;
#[cfg(test)]
mod model;
pub mod repair;
pub mod restore;
pub mod services;
mod steps;

use std::path::Path;

use quorate_backup::ErrorKind;
use quorate_backup::archive::Archive;
use quorate_backup::config::{self, Config};
use quorate_client::context::Context;
use quorate_client::error::{Error, ErrorCode, Result};

use self::daemon::Daemon;
use crate::ticker::Ticker;

/// An error of the backups, with its code.
pub fn failed(error: quorate_backup::Error) -> Error {
    let code = match error.kind {
        ErrorKind::Damaged => ErrorCode::InvalidFile,
        ErrorKind::WrongKey => ErrorCode::Credentials,
        ErrorKind::NotCovered => ErrorCode::NoBackup,
        ErrorKind::Failed => ErrorCode::ProgramFailed,
    };
    Error::new(code, error.message, error.help)
}

/// Reads this host's backup settings.
pub fn read_config(path: &Path) -> Result<Config> {
    if path.try_exists().is_ok_and(|exists| !exists) {
        return Err(Error::new(
            ErrorCode::NoBackup,
            format!("this host has no backup settings ({})", path.display()),
            "run this on a database server of a site with [backup]; elsewhere, pass --from and --key-file",
        ));
    }
    config::read(path).map_err(failed)
}

/// Runs a long step, and shows its stages.
pub fn with_progress<T>(
    step: impl FnOnce(quorate_backup::Progress<'_>) -> quorate_backup::Result<T>,
) -> Result<T> {
    let ticker = Ticker::start("reading the destination");
    step(&|stage| ticker.stage(stage)).map_err(failed)
}

/// Asks before data is replaced. With `--yes`, the question is still shown.
pub fn confirm(context: &Context, question: &str) -> Result<()> {
    if context.yes {
        eprintln!("{question}");
    }
    context.confirm(question)
}

fn own_archive(config: &Config, context: &Context) -> quorate_backup::Result<Archive> {
    let archive = Archive::open(&config.destination, &config.key_file)?;
    Daemon::new(context)
        .require_owner(&archive)
        .map(|()| archive)
}

/// Returns the timeline that has ended. The cluster then takes a new base backup.
fn end_timeline(config: &Config, context: &Context, reason: &str) -> Option<u32> {
    let ended = own_archive(config, context).and_then(|archive| {
        let current = archive.catalog()?.current().map(|(number, _)| number);
        current.map_or(Ok(()), |number| archive.end_timeline(number, reason))?;
        Ok(current)
    });
    ended
        .inspect_err(|error| {
            eprintln!("warning: cannot end the timeline at the destination: {error}");
        })
        .ok()?
}
