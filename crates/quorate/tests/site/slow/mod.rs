//! `quorate up` on lab hosts.

mod adoption;
mod contrib;
mod control_plane;
mod examples;
mod identity;
mod todays_systems;
mod upgrade;

use std::path::Path;

use quorate_lab::{Lab, LabOptions};

/// `None` if this machine cannot run a lab.
fn lab(name: &str, hosts: &[&str]) -> Option<Lab> {
    lab_of(&LabOptions::new(name, hosts))
}

fn lab_of(options: &LabOptions) -> Option<Lab> {
    match Lab::up(options) {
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
