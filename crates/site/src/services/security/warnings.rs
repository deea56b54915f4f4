//! What a site leaves open, for `quorate check`.

use super::Tls;
use crate::common::keystone;
use crate::file::{Kind, Site};

/// One line for each link in clear text, and for each other opening.
pub fn warnings(site: &Site) -> Vec<String> {
    let has_galera = match site.kind() {
        Kind::Cluster => return Vec::new(),
        kind => matches!(kind, Kind::Galera),
    };
    let is_control_plane = site.is_control_plane();
    let has_apis = site
        .services
        .values()
        .any(|it| it.run && !it.apis.is_empty());
    // The link, whether the site has it, and whether `optional` leaves it open.
    let links = [
        (
            "Galera's replication (ports 4567 and 4568)",
            has_galera,
            true,
        ),
        ("Galera's state transfers (port 4444)", has_galera, false),
        ("SQL (port 3306)", true, true),
        ("AMQP (port 5672)", is_control_plane, true),
        (
            "the links between brokers (port 25672)",
            is_control_plane,
            false,
        ),
        ("the APIs", has_apis, true),
        ("the links from HAProxy to the APIs", has_apis, false),
    ];
    let clear = |(link, exists, is_optional): (&str, bool, bool)| match site.tls() {
        Tls::Off if exists => Some(format!("clear text: {link}")),
        Tls::Optional if exists && is_optional => Some(format!("clear text is accepted: {link}")),
        _ => None,
    };
    let mut all = Vec::from_iter(links.into_iter().filter_map(clear));
    all.extend(super::exceptions::warnings(site));
    let others = match &site.security {
        None => vec![
            (
                is_control_plane,
                "any machine on the network can join Galera, and can read and write Memcached",
            ),
            (
                site.is_database_site(),
                "any machine on the network can join Galera",
            ),
            (true, "the database's accounts are valid from any address"),
            (
                site.runs(keystone::NAME),
                "Keystone's token keys never rotate, and a removed role can stay valid for ten minutes",
            ),
            (
                site.runs("nova"),
                "Nova's metadata API is not managed, and may listen at port 8775",
            ),
        ],
        Some(settings) => vec![
            (
                !settings.firewall && is_control_plane,
                "without the firewall, anyone reaches the APIs' own ports, which have no TLS",
            ),
            (
                settings.client_networks.is_none(),
                "without `client_networks`, any address may try the services' passwords",
            ),
        ],
    };
    all.extend(
        others
            .into_iter()
            .filter(|it| it.0)
            .map(|it| it.1.to_owned()),
    );
    all
}

impl Site {
    /// What the site leaves open.
    pub fn security_warnings(&self) -> Vec<String> {
        warnings(self)
    }
}
