//! What became of one client's requests, and when.

use std::collections::BTreeSet;
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

/// Time without an acknowledgement.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Outage {
    /// The last acknowledgement before it.
    pub last_success: Instant,
    /// The first acknowledgement after it, or the present if it goes on.
    pub first_success: Instant,
}

impl Outage {
    /// How long.
    #[must_use]
    pub fn length(self) -> Duration {
        self.first_success - self.last_success
    }
}

#[derive(Debug)]
struct Record {
    began: Instant,
    ended: Option<Instant>,
    acknowledged: Vec<(u64, Instant)>,
    failures: Vec<(Instant, String)>,
}

/// The requests of one client. Its copies share one record.
#[derive(Debug, Clone)]
pub struct History(Arc<(Mutex<Record>, Condvar)>);

impl Default for History {
    fn default() -> Self {
        let record = Record {
            began: Instant::now(),
            ended: None,
            acknowledged: Vec::new(),
            failures: Vec::new(),
        };
        Self(Arc::new((Mutex::new(record), Condvar::new())))
    }
}

impl History {
    fn record(&self) -> MutexGuard<'_, Record> {
        self.0.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Adds the number of an acknowledged request, or an error. Returns whether the client should go on.
    pub(crate) fn note(&self, result: Result<u64, String>) -> bool {
        let mut record = self.record();
        match result {
            Ok(number) => record.acknowledged.push((number, Instant::now())),
            Err(error) => record.failures.push((Instant::now(), error)),
        }
        self.0.1.notify_all();
        record.ended.is_none()
    }

    /// Tells the client to stop after its present request.
    pub(crate) fn end(&self) {
        self.record().ended.get_or_insert_with(Instant::now);
    }

    /// How many requests were acknowledged.
    #[must_use]
    pub fn acknowledged(&self) -> usize {
        self.record().acknowledged.len()
    }

    /// Their numbers in order, each with its time.
    #[must_use]
    pub fn acknowledgements(&self) -> Vec<(u64, Instant)> {
        self.record().acknowledged.clone()
    }

    /// Their numbers. Take these before reading what is stored.
    pub(crate) fn numbers(&self) -> BTreeSet<u64> {
        let record = self.record();
        record.acknowledged.iter().map(|(n, _)| *n).collect()
    }

    /// The time of the last acknowledgement, or else of the client's start.
    pub(crate) fn served_at(&self) -> Instant {
        let record = self.record();
        let last = record.acknowledged.last();
        last.map_or(record.began, |(_, at)| *at)
    }

    /// What the last failed request said.
    #[must_use]
    pub fn last_error(&self) -> String {
        let last = self.record().failures.last().cloned();
        last.map(|(_, error)| error).unwrap_or_default()
    }

    /// The errors of the requests that have failed since then.
    #[must_use]
    pub fn errors_since(&self, since: Instant) -> Vec<String> {
        let record = self.record();
        let recent = record.failures.iter().filter(|(at, _)| *at > since);
        recent.map(|(_, error)| error.clone()).collect()
    }

    /// Each time between two acknowledgements that ended after `since`. The last one goes on.
    pub(crate) fn gaps_since(&self, since: Instant) -> Vec<Outage> {
        let record = self.record();
        let all = &record.acknowledged;
        let (earlier, later) = all.split_at(all.partition_point(|(_, at)| *at <= since));
        let mut times = vec![earlier.last().map_or(record.began, |(_, at)| *at)];
        times.extend(later.iter().map(|(_, at)| *at));
        times.push(record.ended.unwrap_or_else(Instant::now));
        let gap = |pair: &[Instant]| Outage {
            last_success: pair[0],
            first_success: pair[1],
        };
        times.windows(2).map(gap).collect()
    }

    /// The longest time without an acknowledgement that ended after `since`, or goes on.
    #[must_use]
    pub fn longest_outage(&self, since: Instant) -> Outage {
        let gaps = self.gaps_since(since).into_iter();
        let longest = gaps.max_by_key(|gap| gap.length());
        longest.expect("the time since the last acknowledgement is a gap")
    }

    /// Waits until a request is acknowledged later than `after`. False if `patience` is over first.
    #[must_use]
    pub fn wait_success(&self, after: Instant, patience: Duration) -> bool {
        let is_waiting = |record: &mut Record| {
            record
                .acknowledged
                .last()
                .is_none_or(|(_, at)| *at <= after)
        };
        let waited = (self.0.1).wait_timeout_while(self.record(), patience, is_waiting);
        waited.is_ok_and(|(_, result)| !result.timed_out())
    }

    /// Waits until `length` has passed without a gap longer than `gap_max`. False if `patience` is over first.
    #[must_use]
    pub fn wait_steady(&self, length: Duration, gap_max: Duration, patience: Duration) -> bool {
        let deadline = Instant::now() + patience;
        let mut began = Instant::now();
        while Instant::now() < deadline {
            if !self.wait_success(Instant::now(), gap_max) {
                began = Instant::now();
            } else if began.elapsed() >= length {
                return true;
            }
        }
        false
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_gap_counts_whole_if_it_ends_after_the_given_time() {
        let history = History::default();
        let began = history.served_at();
        let at = |seconds| began + Duration::from_secs(seconds);
        history.record().acknowledged = vec![(1, at(9)), (2, at(14)), (3, at(15))];
        history.record().ended = Some(at(18));
        let longest = |since| history.longest_outage(at(since)).length().as_secs();
        assert_eq!([0, 13, 14].map(longest), [9, 5, 3]);
    }
}
