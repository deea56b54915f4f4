//! How long the failover after one fault may take: the sum of its phases as this cluster last measured them, plus a margin.
//!
//! The phases come from the plan for this fault. A phase that has never been measured cannot be judged, so it counts as
//! long as it took in this drill.

use std::time::Duration;

use quorate_core::api::evidence::FenceOutcome;
use quorate_core::base::ids::{NodeName, base};
use quorate_core::state::facts::{self, Quorum};
use quorate_core::state::{ClusterState, MemberRole};
use quorate_core::state::{devices, document};
use quorate_model::options::{self, CLUSTER};
use quorate_scheduler::budget::Fault;
use quorate_scheduler::converge::settle;
use quorate_scheduler::event::{self, Event, NodeChange};
use quorate_scheduler::outage::back_ms;
use quorate_scheduler::plan::{ActionKind, Plan};

/// The margin is half of the measured phases, and at least this much.
const MARGIN_MIN_MS: u64 = 500;
/// What the cluster adds to each operation: dispatching it and replicating its result.
const DISPATCH_MS: u64 = 20;

/// One phase of a failover.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Phase {
    pub name: &'static str,
    /// Known before the drill.
    pub usual_ms: u64,
    /// The part that was first measured in this drill.
    pub first_ms: u64,
}

impl Phase {
    pub fn json(&self) -> serde_json::Value {
        let seconds = |ms| Duration::from_millis(ms).as_secs_f64();
        serde_json::json!({"name": self.name, "usual_s": seconds(self.usual_ms), "first_measured_s": seconds(self.first_ms)})
    }
}

/// The phases of a failover.
#[derive(Debug, Clone, Default)]
pub(super) struct Budget(pub Vec<Phase>);

impl Budget {
    pub fn margin_ms(&self) -> u64 {
        let usual_ms: u64 = self.0.iter().map(|phase| phase.usual_ms).sum();
        (usual_ms / 2).max(MARGIN_MIN_MS)
    }

    pub fn total(&self) -> Duration {
        let phases_ms: u64 = self
            .0
            .iter()
            .map(|phase| phase.usual_ms + phase.first_ms)
            .sum();
        Duration::from_millis(phases_ms + self.margin_ms())
    }

    /// `detection 1.00 + fencing 0.52 + start 2.10 + margin 1.81`
    pub fn sum(&self) -> String {
        let seconds = |ms| format!("{:.2}", Duration::from_millis(ms).as_secs_f64());
        let mut terms = Vec::new();
        for Phase {
            name,
            usual_ms,
            first_ms,
        } in &self.0
        {
            if *usual_ms > 0 {
                terms.push(format!("{name} {}", seconds(*usual_ms)));
            }
            if *first_ms > 0 {
                terms.push(format!("{name} {} (first measurement)", seconds(*first_ms)));
            }
        }
        terms.push(format!("margin {}", seconds(self.margin_ms())));
        terms.join(" + ")
    }
}

/// A fault on paper, and the cluster before it.
pub(super) struct Forecast<'a> {
    before: &'a ClusterState,
    fault: Fault,
    resource: &'a str,
    node: NodeName,
    steps: Vec<Plan>,
}

impl<'a> Forecast<'a> {
    /// For a resource that runs on `node`. `None` if the fault cannot be planned.
    pub fn new(
        before: &'a ClusterState,
        wall_ms: i64,
        fault: Fault,
        resource: &'a str,
        node: &str,
    ) -> Option<Self> {
        let event = match fault {
            Fault::NodeLost => Event::Node(node.to_owned(), NodeChange::Down),
            Fault::OrderlyMove => Event::Node(node.to_owned(), NodeChange::Standby(true)),
            Fault::ProcessDied { .. } => Event::Fails {
                resource: resource.to_owned(),
                operation: "monitor".to_owned(),
                node: Some(node.to_owned()),
            },
        };
        let options = quorate_status::inputs::options(wall_ms / 1000);
        let mut cib = facts::cib(before, Quorum::Has, wall_ms);
        event::apply(&mut cib, &event, options.now).ok()?;
        let steps = settle(&cib, &options).steps;
        Some(Self {
            before,
            fault,
            resource,
            node: node.into(),
            steps,
        })
    }

