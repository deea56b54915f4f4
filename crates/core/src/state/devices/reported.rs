//! What nodes report about the fence agents that are installed on them.
//!
//! The core runs no program, so each daemon reads the agents' metadata and the host lists of plugins, and publishes the result in transient
//! node attributes. It publishes only what differs from what the cluster assumes anyway.

use std::collections::{BTreeMap, BTreeSet};

use quorate_model::crm::is_secret;
use quorate_model::fence_agents::{Traits, names};

use super::Device;
use crate::base::level::Level;
use crate::state::{ClusterState, Presence};

const PREFIX: &str = "#fence-";

/// The attribute that holds the disks that the node's `sbd` daemon watches.
pub const SBD_DISKS: &str = "#fence-sbd";

/// The attribute that holds the name of the slot that it watches, and the disks' `msgwait` in seconds.
pub const SBD_SLOT: &str = "#fence-sbd-slot";

/// Whether a node attribute is such a report.
#[must_use]
pub fn is_report(attribute: &str) -> bool {
    attribute.starts_with(PREFIX)
}

/// The attribute that holds an agent's [`Traits`].
#[must_use]
pub fn traits_attribute(agent: &str) -> String {
    format!("{PREFIX}agent-{agent}")
}

/// The attribute that holds the nodes that a plugin lists. Its name depends on the parameters, so a list is ignored once they change.
#[must_use]
pub fn targets_attribute(device: &Device) -> String {
    let public = device.parameters.iter();
    let mut public: BTreeMap<String, String> = public
        .filter(|(name, _)| !is_secret(name))
        .cloned()
        .collect();
    public.insert("pcmk_agent".to_owned(), device.agent.clone());
    let digest = quorate_scheduler::digest_of(&public);
    format!("{PREFIX}targets-{}-{digest}", device.id)
}

/// The reports of all nodes, by attribute.
#[derive(Debug, Default)]
pub struct Reports<'s>(BTreeMap<&'s str, Vec<Report<'s>>>);

#[derive(Debug)]
struct Report<'s> {
    node: &'s str,
    value: &'s str,
}

impl<'s> Reports<'s> {
    /// Collects them.
    #[must_use]
    pub fn of(state: &'s ClusterState) -> Self {
        let mut all = Self::default();
        let from = (
            std::ops::Bound::Included(PREFIX),
            std::ops::Bound::Unbounded,
        );
        for (node, status) in &state.nodes {
            let attributes = status.transient.range::<str, _>(from);
            for (name, value) in attributes.take_while(|(name, _)| is_report(name)) {
                let node = &node.0;
                all.0.entry(name).or_default().push(Report { node, value });
            }
        }
        // A node of that level would take the agent's `status` for a power state.
        if state.level == Level::FIRST {
            all.0.remove(SBD_DISKS);
        }
        all
    }

    /// A node's report ends with its boot, but the only voter must fence that node again after each boot of its own (rule R6). The node is
    /// taken to watch the voter's disks: Quorate's unit requires SBD's, and `sbd` fails for a node that has never watched them.
    pub(super) fn with_absent_nodes(mut self, state: &'s ClusterState) -> Self {
        let mut voters = state.voters();
        let (Some(reports), Some((voter, _)), None) =
            (self.0.get_mut(SBD_DISKS), voters.next(), voters.next())
        else {
            return self;
        };
        let disks = reports
            .iter()
            .find(|it| it.node == voter.0)
            .map(|it| it.value);
        let mut slots = Vec::new();
        for (name, node) in &state.nodes {
            if node.ended_at > node.booted_at && node.presence != Presence::Online {
                let node = &name.0;
                reports.extend(disks.map(|value| Report { node, value }));
                slots.push(Report { node, value: node });
            }
        }
        // After a boot, the unit watches the slot with the node's name. That of an earlier release reports no slot.
        self.0
            .entry(SBD_SLOT)
            .and_modify(|known| known.append(&mut slots));
        self
    }

    /// The traits of an agent. If nodes disagree, the report that rules out more wins: fabric over power.
    #[must_use]
    pub fn traits(&self, agent: &str) -> Traits {
        let reports = self.0.get(traits_attribute(agent).as_str());
        let reported = reports
            .into_iter()
            .flatten()
            .map(|it| Traits::parse(it.value));
        reported.max().unwrap_or_else(|| Traits::assumed(agent))
    }

    /// The nodes whose `sbd` daemon watches exactly these disks.
    pub(super) fn watching(&self, disks: &str) -> impl Iterator<Item = &'s str> {
        let disks = BTreeSet::from_iter(names(disks));
        let reports = self.0.get(SBD_DISKS).into_iter().flatten();
        let is_same = move |it: &&Report<'s>| BTreeSet::from_iter(names(it.value)) == disks;
        reports.filter(is_same).map(|it| it.node)
    }

    /// The slot that each node watches, and the longest `msgwait` in milliseconds.
    pub(super) fn slots(&self) -> (BTreeMap<String, String>, u64) {
        let (mut slots, mut msgwait_s) = (BTreeMap::new(), 0);
        for report in self.0.get(SBD_SLOT).into_iter().flatten() {
            let (slot, seconds) = report.value.split_once(' ').unwrap_or((report.value, ""));
            slots.insert(report.node.to_owned(), slot.to_owned());
            msgwait_s = msgwait_s.max(seconds.parse::<u32>().unwrap_or(0));
        }
        (slots, u64::from(msgwait_s) * 1000)
    }

    /// The nodes that a plugin lists on any node. It is asked again before each action.
    #[must_use]
    pub fn targets(&self, device: &Device) -> Option<Vec<String>> {
        if self.0.is_empty() || !device.lists_its_targets() {
            return None;
        }
        let lists = self.0.get(targets_attribute(device).as_str())?;
        let nodes = lists.iter().flat_map(|it| names(it.value));
        Some(nodes.map(str::to_owned).collect())
    }
}
