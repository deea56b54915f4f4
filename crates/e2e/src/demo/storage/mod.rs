//! The storage demo: MariaDB on LVM and multipath in virtual machines, built by `quorate up` from empty disks, then on DRBD.

mod audit;
mod by_hand;
mod drills;
mod fault;
mod scenario;
mod site;

use std::time::{Duration, Instant};

use quorate_lab::LabError;

pub use fault::StorageFault;
pub use scenario::StorageScenario;

/// How long anything may take on emulated processors.
const PATIENCE: Duration = Duration::from_secs(400);

fn failure(what: impl Into<String>) -> LabError {
    LabError::Client { what: what.into() }
}

/// Looks every `pause_ms` until `is_so`.
fn wait_until(
    what: &str,
    pause_ms: u64,
    mut is_so: impl FnMut() -> Result<bool, LabError>,
) -> Result<(), LabError> {
    let deadline = Instant::now() + PATIENCE;
    while !is_so()? {
        if Instant::now() > deadline {
            return Err(failure(format!("timed out waiting until {what}")));
        }
        std::thread::sleep(Duration::from_millis(pause_ms));
    }
    Ok(())
}
