//! Nova's API and conductor.

use super::keystone;
use super::openstack::{Component, Recipe};
use crate::Result;
use crate::distribution::Family;
use crate::file::Site;
use crate::host::{Script, sh};
use crate::secrets::Secrets;
use crate::steps::Run;
use crate::template::template;

const SCRIPTS: &str = include_str!("scripts.sh");

static RECIPE: Recipe = Recipe {
    name: "nova",
    databases: &["nova", "nova_api", "nova_cell0"],
    api_unit: "nova-api",
    wsgi_script: "/usr/bin/nova-api-wsgi",
    port: 8774,
    purpose: "Nova's API",
    path: "/v2.1",
    catalog_type: "compute",
    user: "nova",
    daemons: &["nova-conductor"],
};

pub struct Nova;

impl Component for Nova {
    fn recipe(&self) -> &'static Recipe {
        &RECIPE
    }

    fn packages(&self, family: Family) -> &'static [&'static str] {
        match family {
            Family::Debian => &["nova-api", "nova-conductor"],
            Family::Suse => &["openstack-nova-api", "openstack-nova-conductor"],
        }
    }

    fn settings(&self, site: &Site, secrets: &Secrets, host: &str) -> String {
        keystone::token_validation(site, secrets, RECIPE.user)
            + &template!(Oslo, "nova.conf", {
                "account": keystone::account(site, secrets, RECIPE.user),
                "workers": RECIPE.workers(site),
                "host": host,
                "address": site.address_of(host),
            })
    }

    fn create_tables(&self) -> Script {
        sh!(create_nova_tables)
    }

    /// Its daemons exit if Keystone rejects their user.
    fn before_start(&self, run: &Run<'_>, lead: &str) -> Result<()> {
        keystone::register(run, lead, &RECIPE)
    }
}
