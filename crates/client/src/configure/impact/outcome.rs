//! What the cluster would do in a changed state.

use std::collections::{BTreeMap, BTreeSet};

use quorate_core::api::evidence::{Evidence, FenceOutcome};
use quorate_core::base::ids::{LogIndex, NodeName, base};
use quorate_core::state::apply::{apply, without_failures};
use quorate_core::state::entry::Entry;
use quorate_core::state::facts::{Quorum, cib, is_fencing_enabled, member_named};
use quorate_core::state::failures::{corrected, refusals};
use quorate_core::state::{ClusterState, FenceRecord, cut_off};
use quorate_scheduler::plan::{Action, ActionKind, Plan};
use quorate_scheduler::{Memory, nowhere};
use quorate_status::inputs::options;

use super::placed;
use super::votes::{Votes, is_online};
use crate::configure::Current;

pub(super) struct Outcome {
    pub state: ClusterState,
    pub votes: Votes,
    /// The leader's plan; without quorum, the plan of each remaining node for itself.
    pub plans: Vec<Plan>,
    /// Resources whose invalid parameters the change corrects.
    pub corrected: BTreeSet<String>,
    /// Services that should run, do not, and have no node, each with the reason.
    pub nowhere: BTreeMap<String, String>,
}

pub(super) fn plan(state: &ClusterState, quorum: Quorum, now_ms: i64) -> Plan {
    quorate_scheduler::schedule(&cib(state, quorum, now_ms), &options(now_ms / 1_000))
}

impl Outcome {
    pub fn new(current: &Current, mut state: ClusterState, fenced: &[NodeName]) -> Self {
        let now_ms = current.local.wall_ms;
        let votes = Votes::after(current, &state, fenced);
        for node in fenced {
            power_off(&mut state, node, current);
        }
        // What an agent refused is probed again once it is corrected.
        let corrected = corrected(&state, now_ms, &refusals(&state));
        for (node, resource) in &corrected {
            without_failures(&mut state, node, resource);
            if let Some(status) = state.nodes.get_mut(node) {
                status.resources.remove(resource);
            }
        }
        let plans = if votes.has_quorum || fenced.is_empty() {
            vec![plan_after_corrections(&mut state, votes.quorum(), now_ms)]
        } else {
            let left = state.members.keys();
            let left = left.filter(|node| is_online(current, node) && !fenced.contains(node));
            left.map(|node| plan_alone(&state, node, now_ms)).collect()
        };
        let nowhere = match votes.has_quorum {
            true => without_a_node(&state, &plans[0], now_ms),
            false => BTreeMap::new(),
        };
        Self {
            corrected: corrected
                .iter()
                .map(|(_, id)| base(id).to_owned())
                .collect(),
            state,
            votes,
            plans,
            nowhere,
        }
    }

    /// The planned actions that would be carried out. Nothing begins without quorum.
    pub fn actions(&self) -> impl Iterator<Item = &Action> {
        let planned = self.plans.iter().flat_map(|plan| &plan.actions);
        planned.filter(|it| {
            self.votes.has_quorum || matches!(it.kind, ActionKind::Stop | ActionKind::Demote)
        })
    }

    /// The resources that have an active instance when all is done.
    pub fn running_afterwards(&self) -> BTreeSet<String> {
        let of = |kind| {
            let actions = self.actions().filter(move |it| it.kind == kind);
            actions.filter_map(|it| Some((base(&it.resource.as_ref()?.id), it.node.as_deref()?)))
        };
        let stops: BTreeSet<_> = of(ActionKind::Stop).collect();
        let mut left = BTreeSet::from_iter(of(ActionKind::Start).map(|(name, _)| name));
        for placement in self.plans.iter().flat_map(|plan| &plan.placements) {
            let name = base(&placement.resource);
            let mut nodes = placement.now.iter();
            if nodes.any(|node| !stops.contains(&(name, node.as_str()))) {
                left.insert(name);
            }
        }
        if !self.votes.has_quorum {
            return left.into_iter().map(str::to_owned).collect();
        }
        // A start may be left to a later plan. One that is blocked does not happen.
        let blocked = self.plans[0].blocked.iter().map(|it| base(&it.what));
        let blocked: BTreeSet<&str> = blocked.collect();
        let mut placed = placed(&self.plans[0]);
        placed.retain(|name| left.contains(name.as_str()) || !blocked.contains(name.as_str()));
        placed
    }
}

/// Records a confirmed fencing, as the log would.
fn power_off(state: &mut ClusterState, node: &NodeName, current: &Current) {
    let entry = Entry::Fencing(FenceRecord {
        target: node.clone(),
        boot: state.boot(node),
        action: "off".to_owned(),
        devices: Vec::new(),
        by: NodeName(current.local.name.clone()),
        reason: String::new(),
        outcome: FenceOutcome::Confirmed(Evidence::PowerOff),
        wall_ms: current.local.wall_ms,
        took_ms: 0,
        is_ordered: true,
    });
    let (index, payload) = (
        LogIndex(state.applied.0 + 1),
        state.level.write(entry.encode()),
    );
    apply(state, index, current.local.term, &payload);
}

/// Corrected parameters take failures back, and what had failed starts by the next plan.
fn plan_after_corrections(state: &mut ClusterState, quorum: Quorum, now_ms: i64) -> Plan {
    let first = plan(state, quorum, now_ms);
    let cleared = first.actions.iter();
    let cleared: Vec<(NodeName, &str)> = cleared
        .filter(|action| action.kind == ActionKind::ClearFailcount)
        .filter_map(|action| {
            let node = member_named(state, action.node.as_ref()?)?;
            Some((node.clone(), action.resource.as_ref()?.id.as_str()))
        })
        .collect();
    if cleared.is_empty() {
        return first;
    }
    for (node, resource) in cleared {
        without_failures(state, &node, resource);
    }
    plan(state, quorum, now_ms)
}

/// How a node applies `no-quorum-policy`. One that the others would succeed without fencing it stops its resources in any case.
fn plan_alone(state: &ClusterState, node: &NodeName, now_ms: i64) -> Plan {
    let alone = cut_off::state_of(state, node);
    let mut cib = cib(&alone, Quorum::Lost, now_ms);
    let has_promised = state.node(node).is_some_and(|it| it.promise().stops);
    if has_promised || !is_fencing_enabled(state) && state.members.len() > 2 {
        cut_off::has_to_stop(&mut cib);
    }
    cut_off::plan(&alone, &cib, now_ms, false, Memory::schedule)
}

fn without_a_node(state: &ClusterState, plan: &Plan, now_ms: i64) -> BTreeMap<String, String> {
    let active = plan.placements.iter().filter(|it| !it.now.is_empty());
    let active: BTreeSet<&str> = active.map(|it| base(&it.resource)).collect();
    let mut down = plan.placements.iter().map(|it| base(&it.resource));
    // The reasons take a second plan, so only while something is down.
    if down.all(|name| active.contains(name)) {
        return BTreeMap::new();
    }
    let cib = cib(state, Quorum::Has, now_ms);
    let unplaced = nowhere::services(&cib, &options(now_ms / 1_000));
    let is_down = |name: &str| {
        !active.contains(name) && plan.placements.iter().any(|it| base(&it.resource) == name)
    };
    let blocked = plan.blocked.iter().filter(|it| is_down(base(&it.what)));
    let all = blocked.chain(&unplaced);
    all.map(|it| (base(&it.what).to_owned(), it.reason.text.clone()))
        .collect()
}
