//! The settings of primitives, their operations, and clones.

use std::borrow::Cow;
use std::sync::Arc;

use quorate_model::cib::{self, AttributeSet, Rule, SetKind};
use quorate_model::options;
use quorate_model::text::Text;

use super::values::{Reader, fill};
use super::{Attributes, Clock, Cluster, Condition, Subject, Values, ms};
use crate::score::{self, INF, Score};

/// The timeout of an operation that has none configured.
const TIMEOUT_MS: u64 = 20_000;

/// The states of a unit, lowest first.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Role {
    /// Not active.
    #[default]
    Stopped,
    /// Active, and not promotable.
    Started,
    /// Active and promotable, but not promoted.
    Unpromoted,
    /// Promoted.
    Promoted,
}

impl Role {
    /// Reads a role under its present or its older name.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        match text.to_ascii_lowercase().as_str() {
            "stopped" => Some(Self::Stopped),
            "started" => Some(Self::Started),
            "unpromoted" | "slave" => Some(Self::Unpromoted),
            "promoted" | "master" => Some(Self::Promoted),
            _ => None,
        }
    }

    /// Its name.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Stopped => "Stopped",
            Self::Started => "Started",
            Self::Unpromoted => "Unpromoted",
            Self::Promoted => "Promoted",
        }
    }
}

/// The program that runs a resource.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Agent {
    /// `ocf`, `systemd`, `stonith` ...
    pub class: Text,
    /// `heartbeat`, `pacemaker` ...
    pub provider: Option<Text>,
    /// The `type`.
    pub name: Text,
}

impl Agent {
    pub(super) fn ocf(provider: &str, name: &str) -> Self {
        Agent {
            class: "ocf".into(),
            provider: Some(provider.into()),
            name: name.into(),
        }
    }

    /// Whether the configuration names none.
    #[must_use]
    pub fn is_missing(&self) -> bool {
        self.name.is_empty()
    }

    /// Whether it is a fence agent.
    #[must_use]
    pub fn is_fence_device(&self) -> bool {
        self.class == "stonith"
    }

    /// Whether it is `ocf:pacemaker:remote`.
    #[must_use]
    pub fn is_connection(&self) -> bool {
        self.name == "remote"
            && self.class == "ocf"
            && self.provider.as_deref() == Some("pacemaker")
    }
}

/// A primitive after templates, inheritance and defaults.
#[derive(Debug, Clone)]
pub struct Spec {
    /// Its id, without the number of an instance.
    pub id: Text,
    /// Its agent.
    pub agent: Agent,
    /// All meta attributes.
    pub meta: Arc<Attributes>,
    /// The agent's parameters. A bundle's connection has `addr="#uname"` if it is reached at the container's host.
    pub parameters: Values,
    /// The configured operations, including the disabled ones.
    pub operations: Vec<Operation>,
    /// What it takes of each capacity; may be shorter than [`super::Catalog::capacities`].
    pub utilization: Vec<i64>,
    /// The highest role allowed: `Stopped`, `Unpromoted`, or `Started` or `Promoted` as written. `None` if not set.
    pub target_role: Option<Role>,
    /// `is-managed`, and not in maintenance.
    pub managed: bool,
    /// `maintenance`, or the cluster's `maintenance-mode`.
    pub maintenance: bool,
    /// `priority`.
    pub priority: Score,
    /// `resource-stickiness`; a negative one counts as 0.
    pub stickiness: Score,
    /// `critical`.
    pub critical: bool,
    /// `requires`, with its default.
    pub requires: Requires,
    /// `migration-threshold`; 0 if it is disabled.
    pub migration_threshold: Score,
    /// `failure-timeout`; 0 if failures do not expire. For a connection, `reconnect_interval` takes its place.
    pub failure_timeout_ms: u64,
    /// `reconnect_interval` of a connection; 0 if not set.
    pub reconnect_interval_ms: u64,
    /// `multiple-active`.
    pub multiple_active: MultipleActive,
    /// `allow-migrate`.
    pub allow_migrate: bool,
    /// It is a fence device with `provides=unfencing`.
    pub provides_unfencing: bool,
    /// `container-attribute-target=host`.
    pub uses_host_attributes: bool,
}

/// What must be true before a resource starts. Each includes those before it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Requires {
    /// Nothing.
    Nothing,
    /// The partition has quorum.
    Quorum,
    /// Each lost node has been fenced, or its lease on the resource has ended.
    Lease,
    /// Lost nodes have been fenced.
    Fencing,
    /// The node has been unfenced.
    Unfencing,
}

