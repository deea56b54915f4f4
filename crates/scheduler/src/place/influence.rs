//! What the dependents of an item add to its sheet.
//!
//! Everything that depends on the item, directly or not, casts one *vote*: its own node scores, scaled by the strongest chain of
//! colocations between the two. The strongest votes count first, and one that would leave the item no node is dropped.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use super::links::Link;
use super::tally::Tally;
use super::{Cause, Placer, Scores};
use crate::resolve::{Influence, ScopeId};
use crate::score::{self, INF, Score};

/// What the votes may do to a node.
#[derive(Debug, Clone, Copy)]
pub(super) enum Reach {
    /// They may close it.
    Exclude,
    /// They may lower its score to 0, so it stays open.
    Rank,
}

/// The score of a chain of colocations: the product of their scores, with `INFINITY` as 1.
#[derive(Debug, Clone, Copy)]
pub(super) struct Strength(Score);

impl Strength {
    /// That of the empty chain.
    pub const FULL: Self = Self(INF);

    /// The strength of the chain with one more link.
    pub fn through(self, link: &Link) -> Self {
        Self(self.of(link.score))
    }

    /// Whether the chain keeps its ends apart.
    pub fn is_apart(self) -> bool {
        self.0 < 0
    }

    /// Scales a score, rounding towards 0.
    pub fn of(self, score: Score) -> Score {
        let product = i64::from(self.0) * i64::from(score.clamp(-INF, INF));
        Score::try_from(product / i64::from(INF)).expect("a strength is at most INFINITY")
    }
}

/// A chain of colocations from the item that chooses to one that votes.
#[derive(Clone, Copy)]
struct Chain<'a> {
    /// The position of its first link among those that are considered.
    branch: usize,
    /// The link whose dependent votes.
    last: &'a Link,
    /// The first link with a `node-attribute`.
    by_attribute: Option<&'a Link>,
    strength: Strength,
}

impl<'a> Chain<'a> {
    fn new(branch: usize, link: &'a Link) -> Self {
        Chain {
            branch,
            last: link,
            by_attribute: link.attribute.is_some().then_some(link),
            strength: Strength::FULL.through(link),
        }
    }

    fn extended(self, link: &'a Link) -> Self {
        let next = Chain::new(self.branch, link);
        Chain {
            by_attribute: self.by_attribute.or(next.by_attribute),
            strength: self.strength.through(link),
            ..next
        }
    }
}

/// The chains that wait to vote: the strongest first, then by branch, then in the order of arrival.
#[derive(Default)]
struct Queue<'a> {
    chains: BTreeMap<(Reverse<Score>, usize, usize), Chain<'a>>,
    arrivals: usize,
}

impl<'a> Queue<'a> {
    fn push(&mut self, chain: Chain<'a>) {
        let strength = chain.strength.0.abs();
        if strength > 0 {
            let key = (Reverse(strength), chain.branch, self.arrivals);
            self.chains.insert(key, chain);
            self.arrivals += 1;
        }
    }

    fn pop(&mut self) -> Option<Chain<'a>> {
        self.chains.pop_first().map(|it| it.1)
    }
}

