//! From the actions of a plan to one line for each thing that happens to a service.

use std::collections::BTreeMap;

use quorate_core::base::ids::{NodeName, base};
use quorate_core::state::ClusterState;
use quorate_core::state::facts::member_named;
use quorate_scheduler::budget::{Fault, budget};
use quorate_scheduler::outage::away_ms;
use quorate_scheduler::plan::{Action, ActionKind, Code, Plan};
use quorate_status::pairing::pair;
use serde::Serialize;

use super::Impact;

/// One line of the report.
#[derive(Serialize)]
pub(super) struct Affected {
    pub resource: String,
    pub code: &'static str,
    pub what: String,
    pub away_ms_max: Option<u64>,
}

/// A change to one instance on one node.
#[derive(Debug, Clone)]
pub(super) struct Step {
    pub kind: ActionKind,
    pub resource: String,
    pub node: String,
    reason: String,
    /// The operator has asked for the resource to be stopped.
    is_intended: bool,
    /// The stop or start is one half of a live migration.
    pub is_live: bool,
    /// The node is powered off. How long that takes is not known.
    is_fenced: bool,
}

impl Step {
    pub fn of(action: &Action) -> Option<Self> {
        let kind = match action.kind {
            ActionKind::MigrateTo => ActionKind::Stop,
            ActionKind::MigrateFrom => ActionKind::Start,
            kind => kind,
        };
        let intended = [
            Code::TargetRole,
            Code::StopAllResources,
            Code::NotConfigured,
        ];
        Some(Self {
            kind,
            resource: action.resource.as_ref()?.id.clone(),
            node: action.node.clone()?,
            reason: action.reason.cause().to_owned(),
            is_intended: intended.contains(&action.reason.code),
            is_live: kind != action.kind,
            is_fenced: false,
        })
    }
}

/// Everything on these nodes ends with their power, whether the cluster manages it or not.
pub(super) fn ended_by_fencing(now: &Plan, state: &ClusterState, fenced: &[NodeName]) -> Vec<Step> {
    let mut steps = Vec::new();
    let is_unique = |instance: &str, node: &NodeName| {
        let status = state.node(node);
        status.is_some_and(|it| it.resources.contains_key(instance))
    };
    for placement in &now.placements {
        let nodes = placement
            .now
            .iter()
            .filter_map(|it| member_named(state, it));
        for node in nodes.filter(|node| fenced.contains(node)) {
            steps.push(Step {
                kind: ActionKind::Stop,
                resource: match is_unique(&placement.resource, node) {
                    true => placement.resource.clone(),
                    false => base(&placement.resource).to_owned(),
                },
                node: node.0.clone(),
                reason: format!("{node} is fenced"),
                is_intended: false,
                is_live: false,
                is_fenced: true,
            });
        }
    }
    steps
}

/// The steps of one kind, one for each node.
fn of_kind<'a>(steps: &[&'a Step], kind: ActionKind) -> Vec<&'a Step> {
    let mut found: Vec<&Step> = steps.iter().copied().filter(|it| it.kind == kind).collect();
    found.sort_by_key(|it| &it.node);
    found.dedup_by_key(|it| it.node.clone());
    found
}

fn is_on(steps: &[&Step], step: &Step) -> bool {
    steps.iter().any(|other| other.node == step.node)
}

fn nodes(steps: &[&Step]) -> String {
    Vec::from_iter(steps.iter().map(|it| it.node.as_str())).join(", ")
}

impl Impact {
    /// What happens to each service.
    pub(super) fn services(&self) -> Vec<Affected> {
        let mut by_resource: BTreeMap<&str, Vec<&Step>> = BTreeMap::new();
        for step in &self.steps {
            by_resource.entry(&step.resource).or_default().push(step);
        }
        let each = by_resource.iter();
        each.flat_map(|(resource, steps)| self.effects(resource, steps))
            .collect()
    }

