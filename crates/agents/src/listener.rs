//! The `tcp_port` attribute of a monitor: a unit that is active but accepts no clients has failed.

use std::num::NonZeroU16;

use quorate_core::api::event::AgentCall;

/// The kernel's number for the state LISTEN.
const LISTEN: &str = "0A";

/// The port that a recurring monitor must find open. A probe has none: it must report a unit that runs as running.
pub(crate) fn required_port(call: &AgentCall) -> Result<Option<NonZeroU16>, String> {
    let mut parameters = call.parameters.iter().filter(|_| call.interval_ms > 0);
    let Some((name, value)) = parameters.find(|(name, _)| name == "tcp_port") else {
        return Ok(None);
    };
    let invalid = |_| format!("{name} must be between 1 and 65535, found `{value}`");
    value.parse().map(Some).map_err(invalid)
}

/// Whether a process on this host listens on the port. No connection is made, so the service logs nothing.
pub(crate) fn is_open(port: NonZeroU16) -> bool {
    let tables = ["/proc/net/tcp", "/proc/net/tcp6"].into_iter();
    let mut tables = tables.filter_map(|path| std::fs::read_to_string(path).ok());
    let suffix = format!(":{port:04X}");
    let is_listener = |line: &str| {
        let mut columns = line.split_whitespace().skip(1).step_by(2);
        columns.next().is_some_and(|local| local.ends_with(&suffix))
            && columns.next() == Some(LISTEN)
    };
    tables.any(|table| table.lines().any(is_listener))
}
