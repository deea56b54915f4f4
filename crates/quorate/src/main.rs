//! The one binary: `quorate VERB`, and, under a compatibility name (`crm`, `crm_mon`, `crm_attribute` ...),
//! the tool of that name.
#![forbid(unsafe_code)]

// First, so that its macros replace the standard ones in all other modules.
#[macro_use]
mod output;

mod cib_file;
mod client;
mod commands;
mod completion;
mod configure;
mod console;
mod context;
mod error;
mod facts;
#[cfg(test)]
mod fake_daemon;
mod fence_reports;
mod host_facts;
mod inputs;
mod lines;
mod live_cib;
#[cfg(test)]
mod manual;
mod metrics;
mod ocf;
mod option_files;
mod progress;
mod promotion_scores;
mod reader;
mod site_files;
mod ticker;
mod tools;
mod top;
mod view;
mod web;

use std::process::ExitCode;

use clap::Parser;

use crate::context::Context;

/// High-availability cluster manager: keeps services running when a machine fails.
#[derive(Debug, Parser)]
#[command(name = "quorate", version, max_term_width = 110, after_help = error::EXIT_CODES)]
struct Cli {
    #[command(flatten)]
    global: context::Global,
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
    if let Some(tool) = tools::by_name(name) {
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
        && let Some(tool) = arguments.get(2).and_then(|name| tools::by_name(name))
    {
        return tool(&arguments[3..]);
    }
    completion::answer_shell();
    let cli = Cli::parse_from(arguments);
    let context = Context::new(cli.global);
    match cli.command.run(&context) {
        Ok(exit) => ExitCode::from(exit as u8),
        Err(error) => error.report(&context),
    }
}
