//! The ways by which clients come in: the virtual address, the servers' entrances, and a loopback address for the site's own services.

use std::net::{IpAddr, Ipv4Addr};

use super::{Site, in_url};

/// On a site with entrances, each HAProxy listens here for the services of its own host, at their usual ports.
pub const LOOPBACK: IpAddr = IpAddr::V4(Ipv4Addr::new(127, 0, 54, 7));

/// MariaDB, the brokers and the APIs have their usual ports at a server's address, so its entrance has others.
const ENTRANCE_OFFSET: u16 = 20_000;

/// Whose settings are written.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Way {
    /// The site's own services.
    #[default]
    Own,
    /// Clients of the virtual address.
    Address,
    /// Clients of the entrances.
    Entrances,
}

/// Where a client connects.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize)]
pub struct Destination {
    /// A DNS name or an address.
    pub host: String,
    /// The same as it is written before a port.
    pub host_in_url: String,
    pub port: u16,
}

impl Destination {
    pub fn new(host: &str, port: u16) -> Self {
        Self {
            host: host.to_owned(),
            host_in_url: host.parse().map_or_else(|_| host.to_owned(), in_url),
            port,
        }
    }
}

impl std::fmt::Display for Destination {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(formatter, "{}:{}", self.host_in_url, self.port)
    }
}

impl Site {
    /// The same site, for the settings of other clients than its own services.
    pub(crate) fn by(&self, way: Way) -> Self {
        Self {
            way,
            ..self.clone()
        }
    }

    /// The ways for clients outside the site.
    pub(crate) fn ways(&self) -> Vec<Way> {
        let address = self.address.map(|_| Way::Address);
        Vec::from_iter(
            address
                .into_iter()
                .chain(self.entrances.as_ref().map(|_| Way::Entrances)),
        )
    }

    /// Whether MariaDB gets each client's own address, and not HAProxy's.
    pub(crate) fn shows_clients(&self) -> bool {
        self.is_like_one_server() && matches!(self.kind(), super::Kind::Galera)
    }

    /// Whether all is in place for the shortcut, so that one file turns it on or off. Most clients of a control plane are its own hosts.
    pub(crate) fn may_have_shortcut(&self) -> bool {
        self.shows_clients() && self.is_database_site()
    }

    /// Whether the writer's host hands new connections straight to MariaDB. Only HAProxy can make exceptions from TLS.
    pub(crate) fn has_shortcut(&self) -> bool {
        let has_exceptions = self
            .security
            .as_ref()
            .is_some_and(super::tables::security::Settings::has_exceptions);
        self.may_have_shortcut() && !has_exceptions && self.galera.shortcut != Some(false)
    }

    /// Whether its own services connect to their host's HAProxy.
    pub(crate) fn uses_loopback(&self) -> bool {
        self.entrances.is_some() && !self.is_leaving_entrances
    }

    /// Where its own services connect.
    pub(crate) fn own_way_in(&self) -> IpAddr {
        self.address
            .filter(|_| !self.uses_loopback())
            .unwrap_or(LOOPBACK)
    }

    pub(crate) fn entrance_name(&self) -> Option<&str> {
        self.entrances.as_ref()?.name.as_deref()
    }

    /// The way that the catalog has. It has one name or address, unless a database site has none.
    pub(crate) fn main_way(&self) -> Way {
        match self.address {
            Some(_) if self.entrance_name().is_none() || self.is_leaving_entrances => Way::Address,
            _ => Way::Entrances,
        }
    }

    /// The port at the entrances that leads to the service with this port.
    pub(crate) fn entrance_port(&self, port: u16) -> u16 {
        let mut apis = self.services.values().flat_map(|service| &service.apis);
        match (
            apis.find(|api| api.port.get() == port)
                .and_then(|api| api.entrance_port),
            port,
        ) {
            (Some(stated), _) => stated.get(),
            // RabbitMQ's nodes have 25672.
            (None, 5672) => 25_670,
            // Higher ports would be among those of outgoing connections.
            (None, ..12_768) => port + ENTRANCE_OFFSET,
            (None, _) => port - ENTRANCE_OFFSET / 4,
        }
    }

    /// Each server with its entrance to the service with this port.
    pub(crate) fn entrances_to(&self, port: u16) -> Vec<(&str, std::net::SocketAddr)> {
        let servers = self
            .controllers()
            .into_iter()
            .filter(|_| self.entrances.is_some());
        servers
            .map(|host| {
                (
                    host,
                    (self.address_of(host), self.entrance_port(port)).into(),
                )
            })
            .collect()
    }

    /// Where clients of a way reach the service with this port. They may use any; there is at least one.
    pub(crate) fn destinations(&self, way: Way, port: u16) -> Vec<Destination> {
        let at = |address: IpAddr, port| Destination::new(&address.to_string(), port);
        match (way, self.entrance_name()) {
            (Way::Own, _) => vec![at(self.own_way_in(), port)],
            (Way::Address, _) => vec![at(self.virtual_address(), port)],
            (Way::Entrances, Some(name)) => vec![Destination::new(name, self.entrance_port(port))],
            (Way::Entrances, None) => self
                .entrances_to(port)
                .iter()
                .map(|(_, own)| at(own.ip(), own.port()))
                .collect(),
        }
    }

    /// The same for people: all ways, and the database's name in the place of the virtual address.
    pub(crate) fn client_addresses(&self, port: u16) -> Vec<String> {
        let name = self
            .security
            .as_ref()
            .and_then(|security| security.database_names.first());
        let of_way = |way| match name.filter(|_| way == Way::Address) {
            Some(name) => vec![Destination::new(name, port)],
            None => self.destinations(way, port),
        };
        self.ways()
            .into_iter()
            .flat_map(of_way)
            .map(|destination| destination.to_string())
            .collect()
    }

    /// The first of them, for the clients whose settings are written.
    pub(crate) fn destination(&self, port: u16) -> Destination {
        self.destinations(self.way, port).swap_remove(0)
    }
}
