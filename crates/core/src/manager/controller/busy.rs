//! A new plan decides nothing about a clone while one of its operations is running.
//!
//! The agent of a promotable or notifying clone changes the facts that plans are made from: it sets promotion scores and other
//! attributes, also for other nodes, at any point of any operation. Until its operations have ended those facts are incomplete.
//! So the new transition drops what the plan says about the clone and about the resources connected to it, and inherits their
//! running operations and the notifications that follow these. Decision 0054.

use std::collections::{BTreeMap, BTreeSet};

use quorate_scheduler::plan::{Action, ActionId, ActionKind, Plan};

use super::graph::{descendants, followers, without};
use super::related::{Related, Top};
use super::takeover::Taken;
use crate::base::seeded::{self, Bug};
use crate::manager::orders::{
    is_notifying, is_post_notification, is_promotable, meta_of, primitive_of,
};
use crate::manager::runner::{Runner, Step};

/// The resources that a new plan must not decide about.
pub(super) struct Busy<'r> {
    related: &'r Related<'r>,
    tops: BTreeSet<Top>,
}

impl<'r> Busy<'r> {
    /// `None` if a busy clone is no longer configured: what depends on it is unknown, so everything waits.
    pub(super) fn new(
        old: &Runner,
        running: &[ActionId],
        related: &'r Related<'r>,
    ) -> Option<Self> {
        let actions = running.iter().map(|id| old.action(*id));
        let clones: Option<BTreeSet<Top>> = actions
            .filter(|action| is_promotable(action) || is_notifying(action))
            .map(|action| related.top_of(primitive_of(action)?))
            .collect();
        let tops = related.connected(clones?);
        Some(Self { related, tops })
    }

    /// Whether the action is for one of these resources.
    pub(super) fn covers(&self, action: &Action) -> bool {
        let top = primitive_of(action).and_then(|id| self.related.top_of(id));
        top.is_some_and(|top| self.tops.contains(&top))
    }

    /// Removes the actions of these resources from a plan, with all that waits for them.
    pub(super) fn defer(&self, plan: &mut Plan) {
        if self.tops.is_empty() {
            return;
        }
        // The plan does not know what the running operations leave on a node that wants to shut down.
        let is_deferred = |action: &Action| match action.kind {
            ActionKind::Pseudo => false,
            kind => kind == ActionKind::Shutdown || self.covers(action),
        };
        let deferred: Vec<bool> = plan.actions.iter().map(is_deferred).collect();
        let mut gone = descendants(&followers(plan), &deferred, &vec![false; deferred.len()]);
        for (is_gone, action) in gone.iter_mut().zip(&plan.actions) {
            if *is_gone && action.kind == ActionKind::Promote && seeded::has(Bug::PromotesWhileBusy)
            {
                *is_gone = false;
            }
        }
        without(plan, &gone);
    }

    /// Adds their running operations to a plan, and the notifications that only wait for these.
    pub(super) fn inherit(
        &self,
        old: &Runner,
        running: &[ActionId],
        plan: &mut Plan,
    ) -> Vec<Taken> {
        let is_covered = |id: &ActionId| self.covers(old.action(*id));
        let mut ids: Vec<ActionId> = running.iter().copied().filter(is_covered).collect();
        if ids.is_empty() {
            return Vec::new();
        }
        ids.extend(old.closing_after(&ids, |action| self.covers(action)));
        ids.extend(already_notified(old, &ids));
        let first = u32::try_from(plan.actions.len()).unwrap_or(u32::MAX);
        let places: BTreeMap<ActionId, ActionId> =
            ids.iter().copied().zip((first..).map(ActionId)).collect();
        let mut taken = Vec::new();
        for id in ids {
            let mut action = old.action(id).clone();
            let inputs = action.inputs.iter();
            action.inputs = inputs.filter_map(|id| places.get(id).copied()).collect();
            plan.actions.push(action);
            if old.step(id) != Step::Waiting {
                taken.push(Taken::inherited(old, id, places[&id]));
            }
        }
        taken
    }
}

/// The finished part of each round of notifications that is still open. Without it those instances would be notified again.
fn already_notified(old: &Runner, inherited: &[ActionId]) -> Vec<ActionId> {
    let round = |id: &ActionId| {
        let action = old.action(*id);
        let what = ["notify_operation", "notify_owed"].map(|name| meta_of(action, name));
        is_post_notification(action).then(|| (primitive_of(action), what))
    };
    let open: BTreeSet<_> = inherited.iter().filter_map(round).collect();
    old.ids()
        .filter(|id| matches!(old.step(*id), Step::Done | Step::Failed))
        .filter(|id| round(id).is_some_and(|round| open.contains(&round)))
        .collect()
}