impl Placer<'_> {
    /// Adds a term to the sheet of `item` for each of `links`, with the votes that arrive through that link.
    pub(super) fn consider<'l>(
        &self,
        tally: &mut Tally,
        item: ScopeId,
        links: impl Iterator<Item = &'l Link>,
        reach: Reach,
    ) {
        let links: Vec<_> = links.collect();
        let sums = self.count_votes(&tally.total, item, &links);
        let mut terms: Vec<_> = links.into_iter().zip(sums).collect();
        if let Reach::Rank = reach {
            keep_open(tally, &mut terms);
        }
        for (link, scores) in terms {
            let cause = Cause::Dependent {
                colocation: link.origin,
                scope: link.dependent,
            };
            tally.add(cause, scores);
        }
    }

    /// The sum of the votes for each of `links`, for an item with the scores `own`.
    fn count_votes(&self, own: &Scores, item: ScopeId, links: &[&Link]) -> Vec<Scores> {
        let mut sums = vec![Scores::default(); links.len()];
        let mut total = own.clone();
        let mut seen = BTreeSet::from([item]);
        let mut queue = Queue::default();
        for (branch, link) in links.iter().enumerate() {
            if !is_overruled(link, links.iter().copied()) {
                queue.push(Chain::new(branch, link));
            }
        }
        while let Some(chain) = queue.pop() {
            let voter = chain.last.dependent;
            if !self.carries_votes(chain.last) || !seen.insert(voter) {
                continue;
            }
            let vote = self.vote(&chain);
            let with_vote = total.zip(&vote, score::add);
            // Several positive votes may be needed to outweigh a negative score of the item.
            let lowers = !vote.map(|it| it.min(0)).is_zero();
            if lowers && !self.room.is_open(&with_vote) {
                continue;
            }
            total = with_vote;
            sums[chain.branch].add(&vote);
            for link in self.links.dependents(voter) {
                // Two resources that avoid a third have no reason to share a node.
                let is_linked = link.score > 0 || !chain.strength.is_apart();
                if is_linked && !is_overruled(link, self.links.dependents(voter)) {
                    queue.push(chain.extended(link));
                }
            }
        }
        sums
    }

    /// The vote of the item at the end of a chain.
    fn vote(&self, chain: &Chain) -> Scores {
        let mut scores = Scores::default();
        // Its dependents cast their own votes.
        for term in &self.tallies[chain.last.dependent.index()].terms {
            if !matches!(term.cause, Cause::Dependent { .. }) {
                scores.add(&term.scores);
            }
        }
        if let Some(link) = chain.by_attribute {
            scores = self.spread(link, scores);
        }
        // It keeps the item from the nodes that it prefers or needs. Its bans are no reason for the item to move.
        if chain.strength.is_apart() {
            scores = match self.room.open(&scores).take(2).count() {
                1 => scores.map(|it| if it >= 0 { INF } else { 0 }),
                _ => scores.map(|it| it.max(0)),
            };
        }
        scores.map(|it| chain.strength.of(it))
    }

    /// Whether the [`Influence`] of a link applies in the present state.
    fn carries_votes(&self, link: &Link) -> bool {
        let states = |item| {
            let units = self.catalog.scope(item).units.iter();
            units.map(|it| self.observed.unit(*it))
        };
        match link.influence {
            Influence::Always => true,
            Influence::OnStart => states(link.primary).all(|it| it.active.is_empty()),
            Influence::OnRecovery => (states(link.primary).chain(states(link.dependent)))
                .any(|it| it.failed || it.active.is_empty()),
            Influence::Never => false,
        }
    }
}

/// Whether a link keeps apart what another one binds together, as "beside the clone, but not its promoted instance" does. The
/// dependent cannot run without its primary, so its one vote must go through the other link.
fn is_overruled<'a>(link: &Link, mut others: impl Iterator<Item = &'a Link>) -> bool {
    link.score < 0 && others.any(|it| it.dependent == link.dependent && it.score >= INF)
}

/// Limits the terms that are about to be added, so that a node which they would close ends at 0.
fn keep_open(tally: &mut Tally, terms: &mut [(&Link, Scores)]) {
    let mut end = tally.total.clone();
    terms.iter().for_each(|it| end.add(&it.1));
    let closed = end.map(|it| if it < 0 { -INF } else { 0 });
    tally.loosen(&closed);
    let mut left = tally.total.clone();
    for (_, scores) in terms {
        let floor = closed.zip(
            &left,
            |closed, left| if closed < 0 { (-left).min(0) } else { -INF },
        );
        let ceiling = closed.map(|it| if it < 0 { 0 } else { INF });
        *scores = scores.zip(&floor, Ord::max).zip(&ceiling, Ord::min);
        left.add(scores);
    }
}
