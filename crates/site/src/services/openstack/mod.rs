//! What the OpenStack services have in common. Each gets a settings file; a [`Component`] can also be installed and run.

mod steps;

use std::num::NonZeroU16;

use serde::Deserialize;

use super::{
    Balancing, COMPONENTS, Endpoint, Reach, Service, keystone, mariadb, memcached, rabbitmq,
    unit_clone,
};
use crate::Result;
use crate::distribution::Family;
use crate::file::{Role, Site, Source};
use crate::host::Script;
use crate::secrets::Secrets;
use crate::steps::Run;
use crate::steps::files::File;
use crate::steps::restart::Unit;
use crate::template::template;

/// A `[services.NAME]` table.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Settings {
    pub databases: Option<Vec<String>>,
    /// Whether `up` also installs and runs it.
    #[serde(default)]
    pub run: bool,
    workers: Option<NonZeroU16>,
}

/// The fixed facts about a service that `up` can run.
pub struct Recipe {
    /// The service's name, which is also its system user.
    pub name: &'static str,
    /// Its databases; the first is the main one.
    pub databases: &'static [&'static str],
    /// The unit of its API, without the distribution's prefix. It is also the name of HAProxy's section.
    pub api_unit: &'static str,
    /// The API's WSGI script.
    pub wsgi_script: &'static str,
    /// The API's port.
    pub port: u16,
    /// The API's name in the list of ports.
    pub purpose: &'static str,
    /// The API's path in Keystone's catalog.
    pub path: &'static str,
    /// Its type in Keystone's catalog.
    pub catalog_type: &'static str,
    /// The Keystone user that is created with it.
    pub user: &'static str,
    /// Its other units.
    pub daemons: &'static [&'static str],
}

impl Recipe {
    /// The API's address in the catalog.
    pub fn url(&self, site: &Site) -> String {
        format!(
            "http://{}:{}{}",
            site.virtual_address(),
            self.port,
            self.path
        )
    }

    pub fn workers(&self, site: &Site) -> u16 {
        site.services[self.name].workers.map_or(2, Into::into)
    }

    /// Its units, the API first.
    fn units(&self, site: &Site) -> Vec<String> {
        let prefix = match site.distribution().family {
            Family::Debian => "",
            Family::Suse => "openstack-",
        };
        let units = std::iter::once(&self.api_unit).chain(self.daemons);
        units.map(|unit| format!("{prefix}{unit}")).collect()
    }

    fn unit_files(&self, site: &Site, host: &str) -> Vec<File> {
        let uwsgi = match site.distribution().family {
            Family::Debian => "/usr/bin/uwsgi",
            Family::Suse => "/usr/sbin/uwsgi",
        };
        let api = template!(Systemd, "api.service", {
            "unit": self.api_unit,
            "name": self.name,
            "uwsgi": uwsgi,
            "address": site.address_of(host),
            "port": self.port,
            "script": self.wsgi_script,
            "workers": self.workers(site),
        });
        let units = self.units(site);
        let mut files = vec![File::unit(Unit::systemd(&units[0]), &api)];
        for (unit, program) in units[1..].iter().zip(self.daemons) {
            let text =
                template!(Systemd, "daemon.service", {"name": self.name, "program": program});
            files.push(File::drop_in(Unit::systemd(unit), &text));
        }
        files
    }
}

/// What is particular to a service that `up` can run.
#[allow(unused_variables)]
pub trait Component: Sync {
    fn recipe(&self) -> &'static Recipe;

    fn packages(&self, family: Family) -> &'static [&'static str];

    /// More text for its settings file. It continues the section `[keystone_authtoken]`.
    fn settings(&self, site: &Site, secrets: &Secrets, host: &str) -> String {
        String::new()
    }

    /// Its files other than units and settings.
    fn files(&self, site: &Site, secrets: &Secrets) -> Vec<File> {
        Vec::new()
    }

    /// Creates its tables. It must be safe to repeat.
    fn create_tables(&self) -> Script;

    /// As [`Service::prepare`].
    fn prepare(&self, run: &Run<'_>, lead: &str) -> Result<()> {
        Ok(())
    }

    /// Its tables exist, and its units are about to start.
    fn before_start(&self, run: &Run<'_>, lead: &str) -> Result<()> {
        Ok(())
    }

    /// Its API answers at the virtual address.
    fn after_start(&self, run: &Run<'_>, lead: &str) -> Result<()> {
        Ok(())
    }
}

/// The component with this name.
pub fn component(name: &str) -> Option<&'static dyn Component> {
    COMPONENTS.into_iter().find(|it| it.recipe().name == name)
}

/// One of the site file's `[services]`.
pub struct OpenStack<'a> {
    name: &'a str,
    /// Present if `up` runs it.
    component: Option<&'static dyn Component>,
}

