//! Memcached. Each controller's services use only its own.

use quorate_probe::settings as probes;

use super::watch;
use super::{Endpoint, Reach, Service, unit_clone};
use crate::Result;
use crate::distribution::Family;
use crate::file::{Role, Site};
use crate::host::cmd;
use crate::plan::Replication;
use crate::secrets::Secrets;
use crate::steps::Run;
use crate::steps::files::File;
use crate::steps::restart::Unit;
use crate::template::template;

pub const UNIT: &str = "memcached";
pub const CACHE: Endpoint = Endpoint::new(11211, "Memcached", Reach::Local);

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

/// Empties the cache of every controller.
pub fn flush(run: &Run<'_>) -> Result<()> {
    let flush = cmd!["socat", "-", format!("TCP:127.0.0.1:{}", CACHE.port)];
    run.execute_on(
        &run.serving(run.controllers()),
        &flush.with_input("flush_all\n"),
    )
}
