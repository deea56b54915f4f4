//! Programs that the daemon runs beside its agents.

use std::io;
use std::process::{ExitStatus, Stdio};
use std::sync::mpsc;
use std::time::Duration;

use tokio::process::Command;
use tokio::runtime::Handle;
use tokio::sync::oneshot;

const UNIT: &str = "quorate.service";
/// A watchdog is not fed meanwhile.
const SYSTEMD_ANSWERS: Duration = Duration::from_secs(1);

/// Whether systemd stops the daemon in order to start it again. Where it does not say so in time, it does not.
pub(crate) fn is_unit_restarted() -> bool {
    let (tell, told) = mpsc::channel();
    let asks = move || {
        let mut command = std::process::Command::new("systemctl");
        command.args(["list-jobs", "--no-legend", "--no-pager", UNIT]);
        let _ = tell.send(command.stdin(Stdio::null()).output());
    };
    // Without a thread there is no answer.
    let _ = std::thread::Builder::new().spawn(asks);
    let answer = told.recv_timeout(SYSTEMD_ANSWERS);
    matches!(answer, Ok(Ok(output)) if has_restart(&String::from_utf8_lossy(&output.stdout)))
}

/// `jobs`: number, unit, type and state, one a line (systemctl(1), `list-jobs`).
fn has_restart(jobs: &str) -> bool {
    let is_one = |line: &str| {
        line.split_whitespace()
            .skip(1)
            .take(2)
            .eq([UNIT, "restart"])
    };
    jobs.lines().any(is_one)
}

/// Runs it to its end; it is killed when this is dropped. It is begun on a thread of its own, which has `held` until that is done: from a
/// dead disk the system never comes back with the program, and the one thread of the agents and the fence devices must not wait for that.
pub(crate) async fn status(
    mut command: Command,
    held: impl Send + 'static,
) -> io::Result<ExitStatus> {
    command.kill_on_drop(true);
    let (tell, told) = oneshot::channel();
    let runtime = Handle::current();
    std::thread::Builder::new().spawn(move || {
        let _inside = runtime.enter();
        // Where nobody waits any more, it is killed.
        let _ = tell.send((command.spawn(), held));
    })?;
    let (child, _held) = told.await.map_err(io::Error::other)?;
    child?.wait().await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_restart_brings_another_daemon() {
        assert!(has_restart("412 quorate.service restart running\n"));
        assert!(!has_restart("412 quorate.service stop running\n"));
        assert!(!has_restart("7 mariadb.service restart waiting\n"));
        assert!(!has_restart(""));
    }
}
