//! Tells the cluster when a server runs a program that an update has replaced.

use std::time::{Duration, Instant};

use quorate_agents::processes::ProcessId;
use quorate_status::sections::OUTDATED;

use crate::call::{Call, Outcome, remove_file, run_file, write_file};
use crate::daemon;

const CHECK_EVERY: Duration = Duration::from_secs(5);

/// The path of a process's program, if that file has been replaced or removed since its start.
fn replaced_program(process: ProcessId) -> Option<String> {
    let link = std::fs::read_link(format!("/proc/{}/exe", process.pid)).ok()?;
    link.to_str()?.strip_suffix(" (deleted)").map(str::to_owned)
}

/// Contacts the daemon only if the answer has changed. A run file has the last one.
pub fn publish(call: &Call, process: Option<ProcessId>) -> Outcome {
    let (file, program) = (
        run_file(&call.resource, "outdated"),
        process.and_then(replaced_program),
    );
    if std::fs::read_to_string(&file).ok() == program {
        return Ok(());
    }
    daemon::publish(
        &daemon::state()?,
        &OUTDATED.of(&call.resource).set(program.as_ref()),
    )?;
    match program {
        Some(program) => write_file(&file, program),
        None => remove_file(&file),
    }
}

/// [`publish`] for a loop.
#[derive(Default)]
pub struct Report(Option<Instant>);

impl Report {
    /// A failure is made up for the next time.
    pub fn update(&mut self, call: &Call, process: Option<ProcessId>) {
        if self.0.is_none_or(|at| at.elapsed() >= CHECK_EVERY) {
            self.0 = Some(Instant::now());
            let _ = publish(call, process);
        }
    }
}
