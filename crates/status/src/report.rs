//! What one call of `crm_mon` reports, in any format: the selected sections, nodes and resources.

use std::collections::BTreeSet;

use quorate_core::api::admin::LocalView;
use quorate_core::base::ids::base;
use quorate_core::state::facts::{self, Quorum, member_named};
use quorate_core::state::{ClusterState, OpRecord};
use quorate_model::cib::Cib;
use quorate_scheduler::standing::{FailCount, Resource};

use super::instances::{self, Item};
use super::picture::Picture;

/// A section of the report.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Section {
    /// The name of the cluster stack.
    Stack,
    /// The leader and the quorum.
    Leader,
    /// The times of the report and of the last change.
    Times,
    /// The numbers of nodes and resources.
    Counts,
    /// The main cluster options.
    Options,
    /// The warning that resources are not managed.
    Maintenance,
    /// The nodes.
    Nodes,
    /// The resources.
    Resources,
    /// Node attributes.
    Attributes,
    /// The history of operations.
    Operations,
    /// Fail counts.
    FailCounts,
    /// Failed actions.
    Failures,
    /// Fencings that failed.
    FencingFailed,
    /// Fencings in progress.
    FencingPending,
    /// Fencings that succeeded.
    FencingSucceeded,
    /// Tickets.
    Tickets,
    /// Negative location constraints.
    Bans,
}

/// What to report, and how.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Selection {
    /// The sections.
    pub sections: BTreeSet<Section>,
    /// `-n`: resources are listed under their nodes.
    pub by_node: bool,
    /// `-r`: inactive resources too.
    pub inactive: bool,
    /// `-b`: the number of resources of each agent, in place of their names.
    pub brief: bool,
    /// `-t`: operations with their times.
    pub is_timed: bool,
    /// `-L PREFIX`: only bans whose id starts with this.
    pub ban_prefix: String,
    /// `--node`: only this node, or the nodes with this tag.
    pub node: Option<String>,
    /// `--resource`: only this resource, or the resources with this tag.
    pub resource: Option<String>,
}

/// The numbers in the summary. They always describe the whole cluster.
#[derive(Debug, Clone, Copy, Default)]
pub struct Counts {
    /// Nodes.
    pub nodes: usize,
    /// Resource instances, active or not.
    pub instances: usize,
    /// Instances that their target role holds back.
    pub disabled: usize,
    /// Instances that a failure blocks.
    pub blocked: usize,
}

/// The history of one resource on one node.
#[derive(Debug)]
pub struct History<'a> {
    /// The resource, with its number in a unique clone.
    pub id: &'a str,
    /// It is no longer configured.
    pub is_orphan: bool,
    /// Its `migration-threshold`.
    pub threshold: i32,
    /// Its fail count there.
    pub fail_count: Option<FailCount>,
    /// The latest results, oldest first.
    pub operations: Vec<&'a OpRecord>,
}

/// A cluster, narrowed to a selection.
#[derive(Debug)]
pub struct Report<'a> {
    /// The whole state.
    pub state: &'a ClusterState,
    /// What is reported.
    pub selection: &'a Selection,
    /// The selected nodes and resources.
    pub picture: Picture,
    /// The whole cluster in numbers.
    pub counts: Counts,
    /// The ids of the resources that `--resource` selects.
    resources: Option<BTreeSet<String>>,
}

impl<'a> Report<'a> {
    /// Applies the selection.
    pub fn new(state: &'a ClusterState, local: &LocalView, selection: &'a Selection) -> Self {
        let picture = Picture::new(state, local);
        let mut report = Self {
            state,
            selection,
            counts: counts(&picture),
            picture,
            resources: None,
        };
        if let Some(name) = &selection.node {
            report.keep_nodes(name);
        }
        if let Some(name) = &selection.resource {
            report.keep_resources(name);
        }
        let bans = &mut report.picture.controls.bans;
        bans.retain(|ban| ban.id.starts_with(&selection.ban_prefix));
        report
    }

    /// Whether the section is selected.
    pub fn has(&self, section: Section) -> bool {
        self.selection.sections.contains(&section)
    }

    /// The members of a tag, or the name itself.
    fn expand(&self, name: &str) -> Vec<String> {
        let mut tags = self.state.configuration.tags.iter();
        let tag = tags.find(|tag| tag.id == name);
        tag.map_or_else(|| vec![name.to_owned()], |tag| tag.references.clone())
    }

    fn keep_nodes(&mut self, name: &str) {
        let wanted = self.expand(name);
        let members = wanted
            .iter()
            .filter_map(|name| member_named(self.state, name));
        let scheduled = self.picture.standing.nodes.iter();
        let by_id = scheduled.filter(|(_, node)| wanted.contains(&node.id));
        let names: BTreeSet<String> = members
            .map(|name| name.0.clone())
            .chain(by_id.map(|(name, _)| name.clone()))
            .collect();
        let picture = &mut self.picture;
        picture.nodes.retain(|node| names.contains(&node.name));
        picture
            .failures
            .retain(|failure| names.contains(&failure.node));
        picture.moves.retain(|one| names.contains(&one.node));
        picture
            .controls
            .bans
            .retain(|ban| names.contains(&ban.node));
    }

