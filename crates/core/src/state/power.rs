//! Whether a machine is meant to stay off, according to the fencing history. Otherwise a fenced machine is meant to be on again.

use crate::api::evidence::{Evidence, FenceOutcome};
use crate::base::ids::{Boot, NodeName};
use crate::state::{ClusterState, FenceRecord};

/// Whether this boot was fenced with `off` at or after the given time. That overrides a reboot that was in progress.
#[must_use]
pub fn stays_off(state: &ClusterState, target: &NodeName, boot: Boot, since_wall_ms: i64) -> bool {
    let is_off = |record: &&FenceRecord| {
        let is_it = record.is_of(target, boot);
        // An operator who says that it is off gives no order.
        let is_nothing = matches!(
            record.outcome,
            FenceOutcome::Failed(_) | FenceOutcome::Confirmed(Evidence::Operator)
        );
        is_it && record.action == "off" && !is_nothing
    };
    let last = state.fencing.iter().rev().find(is_off);
    last.is_some_and(|off| off.outcome.is_confirmed() && off.wall_ms >= since_wall_ms)
}

/// The last word on the machine's present boot was that it be off: somebody may be at work on it.
#[must_use]
pub fn was_to_stay_off(state: &ClusterState, target: &NodeName) -> bool {
    let boot = state.boot(target);
    // What an operator has had rebooted since is not to stay off any more.
    let is_to_run = |record: &&FenceRecord| {
        let is_done = record.outcome.is_confirmed();
        let is_it = record.is_of(target, boot);
        is_it && is_done && (record.is_on() || record.is_ordered && record.action == "reboot")
    };
    let last = state.fencing.iter().rev().find(is_to_run);
    stays_off(
        state,
        target,
        boot,
        last.map_or(i64::MIN, FenceRecord::began_wall_ms),
    )
}

/// The last that a device has confirmed of the machine's present boot was an operator's order that it be off. He wants that also where the
/// device has lied.
#[must_use]
pub fn was_ordered_off(state: &ClusterState, target: &NodeName) -> bool {
    let is_done = |record: &&FenceRecord| {
        let is_it = record.target == *target && record.boot == state.boot(target);
        is_it && record.outcome.is_confirmed()
    };
    let last = state.fencing.iter().rev().find(is_done);
    // Who says that it is off gives no order.
    let is_order =
        |last: &&FenceRecord| last.outcome != FenceOutcome::Confirmed(Evidence::Operator);
    last.filter(is_order)
        .is_some_and(|last| last.is_ordered && last.action == "off")
}
