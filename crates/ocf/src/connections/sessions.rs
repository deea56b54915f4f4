//! Halts pooled database sessions between two transactions, before their address moves.
//!
//! The traffic is encrypted, so a pause after the server's answer counts as the end of a transaction. The kernel drops what the client
//! sends after such a pause. That is the pool's test of the connection, which it repeats on a new one.

use std::io;
use std::net::IpAddr;
use std::process::Command;
use std::time::{Duration, Instant};

use super::drain::{POLL_EVERY, Ports, list_of};
use super::output;

const PAUSE: Duration = Duration::from_millis(250);

/// The kernel's list of the sessions that are in use.
pub(super) struct Sessions {
    ports: Ports,
    since: Instant,
}

impl Sessions {
    /// The rules expire after `lifetime`.
    pub fn observe(ports: Ports, clients: &[IpAddr], lifetime: Duration) -> io::Result<Self> {
        let (table, ip, address, numbers, clients) = (
            ports.table(),
            ports.family(),
            ports.address,
            list_of(&ports.ports),
            list_of(clients),
        );
        let (version, lifetime_s, pause_ms) = (
            if address.is_ipv4() { 4 } else { 6 },
            lifetime.as_secs(),
            PAUSE.as_millis(),
        );
        let rules = format!(
            "table {table} {{
            set ports {{ type inet_service; timeout {lifetime_s}s; elements = {{ {numbers} }}; }}
            set halted {{ type inet_service; }}
            set busy {{ type ipv{version}_addr . inet_service; flags dynamic, timeout; }}
            chain client {{
                tcp flags & (fin | rst) != 0 update @busy {{ {ip} saddr . tcp sport timeout 10ms }} accept
                tcp dport @halted {ip} saddr . tcp sport != @busy drop
                tcp flags & psh != 0 update @busy {{ {ip} saddr . tcp sport timeout {lifetime_s}s }}
            }}
            chain input {{
                type filter hook input priority -10
                {ip} daddr {address} {ip} saddr {{ {clients} }} tcp dport @ports jump client
            }}
            chain output {{
                type filter hook output priority -10
                {ip} saddr {address} {ip} daddr {{ {clients} }} tcp sport @ports tcp flags & psh != 0 update @busy {{ {ip} daddr . tcp dport timeout {pause_ms}ms }}
            }}
            }}"
        );
        output(Command::new("nft").arg(ports.removal() + &rules))?;
        Ok(Self {
            ports,
            since: Instant::now(),
        })
    }

    /// Returns when all sessions are halted, or after `patience`.
    pub fn halt(self, patience: Duration) -> io::Result<()> {
        std::thread::sleep(PAUSE.saturating_sub(self.since.elapsed()));
        let (table, began) = (self.ports.table(), Instant::now());
        let nft = |line: String| output(Command::new("nft").arg(line));
        nft(format!(
            "add element {table} halted {{ {} }}",
            list_of(&self.ports.ports)
        ))?;
        while began.elapsed() < patience
            && nft(format!("list set {table} busy"))?.contains("elements")
        {
            std::thread::sleep(POLL_EVERY);
        }
        Ok(())
    }
}
