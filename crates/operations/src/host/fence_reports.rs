//! The daemon publishes what this host's fence agents report about themselves: their metadata, and the nodes that plugins list.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use quorate_agents::{Surroundings, survey};
use quorate_core::base::ids::NodeName;
use quorate_core::state::ClusterState;
use quorate_core::state::devices::reported::{self, Reports};
use quorate_core::state::devices::{self, Device};
use quorate_model::fence_agents::{SBD_AGENT, Targets, Traits};

/// More names than this in a plugin's list are not published. The plugin is still asked before each action.
const LIST_BYTES_MAX: usize = 32 << 10;

/// Remembers what it has read: some devices accept only one session, so they are not polled.
#[derive(Default)]
pub struct Reporter {
    /// The output of `gethosts`, by attribute.
    lists: BTreeMap<String, Vec<String>>,
    /// What was last logged about this node's own protection.
    gap: Option<quorate_core::api::reason::Wait>,
    /// Why SBD cannot fence this node, as last logged.
    sbd_problem: Option<&'static str>,
    /// The path of node.toml.
    settings: PathBuf,
}

impl Reporter {
    /// For the node with this node.toml.
    pub fn new(settings: PathBuf) -> Self {
        Self {
            settings,
            ..Self::default()
        }
    }

    /// The disks on which this host obeys SBD's messages.
    fn sbd_disks(&mut self, state: &ClusterState) -> Option<String> {
        let settings = quorate_node::config::NodeConfig::read(&self.settings);
        let counts = settings.ok().and_then(|settings| settings.watchdog_counts);
        let watched = super::sbd::watched(Path::new("/"), counts);
        let is_used = devices::all(&state.configuration)
            .iter()
            .any(|it| it.agent == SBD_AGENT);
        let problem = watched.as_ref().err().copied().filter(|_| is_used);
        if let Some(why) = problem.filter(|_| problem != self.sbd_problem) {
            quorate_node::log::warn(&format!("SBD cannot fence this node: {why}."));
        }
        self.sbd_problem = problem;
        watched.ok()
    }

    /// The attributes of this node to set (`Some`) or delete. Plugins that were `started` here since the last call list their nodes again.
    pub fn changes(
        &mut self,
        state: &ClusterState,
        node: &NodeName,
        started: &[String],
    ) -> BTreeMap<String, Option<String>> {
        let surroundings = Surroundings::default();
        let published = state.node(node).into_iter();
        let published = published.flat_map(|status| status.transient.keys());
        let mut changes: BTreeMap<String, Option<String>> = published
            .filter(|name| reported::is_report(name))
            .map(|name| (name.clone(), None))
            .collect();
        if let Some(disks) = self.sbd_disks(state) {
            changes.insert(reported::SBD_DISKS.to_owned(), Some(disks));
            changes.insert(
                reported::SBD_SLOT.to_owned(),
                Some(super::sbd::slot(Path::new("/"))),
            );
        }
        let reports = Reports::of(state);
        let mut lists = BTreeMap::new();
        for device in devices::all(&state.configuration) {
            let attribute = reported::traits_attribute(&device.agent);
            match survey::traits(&surroundings, &device.agent) {
                Some(traits) if traits == Traits::assumed(&device.agent) => {}
                Some(traits) => drop(changes.insert(attribute, Some(traits.to_string()))),
                // An earlier report stays.
                None => drop(changes.remove(&attribute)),
            }
            if !device.lists_its_targets() {
                continue;
            }
            let attribute = reported::targets_attribute(&device);
            let known = self.lists.remove(&attribute);
            let may_run = !device.is_stopped && !devices::is_banned(state, &device.id, node);
            let is_unknown = known.is_none() && reports.targets(&device).is_none();
            let is_due = may_run && (is_unknown || started.contains(&device.id));
            let timeout_ms = devices::timeout_ms(state);
            let fresh = is_due.then(|| survey::targets(&surroundings, &device, timeout_ms));
            let Some(list) = fresh.flatten().or(known) else {
                changes.remove(&attribute);
                continue;
            };
            if let Some(text) = news(&device, &list) {
                changes.insert(attribute.clone(), Some(text));
            }
            lists.insert(attribute, list);
        }
        self.lists = lists;
        changes
    }

    /// Logs once that nothing can fence this node.
    pub fn log_gap(&mut self, state: &ClusterState, node: &NodeName) {
        let mut gaps = devices::gaps(state).into_iter();
        let gap = gaps.find(|(name, _)| *name == node).map(|(_, gap)| gap);
        if let Some(new) = gap.as_ref().filter(|_| gap != self.gap) {
            quorate_node::log::warn(&format!("Node {node}: {new}. Fix: {}.", new.help()));
        }
        self.gap = gap;
    }
}

/// The list as an attribute's value, unless the device's parameters name the same nodes.
fn news(device: &Device, list: &[String]) -> Option<String> {
    // An empty list still needs a value.
    let text = list.join(";") + ";";
    (device.targets != Targets::Listed(list.to_vec()) && text.len() <= LIST_BYTES_MAX)
        .then_some(text)
}
