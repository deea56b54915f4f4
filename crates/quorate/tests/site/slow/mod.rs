//! `quorate up` on lab hosts.

mod adoption;
mod contrib;
mod control_plane;
mod identity;

use std::path::Path;

use quorate_lab::{Lab, LabOptions};

/// `None` if this machine cannot run a lab.
fn lab(name: &str, hosts: &[&str]) -> Option<Lab> {
    match Lab::up(&LabOptions::new(name, hosts)) {
        Err(error) if error.is_about_the_machine() => {
            eprintln!("SKIPPED: {error}");
            None
        }
        other => Some(other.unwrap()),
    }
}

/// Whether all the programs exist. Reports the test as skipped if not.
fn has(programs: &[&str]) -> bool {
    let missing = programs.iter().find(|path| !Path::new(path).exists());
    missing
        .inspect(|path| eprintln!("SKIPPED: {path} is not installed"))
        .is_none()
}