    /// Keeps the named resources, what they contain, and the groups and clones that contain them.
    fn keep_resources(&mut self, name: &str) {
        let wanted = self.expand(name);
        let picture = &mut self.picture;
        let mut ids = BTreeSet::new();
        let mut path: Vec<&str> = Vec::new();
        for line in picture.resources.iter().chain(&picture.orphans) {
            path.truncate(line.depth);
            path.push(&line.id);
            if wanted.iter().any(|id| path.contains(&base(id))) {
                ids.extend(path.iter().map(|id| (*id).to_owned()));
            }
        }
        picture.resources.retain(|line| ids.contains(&line.id));
        picture.orphans.retain(|line| ids.contains(&line.id));
        picture
            .failures
            .retain(|failure| ids.contains(base(&failure.resource)));
        picture.moves.retain(|one| ids.contains(&one.resource));
        picture
            .controls
            .bans
            .retain(|ban| ids.contains(&ban.resource));
        self.resources = Some(ids);
    }

    /// Whether the node is selected.
    pub fn shows_node(&self, name: &str) -> bool {
        self.selection.node.is_none() || self.picture.nodes.iter().any(|node| node.name == name)
    }

    /// The CIB of the selected nodes.
    pub fn cib(&self) -> Cib {
        let mut cib = facts::cib(self.state, Quorum::Has, self.picture.at_ms);
        cib.configuration
            .nodes
            .retain(|node| self.shows_node(&node.uname));
        cib.status.nodes.retain(|node| self.shows_node(&node.uname));
        cib
    }

    /// Unix milliseconds, user and host of the last change by an operator; the cluster's creation before the first one.
    pub fn last_change(&self) -> (i64, &str, &str) {
        let document = &self.state.document;
        let founded = self
            .state
            .members
            .values()
            .map(|member| member.joined_wall_ms);
        // Logs of earlier versions have the hosts' own notes among the changes.
        let mut changes = self
            .state
            .changes
            .iter()
            .filter(|change| !change.what.starts_with('#'));
        let (at_ms, who) = match changes.next_back() {
            Some(change) => (change.wall_ms, &change.who),
            None => (
                document.wall_ms.max(founded.min().unwrap_or(0)),
                &document.who,
            ),
        };
        let (user, host) = who.rsplit_once('@').unwrap_or((who, ""));
        (at_ms, user, host)
    }

    /// For each selected node, the resources that have run or failed there.
    pub fn histories(&self) -> Vec<(&str, Vec<History<'_>>)> {
        let nodes = self
            .state
            .nodes
            .iter()
            .filter(|(name, _)| self.shows_node(&name.0));
        let histories = nodes.map(|(name, node)| {
            let selected = node.resources.iter().filter(|(id, _)| {
                self.resources
                    .as_ref()
                    .is_none_or(|ids| ids.contains(base(id)))
            });
            let histories = selected.filter_map(|(id, record)| {
                let results = record.operations.values().map(|op| &**op);
                self.history(&name.0, id, results.collect())
            });
            (name.0.as_str(), histories.collect::<Vec<_>>())
        });
        histories
            .filter(|(_, histories)| !histories.is_empty())
            .collect()
    }

    fn history(
        &self,
        node: &str,
        id: &'a str,
        mut operations: Vec<&'a OpRecord>,
    ) -> Option<History<'a>> {
        // A probe that found nothing is not history, and a failure is stored a second time beside the latest result.
        operations.retain(|op| (op.operation.as_str(), op.interval_ms, op.rc) != ("monitor", 0, 7));
        operations.retain(|_| self.has(Section::Operations));
        operations.sort_by_key(|op| op.call_id);
        operations.dedup_by_key(|op| op.call_id);
        let instances = self.picture.standing.resources.get(base(id));
        let instances: &[Resource] = instances.map_or(&[], Vec::as_slice);
        let is_unique = self
            .picture
            .resources
            .iter()
            .any(|line| line.is_unique && line.id == base(id));
        let own = instances
            .iter()
            .find(|one| !is_unique || one.instance == id);
        let fail_count = own.and_then(|own| own.fail_counts.get(node)).copied();
        (fail_count.is_some() || !operations.is_empty()).then(|| History {
            id: if is_unique { id } else { base(id) },
            is_orphan: own.is_none_or(|own| own.is_orphan),
            threshold: own.map_or(quorate_scheduler::score::INF, |own| own.migration_threshold),
            fail_count,
            operations,
        })
    }
}

fn counts(picture: &Picture) -> Counts {
    let tree = instances::all(picture);
    let primitives: Vec<&Item<'_>> = tree.iter().flat_map(Item::primitives).collect();
    Counts {
        nodes: picture.nodes.len(),
        instances: primitives.len(),
        disabled: primitives.iter().filter(|item| item.is_held_back()).count(),
        blocked: primitives
            .iter()
            .filter(|item| item.management().is_blocked)
            .count(),
    }
}
