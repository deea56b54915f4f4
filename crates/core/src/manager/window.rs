//! Which of a transition's ready actions are sent now: each node gets as many as it can run, recovery first.

use std::collections::{BTreeMap, BTreeSet};

use quorate_scheduler::plan::{Action, ActionId, ActionKind, Plan};

use crate::manager::runner::{is_free, runs_on};

/// Most urgent first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Rank {
    /// Fencing, and whatever else takes no slot on a node.
    Unlimited,
    /// Stops and changes of role, the start of what was stopped or lost, and all that these wait for.
    Recovery,
    Start,
    /// The first run of a recurring monitor: until then a failure goes unnoticed.
    Monitor,
    Probe,
}

const RANKS: [Rank; 5] = [
    Rank::Unlimited,
    Rank::Recovery,
    Rank::Start,
    Rank::Monitor,
    Rank::Probe,
];

/// The limits of the nodes for one plan.
#[derive(Debug, Clone)]
pub struct Window {
    /// By action: its rank, and its node's index in `limits`.
    actions: Vec<(Rank, usize)>,
    limits: Vec<usize>,
}

impl Window {
    /// For this plan, with the limit of each node by name.
    pub fn new(plan: &Plan, limit_of: impl Fn(&str) -> usize) -> Self {
        let mut nodes: BTreeMap<&str, usize> = BTreeMap::new();
        let mut limits = Vec::new();
        let actions = plan.actions.iter().zip(ranks(plan)).map(|(action, rank)| {
            let node = runs_on(action).unwrap_or_default();
            let index = nodes.entry(node).or_insert_with(|| {
                limits.push(limit_of(node));
                limits.len() - 1
            });
            (rank, *index)
        });
        let actions = actions.collect();
        Self { actions, limits }
    }

    /// The ready actions that fit beside the running ones, most urgent first. A recovery is sent even if less urgent actions fill the
    /// window: the node gives it the next free slot.
    pub fn admit(
        &self,
        ready: &[ActionId],
        running: impl Iterator<Item = ActionId>,
    ) -> Vec<ActionId> {
        // By node: all that take a slot, and the recoveries among them.
        let mut counts = vec![(0, 0); self.limits.len()];
        let count = |(all, recoveries): &mut (usize, usize), rank| {
            *all += usize::from(rank != Rank::Unlimited);
            *recoveries += usize::from(rank == Rank::Recovery);
        };
        for id in running {
            let (rank, node) = self.actions[id.0 as usize];
            count(&mut counts[node], rank);
        }
        let mut by_rank = RANKS.map(|_| Vec::new());
        for id in ready {
            let (rank, node) = self.actions[id.0 as usize];
            by_rank[rank as usize].push((*id, node));
        }
        let mut admitted = Vec::new();
        for (rank, ids) in RANKS.into_iter().zip(by_rank) {
            for (id, node) in ids {
                let fits = match rank {
                    Rank::Unlimited => true,
                    Rank::Recovery => counts[node].1 < self.limits[node],
                    _ => counts[node].0 < self.limits[node],
                };
                if fits {
                    count(&mut counts[node], rank);
                    admitted.push(id);
                }
            }
        }
        admitted
    }
}

fn ranks(plan: &Plan) -> Vec<Rank> {
    // The stop of what ran on a fenced node is a pseudo action.
    let keys = plan.actions.iter().map(|action| action.key.as_str());
    let stopped: BTreeSet<&str> = keys.filter_map(|key| key.strip_suffix("_stop_0")).collect();
    let mut ranks: Vec<Rank> = plan.actions.iter().map(|it| rank(it, &stopped)).collect();
    let mut work: Vec<usize> = (0..ranks.len())
        .filter(|at| ranks[*at] == Rank::Recovery)
        .collect();
    let mut seen = vec![false; ranks.len()];
    while let Some(at) = work.pop() {
        if !std::mem::replace(&mut seen[at], true) {
            ranks[at] = ranks[at].min(Rank::Recovery);
            work.extend(plan.actions[at].inputs.iter().map(|id| id.0 as usize));
        }
    }
    ranks
}

fn rank(action: &Action, stopped: &BTreeSet<&str>) -> Rank {
    let Some(resource) = action.resource.as_ref().filter(|it| it.class != "stonith") else {
        return Rank::Unlimited;
    };
    match action.kind {
        kind if is_free(kind) || kind == ActionKind::Cancel => Rank::Unlimited,
        ActionKind::Probe => Rank::Probe,
        ActionKind::Monitor => Rank::Monitor,
        ActionKind::Reload => Rank::Start,
        ActionKind::Start if !stopped.contains(resource.id.as_str()) => Rank::Start,
        _ => Rank::Recovery,
    }
}
