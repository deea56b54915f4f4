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

    pub(super) fn none(pause: Duration) -> Self {
        Self {
            pause,
            ..Self::default()
        }
    }

    pub(super) fn count_success(&mut self, gap: Duration) {
        self.succeeded += 1;
        self.longest_gap = self.longest_gap.max(gap);
    }

    pub(super) fn count_failure(&mut self, error: &str) {
        self.failed += 1;
        if self.errors.len() < ERRORS_MAX && !self.errors.iter().any(|known| known == error) {
            self.errors.push(error.to_owned());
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
        let mut requests = Requests::none(Duration::from_millis(500));
        requests.count_success(Duration::from_millis(600));
        for error in ["a", "a", "b", "c", "d"] {
            requests.count_failure(error);
        }
        requests.count_success(Duration::from_millis(4500));
        requests.count_success(Duration::from_millis(700));
        assert_eq!(
            requests.to_string(),
            "5 of 8 requests failed, longest wait 4.0 s (a; b; c)"
        );
    }
}
