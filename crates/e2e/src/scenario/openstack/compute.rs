//! A compute host outside the cluster: `nova-compute` with the fake driver, on the workstation.

use std::fs::{self, File};

use quorate_lab::{IoContext, LabError, SHARED_DIRECTORY};

use super::load::Process;
use crate::workstation::{PYTHON, Workstation};

/// Nova asks Neutron for a server's ports even if it has none. The site file declares Neutron as it would any other service.
const MORE_SERVICES: &str = r#"
[services.nova.settings]
scheduler.discover_hosts_in_cells_interval = 10

[services.neutron]
run = true
workers = 1
packages = ["neutron-api"]
setup = ["neutron-db-manage upgrade head"]
apis = [{ unit = "neutron-api", port = 9696, wsgi = "/usr/bin/neutron-api", catalog_type = "network" }]
logins = ["nova"]
"#;

/// The package `nova-compute` would bring libvirt, which the fake driver does not need.
const PROGRAM: &str = "from nova.cmd.compute import main; main()";

/// Adds what a cloud needs beside the blueprint's services.
pub fn add_services(workstation: &Workstation) -> Result<(), LabError> {
    let glance =
        format!("[services.glance]\nstore = {SHARED_DIRECTORY:?}\nrun = true\nworkers = 1");
    let text = workstation.read("site.toml")?;
    let more = match text.contains("\"debian-12\"") {
        true => MORE_SERVICES.to_owned(),
        false => MORE_SERVICES.replace("/usr/bin/neutron-api", "neutron.wsgi.api:application"),
    };
    workstation.write("site.toml", &format!("{text}\n{glance}\n{more}"))
}

/// Starts it with the settings of `quorate render --client`. Its log is `compute.log`.
pub fn start(workstation: &Workstation) -> Result<Process, LabError> {
    workstation.render_clients()?;
    let settings = workstation.read("client/compute/etc/nova/nova.conf.d/50-quorate.conf")?;
    let (state, log) = (workstation.path("compute"), workstation.path("compute.log"));
    fs::create_dir_all(&state).io("cannot create", &state)?;
    let own = format!(
        "[DEFAULT]\nhost = compute1\ncompute_driver = fake.FakeDriver\nstate_path = {0}\n\
         [oslo_concurrency]\nlock_path = {0}\n[vnc]\nenabled = false\n",
        state.display()
    );
    workstation.write("compute.conf", &(own + &workstation.with_own_ca(&settings)))?;
    let mut command = workstation.python("nova-compute")?;
    command.args(["-c", PROGRAM, "--config-file", "compute.conf"]);
    let log = File::create(&log).io("cannot create", &log)?;
    command.stdout(log.try_clone().io("cannot use", "the log")?);
    let child = command.stderr(log).spawn().io("cannot run", PYTHON)?;
    Ok(Process(child))
}
