//! The site file's `[services]`. Each gets a settings file; one that declares its units can also be installed and run.

mod existing;
pub mod files;
mod glance;
pub mod keystone;
pub mod nova;
mod placement;
mod settings;
mod steps;

use quorate_probe::settings as probes;

pub use existing::Tables;
pub use settings::{Api, Settings, complete};

use super::{Balancing, Endpoint, Event, Reach, Service, stop_after_handover, unit_resource};
use crate::Result;
use crate::common::{memcached, watch};
use crate::file::{Role, Site, Source};
use crate::host::Script;
use crate::plan::{Phase, Replication};
use crate::secrets::Secrets;
use crate::steps::files::File;
use crate::steps::restart::Unit;
use crate::steps::{Run, Steps, follow_up, in_turn};
use crate::template::template;

/// The built-in services, in the order in which `up` sets them up.
static COMPONENTS: [&dyn Component; 4] = [
    &keystone::Keystone,
    &placement::Placement,
    &glance::Glance,
    &nova::Nova,
];

/// A built-in service: its declaration, and what a declaration cannot express.
#[allow(unused_variables)]
pub trait Component: Sync {
    /// The service's name, which is also its system user.
    fn name(&self) -> &'static str;

    /// Its databases; the first is the main one.
    fn databases(&self) -> &'static [&'static str];

    /// The section of its settings that names the main database.
    fn database_section(&self) -> &'static str {
        "database"
    }

    /// The template of its [`Settings`]. It gets `is_suse`, `is_ubuntu`, `has_modules`, and `running` with the names of the services that the site runs.
    fn declaration(&self) -> &'static str;

    /// More text for its settings file.
    fn settings(&self, site: &Site, secrets: &Secrets, host: &str) -> String {
        String::new()
    }

    /// Its files other than units and settings.
    fn files(&self, site: &Site, secrets: &Secrets) -> Vec<File> {
        Vec::new()
    }

    /// What runs before the commands of its `setup`. It must be safe to repeat.
    fn setup(&self, site: &Site) -> Script {
        Script::default()
    }

    /// The SQL that makes another cloud's tables the site's. It fails if they cannot be.
    fn adoption(&self, run: &Run<'_>, lead: &str, tables: &Tables) -> Result<String> {
        Ok(String::new())
    }

    /// Fails if the commands of its `upgrade` must not run.
    fn before_upgrade(&self, run: &Run<'_>, lead: &str) -> Result<()> {
        Ok(())
    }

    /// As [`Service::starts_with`].
    fn starts_with(&self, previous: &str) -> bool {
        false
    }

    /// Its steps in [`Phase::Prepare`].
    fn prepare<'a>(&self, run: &'a Run<'a>) -> Steps<'a> {
        Steps::default()
    }
}

/// The built-in service with this name.
pub fn component(name: &str) -> Option<&'static dyn Component> {
    COMPONENTS.into_iter().find(|it| it.name() == name)
}

/// One of the site file's `[services]`.
pub struct OpenStack<'a> {
    name: &'a str,
    settings: &'a Settings,
    /// Present if it is built in, and `up` runs it.
    component: Option<&'static dyn Component>,
}

/// The site's services, in the order in which they are set up: the built-in ones first.
pub fn all(site: &Site) -> Vec<OpenStack<'_>> {
    let mut all = Vec::from_iter(site.services.iter().map(|(name, settings)| OpenStack {
        name,
        settings,
        component: component(name).filter(|_| settings.run),
    }));
    all.sort_by_key(|service| {
        let place = COMPONENTS.iter().position(|it| it.name() == service.name);
        place.unwrap_or(COMPONENTS.len())
    });
    all
}

impl OpenStack<'_> {
    /// The units that the cluster runs.
    fn own_units(&self) -> Vec<&str> {
        match self.settings.run {
            true => self.settings.all_units(),
            false => Vec::new(),
        }
    }

    /// Whether its tables are created while Keystone starts. A command of the site file may need the services before it.
    fn has_early_tables(&self) -> bool {
        self.component.is_some() && self.name != keystone::NAME && !self.settings.has_own_setup
    }

    /// The Keystone user that is created with it.
    fn keystone_user(&self) -> Option<&str> {
        let user = match self.name {
            keystone::NAME => keystone::ADMIN,
            name => name,
        };
        (self.settings.run && self.settings.openstack).then_some(user)
    }
}

