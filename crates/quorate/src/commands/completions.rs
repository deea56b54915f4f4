//! `quorate completions SHELL`.

use clap_complete::env::{Bash, EnvCompleter, Fish, Zsh};
use quorate_client::context::Context;
use quorate_client::error::{Error, ErrorCode, Exit, Result};

use crate::cli::completion::VARIABLE;

/// Arguments.
#[derive(Debug, clap::Args)]
#[command(
    after_help = "The packages install these scripts. Otherwise, in bash: source <(quorate completions bash)"
)]
pub struct Args {
    /// The shell.
    shell: Shell,
}

#[derive(Debug, Clone, Copy, clap::ValueEnum)]
enum Shell {
    Bash,
    Zsh,
    Fish,
}

/// zsh loads a file from its completion directory as the body of a function, at the first Tab. That Tab must complete too.
const ZSH_AUTOLOAD: &str = "\n[[ ${funcstack[1]} != _quorate ]] || ${_comps[quorate]} \"$@\"\n";

/// Prints the script.
pub fn run(args: Args, _: &Context) -> Result {
    let (shell, end): (&dyn EnvCompleter, _) = match args.shell {
        Shell::Bash => (&Bash, ""),
        Shell::Zsh => (&Zsh, ZSH_AUTOLOAD),
        Shell::Fish => (&Fish, ""),
    };
    let mut script = Vec::new();
    let written = shell.write_registration(VARIABLE, "quorate", "quorate", "quorate", &mut script);
    written.map_err(|error| Error::new(ErrorCode::Io, error.to_string(), ""))?;
    print!("{}{end}", String::from_utf8_lossy(&script).trim_start());
    Ok(Exit::Done)
}
