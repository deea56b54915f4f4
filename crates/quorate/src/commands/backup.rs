//! `quorate backup`: the configuration into a file.

use std::io::IsTerminal;
use std::path::PathBuf;
use std::time::{SystemTime, UNIX_EPOCH};

use quorate_client::clock;
use quorate_client::configure::{Current, backups, write_private};
use quorate_client::context::Context;
use quorate_client::error::{Error, ErrorCode, Exit, Result};
use quorate_core::state::ClusterState;
use quorate_model::crm;
use serde_json::json;

/// Arguments.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// The file to write [default: standard output, but not a terminal, because a backup contains
    /// passwords].
    file: Option<PathBuf>,
    /// List the automatic backups made before each change.
    #[arg(long)]
    list: bool,
}

/// Makes it.
pub fn run(args: Args, context: &Context) -> Result {
    if args.list {
        let all = backups::all();
        if context.json {
            let paths: Vec<_> = all.iter().map(|(_, path)| path).collect();
            println!("{}", json!({ "backups": paths }));
            return Ok(Exit::Done);
        }
        for (replaced, path) in all {
            println!("{}  {}", date(replaced), path.display());
        }
        return Ok(Exit::Done);
    }
    if args.file.is_none() {
        not_onto_a_screen(std::io::stdout().is_terminal())?;
    }
    let current = Current::fetch(context)?;
    can_be_restored(&current.state, context.remote.is_some())?;
    if !current.local.has_quorum {
        eprintln!(
            "warning: {} has no quorum; other nodes may have a newer configuration",
            current.local.name
        );
    }
    let document = &current.state.document;
    let text = &document.text;
    match args.file {
        None if context.json => {
            println!("{}", json!({"text": text, "revision": document.revision}));
        }
        None => print!("{text}"),
        Some(path) => {
            write_private(&path, text).map_err(|e| {
                Error::new(
                    ErrorCode::Io,
                    format!("cannot write {}: {e}", path.display()),
                    "",
                )
            })?;
            context.say(&format!(
                "Saved revision {} to {}.",
                document.revision,
                path.display()
            ));
        }
    }
    Ok(Exit::Done)
}

/// What would not bring a lost cluster back must not take the place of an earlier backup.
fn can_be_restored(state: &ClusterState, is_remote: bool) -> Result<()> {
    if state.members.is_empty() {
        return Err(Error::new(
            ErrorCode::NotCaughtUp,
            "this node has not received the cluster's configuration yet",
            "make the backup on another node, or wait until `quorate status` shows that this node has caught up",
        ));
    }
    if is_remote && crm::is_masked(&state.document.text) {
        return Err(Error::new(
            ErrorCode::SecretsProtected,
            "these credentials cannot read passwords, and a backup without passwords cannot be \
             restored",
            "use credentials with the role `configure`, or make the backup on a node; `quorate show` prints the configuration without passwords",
        ));
    }
    Ok(())
}

/// A backup has the passwords of fence devices and databases in it: a terminal shows them, and keeps them.
fn not_onto_a_screen(is_terminal: bool) -> Result<()> {
    if !is_terminal {
        return Ok(());
    }
    Err(Error::new(ErrorCode::SecretsProtected,
        "refusing to print a backup to a terminal: it contains passwords",
        "run `quorate backup FILE`, or redirect the output; `quorate show` prints the configuration without passwords",
    )
    .exit(Exit::Usage))
}

/// When the configuration in a backup was replaced by the next one.
fn date(replaced: SystemTime) -> String {
    let since = replaced.duration_since(UNIX_EPOCH).unwrap_or_default();
    clock::date(i64::try_from(since.as_millis()).unwrap_or(0))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_empty_or_masked_is_no_backup() {
        let mut state = ClusterState::default();
        assert!(can_be_restored(&state, false).is_err());
        state.members.insert("n1".into(), Default::default());
        state.document.text =
            "# ************\nprimitive f stonith:fence_ipmilan params password=tiger".to_owned();
        assert!(can_be_restored(&state, true).is_ok());
        state.document.text = crm::mask(&state.document.text);
        assert!(can_be_restored(&state, true).is_err());
    }

    #[test]
    fn passwords_are_not_written_to_a_terminal() {
        assert!(not_onto_a_screen(false).is_ok());
        let refusal = not_onto_a_screen(true).unwrap_err();
        insta::assert_snapshot!(refusal.lines(), @r"
        error: refusing to print a backup to a terminal: it contains passwords
          help: run `quorate backup FILE`, or redirect the output; `quorate show` prints the configuration without passwords
        ");
    }
}
