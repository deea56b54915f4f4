//! A score sheet while it is being filled in.

use super::{Cause, Scores, Sheet, Term};
use crate::resolve::NodeId;
use crate::score::{self, INF};

/// Terms and their sum.
#[derive(Debug, Clone, Default)]
pub(super) struct Tally {
    pub total: Scores,
    pub terms: Vec<Term>,
}

impl Tally {
    pub fn add(&mut self, cause: Cause, scores: Scores) {
        if !scores.is_zero() {
            self.total.add(&scores);
            self.terms.push(Term { cause, scores });
        }
    }

    pub fn forbid(&mut self, cause: Cause) {
        self.add(cause, Scores::all(-INF));
    }

    pub fn extend(&mut self, other: &Tally) {
        self.total.add(&other.total);
        self.terms.extend_from_slice(&other.terms);
    }

    /// Makes an infinite sum finite on the nodes that `term` lowers, so that the term has an effect.
    pub fn loosen(&mut self, term: &Scores) {
        let limit = term.map(|score| if score < 0 { INF - 1 } else { INF });
        if self.total.zip(&limit, Ord::min) == self.total {
            return;
        }
        self.total = Scores::default();
        for it in &mut self.terms {
            let left = limit.zip(&self.total, |limit, sum| match limit {
                INF => INF,
                _ => (limit - sum).min(limit),
            });
            it.scores = it.scores.zip(&left, Ord::min);
            self.total.add(&it.scores);
        }
    }

    /// The term after which `is_open` fails for good.
    pub fn closed_by(&self, is_open: impl Fn(&Scores) -> bool) -> Option<Cause> {
        let (mut sum, mut cause) = (Scores::default(), None);
        for term in &self.terms {
            sum.add(&term.scores);
            cause = cause.or(Some(term.cause)).filter(|_| !is_open(&sum));
        }
        cause
    }

    /// The term that favors `to` over `from` the most.
    pub fn drawn_by(&self, from: NodeId, to: NodeId) -> Option<Cause> {
        let lead = |term: &Term| score::add(term.scores.on(to), -term.scores.on(from));
        let terms = self.terms.iter().rev().filter(|term| lead(term) > 0);
        terms.max_by_key(|term| lead(term)).map(|term| term.cause)
    }

    pub fn into_sheet(self) -> Sheet {
        Sheet {
            terms: self.terms,
            tie: None,
        }
    }
}
