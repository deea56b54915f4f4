//! A compute host outside the cluster: `nova-compute` with the fake driver, on the workstation.

use std::fs::{self, File};

use quorate_lab::{IoContext, LabError};

use super::load::Process;
use crate::workstation::{PYTHON, Workstation};

/// The package `nova-compute` would bring libvirt, which the fake driver does not need.
const PROGRAM: &str = "from nova.cmd.compute import main; main()";

/// Starts it with the settings of `quorate render --client`. Its log is `compute.log`.
pub fn start(workstation: &Workstation) -> Result<Process, LabError> {
    start_with(workstation, &site_settings(workstation)?)
}

/// What `quorate render --client` writes for it.
pub fn site_settings(workstation: &Workstation) -> Result<String, LabError> {
    workstation.render_clients()?;
    workstation.read("client/compute/etc/nova/nova.conf.d/50-quorate.conf")
}

/// Starts it with other settings.
pub fn start_with(workstation: &Workstation, settings: &str) -> Result<Process, LabError> {
    let (state, log) = (workstation.path("compute"), workstation.path("compute.log"));
    fs::create_dir_all(&state).io("cannot create", &state)?;
    let own = format!(
        "[DEFAULT]\nhost = compute1\ncompute_driver = fake.FakeDriver\nstate_path = {0}\n\
         [oslo_concurrency]\nlock_path = {0}\n[vnc]\nenabled = false\n",
        state.display()
    );
    workstation.write("compute.conf", &(own + &workstation.with_own_ca(settings)))?;
    let mut command = workstation.python("nova-compute")?;
    command.env(
        "PYTHONPATH",
        workstation.path("client/compute/usr/local/lib/quorate"),
    );
    command.args(["-c", PROGRAM, "--config-file", "compute.conf"]);
    let log = File::create(&log).io("cannot create", &log)?;
    command.stdout(log.try_clone().io("cannot use", "the log")?);
    let child = command.stderr(log).spawn().io("cannot run", PYTHON)?;
    Ok(Process(child))
}