/// The site's services, in the order in which they are set up.
pub fn all(site: &Site) -> Vec<OpenStack<'_>> {
    let mut all = Vec::from_iter(site.services.iter().map(|(name, settings)| OpenStack {
        name,
        component: component(name).filter(|_| settings.run),
    }));
    all.sort_by_key(|service| {
        COMPONENTS
            .iter()
            .position(|it| it.recipe().name == service.name)
    });
    all
}

impl OpenStack<'_> {
    fn recipe(&self) -> Option<&'static Recipe> {
        self.component.map(Component::recipe)
    }

    /// How it reaches the database, the brokers and the cache, and how it behaves when one fails.
    fn connections(&self, site: &Site, secrets: &Secrets) -> String {
        let databases = site.databases_of(self.name);
        let api = format!("{}_api", self.name);
        let brokers = site.brokers().into_iter().map(|host| site.address_of(host));
        template!(Oslo, "connections.conf", {
            "name": self.name,
            "password": secrets.get(&mariadb::secret_of(self.name)),
            "address": site.virtual_address(),
            "databases": [
                ("database", databases.first()),
                ("api_database", databases.iter().find(|it| **it == api)),
            ],
            "broker": {
                "addresses": Vec::from_iter(brokers),
                "port": rabbitmq::AMQP.port,
                "user": site.rabbitmq.user,
                "password": secrets.get(rabbitmq::PASSWORD_SECRET),
                "vhost": site.rabbitmq.vhost,
                "is_mirrored": site.rabbitmq.is_mirrored(),
            },
            "cache_port": memcached::CACHE.port,
        })
    }
}

impl Service for OpenStack<'_> {
    fn name(&self) -> &str {
        self.name
    }

    fn validate(&self, site: &Site, source: &Source<'_>) -> Result<()> {
        let name = self.name;
        if !site.services[name].run {
            return Ok(());
        }
        let at = |key| ["services", name, key];
        let known = COMPONENTS.map(|it| it.recipe().name).join(" and ");
        source.require(
            self.component.is_some(),
            &at("run"),
            &format!("`up` can run only {known}, not `{name}`"),
            "remove `run`; the service still gets its databases and its settings file",
        )?;
        let required = self.recipe().map_or(&[][..], |recipe| recipe.databases);
        source.require(
            site.databases_of(name).starts_with(required),
            &at("databases"),
            &format!("the list must begin with {}", required.join(", ")),
            "remove `databases`, or add your own after these",
        )?;
        source.require(
            (site.services.get(keystone::RECIPE.name)).is_some_and(|it| it.run),
            &at("run"),
            &format!("`{name}` needs Keystone"),
            "add [services.keystone] with run = true",
        )
    }

    fn secrets(&self, _: &Site) -> Vec<String> {
        Vec::from_iter(self.recipe().map(|it| keystone::secret_of(it.user)))
    }

    fn packages(&self, site: &Site, _: Role) -> Vec<&'static str> {
        let own =
            |it: &dyn Component| [it.packages(site.distribution().family), &["curl"]].concat();
        self.component.map(own).unwrap_or_default()
    }

    fn units(&self, site: &Site, _: Role) -> Vec<String> {
        self.recipe().map(|it| it.units(site)).unwrap_or_default()
    }

    fn endpoints(&self, _: &Site) -> Vec<Endpoint> {
        Vec::from_iter(self.recipe().map(|it| {
            Endpoint::new(
                it.port,
                it.purpose,
                Reach::Balanced(it.api_unit, Balancing::Http),
            )
        }))
    }

    fn files(&self, site: &Site, secrets: &Secrets, host: &str) -> Vec<File> {
        let (name, mut files) = (self.name, Vec::new());
        let mut text = self.connections(site, secrets);
        if let Some(component) = self.component {
            files.extend(component.recipe().unit_files(site, host));
            files.extend(component.files(site, secrets));
            text += &component.settings(site, secrets, host);
        }
        let settings = File::new(format!("/etc/{name}/{name}.conf.d/50-quorate.conf"), &text);
        let units = self.units(site, Role::Controller);
        let units = units.iter().map(|unit| Unit::systemd(unit));
        files.push(units.fold(settings.readable_by(name), File::restarting));
        files
    }

    fn resources(&self, site: &Site, _: &Secrets) -> String {
        let units = self.units(site, Role::Controller);
        String::from_iter(units.iter().map(|unit| unit_clone(site, unit)))
    }

    fn own_part(&self) -> Option<&'static str> {
        self.recipe().map(|recipe| recipe.name)
    }

    fn prepare(&self, run: &Run<'_>, lead: &str) -> Result<()> {
        self.component.map_or(Ok(()), |it| it.prepare(run, lead))
    }

    fn start(&self, run: &Run<'_>, lead: &str) -> Result<()> {
        let resources = self.resources(run.site, run.secrets);
        (self.component).map_or(Ok(()), |it| steps::start(run, lead, it, resources))
    }
}
