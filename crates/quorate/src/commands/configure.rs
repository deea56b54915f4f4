//! `quorate configure ...`: statements one at a time, with the words of `crm configure`.

use quorate_client::configure::session::configure;
use quorate_client::context::Context;
use quorate_client::error::Result;

/// Arguments.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// Load the valid parts of a configuration that has errors.
    #[arg(long, short = 'F')]
    force: bool,
    /// A statement (`primitive ...`, `property a=b`) or a command: show, delete, rename, load,
    /// save, modgroup, edit, verify, erase. If omitted or `-`, they are read from standard input.
    /// Use that for passwords, because other users of this host can see command-line arguments.
    #[arg(
        trailing_var_arg = true,
        allow_hyphen_values = true,
        value_name = "STATEMENT"
    )]
    words: Vec<String>,
}

/// Does it.
pub fn run(mut args: Args, context: &Context) -> Result {
    let mut context = context.clone();
    // Behind a statement they are the verb's own, too.
    while let Some(option) = args.words.last() {
        match option.as_str() {
            "--yes" | "-y" => context.yes = true,
            "--json" => context.json = true,
            "--force" | "-F" => args.force = true,
            _ => break,
        }
        args.words.pop();
    }
    configure(&args.words, args.force, &context)
}
