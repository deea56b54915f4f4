//! A service's settings file and units.

use serde_json::json;

use super::{OpenStack, keystone};
use crate::common::connections::drain_before_stop;
use crate::common::{mariadb, memcached, rabbitmq, security};
use crate::distribution::Family;
use crate::file::{Site, in_url, setting_text};
use crate::secrets::Secrets;
use crate::steps::files::File;
use crate::steps::restart::Unit;
use crate::template::template;

/// How long an API's requests get to finish before it stops.
const DRAIN_S: u32 = 20;

const STOP_SCRIPT: &str = "/etc/quorate/stop-daemon";

/// The first directory in which the units look for Python's modules.
const PYTHON_PATH: &str = "/usr/local/lib/quorate";

pub fn tls_workaround() -> File {
    File::verbatim(
        format!("{PYTHON_PATH}/sitecustomize.py"),
        include_str!("templates/sitecustomize.py"),
    )
}

/// What the units of all OpenStack services use.
pub fn shared(site: &Site) -> [File; 3] {
    [
        tls_workaround(),
        File::verbatim(STOP_SCRIPT, include_str!("stop-daemon.sh")),
        File::verbatim(
            format!("{}/quorate_api.py", keystone::wrapper_directory(site)),
            include_str!("templates/quorate_api.py"),
        ),
    ]
}

/// A path that needs a token. It need not exist.
fn warm_path(api: &super::Api) -> String {
    let version = api
        .catalog_path
        .split('/')
        .nth(1)
        .filter(|it| it.chars().all(|c| c.is_ascii_alphanumeric() || c == '.'));
    format!("/{}/limits", version.unwrap_or("v2.0"))
}

/// The directory of a service's settings files.
fn directory(name: &str) -> String {
    format!("/etc/{name}/{name}.conf.d")
}

/// A service's settings file.
pub fn settings_file(name: &str, text: &str) -> File {
    File::new(format!("{}/50-quorate.conf", directory(name)), text).readable_by(name)
}

/// The file that makes one of Debian's units read the settings file last, and wait for the `awaited` URLs.
pub fn unit_defaults(name: &str, unit: &str, awaited: &[String]) -> File {
    let text = template!(Shell, "unit-defaults", {"directory": directory(name), "awaited": awaited, "python_path": PYTHON_PATH});
    File::new(format!("/etc/default/{unit}"), &text)
}

/// How a service reaches its databases, and how it behaves when the writer fails.
pub fn databases(site: &Site, secrets: &Secrets, name: &str) -> String {
    let (all, api) = (site.databases_of(name), format!("{name}_api"));
    let main = super::component(name).map_or("database", |it| it.database_section());
    let server = site.destination(mariadb::PORT);
    template!(Oslo, "databases.conf", {
        "name": name,
        "password": secrets.get(&mariadb::secret_of(name)),
        "address": if server.port == mariadb::PORT { server.host_in_url.clone() } else { server.to_string() },
        "trusted": site.tls().is_offered().then_some(security::TRUSTED_FILE),
        "databases": [(main, all.first()), ("api_database", all.iter().find(|it| **it == api))],
    })
}

impl OpenStack<'_> {
    pub(super) fn settings_text(&self, site: &Site, secrets: &Secrets, host: &str) -> String {
        let mut text = rabbitmq::client_settings(site, secrets)
            + &databases(site, secrets, self.name)
            + &template!(Oslo, "caches.conf", {
                "port": memcached::PORT,
                "revokes_at_once": site.security.is_some() && site.runs(keystone::NAME),
                "has_tls": site.tls().is_offered(),
            });
        if self.keystone_user() == Some(self.name) {
            text += &keystone::token_validation(site, secrets, self.name);
            text += &keystone::logins(site, secrets, self.name);
        }
        if let Some(component) = self.component {
            text += &component.settings(site, secrets, host);
        }
        let address = site.address_of(host).to_string();
        let value = |value| {
            let text = setting_text(value).unwrap_or_default();
            text.replace("{address}", &address).replace("{host}", host)
        };
        for (section, options) in &self.settings.settings {
            let options = Vec::from_iter(options.iter().map(|(key, it)| (key, value(it))));
            text += &template!(Oslo, "section.conf", {"section": section, "options": options});
        }
        text
    }

    pub(super) fn unit_files(&self, site: &Site, host: &str, unit: &str) -> Vec<File> {
        let (api, address) = (self.settings.api_of(unit), site.address_of(host));
        let drain = api.map(|api| {
            let ports = Vec::from_iter(api.tls_port(site).into_iter().chain([api.own_port()]));
            drain_before_stop(address, &ports, DRAIN_S)
        });
        let is_debian = site.distribution().family == Family::Debian;
        let wsgi = api.and_then(|api| {
            let script = api.wsgi.as_ref()?;
            let workers = self.settings.workers(site);
            Some(json!({"script": script, "address": in_url(address), "port": api.own_port(), "workers": workers, "modules": keystone::wrapper_directory(site), "warm": warm_path(api)}))
        });
        let text = template!(Systemd, "unit.service", {
            "unit": unit,
            "name": self.name,
            "is_openstack": self.settings.openstack,
            "wsgi": wsgi,
            "uwsgi": if is_debian { "/usr/bin/uwsgi" } else { "/usr/sbin/uwsgi" },
            "names_queues": rabbitmq::replicates_replies(site),
            "drain": drain,
            "stop_s": DRAIN_S + 10,
            "python_path": PYTHON_PATH,
            "stop_script": STOP_SCRIPT,
            "reload_script": security::RELOAD_FILE,
            "broker_port": rabbitmq::port(site),
            "store": self.settings.store,
            "trusted": site.tls().is_offered().then_some(security::TRUSTED_FILE),
        });
        let own = Unit::systemd(unit);
        if wsgi.is_some() {
            return vec![File::unit(own, &text)];
        }
        // Without these APIs, Nova's daemons would load and exit again and again.
        let needed = [keystone::NAME, "placement"]
            .into_iter()
            .filter(|it| self.settings.is_built_in(unit) && site.runs(it));
        let awaited = Vec::from_iter(needed.map(|it| site.services[it].apis[0].url(site)));
        let defaults = (self.settings.openstack && is_debian)
            .then(|| unit_defaults(self.name, unit, &awaited).restarting(own.clone()));
        Vec::from_iter([File::drop_in(own, &text)].into_iter().chain(defaults))
    }
}
