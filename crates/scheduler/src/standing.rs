//! The resolved configuration and the observed state as plain data, for status displays. Nothing is decided here.

use std::collections::{BTreeMap, BTreeSet};

use quorate_model::cib::Cib;

use crate::Options;
use crate::decision::Situation;
use crate::resolve::{
    self, Catalog, NoQuorum, NodeId, Role, ScopeId, Selection, UnitId, Weight, resolve,
};
use crate::score;
use crate::source::configured_id;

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
    let catalog = resolve(&cib.configuration, options.now);
    let situation = Situation::new(&catalog, cib, options);
    let (catalog, observed) = (&*situation.catalog, &situation.observed);
    let mut missing: BTreeMap<ScopeId, BTreeSet<String>> = BTreeMap::new();
    let mut tickets: BTreeMap<String, bool> = (observed.tickets.iter())
        .map(|(id, ticket)| (id.to_string(), ticket.standby))
        .collect();
    for dependency in &catalog.tickets {
        let id = dependency.ticket.to_string();
        if !(observed.tickets.get(&dependency.ticket)).is_some_and(|it| it.is_usable()) {
            missing
                .entry(dependency.scope)
                .or_default()
                .insert(id.clone());
        }
        tickets.entry(id).or_default();
    }
    let mut resources: BTreeMap<String, Vec<Resource>> = BTreeMap::new();
    for (id, scope) in (0..).map(ScopeId).zip(&catalog.scopes) {
        let mut resource = resource(&situation, id);
        let needed = catalog.lineage(id).filter_map(|it| missing.get(&it));
        resource.missing_tickets = needed.flatten().cloned().collect();
        let name = configured_id(&scope.name).to_owned();
        resources.entry(name).or_default().push(resource);
    }
    let nodes = catalog.node_ids();
    Standing {
        settings: settings(catalog),
        nodes: nodes
            .map(|it| (catalog.node(it).name.to_string(), node(&situation, it)))
            .collect(),
        resources,
        bans: bans(&situation),
        tickets,
    }
}

fn settings(catalog: &Catalog) -> Settings {
    let cluster = &catalog.cluster;
    let ms = |ms: u64| i64::try_from(ms).unwrap_or(i64::MAX);
    Settings {
        is_symmetric: cluster.symmetric,
        is_maintenance: cluster.maintenance,
        stops_all: cluster.stop_all,
        no_quorum_policy: match cluster.no_quorum {
            NoQuorum::Stop => "stop",
            NoQuorum::Freeze => "freeze",
            NoQuorum::Ignore => "ignore",
            NoQuorum::Demote => "demote",
            NoQuorum::Fence => "suicide",
        },
        fencing_timeout_ms: ms(cluster.fencing_timeout_ms),
        priority_delay_ms: ms(cluster.priority_fencing_delay_ms),
    }
}

fn node(situation: &Situation<'_>, id: NodeId) -> Node {
    let state = situation.observed.node(id);
    Node {
        id: situation.catalog.node(id).id.to_string(),
        is_standby: state.standby,
        is_standby_on_fail: state.standby_on_fail.is_some(),
        is_maintenance: state.maintenance,
        bad_health: bad_health(&situation.catalog.cluster, &state.attributes),
    }
}

/// The worst color among a node's health attributes. A number has the color whose score it reaches.
pub(crate) fn bad_health(
    cluster: &resolve::Cluster,
    attributes: &resolve::Attributes,
) -> Option<&'static str> {
    cluster
        .get("node-health-strategy")
        .filter(|it| !it.eq_ignore_ascii_case("none"))?;
    let has = |color: &str, limit: score::Score| {
        let mut health = attributes.iter().filter(|it| it.0.starts_with("#health"));
        health.any(|(_, value)| {
            value.eq_ignore_ascii_case(color) || (limit < 0 && score::parse(value) <= limit)
        })
    };
    let colors = [
        ("RED", cluster.colors.red),
        ("YELLOW", cluster.colors.yellow),
    ];
    colors.into_iter().find(|it| has(it.0, it.1)).map(|it| it.0)
}

fn resource(situation: &Situation<'_>, id: ScopeId) -> Resource {
    let (catalog, observed) = (&*situation.catalog, &situation.observed);
    let scope = catalog.scope(id);
    let name = |node: NodeId| catalog.node(node).name.to_string();
    let flag = |name: &str| scope.meta.get(name).and_then(|it| score::parse_bool(it));
    let is_maintenance = catalog.cluster.maintenance || flag("maintenance") == Some(true);
    let active = scope.units.iter().flat_map(|it| &observed.unit(*it).active);
    let mut seen = BTreeSet::new();
    let mut resource = Resource {
        instance: scope.name.to_string(),
        nodes: active
            .filter(|it| seen.insert(it.0))
            .map(|it| name(it.0))
            .collect(),
        is_managed: !is_maintenance && flag("is-managed") != Some(false),
        is_maintenance,
        is_blocked: false,
        is_failure_ignored: false,
        is_orphan: false,
        target_role: (scope.meta.get("target-role"))
            .and_then(|it| Role::parse(it))
            .map(Role::name),
        locked_to: None,
        missing_tickets: BTreeSet::new(),
        copies: scope.copies().map_or(0, |it| it.max as usize),
        migration_threshold: score::INF,
        fail_counts: BTreeMap::new(),
    };
    if let Some(unit) = scope.unit() {
        let state = observed.unit(unit);
        resource.is_managed = state.managed;
        resource.is_maintenance = state.maintenance;
        resource.is_blocked = state.blocked;
        resource.is_failure_ignored = state.failure_ignored;
        resource.is_orphan = catalog.unit(unit).is_orphan;
        resource.locked_to = state.lock.map(|it| name(it.0));
        resource.migration_threshold = catalog.unit(unit).spec.migration_threshold;
        resource.fail_counts = fail_counts(situation, unit);
    }
    resource
}

fn fail_counts(situation: &Situation<'_>, unit: UnitId) -> BTreeMap<String, FailCount> {
    let threshold = situation.catalog.unit(unit).spec.migration_threshold;
    let records = situation.observed.records(unit).iter();
    let counts = records.filter(|it| it.fail_count > 0).map(|record| {
        let count = FailCount {
            count: record.fail_count,
            last: record.last_failure.unwrap_or(0),
            is_at_threshold: threshold > 0 && record.fail_count >= threshold,
        };
        (situation.catalog.node(record.node).name.to_string(), count)
    });
    counts.collect()
}

fn bans(situation: &Situation<'_>) -> Vec<Ban> {
    let catalog = &*situation.catalog;
    let attributes = |node: NodeId| &situation.observed.node(node).attributes;
    let mut bans = Vec::new();
    for location in &catalog.locations {
        let nodes: Vec<NodeId> = match &location.nodes {
            Selection::Node(node) => vec![*node],
            Selection::Matching(rule) => catalog
                .node_ids()
                .filter(|it| rule.holds(attributes(*it)))
                .collect(),
        };
        for node in nodes {
            let score = match &location.weight {
                Weight::Fixed(score) => *score,
                Weight::Attribute(name) => {
                    attributes(node).get(name).map_or(0, |it| score::parse(it))
                }
            };
            if score < 0 {
                bans.push(Ban {
                    id: location.rule.as_ref().unwrap_or(&location.id).to_string(),
                    resource: catalog.scope(location.scope).name.to_string(),
                    node: catalog.node(node).name.to_string(),
                    score,
                    is_promoted_only: location.role == Some(Role::Promoted),
                });
            }
        }
    }
    bans
}
