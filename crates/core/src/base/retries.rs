//! How often a fencing that failed is tried again, and when: for a leader as for the survivor of a pair. Decision 0023.

/// The wait after the first failure; it doubles.
const WAIT_MS: u64 = 2_000;
/// The longest wait while attempts are left.
const WAIT_MS_MAX: u64 = 60_000;

/// Attempts at one power-off, each of which has asked every device more than once.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Retries {
    /// So many follow each other soon (`stonith-max-attempts`).
    pub attempts: u32,
    /// Milliseconds between those after that (`cluster-recheck-interval`); `u64::MAX`: there are none.
    pub pause_ms: u64,
}

impl Default for Retries {
    fn default() -> Self {
        Self {
            attempts: 10,
            pause_ms: 900_000,
        }
    }
}

impl Retries {
    /// Nothing but time, or an operator, makes the next attempt likely to end better.
    #[must_use]
    pub fn are_spent(self, failures: u32) -> bool {
        failures >= self.attempts
    }

    /// Milliseconds from the end of the last of so many failures to the next attempt.
    #[must_use]
    pub fn wait_ms(self, failures: u32) -> u64 {
        if self.are_spent(failures) {
            return self.pause_ms;
        }
        let doubled = WAIT_MS << failures.saturating_sub(1).min(5);
        doubled.min(WAIT_MS_MAX)
    }

    /// What an operator is told of the next attempt, as a clause.
    #[must_use]
    pub fn told(self, failures: u32) -> String {
        match self.pause_ms {
            _ if !self.are_spent(failures) => "it will be retried".to_owned(),
            u64::MAX => "it will not be retried automatically".to_owned(),
            pause if pause % 60_000 == 0 => {
                format!("it is now retried only every {} min", pause / 60_000)
            }
            pause => format!("it is now retried only every {} s", pause / 1_000),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn attempts_follow_each_other_ever_more_slowly_and_then_hardly_at_all() {
        let retries = Retries::default();
        let waits: Vec<u64> = (1..=11).map(|n| retries.wait_ms(n) / 1_000).collect();
        assert_eq!(waits, [2, 4, 8, 16, 32, 60, 60, 60, 60, 900, 900]);
        assert_eq!(retries.told(9), "it will be retried");
        assert_eq!(retries.told(10), "it is now retried only every 15 min");
        let pause_ms = u64::MAX;
        let ends = Retries {
            pause_ms,
            ..retries
        };
        assert_eq!(ends.told(10), "it will not be retried automatically");
    }
}
