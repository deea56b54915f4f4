//! The decisions. They get the time and the reports as arguments.

pub mod address;
pub mod balance;
pub mod changes;
pub mod conversion;
pub mod divergence;
pub mod finding;
pub mod notices;
pub mod path;
pub mod restart;
pub mod statements;
pub mod withdrawal;

/// For how long something has been true without a break.
#[derive(Debug, Default)]
pub struct Lasting(Option<u64>);

impl Lasting {
    /// Notes whether it is true now, and returns whether it has been for `least_ms`.
    pub fn reaches(&mut self, is_true: bool, now_ms: u64, least_ms: u64) -> bool {
        self.0 = is_true.then(|| self.0.unwrap_or(now_ms));
        self.0.is_some_and(|since_ms| now_ms - since_ms >= least_ms)
    }
}

/// For how long something has been true, if short interruptions do not start the count again.
#[derive(Debug, Default)]
pub struct Recurring {
    total_ms: u64,
    /// When it was last seen to be true.
    seen_ms: u64,
    was_true: bool,
}

impl Recurring {
    /// The count starts again after it was false for this long.
    const FORGOTTEN_AFTER_MS: u64 = 60_000;

    /// Notes whether it is true now, and returns whether it is, and has been for `least_ms` in total.
    pub fn reaches(&mut self, is_true: bool, now_ms: u64, least_ms: u64) -> bool {
        let elapsed_ms = now_ms - self.seen_ms;
        if self.was_true && is_true {
            self.total_ms += elapsed_ms;
        } else if elapsed_ms >= Self::FORGOTTEN_AFTER_MS {
            self.total_ms = 0;
        }
        if is_true {
            self.seen_ms = now_ms;
        }
        self.was_true = is_true;
        is_true && self.total_ms >= least_ms
    }
}

#[cfg(test)]
mod tests {
    use super::Recurring;

    /// The second at which something that is true for 7 s of each period has reached 10 s.
    fn reached_at(period_s: u64) -> Option<u64> {
        let mut recurring = Recurring::default();
        (0..600).find(|second| recurring.reaches(second % period_s < 7, second * 1000, 10_000))
    }

    #[test]
    fn frequent_episodes_add_up_and_rare_ones_do_not() {
        assert_eq!(reached_at(7), Some(10));
        assert_eq!(reached_at(20), Some(24));
        assert_eq!(reached_at(100), None);
    }
}
