//! Keystone, and what the other services need from it.

mod existing;
mod identity;
mod keys;

pub use crate::common::keystone::{NAME, api, unit};
pub use existing::endpoint_updates;
pub use identity::move_endpoints;

use super::{Component, Tables};
use crate::Result;
use crate::common::security;
use crate::distribution::Family;
use crate::file::Site;
use crate::secrets::Secrets;
use crate::steps::files::File;
use crate::steps::restart::Unit;
use crate::steps::{Run, Steps, in_turn};
use crate::template::template;

const SCRIPTS: &str = include_str!("scripts.sh");

pub const ADMIN: &str = "admin";
const SERVICE_PROJECT: &str = "service";

/// Where the module is that keeps its caches current. SUSE's path for modules depends on Python's version.
pub fn wrapper_directory(site: &Site) -> &'static str {
    match site.distribution().family {
        Family::Debian => "/usr/lib/python3/dist-packages",
        Family::Suse => "/etc/keystone/quorate",
    }
}

/// The region of the endpoints in the catalog.
pub fn region(site: &Site) -> &str {
    site.region.as_deref().unwrap_or("RegionOne")
}

pub struct Keystone;

impl Component for Keystone {
    fn name(&self) -> &'static str {
        NAME
    }

    fn databases(&self) -> &'static [&'static str] {
        &[NAME]
    }

    fn declaration(&self) -> &'static str {
        include_str!("templates/service.toml.j2")
    }

    /// With this, `keystone-manage` loads the wrapper too.
    fn settings(&self, site: &Site, _: &Secrets, _: &str) -> String {
        String::from_iter(
            (site.distribution().family == Family::Debian)
                .then_some("\n[cache]\nproxies = quorate_keystone.Versioned\n"),
        )
    }

    /// The variables for the `openstack` command, and the wrapper of its API.
    fn files(&self, site: &Site, secrets: &Secrets) -> Vec<File> {
        let text = template!(Shell, "admin-openrc", {
            "url": api(site).url(site),
            "region": region(site),
            "user": ADMIN,
            "trusted": security::trusted_path(site),
            "has_api_name": site.security.iter().any(|it| it.api_name.is_some()),
            "password": secrets.get(&secret_of(ADMIN)),
        });
        vec![
            File::new("/etc/quorate/admin-openrc", &text).with_mode(0o600),
            File::verbatim(
                format!("{}/quorate_keystone.py", wrapper_directory(site)),
                include_str!("templates/quorate_keystone.py"),
            )
            .restarting(Unit::systemd(unit(site))),
        ]
    }

    fn adoption(&self, run: &Run<'_>, lead: &str, tables: &Tables) -> Result<String> {
        if tables.has("keystone.endpoint") {
            existing::adoption(run, lead)
        } else {
            Ok(String::new())
        }
    }

    fn prepare<'a>(&self, run: &'a Run<'a>) -> Steps<'a> {
        keys::prepare(run)
    }
}

/// Creates the administrator and Keystone's own endpoints, once it runs.
pub fn register_itself<'a>(run: &'a Run<'a>) -> Steps<'a> {
    in_turn([
        identity::administrator(run),
        identity::probe_user(run),
        identity::catalog(run, NAME),
    ])
}

/// The name of the secret with a user's password.
pub fn secret_of(user: &str) -> String {
    format!("keystone.{user}")
}

/// Creates another service's user and its endpoints in the catalog.
pub fn register<'a>(run: &'a Run<'a>, name: &'a str) -> Steps<'a> {
    in_turn([
        identity::service_user(run, name),
        identity::catalog(run, name),
    ])
}

/// The settings with which a service logs in.
fn account(site: &Site, secrets: &Secrets, user: &str) -> String {
    template!(Oslo, "account.conf", {
        "url": api(site).url(site),
        "region": region(site),
        "project": SERVICE_PROJECT,
        "user": user,
        "trusted": security::trusted_path(site),
        "password": secrets.get(&secret_of(user)),
    })
}

/// The sections of a service's settings by which it logs in to call other services.
pub fn logins(site: &Site, secrets: &Secrets, name: &str) -> String {
    template!(Oslo, "logins.conf", {"name": name, "sections": site.services[name].logins, "account": account(site, secrets, name)})
}

/// A service's settings for `[keystone_authtoken]`.
pub fn token_validation(site: &Site, secrets: &Secrets, user: &str) -> String {
    template!(Oslo, "authtoken.conf", {"url": api(site).public_url(site), "kind": site.services[user].apis.iter().find_map(|it| it.catalog_type.as_ref())})
        + &account(site, secrets, user)
}
