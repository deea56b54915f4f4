//! Asks the running HAProxy of every controller about its servers.

use super::{ADMIN_SOCKET, SCRIPTS};
use crate::Result;
use crate::host::sh;
use crate::steps::{Run, require};

/// The column of `show stat` with a server's state.
const STATUS_COLUMN: usize = 17;

/// Checks that every HAProxy sends clients to the host. `BACKEND` stands for any host.
pub fn is_served(run: &Run<'_>, backend: &str, host: &str) -> Result<()> {
    let script = sh!(tell_haproxy, ADMIN_SOCKET, "show stat");
    let answers = run.each(&run.site.controllers(), |host| run.sh(host, &script))?;
    let start = format!("{backend},{host},");
    let lines = answers.iter().flat_map(|answer| answer.lines());
    let own = lines.filter(|line| line.starts_with(&start));
    let states = Vec::from_iter(own.filter_map(|line| line.split(',').nth(STATUS_COLUMN)));
    let is_up = !states.is_empty() && states.iter().all(|state| *state == "UP");
    let states = states.join(", ");
    require(
        is_up,
        format!("HAProxy reports {backend} on {host} as {states}"),
    )
}
