//! A set of pairs of a unit and a node, one bit each.

use crate::resolve::{NodeId, UnitId};

/// One row of bits for each unit. Rows grow as needed, because observing adds units and nodes.
#[derive(Debug, Clone, Default)]
pub(super) struct Pairs {
    rows: Vec<Vec<u64>>,
}

impl Pairs {
    #[inline]
    pub fn insert(&mut self, unit: UnitId, node: NodeId) {
        if self.rows.len() <= unit.index() {
            self.rows.resize(unit.index() + 1, Vec::new());
        }
        let row = &mut self.rows[unit.index()];
        if row.len() <= node.index() / 64 {
            row.resize(node.index() / 64 + 1, 0);
        }
        row[node.index() / 64] |= 1 << (node.index() % 64);
    }

    pub fn remove(&mut self, unit: UnitId, node: NodeId) {
        let row = self.rows.get_mut(unit.index());
        if let Some(word) = row.and_then(|row| row.get_mut(node.index() / 64)) {
            *word &= !(1 << (node.index() % 64));
        }
    }

    #[inline]
    fn word(&self, unit: UnitId, index: usize) -> u64 {
        let row = self.rows.get(unit.index());
        row.and_then(|row| row.get(index)).copied().unwrap_or(0)
    }

    #[inline]
    pub fn contains(&self, unit: UnitId, node: NodeId) -> bool {
        self.word(unit, node.index() / 64) >> (node.index() % 64) & 1 == 1
    }

    /// Those of the first `nodes` nodes that are not paired with a unit.
    pub fn absent(&self, unit: UnitId, nodes: usize) -> impl Iterator<Item = NodeId> + '_ {
        let words = (0..nodes.div_ceil(64)).filter(move |index| self.word(unit, *index) != !0);
        let candidates = words.flat_map(move |index| index * 64..nodes.min(index * 64 + 64));
        let candidates = candidates.map(NodeId::at);
        candidates.filter(move |node| !self.contains(unit, *node))
    }
}
