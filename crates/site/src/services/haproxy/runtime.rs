//! Asks the running HAProxy of every controller about its servers.

use quorate_model::services::statistics;

use super::{ADMIN_SOCKET, SCRIPTS};
use crate::Result;
use crate::host::sh;
use crate::steps::{Run, require};

/// Checks that every HAProxy sends clients to the host. `BACKEND` stands for any host.
pub fn is_served(run: &Run<'_>, backend: &str, host: &str) -> Result<()> {
    let script = sh!(tell_haproxy, ADMIN_SOCKET, "show stat");
    let answers = run.each(&run.controllers(), |host| run.sh(host, &script))?;
    let rows = answers
        .iter()
        .filter_map(|it| statistics::rows(it))
        .flatten();
    let own = rows.filter(|it| it.section == backend && it.name == host);
    let states = Vec::from_iter(own.map(|it| it.state));
    let is_up = !states.is_empty() && states.iter().all(|state| *state == "UP");
    let states = states.join(", ");
    require(
        is_up,
        format!("HAProxy reports {backend} on {host} as {states}"),
    )
}
