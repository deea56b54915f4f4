//! Clients' connections: the tracker that ends those of a dead host, and the drains before planned work.

use std::net::IpAddr;

use quorate_probe::settings as probes;

use super::{Balancing, Endpoint, Reach, Service, unit_clone};
use crate::common::{galera, keystone, mariadb};
use crate::file::{Role, Site};
use crate::plan::Replication;
use crate::secrets::Secrets;
use crate::steps::files::File;
use crate::steps::restart::Unit;
use crate::template::template;

const UNIT: &str = "quorate-connections";
const PORT: u16 = 5409;

pub struct Connections;

impl Service for Connections {
    fn name(&self) -> &str {
        "connections"
    }

    fn is_on(&self, role: Role) -> bool {
        role.is_in_galera()
    }

    fn packages(&self, _: &Site, _: Role) -> Vec<&'static str> {
        vec!["nftables"]
    }

    fn endpoints(&self, site: &Site) -> Vec<Endpoint> {
        let mut tracker =
            Endpoint::new(PORT, "The list of clients' connections", Reach::Controllers);
        tracker.is_udp = true;
        Vec::from_iter(site.address.map(|_| tracker))
    }

    fn files(&self, site: &Site, _: &Secrets, host: &str) -> Vec<File> {
        if !has_tracker(site, host) {
            return Vec::new();
        }
        let mut peers = controllers(site);
        peers.retain(|address| *address != site.address_of(host));
        let text = template!(Systemd, "tracker.service", {
            "address": site.virtual_address(),
            "own": site.address_of(host),
            "peers": peers,
            "port": PORT, "translated": site.may_have_shortcut().then_some(mariadb::PORT), });
        vec![File::unit(Unit::systemd(UNIT), &text)]
    }

    fn watch(&self, site: &Site, host: &str, all: &mut probes::Settings) {
        all.tracker = has_tracker(site, host).then(|| probes::Tracker {
            resource: UNIT.to_owned(),
            heard_file: "/var/lib/quorate-connections/known.heard".into(),
        });
    }

    fn resources(&self, site: &Site, _: &Secrets) -> String {
        if site.address.is_none() {
            return String::new();
        }
        let mut apis = super::endpoints(site);
        apis.retain(|it| matches!(it.reach, Reach::Balanced(_, Balancing::Http { .. })));
        unit_clone(site, UNIT)
            + &template!(Crm, "resources.crm", {
                "tracker": UNIT,
                "address": site.virtual_address(),
                "ports": Vec::from_iter(apis.iter().map(|it| it.port)),
                "servers": controllers(site),
                "galera": galera::RESOURCE,
                "database": mariadb::PORT, "read_port": site.galera.read_port,
                "keystone": site.runs(keystone::NAME).then(|| keystone::api(site).port),
            })
    }

    fn restarts(&self) -> Vec<(Unit, Replication)> {
        vec![(Unit::systemd(UNIT), Replication::Background)]
    }
}

/// No other host can answer for a dead host's own address, so an entrance has none.
fn has_tracker(site: &Site, host: &str) -> bool {
    site.address.is_some() && site.hosts[host].role == Role::Controller
}

fn controllers(site: &Site) -> Vec<IpAddr> {
    Vec::from_iter(site.controllers().iter().map(|it| site.address_of(it)))
}
