//! The counts of a client's requests.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

/// A client whose errors all differ must not fill the report.
const ERRORS_MAX: usize = 3;

/// What became of one client's requests during a case.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Requests {
    /// How many were acknowledged.
    pub succeeded: usize,
    /// How many got an error, or no answer in time.
    pub failed: usize,
    /// The longest time between two successes.
    pub longest_gap: Duration,
    /// The client's own pause after each request, which is part of every gap.
    pub pause: Duration,
    /// The first few errors that differ.
    pub errors: Vec<String>,
}

impl Requests {
    /// The longest time from a request to its success, or to the next success if it failed.
    #[must_use]
    pub fn longest_wait(&self) -> Duration {
        self.longest_gap.saturating_sub(self.pause)
    }

    /// `gaps` has the time before each success, and then the time since the last one.
    pub(super) fn count(gaps: &[Duration], errors: &[String], pause: Duration) -> Self {
        let mut distinct = Vec::new();
        for error in errors {
            if distinct.len() < ERRORS_MAX && !distinct.contains(error) {
                distinct.push(error.clone());
            }
        }
        Self {
            succeeded: gaps.len().saturating_sub(1),
            failed: errors.len(),
            longest_gap: gaps.iter().copied().max().unwrap_or_default(),
            pause,
            errors: distinct,
        }
    }
}

/// The [`Requests`] of each client, by its name.
pub type Counts = BTreeMap<&'static str, Requests>;

impl fmt::Display for Requests {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            formatter,
            "{} of {} requests failed, longest wait {:.1} s",
            self.failed,
            self.failed + self.succeeded,
            self.longest_wait().as_secs_f64()
        )?;
        match self.errors.is_empty() {
            true => Ok(()),
            false => write!(formatter, " ({})", self.errors.join("; ")),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_failure_counts_and_the_pause_is_no_wait() {
        let gaps = [600, 4500, 700, 100].map(Duration::from_millis);
        let errors = ["a", "a", "b", "c", "d"].map(str::to_owned);
        let requests = Requests::count(&gaps, &errors, Duration::from_millis(500));
        assert_eq!(
            requests.to_string(),
            "5 of 8 requests failed, longest wait 4.0 s (a; b; c)"
        );
    }
}
