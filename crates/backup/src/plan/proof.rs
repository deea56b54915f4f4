//! Which points the restore tests have covered.

use serde::Serialize;

use super::reach;
use crate::catalog::{Base, Catalog, Tested};

/// The points that are restored from one base backup: up to the next one, or as far as the logs go.
#[derive(Debug, Clone)]
pub struct Stretch<'c> {
    /// Where it begins.
    pub base: &'c Base,
    /// The next base backup of its timeline.
    pub next: Option<&'c Base>,
    /// Its last transaction.
    pub last: u64,
    /// What the tests have shown.
    pub tested: Tested,
}

/// All stretches, oldest first.
pub fn stretches(catalog: &Catalog) -> Vec<Stretch<'_>> {
    let of_timelines = catalog.timelines.values().flat_map(|timeline| {
        timeline.bases.iter().enumerate().map(|(index, base)| {
            let next = timeline.bases.get(index + 1);
            Stretch {
                base,
                next,
                last: reach(&timeline.logs, base.last)
                    .min(next.map_or(u64::MAX, |it| it.last.max(base.last))),
                tested: catalog
                    .jobs
                    .tested
                    .get(&base.began_ms)
                    .cloned()
                    .unwrap_or_default(),
            }
        })
    });
    of_timelines.collect()
}

impl Stretch<'_> {
    /// It has logs that no test has replayed, or a change that is in no log may have come since its test.
    pub fn needs_test(&self) -> bool {
        self.tested.failure.is_none()
            && (self.tested.replayed < self.last
                || self.next.is_some_and(|it| self.tested.at_ms < it.began_ms))
    }
}

/// What is known about some points.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum State {
    /// A replay through them gave the live data.
    Proven,
    /// They were replayed, but there was no live data to compare with.
    Replayed,
    /// No test has reached them yet.
    Untested,
    /// They do not restore, or a replay through them gave other data.
    Failed,
}

/// Consecutive points in one state.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Proof {
    /// Their timeline.
    pub timeline: u32,
    /// Their state.
    pub state: State,
    /// The first one.
    pub from_gtid: String,
    /// The last one.
    pub to_gtid: String,
    /// Why they have failed.
    pub reason: Option<String>,
}

/// The state of every point, oldest first.
pub fn proofs(catalog: &Catalog) -> Vec<Proof> {
    let mut all = Vec::<Proof>::new();
    for Stretch {
        base,
        next,
        last,
        tested,
    } in stretches(catalog)
    {
        // The next base backup restores its own transaction.
        let (mut from, end) = (base.last, next.map_or(u64::MAX, |it| it.last).min(last + 1));
        let rest = if tested.failure.is_some() {
            State::Failed
        } else {
            State::Untested
        };
        for (state, limit) in [
            (State::Proven, tested.proven),
            (State::Replayed, tested.replayed),
            (rest, last),
        ] {
            let Some(to) = (from..end.min(limit + 1)).next_back() else {
                continue;
            };
            let [before, from_gtid, to_gtid] =
                [from.saturating_sub(1), from, to].map(|it| base.gtid(it).to_string());
            let reason = tested.failure.clone().filter(|_| state == State::Failed);
            match all
                .last_mut()
                .filter(|it| (it.state, &it.to_gtid, &it.reason) == (state, &before, &reason))
            {
                Some(earlier) => earlier.to_gtid = to_gtid,
                None => all.push(Proof {
                    timeline: base.timeline,
                    state,
                    from_gtid,
                    to_gtid,
                    reason,
                }),
            }
            from = to + 1;
        }
    }
    all
}
