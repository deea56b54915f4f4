//! The ports on which services listen. HAProxy's sections, advice about firewalls and the manual's list of ports follow from them.

use serde::Serialize;

/// A TCP port of a service.
#[derive(Debug, Clone, Copy)]
pub struct Endpoint {
    pub port: u16,
    /// What it is for, as the manual says it.
    #[cfg_attr(not(test), expect(dead_code))]
    pub purpose: &'static str,
    pub reach: Reach,
}

/// Who connects to an endpoint.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Reach {
    /// Services on the same host.
    Local,
    Controllers,
    /// All hosts of the site.
    Hosts,
    /// Clients, at each host's own address.
    Clients,
    /// Clients, at the virtual address, which moves with the service.
    Moving,
    /// Clients, at the virtual address, through the section of HAProxy with this name.
    Balanced(&'static str, Balancing),
}

/// How HAProxy chooses among the controllers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(tag = "kind", rename_all = "lowercase")]
pub enum Balancing {
    /// All clients go to the one server that the cluster enables.
    Writer {
        check_port: u16,
        connections_max: u64,
    },
    /// Requests go in turn to the servers that answer `GET /`.
    Http,
}

impl Endpoint {
    pub const fn new(port: u16, purpose: &'static str, reach: Reach) -> Self {
        Self {
            port,
            purpose,
            reach,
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
