//! `quorate property [NAME[=VALUE] ...]`: cluster options.

use quorate_client::configure::{Change, Current, apply, show};
use quorate_client::context::Context;
use quorate_client::error::{Error, ErrorCode, Exit, Result};
use quorate_model::crm::OnExisting;

/// Arguments.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// `NAME=VALUE` sets an option and `NAME` shows it [default: show all options that are set].
    #[arg(value_name = "NAME[=VALUE]")]
    options: Vec<String>,
}

/// Shows or sets them.
pub fn run(args: Args, context: &Context) -> Result {
    let current = Current::fetch(context)?;
    let document = current.document();
    let (set, asked): (Vec<&String>, Vec<&String>) =
        args.options.iter().partition(|option| option.contains('='));
    if !set.is_empty() {
        let words: Vec<String> = set
            .iter()
            .map(|option| {
                let (name, value) = option.split_once('=').unwrap_or((option, ""));
                format!(
                    "{name}=\"{}\"",
                    value.replace('\\', "\\\\").replace('"', "\\\"")
                )
            })
            .collect();
        let statement = format!("property {}", words.join(" "));
        let edited = document
            .define(&statement, OnExisting::Refuse)
            .map_err(|e| {
                Error::new(ErrorCode::InvalidConfiguration, e.to_string(), "")
                    .exit(Exit::Configuration)
            })?;
        let change = Change {
            notes: edited.notes,
            no_host: true,
            part: Some(statement),
            ..Change::new(edited.text, "property")
        };
        return apply(context, &current, &change);
    }
    show::properties(&document, &asked, context)
}
