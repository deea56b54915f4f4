//! A `[services.NAME]` table. A built-in service is declared in the same form, and the site file adds to that.

use super::{component, glance, keystone};
use crate::Result;
use crate::distribution::Family;
pub use crate::file::tables::service::{Api, Settings};
use crate::file::{Destination, Site, Source};

impl Api {
    /// Its port at each controller's own address.
    pub fn own_port(&self) -> u16 {
        self.own_port.unwrap_or(self.port).get()
    }

    /// With TLS, the port at which its controller's HAProxy takes requests from the others. It stays below the ephemeral ports.
    pub fn tls_port(&self, site: &Site) -> Option<u16> {
        site.tls().is_offered().then(|| match self.own_port() {
            port @ ..22_768 => port + 10_000,
            port => port - 10_000,
        })
    }

    /// Its URL for the clients whose settings are written.
    pub fn url(&self, site: &Site) -> String {
        self.url_at(site.tls().is_offered(), &site.destination(self.port.get()))
    }

    fn in_catalog(&self, site: &Site) -> Destination {
        site.destinations(site.main_way(), self.port.get())
            .swap_remove(0)
    }

    /// Its URL for other services, which may be outside the site.
    pub fn internal_url(&self, site: &Site) -> String {
        self.url_at(site.tls().is_offered(), &self.in_catalog(site))
    }

    /// Its URL for users.
    pub fn public_url(&self, site: &Site) -> String {
        let name = site
            .security
            .as_ref()
            .and_then(|security| security.api_name.as_ref());
        name.map_or_else(
            || self.internal_url(site),
            |name| self.url_at(true, &Destination::new(name, self.in_catalog(site).port)),
        )
    }

    pub fn url_at(&self, has_tls: bool, destination: &Destination) -> String {
        let scheme = if has_tls { "https" } else { "http" };
        format!("{scheme}://{destination}{}", self.catalog_path)
    }

    /// The URL of its health check on one host.
    pub fn health_url(&self, host: &str) -> String {
        format!("http://{host}:{}{}", self.own_port(), self.health)
    }
}

impl Settings {
    pub fn is_installed(&self) -> bool {
        self.run || self.awaits_import
    }

    pub fn workers(&self, site: &Site) -> u16 {
        self.workers
            .or_else(|| site.size(crate::file::tables::sizes::WORKERS)?.parse().ok())
            .map_or(2, Into::into)
    }

    /// All its units, those of the APIs first.
    pub fn all_units(&self) -> Vec<&str> {
        let apis = self.apis.iter().map(|api| &api.unit);
        let mut all = Vec::new();
        for unit in apis.chain(&self.units).chain(&self.single_units) {
            if !all.contains(&unit.as_str()) {
                all.push(unit.as_str());
            }
        }
        all
    }

    pub fn api_of(&self, unit: &str) -> Option<&Api> {
        self.apis.iter().find(|api| api.unit == unit)
    }

    pub fn is_built_in(&self, unit: &str) -> bool {
        self.units[..self.built_in_units]
            .iter()
            .any(|it| it == unit)
    }

    pub fn is_single(&self, unit: &str) -> bool {
        self.single_units.iter().any(|it| it == unit)
    }
}

/// Adds the declarations of the built-in services that the site runs.
pub fn complete(site: &mut Site) {
    let is_suse = site.distribution().family == Family::Suse;
    let running = site.services.iter().filter(|(_, it)| it.run);
    let running = Vec::from_iter(running.map(|(name, _)| name.clone()));
    let values = serde_json::json!({
        "is_suse": is_suse,
        "is_ubuntu": site.distribution().is_ubuntu(),
        "has_modules": site.distribution().has_wsgi_modules,
        "running": running,
    });
    for (name, settings) in site.services.iter_mut().filter(|(_, it)| it.run) {
        let Some(component) = component(name) else {
            continue;
        };
        let format = crate::template::Format::Toml;
        let text = crate::template::fill(format, name, component.declaration(), &values);
        let own: Settings = toml::from_str(&text).expect("each declaration has a snapshot");
        settings.packages.splice(0..0, own.packages);
        settings.has_own_setup = !settings.setup.is_empty();
        settings.setup.splice(0..0, own.setup);
        settings.upgrade.splice(0..0, own.upgrade);
        settings.logins.splice(0..0, own.logins);
        settings.apis.splice(0..0, own.apis);
        settings.built_in_units = own.units.len();
        settings.units.splice(0..0, own.units);
    }
}

