//! What a node promises to do by itself when it is cut off and no device fences it (decision 0066).
//!
//! The node may behave more strictly than it has promised at any time, and more loosely only once the looser promise is committed. The leader
//! recovers by the last committed promise. `promise/model.rs` checks this rule.

#[cfg(test)]
mod model;

use std::collections::BTreeSet;

use minicbor::{Decode, Encode};

use crate::base::bounds::DETECTION_MS_MAX;
use crate::base::ids::{LogIndex, base};

/// A promise. One that has neither `stops` nor `resets` is always [`Promise::NOTHING`].
#[derive(Debug, Clone, PartialEq, Eq, Hash, Encode, Decode)]
pub struct Promise {
    /// Without a lease, the node stops its resources within their timeouts, whatever `no-quorum-policy` says.
    #[n(0)]
    pub stops: bool,
    /// Without a lease, it does not feed its watchdog while its resources run.
    #[n(1)]
    pub resets: bool,
    /// The longest detection time that it uses, in milliseconds.
    #[n(2)]
    pub detection_ms: u64,
    /// It may leave all resources running, because it is in maintenance.
    #[n(3)]
    pub keeps_all: bool,
    /// The primitives and instances that it may leave running.
    #[n(4)]
    pub keeps: BTreeSet<String>,
}

impl Promise {
    /// The loosest promise: that of a node that expects to be fenced.
    pub const NOTHING: Self = Self {
        stops: false,
        resets: false,
        detection_ms: DETECTION_MS_MAX,
        keeps_all: true,
        keeps: BTreeSet::new(),
    };

    /// Whether the others can rely on it for anything.
    #[must_use]
    pub fn is_binding(&self) -> bool {
        self.stops || self.resets
    }

    /// Whether the node may leave this instance running.
    #[must_use]
    pub fn may_keep(&self, id: &str) -> bool {
        self.keeps_all || self.keeps.contains(id) || self.keeps.contains(base(id))
    }

    /// The strictest promise that allows all that either of the two allows.
    #[must_use]
    pub fn or(&self, other: &Self) -> Self {
        let either = Self {
            stops: self.stops && other.stops,
            resets: self.resets && other.resets,
            detection_ms: self.detection_ms.max(other.detection_ms),
            keeps_all: self.keeps_all || other.keeps_all,
            keeps: &self.keeps | &other.keeps,
        };
        either.normalized()
    }

    /// The loosest promise that keeps both.
    #[must_use]
    pub fn and(&self, other: &Self) -> Self {
        let named = self.keeps.union(&other.keeps);
        let kept = named.filter(|id| self.may_keep(id) && other.may_keep(id));
        Self {
            stops: self.stops || other.stops,
            resets: self.resets || other.resets,
            detection_ms: self.detection_ms.min(other.detection_ms),
            keeps_all: self.keeps_all && other.keeps_all,
            keeps: kept.cloned().collect(),
        }
    }

    /// The same without the terms that have no effect, so that equal promises compare equal.
    #[must_use]
    pub fn normalized(mut self) -> Self {
        if self.keeps_all {
            self.keeps.clear();
        }
        match self.is_binding() {
            true => self,
            false => Self::NOTHING,
        }
    }
}

impl Default for Promise {
    fn default() -> Self {
        Self::NOTHING
    }
}

/// A promise and its place in the log. The replicated state has one for each node, and each node has its own copy, which it obeys.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Encode, Decode)]
pub struct Promised {
    /// The last entry that changed the promise, or the settings that it depends on.
    #[n(0)]
    pub index: LogIndex,
    /// The promise.
    #[n(1)]
    pub promise: Promise,
}

impl Promised {
    /// In the log: the entry at `index` has changed the settings, which now allow this much. Offers made before it become void.
    pub fn loosen(&mut self, index: LogIndex, allowed: &Promise) {
        self.index = index;
        self.promise = self.promise.or(allowed);
    }

    /// In the log: the entry at `index` has an offer. Returns whether it was made to replace the current promise, and so does.
    pub fn accept(&mut self, index: LogIndex, offer: Self) -> bool {
        let is_current = offer.index == self.index;
        if is_current {
            (self.index, self.promise) = (index, offer.promise);
        }
        is_current
    }

    /// On the node: it has applied a state with this promise. Returns whether that is news, which voids all its offers.
    pub fn learn(&mut self, logged: &Self) -> bool {
        let is_news = logged.index > self.index;
        if is_news {
            self.clone_from(logged);
        }
        is_news
    }

    /// On the node: makes an offer. The node cannot know when that is committed, so it keeps both promises from now on.
    #[must_use]
    pub fn offer(&mut self, promise: Promise) -> Self {
        self.promise = self.promise.and(&promise);
        let index = self.index;
        Self { index, promise }
    }
}
