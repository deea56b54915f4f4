//! The nodes during placement: which are usable, what they hold, and which one wins.

use std::cmp::Ordering;
use std::collections::BTreeSet;

use super::{Scores, Tie};
use crate::observe::{NodeState, Observed};
use crate::resolve::{Catalog, NodeId, NodeKind, Strategy};
use crate::score::{INF, Score};

/// What the nodes can still take.
pub(super) struct Room {
    strategy: Strategy,
    usable: Vec<bool>,
    /// `-INFINITY` for the nodes that are not usable.
    pub unusable: Scores,
    load: Vec<u32>,
    free: Vec<Vec<i64>>,
    /// The position of each node when they are sorted by name.
    rank: Vec<u32>,
    /// The usable nodes by load, then by name.
    queue: BTreeSet<(u32, u32, NodeId)>,
    /// The nodes that units have taken, in order.
    pub taken: Vec<NodeId>,
}

/// The node that a unit takes.
pub(super) struct Best {
    pub node: NodeId,
    /// What decided, if another node had the same score.
    pub tie: Option<Tie>,
    /// With other loads on the nodes, another might have won.
    pub is_by_load: bool,
}

impl Room {
    pub fn new(catalog: &Catalog, observed: &Observed) -> Self {
        let mut by_name: Vec<_> = catalog.node_ids().collect();
        by_name.sort_by_cached_key(|node| catalog.node(*node).name.to_ascii_lowercase());
        let mut rank = vec![0; by_name.len()];
        for (position, node) in (0..).zip(&by_name) {
            rank[node.index()] = position;
        }
        let capacity = |node: &NodeState| {
            let mut capacity = node.capacity.clone();
            capacity.resize(catalog.capacities.len(), 0);
            capacity
        };
        let mut room = Room {
            strategy: catalog.cluster.strategy,
            usable: vec![false; by_name.len()],
            unusable: Scores::default(),
            load: vec![0; by_name.len()],
            free: observed.nodes.iter().map(capacity).collect(),
            rank,
            queue: BTreeSet::new(),
            taken: Vec::new(),
        };
        for node in by_name {
            let runs_resources = catalog.node(node).kind != NodeKind::Ping;
            if runs_resources && observed.node(node).accepts_resources() {
                room.usable[node.index()] = true;
                room.queue.insert(room.key(node));
            }
        }
        let unusable = catalog.node_ids().filter(|it| !room.is_usable(*it));
        room.unusable = Scores::of(unusable.map(|it| (it, -INF)), 0);
        room
    }

    fn key(&self, node: NodeId) -> (u32, u32, NodeId) {
        let load = match self.strategy {
            Strategy::Minimal => 0,
            _ => self.load[node.index()],
        };
        (load, self.rank[node.index()], node)
    }

    pub fn rank(&self, node: NodeId) -> u32 {
        self.rank[node.index()]
    }

    pub fn is_usable(&self, node: NodeId) -> bool {
        self.usable[node.index()]
    }

    pub fn set_usable(&mut self, node: NodeId, usable: bool) {
        if std::mem::replace(&mut self.usable[node.index()], usable) == usable {
            return;
        }
        // The node is the only one whose score changes, from 0 to `-INFINITY` or back.
        self.unusable = self.unusable.zip(&Scores::one(node, -INF), |all, it| {
            if it == 0 { all } else { it - all }
        });
        if usable {
            self.queue.insert(self.key(node));
        } else {
            self.queue.remove(&self.key(node));
        }
    }

    /// All nodes: the usable ones first, and with the balanced strategy the large ones.
    pub fn by_preference(&self) -> Vec<NodeId> {
        let mut nodes: Vec<_> = (0..self.usable.len()).map(NodeId::at).collect();
        let is_balanced = self.strategy == Strategy::Balanced;
        let larger = |node| {
            let others = (0..self.usable.len())
                .map(NodeId::at)
                .filter(|_| is_balanced);
            others
                .filter(|other| self.by_capacity(*other, node).is_lt())
                .count()
        };
        nodes.sort_by_cached_key(|node| (!self.is_usable(*node), larger(*node), self.rank(*node)));
        nodes
    }

    /// Puts a unit on a node.
    pub fn take(&mut self, node: NodeId, need: &[i64]) {
        let was_queued = self.queue.remove(&self.key(node));
        self.load[node.index()] += 1;
        self.taken.push(node);
        if was_queued {
            self.queue.insert(self.key(node));
        }
        for (free, need) in self.free[node.index()].iter_mut().zip(need) {
            *free = free.saturating_sub(*need);
        }
    }