impl Service for OpenStack<'_> {
    fn name(&self) -> &str {
        self.name
    }

    fn validate(&self, site: &Site, source: &Source<'_>) -> Result<()> {
        settings::validate(site, source, self.name)
    }

    fn secrets(&self, _: &Site) -> Vec<String> {
        Vec::from_iter(self.keystone_user().map(keystone::secret_of))
    }

    fn packages<'a>(&self, site: &'a Site, _: Role) -> Vec<&'a str> {
        let own = site.services[self.name].packages.iter().map(String::as_str);
        Vec::from_iter(own.chain(["curl"]).filter(|_| self.settings.is_installed()))
    }

    fn paths(&self, _: &Site, _: Role) -> Vec<String> {
        let scripts = self.settings.apis.iter().filter_map(|api| api.wsgi.clone());
        scripts
            .filter(|script| self.component.is_some() && script.starts_with('/'))
            .collect()
    }

    /// oslo.config stops at a file that it cannot read, so the group must exist before the package does.
    fn groups(&self) -> Vec<&str> {
        Vec::from_iter(
            (self.settings.openstack && !self.settings.is_installed()).then_some(self.name),
        )
    }

    fn units(&self, _: &Site, _: Role) -> Vec<String> {
        self.settings
            .all_units()
            .into_iter()
            .filter(|_| self.settings.is_installed())
            .map(str::to_owned)
            .collect()
    }

    fn endpoints(&self, site: &Site) -> Vec<Endpoint> {
        let endpoint = |api: &Api| Endpoint {
            port: api.port.get(),
            purpose: api.unit.clone().into(),
            is_udp: false,
            reach: Reach::Balanced(
                api.unit.clone().into(),
                Balancing::Http {
                    own_port: api.own_port(),
                    tls_port: api.tls_port(site),
                    health: api.health.clone(),
                    repeatable: api.repeatable.clone(),
                    requests_max: api.wsgi.as_ref().map(|_| self.settings.workers(site)),
                },
            ),
        };
        let apis = self.settings.apis.iter().filter(|_| self.settings.run);
        apis.map(endpoint).collect()
    }

    fn files(&self, site: &Site, secrets: &Secrets, host: &str) -> Vec<File> {
        let units = self.own_units().into_iter();
        let mut all = Vec::from_iter(
            self.units(site, Role::Controller)
                .iter()
                .flat_map(|it| self.unit_files(site, host, it)),
        );
        all.extend((self.component.iter()).flat_map(|it| it.files(site, secrets)));
        if self.name == keystone::NAME && self.settings.is_installed() {
            all.extend(files::shared(site));
        }
        if self.settings.openstack {
            let file = files::settings_file(self.name, &self.settings_text(site, secrets, host));
            all.push(units.map(Unit::systemd).fold(file, File::restarting));
        }
        all
    }

    fn watch(&self, site: &Site, host: &str, all: &mut probes::Settings) {
        for (index, api) in self
            .settings
            .apis
            .iter()
            .enumerate()
            .filter(|_| self.settings.run)
        {
            let request = match (self.name, index) {
                (keystone::NAME, 0) => probes::Request::Token,
                _ => probes::Request::Http {
                    path: api.health.clone(),
                    any_status: false,
                },
            };
            let own = self
                .is_on(site.hosts[host].role)
                .then(|| watch::plain(site.address_of(host), api.own_port(), request.clone()));
            let needs = [probes::DATABASE]
                .into_iter()
                .chain(self.settings.openstack.then_some(memcached::UNIT));
            // A unit may have the name of one of the site's own services.
            let is_taken = [
                probes::DATABASE,
                probes::PROXY,
                "clustercheck",
                "messages",
                "backups",
            ]
            .contains(&api.unit.as_str());
            let name = if is_taken {
                format!("{} (API)", api.unit)
            } else {
                api.unit.clone()
            };
            let service = probes::Service {
                redundancy: if self.settings.is_single(&api.unit) {
                    probes::Redundancy::Failover
                } else {
                    probes::Redundancy::Copies
                },
                is_restartable: !self.settings.is_single(&api.unit),
                needs: needs.map(str::to_owned).collect(),
                sections: vec![api.unit.clone()],
                ..watch::unit_service(&name, &api.unit, own)
            };
            all.services.push(watch::as_clients(
                site,
                api.port.get(),
                |_| request.clone(),
                service,
            ));
        }
    }

    fn resources(&self, site: &Site, _: &Secrets) -> String {
        let statements = |unit: &str| {
            let is_single = self.settings.is_single(unit);
            let copies = (!is_single).then(|| site.controllers().len());
            let health_url = self
                .settings
                .api_of(unit)
                .map(|it| it.health_url("{address}"));
            let is_packaged = self.settings.openstack
                && self
                    .settings
                    .api_of(unit)
                    .is_none_or(|it| it.wsgi.is_none());
            // A unit that uses its own host's HAProxy must stop before the handover, which takes that one's route away.
            let handover =
                (!site.uses_loopback()).then(|| stop_after_handover(site, unit, !is_single));
            unit_resource(
                site,
                unit,
                copies,
                health_url.as_deref().map(|url| ("health-url", url)),
            ) + &handover.unwrap_or_default()
                + &template!(Crm, "order.crm", {"unit": unit, "is_single": is_single, "is_packaged": is_packaged, "keystone": is_packaged.then(|| keystone::unit(site)), "needs_route": site.uses_loopback(), "needs_proxy": site.tls().is_offered() && health_url.is_some()})
        };
        String::from_iter(self.own_units().into_iter().map(statements))
    }

    fn own_part(&self) -> Option<&str> {
        self.settings.run.then_some(self.name)
    }

    fn inspect(&self, run: &Run<'_>, lead: &str) -> Result<()> {
        steps::inspect_tables(run, lead, self)?;
        let store = self.settings.store.as_ref().filter(|_| self.settings.run);
        store.map_or(Ok(()), |store| steps::inspect_store(run, self, store))
    }

    fn steps<'a>(&'a self, run: &'a Run<'a>, phase: Phase) -> Steps<'a> {
        let (runs, is_keystone) = (
            self.settings.run,
            self.keystone_user() == Some(keystone::ADMIN),
        );
        match phase {
            Phase::Prepare => {
                let store = self
                    .settings
                    .store
                    .iter()
                    .filter(|_| runs)
                    .map(|store| steps::prepare_store(run, self, store));
                in_turn(store.chain(self.component.map(|component| component.prepare(run))))
            }
            Phase::Tables if self.has_early_tables() => steps::set_up(run, self),
            Phase::Start if runs => steps::start(run, self),
            Phase::Complete if is_keystone => in_turn([
                follow_up(|| steps::wait_for_units(run, run.lead(), self)),
                // A Keystone of an earlier version may have written while the others restarted.
                follow_up(|| memcached::flush(run)).only_if(
                    run.seen
                        .due
                        .iter()
                        .any(|due| due.unit == keystone::unit(run.site)),
                ),
                keystone::register_itself(run),
            ]),
            Phase::Complete => follow_up(|| steps::wait_for_units(run, run.lead(), self)),
            Phase::Finish if runs && self.name == keystone::NAME => steps::move_endpoints(run),
            _ => Steps::default(),
        }
    }

    fn on(&self, run: &Run<'_>, lead: &str, host: &str, event: Event<'_>) -> Result<()> {
        match event {
            Event::Restarted(unit) => steps::wait_ready(run, self, unit, host),
            Event::Updated => steps::upgrade_tables(run, lead, self, host),
            Event::Returned => steps::wait_for_units(run, lead, self),
            Event::Stopping | Event::Restarting(_) => Ok(()),
        }
    }

    fn restarts(&self) -> Vec<(Unit, Replication)> {
        let replication = |unit| {
            if self.settings.is_single(unit) {
                Replication::Single
            } else {
                Replication::Copies
            }
        };
        self.own_units()
            .into_iter()
            .map(|it| (Unit::systemd(it), replication(it)))
            .collect()
    }

    /// What a declared service needs is not known.
    fn starts_with(&self, previous: &str) -> bool {
        self.component.is_some_and(|it| it.starts_with(previous))
    }
}
