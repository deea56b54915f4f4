//! `cargo xtask demo --storage`: from empty disks to MariaDB on LVM and multipath in virtual machines, then the drills.

use std::cell::RefCell;
use std::path::Path;
use std::time::Instant;

use quorate_lab::{Lab, LabError};
use serde_json::json;

use crate::demo::{StorageFault, StorageScenario};
use crate::tasks::demo::{Played, play_all};
use crate::tasks::demo_openstack::Extras;

/// Sets the site up with `program`, and injects the faults.
pub fn on_lab(
    lab: &Lab,
    program: &Path,
    faults: &[StorageFault],
    say: &dyn Fn(&str),
) -> Result<(Played, Extras), LabError> {
    say("quorate blueprint shared-disk-mysql, and quorate up site.toml");
    let begun = Instant::now();
    let scenario = RefCell::new(StorageScenario::start(lab, program, say)?);
    let extras = RefCell::new(Extras {
        of_run: json!({"up_s": begun.elapsed().as_secs_f64()}),
        ..Extras::default()
    });
    say("the client writes four rows a second through the virtual address");
    let title = StorageFault::title;
    let mut played = play_all(lab, faults, title, say, |fault, progress| {
        let (result, evidence) = scenario.borrow_mut().run(fault, progress)?;
        progress(&evidence);
        extras.borrow_mut().remarks.push(evidence);
        Ok(result)
    });
    played.rows = scenario.borrow().acknowledged();
    Ok((played, extras.into_inner()))
}
