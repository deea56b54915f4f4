//! The one binary: `quorate VERB`, and, under a compatibility name (`crm`, `crm_mon`, `crm_attribute` ...),
//! the tool of that name.
#![forbid(unsafe_code)]

// First, so that its macros replace the standard ones in all other modules.
#[macro_use]
mod cli;

mod client;
mod commands;
mod compat;
mod configure;
#[cfg(test)]
mod fake_daemon;
mod host;
mod inputs;
#[cfg(test)]
mod manual;
mod ocf;
mod promotion_scores;
mod site_check;
mod site_files;
mod view;

use std::process::ExitCode;

use clap::Parser;

use crate::cli::context::Context;

/// High-availability cluster manager: keeps services running when a machine fails.
#[derive(Debug, Parser)]
#[command(name = "quorate", version, max_term_width = 110, after_help = cli::error::EXIT_CODES)]
struct Cli {
    #[command(flatten)]
    global: cli::context::Global,
    #[command(subcommand)]
    command: commands::Command,
}

fn main() -> ExitCode {
    cli::output::watch();
    let code = run();
    cli::output::flush();
    code
}

fn run() -> ExitCode {
    let arguments: Vec<String> = std::env::args_os()
        .map(|a| a.to_string_lossy().into_owned())
        .collect();
    let name = arguments
        .first()
        .map_or("quorate", |path| path.rsplit('/').next().unwrap_or(path));
    if let Some(tool) = compat::by_name(name) {
        return tool(&arguments[1..]);
    }
    // Between the daemon and an agent: started by the daemon only.
    if arguments.get(1).is_some_and(|a| a == "agent-supervise") {
        let directory = arguments.get(2).map(Into::into);
        let code = quorate_agents::supervise(directory);
        return ExitCode::from(u8::try_from(code).unwrap_or(1));
    }
    if arguments.get(1).is_some_and(|a| a == "ocf-agent") {
        return ocf::run(&arguments[2..]);
    }
    if arguments.get(1).is_some_and(|a| a == "tool")
        && let Some(tool) = arguments.get(2).and_then(|name| compat::by_name(name))
    {
        return tool(&arguments[3..]);
    }
    cli::completion::answer_shell();
    let cli = Cli::parse_from(arguments);
    let context = Context::new(cli.global);
    match cli.command.run(&context) {
        Ok(exit) => ExitCode::from(exit as u8),
        Err(error) => error.report(&context),
    }
}
