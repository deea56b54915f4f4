//! Asks the running HAProxy of every controller about its servers.

use quorate_model::services::statistics;
use quorate_probe::haproxy::TLS_REFUSAL;

use crate::Result;
use crate::host::sh;
use crate::steps::{Run, require};

const SCRIPTS: &str = include_str!("haproxy.sh");

pub const UNIT: &str = "haproxy";
pub const SETTINGS_FILE: &str = "/etc/haproxy/haproxy.cfg";
/// HAProxy's runtime API.
pub const ADMIN_SOCKET: &str = "/run/haproxy-admin.sock";

/// Checks that no HAProxy runs without the filter that requires TLS of the database's clients, and that no client can go past it.
pub fn checks_tls(run: &Run<'_>) -> Result<()> {
    let question = format!("get var {TLS_REFUSAL}");
    let script = sh!(tell_haproxy, ADMIN_SOCKET, question);
    let check = |host: &str| {
        require(
            !run.succeeds(host, &sh!(has_shortcut))?,
            format!("{host} still hands clients straight to its database"),
        )?;
        let answer = run.sh(host, &script)?;
        require(
            answer.is_empty() || answer.starts_with(TLS_REFUSAL),
            format!("HAProxy on {host} has not loaded its new settings"),
        )
    };
    run.each(&run.controllers(), check).map(drop)
}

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
