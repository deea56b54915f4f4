//! Asks and tells the running HAProxy of every controller about its servers.

use std::time::Duration;

use super::{ADMIN_SOCKET, SCRIPTS};
use crate::Result;
use crate::host::sh;
use crate::steps::{Run, poll, require};

/// How long clients get to finish with a server before it restarts. Connection pools never close their idle connections.
const DRAIN: Duration = Duration::from_secs(5);

const SESSIONS_COLUMN: usize = 4;
const STATUS_COLUMN: usize = 17;

/// Sends a command to every running HAProxy, and returns their answers.
fn tell(run: &Run<'_>, command: &str) -> Result<Vec<String>> {
    let script = sh!(tell_haproxy, ADMIN_SOCKET, command);
    run.each(&run.site.controllers(), |host| run.sh(host, &script))
}

/// One column of a server's line in each answer to `show stat`.
fn statistics(run: &Run<'_>, backend: &str, host: &str, column: usize) -> Result<Vec<String>> {
    let (answers, start) = (tell(run, "show stat")?, format!("{backend},{host},"));
    let lines = answers.iter().flat_map(|answer| answer.lines());
    Ok(lines
        .filter(|line| line.starts_with(&start))
        .filter_map(|line| line.split(',').nth(column))
        .map(str::to_owned)
        .collect())
}

/// Checks that every HAProxy sends clients to the host. `BACKEND` stands for any host.
pub fn is_served(run: &Run<'_>, backend: &str, host: &str) -> Result<()> {
    let states = statistics(run, backend, host, STATUS_COLUMN)?;
    let is_up = !states.is_empty() && states.iter().all(|state| state == "UP");
    let states = states.join(", ");
    require(
        is_up,
        format!("HAProxy reports {backend} on {host} as {states}"),
    )
}

/// Runs `work` while no HAProxy sends clients to the host. The host gets clients again also if `work` fails.
pub fn drained(
    run: &Run<'_>,
    backend: &str,
    host: &str,
    work: impl FnOnce() -> Result<()>,
) -> Result<()> {
    tell(run, &format!("set server {backend}/{host} state drain"))?;
    let _ = poll(DRAIN, || {
        let sessions = statistics(run, backend, host, SESSIONS_COLUMN)?;
        require(sessions.iter().all(|count| count == "0"), "")
    });
    let result = work();
    tell(run, &format!("set server {backend}/{host} state ready"))?;
    result?;
    poll(Duration::from_secs(30), || is_served(run, backend, host))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::blueprint::tests::example;
    use crate::host::cmd;
    use crate::host::scripted::Scripted;
    use crate::services::tests::inputs;

    #[test]
    fn a_server_is_drained_on_every_controller_and_returns_also_after_a_failure() {
        let inputs = inputs(&example());
        let hosts = Scripted::default().failing("restart", "no such unit");
        let run = hosts.run(&inputs);
        let result = drained(&run, "api", "c2", || run.execute("c2", &cmd!["restart"]));
        assert_eq!(result.unwrap_err().message, "no such unit");
        let (drain, ready) = ("api/c2 state drain", "api/c2 state ready");
        hosts.assert_order(&[drain, drain, "c2: restart", ready, ready]);
    }
}
