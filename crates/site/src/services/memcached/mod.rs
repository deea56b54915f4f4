//! Memcached. Each controller's services use only its own.

use quorate_probe::settings as probes;

use super::{Endpoint, Reach, Service, unit_clone};
use crate::common::memcached::{PORT, UNIT};
use crate::common::watch;
use crate::distribution::Family;
use crate::file::{Role, Site};
use crate::plan::Replication;
use crate::secrets::Secrets;
use crate::steps::files::File;
use crate::steps::restart::Unit;
use crate::template::template;

const CACHE: Endpoint = Endpoint::new(PORT, "Memcached", Reach::Local);

pub struct Memcached;

impl Service for Memcached {
    fn name(&self) -> &str {
        "memcached"
    }

    fn packages(&self, _: &Site, _: Role) -> Vec<&'static str> {
        vec!["memcached", "socat"]
    }

    fn units(&self, _: &Site, _: Role) -> Vec<String> {
        vec![UNIT.to_owned()]
    }

    fn endpoints(&self, _: &Site) -> Vec<Endpoint> {
        vec![CACHE]
    }

    fn files(&self, site: &Site, _: &Secrets, host: &str) -> Vec<File> {
        let address = (site.security.is_none() && !site.is_ipv6()).then(|| site.address_of(host));
        let megabytes = site
            .sizes
            .and_then(|it| Some(it.memcached_mb?.to_string()))
            .or(site.size(crate::file::tables::sizes::MEMCACHED))
            .unwrap_or("64".to_owned());
        let file = match site.distribution().family {
            Family::Debian => File::new(
                "/etc/memcached.conf",
                &template!(Words, "memcached.conf", {"address": address, "port": CACHE.port, "megabytes": megabytes}),
            ),
            Family::Suse => File::new(
                "/etc/sysconfig/memcached",
                &template!(Words, "sysconfig", {"address": address, "port": CACHE.port, "megabytes": megabytes}),
            ),
        };
        vec![file.restarting(Unit::systemd(UNIT))]
    }

    fn watch(&self, site: &Site, host: &str, all: &mut probes::Settings) {
        if !self.is_on(site.hosts[host].role) {
            return;
        }
        let target = watch::plain(
            std::net::Ipv4Addr::LOCALHOST.into(),
            CACHE.port,
            probes::Request::Cache,
        );
        all.services
            .push(watch::unit_service(UNIT, UNIT, Some(target)));
    }

    fn resources(&self, site: &Site, _: &Secrets) -> String {
        unit_clone(site, UNIT)
    }

    fn restarts(&self) -> Vec<(Unit, Replication)> {
        vec![(Unit::systemd(UNIT), Replication::Copies)]
    }
}
