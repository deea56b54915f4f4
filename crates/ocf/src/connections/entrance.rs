//! `ocf:quorate:entrance`: opens and closes the ports at which a server takes clients at its own address.
//!
//! HAProxy listens there. A stop first refuses the health checks, so that load balancers leave before the clients' ports close.

use std::net::IpAddr;
use std::process::Command;
use std::time::{Duration, Instant};

use super::drain::{POLL_EVERY, list_of};
use super::drain_agent::is_unfit;
use super::output;
use crate::call::{
    Agent, Call, Code, Failure, Outcome, Parameter, remove_file, run_file, write_file,
};

const TABLE: &str = "inet quorate_entrance";

pub const AGENT: Agent = Agent {
    name: "entrance",
    summary: "Opens a server's own ports for clients, and closes them in order",
    parameters: &[&[
        Parameter(
            "health_port",
            None,
            "The TCP port that load balancers check.",
        ),
        Parameter(
            "ports",
            None,
            "The TCP ports of the clients, separated by spaces.",
        ),
        Parameter(
            "request_ports",
            Some(""),
            "Those of `ports` whose connections end after one request.",
        ),
        Parameter(
            "aliases",
            Some(""),
            "Pairs FROM:TO. Connections to a port FROM go to the port TO, unless they come from `servers`.",
        ),
        Parameter(
            "servers",
            Some(""),
            "The addresses of all hosts that have an entrance.",
        ),
        Parameter(
            "notice",
            Some("3s"),
            "How long load balancers need to notice that the health port is closed.",
        ),
        Parameter("drain", Some("6s"), "How long requests get to finish."),
    ]],
    reloadable: &[
        "health_port",
        "ports",
        "request_ports",
        "aliases",
        "servers",
        "notice",
        "drain",
    ],
    timeout_s: 60,
    act: |call, action| match action {
        "start" | "reload" => Some(start(call)),
        "stop" => Some(stop(call)),
        "monitor" | "status" => Some(monitor(call)),
        "validate-all" => Some(Settings::of(call).map(drop)),
        _ => None,
    },
};

/// A port that also leads to one of the entrance's.
struct Alias {
    from: u16,
    to: u16,
}

impl std::str::FromStr for Alias {
    type Err = std::num::ParseIntError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let (from, to) = text.split_once(':').unwrap_or((text, ""));
        Ok(Self {
            from: from.parse()?,
            to: to.parse()?,
        })
    }
}

struct Settings {
    health_port: u16,
    ports: Vec<u16>,
    request_ports: Vec<u16>,
    aliases: Vec<Alias>,
    servers: Vec<IpAddr>,
    notice: Duration,
    drain: Duration,
}

impl Settings {
    fn of(call: &Call) -> Outcome<Self> {
        Ok(Self {
            health_port: call.parsed("health_port")?,
            ports: call.words("ports")?,
            request_ports: call.words("request_ports")?,
            aliases: call.words("aliases")?,
            servers: call.words("servers")?,
            notice: call.duration("notice")?,
            drain: call.duration("drain")?,
        })
    }

    /// The commands for `nft` that replace the table with one that refuses new connections at the `closed` ports.
    fn rules(&self, closed: &[u16]) -> String {
        let mut text = format!("table {TABLE}; delete table {TABLE}; table {TABLE} {{\n");
        if let Some(first) = self.servers.first().filter(|_| !self.aliases.is_empty()) {
            let (ip, servers) = (
                if first.is_ipv4() { "ip" } else { "ip6" },
                list_of(&self.servers),
            );
            text += "chain prerouting { type nat hook prerouting priority -105\n";
            for Alias { from, to } in &self.aliases {
                text += &format!(
                    "tcp dport {from} {ip} daddr {{ {servers} }} {ip} saddr != {{ {servers} }} fib daddr type local redirect to :{to}\n"
                );
            }
            text += "}\n";
        }
        if !closed.is_empty() {
            text += "chain input { type filter hook input priority -10\n";
            // The shortcut has changed the port by now.
            for port in ["tcp dport", "ct original proto-dst"] {
                text += &format!(
                    "tcp flags & (syn | ack) == syn {port} {{ {} }} reject with tcp reset\n",
                    list_of(closed)
                );
            }
            text += "}\n";
        }
        text + "}"
    }

