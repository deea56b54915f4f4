//! Each of these takes minutes.

mod differential;
mod postgresql;

use std::path::Path;
use std::time::{Duration, Instant};

use quorate_lab::{BMC_PASSWORD, BMC_USER, Lab, LabOptions};

const NODES: [&str; 3] = ["n1", "n2", "n3"];

/// Wide enough for a machine that is busy with other things.
const DETECTION_MS: u64 = 5_000;

/// Three hosts with Quorate installed; `None`, with the reason printed, if this machine cannot run the test.
fn lab(name: &str, needed: &[&str]) -> Option<Lab> {
    if let Some(missing) = needed.iter().find(|path| !Path::new(path).exists()) {
        eprintln!("SKIPPED: {name}: {missing} is not installed");
        return None;
    }
    let Some(program) = crate::common::program() else {
        eprintln!("SKIPPED: {name}: build the program first (cargo build -p quorate)");
        return None;
    };
    let mut options = LabOptions::new(name, &NODES);
    options.install = vec![("/usr/sbin/quorate".into(), program)];
    match Lab::up(&options) {
        Err(error) if error.is_about_the_machine() => {
            eprintln!("SKIPPED: {name}: {error}");
            None
        }
        other => Some(other.expect("the lab comes up")),
    }
}

/// A fence device for each host, with these further parameters. A fenced host stays off.
fn fencing(lab: &Lab, parameters: &str) -> String {
    let mut text = "property stonith-enabled=true stonith-action=off\n".to_owned();
    for host in lab.hosts() {
        let (name, address) = (host.name(), host.bmc_address());
        text += &format!(
            "primitive fence-{name} stonith:fence_ipmilan params pcmk_host_list={name} ip={address} \
             username={BMC_USER} password={BMC_PASSWORD} lanplus=true cipher=3 power_wait=0 {parameters} \
             op start timeout=60s\n\
             location not-on-{name} fence-{name} -inf: {name}\n"
        );
    }
    text
}

/// Polls until `is_reached` succeeds; returns its last error if that takes too long.
fn wait_for<T>(mut is_reached: impl FnMut() -> Result<T, String>) -> Result<T, String> {
    let deadline = Instant::now() + Duration::from_secs(120);
    loop {
        match is_reached() {
            Err(_) if Instant::now() < deadline => std::thread::sleep(Duration::from_millis(500)),
            result => return result,
        }
    }
}
