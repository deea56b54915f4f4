//! The ports on which services listen. HAProxy's sections, advice about firewalls and the manual's list of ports follow from them.

use std::borrow::Cow;

use serde::Serialize;

use crate::file::Site;

/// A port of a service.
#[derive(Debug, Clone)]
pub struct Endpoint {
    pub port: u16,
    /// What it is for, as the manual says it.
    pub purpose: Cow<'static, str>,
    pub reach: Reach,
    pub is_udp: bool,
}

/// One of the sockets of an endpoint.
#[derive(Debug, Clone, Copy)]
pub struct Place {
    pub at: At,
    pub port: u16,
    pub audience: Audience,
}

/// The address of a socket.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum At {
    OwnAddress,
    /// All addresses of a server.
    Entrance,
    VirtualAddress,
}

/// Who needs to reach a socket.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Audience {
    Host,
    /// The hosts that are not witnesses.
    Servers,
    Hosts,
    /// The hosts, and the clients of the database and the brokers.
    Clients,
    /// The second site's servers.
    OtherSite,
    Anyone,
}

/// Who connects to an endpoint.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Reach {
    /// Services on the same host.
    Local,
    Controllers,
    /// All hosts of the site.
    Hosts,
    /// The second site's servers.
    OtherSite,
    /// Anyone, at the hosts' own addresses.
    Anyone,
    /// Clients, at the virtual address, which moves with the service.
    Moving,
    /// Clients, at the virtual address and the entrances, through the section of HAProxy with this name.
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
    /// Clients go to the other synced servers, or to the writer if there is none.
    Readers {
        own_port: u16,
        check_port: u16,
        connections_max: u64,
    },
    /// Connections go in turn to the brokers.
    Brokers,
    /// Requests go in turn to the controllers that answer `GET health` at `own_port`.
    Http {
        own_port: u16,
        /// With TLS, other controllers connect here, and the host's own HAProxy passes the requests on.
        tls_port: Option<u16>,
        health: String,
        /// Paths to which a POST may be sent twice.
        repeatable: Vec<String>,
        /// How many requests a server works on at once, if that is known. HAProxy queues the others.
        requests_max: Option<u16>,
    },
}

impl Endpoint {
    pub const fn new(port: u16, purpose: &'static str, reach: Reach) -> Self {
        Self {
            port,
            purpose: Cow::Borrowed(purpose),
            reach,
            is_udp: false,
        }
    }

    pub fn places(&self, site: &Site) -> Vec<Place> {
        let own = |port, audience| Place {
            at: At::OwnAddress,
            port,
            audience,
        };
        let shared = |audience| {
            let at_address = site.address.map(|_| (At::VirtualAddress, self.port));
            let at_entrance = site
                .entrances
                .as_ref()
                .map(|_| (At::Entrance, site.entrance_port(self.port)));
            at_address
                .into_iter()
                .chain(at_entrance)
                .map(move |(at, port)| Place { at, port, audience })
        };
        match self.reach {
            Reach::Balanced(
                _,
                Balancing::Http {
                    own_port, tls_port, ..
                },
            ) => shared(Audience::Anyone)
                .chain([own(tls_port.unwrap_or(own_port), Audience::Servers)])
                .chain(tls_port.map(|_| own(own_port, Audience::Host)))
                .collect(),
            Reach::Moving | Reach::Balanced(_, Balancing::Readers { .. }) => {
                shared(Audience::Clients).collect()
            }
            Reach::Balanced(..) => shared(Audience::Clients)
                .chain([own(self.port, Audience::Servers)])
                .collect(),
            Reach::Local => vec![own(self.port, Audience::Host)],
            Reach::Controllers => vec![own(self.port, Audience::Servers)],
            Reach::Hosts => vec![own(self.port, Audience::Hosts)],
            Reach::OtherSite => vec![own(self.port, Audience::OtherSite)],
            Reach::Anyone => vec![own(self.port, Audience::Anyone)],
        }
    }

    pub fn purpose_at(&self, place: Place) -> String {
        match place.at {
            At::Entrance => format!("{}, at the entrance", self.purpose),
            At::OwnAddress | At::VirtualAddress => self.purpose.to_string(),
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
