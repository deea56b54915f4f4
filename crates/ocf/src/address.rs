//! `ocf:quorate:address`: an IPv4 address on the interface of its network.
//!
//! It moves with every change of the writer, and new connections wait meanwhile. IPaddr2 starts dozens of programs for the same work.

use std::net::Ipv4Addr;
use std::path::Path;
use std::process::{Command, Stdio};

use crate::call::{Agent, Call, Code, Failure, Outcome, Parameter, run_file};
use crate::connections::output;

/// Where the package `resource-agents` has the program that announces an address.
const SEND_ARP: [&str; 3] = [
    "/usr/libexec/heartbeat/send_arp",
    "/usr/lib/heartbeat/send_arp",
    "/usr/lib64/heartbeat/send_arp",
];

pub const AGENT: Agent = Agent {
    name: "address",
    summary: "A virtual IPv4 address on one of the host's networks. Each monitor announces it again",
    parameters: &[&[Parameter("ip", None, "The address.")]],
    reloadable: &[],
    timeout_s: 20,
    act: |call, action| match action {
        "start" => Some(start(call)),
        "stop" => Some(stop(call)),
        "monitor" | "status" => Some(monitor(call)),
        "validate-all" => Some(call.parsed::<Ipv4Addr>("ip").map(drop)),
        _ => None,
    },
};

/// An interface, and the length of a network's prefix on it.
#[derive(Debug, PartialEq, Eq)]
struct Place {
    interface: String,
    prefix: u8,
}

fn ip(words: &[&str]) -> Outcome<String> {
    output(Command::new("ip").args(["-4", "-oneline"]).args(words)).map_err(Failure::error)
}

/// Reads lines such as `4: eth0 inet 192.0.2.9/24 ...`.
fn of_addresses(text: &str) -> Vec<Place> {
    let place = |line: &str| {
        let [_, interface, _, address, ..] = Vec::from_iter(line.split_whitespace())[..] else {
            return None;
        };
        Some(Place {
            interface: interface.to_owned(),
            prefix: address.split_once('/')?.1.parse().ok()?,
        })
    };
    text.lines().filter_map(place).collect()
}

/// The most exact of routes such as `192.0.2.0/24 dev eth0 ...`.
fn of_routes(text: &str) -> Option<Place> {
    let place = |line: &str| {
        let [network, "dev", interface, ..] = Vec::from_iter(line.split_whitespace())[..] else {
            return None;
        };
        let prefix = network.split_once('/').map_or(
            network.parse::<Ipv4Addr>().ok().map(|_| 32),
            |(_, length)| length.parse().ok(),
        )?;
        Some(Place {
            interface: interface.to_owned(),
            prefix,
        })
    };
    text.lines()
        .filter_map(place)
        .min_by_key(|place| std::cmp::Reverse(place.prefix))
}

/// An invalid address is nowhere, so that its probe and its stop succeed.
fn places(call: &Call) -> Outcome<Vec<Place>> {
    match call.parsed::<Ipv4Addr>("ip") {
        Ok(address) => Ok(of_addresses(&ip(&[
            "address",
            "show",
            "to",
            &address.to_string(),
        ])?)),
        Err(_) => Ok(Vec::new()),
    }
}

/// One build of the program lingers for a second after its packet, so it is not waited for.
fn announce(call: &Call, place: &Place) -> Outcome {
    let program = SEND_ARP.into_iter().find(|path| Path::new(path).exists());
    let program = program.ok_or_else(|| {
        Failure::new(
            Code::NotInstalled,
            "send_arp is missing; install resource-agents",
        )
    })?;
    // It removes this file when it ends.
    let file = run_file(&call.resource, "send_arp");
    file.parent()
        .map(std::fs::create_dir_all)
        .transpose()
        .map_err(Failure::error)?;
    let mut command = Command::new(program);
    command
        .args(["-i", "200", "-r", "1", "-p"])
        .arg(file)
        .args([
            &place.interface,
            &call.get("ip"),
            "auto",
            "not_used",
            "not_used",
        ]);
    command
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()
        .map(drop)
        .map_err(Failure::error)
}

fn start(call: &Call) -> Outcome {
    let address = call.parsed::<Ipv4Addr>("ip")?.to_string();
    if let Some(place) = places(call)?.first() {
        return announce(call, place);
    }
    let routes = ip(&["route", "list", "match", &address, "scope", "link"])?;
    let place = of_routes(&routes)
        .ok_or_else(|| Failure::error(format!("no network of this host contains {address}")))?;
    ip(&[
        "address",
        "add",
        &format!("{address}/{}", place.prefix),
        "broadcast",
        "+",
        "dev",
        &place.interface,
    ])?;
    announce(call, &place)
}

fn stop(call: &Call) -> Outcome {
    let remove = |place: &Place| {
        ip(&[
            "address",
            "delete",
            &format!("{}/{}", call.get("ip"), place.prefix),
            "dev",
            &place.interface,
        ])
        .map(drop)
    };
    places(call)?.iter().try_for_each(remove)
}

/// A probe announces nothing: it can find the address on a host that is about to give it up.
fn monitor(call: &Call) -> Outcome {
    let place = places(call)?.pop().ok_or_else(Failure::not_running)?;
    if std::env::var("OCF_RESKEY_CRM_meta_interval").is_ok_and(|interval| interval != "0") {
        let _ = announce(call, &place);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_address_goes_onto_the_most_exact_network() {
        let place = |prefix| Place {
            interface: "eth0.7".to_owned(),
            prefix,
        };
        let routes = "default dev ppp0\n10.0.0.0/8 dev eth1 proto kernel\n10.0.0.0/24 dev eth0.7 proto kernel src 10.0.0.1 linkdown\n10.0.0.0/24 dev eth2 metric 9";
        assert_eq!(
            [
                of_routes(routes),
                of_routes("10.0.0.9 dev eth0.7"),
                of_routes("default dev ppp0")
            ],
            [Some(place(24)), Some(place(32)), None]
        );
        assert_eq!(
            of_addresses(
                "4: eth0.7    inet 10.0.0.9/24 brd 10.0.0.255 scope global secondary eth0.7\\  valid_lft forever"
            ),
            [place(24)]
        );
    }
}
