//! What waits for an operator.

use quorate_problem::fix;

use super::{Advice, Code, Reasons, because, plain};
use crate::observe::Presence;
use crate::plan::Blocked;
use crate::resolve::{NoQuorum, NodeId};
use crate::sequence::{Cause, Change, Phase, Verb};

pub(super) const REGAIN_QUORUM: &str = "bring enough nodes back online to form a majority";

impl Advice {
    pub(crate) fn about(self, what: &str) -> Blocked {
        Blocked {
            what: what.to_owned(),
            reason: self.reason,
            way_out: (self.fix).unwrap_or_else(|| Blocked::default_fix(what)),
        }
    }
}

impl Reasons<'_> {
    /// The nodes that cannot be fenced, and the resources that the cluster cannot bring into the desired state.
    pub fn blocked(&self) -> Vec<Blocked> {
        let nodes = self
            .catalog
            .node_ids()
            .filter_map(|node| self.unfenceable(node));
        let mut all: Vec<Blocked> = nodes.collect();
        let is_blocked = |unit: &_| self.observed.unit(*unit).blocked;
        let failed = self.catalog.unit_ids().filter(is_blocked);
        all.extend(failed.map(|unit| self.unmanaged(unit).about(self.unit(unit))));
        let changes = self.decision.schedule.changes.iter();
        let changes = changes.filter(|change| !is_blocked(&change.unit));
        all.extend(changes.filter_map(|change| self.held_up(change)));
        all.dedup_by(|next, kept| next.what == kept.what);
        all
    }

    fn unfenceable(&self, node: NodeId) -> Option<Blocked> {
        let (state, name) = (self.observed.node(node), self.node(node));
        let is_released = state.presence == Presence::Offline
            && !state.leased.is_empty()
            && !self
                .catalog
                .units
                .iter()
                .any(|it| state.holds_back(&it.spec));
        if state.unclean.is_none() || state.is_fenced || is_released {
            return None;
        }
        let cluster = &self.catalog.cluster;
        let (code, obstacle, fix) = match (cluster.fencing, cluster.has_fence_device) {
            (false, _) => (
                Code::FencingDisabled,
                "fencing is disabled",
                "enable fencing",
            ),
            (true, false) => (
                Code::NoFenceDevice,
                "no fence device is configured",
                "configure a fence device",
            ),
            (true, true) => (Code::NoQuorum, "the cluster has no quorum", REGAIN_QUORUM),
        };
        let reason = plain(code, format!("it cannot be fenced: {obstacle}"));
        let fix = fix!("{fix}, or power {name} off and run {}", LastResort "quorate fence confirm {name}");
        Some((self.unclean(node).joined(", and ", reason).with_fix(fix)).about(name))
    }

    fn held_up(&self, change: &Change) -> Option<Blocked> {
        let (phase, verb) = match change.verb {
            Verb::Start => (Phase::Start, "started"),
            Verb::Promote => (Phase::Promote, "promoted"),
            Verb::Demote | Verb::Repromote => (Phase::Demote, "demoted"),
            Verb::Move | Verb::Migrate => (Phase::Stop, "moved"),
            Verb::Stop => (Phase::Stop, "stopped"),
            Verb::Restart | Verb::Recover | Verb::Reload => (Phase::Stop, "restarted"),
        };
        let is_placed = self.decision.desired.unit(change.unit).node.is_some();
        let (cause, phase, verb) = match change.blocked {
            Some(cause) => (cause, phase, verb),
            // It has a node, so it stops only because it cannot start there.
            None if change.verb == Verb::Stop && is_placed => {
                (change.cause, Phase::Start, "started")
            }
            None => return None,
        };
        // The lack of quorum is reported once for the cluster, not for each stopped resource.
        let waits_for_quorum = cause == Cause::NoQuorum && change.from.is_none();
        if cause == Cause::MultiplyActive || waits_for_quorum {
            return None;
        }
        let node = change.from.or(change.to).map(|it| it.0);
        let mut advice = self.cause(change.unit, node, phase, cause);
        let name = self.unit(change.unit);
        advice.reason = advice.reason.after(&format!("{name} cannot be {verb}: "));
        let see = Blocked::default_fix(self.primitive(change.unit));
        advice.fix.get_or_insert(see);
        Some(advice.about(name))
    }

    /// What holds up the whole cluster.
    pub fn cluster(&self) -> Vec<Blocked> {
        let cluster = &self.catalog.cluster;
        let mut all = Vec::new();
        if !self.observed.has_quorum && cluster.no_quorum != NoQuorum::Ignore {
            all.push(self.no_quorum().with_fix(REGAIN_QUORUM));
        }
        let units = &self.catalog.units;
        if cluster.lacks_fence_device()
            && (units.is_empty() || units.iter().any(|it| cluster.cannot_recover(&it.spec)))
        {
            all.push(self.no_fence_device());
        }
        let options = [
            (
                cluster.maintenance,
                Code::ClusterMaintenance,
                "maintenance-mode",
                "no resource is started, stopped or monitored",
            ),
            (
                cluster.stop_all,
                Code::StopAllResources,
                "stop-all-resources",
                "no resource may run",
            ),
        ];
        for (_, code, name, effect) in options.into_iter().filter(|it| it.0) {
            let reason = because(
                code,
                format!("{name} is set: {effect}"),
                self.lines().option(name),
            );
            all.push(reason.with_command(format!("quorate property {name}=false")));
        }
        all.into_iter().map(|it| it.about("the cluster")).collect()
    }

    pub(super) fn no_fence_device(&self) -> Advice {
        plain(Code::NoFenceDevice, "fencing is enabled and no fence device is configured, so no resource is started or stopped")
            .with_fix(fix!("configure a fence device, or accept the risk with {}", LastResort "quorate property stonith-enabled=false"))
    }
}
