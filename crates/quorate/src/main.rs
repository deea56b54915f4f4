//! The one binary: `quorate VERB`, and, under a compatibility name (`crm`, `crm_mon`, `crm_attribute` ...),
//! the tool of that name.
#![forbid(unsafe_code)]

// Its `eprint!` and `eprintln!` replace the standard ones.
#[cfg(not(test))]
#[macro_use]
extern crate quorate_client;

mod cli;
mod commands;

#[cfg(test)]
mod manual;
mod site_check;
mod site_files;

use std::process::ExitCode;

use clap::{CommandFactory, FromArgMatches, Parser};
use quorate_client::context::{Context, Remote};
use quorate_client::error::{EXIT_CODES, Error, ErrorCode, Exit, Result};
use quorate_client::output;

/// High-availability cluster manager: keeps services running when a machine fails.
#[derive(Debug, Parser)]
#[command(name = "quorate", version, max_term_width = 110, after_help = EXIT_CODES)]
struct Cli {
    #[command(flatten)]
    global: cli::global::Global,
    #[command(flatten)]
    site: cli::site::SiteArgs,
    #[command(subcommand)]
    command: commands::Command,
}

fn main() -> ExitCode {
    output::watch();
    let code = run();
    output::flush();
    code
}

fn run() -> ExitCode {
    let arguments: Vec<String> = std::env::args_os()
        .map(|a| a.to_string_lossy().into_owned())
        .collect();
    let name = arguments
        .first()
        .map_or("quorate", |path| path.rsplit('/').next().unwrap_or(path));
    if let Some(tool) = quorate_compat::by_name(name) {
        return tool.run(&arguments[1..], run_verb);
    }
    // Between the daemon and an agent: started by the daemon only.
    if arguments.get(1).is_some_and(|a| a == "agent-supervise") {
        let directory = arguments.get(2).map(Into::into);
        let code = quorate_agents::supervise(directory);
        return ExitCode::from(u8::try_from(code).unwrap_or(1));
    }
    if arguments.get(1).is_some_and(|a| a == "ocf-agent") {
        return quorate_ocf::run(&arguments[2..]);
    }
    if arguments.get(1).is_some_and(|a| a == "tool")
        && let Some(tool) = arguments
            .get(2)
            .and_then(|name| quorate_compat::by_name(name))
    {
        return tool.run(&arguments[3..], run_verb);
    }
    // The other end of `--site`.
    if arguments.get(1).is_some_and(|a| a == "relay") {
        let is_relayed = quorate_operations::workstation::relay(&Context::of_tool().socket).is_ok();
        return ExitCode::from(if is_relayed {
            Exit::Done
        } else {
            Exit::NoDaemon
        } as u8);
    }
    cli::completion::answer_shell();
    let matches = cli::verbs::grouped(Cli::command()).get_matches_from(&arguments);
    let cli = Cli::from_arg_matches(&matches).unwrap_or_else(|error| error.exit());
    let site = cli.site.select(
        cli.global.site_file.as_deref(),
        matches.subcommand_name().unwrap_or_default(),
    );
    let mut context = Context::from(cli.global);
    let code = site.and_then(|site| {
        if let Some((site, verb)) = site
            .as_ref()
            .and_then(|site| Some((site, cli::site::forwarded(&arguments[1..], &matches)?)))
        {
            return quorate_operations::workstation::forward(site, &verb);
        }
        if let Some(site) = site {
            context.remote = Some(Remote::Site(site));
        }
        cli.command.run(&context).map(|exit| exit as u8)
    });
    code.map_or_else(|error| error.report(&context), ExitCode::from)
}

/// Runs a verb for the `crm` shell.
fn run_verb(words: &[&str], context: &Context) -> Result {
    let arguments = std::iter::once("quorate").chain(words.iter().copied());
    let cli = Cli::try_parse_from(arguments).map_err(|e| {
        Error::new(ErrorCode::Usage, e.to_string().trim().to_owned(), "").exit(Exit::Usage)
    })?;
    cli.command.run(context)
}
