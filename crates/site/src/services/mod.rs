//! The services that `up` sets up. Each has a folder with its settings, templates, scripts, steps and snapshots.

pub mod backup;
mod endpoint;
pub mod fencing;
pub mod galera;
pub mod haproxy;
pub mod keystone;
pub mod mariadb;
pub mod memcached;
pub mod nova;
pub mod openstack;
pub mod rabbitmq;
pub mod shared_disk;
#[cfg(test)]
pub mod tests;

pub use endpoint::{Balancing, Endpoint, Reach};

use crate::Result;
use crate::file::{Kind, Role, Site, Source};
use crate::secrets::Secrets;
use crate::steps::Run;
use crate::steps::files::File;
use crate::template::template;

/// The OpenStack services that `up` can run, in the order in which it sets them up.
pub static COMPONENTS: [&dyn openstack::Component; 2] = [&keystone::Keystone, &nova::Nova];

/// A site's services, each after those that it needs.
pub fn of(site: &Site) -> Vec<Box<dyn Service + '_>> {
    let mut services: Vec<Box<dyn Service>> = vec![Box::new(fencing::Fencing)];
    if let Some(settings) = &site.backup {
        services.push(Box::new(backup::Destination(settings)));
    }
    match site.kind() {
        Kind::Cluster => {}
        Kind::SharedDisk(storage) => services.push(Box::new(shared_disk::SharedDisk(storage))),
        Kind::ControlPlane => {
            services.push(Box::new(galera::Galera));
            services.push(Box::new(memcached::Memcached));
            services.push(Box::new(haproxy::Haproxy));
            services.push(Box::new(rabbitmq::Rabbitmq));
            for service in openstack::all(site) {
                services.push(Box::new(service));
            }
        }
    }
    if let Some(settings) = &site.backup {
        services.push(Box::new(backup::Backup(settings)));
    }
    services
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

/// What a service declares, and its steps in the order in which `up` runs them. `up` runs each step for all services before the next.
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

    fn packages(&self, site: &Site, role: Role) -> Vec<&'static str>;

    /// System users that no package creates, with their home directories.
    fn users(&self, site: &Site, role: Role) -> Vec<(&'static str, &'static str)> {
        Vec::new()
    }

    /// Units that systemd must not start, because the cluster runs the service.
    fn units(&self, site: &Site, role: Role) -> Vec<String> {
        Vec::new()
    }

    fn endpoints(&self, site: &Site) -> Vec<Endpoint> {
        Vec::new()
    }

    fn files(&self, site: &Site, secrets: &Secrets, host: &str) -> Vec<File>;

    /// Its statements in the cluster configuration.
    fn resources(&self, site: &Site, secrets: &Secrets) -> String;

    /// The name of its own part of the configuration, if it applies its statements itself in [`Service::start`].
    fn own_part(&self) -> Option<&'static str> {
        None
    }

    /// Finds what would make a later step fail. Nothing has been changed yet.
    fn inspect(&self, run: &Run<'_>, lead: &str) -> Result<()> {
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

    /// Waits for the service, and completes its set-up. The services before it are ready.
    fn start(&self, run: &Run<'_>, lead: &str) -> Result<()> {
        Ok(())
    }

    /// All services are ready, and use their current files.
    fn finish(&self, run: &Run<'_>, lead: &str) -> Result<()> {
        Ok(())
    }
}

/// The statements that run a systemd unit on every controller.
fn unit_clone(site: &Site, unit: &str) -> String {
    template!(Crm, "unit-clone.crm", {"unit": unit, "copies": site.controllers().len()})
}
