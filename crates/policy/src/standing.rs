//! How the scheduler reads the configuration and the history, as plain data for status displays. Nothing is decided here.

use std::collections::{BTreeMap, BTreeSet};

use quorate_model::cib::Cib;

use crate::Options;
use crate::facts::failcount::Expiry;
use crate::facts::gather_for;
use crate::options::NoQuorum;
use crate::world::{Kind, Role, RscIx, World};

/// Defaults, inheritance and rules applied at one moment.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Standing {
    /// Cluster options.
    pub settings: Settings,
    /// The nodes that can run resources, by name.
    pub nodes: BTreeMap<String, Node>,
    /// By configured id: one entry for a resource, one for each instance of what a clone contains.
    pub resources: BTreeMap<String, Vec<Resource>>,
    /// Negative location scores, one for each node.
    pub bans: Vec<Ban>,
    /// Tickets that have a state or that a constraint names, and whether each is in standby.
    pub tickets: BTreeMap<String, bool>,
}

/// Cluster options with their defaults.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Settings {
    /// `symmetric-cluster`.
    pub is_symmetric: bool,
    /// `maintenance-mode`.
    pub is_maintenance: bool,
    /// `stop-all-resources`.
    pub stops_all: bool,
    /// `no-quorum-policy`.
    pub no_quorum_policy: &'static str,
    /// `stonith-timeout`.
    pub fencing_timeout_ms: i64,
    /// `priority-fencing-delay`.
    pub priority_delay_ms: i64,
}

/// A node.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Node {
    /// Its id in the CIB.
    pub id: String,
    /// It is in standby, for any reason.
    pub is_standby: bool,
    /// An operation with `on-fail=standby` failed there.
    pub is_standby_on_fail: bool,
    /// It is in maintenance.
    pub is_maintenance: bool,
    /// `RED` or `YELLOW`, under a `node-health-strategy`.
    pub bad_health: Option<&'static str>,
}

/// A resource, or one instance of it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Resource {
    /// Its id, with the instance number inside a clone.
    pub instance: String,
    /// Where it is active.
    pub nodes: Vec<String>,
    /// The cluster may start and stop it.
    pub is_managed: bool,
    /// It is in maintenance: by its own attribute, its parent's, its node's or the cluster's.
    pub is_maintenance: bool,
    /// A failure stops the cluster from acting on it.
    pub is_blocked: bool,
    /// Its only failures have `on-fail=ignore`.
    pub is_failure_ignored: bool,
    /// It is in the history but no longer in the configuration.
    pub is_orphan: bool,
    /// Its `target-role`, in current spelling.
    pub target_role: Option<&'static str>,
    /// The node that `shutdown-lock` ties it to.
    pub locked_to: Option<String>,
    /// Tickets that it depends on and that are revoked or in standby.
    pub missing_tickets: BTreeSet<String>,
    /// Of a clone: the number of instances.
    pub copies: usize,
    /// Its `migration-threshold`.
    pub migration_threshold: i32,
    /// Its unexpired fail counts, by node.
    pub fail_counts: BTreeMap<String, FailCount>,
}

/// The failures of a resource on a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FailCount {
    /// How many.
    pub count: i32,
    /// Unix seconds of the last one; 0 if unknown.
    pub last: i64,
    /// There are so many that it may not run there.
    pub is_at_threshold: bool,
}

/// A negative location score.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Ban {
    /// The id of the constraint or its rule.
    pub id: String,
    /// The resource.
    pub resource: String,
    /// The node.
    pub node: String,
    /// The score.
    pub score: i32,
    /// It applies to the promoted role only.
    pub is_promoted_only: bool,
}

