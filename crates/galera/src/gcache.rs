//! For how long a server can be away, and still return without a full copy of the data.

use std::collections::VecDeque;

/// The write rate is the average over this time.
const WINDOW_S: u64 = 900;
/// A longer reach is reported as this.
pub const MINUTES_MAX: u64 = 1440;

/// A server's uptime in seconds, with the bytes of all write sets since its start.
#[derive(Debug, Default)]
pub struct Writes(VecDeque<(u64, u64)>);

fn size_in(provider_options: &str) -> Option<u64> {
    let value = provider_options
        .split(';')
        .find_map(|it| it.trim().strip_prefix("gcache.size = "))?
        .to_uppercase();
    let power = "KMGT".find(value.chars().last()?).map_or(0, |at| at + 1);
    value
        .trim_end_matches(char::is_alphabetic)
        .parse::<u64>()
        .ok()?
        .checked_mul(1 << (10 * power))
}

impl Writes {
    /// Adds a sample. Returns the minutes of writes that the cache holds, from the second sample on.
    pub fn reach_minutes(
        &mut self,
        uptime_s: u64,
        bytes: u64,
        provider_options: &str,
    ) -> Option<u64> {
        if self
            .0
            .back()
            .is_some_and(|it| it.0 >= uptime_s || it.1 > bytes)
        {
            self.0.clear();
        }
        self.0.retain(|it| uptime_s - it.0 <= WINDOW_S);
        let first = self.0.front().copied();
        self.0.push_back((uptime_s, bytes));
        let (since_s, before) = first?;
        Some(
            (size_in(provider_options)?.saturating_mul(uptime_s - since_s)
                / 60
                / (bytes - before).max(1))
            .min(MINUTES_MAX),
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_reach_follows_the_recent_rate_and_restarts_with_the_server() {
        let mut writes = Writes::default();
        let samples = [(10, 500), (70, 508), (960, 508), (5, 0)];
        assert_eq!(
            samples.map(|(at, mb)| writes.reach_minutes(
                at,
                mb << 20,
                "gcache.page_size = 1G; gcache.size = 128M; a = b"
            )),
            [None, Some(16), Some(MINUTES_MAX), None]
        );
    }
}
