//! Glance, with its images in a directory that all controllers share.

use super::Component;
use crate::file::Site;
use crate::secrets::Secrets;
use crate::template::template;

pub const NAME: &str = "glance";

pub struct Glance;

impl Component for Glance {
    fn name(&self) -> &'static str {
        NAME
    }

    fn databases(&self) -> &'static [&'static str] {
        &[NAME]
    }

    fn declaration(&self) -> &'static str {
        include_str!("templates/service.toml.j2")
    }

    fn starts_with(&self, previous: &str) -> bool {
        previous != super::keystone::NAME
    }

    fn settings(&self, site: &Site, _: &Secrets, host: &str) -> String {
        template!(Oslo, "glance.conf", {
            "address": site.address_of(host),
            "workers": site.services[NAME].workers(site),
            "store": site.services[NAME].store,
        })
    }
}
