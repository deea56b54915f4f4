//! The working state of one decision: what the stages read and write.
//!
//! Everything lives in arenas and is named by index; text is compared only while the input is read.

use crate::options::ClusterOptions;
use crate::score::Score;
use quorate_model::cib::{AttributeSet, Cib};
use std::collections::BTreeMap;

mod constraint;
mod resource;

pub use constraint::*;
pub use resource::*;

/// Index of a node in [`World::nodes`], which is sorted by name.
pub type NodeIx = usize;
/// Index of a resource in [`World::rscs`].
pub type RscIx = usize;
/// Index of an action in [`World::actions`].
pub type ActIx = usize;
/// Index of a colocation in [`World::colocations`].
pub type ColIx = usize;

/// What kind of node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NodeKind {
    Member,
    Remote,
}

/// A node and what is known of it.
#[derive(Debug, Clone)]
pub struct Node {
    pub id: String,
    pub name: String,
    pub kind: NodeKind,
    pub online: bool,
    pub unclean: bool,
    pub unseen: bool,
    pub pending: bool,
    pub standby: bool,
    pub standby_onfail: bool,
    pub maintenance: bool,
    pub shutdown: bool,
    pub expected_up: bool,
    pub is_dc: bool,
    pub unpacked: bool,
    pub probes_allowed: bool,
    /// Weight of the node itself: minus infinity when it is down or leaving, else its health.
    pub weight: Score,
    pub remote_rsc: Option<RscIx>,
    /// Known from the history of a connection that is no longer configured.
    pub forgotten: bool,
    pub remote_requires_reset: bool,
    pub remote_was_fenced: bool,
    pub remote_maintenance: bool,
    pub attrs: BTreeMap<String, String>,
    pub utilization: BTreeMap<String, i64>,
    pub running: Vec<RscIx>,
    /// How many instances have been given to it (counted while placing).
    pub count: u32,
    /// Importance for fencing delays.
    pub priority: i32,
    pub state_ix: Option<usize>,
    /// Number of the state that its history was read from.
    pub history_ix: usize,
    /// By resource, up to the last that the history names: the number of its entry there.
    pub entries: Vec<Option<u32>>,
    /// By resource, up to the last of which it is known: whether it is known what it does here.
    pub known: Vec<bool>,
}

/// Index of history: node and resource number in the status.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct HistoryRef {
    pub node_state: usize,
    pub resource: usize,
}

/// An entry of the history and what it came to.
#[derive(Debug, Clone, Copy)]
pub struct Twin<'c> {
    pub entry: &'c quorate_model::status::ResourceHistory,
    pub r: RscIx,
    /// It says only that a probe did not find the configured resource.
    pub is_absent: bool,
}

/// A failed operation, for whoever lists them.
#[derive(Debug, Clone)]
pub struct FailedOp {
    pub node: String,
    pub key: String,
}