/// `multiple-active`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MultipleActive {
    /// Stop it everywhere, then start it once.
    StopStart,
    /// Stop it everywhere.
    StopOnly,
    /// Leave it as it is.
    Block,
    /// Stop it except where it should run.
    StopUnexpected,
}

/// `on-fail`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OnFail {
    /// `ignore`.
    Ignore,
    /// `demote`.
    Demote,
    /// `restart`.
    Restart,
    /// `restart-container`.
    RestartContainer,
    /// `stop`.
    Stop,
    /// `block`.
    Block,
    /// `standby`.
    Standby,
    /// `fence`.
    Fence,
}

/// The settings of one operation of a primitive.
#[derive(Debug, Clone)]
pub struct Operation {
    /// The id of the `op` element; `None` if the operation is not configured.
    pub id: Option<Text>,
    /// `start`, `monitor` ...
    pub name: Text,
    /// 0 unless it recurs.
    pub interval_ms: u64,
    /// `role`.
    pub role: Option<Role>,
    /// `enabled`.
    pub enabled: bool,
    /// The timeout, unless a rule gives a node another one in `meta`.
    pub timeout_ms: u64,
    /// `on-fail` as written on the operation or in `op_defaults`. The default depends on the operation and is not filled in.
    pub on_fail: Option<OnFail>,
    /// All settings as written: the element's attributes, its meta attributes, then `op_defaults`.
    pub meta: Values,
    /// Its own instance attributes, which override the resource's.
    pub parameters: Values,
}

impl Operation {
    fn new(id: Option<Text>, name: &str, interval_ms: u64, meta: Values) -> Self {
        let on_fail = meta.get("on-fail").map(str::to_ascii_lowercase);
        Operation {
            id,
            name: name.into(),
            interval_ms,
            role: meta.get("role").and_then(Role::parse),
            enabled: meta.get("enabled").and_then(score::parse_bool) != Some(false),
            timeout_ms: meta.get("timeout").and_then(ms).unwrap_or(TIMEOUT_MS),
            on_fail: on_fail.and_then(|it| match it.as_str() {
                "ignore" | "nothing" => Some(OnFail::Ignore),
                "demote" => Some(OnFail::Demote),
                "restart" => Some(OnFail::Restart),
                "restart-container" => Some(OnFail::RestartContainer),
                "stop" => Some(OnFail::Stop),
                "block" => Some(OnFail::Block),
                "standby" => Some(OnFail::Standby),
                "fence" => Some(OnFail::Fence),
                _ => None,
            }),
            meta,
            parameters: Values::default(),
        }
    }

    /// The timeout on a node with these attributes.
    #[must_use]
    pub fn timeout_ms_on(&self, node: &Attributes) -> u64 {
        let meta = self.meta.on(node);
        meta.get("timeout")
            .and_then(|it| ms(it))
            .unwrap_or(TIMEOUT_MS)
    }

    pub(super) fn read(op: &cib::Operation, agent: &Agent, context: &Context<'_>) -> Self {
        let interval_ms = op.interval.as_deref().and_then(ms).unwrap_or(0);
        let subject = Subject {
            agent: Some(agent),
            operation: Some((&op.name, interval_ms)),
            ..Subject::default()
        };
        let read = |kind| context.reader.read(&op.sets, kind, &subject);
        let written = op.extra.iter().map(|it| ((&it.0).into(), (&it.1).into()));
        let meta = Values::from(written.collect::<Attributes>()).over(&read(SetKind::Meta));
        let meta = context.defaults.complete_operation(meta, &subject);
        Operation {
            parameters: read(SetKind::Instance),
            ..Operation::new(Some((&op.id).into()), &op.name, interval_ms, meta)
        }
    }
}

/// How the instances of a clone or the replicas of a bundle cooperate.
#[derive(Debug, Clone)]
pub struct Copies {
    /// `clone-max` or `replicas`. By default, a clone fills every node.
    pub max: u32,
    /// `clone-node-max` or `replicas-per-host`.
    pub node_max: u32,
    /// `clone-min`.
    pub min: u32,
    /// `globally-unique`.
    pub unique: bool,
    /// `notify`.
    pub notify: bool,
    /// `ordered`.
    pub ordered: bool,
    /// `interleave`.
    pub interleave: bool,
    /// `promotable`.
    pub promotable: bool,
    /// `promoted-max`.
    pub promoted_max: u32,
    /// `promoted-node-max`.
    pub promoted_node_max: u32,
    /// What each instance is made of, so that one can be added.
    pub(super) pattern: Option<Arc<super::lower::Pattern>>,
}

