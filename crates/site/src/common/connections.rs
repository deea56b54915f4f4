//! The drain of clients' connections before a unit stops.

use std::net::IpAddr;

use crate::template::template;

/// Lines for a unit's `[Service]` section. With them, each stop first sends new clients elsewhere, and waits `wait_s` for the others.
pub fn drain_before_stop(address: IpAddr, ports: &[u16], wait_s: u32) -> String {
    template!(Systemd, "drain.service", {"address": crate::file::in_url(address), "ports": ports, "wait_s": wait_s})
}