/// Everything about one decision.
pub struct World<'c> {
    pub cib: &'c Cib,
    pub now: i64,
    pub opts: ClusterOptions,
    pub nodes: Vec<Node>,
    pub node_by_name: BTreeMap<String, NodeIx>,
    pub node_by_id: BTreeMap<String, NodeIx>,
    pub rscs: Vec<Rsc>,
    pub cfgs: Vec<PrimConfig<'c>>,
    pub groups_cfg: Vec<&'c quorate_model::cib::Group>,
    /// Meta sets by resource config (groups, clones, bundles have no `PrimConfig`).
    pub rsc_sets: Vec<Vec<&'c AttributeSet>>,
    pub top: Vec<RscIx>,
    pub rsc_by_id: BTreeMap<String, RscIx>,
    /// Base name of anonymous instances -> outermost clone.
    pub anon_by_base: BTreeMap<String, RscIx>,
    pub set_by_id: BTreeMap<&'c str, &'c AttributeSet>,
    /// Meta attributes of resources for which nothing but defaults is written, by agent.
    pub default_metas: BTreeMap<Option<Agent<'c>>, crate::action::Meta>,
    /// Meta attributes of operations that are written alike.
    pub op_kinds: BTreeMap<crate::opconfig::OpKind<'c>, crate::action::Meta>,
    pub templates: BTreeMap<&'c str, &'c quorate_model::cib::Primitive>,
    pub tickets: Vec<Ticket>,
    pub actions: crate::action_index::Actions,
    /// What the instances of a clone make of its actions, with the count of changes at that time.
    pub clone_flags: BTreeMap<ActIx, (u64, u32)>,
    /// Found out when it is first asked for, and forgotten when an action is made.
    pub on_nodes: BTreeMap<(RscIx, crate::action::Task), crate::action_index::OnNodes>,
    /// By clone: the instance that each node has been given. Filled when probes are made.
    pub given: BTreeMap<RscIx, Vec<Option<RscIx>>>,
    pub locations: Vec<LocationCon>,
    pub colocations: Vec<Colocation>,
    pub ticket_cons: Vec<TicketCon>,
    pub orders: Vec<crate::relation::OrderCon>,
    /// By number: the entries of the node before. Nodes mostly list the same resources in the same order.
    pub twins: Vec<Option<Twin<'c>>>,
    pub history_override: BTreeMap<(usize, usize, usize), ()>,
    pub stop_needed: Vec<RscIx>,
    pub warnings: Vec<String>,
    /// Unix seconds at which time alone may change the decision; noted by whoever judges something by the time.
    pub recheck: std::cell::Cell<Option<i64>>,
    pub have_remote: bool,
    pub failed_ops: Vec<FailedOp>,
    /// Names in the history of which a probe said that they cannot run; gathered when first asked for.
    pub probed_absent: std::cell::OnceCell<std::collections::BTreeSet<&'c str>>,
    /// Open only where somebody wants to see the numbers.
    pub(crate) numbers: Option<Vec<crate::simulate::Number>>,
    /// Open only for explanations.
    pub(crate) ledger: Option<Box<crate::ledger::Ledger>>,
    pub have_unfencing: bool,
    pub have_fence_device: bool,
    /// Whether what stays as it is may be left out of the later stages.
    pub may_rest: bool,
    /// By resource: whether it is left out. Empty unless that was found out.
    pub resting: Vec<bool>,
    /// Entries of the history that say more than that a resource is not there: node, state, entry.
    pub telling: Vec<(NodeIx, usize, usize)>,
    pub pseudo_by_key: BTreeMap<String, ActIx>,
    pub have_colocations: bool,
    /// How far they are followed.
    pub bounds: crate::placement::Bounds,
    pub notifies: Vec<crate::notify::Notify>,
    /// Notifications that are still owed.
    pub owed: Vec<crate::Owed>,
    /// See [`crate::Options`].
    pub own_rules: bool,
    /// Resources whose live migration is not continued.
    pub given_up: Vec<RscIx>,
    /// Where interleaved clones lack a partner.
    pub unpaired: crate::unpaired::Unpaired,
    /// By resource at the top: whether others wait for it or go along with it. Empty without `own_rules`.
    pub leaned_on: Vec<bool>,
    /// By node and name: what is probed although the configuration, or a history, keeps the cluster from it.
    pub to_probe: BTreeMap<NodeIx, BTreeMap<String, crate::ToProbe>>,
    /// Actions that are carried out, in graph order.
    pub graph: Vec<ActIx>,
    /// What each of them waits for, in the order of its making.
    pub graph_inputs: Vec<Vec<ActIx>>,
}

impl<'c> World<'c> {
    /// Takes over what the caller wants.
    pub(crate) fn heed(&mut self, options: &crate::Options) {
        self.owed.clone_from(&options.owed);
        for wanted in &options.to_probe {
            if let Some(n) = self.find_node(&wanted.node) {
                let names = self.to_probe.entry(n).or_default();
                names.insert(wanted.resource.clone(), wanted.clone());
            }
        }
    }

    /// Where the history of a resource on a node is.
    pub fn history_at(&self, r: RscIx, n: NodeIx) -> Option<HistoryRef> {
        let node = &self.nodes[n];
        let entry = node.entries.get(r).copied().flatten()?;
        Some(HistoryRef {
            node_state: node.history_ix,
            resource: entry as usize,
        })
    }

    /// Whether it is known what a resource does on a node.
    pub fn is_known(&self, r: RscIx, n: NodeIx) -> bool {
        self.nodes[n].known.get(r).copied().unwrap_or(false)
    }

    /// Outermost resource, bundles not included.
    pub fn uber(&self, mut r: RscIx) -> RscIx {
        while let Some(p) = self.rscs[r].parent {
            if matches!(self.rscs[p].kind, Kind::Bundle(_)) {
                break;
            }
            r = p;
        }
        r
    }

    /// Outermost resource, bundles included.
    pub fn top_of(&self, mut r: RscIx) -> RscIx {
        while let Some(p) = self.rscs[r].parent {
            r = p;
        }
        r
    }

    pub fn is_primitive(&self, r: RscIx) -> bool {
        matches!(self.rscs[r].kind, Kind::Primitive)
    }

    pub fn is_group(&self, r: RscIx) -> bool {
        matches!(self.rscs[r].kind, Kind::Group(_))
    }

    pub fn is_clone(&self, r: RscIx) -> bool {
        matches!(self.rscs[r].kind, Kind::Clone(_))
    }

    pub fn is_bundle(&self, r: RscIx) -> bool {
        matches!(self.rscs[r].kind, Kind::Bundle(_))
    }

    /// Clone or bundle.
    pub fn is_cloned(&self, r: RscIx) -> bool {
        self.is_clone(r) || self.is_bundle(r)
    }

