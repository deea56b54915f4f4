//! Machines that `quorate recover` gave up, and that have not joined again (safety rule R7).
//!
//! Such a machine may still have its disk. If it returns and cannot reach this node, it fences this node and starts the resources. This node
//! notices nothing but its own reboot. So after each boot it powers those machines off before it starts anything, as a lone voter does with
//! its silent members (R6). Each side then starts only after it has ended the other side's boot.

use std::collections::{BTreeMap, BTreeSet};

use crate::base::ids::NodeName;
use crate::base::seeded::{self, Bug};
use crate::manager::outbox::Outbox;
use crate::state::{FenceRecord, devices, facts};

use super::Node;

/// The name under which `FormerMembers::is_checked` is remembered.
const KEY: &str = "former-members-checked";

/// The check of former members in this boot.
#[derive(Debug, Default)]
pub(super) struct FormerMembers {
    /// Nothing is left to do in this boot. `None` until this boot knows of a former member.
    is_checked: Option<bool>,
    /// Those that were confirmed off while this boot waited for that.
    confirmed: BTreeSet<NodeName>,
    /// Those that the controller must power off before it plans.
    pub(super) awaited: Vec<NodeName>,
}

impl FormerMembers {
    /// With what an earlier daemon of this boot has left.
    pub(super) fn remembered(records: &BTreeMap<String, Vec<u8>>) -> Self {
        Self {
            is_checked: records.get(KEY).map(|value| value == &[1]),
            ..Self::default()
        }
    }

    /// Records whether this boot is done with them.
    pub(super) fn set_checked(&mut self, is_checked: bool, out: &mut Outbox) {
        self.is_checked = Some(is_checked);
        out.remember(KEY, vec![u8::from(is_checked)]);
    }

    /// A fencing was committed. It counts only if this boot was already waiting for it.
    pub(super) fn fenced(&mut self, record: &FenceRecord) {
        let is_off = record.outcome.is_confirmed() && !record.is_on();
        if is_off && self.awaited.contains(&record.target) {
            self.confirmed.insert(record.target.clone());
        }
    }
}

impl Node {
    /// Finds the former members that may have taken over while this machine was down.
    pub(super) fn check_former_members(&mut self, out: &mut Outbox) {
        for name in std::mem::take(&mut self.former_members.awaited) {
            let is_given_up = |engine: &super::Engine| engine.given_up().contains(&name);
            if !self.engine.as_ref().is_some_and(is_given_up) {
                // It has joined again, so it was wiped.
                self.step_fencing(out, |fencing, context| fencing.joined_again(&name, context));
            }
        }
        if self.former_members.is_checked == Some(true) || self.leader.is_none() {
            return;
        }
        let names = self.engine.as_ref().map(super::Engine::given_up);
        let Some(mut names) = names.filter(|names| !names.is_empty()) else {
            return;
        };
        if self.former_members.is_checked.is_none() {
            // A boot that has joined without this record ran an older version, and its resources are running.
            let has_joined = self.state.boot(&self.name) == self.incarnation.boot;
            self.former_members.set_checked(has_joined, out);
            return self.check_former_members(out);
        }
        // With a second voter, the cluster has run on during the reboot, and it is too late.
        let is_alone = self.controller.is_some()
            && self.state.voters().all(|(name, _)| *name == self.name)
            && facts::is_fencing_enabled(&self.state);
        names.retain(|name| {
            is_alone
                && !self.former_members.confirmed.contains(name)
                && devices::is_covered(&self.state, name)
                && !seeded::has(Bug::FormerMemberTrusted)
        });
        if names.is_empty() {
            return self.former_members.set_checked(true, out);
        }
        // A maintenance starts nothing and fences nothing.
        if !facts::is_in_maintenance(&self.state) {
            self.former_members.awaited = names;
        }
    }
}
