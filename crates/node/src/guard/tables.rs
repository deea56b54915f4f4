//! The nftables tables of the guard. `nft` loads their rules, and netlink renews their sets.

use std::collections::BTreeSet;
use std::io::{self, ErrorKind, Write};
use std::net::IpAddr;
use std::process::{Command, Stdio};

use quorate_core::api::guard::Guard;

use super::netlink::{Batch, Family, Socket};
use crate::clock;
use quorate_core::base::ids::Millis;

const RULES: &str = include_str!("tables.nft");

/// The kernel counts a timeout from the arrival of the request, and this process can be frozen just before it sends one. So a renewal
/// also deletes a ticket that was made before the clock was read, and fails as a whole if that has expired.
const TICKET_MS: u64 = 30;
/// The ticket's life, and one tick of the slowest kernel for each of the two timeouts.
const MARGIN_MS: u64 = TICKET_MS + 20;
/// Attempts after the rules were loaded.
const ATTEMPTS: usize = 10;

/// How often the rules are counted.
const COUNT_EVERY_MS: u64 = 900;

/// The kernel's guard.
#[derive(Default)]
pub struct Tables {
    socket: Option<Socket>,
    /// Whether this process has loaded the rules or removed them.
    is_loaded: Option<bool>,
    counted_at: Millis,
    /// What the sets have.
    written: Option<Guard>,
}

impl Tables {
    /// Replaces the guard.
    pub fn write(&mut self, guard: &Guard) -> io::Result<()> {
        let written = self.written.take();
        if guard.is_empty() {
            self.remove();
            return Ok(());
        }
        let has_rules = self.has_rules();
        // Each change makes other programs that are reading a ruleset begin again, so there is none without need.
        let is_current = has_rules && !guard.holds_any() && written.as_ref() == Some(guard);
        // An earlier daemon's tables are renewed before `nft` takes its time.
        let is_renewed = is_current
            || self
                .renew(guard, || ())
                .or_else(|_| self.renew(guard, || ()))
                .is_ok();
        if !(is_renewed && has_rules) {
            load()?;
            self.is_loaded = Some(true);
            (1..ATTEMPTS).fold(self.renew(guard, || ()), |result, _| {
                result.or_else(|_| self.renew(guard, || ()))
            })?;
        }
        self.written = Some(guard.clone());
        Ok(())
    }

    /// Whether this process has loaded the rules, and they were all there a moment ago. `nft flush table` leaves only the sets.
    fn has_rules(&mut self) -> bool {
        let now = clock::mono();
        if self.is_loaded != Some(true) || now.since(self.counted_at) < COUNT_EVERY_MS {
            return self.is_loaded == Some(true);
        }
        self.counted_at = now;
        let found = Socket::open().and_then(Socket::count_rules);
        found.is_ok_and(|count| count == RULES.matches("\nadd rule ").count())
    }

    /// Fills the sets. `delay` runs between the reading of the clock and the request, where a test stands in for a freeze.
    pub fn renew(&mut self, guard: &Guard, delay: impl FnOnce()) -> io::Result<()> {
        let ticket = [crate::pki::random::<4>().to_vec()];
        let mut batch = Batch::default();
        batch.add(Family::Inet, "tickets", &ticket, Some(TICKET_MS));
        self.commit(batch)?;

        let left_ms = guard.until.since(clock::mono()).saturating_sub(MARGIN_MS);
        let mut batch = Batch::default();
        batch.delete(Family::Inet, "tickets", &ticket);
        for (family, version) in [(Family::Inet, 4), (Family::Inet, 6), (Family::Arp, 4)] {
            let (guarded, held) = (format!("guarded{version}"), format!("held{version}"));
            batch.flush(family, &guarded);
            batch.add(family, &guarded, &keys(&guard.addresses, version), None);
            batch.flush(family, &held);
            // A timeout that rounds to no tick would never expire.
            if left_ms >= TICKET_MS {
                batch.add(family, &held, &keys(&guard.held, version), Some(left_ms));
            }
        }
        // The tables of an earlier version have no sets of ports.
        if self.is_loaded == Some(true) || !guard.ports.is_empty() {
            let keys = |ports: &BTreeSet<u16>| {
                Vec::from_iter(ports.iter().map(|port| port.to_be_bytes().to_vec()))
            };
            batch.flush(Family::Inet, "guarded_ports");
            batch.add(Family::Inet, "guarded_ports", &keys(&guard.ports), None);
            batch.flush(Family::Inet, "held_ports");
            if left_ms >= TICKET_MS {
                batch.add(
                    Family::Inet,
                    "held_ports",
                    &keys(&guard.held_ports),
                    Some(left_ms),
                );
            }
        }
        delay();
        self.commit(batch)
    }

    fn remove(&mut self) {
        if self.is_loaded.replace(false) != Some(false) {
            for family in [Family::Inet, Family::Arp] {
                let mut batch = Batch::default();
                batch.delete_table(family);
                // Most hosts have no such table.
                let _ = self.commit(batch);
            }
        }
    }

    fn commit(&mut self, batch: Batch) -> io::Result<()> {
        let socket = self.socket.take().map_or_else(Socket::open, Ok)?;
        self.socket.insert(socket).commit(batch)
    }
}

fn keys(addresses: &BTreeSet<IpAddr>, version: u8) -> Vec<Vec<u8>> {
    let key = |address: &IpAddr| match address {
        IpAddr::V4(it) => (version == 4).then(|| it.octets().to_vec()),
        IpAddr::V6(it) => (version == 6).then(|| it.octets().to_vec()),
    };
    addresses.iter().filter_map(key).collect()
}

fn load() -> io::Result<()> {
    let mut command = Command::new("nft");
    command
        .args(["-f", "-"])
        .stdin(Stdio::piped())
        .stdout(Stdio::null())
        .stderr(Stdio::piped());
    let mut child = command.spawn().map_err(|error| match error.kind() {
        ErrorKind::NotFound => io::Error::other("`nft` is not installed"),
        _ => error,
    })?;
    let written = child
        .stdin
        .take()
        .map_or(Ok(()), |mut it| it.write_all(RULES.as_bytes()));
    let output = child.wait_with_output()?;
    if output.status.success() {
        return written;
    }
    let message = String::from_utf8_lossy(&output.stderr);
    Err(io::Error::other(format!(
        "`nft` failed: {}",
        message.lines().next().unwrap_or_default()
    )))
}