    pub fn is_anon_clone(&self, r: RscIx) -> bool {
        self.is_clone(r) && !self.rscs[r].unique
    }

    /// Inside a bundle (container, address, connection or what it contains).
    pub fn bundled(&self, r: RscIx) -> bool {
        self.is_bundle(self.top_of(r))
    }

    pub fn clone_info(&self, r: RscIx) -> &CloneInfo {
        match &self.rscs[r].kind {
            Kind::Clone(c) => c,
            _ => unreachable!("asked of clones only"),
        }
    }

    pub fn clone_info_mut(&mut self, r: RscIx) -> &mut CloneInfo {
        match &mut self.rscs[r].kind {
            Kind::Clone(c) => c,
            _ => unreachable!("asked of clones only"),
        }
    }

    pub fn bundle(&self, r: RscIx) -> &BundleInfo {
        match &self.rscs[r].kind {
            Kind::Bundle(b) => b,
            _ => unreachable!("asked of bundles only"),
        }
    }

    pub fn group_info(&self, r: RscIx) -> &GroupInfo {
        match &self.rscs[r].kind {
            Kind::Group(g) => g,
            _ => unreachable!("asked of groups only"),
        }
    }

    pub fn cfg(&self, r: RscIx) -> &PrimConfig<'c> {
        &self.cfgs[self.rscs[r].cfg]
    }

    /// A node that is a resource's guest.
    pub fn is_guest(&self, n: NodeIx) -> bool {
        self.nodes[n]
            .remote_rsc
            .is_some_and(|r| self.rscs[r].container.is_some())
    }

    /// A remote node with a connection of its own (no guest).
    pub fn is_bare_remote(&self, n: NodeIx) -> bool {
        self.nodes[n].kind == NodeKind::Remote
            && self.nodes[n]
                .remote_rsc
                .is_none_or(|r| self.rscs[r].container.is_none())
    }

    pub fn is_remote(&self, n: NodeIx) -> bool {
        self.nodes[n].kind == NodeKind::Remote
    }

    /// A guest node made by a bundle.
    pub fn is_bundle_node(&self, n: NodeIx) -> bool {
        self.nodes[n].remote_rsc.is_some_and(|r| self.bundled(r))
    }

    /// Where something on a node really is: of a bundle's node, the host of the container (the present
    /// one, or the one that is decided).
    pub fn hosting_node(&self, n: NodeIx, current: bool) -> NodeIx {
        if !self.is_bundle_node(n) {
            return n;
        }
        let container = self.nodes[n]
            .remote_rsc
            .and_then(|r| self.rscs[r].container);
        let host = container.and_then(|c| {
            let running = self.rscs[c].running.first().copied();
            let assigned = self.rscs[c].assigned;
            if current {
                running
            } else {
                assigned.or(running)
            }
        });
        host.unwrap_or(n)
    }

    /// Same name as its history and agents know it.
    pub fn history_name(&self, r: RscIx) -> &str {
        let rsc = &self.rscs[r];
        rsc.history_id.as_deref().unwrap_or(&rsc.id)
    }

    pub fn meta(&self, r: RscIx, name: &str) -> Option<&str> {
        self.rscs[r].meta.get(name).map(String::as_str)
    }

    /// Notes a time at which the decision may change by itself.
    pub fn recheck_by(&self, at: i64) {
        self.facts().change_at(at);
    }

    /// What rules are judged against when nothing is known but the time.
    pub fn facts(&self) -> crate::rule::Facts<'_> {
        crate::rule::Facts::new(self.now, &self.recheck)
    }

    /// The primitives below (or the resource itself).
    pub fn leaves(&self, r: RscIx, out: &mut Vec<RscIx>) {
        if self.is_primitive(r) {
            out.push(r);
        }
        for &c in &self.rscs[r].children {
            self.leaves(c, out);
        }
    }

    /// The resource and everything below it.
    pub fn family(&self, r: RscIx, out: &mut Vec<RscIx>) {
        out.push(r);
        for &c in &self.rscs[r].children {
            self.family(c, out);
        }
    }

    /// Whether a node may run anything.
    pub fn node_available(&self, n: NodeIx, score: Score, guests: GuestCheck) -> bool {
        let node = &self.nodes[n];
        if !node.online || node.shutdown || node.unclean || node.standby || node.maintenance {
            return false;
        }
        if score < 0 {
            return false;
        }
        // A guest is available only where its container will be.
        if guests == GuestCheck::Containers
            && let Some(remote) = node.remote_rsc
            && let Some(container) = self.rscs[remote].container
        {
            return self.assigned_node(container).is_some();
        }
        true
    }
}

/// Whether a guest's container is looked at too.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum GuestCheck {
    Nodes,
    Containers,
}
