//! What a service needs to describe its probes.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use quorate_probe::settings::{self, Request, Target};

use super::security;
use crate::file::Site;

/// The name of the secret with the probes' password.
pub const PASSWORD_SECRET: &str = "watch.password";
/// Where it answers HAProxy's agent checks.
pub const AGENT: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), 5411);
/// A request in clear text.
pub fn plain(address: IpAddr, port: u16, request: Request) -> Target {
    Target {
        address: SocketAddr::new(address, port),
        trusted: None,
        request,
    }
}

/// A request with TLS, if the site has it.
pub fn secured(site: &Site, address: IpAddr, port: u16, request: Request) -> Target {
    Target {
        trusted: site
            .tls()
            .is_offered()
            .then(|| security::TRUSTED_FILE.into()),
        ..plain(address, port, request)
    }
}

/// A service with its probes at the virtual address and the entrances. `request` gets the host of an entrance.
pub fn as_clients(
    site: &Site,
    port: u16,
    request: impl Fn(Option<&str>) -> Request,
    service: settings::Service,
) -> settings::Service {
    let entrances = site.entrances_to(port).into_iter();
    settings::Service {
        at_address: site
            .address
            .map(|address| secured(site, address, port, request(None))),
        at_entrances: entrances
            .map(|(host, own)| {
                (
                    host.to_owned(),
                    secured(site, own.ip(), own.port(), request(Some(host))),
                )
            })
            .collect(),
        ..service
    }
}

/// A systemd unit that runs on several hosts.
pub fn unit_service(name: &str, unit: &str, instance: Option<Target>) -> settings::Service {
    settings::Service {
        name: name.to_owned(),
        resource: unit.to_owned(),
        is_restartable: true,
        instance,
        ..settings::Service::default()
    }
}