    /// The budget. `after` is the cluster after the drill, and `fencing_ms` the time from detection to confirmed fencing in it.
    pub fn budget(&self, after: &ClusterState, fencing_ms: u64) -> Budget {
        let usual = |name, usual_ms| Phase {
            name,
            usual_ms,
            first_ms: 0,
        };
        let mut phases = match self.fault {
            Fault::NodeLost => vec![
                usual("detection", self.option_ms(&["detection-time"])),
                match self.usual_fencing_ms() {
                    Some(ms) => usual("fencing", ms),
                    None => Phase {
                        name: "fencing",
                        usual_ms: 0,
                        first_ms: fencing_ms,
                    },
                },
            ],
            Fault::ProcessDied { .. } => vec![usual(
                "detection",
                took_ms(self.before, self.resource, "monitor").unwrap_or(0),
            )],
            Fault::OrderlyMove => Vec::new(),
        };
        let is_stop = |kind| matches!(kind, ActionKind::Stop | ActionKind::Demote);
        let path = |later| {
            (
                self.path_ms(later, |_| true),
                self.path_ms(later, |kind| !is_stop(kind)),
            )
        };
        let ((usual_all, usual_start), (all, start)) = (path(self.before), path(after));
        let (usual_stop, stop) = (usual_all - usual_start, all - start);
        for (name, usual_ms, ms) in [("stop", usual_stop, stop), ("start", usual_start, start)] {
            phases.push(Phase {
                name,
                usual_ms,
                first_ms: ms.saturating_sub(usual_ms),
            });
        }
        Budget(phases)
    }

    /// The longest chain of operations up to the resource's start. Durations that were not known before come from `later`.
    fn path_ms(&self, later: &ClusterState, counts: impl Fn(ActionKind) -> bool) -> u64 {
        let mut steps = self.steps.clone();
        for action in steps.iter_mut().flat_map(|plan| &mut plan.actions) {
            let operation = match action.kind {
                ActionKind::Start => "start",
                ActionKind::Stop => "stop",
                ActionKind::Promote => "promote",
                ActionKind::Demote => "demote",
                ActionKind::MigrateTo => "migrate_to",
                ActionKind::MigrateFrom => "migrate_from",
                // Notifications are not recorded. Like probes, they take about as long as a monitor.
                _ => "monitor",
            };
            let resource = action.resource.as_ref().filter(|_| counts(action.kind));
            let took = resource.and_then(|it| {
                took_ms(self.before, &it.id, operation)
                    .or_else(|| took_ms(later, &it.id, operation))
            });
            action.timeout_ms = took.map_or(0, |ms| ms + DISPATCH_MS);
        }
        back_ms(&steps, 0, self.resource).unwrap_or(0)
    }

    /// The median of the recorded fencings, and the delays that may come before this one.
    fn usual_fencing_ms(&self) -> Option<u64> {
        let records = self.before.fencing.iter();
        let confirmed =
            records.filter(|it| matches!(it.outcome, FenceOutcome::Confirmed(_)) && !it.is_on());
        let mut all: Vec<u64> = confirmed
            .map(|it| it.took_ms)
            .filter(|ms| *ms > 0)
            .collect();
        all.sort_unstable();
        let median = *all.get(all.len().checked_sub(1)? / 2)?;
        let levels = devices::levels(self.before, &self.node);
        let first_level = levels.first().map_or(&[][..], Vec::as_slice);
        let random_ms: u64 = first_level
            .iter()
            .map(|device| device.delay(&self.node).1)
            .sum();
        // Of two voters, the one without the resource waits before it fences, once for each device.
        let voters = self
            .before
            .members
            .values()
            .filter(|it| it.role == MemberRole::Voter);
        let turns = if voters.count() == 2 {
            first_level.len() as u64
        } else {
            0
        };
        Some(
            median + random_ms + turns * self.option_ms(&["fence-delay", "priority-fencing-delay"]),
        )
    }

    /// The first of these options that is set, or the default of the first.
    fn option_ms(&self, names: &[&str]) -> u64 {
        let set = names.iter().find_map(|name| self.before.option(name));
        let default = || Some(options::find(CLUSTER, names.first()?)?.default);
        set.or_else(default)
            .and_then(document::milliseconds)
            .unwrap_or(0)
    }
}

/// How long the latest successful operation of that name took, on any node.
fn took_ms(state: &ClusterState, resource: &str, operation: &str) -> Option<u64> {
    let histories = state.nodes.values().flat_map(|node| &node.resources);
    let own = histories.filter(|(id, _)| base(id) == base(resource));
    let records = own.flat_map(|(_, history)| history.operations.values());
    let is_success = |rc| rc == 0 || operation == "monitor";
    let done =
        records.filter(|it| it.operation == operation && it.status == 0 && is_success(it.rc));
    done.max_by_key(|it| it.changed_wall_ms)
        .map(|it| it.took_ms)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn twice_the_usual_time_is_over_budget_and_a_third_more_is_not() {
        for usual_ms in [600, 2_000, 90_000] {
            let phase = |name| Phase {
                name,
                usual_ms: usual_ms / 2,
                first_ms: 0,
            };
            let total = Budget(vec![phase("stop"), phase("start")]).total();
            assert!(total < Duration::from_millis(2 * usual_ms), "{usual_ms}");
            assert!(
                total > Duration::from_millis(usual_ms * 4 / 3),
                "{usual_ms}"
            );
        }
    }
}
