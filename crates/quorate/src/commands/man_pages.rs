//! `quorate man-pages DIRECTORY`, for packagers.

use std::io;
use std::path::{Path, PathBuf};

use clap::CommandFactory;
use quorate_client::context::Context;
use quorate_client::error::{Error, ErrorCode, Exit, Result};

/// Arguments.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// Where to write the pages.
    directory: PathBuf,
}

/// Writes one page for each command.
pub fn run(args: Args, _: &Context) -> Result {
    let mut command = crate::Cli::command().disable_help_subcommand(true);
    command.build();
    let written =
        std::fs::create_dir_all(&args.directory).and_then(|()| write(&command, &args.directory));
    written.map_err(|error| {
        Error::new(
            ErrorCode::Io,
            format!("cannot write to {}: {error}", args.directory.display()),
            "",
        )
    })?;
    Ok(Exit::Done)
}

fn write(command: &clap::Command, directory: &Path) -> io::Result<()> {
    let source = concat!("Quorate ", env!("CARGO_PKG_VERSION"));
    let page = clap_mangen::Man::new(command.clone())
        .section("8")
        .source(source);
    page.manual("System Administration")
        .generate_to(directory)?;
    let mut subcommands = command
        .get_subcommands()
        .filter(|subcommand| !subcommand.is_hide_set());
    subcommands.try_for_each(|subcommand| write(subcommand, directory))
}
