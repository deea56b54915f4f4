//! Keystone, and what the other services need from it.

mod identity;

use super::openstack::{Component, Recipe};
use crate::Result;
use crate::distribution::Family;
use crate::file::Site;
use crate::host::{Script, cmd, sh};
use crate::secrets::Secrets;
use crate::steps::files::File;
use crate::steps::{Change, Run, Step, mark};
use crate::template::template;

const SCRIPTS: &str = include_str!("scripts.sh");

/// The region of the endpoints in the catalog.
const REGION: &str = "RegionOne";
const ADMIN: &str = "admin";
const SERVICE_PROJECT: &str = "service";

/// The mark of a controller that has the site's token and credential keys.
pub const KEYS: &str = "keystone.keys";

pub static RECIPE: Recipe = Recipe {
    name: "keystone",
    databases: &["keystone"],
    api_unit: "keystone",
    wsgi_script: "/usr/bin/keystone-wsgi-public",
    port: 5000,
    purpose: "Keystone",
    path: "/v3",
    catalog_type: "identity",
    user: ADMIN,
    daemons: &[],
};

pub struct Keystone;

impl Component for Keystone {
    fn recipe(&self) -> &'static Recipe {
        &RECIPE
    }

    fn packages(&self, family: Family) -> &'static [&'static str] {
        match family {
            Family::Debian => &["keystone", "python3-pymysql", "python3-memcache"],
            Family::Suse => &["openstack-keystone", "python3-PyMySQL", "uwsgi-python3"],
        }
    }

    /// The variables for the `openstack` command.
    fn files(&self, site: &Site, secrets: &Secrets) -> Vec<File> {
        let text = template!(Shell, "admin-openrc", {
            "url": RECIPE.url(site),
            "region": REGION,
            "user": ADMIN,
            "password": secrets.get(&secret_of(ADMIN)),
        });
        vec![File::new("/etc/quorate/admin-openrc", &text).with_mode(0o600)]
    }

    fn create_tables(&self) -> Script {
        sh!(keystone_manage, "db_sync")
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

    fn after_start(&self, run: &Run<'_>, lead: &str) -> Result<()> {
        identity::administrator(run, lead)?;
        identity::catalog(run, lead, &RECIPE)
    }
}

/// The name of the secret with a user's password.
pub fn secret_of(user: &str) -> String {
    format!("keystone.{user}")
}

/// Creates another service's user and its endpoints in the catalog.
pub fn register(run: &Run<'_>, lead: &str, recipe: &Recipe) -> Result<()> {
    identity::service_user(run, lead, recipe.user)?;
    identity::catalog(run, lead, recipe)
}

/// The settings with which a service logs in.
pub fn account(site: &Site, secrets: &Secrets, user: &str) -> String {
    template!(Oslo, "account.conf", {
        "url": RECIPE.url(site),
        "region": REGION,
        "project": SERVICE_PROJECT,
        "user": user,
        "password": secrets.get(&secret_of(user)),
    })
}

/// A service's settings for `[keystone_authtoken]`.
pub fn token_validation(site: &Site, secrets: &Secrets, user: &str) -> String {
    template!(Oslo, "authtoken.conf", {"url": RECIPE.url(site)}) + &account(site, secrets, user)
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
