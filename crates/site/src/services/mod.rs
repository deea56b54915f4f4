//! The services that `up` sets up. Each has a folder with its settings, templates, scripts, steps and snapshots.

mod address;
pub mod backup;
pub mod connections;
mod endpoint;
pub mod entrances;
pub mod fencing;
pub mod galera;
pub mod haproxy;
pub mod memcached;
pub mod openstack;
pub mod other_site;
mod platform;
pub mod rabbitmq;
pub mod security;
pub mod shared_disk;
#[cfg(test)]
pub mod tests;
pub mod watch;
mod watchdog;

pub use endpoint::{At, Audience, Balancing, Endpoint, Reach};

use std::collections::{BTreeMap, BTreeSet};

use crate::Result;
use crate::common;
use crate::file::{Kind, Role, Site, Source};
use crate::plan::{Observed, Outline, Phase, Replication};
use crate::secrets::Secrets;
use crate::steps::files::File;
use crate::steps::restart::Unit;
use crate::steps::{Run, Steps};
use crate::template::template;

/// A site's services, each after those that it needs.
pub fn of(site: &Site) -> Vec<Box<dyn Service + '_>> {
    let mut services: Vec<Box<dyn Service>> = vec![Box::new(fencing::Fencing)];
    if site.kind().has_services() {
        services.push(Box::new(platform::Platform));
    }
    if let Some(settings) = &site.security {
        services.push(Box::new(security::Firewall(settings)));
        services.push(Box::new(security::Security(settings)));
    }
    if site.address.is_some() && site.kind().has_services() {
        services.push(Box::new(address::Address));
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
        Kind::Galera => {
            services.push(Box::new(galera::Galera));
            if site.is_control_plane() {
                services.push(Box::new(memcached::Memcached));
            }
            services.push(Box::new(haproxy::Haproxy));
            services.push(Box::new(connections::Connections));
            if let Some(settings) = &site.entrances {
                services.push(Box::new(entrances::Entrances(settings)));
            }
            if site.is_control_plane() {
                services.push(Box::new(rabbitmq::Rabbitmq));
                for service in openstack::all(site) {
                    services.push(Box::new(service));
                }
            }
        }
    }
    if let Some(settings) = &site.backup {
        services.push(Box::new(backup::Backup(settings)));
    }
    if let Some(settings) = &site.other_site {
        services.push(Box::new(other_site::OtherSite(settings)));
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
        .chain(matches!(site.kind(), Kind::Galera).then(|| common::haproxy::UNIT.to_owned()))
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

/// Something that `up` does to a running host.
#[derive(Debug, Clone, Copy)]
pub enum Event<'a> {
    /// The service is about to stop there. It waits until it can do without the host, beyond what the guard knows.
    Stopping,
    /// This unit of the service is about to restart there.
    Restarting(&'a str),
    /// It has restarted. The service waits until it is ready.
    Restarted(&'a str),
    /// The host's packages have been updated, and it is still in standby.
    Updated,
    /// The host is online again. The service waits until all its members work.
    Returned,
}

/// Restarts a unit of a service on one host, and returns when it is ready.
pub fn restart(
    run: &Run<'_>,
    lead: &str,
    service: &dyn Service,
    unit: &Unit,
    host: &str,
) -> Result<()> {
    service.on(run, lead, host, Event::Restarting(&unit.name))?;
    unit.restart_on(run, lead, host)?;
    service.on(run, lead, host, Event::Restarted(&unit.name))
}

/// What a service declares, and its steps. Only `observe`, `inspect` and `on` reach a host, and only `on` changes one.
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

    fn packages<'a>(&self, site: &'a Site, role: Role) -> Vec<&'a str> {
        Vec::new()
    }

    /// The files that it expects its packages to have.
    fn paths(&self, site: &Site, role: Role) -> Vec<String> {
        Vec::new()
    }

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
    fn certificate(&self, site: &Site, host: &str) -> Option<common::security::Certificate> {
        None
    }

    fn files(&self, site: &Site, secrets: &Secrets, host: &str) -> Vec<File> {
        Vec::new()
    }

    /// Adds its probes and tasks to the settings of `quorate watch`. This is called for every host: all probe the virtual address.
    fn watch(&self, site: &Site, host: &str, all: &mut quorate_probe::settings::Settings) {}

    /// Its statements in the cluster configuration.
    fn resources(&self, site: &Site, secrets: &Secrets) -> String {
        String::new()
    }

    /// The name of its own part of the configuration, if it applies its statements itself in [`Phase::Start`].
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

    /// Its steps in one phase, from the site's settings and what was observed. The plan decides when each phase runs.
    fn steps<'a>(&'a self, run: &'a Run<'a>, phase: Phase) -> Steps<'a> {
        Steps::default()
    }

    /// Its part in an event on `host`. `lead` is a member that serves meanwhile.
    fn on(&self, run: &Run<'_>, lead: &str, host: &str, event: Event<'_>) -> Result<()> {
        Ok(())
    }
}

/// The statements that run a systemd unit on every controller.
fn unit_clone(site: &Site, unit: &str) -> String {
    unit_resource(site, unit, Some(site.controllers().len()), None)
        + &stop_after_handover(site, unit, true)
}

/// The statements of a systemd unit: as a clone, or without `copies` on one host. `meta` is one more meta attribute, with its value.
fn unit_resource(
    site: &Site,
    unit: &str,
    copies: Option<usize>,
    meta: Option<(&str, &str)>,
) -> String {
    template!(Crm, "unit.crm", {"unit": unit, "copies": copies, "meta": meta, "tiebreakers": site.tiebreakers()})
}

/// The statement by which a resource stops only when the virtual address and the writer have arrived elsewhere.
fn stop_after_handover(site: &Site, unit: &str, is_cloned: bool) -> String {
    template!(Crm, "stop-last.crm", {"unit": unit, "is_cloned": is_cloned, "has_address": site.address.is_some(), "writer": common::galera::WRITER})
}

/// Checks that no two services have the same unit, or the same port at one address.
pub fn validate_together(site: &Site, source: &Source<'_>) -> Result<()> {
    let (mut ports, mut names) = (BTreeMap::new(), BTreeMap::new());
    for service in of(site) {
        let name = service.name().to_owned();
        let at = |key| ["services", &name, key];
        for endpoint in service.endpoints(site) {
            for place in endpoint.places(site) {
                let other = ports.insert(
                    (place.at == At::VirtualAddress, place.port),
                    endpoint.purpose_at(place),
                );
                source.require(
                    other.is_none(),
                    &at("apis"),
                    &format!("port {} is used by both {} and {}", place.port, endpoint.purpose_at(place), other.unwrap_or_default()),
                    "choose another `port`, or another `own_port` or `entrance_port` for the hosts' own addresses",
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
