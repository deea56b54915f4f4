//! The situations that runs are to come by: a fixed list, so that what never happened is seen, too.

use crate::scenario::Moment;

/// What the world counts beside the faults that followed a moment.
const SEEN: [&str; 57] = [
    "a BMC lied fully",
    "a BMC said no and powered off later",
    "a BMC said yes and did nothing",
    LEADER_LOST,
    BACK_EARLY,
    "a cluster met with nothing but slowness",
    "a daemon died again and again",
    "a daemon too old for its cluster refused to go on",
    "a device that lied fully was found out",
    "a fenced machine was left to the next leader",
    "a leased address moved without fencing",
    "a lost bit hit nothing",
    "a machine came back with an old disk",
    "a machine came back with another's disk",
    "a machine came back with an empty disk",
    "one of a pair came back with a wrong disk",
    "a machine could not write down who it is",
    "a machine stood still for a moment",
    "a machine was added",
    "a machine was kept from the disk",
    "a machine was let in to the disk",
    "a machine was replaced",
    "a machine was taken out under load",
    "a machine was taken out at a bad moment",
    "a machine's clock stood still",
    "a machine was turned away",
    "a machine was under load",
    "a maintenance began",
    "a monitor lied",
    SHIPPED_LEVEL,
    "a newer version was installed",
    "a power feed failed",
    "a process was moved while it ran",
    "a run's result was lost",
    "a snapshot took the place of a state",
    "a start was said to have worked and had not",
    "a survivor went on alone by an operator's word",
    "a watchdog reset a machine",
    "SBD reset a machine",
    "a worn disk was refused",
    "a wrong wall clock was set right",
    "a write failed",
    "a write never ended",
    "a write took seconds",
    "a write was torn",
    "all machines but one were lost for good",
    "an agent was not installed",
    "an older version was installed",
    "an operator had a resource restarted",
    "an operator had a machine switched on",
    "an operator had another configuration in force",
    "an operator's word stood for a fencing",
    "drained",
    "an operator had nothing to clean up",
    "one that was given up came back with its disk",
    "the next level was in force",
    "unsynced writes were lost",
];

/// Whoever led was lost while somebody was being fenced.
pub const LEADER_LOST: &str = "a leader was lost during a fencing";

/// A machine was back while the others recovered from its loss, or were still fencing it.
pub const BACK_EARLY: &str = "a machine came back during a recovery";

/// A cluster that was installed with the shipped version ran at its protocol level.
pub const SHIPPED_LEVEL: &str = "a new cluster reached the shipped level";

/// All of them.
pub fn all() -> impl Iterator<Item = &'static str> {
    SEEN.into_iter()
        .chain(Moment::ALL.into_iter().map(Moment::situation))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::brain::Production;
    use crate::scenario::{Scenario, Shapes};
    use crate::trace::Trace;
    use crate::world::run;

    /// `Level::default()` is level 1, so a machine that is not given a level runs nothing that the shipped level adds.
    #[test]
    fn most_seeds_run_at_the_shipped_level() {
        let is_shipped = |seed| {
            let scenario = Scenario {
                steps: Vec::new(),
                ..Scenario::draw(seed, Shapes::Machines(1))
            };
            run(&scenario, &Production, Trace::default()).situations[SHIPPED_LEVEL] > 0
        };
        assert!((0..5).filter(|seed| is_shipped(*seed)).count() >= 3);
    }

    /// What a run counts is on the list, and the list is told whole.
    #[test]
    fn what_never_happened_is_told_too() {
        let outcome = run(
            &Scenario::draw(3, Shapes::Any),
            &Production,
            Trace::default(),
        );
        let told: Vec<&str> = outcome.situations.keys().copied().collect();
        let mut listed: Vec<&str> = all().collect();
        listed.sort_unstable();
        listed.dedup();
        assert_eq!(told, listed);
        assert!(outcome.situations.values().any(|count| *count == 0));
    }
}
