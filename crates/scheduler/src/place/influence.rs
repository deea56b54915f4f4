//! What dependents add to the sheet of their primary before it chooses, "to maximize the chance that both resources can run".
//!
//! Every chain of colocations that ends at the primary is a *voice*. Its strength is the product of the scores on the chain, each
//! as a fraction of `INFINITY`. On each node, a voice adds:
//!
//! | the chain says | the dependent's score there | the primary gets |
//! |---|---|---|
//! | together | any | the score, times the strength |
//! | apart | positive | the same, which is negative |
//! | apart | negative | nothing, unless the dependent has only one node left |

use std::collections::BTreeSet;

use super::links::Link;
use super::tally::Tally;
use super::{Cause, Placer, Scores};
use crate::resolve::{Influence, NodeId, ScopeId};
use crate::score::{self, INF, Score};

/// A dependent counts once for each chain that leads to it, until a primary has considered this many. After that it counts once.
const CHAINS_MAX: usize = 4_096;

/// How far the preferences of dependents may lower a node.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Reach {
    /// They may rule it out, as long as another is left.
    Exclude,
    /// They only rank the nodes. A clone does not give up a node or a promotion for what depends on it.
    Rank,
}

/// How much of a score passes along a chain of colocations: from -1 to 1.
#[derive(Clone, Copy)]
pub(super) struct Strength(f64);

impl Strength {
    pub const FULL: Self = Strength(1.0);

    /// The strength of the chain with one more link.
    pub fn through(self, link: &Link) -> Self {
        Strength(self.0 * f64::from(link.score) / f64::from(INF))
    }

    pub fn is_apart(self) -> bool {
        self.0 < 0.0
    }

    /// The part of a score that arrives, in whole points.
    #[expect(clippy::cast_possible_truncation, reason = "at most INFINITY")]
    fn whole(self, score: Score) -> Score {
        (self.0 * f64::from(score)).round() as Score
    }

    /// The same, but at least one point: however weak a preference is, it breaks a tie.
    pub fn of(self, score: Score) -> Score {
        let direction = score.signum() * if self.is_apart() { -1 } else { 1 };
        direction * self.whole(score).abs().max(1)
    }
}

/// A chain of colocations from a dependent to the item that chooses.
#[derive(Clone, Copy)]
struct Voice<'l> {
    /// The link at the dependent.
    link: &'l Link,
    /// The link at the item.
    last: &'l Link,
    strength: Strength,
    /// The number of links.
    length: usize,
}

impl Placer<'_> {
    /// Adds the voices that end in one of `links`, each before those behind it. One that would leave no node is dropped together
    /// with those behind it.
    pub(super) fn consider<'l>(
        &'l self,
        tally: &mut Tally,
        item: ScopeId,
        links: impl DoubleEndedIterator<Item = &'l Link>,
        reach: Reach,
    ) {
        let direct = |link| Voice {
            link,
            last: link,
            strength: Strength::FULL.through(link),
            length: 1,
        };
        let mut waiting: Vec<_> = links.rev().map(direct).collect();
        let (mut chain, mut on_chain) = (vec![item], BTreeSet::from([item]));
        let (mut heard, mut count) = (BTreeSet::new(), 0);
        let mut lowered = Scores::default();
        let unit = self.catalog.scope(item).unit();
        let current = unit.and_then(|it| self.observed.unit(it).node());
        while let Some(voice) = waiting.pop() {
            let dependent = voice.link.dependent;
            for left in chain.drain(voice.length..) {
                on_chain.remove(&left);
            }
            if voice.length == 1 {
                lowered = Scores::default();
            }
            count += 1;
            let is_repeated = !heard.insert(dependent) && count > CHAINS_MAX;
            if is_repeated || on_chain.contains(&dependent) || !self.is_heard(voice.link) {
                continue;
            }
            let mut term = self.term(voice, &tally.total, current);
            if !term.is_zero() && !self.room.is_open(&tally.total.zip(&term, score::add)) {
                continue;
            }
            if reach == Reach::Rank {
                term = without_closing(&term, &tally.total, &mut lowered);
                tally.loosen(&term);
            }
            let cause = Cause::Dependent {
                colocation: voice.link.origin,
                scope: dependent,
            };
            tally.add(cause, term);
            chain.push(dependent);
            on_chain.insert(dependent);
            waiting.extend(self.links.dependents(dependent).rev().map(|link| Voice {
                link,
                strength: voice.strength.through(link),
                length: voice.length + 1,
                ..voice
            }));
        }
    }

    fn is_active(&self, item: ScopeId) -> bool {
        let mut units = self.catalog.scope(item).units.iter();
        units.any(|unit| !self.observed.unit(*unit).active.is_empty())
    }

    fn is_heard(&self, link: &Link) -> bool {
        let states = |item| {
            self.catalog
                .scope(item)
                .units
                .iter()
                .map(|it| self.observed.unit(*it))
        };
        match link.influence {
            Influence::Always => true,
            Influence::OnStart => !self.is_active(link.primary),
            Influence::OnRecovery => {
                states(link.dependent).any(|it| it.failed || it.active.len() != 1)
                    || states(link.primary).any(|it| it.failed)
            }
            Influence::Never => false,
        }
    }

    /// What one voice adds to the scores `own` of an item that runs on `current`.
    fn term(&self, voice: Voice<'_>, own: &Scores, current: Option<NodeId>) -> Scores {
        let wanted = &self.tallies[voice.link.dependent.index()].total;
        let has_choice = || wanted.allowed(self.catalog.nodes.len()) != 1;
        let wanted = match voice.strength.is_apart() && has_choice() {
            true => wanted.map(|score| score.max(0)),
            false => wanted.clone(),
        };
        let by = if voice.link.attribute.is_some() {
            voice.link
        } else {
            voice.last
        };
        let wanted = self.spread(by, wanted);
        let mut term = own.zip(&wanted, |own, wanted| {
            if own > -INF {
                voice.strength.of(wanted)
            } else {
                0
            }
        });
        // Less than a point does not drive a running resource from its node.
        if let Some(node) = current.filter(|it| voice.strength.whole(wanted.on(*it)) == 0) {
            term.add(&Scores::one(node, -term.on(node).min(0)));
        }
        term
    }
}

/// Limits a term so that it closes no node of `own`. `lowered` is negative on the nodes that it would have closed, which the
/// voices behind it do not raise again.
fn without_closing(term: &Scores, own: &Scores, lowered: &mut Scores) -> Scores {
    let term = term.zip(
        lowered,
        |share, lowered| if lowered < 0 { 0 } else { share },
    );
    let is_closing = |own, share| own >= 0 && score::add(own, share) < 0;
    lowered.add(&own.zip(&term, |own, it| {
        -Score::from(own > 0 && is_closing(own, it))
    }));
    own.zip(&term, |own, share| match is_closing(own, share) {
        true => own.min(1) - own.min(INF - 1),
        false => share,
    })
}
