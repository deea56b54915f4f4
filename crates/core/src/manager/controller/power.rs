//! Which outlets should be on according to the log, and may be off.
//!
//! Only the daemon that ran a fencing knows whether it has switched the power on again, and it may have died. So each leader has the outlets of
//! recently fenced machines reconciled once (`fencing/outlets.rs`).

use std::collections::{BTreeMap, BTreeSet};

use super::Controller;
use super::nodes::doubts;
use crate::api::evidence::{Evidence, FenceOutcome};
use crate::base::ids::{Boot, NodeName};
use crate::base::seeded::{self, Bug};
use crate::manager::world::World;
use crate::state::devices::{self, Device};
use crate::state::power::stays_off;
use crate::state::{FenceRecord, Presence, facts};

/// A machine that was fenced longer ago than this stays off, because a technician may be working on it.
const LEFT_OFF_MS: u64 = 300_000;

/// Outlets of one machine that are to be reconciled.
#[derive(Debug)]
pub struct Doubt {
    /// The machine.
    pub target: NodeName,
    /// What switches it on.
    pub devices: Vec<Device>,
    /// How long an earlier `off` may still take effect.
    pub unsettled_ms: u64,
}

/// The outlets that this leader has reconciled, or has yet to.
#[derive(Debug, Default)]
pub(super) struct Doubted {
    /// The devices that were reconciled after the end of a boot.
    done: BTreeMap<NodeName, (Boot, BTreeSet<String>)>,
    /// Nodes that an earlier leader had lost, and that this one has taken back.
    pub(super) taken_back: BTreeSet<NodeName>,
    /// Nodes that an earlier leader had lost, and that are still lost. Its `off` may act after this leader has powered them on.
    pub(super) inherited: BTreeSet<NodeName>,
}

impl Controller {
    /// What is newly in doubt. `is_recovered`: an operator has forced this node to continue alone, so the others may have begun to
    /// fence it; it is reset when that is dealt with.
    pub fn power_doubts(&mut self, is_recovered: &mut bool, world: &World<'_>) -> Vec<Doubt> {
        let state = world.state;
        let mut interrupted = std::mem::take(&mut self.doubted.taken_back);
        if facts::is_in_maintenance(state) {
            return Vec::new();
        }
        // An earlier leader that lost these nodes may have died after it switched off one of their outlets. No record shows that.
        let is_dead = |(name, _)| world.answers(name).is_none();
        let is_enabled = facts::is_fencing_enabled(state);
        interrupted.retain(|_| is_enabled && state.voters().any(is_dead));
        if self.may_dispatch && is_enabled && std::mem::take(is_recovered) {
            interrupted.insert(world.name.clone());
        }
        let mut all = Vec::from_iter(interrupted.iter().filter_map(|it| running(world, it)));
        if !self.may_dispatch {
            return all;
        }
        self.doubted
            .done
            .retain(|node, _| state.nodes.contains_key(node));
        for (boot, mut doubt) in by_history(world) {
            let (known, done) = self.doubted.done.entry(doubt.target.clone()).or_default();
            if std::mem::replace(known, boot) != boot {
                done.clear();
            }
            // A stopped device is not among them. It is reconciled when an operator starts it again.
            doubt
                .devices
                .retain(|device| done.insert(device.id.clone()));
            if !doubt.devices.is_empty() && !seeded::has(Bug::LeftOff) {
                if self.doubted.inherited.remove(&doubt.target) {
                    doubt.unsettled_ms = devices::timeout_ms(state);
                }
                all.push(doubt);
            }
        }
        all
    }
}

/// The machines that were fenced recently and may still be off, or may run on one of two outlets; each with the boot that was to end.
fn by_history(world: &World<'_>) -> Vec<(Boot, Doubt)> {
    let last_of = |counts: fn(&&FenceRecord) -> bool| {
        let records = world.state.fencing.iter().filter(counts);
        let last: BTreeMap<_, _> = records.map(|record| (&record.target, record)).collect();
        let is_recent = |it: &&FenceRecord| world.now.wall_ms.abs_diff(it.wall_ms) < LEFT_OFF_MS;
        last.into_values().filter(is_recent)
    };
    // A failure has changed nothing, unless an operator wanted the machine off.
    let done = last_of(|it| it.is_ordered && it.action == "off" || !it.outcome.is_failed());
    let rebooted = done.filter_map(|record| Some((record.boot, rebooted(world, record)?)));
    // A machine that is back may have an outlet off without a record, if a leader crashed or a device acted after reporting a failure.
    let returned = last_of(|it| !it.is_on()).filter(|record| {
        // A machine that an operator has ordered off is also switched on by an operator.
        let is_vouched = record.outcome == FenceOutcome::Confirmed(Evidence::Operator);
        let is_back = world
            .answers(&record.target)
            .is_some_and(|life| life.boot != record.boot);
        is_back && (!record.is_ordered || is_vouched)
    });
    let mut all = Vec::from_iter(rebooted);
    for record in returned {
        if all.iter().all(|(_, doubt)| doubt.target != record.target) {
            all.extend(running(world, &record.target).map(|doubt| (record.boot, doubt)));
        }
    }
    all
}

/// The outlets that a confirmed reboot may have left off.
fn rebooted(world: &World<'_>, record: &FenceRecord) -> Option<Doubt> {
    let (state, target) = (world.state, &record.target);
    let answers = world.answers(target);
    let is_back = answers.is_some_and(|life| life.boot != record.boot);
    let is_to_be_on = record.action == "reboot"
        && record.outcome.is_confirmed()
        && !stays_off(state, target, record.boot, record.began_wall_ms())
        // A late record does not apply to a later boot, which an operator may have ended to work on the machine.
        && (is_back || state.boot(target) == record.boot);
    let mut devices = is_to_be_on.then(|| devices::rebooting(state, target, &record.devices))?;
    devices.retain(|device| !device.is_stopped);
    let is_in_doubt = match state.node(target)?.presence {
        // A lone voter is about to fence this node again (R6).
        Presence::Fenced if !is_back => !doubts(world, target),
        Presence::Fenced | Presence::Online => devices.len() > 1,
        _ => false,
    };
    // Another leader may have had its outlets switched off meanwhile, and died: then not even its board has power.
    if answers.is_none() {
        devices.extend(feeding(world, target));
    }
    is_in_doubt.then(|| Doubt {
        target: target.clone(),
        devices,
        unsettled_ms: 0,
    })
}

/// The outlets of a machine that runs, and that somebody may have begun to fence.
fn running(world: &World<'_>, target: &NodeName) -> Option<Doubt> {
    world.answers(target).map(|_| Doubt {
        target: target.clone(),
        devices: feeding(world, target),
        unsettled_ms: devices::timeout_ms(world.state),
    })
}

/// The outlets of a node, where it has more than one.
fn feeding(world: &World<'_>, target: &NodeName) -> Vec<Device> {
    let mut levels = devices::switches(world.state, target);
    levels.retain(|level| level.len() > 1 && level.iter().all(Device::is_switched_back));
    levels.into_iter().flatten().collect()
}