/// Reads a CIB.
#[must_use]
pub fn of(cib: &Cib, options: &Options) -> Standing {
    let mut world = gather_for(cib, options);
    // Earlier entries come from the history, not from constraints.
    let first_constraint = world.locations.len();
    world.unpack_constraints();
    let mut resources: BTreeMap<String, Vec<Resource>> = BTreeMap::new();
    for r in 0..world.rscs.len() {
        let instances = resources.entry(world.config_id(r)).or_default();
        instances.push(resource(&world, r));
    }
    let nodes = world.nodes.iter().enumerate().map(|(n, node)| {
        let standing = Node {
            id: node.id.clone(),
            is_standby: node.standby,
            is_standby_on_fail: node.standby_onfail,
            is_maintenance: node.maintenance,
            bad_health: world.health_word(n),
        };
        (node.name.clone(), standing)
    });
    let tickets = world.tickets.iter();
    Standing {
        settings: settings(&world),
        nodes: nodes.collect(),
        resources,
        bans: bans(&world, first_constraint),
        tickets: tickets.map(|t| (t.id.clone(), t.standby)).collect(),
    }
}

fn settings(world: &World<'_>) -> Settings {
    let options = &world.opts;
    Settings {
        is_symmetric: options.symmetric,
        is_maintenance: options.maintenance,
        stops_all: options.stop_all,
        no_quorum_policy: match options.no_quorum {
            NoQuorum::Freeze => "freeze",
            NoQuorum::Stop => "stop",
            NoQuorum::Ignore => "ignore",
            NoQuorum::Fence => "suicide",
            NoQuorum::Demote => "demote",
        },
        fencing_timeout_ms: options.fencing_timeout_ms,
        priority_delay_ms: options.priority_delay_ms,
    }
}

fn resource(world: &World<'_>, r: RscIx) -> Resource {
    let rsc = &world.rscs[r];
    let name = |n: usize| world.nodes[n].name.clone();
    let tickets = std::iter::successors(Some(r), |&r| world.rscs[r].parent)
        .flat_map(|r| &world.rscs[r].tickets)
        .map(|&constraint| &world.tickets[world.ticket_cons[constraint].ticket]);
    let missing = tickets.filter(|ticket| !ticket.granted || ticket.standby);
    let fail_count = |n: usize| {
        let found = world.fail_count(n, r, Expiry::Honoured, None);
        (found.count > 0).then(|| {
            let count = FailCount {
                count: found.count,
                last: found.last,
                is_at_threshold: world.threshold_reached(r, n).is_some(),
            };
            (name(n), count)
        })
    };
    let target_role = world.meta(r, "target-role").and_then(Role::parse);
    Resource {
        instance: rsc.id.clone(),
        nodes: rsc.running.iter().copied().map(name).collect(),
        is_managed: rsc.managed,
        is_maintenance: rsc.maintenance,
        is_blocked: rsc.blocked,
        is_failure_ignored: rsc.ignore_failure && !rsc.failed,
        is_orphan: rsc.removed,
        target_role: target_role.map(Role::text),
        locked_to: rsc.lock_node.map(name),
        missing_tickets: missing.map(|ticket| ticket.id.clone()).collect(),
        copies: match &rsc.kind {
            Kind::Clone(clone) => usize::try_from(clone.max).unwrap_or(0),
            _ => 0,
        },
        migration_threshold: rsc.migration_threshold,
        // The instances of an anonymous clone share their fail counts: the first one reports them.
        fail_counts: match world.is_primitive(r) && (rsc.unique || is_first_copy(world, r)) {
            true => (0..world.nodes.len()).filter_map(fail_count).collect(),
            false => BTreeMap::new(),
        },
    }
}

fn is_first_copy(world: &World<'_>, r: RscIx) -> bool {
    std::iter::successors(Some(r), |&r| world.rscs[r].parent)
        .all(|r| world.rscs[r].instance.is_none_or(|number| number == 0))
}

fn bans(world: &World<'_>, first: usize) -> Vec<Ban> {
    let bans = world.locations[first..].iter().flat_map(|location| {
        let negative = location.nodes.iter().filter(|(_, score)| *score < 0);
        negative.map(|&(n, score)| Ban {
            id: location.id.clone(),
            resource: world.rscs[location.rsc].id.clone(),
            node: world.nodes[n].name.clone(),
            score,
            is_promoted_only: location.role == Role::Promoted,
        })
    });
    bans.collect()
}