    fn load(&self, closed: &[u16]) -> std::io::Result<()> {
        output(Command::new("nft").arg(self.rules(closed))).map(drop)
    }

    fn has_requests(&self) -> std::io::Result<bool> {
        let filter = Vec::from_iter(
            self.request_ports
                .iter()
                .map(|port| format!("sport = :{port}")),
        );
        let list = || {
            output(Command::new("ss").args(["-Htn", "state", "established", &filter.join(" or ")]))
        };
        Ok(!filter.is_empty() && !list()?.trim().is_empty())
    }

    fn close(&self, call: &Call) -> std::io::Result<()> {
        let is_planned = is_planned(call);
        if is_planned {
            self.load(&[self.health_port])?;
            std::thread::sleep(self.notice.min(call.remaining() / 2));
        }
        self.load(&[&self.ports[..], &[self.health_port]].concat())?;
        let deadline = Instant::now() + self.drain.min(call.remaining() / 2);
        while is_planned && Instant::now() < deadline && self.has_requests()? {
            std::thread::sleep(POLL_EVERY);
        }
        Ok(())
    }
}

/// Whether this entrance still serves its clients, so that waiting helps them.
fn is_planned(call: &Call) -> bool {
    let has_lease = crate::daemon::state().is_ok_and(|(state, local)| {
        let own = state.node(&local.name.as_str().into());
        local.has_quorum && own.is_some_and(|node| !node.has_revoked(&call.resource))
    });
    has_lease && !is_unfit()
}

fn start(call: &Call) -> Outcome {
    let opened = Settings::of(call)?.load(&[]);
    opened.map_err(|error| Failure::new(Code::NotInstalled, error.to_string()))?;
    write_file(&run_file(&call.resource, "started"), "")
}

/// Rules that cannot be loaded are no reason to fence: the ports close with HAProxy, or with the lease.
fn stop(call: &Call) -> Outcome {
    let started = run_file(&call.resource, "started");
    if started.exists()
        && let Err(failure) =
            Settings::of(call).and_then(|settings| settings.close(call).map_err(Failure::error))
    {
        eprintln!("Cannot close the entrance: {}", failure.reason);
    }
    remove_file(&started)
}

/// Also restores the table after a flush of all rules.
fn monitor(call: &Call) -> Outcome {
    if !run_file(&call.resource, "started").exists() {
        return Err(Failure::not_running());
    }
    match output(Command::new("nft").arg(format!("list table {TABLE}"))) {
        Ok(_) => Ok(()),
        Err(_) => Settings::of(call)?.load(&[]).map_err(Failure::error),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_alias_leaves_the_servers_alone_and_stays_while_the_ports_are_closed() {
        let settings = Settings {
            health_port: 5412,
            ports: vec![23306],
            request_ports: Vec::new(),
            aliases: vec!["3306:23306".parse().unwrap()],
            servers: vec![[10, 0, 1, 1].into(), [10, 0, 2, 2].into()],
            notice: Duration::ZERO,
            drain: Duration::ZERO,
        };
        let alias = "ip saddr != { 10.0.1.1, 10.0.2.2 } fib daddr type local redirect to :23306";
        let (open, closed) = (settings.rules(&[]), settings.rules(&[23306, 5412]));
        assert!(open.contains(alias) && !open.contains("reject"), "{open}");
        assert!(
            closed.contains(alias) && closed.contains("tcp dport { 23306, 5412 }"),
            "{closed}"
        );
        assert!("3306".parse::<Alias>().is_err());
    }
}
