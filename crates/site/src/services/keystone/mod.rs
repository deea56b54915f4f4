//! Keystone, and what the other services need from it.

mod identity;

use super::openstack::{Api, Component};
use crate::Result;
use crate::file::Site;
use crate::host::{cmd, sh};
use crate::secrets::Secrets;
use crate::steps::files::File;
use crate::steps::{Change, Run, Step, mark};
use crate::template::template;

const SCRIPTS: &str = include_str!("scripts.sh");

/// The region of the endpoints in the catalog.
const REGION: &str = "RegionOne";
pub const ADMIN: &str = "admin";
const SERVICE_PROJECT: &str = "service";

/// The mark of a controller that has the site's token and credential keys.
pub const KEYS: &str = "keystone.keys";

pub const NAME: &str = "keystone";

/// Its API, which its declaration lists first.
fn api(site: &Site) -> &Api {
    &site.services[NAME].apis[0]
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

    /// The variables for the `openstack` command.
    fn files(&self, site: &Site, secrets: &Secrets) -> Vec<File> {
        let text = template!(Shell, "admin-openrc", {
            "url": api(site).url(site),
            "region": REGION,
            "user": ADMIN,
            "password": secrets.get(&secret_of(ADMIN)),
        });
        vec![File::new("/etc/quorate/admin-openrc", &text).with_mode(0o600)]
    }

    /// A token from one controller is valid on the others only if all have the same keys.
    fn prepare(&self, run: &Run<'_>, lead: &str) -> Result<()> {
        let mut controllers = run.site.controllers();
        let source = run.marked(&controllers, KEYS)?.unwrap_or(lead);
        run.ensure_that(
            &Step::new(source, "keystone keys"),
            &cmd!["is_marked", KEYS],
            "create them",
            &sh!(create_keystone_keys).then(mark(KEYS)),
        )?;
        let summary = format!("copy them from {source}");
        let copy = |host: &str| {
            let check = || Ok(Change::unless(run.is_marked(host, KEYS)?, &summary));
            run.ensure(&Step::new(host, "keystone keys"), check, || {
                let archive = run.sh(source, &sh!(pack_keystone_keys))?;
                run.execute(host, &sh!(unpack_keystone_keys, archive).then(mark(KEYS)))
            })
        };
        controllers.retain(|host| *host != source);
        run.each(&controllers, copy).map(drop)
    }
}

/// Creates the administrator and Keystone's own endpoints, once it runs.
pub fn register_itself(run: &Run<'_>, lead: &str) -> Result<()> {
    identity::administrator(run, lead)?;
    identity::catalog(run, lead, NAME)
}

/// The name of the secret with a user's password.
pub fn secret_of(user: &str) -> String {
    format!("keystone.{user}")
}

/// Creates another service's user and its endpoints in the catalog.
pub fn register(run: &Run<'_>, lead: &str, name: &str) -> Result<()> {
    identity::service_user(run, lead, name)?;
    identity::catalog(run, lead, name)
}

/// The settings with which a service logs in.
fn account(site: &Site, secrets: &Secrets, user: &str) -> String {
    template!(Oslo, "account.conf", {
        "url": api(site).url(site),
        "region": REGION,
        "project": SERVICE_PROJECT,
        "user": user,
        "password": secrets.get(&secret_of(user)),
    })
}

/// The sections of a service's settings by which it logs in to call other services.
pub fn logins(site: &Site, secrets: &Secrets, name: &str) -> String {
    template!(Oslo, "logins.conf", {"sections": site.services[name].logins, "account": account(site, secrets, name)})
}

/// A service's settings for `[keystone_authtoken]`.
pub fn token_validation(site: &Site, secrets: &Secrets, user: &str) -> String {
    template!(Oslo, "authtoken.conf", {"url": api(site).url(site)}) + &account(site, secrets, user)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::blueprint::tests::example;
    use crate::host::scripted::Scripted;
    use crate::services::tests::inputs;

    #[test]
    fn a_new_lead_gets_the_existing_keys_and_creates_none() {
        let hosts = Scripted::default()
            .on("c2: holds is_marked keystone.keys", "yes")
            .on("c2: pack_keystone_keys", "ARCHIVE")
            .after("c1: unpack_keystone_keys ARCHIVE")
            .on("holds is_marked keystone.keys", "yes");
        let inputs = inputs(&example());
        Keystone.prepare(&hosts.run(&inputs), "c1").unwrap();
        assert_eq!(hosts.calls("unpack_keystone_keys").len(), 1);
        assert!(hosts.calls("create_keystone_keys").is_empty());
    }
}