/// Checks one table.
pub fn validate(site: &Site, source: &Source<'_>, name: &str) -> Result<()> {
    let settings = &site.services[name];
    let at = |key| ["services", name, key];
    site.region
        .iter()
        .try_for_each(|it| source.check_name(&["region"], it, "-_."))?;
    for (section, options) in &settings.settings {
        let at = ["services", name, "settings", section];
        source.check_name(&at, section, "-_.:")?;
        source.check_settings(&at, options)?;
    }
    source.require(
        settings.openstack || settings.settings.is_empty() && component(name).is_none(),
        &at("openstack"),
        "`openstack = false` does not go with `settings`, or with a built-in service",
        "remove the line",
    )?;
    source.require(
        settings.store.is_some() == (name == glance::NAME) || !settings.run,
        &at("store"),
        "Glance needs `store`, and no other service has one",
        "set store = \"…\" in [services.glance] to a directory that all controllers share",
    )?;
    if !settings.run {
        return Ok(());
    }
    source.require(
        !settings.all_units().is_empty(),
        &at("run"),
        &format!("`{name}` is not built in, and declares nothing to run"),
        "add `apis`, `units` or `single_units`; without `run` it gets only its databases and its settings file",
    )?;
    let required = component(name).map_or(&[][..], |it| it.databases());
    source.require(
        site.databases_of(name).starts_with(required),
        &at("databases"),
        &format!("the list must begin with {}", required.join(", ")),
        "remove `databases`, or add your own after these",
    )?;
    source.require(
        !settings.openstack || site.runs(keystone::NAME),
        &at("run"),
        &format!("`{name}` needs Keystone"),
        "add [services.keystone] with run = true; or set openstack = false",
    )?;
    source.require(
        !["admin", "backup", "cluster"].contains(&name),
        &at("run"),
        &format!("the name `{name}` is reserved"),
        "choose another name for the service",
    )?;
    validate_values(settings, source, name)
}

fn validate_values(settings: &Settings, source: &Source<'_>, name: &str) -> Result<()> {
    let at = |key| ["services", name, key];
    let check_path = |key, path: &str| {
        let is_allowed = |c: char| c.is_ascii_alphanumeric() || "/-_.".contains(c);
        source.require(
            path.starts_with('/') && path.chars().all(is_allowed),
            &at(key),
            &format!("invalid path {path:?}"),
            "begin with /, and use letters, digits and the characters /-_.",
        )
    };
    for package in &settings.packages {
        source.check_name(&at("packages"), package, "-_.+")?;
    }
    for section in &settings.logins {
        source.check_name(&at("logins"), section, "-_.:")?;
    }
    for (key, commands) in [("setup", &settings.setup), ("upgrade", &settings.upgrade)] {
        (commands.iter()).try_for_each(|it| source.check_text(&at(key), it.trim()))?;
    }
    let apis = Vec::from_iter(settings.apis.iter().map(|api| api.unit.clone()));
    let (units, single) = (&settings.units, &settings.single_units);
    for (key, units) in [("apis", &apis), ("units", units), ("single_units", single)] {
        for (index, unit) in units.iter().enumerate() {
            source.check_name(&at(key), unit, "-_")?;
            let is_in_both = key == "units" && single.contains(unit);
            source.require(
                !units[..index].contains(unit) && !is_in_both,
                &at(key),
                &format!("the unit `{unit}` is listed twice"),
                "list each unit once, without `.service`",
            )?;
        }
    }
    (settings.store.iter()).try_for_each(|path| check_path("store", path))?;
    for api in &settings.apis {
        let module = api.wsgi.as_ref().filter(|it| it.contains(':'));
        (module.iter()).try_for_each(|it| source.check_name(&at("apis"), it, "_.:"))?;
        let script = api.wsgi.as_ref().filter(|_| module.is_none());
        let paths = [&api.health].into_iter().chain(script);
        (paths.chain(&api.repeatable)).try_for_each(|path| check_path("apis", path))?;
        if let Some(kind) = &api.catalog_type {
            source.check_name(&at("apis"), kind, "-_")?;
        }
        source.require(
            api.catalog_path.is_empty() || api.catalog_path.starts_with('/'),
            &at("apis"),
            "`catalog_path` must begin with /",
            "write only the URL's path, such as \"/v3\"",
        )?;
        source.require(
            settings.openstack || api.catalog_type.is_none() && api.wsgi.is_none(),
            &at("apis"),
            "`wsgi` and `catalog_type` are for OpenStack services",
            "remove them, or remove `openstack = false`",
        )?;
    }
    Ok(())
}

impl Site {
    pub(crate) fn databases_of<'a>(&'a self, service: &'a str) -> Vec<&'a str> {
        match (&self.services[service].databases, component(service)) {
            (Some(listed), _) => listed.iter().map(String::as_str).collect(),
            (None, Some(component)) => component.databases().to_vec(),
            (None, None) => vec![service],
        }
    }
}
