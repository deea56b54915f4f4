//! How many operations run on a node at once (`node-action-limit`, `load-threshold`).
//!
//! The executor enforces the limit (`executor/slots.rs`). The leader sends a node only about as many operations as it can run
//! (`window.rs`), so that a new plan does not wait behind a long queue.

use crate::state::ClusterState;

/// The default of `load-threshold`, in percent of the cores.
const LOAD_THRESHOLD_PERCENT: u32 = 80;

/// The limits that the configuration sets.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Limits {
    /// `node-action-limit`, if it is positive.
    actions: Option<usize>,
    /// `load-threshold`; 0 turns it off.
    load_percent: u32,
}

impl Limits {
    /// Reads them. A value that cannot be parsed counts as the default.
    #[must_use]
    pub fn of(state: &ClusterState) -> Self {
        let actions = state.option("node-action-limit");
        let actions =
            actions.and_then(|text| quorate_scheduler::score::parse(text).try_into().ok());
        let load = state.option("load-threshold").and_then(percent);
        Self {
            actions: actions.filter(|limit| *limit > 0),
            load_percent: load.unwrap_or(LOAD_THRESHOLD_PERCENT),
        }
    }

    /// The most operations at once on a node with this many cores.
    #[must_use]
    pub fn actions(self, cores: u32) -> usize {
        self.actions.unwrap_or(2 * cores.max(1) as usize)
    }

    /// The same under this load: half above the threshold, a quarter above twice the threshold, and never fewer than two.
    #[must_use]
    pub fn under_load(self, cores: u32, load_percent: u32) -> usize {
        let limit = self.actions(cores);
        let reduced = match load_percent.checked_div(self.load_percent) {
            None | Some(0) => limit,
            Some(1) => limit / 2,
            Some(_) => limit / 4,
        };
        reduced.max(limit.min(2))
    }
}

/// `80%`, `80` or `80.5%`, rounded down.
fn percent(text: &str) -> Option<u32> {
    let number = text.trim().trim_end_matches('%').trim_end();
    number.split('.').next()?.parse().ok()
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    pub(crate) fn limits(options: &str) -> Limits {
        Limits::of(&ClusterState {
            configuration: crate::state::document::derive(&format!("property {options}\n")),
            ..ClusterState::default()
        })
    }

    #[test]
    fn the_default_is_twice_the_cores() {
        for options in ["a=b", "node-action-limit=0", "node-action-limit=-1"] {
            assert_eq!(limits(options).actions(8), 16, "{options}");
        }
        assert_eq!(limits("node-action-limit=3").actions(8), 3);
    }

    #[test]
    fn load_lowers_the_limit_but_never_to_nothing() {
        let under = |options, load| limits(options).under_load(8, load);
        assert_eq!(
            [79, 80, 160, 9_000].map(|load| under("a=b", load)),
            [16, 8, 4, 4]
        );
        assert_eq!(under("load-threshold=200%", 199), 16);
        assert_eq!(under("load-threshold=0%", 9_000), 16);
        assert_eq!(under("node-action-limit=3", 9_000), 2);
        assert_eq!(under("node-action-limit=1", 9_000), 1);
    }
}
