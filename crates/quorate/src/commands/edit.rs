//! `quorate edit`: the configuration in an editor, then check, plan, question.

use std::io::IsTerminal;
use std::path::Path;

use quorate_client::configure::editor::run_editor;
use quorate_client::configure::{Change, Current, apply, kept};
use quorate_client::context::Context;
use quorate_client::error::{Error, ErrorCode, Exit, Result};
use quorate_client::reader::Source;

/// Arguments.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// Load the valid parts of a configuration that has errors.
    #[arg(long)]
    force: bool,
}

/// Edits it.
pub fn run(args: Args, context: &Context) -> Result {
    let current = Current::fetch(context)?;
    let name = format!(
        "quorate-{}-{}.crm",
        current.state.document.revision,
        std::process::id()
    );
    let path = std::env::temp_dir().join(name);
    let told = |e: std::io::Error| {
        Error::new(
            ErrorCode::Io,
            format!("{}: {e}", path.display()),
            "set TMPDIR to a writable directory",
        )
    };
    kept::put(&path, &current.text).map_err(told)?;
    loop {
        run_editor(&path)?;
        let text = Source::read(&path)?.exact_text()?.to_owned();
        let change = Change {
            force: args.force,
            ..Change::new(text, &path.display().to_string())
        };
        // Somebody else may have changed it while the editor was open: what was seen is what the change is based on.
        let error = match apply(context, &current, &change) {
            // It is in the cluster, or it is what the cluster had.
            Ok(exit) => {
                kept::remove(&path);
                return Ok(exit);
            }
            Err(error) => error,
        };
        let is_curable = matches!(error.exit, Exit::Configuration | Exit::NotConfirmed);
        if !is_curable || !std::io::stdin().is_terminal() {
            eprintln!("{}", advice(&path));
            return Err(error);
        }
        let _ = error.report(context);
        eprint!("Edit again? (yes/no) ");
        let mut answer = String::new();
        let _ = std::io::stdin().read_line(&mut answer);
        if !matches!(answer.trim(), "yes" | "y" | "") {
            return Err(Error::new(
                ErrorCode::NotConfirmed,
                "nothing was changed",
                advice(&path),
            )
            .exit(Exit::NotConfirmed));
        }
    }
}

fn advice(path: &Path) -> String {
    format!(
        "your edits are saved in {0}; `quorate apply {0}` merges them with any changes made since and retries",
        path.display()
    )
}
