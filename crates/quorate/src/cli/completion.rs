//! Shell completion. The shell calls this program, which takes the names of nodes and resources from the cluster.

use clap::{CommandFactory, FromArgMatches};
use clap_complete::{ArgValueCandidates, CompleteEnv, CompletionCandidate};
use quorate_client::context::Context;
use quorate_core::state::view::resource_ids;

use crate::cli::global::Global;

/// The variable with which a shell asks for completions.
pub const VARIABLE: &str = "QUORATE_COMPLETE";

/// Prints completions and exits, if a shell has asked for them.
pub fn answer_shell() {
    CompleteEnv::with_factory(|| with_names(crate::Cli::command()))
        .var(VARIABLE)
        .complete();
}

fn with_names(command: clap::Command) -> clap::Command {
    let is_fence = command.get_name() == "fence";
    let command = command.mut_args(|argument| {
        let (nodes, resources, words): (_, _, &[&str]) = match argument.get_id().as_str() {
            "node" | "lost" => (true, false, &[]),
            "resource" => (false, true, &[]),
            "about" => (true, true, &[]),
            "what" if is_fence => (true, false, &["check", "confirm"]),
            _ => return argument,
        };
        argument.add(ArgValueCandidates::new(move || {
            let names = names(nodes, resources).into_iter().flatten();
            names
                .chain(words.iter().map(ToString::to_string))
                .map(CompletionCandidate::new)
                .collect()
        }))
    });
    command.mut_subcommands(with_names)
}

/// `None` if no daemon answers. The global options come from the environment.
fn names(nodes: bool, resources: bool) -> Option<Vec<String>> {
    let options = <Global as clap::Args>::augment_args(clap::Command::new("quorate"));
    let global = Global::from_arg_matches(&options.try_get_matches_from(["quorate"]).ok()?).ok()?;
    let state = quorate_client::configure::Current::fetch_or_time_out(&Context::from(global))
        .ok()?
        .state;
    let mut names = Vec::from_iter(
        state
            .members
            .keys()
            .filter(|_| nodes)
            .map(|name| name.0.clone()),
    );
    names.extend(
        resource_ids(&state.configuration)
            .into_iter()
            .filter(|_| resources),
    );
    Some(names)
}
