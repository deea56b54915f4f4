//! `cargo xtask bench up`: the blueprint's OpenStack site, on hosts that already have the packages.

use std::path::{Path, PathBuf};
use std::time::Instant;

use quorate_lab::{Lab, LabError};
use serde_json::{Value, json};

use super::median;
use crate::program::{Profile, build};
use crate::wait::{describe, failure};
use crate::{Workstation, packages, saved};

/// The time of `quorate up`.
#[derive(Debug, clap::Args)]
pub struct Up {
    /// Measure this program instead of building a release.
    #[arg(long, value_name = "FILE")]
    program: Option<PathBuf>,
    /// Also measure this program.
    #[arg(long, value_name = "FILE")]
    beside: Option<PathBuf>,
}

impl Up {
    /// Prints one line of JSON for each program.
    pub fn measure(&self) -> Result<(), String> {
        packages::check_machine()?;
        packages::ensure(&[packages::LAB, packages::SITE].concat())?;
        let program = self
            .program
            .clone()
            .map_or_else(|| build(Profile::Release), Ok)?;
        for program in [&program].into_iter().chain(&self.beside) {
            let times = times(program).map_err(describe)?;
            println!("{}", json!({"program": program, "times": times}));
        }
        Ok(())
    }
}

/// The processor time that this machine has used: user, nice and system.
fn busy_s() -> f64 {
    let text = std::fs::read_to_string("/proc/stat").unwrap_or_default();
    text.split_whitespace()
        .skip(1)
        .take(3)
        .filter_map(|it| it.parse::<f64>().ok())
        .sum::<f64>()
        / 100.0
}

fn times(program: &Path) -> Result<Value, LabError> {
    let lab = Lab::up(&saved::with_openstack(&saved::bare_hosts(
        "bench-up",
        &["c1", "c2", "t1"],
    )))?;
    let (workstation, hosts) = (
        Workstation::open(&lab, program)?,
        Vec::from_iter(lab.hosts()),
    );
    workstation.blueprint("openstack", &hosts[..2], Some(hosts[2]))?;
    workstation.set_detection(3000)?;
    let time = || {
        let (mut command, began) = (workstation.up(&[]), Instant::now());
        let is_done = command
            .stdout(std::io::stderr())
            .status()
            .is_ok_and(|it| it.success());
        is_done
            .then(|| began.elapsed().as_secs_f64())
            .ok_or_else(|| failure("`quorate up` failed"))
    };
    let before_s = busy_s();
    let (new_s, new_cpu_s) = (time()?, busy_s() - before_s);
    saved::wait_healthy(&lab)?;
    Ok(
        json!({"new_s": new_s, "new_cpu_s": new_cpu_s, "unchanged_s": median(vec![time()?, time()?, time()?])}),
    )
}
