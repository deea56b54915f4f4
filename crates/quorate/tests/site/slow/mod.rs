//! `quorate up` on lab hosts.

mod adoption;
mod contrib;
mod control_plane;
mod examples;
mod identity;
mod printed;
mod todays_systems;
mod upgrade;

use std::path::Path;

use quorate_lab::{Lab, LabError, LabOptions};

/// `None` if this machine cannot run a lab.
fn lab(name: &str, hosts: &[&str]) -> Option<Lab> {
    lab_of(&LabOptions::new(name, hosts))
}

/// Hosts of a distribution with OpenStack's packages, and nothing set up.
fn openstack_lab(distribution: &str, name: &str, hosts: &[&str]) -> Option<Lab> {
    lab_of(&quorate_e2e::saved::with_openstack(&LabOptions {
        distribution: Some(distribution.to_owned()),
        ..LabOptions::new(name, hosts)
    }))
}

/// The program for an OpenStack site. With four hosts, debug builds alone occupy a core.
fn program() -> std::path::PathBuf {
    std::env::var_os("QUORATE_LAB_PROGRAM").map_or_else(|| super::PROGRAM.into(), Into::into)
}

fn judge(lab: &Lab) -> quorate_e2e::Judge<'_> {
    quorate_e2e::Judge::start(lab, &program()).unwrap()
}

fn lab_of(options: &LabOptions) -> Option<Lab> {
    or_skip(Lab::up(options))
}

fn or_skip(lab: Result<Lab, LabError>) -> Option<Lab> {
    match lab {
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
