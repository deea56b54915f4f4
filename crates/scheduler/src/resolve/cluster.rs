//! Cluster options.

use quorate_model::cib::{AttributeSet, Configuration, SetKind};
use quorate_model::sets::{BOOTSTRAP, names_of};
use quorate_model::text::Text;

use super::values::Reader;
use super::{Attributes, Subject};
use crate::score::{self, INF, Score};

/// The cluster options that decisions depend on.
#[derive(Debug, Clone, Default)]
pub struct Cluster {
    /// Every option as written; see [`Cluster::get`].
    pub all: Attributes,
    /// `stonith-enabled`.
    pub fencing: bool,
    /// `stonith-action`: `reboot` or `off`.
    pub fencing_action: Text,
    /// `stonith-timeout`.
    pub fencing_timeout_ms: u64,
    /// `startup-fencing`.
    pub startup_fencing: bool,
    /// `concurrent-fencing`.
    pub concurrent_fencing: bool,
    /// `have-watchdog`.
    pub have_watchdog: bool,
    /// `priority-fencing-delay`.
    pub priority_fencing_delay_ms: u64,
    /// A fence device is configured, or a watchdog stands in for one.
    pub has_fence_device: bool,
    /// A fence device provides unfencing, or a resource requires it.
    pub unfencing: bool,
    /// `no-quorum-policy`. Never `Fence` while fencing is disabled.
    pub no_quorum: NoQuorum,
    /// `symmetric-cluster`.
    pub symmetric: bool,
    /// `maintenance-mode`.
    pub maintenance: bool,
    /// `stop-all-resources`.
    pub stop_all: bool,
    /// `start-failure-is-fatal`.
    pub start_failure_is_fatal: bool,
    /// `enable-startup-probes`.
    pub startup_probes: bool,
    /// `stop-orphan-resources`.
    pub stop_orphans: bool,
    /// `stop-orphan-actions`.
    pub cancel_orphan_operations: bool,
    /// `remove-after-stop`.
    pub remove_after_stop: bool,
    /// `shutdown-lock`.
    pub shutdown_lock: bool,
    /// `shutdown-lock-limit`; 0 is no limit.
    pub shutdown_lock_limit_ms: u64,
    /// `node-pending-timeout`; 0 is no limit.
    pub node_pending_timeout_ms: u64,
    /// `placement-strategy`.
    pub strategy: Strategy,
    /// What health attributes count for; `None` if they do not affect placement.
    pub health: Option<Health>,
    /// What the words `red`, `yellow` and `green` are worth as scores, whatever the strategy.
    pub colors: Health,
}

/// `no-quorum-policy`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum NoQuorum {
    /// Stop all resources.
    #[default]
    Stop,
    /// Keep what runs, and start nothing that ran elsewhere.
    Freeze,
    /// Continue.
    Ignore,
    /// Demote promotable resources and stop the others.
    Demote,
    /// Fence the nodes of this partition.
    Fence,
}

/// `placement-strategy`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Strategy {
    /// Ignore utilization; spread by the number of resources.
    #[default]
    Default,
    /// Respect capacity; spread by the number of resources.
    Utilization,
    /// Respect capacity; spread by free capacity.
    Balanced,
    /// Respect capacity; do not spread.
    Minimal,
}

/// The scores of node health.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Health {
    /// Every node begins with this.
    pub base: Score,
    /// For each `red` attribute.
    pub red: Score,
    /// For each `yellow` attribute.
    pub yellow: Score,
    /// For each `green` attribute.
    pub green: Score,
}

impl Health {
    /// A score that may be written as a color.
    #[must_use]
    pub fn score(&self, text: &str) -> Score {
        let colors = [
            ("red", self.red),
            ("yellow", self.yellow),
            ("green", self.green),
        ];
        let color = colors.iter().find(|it| text.eq_ignore_ascii_case(it.0));
        color.map_or_else(|| score::parse(text), |it| it.1)
    }
}

impl Cluster {
    /// Whether fencing is enabled although nothing can fence.
    #[must_use]
    pub fn lacks_fence_device(&self) -> bool {
        self.fencing && !self.has_fence_device
    }

