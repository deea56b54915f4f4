//! What each drill allows and expects.

use quorate_scheduler::budget::Fault as Budgeted;

pub use quorate_lab::drill::{Expectation, Fault as Drill};

/// What must come of it.
pub(super) fn expectation(drill: Drill) -> Expectation {
    match drill {
        // A host that boots faster than others start may have its resources back.
        Drill::PowerLoss => Expectation::Returns,
        other => other.expectation(),
    }
}

/// Whether exactly one host must be fenced; `None`: whatever the cluster needs.
pub(super) fn fences(drill: Drill) -> Option<bool> {
    match drill {
        Drill::BothReset => None,
        other => Some(other.is_fenced()),
    }
}

/// What the budget is computed for; `None`: no outage is allowed.
pub(super) fn budgeted(drill: Drill) -> Option<Budgeted> {
    match drill {
        Drill::PowerLoss | Drill::AllLinksLost | Drill::BothReset | Drill::FrozenHost => {
            Some(Budgeted::NodeLost)
        }
        Drill::ProcessDeath => Some(Budgeted::ProcessDied { watched: true }),
        Drill::Standby | Drill::Reboot => Some(Budgeted::OrderlyMove),
        Drill::OneLinkLost | Drill::StandbyLoss | Drill::LeaderKilled => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_outage_is_allowed_exactly_where_the_service_does_not_stay() {
        for drill in Drill::ALL {
            assert_eq!(
                budgeted(drill).is_none(),
                expectation(drill) == Expectation::Stays,
                "{}",
                drill.name()
            );
        }
    }
}
