//! Runs a long command of this program for a live display, as a systemd unit of its own. It then has none of the web server's
//! restrictions, and goes on when the display ends.

use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::mpsc::channel;
use std::time::Duration;

use crate::clock;
use crate::context::{Context, SOCKET};
use crate::error::{Error, ErrorCode, Result};

/// How long a display waits for the result. A browser gives up after five minutes.
const WAIT_MAX: Duration = Duration::from_secs(240);

/// Whether this process runs on the node that it shows. With another socket, a command would act on the wrong machine.
pub fn is_possible(context: &Context) -> bool {
    context.remote.is_none()
        && context.socket == Path::new(SOCKET)
        && Path::new("/run/systemd/system").exists()
}

/// Runs `quorate WORDS` in the name of `who`, and returns its last line. The unit's name lets only one such command run at a time.
pub fn run(context: &Context, unit: &str, words: &[&str], who: &str) -> Result<String> {
    let command = format!("quorate {}", words.join(" "));
    let failed = |reason: String, help: String| Error::new(ErrorCode::ProgramFailed, reason, help);
    let by_hand = |error: &dyn std::fmt::Display| {
        failed(
            format!("cannot start `{command}`: {error}"),
            "run it as root on a node".to_owned(),
        )
    };
    if !is_possible(context) {
        return Err(by_hand(&"this display does not run on a node with systemd"));
    }
    let program = std::env::current_exe().map_err(|error| by_hand(&error))?;
    // After an upgrade, the new program is at the same path.
    let program = program
        .to_string_lossy()
        .trim_end_matches(" (deleted)")
        .to_owned();
    let user = who.split('@').next().unwrap_or(who);
    let mut job = Command::new("systemd-run");
    job.args([
        "--quiet",
        "--wait",
        "--collect",
        "--no-ask-password",
        "--unit",
        unit,
    ]);
    job.arg(format!("--property=SyslogIdentifier={unit}"));
    job.arg(format!("--setenv=SUDO_USER={user}"));
    job.args(["--", &program, "--yes"])
        .args(words)
        .stdin(Stdio::null());
    let (began_s, (sender, receiver)) = (clock::now(), channel());
    std::thread::spawn(move || sender.send(job.output()));
    let log = format!("`journalctl -t {unit}` has its output");
    let Ok(output) = receiver.recv_timeout(WAIT_MAX) else {
        return Ok(format!("`{command}` is still running; {log}"));
    };
    let output = output.map_err(|error| by_hand(&error))?;
    if !output.status.success() && !output.stderr.is_empty() {
        return Err(by_hand(&String::from_utf8_lossy(&output.stderr).trim()));
    }
    let printed = printed(unit, began_s);
    let last = |prefix: &str| {
        printed
            .lines()
            .rev()
            .find_map(|line| line.trim().strip_prefix(prefix))
            .map(str::to_owned)
    };
    match output.status.success() {
        true => Ok(last("").unwrap_or_else(|| format!("`{command}` has finished"))),
        false => Err(failed(
            last("error: ").unwrap_or_else(|| format!("`{command}` failed")),
            last("help: ").unwrap_or(log),
        )),
    }
}

fn printed(unit: &str, since_s: i64) -> String {
    let _ = Command::new("journalctl").arg("--sync").output();
    let mut journal = Command::new("journalctl");
    journal.args([
        "-q",
        "-o",
        "cat",
        "-n",
        "20",
        "-t",
        unit,
        &format!("--since=@{since_s}"),
    ]);
    let bytes = journal.output().map(|it| it.stdout).unwrap_or_default();
    String::from_utf8_lossy(&bytes).into_owned()
}
