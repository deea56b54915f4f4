//! The decisions. They get the time and the reports as arguments.

pub mod address;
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