    /// The first capacity of which a node has too little.
    pub fn lacks(&self, node: NodeId, need: &[i64]) -> Option<usize> {
        let mut both = need.iter().zip(&self.free[node.index()]);
        both.position(|(need, free)| *need != 0 && need > free)
    }

    /// The usable nodes whose score is not negative, with their scores.
    pub fn open<'s>(&'s self, scores: &'s Scores) -> impl Iterator<Item = (NodeId, Score)> + 's {
        let listed = scores.listed().iter().copied();
        let listed = listed.filter(|(node, score)| *score >= 0 && self.is_usable(*node));
        listed.chain(self.unlisted(scores).map(|node| (node, scores.rest())))
    }

    /// The open nodes without a score of their own, the least loaded first.
    fn unlisted<'s>(&'s self, scores: &'s Scores) -> impl Iterator<Item = NodeId> + 's {
        let queue = (scores.rest() >= 0).then_some(&self.queue);
        let nodes = queue.into_iter().flatten().map(|key| key.2);
        nodes.filter(|node| scores.on(*node) == scores.rest())
    }

    pub fn is_open(&self, scores: &Scores) -> bool {
        self.open(scores).next().is_some()
    }

    /// Whether no finite term can change the choice: at most one node is possible, and that one is open.
    pub fn is_forced(&self, scores: &Scores) -> bool {
        let mut possible = scores.listed().iter().filter(|it| it.1 > -INF);
        scores.rest() <= -INF
            && possible.next().is_none_or(|it| it.1 >= 0)
            && possible.next().is_none()
    }

    /// Whether a node is usable and its score is not negative.
    pub fn admits(&self, scores: &Scores, node: NodeId) -> bool {
        self.is_usable(node) && scores.on(node) >= 0
    }

    /// Which node has more of most kinds of capacity; that one is less.
    pub fn by_capacity(&self, a: NodeId, b: NodeId) -> Ordering {
        let both = self.free[a.index()].iter().zip(&self.free[b.index()]);
        both.map(|(a, b)| b.cmp(a) as i32).sum::<i32>().cmp(&0)
    }

    /// Which of two nodes with the same score is preferred; that one is less.
    fn settle(&self, a: NodeId, b: NodeId, current: Option<NodeId>) -> (Ordering, Tie) {
        let capacity = match self.strategy {
            Strategy::Balanced => self.by_capacity(a, b),
            _ => Ordering::Equal,
        };
        let is_elsewhere = |node| self.strategy != Strategy::Minimal && Some(node) != current;
        let criteria = [
            (capacity, Tie::Capacity),
            (self.key(a).0.cmp(&self.key(b).0), Tie::Load),
            (is_elsewhere(a).cmp(&is_elsewhere(b)), Tie::Current),
        ];
        let decisive = criteria.into_iter().find(|it| it.0.is_ne());
        decisive.unwrap_or((self.rank(a).cmp(&self.rank(b)), Tie::Name))
    }

    /// The best node. The `favorites` win a tie, in their order.
    pub fn best(
        &self,
        scores: &Scores,
        current: Option<NodeId>,
        favorites: [Option<(NodeId, Tie)>; 2],
    ) -> Option<Best> {
        // Of the nodes without a score of their own, only the first two in the queue can win or come second.
        let contenders = match self.strategy {
            Strategy::Balanced => usize::MAX,
            _ => 2,
        };
        let listed = scores.listed().iter().map(|it| it.0);
        let mut nodes: Vec<_> = (listed
            .chain(current)
            .chain(favorites.iter().flatten().map(|it| it.0)))
        .filter(|node| self.admits(scores, *node))
        .chain(self.unlisted(scores).take(contenders))
        .collect();
        let top = nodes.iter().map(|node| scores.on(*node)).max()?;
        nodes.retain(|node| scores.on(*node) == top);
        nodes.sort_unstable_by_key(|node| self.rank(*node));
        nodes.dedup();
        // Load alone does not take a resource from a node that it has a preference for.
        let preferred = current.filter(|_| top > 0).map(|node| (node, Tie::Current));
        if let Some((node, tie)) = favorites
            .into_iter()
            .flatten()
            .chain(preferred)
            .find(|it| nodes.contains(&it.0))
        {
            return Some(Best {
                node,
                tie: (nodes.len() > 1).then_some(tie),
                is_by_load: false,
            });
        }
        let better = |a: NodeId, b: NodeId| match self.settle(a, b, current).0 {
            Ordering::Greater => b,
            _ => a,
        };
        let winner = nodes.iter().copied().reduce(better)?;
        let second = nodes.into_iter().filter(|it| *it != winner).reduce(better);
        Some(Best {
            node: winner,
            tie: second.map(|it| self.settle(winner, it, current).1),
            is_by_load: second.is_some(),
        })
    }
}
