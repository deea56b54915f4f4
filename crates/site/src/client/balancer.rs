//! What leads clients to a site's entrances: the settings of a load balancer, and the records of a DNS name.

use serde_json::json;

use crate::file::Site;
use crate::services::{self, At};
use crate::steps::files::File;
use crate::template::template;

pub fn files(site: &Site) -> Vec<File> {
    let Some(entrances) = &site.entrances else {
        return Vec::new();
    };
    let mut ports = Vec::new();
    for endpoint in services::endpoints(site) {
        let places = endpoint
            .places(site)
            .into_iter()
            .filter(|place| place.at == At::Entrance);
        ports
            .extend(places.map(|place| json!({"number": place.port, "purpose": endpoint.purpose})));
    }
    let servers = Vec::from_iter(
        site.controllers()
            .into_iter()
            .map(|host| json!({"name": host, "address": site.address_of(host)})),
    );
    let balancer = template!(Haproxy, "balancer.cfg", {
        "site": site.name,
        "ports": ports,
        "servers": servers,
        "health_port": entrances.health_port,
        "notice_s": entrances.notice_s,
        "any": if site.is_ipv6() { "::" } else { "" },
    });
    let name = site
        .entrance_name()
        .filter(|name| name.parse::<std::net::IpAddr>().is_err());
    let name = name.or(site
        .security
        .as_ref()
        .and_then(|security| security.database_names.first())
        .map(String::as_str));
    let records = template!(Words, "dns.zone", {"name": name, "kind": if site.is_ipv6() { "AAAA" } else { "A" }, "servers": servers});
    vec![
        File::verbatim("balancer.cfg", &balancer),
        File::verbatim("dns.zone", &records),
    ]
}
