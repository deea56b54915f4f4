//! `quorate tool crm_mon -1` is the same as `crm_mon -1`, for hosts where the compatibility names are not installed.

use quorate_client::context::Context;
use quorate_client::error::{Error, ErrorCode, Exit, Result};

/// Arguments. `main` runs a known tool before they are parsed, so that the tool gets its options unchanged.
#[derive(Debug, clap::Args)]
#[command(after_help = format!("Tools: {}.\n`quorate tool NAME --help` lists the options of one.", quorate_compat::names()))]
pub struct Args {
    /// Print the names of all tools, one per line.
    #[arg(long, conflicts_with = "command")]
    list: bool,
    /// The tool's name, followed by its arguments.
    #[arg(
        value_name = "NAME",
        trailing_var_arg = true,
        required_unless_present = "list"
    )]
    command: Vec<String>,
}

/// Lists the tools, or explains why the named one was not run.
pub fn run(args: Args, _: &Context) -> Result {
    let Some(name) = args.command.first() else {
        quorate_compat::list().for_each(|name| println!("{name}"));
        return Ok(Exit::Done);
    };
    let error = match quorate_compat::by_name(name) {
        Some(_) => Error::new(
            ErrorCode::Usage,
            format!("Quorate's own options do not apply to `{name}`"),
            format!("put nothing before the tool's name: `quorate tool {name} ...`"),
        ),
        None => Error::new(
            ErrorCode::UnknownCommand,
            format!("unknown tool `{name}`"),
            format!("the tools are: {}", quorate_compat::names()),
        ),
    };
    Err(error.exit(Exit::Usage))
}