    /// The instances of an anonymous clone share a name, so one name can have several effects.
    fn effects(&self, resource: &str, steps: &[&Step]) -> Vec<Affected> {
        let name = base(resource);
        let (all_stops, all_starts) = (
            of_kind(steps, ActionKind::Stop),
            of_kind(steps, ActionKind::Start),
        );
        let is_timed = steps.iter().all(|it| !it.is_fenced);
        let mut lines = Vec::new();
        let mut add = |code, what: String, causes: &[&Step], is_away: bool| {
            if causes.is_empty() {
                return;
            }
            let reason = causes.iter().find(|it| !it.reason.is_empty());
            let reason = reason.map(|it| it.reason.as_str());
            let obstacle = self.outcome.nowhere.get(name).map(String::as_str);
            let why = Vec::from_iter(reason.into_iter().chain(obstacle)).join("; ");
            lines.push(Affected {
                resource: resource.to_owned(),
                code,
                what: match why.is_empty() {
                    true => what,
                    false => format!("{what} ({why})"),
                },
                away_ms_max: (is_away && is_timed).then(|| self.away_ms(name)).flatten(),
            });
        };
        let paired = pair(all_stops.clone(), all_starts, |it| (&it.resource, &it.node));
        let restarts = Vec::from_iter(paired.restarts.iter().map(|(stop, _)| *stop));
        let what = format!("restarts on {}", nodes(&restarts));
        add("restart", what, &restarts, true);
        for (from, to) in paired.moves {
            let verb = if to.is_live { "migrates live" } else { "moves" };
            let what = format!("{verb} from {} to {}", from.node, to.node);
            add("move", what, &[from, to], !to.is_live);
        }
        let (stops, starts) = (&paired.stops, &paired.starts);
        let is_stopped = self.stopped.iter().any(|it| it == name);
        let is_lost = is_stopped && stops.iter().any(|it| !it.is_intended);
        let rest = if is_lost {
            " and cannot run elsewhere"
        } else {
            ""
        };
        add(
            "stop",
            format!("stops on {}{rest}", nodes(stops)),
            stops,
            false,
        );
        add(
            "start",
            format!("starts on {}", nodes(starts)),
            starts,
            false,
        );
        let reloads = of_kind(steps, ActionKind::Reload);
        add(
            "reload",
            format!("reloads on {}", nodes(&reloads)),
            &reloads,
            false,
        );
        let promotions = of_kind(steps, ActionKind::Promote);
        let mut demotions = of_kind(steps, ActionKind::Demote);
        demotions.retain(|it| !is_on(&all_stops, it));
        add(
            "demote",
            format!("is demoted on {}", nodes(&demotions)),
            &demotions,
            false,
        );
        // While no instance is promoted the service is away, whatever else runs.
        let what = format!("is promoted on {}", nodes(&promotions));
        add(
            "promote",
            what,
            &promotions,
            self.plans(ActionKind::Demote, name),
        );
        let promoted = self.running.get(name).map_or(&[][..], Vec::as_slice);
        let mut ended = all_stops.clone();
        ended.retain(|it| promoted.contains(&it.node));
        if ended.len() == promoted.len() && !is_stopped && !self.plans(ActionKind::Promote, name) {
            let what = "has no promoted instance until another one becomes eligible";
            add("demote", what.to_owned(), &ended, false);
        }
        lines
    }

    /// Whether an action of this kind is planned for an instance of the resource.
    fn plans(&self, kind: ActionKind, name: &str) -> bool {
        self.outcome.actions().any(|action| {
            action.kind == kind
                && action
                    .resource
                    .as_ref()
                    .is_some_and(|it| base(&it.id) == name)
        })
    }

    /// From the beginning of its stop to the end of its start in this very plan, all timers run out.
    fn away_ms(&self, primitive: &str) -> Option<u64> {
        let configuration = &self.outcome.state.configuration;
        let fencing = budget(configuration, primitive, &Fault::NodeLost)?.fencing_ms;
        away_ms(self.outcome.plans.first()?, fencing, primitive)
    }
}
