//! What may be removed, at the destination and on a server.

use crate::catalog::{self, Base, Catalog, Log, Name};

use super::{current_base, last_known, reach};

/// A file that is not committed after this time is a leftover.
const UNFINISHED_MS: i64 = 2 * 86_400_000;

/// How much of a file system backups and restores leave free: a tenth, up to 5 GB.
pub fn reserve(total_bytes: u64) -> u64 {
    (total_bytes / 10).min(5_000_000_000)
}

/// The index of the oldest binary log that a server keeps. Its logs may take a quarter of the space that its data leaves, whether or not
/// they are archived: a gap is better than a full disk.
pub fn first_log_to_keep(sizes: &[u64], free_bytes: u64) -> usize {
    let mut total: u64 = sizes.iter().sum();
    let limit = total.saturating_add(free_bytes) / 4;
    let closed = &sizes[..sizes.len().saturating_sub(1)];
    let is_purged = |size: &&u64| {
        let is_over = total > limit;
        total -= **size;
        is_over
    };
    closed.iter().take_while(is_purged).count()
}

/// The files that no restore to a time after `cutoff_ms` needs, in the order in which to remove them.
///
/// Nothing expires while the present cannot be restored, and the last backup that passed a restore test stays.
pub fn expired(catalog: &Catalog, cutoff_ms: i64, now_ms: i64) -> Vec<String> {
    let newest = current_base(catalog);
    let proven = catalog.jobs.proven.as_ref().map(|it| it.base_ms);
    let is_needed = |base: &Base| {
        let timeline = &catalog.timelines[&base.timeline];
        let mut later = timeline
            .bases
            .iter()
            .filter(|it| it.began_ms > base.began_ms);
        let has_ended = newest.is_some_and(|it| it.timeline > base.timeline)
            && (timeline.head.as_ref()).is_some_and(|head| head.complete_ms < cutoff_ms);
        newest.is_none()
            || Some(base.began_ms) == proven
            || !has_ended && !later.any(|it| it.finished_ms <= cutoff_ms)
    };
    let mut names = Vec::new();
    for (number, timeline) in &catalog.timelines {
        let (kept, old): (Vec<&Base>, Vec<&Base>) =
            timeline.bases.iter().partition(|it| is_needed(it));
        let is_over = kept.is_empty()
            && newest.is_some_and(|it| it.timeline > *number)
            && (timeline.head.as_ref()).is_some_and(|head| head.complete_ms < cutoff_ms);
        if is_over {
            let own = catalog::names(&catalog.files).filter(|it| it.timeline() == Some(*number));
            let mut own = Vec::from_iter(own);
            // The head last: without it, the rest would never expire.
            own.sort_by_key(|it| (matches!(it, Name::Head(_)), !matches!(it, Name::Base(..))));
            names.extend(own);
            continue;
        }
        names.extend(
            old.iter()
                .flat_map(|it| [Name::Base(*number, it.began_ms), it.data()]),
        );
        // A base backup that cannot be read may be repaired, and then needs its logs.
        let is_unread = |name: Name| matches!(name, Name::Base(own, at) if own == *number && at > cutoff_ms && timeline.bases.iter().all(|it| it.began_ms != at));
        let may_expire = newest.is_some() && !catalog::names(&catalog.files).any(is_unread);
        let first = kept.iter().map(|it| it.last).min().filter(|_| may_expire);
        let is_old = |log: &Log| first.is_some_and(|first| log.last < first);
        names.extend(catalog::names(&catalog.files).filter(
            |it| matches!(it, Name::State(own, last) if own == number && Some(*last) < first),
        ));
        let logs = timeline.logs.iter().zip(covered(&timeline.logs));
        let logs = logs.filter(|(log, is_covered)| *is_covered || is_old(log));
        names.extend(logs.map(|(log, _)| Name::Log(*number, *log)));
    }
    let site = catalog.site_files();
    let last_before = site.iter().rfind(|at| **at <= cutoff_ms);
    names.extend(catalog::names(&catalog.files).filter(|name| match name {
        Name::Partial(at, _) => now_ms - at > UNFINISHED_MS,
        Name::Site(at) => last_before.is_some_and(|last| at < last),
        // Without a description that can be read, it is not a backup. It may still be the only copy of something.
        Name::Data(timeline, at) | Name::Base(timeline, at) => {
            let is_whole = |it: &&Base| {
                reach(&catalog.timelines[&it.timeline].logs, it.last)
                    >= last_known(&catalog.timelines[&it.timeline])
            };
            catalog
                .bases()
                .all(|it| (it.timeline, it.began_ms) != (*timeline, *at))
                && (catalog.bases().filter(is_whole))
                    .any(|it| it.began_ms > *at && it.finished_ms <= cutoff_ms)
        }
        _ => false,
    }));
    Vec::from_iter(names.iter().map(Name::to_string))
}

/// For each of the sorted logs, whether another one has all its transactions.
fn covered(logs: &[Log]) -> Vec<bool> {
    let mut furthest = 0;
    Vec::from_iter(logs.iter().enumerate().map(|(index, log)| {
        let has_longer = logs
            .get(index + 1)
            .is_some_and(|next| next.after == log.after);
        let is_covered = has_longer || log.last <= furthest;
        furthest = furthest.max(log.last);
        is_covered
    }))
}
