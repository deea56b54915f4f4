//! How far a server is behind the writer, and the limit of flow control that follows from it.
//!
//! Galera pauses all writes when a server's queue reaches `gcs.fc_limit`, and only that server's applier can end the pause. So one
//! transaction that is slow to apply stops the cluster. With a very high limit it only delays that server. The limit is lowered while
//! the server commits steadily and still falls behind, which is the case that flow control is meant for.

use std::collections::VecDeque;

/// The limit while the server keeps up, or works on one long transaction. The queued transactions are in the gcache, on disk.
pub const QUEUE_MAX: u64 = 1_000_000;
/// Galera's own default, which is the lowest limit that is set.
const QUEUE_MIN: u64 = 16;
/// The rates of arrivals and commits are compared over at least this time and this many commits.
const WINDOW_MS: u64 = 5_000;
const WINDOW_COMMITS: u64 = 8;
/// A server that commits nothing for this long is working on one transaction, or is blocked. Slower writes would not help it.
const STALL_MS: u64 = 3_000;
/// One for each second. A longer lag is underestimated while the server catches up.
const ARRIVALS_MAX: usize = 3_600;

/// One reading of a server's counters.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Reading {
    pub at_ms: u64,
    /// `wsrep_last_committed`.
    pub committed: u64,
    /// `wsrep_local_recv_queue`.
    pub queue: u64,
}

/// The memory of one run of a server.
#[derive(Debug, Clone, Default)]
pub(crate) struct Backlog {
    /// The readings whose queued transactions are not all committed yet, oldest first.
    arrivals: VecDeque<Reading>,
    /// The first reading with the latest commit.
    progress: Option<Reading>,
    /// The reading with which the present comparison of the rates has begun.
    window: Option<Reading>,
    /// The limit, while it is below [`QUEUE_MAX`].
    lowered: Option<u64>,
}

impl Backlog {
    pub fn note(&mut self, now: Reading) {
        self.arrivals
            .retain(|earlier| now.queue > 0 && earlier.committed + earlier.queue > now.committed);
        if now.queue > 0 && self.arrivals.len() < ARRIVALS_MAX {
            self.arrivals.push_back(now);
        }
        let progress = self.progress.filter(|it| it.committed == now.committed);
        let progress = *self.progress.insert(progress.unwrap_or(now));
        if now.queue == 0 || now.at_ms - progress.at_ms >= STALL_MS {
            (self.window, self.lowered) = (None, None);
            return;
        }
        let first = *self.window.get_or_insert(now);
        let lasted_ms = now.at_ms - first.at_ms;
        let commits = now.committed.saturating_sub(first.committed);
        if lasted_ms < WINDOW_MS || commits < WINDOW_COMMITS {
            return;
        }
        self.window = Some(now);
        let one_second = (commits * 1000 / lasted_ms).max(QUEUE_MIN);
        let is_needed = match self.lowered {
            None => now.queue >= first.queue && now.queue > one_second,
            Some(limit) => now.queue > limit / 2,
        };
        // Writes pause until the queue is down to the new limit, so it falls by only half a second of work at a time.
        self.lowered = is_needed.then(|| now.queue.saturating_sub(one_second / 2).max(one_second));
    }

    /// For how long the oldest queued transaction has waited.
    pub fn lag_ms(&self, now_ms: u64) -> u64 {
        (self.arrivals.front()).map_or(0, |oldest| now_ms - oldest.at_ms)
    }

    /// The value for `gcs.fc_limit`, if it is not [`QUEUE_MAX`].
    pub fn lowered_limit(&self) -> Option<u64> {
        self.lowered
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A writer and one server under flow control, in steps of a second.
    #[derive(Default)]
    struct Pair {
        backlog: Backlog,
        now_ms: u64,
        committed: u64,
        queue: u64,
    }

    impl Pair {
        /// Returns the fewest writes that were accepted in any second.
        fn run(&mut self, seconds: u64, offered: u64, applied: u64) -> u64 {
            let accepted = (0..seconds).map(|_| {
                let limit = self.backlog.lowered_limit().unwrap_or(QUEUE_MAX);
                let accepted = offered.min((limit + applied).saturating_sub(self.queue));
                let applied = applied.min(self.queue + accepted);
                self.queue = self.queue + accepted - applied;
                self.committed += applied;
                self.now_ms += 1000;
                self.backlog.note(Reading {
                    at_ms: self.now_ms,
                    committed: self.committed,
                    queue: self.queue,
                });
                accepted
            });
            accepted.min().unwrap()
        }

        fn lag_s(&self) -> u64 {
            self.backlog.lag_ms(self.now_ms) / 1000
        }
    }

    #[test]
    fn one_long_transaction_and_the_catching_up_delay_no_write() {
        let mut pair = Pair::default();
        assert_eq!(pair.run(10, 500, 2000), 500);
        assert_eq!(pair.run(600, 500, 0), 500);
        assert_eq!(pair.lag_s(), 599);
        assert_eq!(pair.run(100, 500, 2000), 500);
        assert_eq!(pair.lag_s(), 299);
        assert_eq!(pair.run(101, 500, 2000), 500);
        assert_eq!(pair.lag_s(), 0);
    }

    #[test]
    fn a_server_that_cannot_keep_up_slows_the_writes_down_without_stopping_them() {
        let mut pair = Pair::default();
        assert!(pair.run(120, 2000, 1000) >= 500);
        assert_eq!(pair.queue, 1000);
        assert!(pair.lag_s() <= 1);
        pair.run(20, 100, 1000);
        assert_eq!(pair.backlog.lowered_limit(), None);
    }

    #[test]
    fn slow_transactions_that_keep_coming_are_limited_too() {
        let mut pair = Pair::default();
        for _ in 0..300 {
            pair.run(1, 4, 0);
            pair.run(1, 4, 1);
        }
        assert!(pair.queue <= 2 * QUEUE_MIN, "{}", pair.queue);
    }
}
