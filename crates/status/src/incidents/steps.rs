//! Which planned actions were carried out. The ledger has only plans: an action is listed again in each new plan until it has ended or
//! is no longer wanted. The result is exact while the node still has the operation's record, and inferred afterwards.

use std::collections::BTreeMap;

use quorate_core::api::reason::{TransitionEnd, Trigger};
use quorate_core::base::ids::NodeName;
use quorate_core::state::{ClusterState, OpRecord};

use super::causes::Cause;
use crate::operation::Operation;

/// The operations that change where or how a service runs, in the order in which a plan runs them.
const ORDER: [&str; 8] = [
    "demote",
    "migrate_to",
    "migrate_from",
    "stop",
    "start",
    "reload",
    "reload-agent",
    "promote",
];
/// How much a node's clock may differ from the leader's.
const SKEW_MS: i64 = 250;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Fate {
    Done,
    Failed,
    /// A later plan no longer wanted it.
    Dropped,
    Pending,
}

/// One action, however many plans have listed it.
#[derive(Debug)]
pub(super) struct Step<'s> {
    /// The cause of the first plan that listed it.
    pub cause: usize,
    pub resource: &'s str,
    pub operation: &'s str,
    pub node: &'s str,
    /// When it began, or else when it was planned.
    pub began_ms: i64,
    /// When it ended, or else when its last plan did.
    pub ended_ms: i64,
    /// The times are those of its own record.
    pub is_exact: bool,
    pub fate: Fate,
    /// Its last plan was not completed, and no record tells its result.
    is_inferred: bool,
}

/// All steps in the order in which they were planned. `owners` has the cause of each transition.
pub(super) fn find<'s>(
    state: &'s ClusterState,
    owners: &[usize],
    causes: &[Cause],
) -> Vec<Step<'s>> {
    let mut steps: Vec<Step<'s>> = Vec::new();
    let mut open: BTreeMap<(&str, &str), usize> = BTreeMap::new();
    for (place, plan) in state.ledger.iter().enumerate() {
        let (next, end) = (state.ledger.get(place + 1), TransitionEnd::read(&plan.end));
        let failed = match &end {
            TransitionEnd::Replaced { trigger } => Some(trigger),
            _ => next.map(|it| &it.trigger),
        };
        let failed = failed.map(|it| Trigger::read(it));
        let mut actions = Vec::from_iter(plan.actions.iter().filter_map(|(key, node, _)| {
            let operation = Operation::of_key(key)?;
            let rank = ORDER.iter().position(|name| *name == operation.name)?;
            Some((rank, key.as_str(), node.as_str(), operation))
        }));
        actions.sort_by_key(|(rank, ..)| *rank);
        let mut listed = std::mem::take(&mut open);
        for (_, key, node, operation) in actions {
            let index = listed.remove(&(key, node)).unwrap_or_else(|| {
                steps.push(Step::planned(owners[place], operation, node, plan.wall_ms));
                steps.len() - 1
            });
            let step = &mut steps[index];
            step.ended_ms = match (&end, next) {
                (TransitionEnd::Open, Some(next)) => next.wall_ms,
                _ => plan.end_wall_ms.max(plan.wall_ms),
            };
            let is_it = |it: &Trigger| matches!(it, Trigger::Failed { key: other, node: at, .. } if other == key && at.0 == node);
            step.is_inferred = end != TransitionEnd::Complete;
            if step.is_inferred && failed.as_ref().is_some_and(is_it) {
                (step.fate, step.is_inferred) = (Fate::Failed, false);
            } else if end == TransitionEnd::Open && next.is_none() {
                step.fate = Fate::Pending;
            } else if step.is_inferred {
                open.insert((key, node), index);
            }
        }
    }
    steps
        .iter_mut()
        .for_each(|step| step.consult_records(state));
    drop_repeated(&mut steps, causes);
    steps
}

impl<'s> Step<'s> {
    fn planned(cause: usize, operation: Operation<'s>, node: &'s str, at_ms: i64) -> Self {
        Self {
            cause,
            resource: operation.resource,
            operation: operation.name,
            node,
            began_ms: at_ms,
            ended_ms: at_ms,
            is_exact: false,
            fate: Fate::Done,
            is_inferred: true,
        }
    }

    fn consult_records(&mut self, state: &ClusterState) {
        let node = state.node(&NodeName::from(self.node));
        let Some(record) = node.and_then(|it| it.resources.get(self.resource)) else {
            return;
        };
        let single =
            (record.operations.values()).filter(|it| it.interval_ms == 0 && it.status != -1);
        let is_own = |it: &OpRecord| {
            let is_in_time =
                self.fate == Fate::Pending || it.changed_wall_ms <= self.ended_ms + SKEW_MS;
            let is_alike = self.fate != Fate::Failed || it.rc != 0 || it.status != 0;
            it.operation == self.operation
                && it.changed_wall_ms >= self.began_ms
                && is_in_time
                && is_alike
        };
        if let Some(own) = single.clone().find(|it| is_own(it)) {
            let is_done = (own.status, own.rc) == (0, 0);
            self.fate = if is_done { Fate::Done } else { Fate::Failed };
            self.ended_ms = own.changed_wall_ms;
            self.began_ms = self
                .began_ms
                .max(own.changed_wall_ms.saturating_sub_unsigned(own.took_ms));
            (self.is_exact, self.is_inferred) = (true, false);
            return;
        }
        let latest = single.max_by_key(|it| it.call_id);
        // A probe that came after a step would be later than its plan.
        let is_untouched = |it: &OpRecord| match it.operation.as_str() {
            "monitor" => it.changed_wall_ms <= self.ended_ms,
            other => other != self.operation && it.changed_wall_ms < self.began_ms,
        };
        if self.is_inferred && self.fate == Fate::Done && latest.is_some_and(|it| is_untouched(it))
        {
            self.fate = Fate::Dropped;
        }
    }
}

/// An action that is planned again later, with nothing between that would undo it, was not carried out the first time. Nor was one whose
/// node was lost before its plan ended.
fn drop_repeated(steps: &mut [Step<'_>], causes: &[Cause]) {
    let losses = Vec::from_iter(
        causes
            .iter()
            .filter_map(|it| Some((it.node.as_ref()?, it.at_ms))),
    );
    let was_lost = |node: &str, from_ms, to_ms| {
        (losses.iter()).any(|(name, at_ms)| name.0 == node && (from_ms..=to_ms).contains(at_ms))
    };
    let mut following: BTreeMap<(&str, &str), (&str, i64)> = BTreeMap::new();
    for step in steps.iter_mut().rev() {
        let next = following.insert((step.resource, step.node), (step.operation, step.began_ms));
        let is_repeated = next.is_some_and(|(operation, at_ms)| {
            operation == step.operation && !was_lost(step.node, step.began_ms, at_ms)
        });
        if step.is_inferred
            && step.fate == Fate::Done
            && (is_repeated || was_lost(step.node, step.began_ms, step.ended_ms))
        {
            step.fate = Fate::Dropped;
        }
    }
}
