//! The services that `up` sets up. Each has a folder with its settings, templates, scripts, steps and snapshots.

pub mod address;
pub mod backup;
pub mod connections;
mod endpoint;
pub mod fencing;
pub mod galera;
pub mod glance;
pub mod haproxy;
pub mod keystone;
pub mod mariadb;
pub mod memcached;
pub mod nova;
pub mod openstack;
pub mod placement;
pub mod rabbitmq;
pub mod security;
pub mod shared_disk;
#[cfg(test)]
pub mod tests;
pub mod watch;
mod watchdog;

pub use endpoint::{Audience, Balancing, Endpoint, Reach};

use std::collections::{BTreeMap, BTreeSet};

use crate::Result;
use crate::file::{Kind, Role, Site, Source};
use crate::plan::{Observed, Outline, Replication};
use crate::secrets::Secrets;
use crate::steps::Run;
use crate::steps::files::File;
use crate::steps::restart::Unit;
use crate::template::template;

/// The built-in OpenStack services, in the order in which `up` sets them up.
pub static COMPONENTS: [&dyn openstack::Component; 4] = [
    &keystone::Keystone,
    &placement::Placement,
    &glance::Glance,
    &nova::Nova,
];

/// A site's services, each after those that it needs.
pub fn of(site: &Site) -> Vec<Box<dyn Service + '_>> {
    let mut services: Vec<Box<dyn Service>> = vec![Box::new(fencing::Fencing)];
    if let Some(settings) = &site.security {
        services.push(Box::new(security::Firewall(settings)));
        services.push(Box::new(security::Security(settings)));
    }
    if let Some(settings) = &site.backup {
        services.push(Box::new(backup::Destination(settings)));
    }
    match site.kind() {
        Kind::Cluster if site.sbd || site.watchdog.is_some() => {
            services.push(Box::new(watchdog::Watchdog));
        }
        Kind::Cluster => {}
        Kind::SharedDisk(storage) => services.push(Box::new(shared_disk::SharedDisk(storage))),
        Kind::Galera if site.is_database_site() => {
            services.push(Box::new(galera::Galera));
            services.push(Box::new(haproxy::Haproxy));
            services.push(Box::new(connections::Connections));
        }
        Kind::Galera => {
            services.push(Box::new(galera::Galera));
            services.push(Box::new(memcached::Memcached));
            services.push(Box::new(haproxy::Haproxy));
            services.push(Box::new(connections::Connections));
            services.push(Box::new(rabbitmq::Rabbitmq));
            for service in openstack::all(site) {
                services.push(Box::new(service));
            }
        }
    }
    if let Some(settings) = &site.backup {
        services.push(Box::new(backup::Backup(settings)));
    }
    if site.kind().has_services() {
        services.push(Box::new(watch::Watch));
    }
    services
}

/// What the plan needs to know about them.
pub fn outlines(site: &Site) -> Vec<Outline> {
    let all = of(site);
    let previous = [""].into_iter().chain(all.iter().map(|it| it.name()));
    all.iter()
        .zip(previous)
        .map(|(service, previous)| Outline {
            starts_with_previous: service.starts_with(previous),
            units: service
                .restarts()
                .into_iter()
                .map(|(unit, it)| (unit.name, it))
                .collect(),
        })
        .collect()
}

/// The resources that the guard of planned stops covers.
pub fn replicated(site: &Site) -> Vec<String> {
    let units = outlines(site).into_iter().flat_map(|it| it.units);
    let units = units
        .filter(|it| matches!(it.1, Replication::Copies | Replication::Majority))
        .map(|it| it.0);
    units
        .chain(matches!(site.kind(), Kind::Galera).then(|| haproxy::UNIT.to_owned()))
        .collect()
}

/// The services that put something on a host.
pub fn on<'a>(site: &'a Site, host: &str) -> Vec<Box<dyn Service + 'a>> {
    let mut services = of(site);
    services.retain(|service| service.is_on(site.hosts[host].role));
    services
}

