//! The way back from what a drill does: it is gone whatever becomes of the drill.

use std::io::{BufRead, BufReader, Read};
use std::process::{Child, Command, Stdio};

use quorate_client::context::{Context, Remote};
use quorate_client::error::{Error, ErrorCode, Result};

/// It says that it stands ready. The end of its input is the sign to go, and comes when the drill dies, too.
const SCRIPT: &str = "echo ready; exec >/dev/null; read -r nothing; exec \"$@\"";

/// A command that runs when this is dropped, or when the process that has it ends in any way. It has a session of its own:
/// what ends the operator's does not end it.
pub(super) struct Armed {
    child: Child,
}

impl Armed {
    /// Arms one of this program's own verbs.
    pub fn verb(words: &[String], context: &Context) -> Result<Self> {
        let program = std::env::current_exe()
            .map_err(|error| not_armed(&error.to_string()))?
            .to_string_lossy()
            .into_owned();
        let mut command = vec![
            program,
            "--socket".to_owned(),
            context.socket.to_string_lossy().into_owned(),
        ];
        match &context.remote {
            Some(Remote::Network {
                address,
                credentials,
            }) => {
                let credentials = credentials.to_string_lossy().into_owned();
                command.extend([
                    "--remote".to_owned(),
                    address.clone(),
                    "--credentials".to_owned(),
                    credentials,
                ]);
            }
            Some(Remote::Site(relay)) => command.extend(relay.options()),
            None => {}
        }
        command.extend_from_slice(words);
        Self::command(&command)
    }

    fn command(words: &[String]) -> Result<Self> {
        let mut child = Command::new("setsid")
            .args(["sh", "-c", SCRIPT, "sh"])
            .args(words)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .map_err(|error| not_armed(&format!("cannot run `setsid`: {error}")))?;
        let mut said = String::new();
        if let Some(stdout) = child.stdout.take() {
            // Without a word it is not ready, whatever the reason.
            let _ = BufReader::new(stdout).read_line(&mut said);
        }
        match said.trim() {
            "ready" => Ok(Self { child }),
            _ => Err(not_armed("`setsid sh` exited immediately")),
        }
    }

    /// Lets it run now, and waits for its end; what it said where it failed.
    pub fn run(mut self) -> std::result::Result<(), String> {
        drop(self.child.stdin.take());
        let mut said = String::new();
        if let Some(mut stderr) = self.child.stderr.take() {
            // What it said is a help only.
            let _ = stderr.read_to_string(&mut said);
        }
        match self.child.wait() {
            Ok(status) if status.success() => Ok(()),
            Ok(_) => Err(said.trim().to_owned()),
            Err(error) => Err(error.to_string()),
        }
    }
}

fn not_armed(why: &str) -> Error {
    Error::new(
        ErrorCode::DrillImpossible,
        format!("cannot prepare to undo the drill: {why}"),
        "nothing was done",
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    fn words(script: &str) -> Vec<String> {
        ["sh", "-c", script].map(str::to_owned).to_vec()
    }

    #[test]
    fn it_runs_in_a_session_of_its_own_and_says_why_it_failed() {
        let root = tempfile::tempdir().unwrap();
        let file = root.path().join("session");
        let script = format!("cut -d' ' -f6 /proc/$$/stat >{}", file.display());
        let armed = Armed::command(&words(&script)).unwrap();
        let session = armed.child.id().to_string();
        assert!(!file.exists(), "it waits");
        armed.run().unwrap();
        assert_eq!(std::fs::read_to_string(file).unwrap().trim(), session);

        let failing = Armed::command(&words("echo no leader >&2; exit 1")).unwrap();
        assert_eq!(failing.run(), Err("no leader".to_owned()));
    }
}
