//! A score for every node, stored sparsely: most nodes have the same one.

use std::sync::Arc;

use crate::resolve::NodeId;
use crate::score::{self, INF, Score};

/// A score for every node.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Scores {
    /// The score of the nodes that are not listed.
    rest: Score,
    /// Sorted by node. Shared, because many units have the same term.
    listed: Arc<[(NodeId, Score)]>,
}

impl Scores {
    /// The same score for all nodes.
    #[must_use]
    pub fn all(score: Score) -> Self {
        Scores {
            rest: score,
            listed: Arc::default(),
        }
    }

    /// A score for one node, and 0 for the others.
    #[must_use]
    pub fn one(node: NodeId, score: Score) -> Self {
        Scores {
            rest: 0,
            listed: Arc::new([(node, score)]),
        }
    }

    /// Scores for some nodes, and `rest` for the others. Of a node that is given twice, the higher score counts.
    pub fn of(listed: impl IntoIterator<Item = (NodeId, Score)>, rest: Score) -> Self {
        let mut listed: Vec<_> = listed.into_iter().collect();
        listed.sort_unstable_by_key(|(node, score)| (*node, -score));
        listed.dedup_by_key(|it| it.0);
        listed.retain(|it| it.1 != rest);
        let listed = listed.into();
        Scores { rest, listed }
    }

    /// 0 for some nodes, and `-INFINITY` for the others.
    pub fn only(nodes: impl IntoIterator<Item = NodeId>) -> Self {
        Self::of(nodes.into_iter().map(|node| (node, 0)), -INF)
    }

    /// The score of a node.
    #[must_use]
    #[inline]
    pub fn on(&self, node: NodeId) -> Score {
        match self.listed.binary_search_by_key(&node, |it| it.0) {
            Ok(at) => self.listed[at].1,
            Err(_) => self.rest,
        }
    }

    /// The score of the nodes that are not in [`Scores::listed`].
    #[must_use]
    pub fn rest(&self) -> Score {
        self.rest
    }

    /// The nodes that have a score of their own, in order.
    #[must_use]
    pub fn listed(&self) -> &[(NodeId, Score)] {
        &self.listed
    }

    /// Whether every node has 0.
    #[must_use]
    pub fn is_zero(&self) -> bool {
        self.rest == 0 && self.listed.iter().all(|it| it.1 == 0)
    }

    /// Adds other scores, node by node.
    pub fn add(&mut self, other: &Scores) {
        if self.is_zero() {
            self.clone_from(other);
        } else if !other.is_zero() {
            *self = self.zip(other, score::add);
        }
    }

    /// Combines two scores of each node.
    #[must_use]
    pub fn zip(&self, other: &Scores, combine: impl Fn(Score, Score) -> Score) -> Scores {
        let rest = combine(self.rest, other.rest);
        let (mut left, mut right) = (&self.listed[..], &other.listed[..]);
        let mut listed = Vec::new();
        let take = |list: &mut &[(NodeId, Score)], node, rest| match list.split_first() {
            Some((first, others)) if first.0 == node => {
                *list = others;
                first.1
            }
            _ => rest,
        };
        while let Some(node) = (left.first().into_iter().chain(right.first()))
            .map(|it| it.0)
            .min()
        {
            let (a, b) = (
                take(&mut left, node, self.rest),
                take(&mut right, node, other.rest),
            );
            let score = combine(a, b);
            if score != rest {
                listed.push((node, score));
            }
        }
        let listed = listed.into();
        Scores { rest, listed }
    }

    /// Changes every score.
    #[must_use]
    pub fn map(&self, change: impl Fn(Score) -> Score) -> Scores {
        self.zip(&Scores::default(), |score, _| change(score))
    }
}
