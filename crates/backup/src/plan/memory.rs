//! Compares a destination with what it has held.

use quorate_status::backup::memory::{Held, Loss, Memory};

use super::{reach, stretches};
use crate::catalog::Catalog;
use crate::utc;

/// It keeps the cluster's record small.
const LOSSES_MAX: usize = 20;

/// The runs of points whose files exist, each after the number of its first transaction.
fn held(catalog: &Catalog) -> Vec<(u64, Held)> {
    let mut all = Vec::from_iter(catalog.bases().map(|base| {
        let timeline = &catalog.timelines[&base.timeline];
        let last = reach(&timeline.logs, base.last);
        // Before a missing log, the last time is only known to be before the next base backup.
        let beyond = timeline
            .bases
            .iter()
            .find(|it| it.last > last)
            .map(|it| it.finished_ms);
        let to_ms = beyond
            .or(timeline.head.as_ref().map(|it| it.complete_ms))
            .unwrap_or(0)
            .max(base.finished_ms);
        (
            base.last,
            Held {
                timeline: base.timeline,
                from_ms: base.finished_ms,
                to_ms,
                last,
                missed_ms: None,
            },
        )
    }));
    all.dedup_by_key(|(_, it)| (it.timeline, it.last));
    all
}

/// The memory after a look at the destination. Points before `cutoff_ms` may have expired.
pub fn remember(before: &Memory, catalog: &Catalog, cutoff_ms: i64, now_ms: i64) -> Memory {
    let (present, acknowledged_ms) = (held(catalog), before.acknowledged_ms);
    let is_covered = |old: &Held| {
        present.iter().any(|(first, it)| {
            it.timeline == old.timeline
                && (*first..=it.last).contains(&old.last)
                && it.from_ms <= old.from_ms.max(cutoff_ms)
        })
    };
    let missing = before
        .held
        .iter()
        .filter(|it| it.to_ms > cutoff_ms && !is_covered(it));
    let mut held = Vec::from_iter(missing.map(|it| Held {
        missed_ms: it.missed_ms.or(Some(now_ms.max(acknowledged_ms + 1))),
        ..it.clone()
    }));
    held.retain(|it| it.missed_ms > Some(acknowledged_ms));
    held.truncate(LOSSES_MAX);

    let mut losses = Vec::from_iter(held.iter().map(|it| Loss {
        at_ms: it.missed_ms.unwrap_or(now_ms),
        what: format!(
            "the destination has lost files that restored points from {} to {}",
            utc(it.from_ms.max(cutoff_ms)),
            utc(it.to_ms)
        ),
    }));
    losses.extend(catalog.timelines.values().filter_map(|it| {
        let (head, end) = it
            .head
            .as_ref()
            .zip(it.end.as_ref())
            .filter(|(_, end)| end.is_loss && end.at_ms > cutoff_ms && !it.bases.is_empty())?;
        Some(Loss {
            at_ms: end.at_ms,
            what: format!(
                "the points from {} to {} were never archived: {}",
                utc(head.complete_ms),
                utc(end.at_ms),
                end.reason
            ),
        })
    }));
    losses.extend(stretches(catalog).into_iter().filter_map(|it| {
        Some(Loss {
            at_ms: it.tested.at_ms,
            what: format!(
                "points after the base backup of {} failed their restore test: {}",
                utc(it.base.finished_ms),
                it.tested.failure?
            ),
        })
    }));
    losses.retain(|it| it.at_ms > acknowledged_ms);
    losses.sort_by_key(|it| it.at_ms);
    losses.truncate(LOSSES_MAX);
    held.extend(present.into_iter().map(|it| it.1));
    Memory {
        held,
        losses,
        ..before.clone()
    }
}
