//! Who may reach each port, as a list and as a table of nftables.

use std::net::IpAddr;

use serde::Serialize;

use crate::common::security::{addresses, clients, other_sites_servers};
use crate::file::Site;
use crate::services::{self, At, Audience};
use crate::template::template;

/// A port of a site, and who may reach it.
#[derive(Debug, Serialize)]
pub struct Port {
    /// Its number.
    pub port: u16,
    /// `tcp` or `udp`.
    pub protocol: &'static str,
    /// The virtual address, if it is there. Otherwise it is at the hosts' own addresses.
    pub address: Option<IpAddr>,
    /// What it is for.
    pub purpose: String,
    /// Who needs it, in words.
    pub from: String,
    /// Their addresses and networks, beside the host itself. `None` is anyone.
    pub sources: Option<Vec<String>>,
}

/// All ports of a site's services.
pub fn ports(site: &Site) -> Vec<Port> {
    let mut all = Vec::new();
    for endpoint in services::endpoints(site) {
        for place in endpoint.places(site) {
            let named = |hosts: Vec<&str>| (hosts.join(", "), Some(addresses(site, &hosts)));
            let (from, sources) = match (place.audience, clients(site)) {
                (Audience::Host, _) => ("the host itself".to_owned(), Some(Vec::new())),
                (Audience::Servers, _) => named(site.names(|role| !role.is_witness())),
                (Audience::OtherSite, _) => (
                    "the second site's servers".to_owned(),
                    Some(other_sites_servers(site)),
                ),
                (Audience::Hosts, _) => named(site.all_hosts()),
                (Audience::Clients, Some(sources)) => {
                    let networks = sources
                        [site.hosts.len() + usize::from(site.address.is_some())..]
                        .iter()
                        .map(String::as_str);
                    let names = Vec::from_iter(site.all_hosts().into_iter().chain(networks));
                    (names.join(", "), Some(sources))
                }
                (Audience::Clients | Audience::Anyone, _) => ("anyone".to_owned(), None),
            };
            all.push(Port {
                port: place.port,
                protocol: if endpoint.is_udp { "udp" } else { "tcp" },
                address: site.address.filter(|_| place.at == At::VirtualAddress),
                purpose: endpoint.purpose_at(place),
                from,
                sources,
            });
        }
    }
    all
}

/// A file for `nft -f`. It closes only these ports, and leaves other tables alone.
pub fn rules(site: &Site) -> String {
    let mut ports = ports(site);
    // A service at the hosts' own addresses may listen at the virtual one too, so its rule comes last.
    ports.sort_by_key(|it| it.address.is_none());
    template!(Words, "firewall.nft", {"ports": ports, "translated": site.may_have_shortcut().then_some(crate::common::mariadb::PORT), "ip": if site.is_ipv6() { "ip6" } else { "ip" }})
}