    /// Whether the resource needs a fence device that the cluster lacks.
    #[must_use]
    pub fn cannot_recover(&self, spec: &super::Spec) -> bool {
        self.lacks_fence_device() && spec.requires != super::Requires::Lease
    }

    /// An option under any of its names.
    #[must_use]
    pub fn get(&self, name: &str) -> Option<&str> {
        names_of(name).find_map(|name| self.all.get(name).map(Text::as_str))
    }

    pub(super) fn read(configuration: &Configuration, reader: &Reader<'_>) -> Self {
        let mut sets = configuration.in_order(&configuration.options, SetKind::Cluster);
        sets.sort_by_key(|set: &&AttributeSet| set.id != BOOTSTRAP);
        let written = Cluster {
            all: reader.values(sets, &Subject::default()).into_fixed(),
            ..Cluster::default()
        };
        let flag = |name, default| {
            let value = written.get(name).and_then(score::parse_bool);
            value.unwrap_or(default)
        };
        let time = |name, default| written.get(name).and_then(super::ms).unwrap_or(default);
        let word = |name| written.get(name).unwrap_or("").to_ascii_lowercase();
        let fencing = flag("stonith-enabled", true);
        let (health, colors) = written.read_health();
        Cluster {
            fencing,
            fencing_action: match word("stonith-action").as_str() {
                "off" | "poweroff" => "off".into(),
                _ => "reboot".into(),
            },
            fencing_timeout_ms: time("stonith-timeout", 60_000),
            startup_fencing: flag("startup-fencing", true),
            concurrent_fencing: flag("concurrent-fencing", true),
            have_watchdog: flag("have-watchdog", false),
            priority_fencing_delay_ms: time("priority-fencing-delay", 0),
            has_fence_device: flag("have-watchdog", false),
            unfencing: false,
            no_quorum: match word("no-quorum-policy").as_str() {
                "freeze" => NoQuorum::Freeze,
                "ignore" => NoQuorum::Ignore,
                "demote" => NoQuorum::Demote,
                "fence" | "suicide" if fencing => NoQuorum::Fence,
                _ => NoQuorum::Stop,
            },
            symmetric: flag("symmetric-cluster", true),
            maintenance: flag("maintenance-mode", false),
            stop_all: flag("stop-all-resources", false),
            start_failure_is_fatal: flag("start-failure-is-fatal", true),
            startup_probes: flag("enable-startup-probes", true),
            stop_orphans: flag("stop-orphan-resources", true),
            cancel_orphan_operations: flag("stop-orphan-actions", true),
            remove_after_stop: flag("remove-after-stop", false),
            shutdown_lock: flag("shutdown-lock", false),
            shutdown_lock_limit_ms: time("shutdown-lock-limit", 0),
            node_pending_timeout_ms: time("node-pending-timeout", 0),
            strategy: match word("placement-strategy").as_str() {
                "utilization" => Strategy::Utilization,
                "balanced" => Strategy::Balanced,
                "minimal" => Strategy::Minimal,
                _ => Strategy::Default,
            },
            health,
            colors,
            all: written.all,
        }
    }

    fn read_health(&self) -> (Option<Health>, Health) {
        let value = |name, default| self.get(name).map_or(default, score::parse);
        let configured = Health {
            base: value("node-health-base", 0),
            red: value("node-health-red", -INF),
            yellow: value("node-health-yellow", 0),
            green: value("node-health-green", 0),
        };
        let fixed = |yellow| Health {
            red: -INF,
            yellow,
            ..Health::default()
        };
        let strategy = self.get("node-health-strategy").unwrap_or("none");
        match strategy.to_ascii_lowercase().as_str() {
            "migrate-on-red" => (Some(fixed(0)), fixed(0)),
            "only-green" => (Some(fixed(-INF)), fixed(-INF)),
            "progressive" => (Some(configured), configured),
            "custom" => (
                Some(Health {
                    base: 0,
                    ..configured
                }),
                configured,
            ),
            _ => (None, Health::default()),
        }
    }
}
