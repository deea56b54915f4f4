//! Which machines and outlets should be on, and may be off.
//!
//! The wanted state follows from the fencing history (`state/power.rs`). Only the daemon that ran a fencing knows whether it has switched the
//! power on again, and it may have died. So the leader derives all of it again after every change, and switches on what is in doubt.

use std::collections::BTreeMap;

use super::Controller;
use super::nodes::doubts;
use crate::api::evidence::{Evidence, FenceOutcome};
use crate::base::ids::{Incarnation, NodeName};
use crate::base::seeded::{self, Bug};
use crate::manager::fencing::LeftOff;
use crate::manager::world::World;
use crate::state::devices::{self, Device};
use crate::state::power::stays_off;
use crate::state::{FenceRecord, Member, MemberRole, Presence, facts};

/// A machine that was fenced longer ago than this stays off, because a technician may be working on it.
const LEFT_OFF_MS: u64 = 300_000;

impl Controller {
    /// What is to be switched on now. `is_recovered`: an operator has forced this node to continue alone, so the others may have begun to
    /// fence it; it is reset when that is dealt with.
    pub fn to_power_on(&mut self, is_recovered: &mut bool, world: &World<'_>) -> Vec<LeftOff> {
        let mut interrupted = std::mem::take(&mut self.taken_back);
        if facts::is_in_maintenance(world.state) {
            return Vec::new();
        }
        // An earlier leader that lost these nodes may have died after it switched off one of their outlets. No record shows that.
        let is_dead = |(name, member): (&NodeName, &Member)| {
            member.role == MemberRole::Voter && world.answers(name).is_none()
        };
        let is_enabled = facts::is_fencing_enabled(world.state);
        interrupted.retain(|_| is_enabled && world.state.members.iter().any(is_dead));
        let mut left = Vec::new();
        if self.may_dispatch {
            left = by_history(world);
            if !left.is_empty() && seeded::has(Bug::LeftOff) {
                left.clear();
            }
            if is_enabled && std::mem::take(is_recovered) {
                interrupted.insert(world.name.clone());
            }
        }
        left.extend(interrupted.into_iter().filter_map(|it| outlets(world, it)));
        left
    }
}

/// The machines that were to be rebooted and may still be off, or may run on one of two outlets.
fn by_history(world: &World<'_>) -> Vec<LeftOff> {
    // What failed after it has changed nothing; but somebody wants it off.
    let counts = |record: &&FenceRecord| {
        let is_order = record.is_ordered && record.action == "off";
        is_order || !matches!(record.outcome, FenceOutcome::Failed(_))
    };
    let records = world.state.fencing.iter().filter(counts);
    let last: BTreeMap<&NodeName, &FenceRecord> =
        records.map(|record| (&record.target, record)).collect();
    let is_left_off = |record: &FenceRecord| {
        let node = &record.target;
        let answers = world.answers(node);
        let is_back = answers.is_some_and(|life| life.boot != record.boot);
        let has_several = || devices::rebooting(world.state, &record.devices).len() > 1;
        let began = record.began_wall_ms();
        record.action == "reboot"
                && matches!(record.outcome, FenceOutcome::Confirmed(_))
                && !stays_off(world.state, node, record.boot, began)
                && world.now.wall_ms.abs_diff(record.wall_ms) < LEFT_OFF_MS
                // One that came late says nothing of a later life, which an operator may have ended to work on the machine.
                && (is_back || world.state.boot(node) == record.boot)
                && match world.state.node(node).map(|status| status.presence) {
                    // A lone voter is about to fence this node again (R6).
                    Some(Presence::Fenced) if !is_back => !doubts(world, node),
                    Some(Presence::Fenced | Presence::Online) => has_several(),
                    _ => false,
                }
    };
    let left_off = |record: &FenceRecord| {
        let mut devices = devices::rebooting(world.state, &record.devices);
        // Another leader may have had its outlets switched off meanwhile, and died: then not even its board has power.
        if world.answers(&record.target).is_none() {
            let mut feeding = feeding(world, &record.target);
            feeding.retain(|outlet| !devices.contains(outlet));
            devices.extend(feeding);
        }
        LeftOff {
            target: record.target.clone(),
            boot: record.boot,
            devices,
            wait_ms: 0,
            is_recorded: true,
        }
    };
    let last = last.into_values().filter(|record| is_left_off(record));
    let mut left: Vec<LeftOff> = last.map(left_off).collect();
    let records = world.state.fencing.iter().filter(|record| !record.is_on());
    let newest: BTreeMap<&NodeName, &FenceRecord> =
        records.map(|record| (&record.target, record)).collect();
    for (target, record) in newest {
        // Who was switched off on an operator's order is his to switch on.
        let is_vouched = record.outcome == FenceOutcome::Confirmed(Evidence::Operator);
        if record.is_ordered && !is_vouched {
            continue;
        }
        if !left.iter().any(|left| left.target == *target) {
            left.extend(half_off_since(world, record));
        }
    }
    left
}

/// Who is back since it was to be fenced, or an operator confirmed that it was off. One of its outlets may have been switched off of which no
/// record says anything: by a leader that died, or by a device that said no, or whose command was ended. The machine runs on the other one alone.
fn half_off_since(world: &World<'_>, record: &FenceRecord) -> Option<LeftOff> {
    let is_back = |life: &Incarnation| life.boot != record.boot;
    world.answers(&record.target).filter(is_back)?;
    let is_recent = world.now.wall_ms.abs_diff(record.wall_ms) < LEFT_OFF_MS;
    let left = outlets(world, record.target.clone()).filter(|_| is_recent)?;
    Some(LeftOff {
        wait_ms: devices::timeout_ms(world.state),
        is_recorded: true,
        ..left
    })
}

/// What feeds a node that answers, where that is more than one outlet.
fn outlets(world: &World<'_>, target: NodeName) -> Option<LeftOff> {
    let boot = world.answers(&target)?.boot;
    let devices = feeding(world, &target);
    (!devices.is_empty()).then_some(LeftOff {
        target,
        boot,
        devices,
        wait_ms: 0,
        is_recorded: false,
    })
}

/// The outlets of a node, where it has more than one.
fn feeding(world: &World<'_>, target: &NodeName) -> Vec<Device> {
    let mut levels = devices::switches(world.state, target);
    levels.retain(|level| level.len() > 1 && level.iter().all(Device::is_switched_back));
    levels.into_iter().flatten().collect()
}
