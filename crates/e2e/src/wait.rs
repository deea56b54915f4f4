//! Waiting for a condition, and the error of a run that cannot go on.

use std::time::{Duration, Instant};

use quorate_lab::LabError;

pub(crate) fn failure(what: impl Into<String>) -> LabError {
    LabError::Client { what: what.into() }
}

/// An error with everything that caused it.
#[allow(clippy::needless_pass_by_value, reason = "for `map_err`")]
pub(crate) fn describe(error: LabError) -> String {
    causes(&error)
}

/// The same of a borrowed one.
pub(crate) fn causes(error: &dyn std::error::Error) -> String {
    let mut text = error.to_string();
    let mut source = error.source();
    while let Some(cause) = source {
        text += &format!(": {cause}");
        source = cause.source();
    }
    text
}

/// Checks every `pause_ms` until `is_so`.
pub(crate) fn until(
    what: &str,
    patience: Duration,
    pause_ms: u64,
    mut is_so: impl FnMut() -> Result<bool, LabError>,
) -> Result<(), LabError> {
    let deadline = Instant::now() + patience;
    while !is_so()? {
        if Instant::now() > deadline {
            return Err(failure(format!("timed out waiting until {what}")));
        }
        std::thread::sleep(Duration::from_millis(pause_ms));
    }
    Ok(())
}

/// Repeats an attempt every `pause_ms` until it succeeds. When `patience` is over, the error is that of the last attempt.
pub(crate) fn insist<T>(
    patience: Duration,
    pause_ms: u64,
    mut attempt: impl FnMut() -> Result<T, LabError>,
) -> Result<T, LabError> {
    let deadline = Instant::now() + patience;
    loop {
        match attempt() {
            Err(_) if Instant::now() < deadline => {
                std::thread::sleep(Duration::from_millis(pause_ms));
            }
            result => return result,
        }
    }
}
