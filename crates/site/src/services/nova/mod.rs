//! Nova's API, conductor and scheduler.

use super::openstack::Component;
use crate::file::Site;
use crate::host::{Script, sh};
use crate::secrets::Secrets;
use crate::template::template;

const SCRIPTS: &str = include_str!("scripts.sh");

pub const NAME: &str = "nova";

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
            "workers": site.services[NAME].workers(),
            "host": host,
            "address": site.address_of(host),
        })
    }

    fn setup(&self) -> Script {
        sh!(create_nova_tables)
    }
}