/// Every port on which a site's services listen.
pub fn endpoints(site: &Site) -> Vec<Endpoint> {
    Vec::from_iter(of(site).iter().flat_map(|service| service.endpoints(site)))
}

/// What a service declares, and its steps in the order in which `up` runs them. The plan decides when each runs.
///
/// The declarations are pure. `lead` is the member on which commands for the whole cluster run.
#[allow(unused_variables)]
pub trait Service: Sync {
    fn name(&self) -> &str;

    /// Whether hosts of a role get its packages, users, units and files.
    fn is_on(&self, role: Role) -> bool {
        role == Role::Controller
    }

    /// Checks its part of the site file.
    fn validate(&self, site: &Site, source: &Source<'_>) -> Result<()> {
        Ok(())
    }

    /// The names of the secrets that `up` generates for it.
    fn secrets(&self, site: &Site) -> Vec<String> {
        Vec::new()
    }

    fn packages<'a>(&self, site: &'a Site, role: Role) -> Vec<&'a str>;

    /// System users that no package creates, with their home directories.
    fn users(&self, site: &Site, role: Role) -> Vec<(&'static str, &'static str)> {
        Vec::new()
    }

    /// System groups that its files need, and that no package of the site creates.
    fn groups(&self) -> Vec<&str> {
        Vec::new()
    }

    /// Units that systemd must not start, because the cluster runs the service.
    fn units(&self, site: &Site, role: Role) -> Vec<String> {
        Vec::new()
    }

    fn endpoints(&self, site: &Site) -> Vec<Endpoint> {
        Vec::new()
    }

    /// The certificate that it needs on a host if the site has TLS.
    fn certificate(&self, site: &Site, host: &str) -> Option<security::Certificate> {
        None
    }

    fn files(&self, site: &Site, secrets: &Secrets, host: &str) -> Vec<File>;

    /// Adds its probes and tasks to the settings of `quorate watch`. This is called for every host: all probe the virtual address.
    fn watch(&self, site: &Site, host: &str, all: &mut quorate_probe::settings::Settings) {}

    /// Its statements in the cluster configuration.
    fn resources(&self, site: &Site, secrets: &Secrets) -> String;

    /// The name of its own part of the configuration, if it applies its statements itself in [`Service::start`].
    fn own_part(&self) -> Option<&str> {
        None
    }

    /// The units that the plan restarts when their files change.
    fn restarts(&self) -> Vec<(Unit, Replication)> {
        Vec::new()
    }

    /// Whether it can start beside the service before it.
    fn starts_with(&self, previous: &str) -> bool {
        true
    }

    /// Adds what only the service knows, such as its own list of members.
    fn observe(&self, run: &Run<'_>, seen: &mut Observed) -> Result<()> {
        Ok(())
    }

    /// Finds what would make a later step fail. Nothing has been changed yet.
    fn inspect(&self, run: &Run<'_>, lead: &str) -> Result<()> {
        Ok(())
    }

    /// The packages and Quorate are in place. The hosts still have their earlier files.
    fn before_files(&self, run: &Run<'_>, lead: &str) -> Result<()> {
        Ok(())
    }

    /// The packages and files are in place. New hosts have not joined yet; the cluster starts services on them as soon as they do.
    fn prepare(&self, run: &Run<'_>, lead: &str) -> Result<()> {
        Ok(())
    }

    /// All hosts are members. The configuration has not been applied yet.
    fn joined(&self, run: &Run<'_>, lead: &str) -> Result<()> {
        Ok(())
    }

    /// The configuration has been applied. This must not wait for another service, which may need the change in order to start.
    fn refresh(&self, run: &Run<'_>, lead: &str) -> Result<()> {
        Ok(())
    }

    /// Waits until its members are the site's hosts. Nothing restarts before that.
    fn settle(&self, run: &Run<'_>, lead: &str) -> Result<()> {
        Ok(())
    }

    /// The database is ready. This runs beside other services' steps.
    fn tables(&self, run: &Run<'_>, lead: &str) -> Result<()> {
        Ok(())
    }

    /// The services that it needs are ready. This provides what its new files refer to, such as accounts.
    fn start(&self, run: &Run<'_>, lead: &str) -> Result<()> {
        Ok(())
    }

    /// Waits until it can do without a host, beyond what the guard knows.
    fn before_stop(&self, run: &Run<'_>, host: &str) -> Result<()> {
        Ok(())
    }

    /// Restarts one of its [`Service::restarts`], and returns when that is ready.
    fn restart(&self, run: &Run<'_>, lead: &str, unit: &Unit, host: &str) -> Result<()> {
        unit.restart_on(run, lead, host)
    }

    /// It runs with its current files. Waits until it is served, and completes its set-up.
    fn complete(&self, run: &Run<'_>, lead: &str) -> Result<()> {
        Ok(())
    }

    /// A host's packages have been updated, and it is still in standby. `lead` serves meanwhile.
    fn updated(&self, run: &Run<'_>, lead: &str, host: &str) -> Result<()> {
        Ok(())
    }

    /// That host is online again. Waits until the service is whole.
    fn returned(&self, run: &Run<'_>, lead: &str, host: &str) -> Result<()> {
        Ok(())
    }

    /// All services are ready, and use their current files.
    fn finish(&self, run: &Run<'_>, lead: &str) -> Result<()> {
        Ok(())
    }
}

