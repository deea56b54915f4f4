//! Makes a change that one Keystone has made apply on all controllers at once. Each has its own cache, for Keystone and for validated tokens.

use crate::Result;
use crate::file::{Role, Site};
use crate::secrets::Secrets;
use crate::services::{Service, mariadb, memcached, unit_clone};
use crate::steps::Run;
use crate::steps::files::File;
use crate::steps::restart::Unit;
use crate::template::template;

const UNIT: &str = "quorate-revocation";
const SCRIPT_FILE: &str = "/etc/quorate/invalidate-caches";

pub struct Revocation;

impl Service for Revocation {
    fn name(&self) -> &str {
        "security"
    }

    fn packages(&self, _: &Site, _: Role) -> Vec<&'static str> {
        vec!["socat"]
    }

    fn files(&self, site: &Site, _: &Secrets, _: &str) -> Vec<File> {
        let text = template!(Systemd, "invalidate.service", {
            "script": SCRIPT_FILE,
            "socket": mariadb::installation(site).socket,
            "port": memcached::CACHE.port,
        });
        vec![
            File::new(SCRIPT_FILE, include_str!("invalidate.sh")).restarting(Unit::systemd(UNIT)),
            File::unit(Unit::systemd(UNIT), &text),
        ]
    }

    fn resources(&self, site: &Site, _: &Secrets) -> String {
        unit_clone(site, UNIT)
    }

    fn refresh(&self, run: &Run<'_>, lead: &str) -> Result<()> {
        Unit::systemd(UNIT).restart_in_turn(run, lead)
    }
}
