//! The ports on which services listen. HAProxy's sections, advice about firewalls and the manual's list of ports follow from them.

use std::borrow::Cow;

use serde::Serialize;

/// A TCP port of a service.
#[derive(Debug, Clone)]
pub struct Endpoint {
    pub port: u16,
    /// What it is for, as the manual says it.
    pub purpose: Cow<'static, str>,
    pub reach: Reach,
}

/// Who connects to an endpoint.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Reach {
    /// Services on the same host.
    Local,
    Controllers,
    /// All hosts of the site.
    Hosts,
    /// Clients, at the virtual address, which moves with the service.
    Moving,
    /// Clients, at the virtual address, through the section of HAProxy with this name.
    Balanced(Cow<'static, str>, Balancing),
}

/// How HAProxy chooses among the hosts.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(tag = "kind", rename_all = "lowercase")]
pub enum Balancing {
    /// All clients go to the one server that the cluster enables.
    Writer {
        check_port: u16,
        connections_max: u64,
    },
    /// Connections go in turn to the brokers.
    Brokers,
    /// Requests go in turn to the controllers that answer `GET health` at `own_port`.
    Http {
        own_port: u16,
        health: String,
        /// Paths to which a POST may be sent twice.
        repeatable: Vec<String>,
    },
}

impl Endpoint {
    pub const fn new(port: u16, purpose: &'static str, reach: Reach) -> Self {
        Self {
            port,
            purpose: Cow::Borrowed(purpose),
            reach,
        }
    }

    /// Its ports, each with whether it is at the virtual address or at a host's own.
    pub fn places(&self) -> Vec<(bool, u16)> {
        match self.reach {
            Reach::Balanced(_, Balancing::Http { own_port, .. }) => {
                vec![(true, self.port), (false, own_port)]
            }
            Reach::Balanced(..) => vec![(true, self.port), (false, self.port)],
            Reach::Moving => vec![(true, self.port)],
            _ => vec![(false, self.port)],
        }
    }

    /// A clause such as "TCP ports 1, 2 and 3 are open between the hosts".
    pub fn open_between_hosts(endpoints: &[Self]) -> String {
        let mut ports = Vec::from_iter(endpoints.iter().map(|it| it.port));
        ports.sort_unstable();
        let ports = Vec::from_iter(ports.iter().map(u16::to_string));
        match &ports[..] {
            [others @ .., last] if !others.is_empty() => format!(
                "TCP ports {} and {last} are open between the hosts",
                others.join(", ")
            ),
            one => format!("TCP port {} is open between the hosts", one.concat()),
        }
    }
}
