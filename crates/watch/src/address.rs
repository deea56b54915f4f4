//! The virtual address on its holder: it is put back if something removes it, and announced again and again. Other hosts drop it.

use std::net::{IpAddr, Ipv6Addr, UdpSocket};

use quorate_core::api::admin::Request;
use quorate_node::clock;
use quorate_probe::settings::Address;
use quorate_status::galera::roster::{is_managed_on, standing};

use crate::board::Board;
use crate::decide::Lasting;
use crate::decide::address::Presence;
use crate::{cluster, host};

/// IPaddr2 repeats its announcement with each monitor, but only for IPv4.
const ANNOUNCE_EVERY_MS: u64 = 5_000;

/// Longer than a start takes to show in the cluster's state.
const LEFT_OVER_MS: u64 = 5_000;

#[derive(Default)]
pub struct Holder {
    left_over: Lasting,
    presence: Presence,
    unannounced: Lasting,
}

impl Holder {
    pub fn check(&mut self, board: &Board, own: &Address) {
        let Some(view) = board.view().filter(|view| view.local.has_quorum) else {
            return;
        };
        let (started_wall_ms, now_ms) = (view.started_wall_ms(&own.resource), clock::mono().0);
        let is_local = UdpSocket::bind((own.ip, 0)).is_ok();
        let is_present = started_wall_ms.is_some() && is_local;
        // The agents of clouds call an address stopped once it is routed elsewhere, and leave it on the interface.
        if self.left_over.reaches(
            is_local && belongs_elsewhere(&view, &own.resource),
            now_ms,
            LEFT_OVER_MS,
        ) {
            self.left_over = Lasting::default();
            remove(own.ip);
        }
        if self.presence.is_gone(started_wall_ms, is_present, now_ms) {
            let request = Request::Restart {
                resource: own.resource.clone(),
                node: Some(view.name()),
                who: "quorate watch, because the address was removed from its interface".to_owned(),
            };
            if let Err(reason) = cluster::ask(board, &request) {
                eprintln!("Cannot restart {}: {reason}.", own.resource);
            }
        }
        if let IpAddr::V6(address) = own.ip
            && self
                .unannounced
                .reaches(is_present, now_ms, ANNOUNCE_EVERY_MS)
        {
            self.unannounced = Lasting::default();
            announce(address);
        }
    }
}

/// Whether another host holds the resource, and the cluster has nothing to do with it here.
fn belongs_elsewhere(view: &cluster::View, resource: &str) -> bool {
    let holders = view.state.holders.get(resource);
    view.local.transition.is_none()
        && holders.is_some_and(|nodes| !nodes.is_empty() && !nodes.contains_key(&view.name()))
        && is_managed_on(
            &standing(&view.state, &view.local),
            resource,
            &view.local.name,
        )
}

/// A host that permits binding to any address has nothing to remove.
fn remove(address: IpAddr) {
    let address = address.to_string();
    let shown =
        host::output(["ip", "-oneline", "address", "show", "to", &address]).unwrap_or_default();
    for line in shown.lines() {
        if let [_, interface, _, network, ..] = Vec::from_iter(line.split_whitespace())[..] {
            match host::output(["ip", "address", "delete", network, "dev", interface]) {
                Ok(_) => {
                    eprintln!("Removed {address} from {interface}, because another host holds it.");
                }
                Err(error) => eprintln!("Cannot remove {address} from {interface}: {error}."),
            }
        }
    }
}

/// The next one follows soon, so a failure needs no report.
fn announce(address: Ipv6Addr) -> Option<()> {
    let table = std::fs::read_to_string("/proc/net/if_inet6").ok()?;
    let line = table
        .lines()
        .find(|line| line.starts_with(&format!("{:032x}", address.to_bits())))?;
    let [_, index, .., name] = Vec::from_iter(line.split_whitespace())[..] else {
        return None;
    };
    let hardware = std::fs::read_to_string(format!("/sys/class/net/{name}/address")).ok()?;
    let hardware = Vec::from_iter(
        hardware
            .trim()
            .split(':')
            .filter_map(|byte| u8::from_str_radix(byte, 16).ok()),
    );
    quorate_probe::echo::advertise(
        address,
        u32::from_str_radix(index, 16).ok()?,
        hardware.try_into().ok()?,
    )
    .ok()
}
