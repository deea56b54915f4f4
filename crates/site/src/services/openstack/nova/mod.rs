//! Nova's API, conductor and scheduler.

mod cells;

use super::{Component, Tables};
use crate::Result;
use crate::common::security;
use crate::file::Site;
use crate::host::{Script, cmd, sh};
use crate::secrets::Secrets;
use crate::steps::{Run, Step, Steps, on_each};
use crate::template::template;

const SCRIPTS: &str = include_str!("scripts.sh");

pub const NAME: &str = "nova";

/// Debian's `nova-api` enables it, without a shared secret.
const METADATA_UNIT: &str = "nova-api-metadata";

pub struct Nova;

impl Component for Nova {
    fn name(&self) -> &'static str {
        NAME
    }

    fn databases(&self) -> &'static [&'static str] {
        &["nova", "nova_api", "nova_cell0"]
    }

    fn declaration(&self) -> &'static str {
        include_str!("templates/service.toml.j2")
    }

    fn settings(&self, site: &Site, _: &Secrets, host: &str) -> String {
        template!(Oslo, "nova.conf", {
            "workers": site.services[NAME].workers(site),
            "host": host,
            "address": site.address_of(host),
        }) + &calls(site)
    }

    fn setup(&self, site: &Site) -> Script {
        sh!(
            create_nova_tables,
            cells::url(site, "nova_cell0"),
            cells::url(site, NAME),
            cells::TRANSPORT
        )
    }

    fn adoption(&self, run: &Run<'_>, lead: &str, tables: &Tables) -> Result<String> {
        cells::adoption(run, lead, tables)
    }

    fn before_upgrade(&self, run: &Run<'_>, lead: &str) -> Result<()> {
        cells::require_own(run, lead)
    }

    fn prepare<'a>(&self, run: &'a Run<'a>) -> Steps<'a> {
        let mut running = run.site.services.values().filter(|it| it.run);
        if run.site.security.is_none() || running.any(|it| it.all_units().contains(&METADATA_UNIT))
        {
            return Steps::default();
        }
        on_each(run.controllers(), |host| {
            run.ensure_that(
                &Step::new(host, METADATA_UNIT),
                &cmd!["is_unit_off", METADATA_UNIT],
                "stop and disable it, because no service of the site file declares it",
                &cmd!["systemctl", "-q", "disable", "--now", METADATA_UNIT],
            )
        })
    }
}

/// How Nova finds and trusts the APIs that it calls with a user's token.
pub fn calls(site: &Site) -> String {
    template!(Oslo, "calls.conf", {"region": super::keystone::region(site), "trusted": security::trusted_path(site)})
}