impl Copies {
    /// The id of the primitive or group that is cloned.
    #[must_use]
    pub fn child_id(&self) -> &str {
        match self.pattern.as_deref() {
            Some(super::lower::Pattern::Primitive(spec, _)) => &spec.id,
            Some(super::lower::Pattern::Group(group, _)) => &group.name,
            None => "",
        }
    }

    pub(super) fn read(meta: &Attributes, nodes: usize) -> Self {
        let number = |names: &[&str], default: u32| {
            let value = names.iter().find_map(|name| meta.get(*name));
            value.map_or(default, |it| count(it))
        };
        let node_max = number(&["clone-node-max"], 1);
        let unique = flag(meta, "globally-unique").unwrap_or(node_max > 1);
        let node_max = if unique { node_max } else { node_max.min(1) };
        let nodes = u32::try_from(nodes.max(1)).unwrap_or(1);
        Copies {
            max: number(&["clone-max"], nodes.saturating_mul(node_max.max(1))),
            node_max,
            min: number(&["clone-min"], 0),
            unique,
            notify: flag(meta, "notify") == Some(true),
            ordered: flag(meta, "ordered") == Some(true),
            interleave: flag(meta, "interleave") == Some(true),
            promotable: flag(meta, "promotable") == Some(true),
            promoted_max: number(&["promoted-max", "master-max"], 1),
            promoted_node_max: number(&["promoted-node-max", "master-node-max"], 1),
            pattern: None,
        }
    }
}

/// A number of things; nonsense and negative numbers count as 0.
pub(super) fn count(text: &str) -> u32 {
    u32::try_from(score::parse(text)).unwrap_or(0)
}

pub(super) fn flag(meta: &Attributes, name: &str) -> Option<bool> {
    score::parse_bool(meta.get(name)?)
}

impl Spec {
    /// The enabled operation of a name and interval.
    #[must_use]
    pub fn configured(&self, name: &str, interval_ms: u64) -> Option<&Operation> {
        let mut operations = self.operations.iter();
        operations.find(|it| it.enabled && it.interval_ms == interval_ms && it.name == name)
    }

    /// A primitive without parameters, operations and utilization.
    pub(super) fn new(id: &str, agent: Agent, meta: Attributes, cluster: &Cluster) -> Self {
        let word = |name: &str| meta.get(name).map(|it| it.to_ascii_lowercase());
        let number = |name: &str| meta.get(name).map(|it| score::parse(it));
        let maintenance = cluster.maintenance || flag(&meta, "maintenance") == Some(true);
        let threshold = number("migration-threshold").filter(|it| *it >= 0);
        Spec {
            id: id.into(),
            parameters: Values::default(),
            operations: Vec::new(),
            utilization: Vec::new(),
            target_role: meta.get("target-role").and_then(|it| Role::parse(it)),
            managed: !maintenance && flag(&meta, "is-managed") != Some(false),
            maintenance,
            priority: number("priority").unwrap_or(0),
            stickiness: number("resource-stickiness").unwrap_or(0).max(0),
            critical: flag(&meta, "critical") != Some(false),
            requires: requirement(word("requires").as_deref(), &agent, cluster),
            migration_threshold: threshold.unwrap_or(INF),
            failure_timeout_ms: (meta.get("failure-timeout"))
                .and_then(|it| ms(it))
                .unwrap_or(0),
            reconnect_interval_ms: 0,
            multiple_active: match word("multiple-active").as_deref() {
                Some("stop_only") => MultipleActive::StopOnly,
                Some("block") => MultipleActive::Block,
                Some("stop_unexpected") => MultipleActive::StopUnexpected,
                _ => MultipleActive::StopStart,
            },
            allow_migrate: flag(&meta, "allow-migrate").unwrap_or(agent.is_connection()),
            provides_unfencing: agent.is_fence_device()
                && word("provides").as_deref() == Some("unfencing"),
            uses_host_attributes: word("container-attribute-target").as_deref() == Some("host"),
            agent,
            meta: Arc::new(meta),
        }
    }
}

