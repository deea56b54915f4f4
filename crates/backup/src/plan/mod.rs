//! The decisions, as functions of what is known and of the time.

mod continuity;
mod memory;
mod proof;
mod retention;
mod target;
#[cfg(test)]
mod tests;

pub use continuity::{Cause, Continuity, Verdict, first_number};
pub use memory::remember;
pub use proof::{Proof, State, Stretch, proofs, stretches};
pub use retention::{expired, first_log_to_keep, reserve};
pub use target::{Choice, Span, Target, choose, spans};

use crate::Error;
use crate::catalog::{Base, Catalog, Log, Timeline};
use crate::config::Schedule;

/// How long after a failed restore test the next one runs.
const TEST_RETRY_MS: i64 = 3_600_000;

/// Of sorted logs, the one that has the transaction after `after` and reaches furthest.
pub fn next_log(logs: &[Log], after: u64) -> Option<Log> {
    let begun = &logs[..logs.partition_point(|log| log.after <= after)];
    let best = begun.iter().max_by_key(|log| log.last);
    best.filter(|log| log.last > after).copied()
}

/// The last transaction that sorted logs reach from `after` without a gap.
pub fn reach(logs: &[Log], after: u64) -> u64 {
    logs.iter()
        .fold(after, |reach, log| match log.after <= reach {
            true => reach.max(log.last),
            false => reach,
        })
}

/// The error for a gap after a transaction.
pub fn missing(timeline: u32, logs: &[Log], after: u64) -> Error {
    let next = logs.iter().find(|log| log.after > after);
    let end = next.map_or("the end".to_owned(), |log| log.after.to_string());
    Error::damaged(format!(
        "a log of timeline {timeline} is missing: no file {timeline:04}-log-* has the transactions from {} to {end}",
        after.saturating_add(1)
    ))
}

/// The last transaction that a timeline is known to have had.
pub fn last_known(timeline: &Timeline) -> u64 {
    let logs = timeline.logs.iter().map(|log| log.last);
    let bases = timeline.bases.iter().map(|base| base.last);
    let head = timeline.head.as_ref().map(|head| head.last);
    logs.chain(bases).chain(head).max().unwrap_or(0)
}

/// The newest base backup, if the present can be restored from it.
pub fn current_base(catalog: &Catalog) -> Option<&Base> {
    let (_, timeline) = catalog.current()?;
    let base = timeline.bases.last()?;
    (timeline.end.is_none() && reach(&timeline.logs, base.last) >= last_known(timeline))
        .then_some(base)
}

/// Whether a time of the schedule has passed since `last_ms`.
pub fn has_passed(every_s: u32, offset_s: u32, last_ms: i64, now_ms: i64) -> bool {
    let period = |ms: i64| (ms / 1000 - i64::from(offset_s)).div_euclid(every_s.max(1).into());
    period(now_ms) != period(last_ms)
}

/// Why a base backup is needed now.
pub fn backup_reason(catalog: &Catalog, schedule: Schedule, now_ms: i64) -> Option<&'static str> {
    let (_, timeline) = catalog
        .current()
        .filter(|(_, it)| it.end.is_none() && it.head.is_some())?;
    let failed = catalog.jobs.failure.as_ref().and_then(|it| it.base_ms);
    match current_base(catalog) {
        None if timeline.bases.is_empty() => Some("the timeline has none"),
        None => Some("a log is missing"),
        Some(base) if Some(base.began_ms) == failed => Some("the last one failed its restore test"),
        Some(base) => has_passed(schedule.every_s, schedule.offset_s, base.began_ms, now_ms)
            .then_some("it is scheduled"),
    }
}

/// Whether a restore test is needed now. It follows the base backup of the same time.
pub fn is_test_due(catalog: &Catalog, schedule: Schedule, now_ms: i64) -> bool {
    let Some(base) = current_base(catalog).filter(|_| schedule.test_every_s > 0) else {
        return false;
    };
    let has_passed = |at_ms| has_passed(schedule.test_every_s, schedule.offset_s, at_ms, now_ms);
    match (&catalog.jobs.failure, &catalog.jobs.proven) {
        (Some(failure), _) => {
            base.began_ms > failure.at_ms
                || now_ms - failure.at_ms >= TEST_RETRY_MS
                || has_passed(failure.at_ms)
        }
        (None, Some(proven)) => proven.timeline != base.timeline || has_passed(proven.at_ms),
        (None, None) => true,
    }
}
