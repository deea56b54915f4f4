//! The site file of the OpenStack scenario, and its saved site.

use std::path::Path;

use quorate_lab::{Host, Lab, LabError, LabOptions, SHARED_DIRECTORY};

use super::{OpenStackPlan, WITH_DATA_DISK};
use crate::fault::data_disk;
use crate::{Workstation, saved};

/// Nova asks Neutron for a server's ports even if it has none. The site file declares Neutron as it would any other service.
const MORE_SERVICES: &str = r#"
[services.nova.settings]
scheduler.discover_hosts_in_cells_interval = 10

[services.neutron]
run = true
packages = ["neutron-api"]
setup = ["neutron-db-manage upgrade head"]
apis = [{ unit = "neutron-api", port = 9696, wsgi = "/usr/bin/neutron-api", catalog_type = "network" }]
logins = ["nova"]
"#;

impl OpenStackPlan {
    pub(super) fn write_site(
        &self,
        lab: &Lab,
        workstation: &Workstation,
        detection_ms: u64,
    ) -> Result<(), LabError> {
        let hosts: Vec<&Host> = lab.hosts().iter().collect();
        workstation.install(hosts[WITH_DATA_DISK], &["e2fsprogs"])?;
        data_disk::attach(hosts[WITH_DATA_DISK])?;
        workstation.blueprint("openstack", &hosts[..2], Some(hosts[2]))?;
        workstation.set_detection(detection_ms)?;
        if let Some(prefix) = &self.rabbitmq_in {
            let table = format!("[rabbitmq]\ninstalled_in = {prefix:?}");
            workstation.edit("site.toml", "[rabbitmq]", &table)?;
        }
        match self.has_compute {
            true => add_services(workstation),
            false => workstation.remove_table("[services.placement]"),
        }
    }
}

/// Adds what a cloud needs beside the blueprint's services.
pub fn add_services(workstation: &Workstation) -> Result<(), LabError> {
    let glance = format!("[services.glance]\nstore = {SHARED_DIRECTORY:?}\nrun = true");
    let text = workstation.read("site.toml")?;
    let more = match text.contains("\"debian-12\"") {
        true => MORE_SERVICES.to_owned(),
        false => MORE_SERVICES.replace("/usr/bin/neutron-api", "neutron.wsgi.api:application"),
    };
    workstation.write("site.toml", &format!("{text}\n{glance}\n{more}"))
}

/// The blueprint's site with Glance and Neutron, from a saved copy.
pub fn restore(options: &LabOptions, program: &Path, detection_ms: u64) -> Result<Lab, LabError> {
    saved::restore(
        "openstack",
        &saved::with_openstack(options),
        program,
        detection_ms,
        |lab| {
            let workstation = Workstation::open(lab, program)?;
            let plan = OpenStackPlan {
                has_compute: true,
                ..OpenStackPlan::default()
            };
            plan.write_site(lab, &workstation, detection_ms)?;
            workstation.build()
        },
    )
}