/// A requirement that the cluster cannot meet falls back to quorum. A fence device cannot wait for its own work.
fn requirement(written: Option<&str>, agent: &Agent, cluster: &Cluster) -> Requires {
    match written {
        Some("nothing") => Requires::Nothing,
        Some("quorum") => Requires::Quorum,
        Some("fencing") => Requires::Fencing,
        _ if agent.is_fence_device() => Requires::Quorum,
        Some("lease") if cluster.fencing => Requires::Lease,
        Some("unfencing") if cluster.fencing => Requires::Unfencing,
        Some("unfencing") => Requires::Quorum,
        _ if !cluster.fencing => Requires::Quorum,
        _ if cluster.unfencing && !agent.is_connection() => Requires::Unfencing,
        _ => Requires::Fencing,
    }
}

/// What reading a primitive needs.
pub(super) struct Context<'c> {
    pub reader: &'c Reader<'c>,
    pub defaults: &'c Defaults,
}

/// `rsc_defaults` and `op_defaults`, strongest set first.
#[derive(Debug, Default)]
pub(super) struct Defaults {
    now: i64,
    resources: Vec<(Option<Rule>, Attributes)>,
    operations: Vec<(Option<Rule>, Attributes)>,
}

impl Defaults {
    pub fn read(reader: &Reader<'_>, now: i64) -> Self {
        let configuration = reader.configuration;
        let layers = |sets: &[AttributeSet]| {
            let sets = configuration.in_order(sets, SetKind::Meta).into_iter();
            sets.map(|set| {
                let rule = set.rule.as_ref().map(|rule| reader.detached(rule, 0));
                rule.iter().for_each(|rule| reader.clock.watch(rule));
                (rule, reader.pairs(set))
            })
            .collect()
        };
        // What identifies or schedules one operation has no default.
        let mut operations: Vec<(_, Attributes)> = layers(&configuration.operation_defaults);
        for option in options::OPERATION
            .iter()
            .filter(|it| it.scope == options::Scope::OneOperation)
        {
            for (_, pairs) in &mut operations {
                pairs.remove(option.name);
            }
        }
        Defaults {
            now,
            resources: layers(&configuration.resource_defaults),
            operations,
        }
    }

    /// The sets with their conditions.
    fn layers<'l>(
        &self,
        layers: &'l [(Option<Rule>, Attributes)],
        subject: &Subject<'_>,
    ) -> impl Iterator<Item = (Condition, &'l Attributes)> {
        let clock = Clock::at(self.now);
        layers.iter().map(move |(rule, pairs)| {
            let condition = rule.as_ref().map_or(Condition::Always(true), |rule| {
                Condition::of(rule, subject, &clock, &|_| None)
            });
            (condition, pairs)
        })
    }

    /// The settings of an operation with the defaults for the names that they lack.
    fn complete_operation(&self, mut meta: Values, subject: &Subject<'_>) -> Values {
        for (condition, pairs) in self.layers(&self.operations, subject) {
            meta.push(condition, Cow::Borrowed(pairs));
        }
        meta
    }

    /// Meta attributes with the defaults for the names that they lack.
    pub fn complete(&self, mut meta: Attributes, agent: Option<&Agent>) -> Attributes {
        let subject = Subject {
            agent,
            ..Subject::default()
        };
        for (condition, pairs) in self.layers(&self.resources, &subject) {
            if condition == Condition::Always(true) {
                fill(&mut meta, pairs);
            }
        }
        meta
    }

    /// An operation that is not configured. A probe takes the timeout of the most frequent monitor.
    pub fn operation(&self, spec: &Spec, name: &str, interval_ms: u64) -> Operation {
        let subject = Subject {
            agent: Some(&spec.agent),
            operation: Some((name, interval_ms)),
            ..Subject::default()
        };
        let mut meta = Attributes::new();
        if name == "monitor" && interval_ms == 0 {
            let monitors = spec.operations.iter();
            let monitors = monitors.filter(|it| it.enabled && it.name == name);
            let most_frequent = monitors.min_by_key(|it| it.interval_ms);
            let timeout = most_frequent.and_then(|it| it.meta.get("timeout"));
            meta.extend(timeout.map(|it| ("timeout".into(), it.into())));
        }
        let meta = self.complete_operation(Values::from(meta), &subject);
        Operation::new(None, name, interval_ms, meta)
    }
}
