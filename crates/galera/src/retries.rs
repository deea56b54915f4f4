//! Slows down the restarts of a member that fails again and again.

use serde::{Deserialize, Serialize};

/// A process that has served for this long starts the count again.
const STABLE_MS: u64 = 60_000;
const PAUSE_MS_MAX: u64 = 60_000;

/// How a member's last run has ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Ending {
    /// It never served.
    DuringStart,
    /// It served, and was then killed or shut down from outside. That says nothing about its next run.
    FromOutside,
    /// It failed after it had served for this many milliseconds.
    After(u64),
}

/// A member's failures in a row.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Retries {
    /// How many.
    pub count: u32,
    /// The reason of the last one.
    pub reason: String,
}

impl Retries {
    /// With one more failure.
    #[must_use]
    pub fn after(&self, ending: Ending, reason: &str) -> Self {
        let count = match ending {
            Ending::FromOutside | Ending::After(STABLE_MS..) => 1,
            Ending::DuringStart | Ending::After(_) => self.count.saturating_add(1),
        };
        Self {
            count,
            reason: reason.to_owned(),
        }
    }

    /// How long the next start waits.
    #[must_use]
    pub fn pause_ms(&self) -> u64 {
        match self.count {
            0 | 1 => 0,
            count => 2_u64
                .saturating_pow(count)
                .saturating_mul(1000)
                .min(PAUSE_MS_MAX),
        }
    }
}
