//! Fail counts, which nodes keep as the attributes `fail-count-RESOURCE#OPERATION_INTERVAL` and `last-failure-...`.

use std::collections::BTreeMap;
use std::ops::Bound;

use crate::resolve::Attributes;
use crate::score::{self, Score};

/// The failures of one resource on one node, over all its operations.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Count {
    pub sum: Score,
    /// Unix seconds.
    pub last: Option<i64>,
}

impl Count {
    pub fn add(&mut self, other: Count) {
        self.sum = score::add(self.sum, other.sum);
        self.last = self.last.max(other.last);
    }
}

/// The counts of a node, by the name of the resource as it is written there.
pub(super) fn read(attributes: &Attributes) -> BTreeMap<&str, Count> {
    let mut counts = BTreeMap::<&str, Count>::new();
    for (resource, value) in with_prefix(attributes, "fail-count-") {
        let sum = score::parse(value).max(0);
        counts
            .entry(resource)
            .or_default()
            .add(Count { sum, last: None });
    }
    for (resource, value) in with_prefix(attributes, "last-failure-") {
        let last = value.parse().ok();
        counts
            .entry(resource)
            .or_default()
            .add(Count { sum: 0, last });
    }
    counts
}

fn with_prefix<'a>(
    attributes: &'a Attributes,
    prefix: &'static str,
) -> impl Iterator<Item = (&'a str, &'a str)> {
    let from = attributes.range::<str, _>((Bound::Included(prefix), Bound::Unbounded));
    from.map_while(move |(name, value)| {
        let rest = name.strip_prefix(prefix)?;
        Some((rest.split('#').next()?, value.as_str()))
    })
}