/// The statements that run a systemd unit on every controller.
fn unit_clone(site: &Site, unit: &str) -> String {
    unit_resource(site, unit, Some(site.controllers().len()), None)
}

/// The statements that run a systemd unit: as a clone, or without `copies` on one host.
fn unit_resource(
    site: &Site,
    unit: &str,
    copies: Option<usize>,
    health_url: Option<&str>,
) -> String {
    template!(Crm, "unit.crm", {"unit": unit, "copies": copies, "health_url": health_url, "tiebreakers": site.tiebreakers()})
        + &stop_after_handover(unit, copies.is_some())
}

/// The statement by which a resource stops only when the virtual address and the writer have arrived elsewhere.
fn stop_after_handover(unit: &str, is_cloned: bool) -> String {
    template!(Crm, "stop-last.crm", {"unit": unit, "is_cloned": is_cloned, "writer": galera::WRITER})
}

/// Checks that no two services have the same unit, or the same port at one address.
pub fn validate_together(site: &Site, source: &Source<'_>) -> Result<()> {
    let (mut ports, mut names) = (BTreeMap::new(), BTreeMap::new());
    for service in of(site) {
        let name = service.name().to_owned();
        let at = |key| ["services", &name, key];
        for endpoint in service.endpoints(site) {
            for place in endpoint.places() {
                let other = ports.insert((place.is_virtual, place.port), endpoint.purpose.clone());
                source.require(
                    other.is_none(),
                    &at("apis"),
                    &format!("port {} is used by both {} and {}", place.port, endpoint.purpose, other.unwrap_or_default()),
                    "choose another `port`, or another `own_port` for the controllers' own addresses",
                )?;
            }
        }
        let mut own = BTreeSet::from_iter(service.units(site, Role::Controller));
        let document = quorate_model::crm::parse(&service.resources(site, &Secrets::default())).0;
        own.extend(
            document
                .configuration()
                .primitives()
                .map(|it| it.id.clone()),
        );
        for unit in own {
            let message = format!("`{unit}` already belongs to ");
            let other = names.insert(unit, name.clone());
            let message = message + other.as_deref().unwrap_or_default();
            source.require(
                other.is_none(),
                &at("units"),
                &message,
                "give each unit to one service",
            )?;
        }
    }
    Ok(())
}
