//! Assigns each change, loss, fencing and transition to a cause. The log does not link them, so this goes by names and times.

use std::collections::BTreeMap;

use quorate_core::api::evidence::{Evidence, FenceOutcome};
use quorate_core::api::reason::{
    ChangeEvent, FenceCause, IncidentEvent, NodeEvent, TransitionEnd, Trigger,
};
use quorate_core::api::service::ClosedIncident;
use quorate_core::base::ids::NodeName;
use quorate_core::state::{ChangeRecord, ClusterState, FenceRecord, Incident, TransitionRecord};
use quorate_model::crm::mask_inline;

use crate::duration;
use crate::events::Event;
use crate::galera::notice::Notice;
use crate::history::{self, Milestone};
use crate::operation::{Operation, in_words};

/// A plan that begins this soon after a cause, or after its last plan, follows from it.
const FOLLOWS_WITHIN_MS: i64 = 3_000;
/// A switchover removes its own move within this time, and a reboot ends its power-off.
const COMPLETES_WITHIN_MS: i64 = 120_000;

/// The beginning of an incident, and the records that belong to it.
#[derive(Debug, Default)]
pub(super) struct Cause {
    pub at_ms: i64,
    pub code: &'static str,
    pub text: String,
    pub is_failure: bool,
    /// It is worth an entry only if the cluster did something about it.
    pub is_incidental: bool,
    /// The node that was lost or fenced.
    pub node: Option<NodeName>,
    /// That node has not been lost again since.
    pub is_latest_loss: bool,
    /// When that node was known to be off.
    pub fenced_ms: Option<i64>,
    /// The resource whose monitor failed, and its node.
    pub failed: Option<(String, NodeName)>,
    pub details: Vec<String>,
    pub milestones: Vec<Milestone>,
    /// Places in the ledger.
    pub transitions: Vec<usize>,
    /// Until when the leader was measuring its recovery.
    open_until_ms: i64,
    /// The number of failed fencings, and the place of their one line in `details`.
    failed_fencings: Option<(usize, usize)>,
}

impl Cause {
    fn new(at_ms: i64, code: &'static str, text: String) -> Self {
        Self {
            at_ms,
            code,
            text,
            ..Self::default()
        }
    }

    /// Its incident, if that is closed. Nothing later belongs to it.
    pub fn closed<'s>(&self, state: &'s ClusterState) -> Option<&'s ClosedIncident> {
        super::closed::stored(state)
            .find(|it| it.began_wall_ms == self.at_ms && it.code == self.code)
    }

    fn is_open_at(&self, state: &ClusterState, wall_ms: i64) -> bool {
        self.closed(state)
            .is_none_or(|it| wall_ms <= it.closed_wall_ms)
    }

    /// Failed attempts share a line, which has the last error.
    fn add_fencing(&mut self, record: &FenceRecord) {
        let line = fenced(record);
        match (&record.outcome, &mut self.failed_fencings) {
            (FenceOutcome::Failed(_), Some((count, place))) => {
                *count += 1;
                self.details[*place] = format!("{line} (the last of {count} attempts)");
            }
            (FenceOutcome::Failed(_), none) => {
                *none = Some((1, self.details.len()));
                self.details.push(line);
            }
            _ => self.add(line),
        }
    }

    /// The leader does not measure a fencing that an operator confirms.
    fn add_fenced_milestone(&mut self, wall_ms: i64) {
        let after_ms = u64::try_from(wall_ms - self.at_ms).unwrap_or(0);
        if !self.milestones.is_empty() && self.milestones.iter().all(|it| it.name != "fenced") {
            let name = "fenced".to_owned();
            self.milestones.insert(1, Milestone { name, after_ms });
        }
    }

    fn add(&mut self, detail: String) {
        if !self.details.contains(&detail) {
            self.details.push(detail);
        }
    }
}

enum Record<'s> {
    Change(&'s ChangeRecord),
    Failure(&'s Incident),
    Fencing(&'s FenceRecord),
    Transition(usize),
}

#[derive(Default)]
struct Sweep<'s> {
    causes: Vec<Cause>,
    /// The cause of each transition so far.
    owners: Vec<usize>,
    /// Causes that no plan has followed yet, each with the time at which the leader knew of it.
    fresh: Vec<(usize, i64)>,
    /// The latest loss or fencing of each node.
    losses: BTreeMap<NodeName, usize>,
    /// Resources that a cause has stopped without a plan to start them.
    stopped: BTreeMap<&'s str, usize>,
    last_change: Option<(&'s ChangeRecord, usize)>,
}

fn later(wall_ms: i64, ms: u64) -> i64 {
    wall_ms.saturating_add_unsigned(ms)
}

/// The causes, and for each transition of the ledger the index of its cause.
pub(super) fn find(state: &ClusterState) -> (Vec<Cause>, Vec<usize>) {
    let mut records =
        Vec::from_iter((state.changes.iter()).map(|it| (it.wall_ms, Record::Change(it))));
    // The leader's clock stamps a plan, and a node's loss a little differently: the loss must sort first.
    let noticed =
        |it: &Incident| later(it.began_wall_ms, it.milestones.first().map_or(0, |it| it.1)) - 10;
    records.extend((state.incidents.iter()).map(|it| (noticed(it), Record::Failure(it))));
    // A fencing that the cluster planned follows its plan. One that an operator asked for comes before the loss.
    let fenced = |it: &FenceRecord| {
        if it.is_ordered {
            it.began_wall_ms()
        } else {
            it.wall_ms
        }
    };
    records.extend((state.fencing.iter()).map(|it| (fenced(it), Record::Fencing(it))));
    // The ledger keeps its order also where the leaders' clocks differ.
    let mut latest_ms = i64::MIN;
    for (index, plan) in state.ledger.iter().enumerate() {
        latest_ms = latest_ms.max(plan.wall_ms);
        records.push((latest_ms, Record::Transition(index)));
    }
    records.sort_by_key(|(at_ms, _)| *at_ms);
    let mut sweep = Sweep::default();
    for (at_ms, record) in records {
        match record {
            Record::Change(change) => sweep.change(state, change),
            Record::Failure(failure) => sweep.failure(failure, at_ms),
            Record::Fencing(fencing) => sweep.fencing(state, fencing),
            Record::Transition(index) => sweep.transition(state, index),
        }
    }
    for wait in history::watchdogs(state) {
        let loss = wait
            .about
            .first()
            .and_then(|node| sweep.losses.get(&NodeName::from(node.as_str())));
        if let Some(index) = loss {
            sweep.causes[*index].add(wait.text);
        }
    }
    for index in sweep.losses.values() {
        sweep.causes[*index].is_latest_loss = true;
    }
    (sweep.causes, sweep.owners)
}

impl<'s> Sweep<'s> {
    fn begin(&mut self, cause: Cause, known_ms: i64) -> usize {
        self.fresh.push((self.causes.len(), known_ms));
        self.causes.push(cause);
        self.causes.len() - 1
    }

    fn change(&mut self, state: &ClusterState, record: &'s ChangeRecord) {
        let Some(shown) = history::change(record) else {
            return;
        };
        if record.code.as_deref() == Some(quorate_core::state::leases::ENDED)
            && let Some(&index) = record
                .who
                .split_once('@')
                .and_then(|(_, node)| self.losses.get(node))
        {
            return self.causes[index].add(shown.text);
        }
        if let Some((before, index)) = self.last_change.take()
            && let ChangeEvent::MoveCleared { resource, node } = ChangeEvent::read(&record.what)
            && ChangeEvent::read(&before.what) == (ChangeEvent::Moved { resource, node })
            && before.who == record.who
            && self.causes[index].is_open_at(state, record.wall_ms)
            && record.wall_ms - before.wall_ms <= COMPLETES_WITHIN_MS
        {
            self.causes[index].add("the move was cleared afterwards".to_owned());
            return self.fresh.push((index, record.wall_ms));
        }
        let cause = Cause {
            is_failure: shown.code == Event::AddressGivenUp.code(),
            ..Cause::new(record.wall_ms, shown.code, shown.text)
        };
        // These report what a member does by itself. No plan follows from them.
        let reports = [
            Notice::DataReplaced,
            Notice::SessionsClosed,
            Notice::MadeReadOnly,
            Notice::Diverged,
        ];
        if reports.iter().any(|it| it.code() == cause.code)
            || cause.code == Event::FirewallRestored.code()
            || cause.code == Event::TableConverted.code()
        {
            return self.causes.push(cause);
        }
        self.last_change = Some((record, self.begin(cause, record.wall_ms)));
    }

    fn failure(&mut self, record: &Incident, known_ms: i64) {
        let shown = history::incident(record);
        let last = record.milestones.last().map_or(0, |it| it.1);
        let mut cause = Cause {
            is_failure: true,
            milestones: shown.milestones,
            open_until_ms: later(record.began_wall_ms, last),
            ..Cause::new(record.began_wall_ms, shown.code, shown.text)
        };
        if let IncidentEvent::ResourceFailed { resource, node } = IncidentEvent::read(&record.what)
        {
            cause.failed = Some((resource, node));
            self.begin(cause, known_ms);
            return;
        }
        // A node that the cluster has just powered off goes silent too.
        let is_its_cause = |index: &&usize| {
            let fenced_ms = self.causes[**index].fenced_ms;
            self.causes[**index].milestones.is_empty()
                && fenced_ms.is_some_and(|ms| ms + FOLLOWS_WITHIN_MS >= record.began_wall_ms)
        };
        if let Some(&index) = self.losses.get(&record.node).filter(is_its_cause) {
            self.causes[index].open_until_ms = cause.open_until_ms;
            return self.fresh.push((index, known_ms));
        }
        cause.node = Some(record.node.clone());
        let fenced = record.milestones.iter().find(|it| it.0 == "fenced");
        cause.fenced_ms = fenced.map(|it| later(record.began_wall_ms, it.1));
        let index = self.begin(cause, known_ms);
        self.losses.insert(record.node.clone(), index);
    }

    fn fencing(&mut self, state: &ClusterState, record: &FenceRecord) {
        let began_ms = record.began_wall_ms();
        let is_its_cause = |index: &usize| {
            let cause = &self.causes[*index];
            let is_recovered = cause.milestones.iter().any(|it| it.name == "started");
            match cause.fenced_ms {
                Some(ms) if record.is_on() || record.outcome == FenceOutcome::Refuted => {
                    began_ms <= ms + COMPLETES_WITHIN_MS
                }
                Some(ms) => began_ms <= ms,
                None => (cause.is_failure && !is_recovered) || began_ms <= cause.open_until_ms,
            }
        };
        let loss = self
            .losses
            .get(&record.target)
            .copied()
            .filter(is_its_cause);
        let planned = self.owners.last().copied().filter(|_| !record.is_ordered);
        let open = loss
            .or(planned)
            .filter(|it| self.causes[*it].is_open_at(state, record.wall_ms));
        let index = open.unwrap_or_else(|| {
            let reason = FenceCause::read(&record.reason);
            let what = if record.is_on() {
                "power-on"
            } else {
                "fencing"
            };
            let text = format!("{what} of {}: {reason}", record.target);
            self.begin(Cause::new(began_ms, reason.code(), text), record.wall_ms)
        });
        let cause = &mut self.causes[index];
        cause.add_fencing(record);
        if let FenceCause::Lost { event } = FenceCause::read(&record.reason) {
            describe_loss(cause, &record.target, &event);
        }
        if !record.is_on() {
            cause.node.get_or_insert_with(|| record.target.clone());
            if matches!(record.outcome, FenceOutcome::Confirmed(_)) {
                cause.fenced_ms = cause.fenced_ms.max(Some(record.wall_ms));
                cause.add_fenced_milestone(record.wall_ms);
            }
            self.losses.insert(record.target.clone(), index);
        }
        self.fresh.push((index, record.wall_ms));
    }

    fn transition(&mut self, state: &'s ClusterState, place: usize) {
        let plan = &state.ledger[place];
        let before = place.checked_sub(1).map(|it| &state.ledger[it]);
        let trigger = Trigger::read(&plan.trigger);
        let may_own = |index: &usize| {
            self.causes[*index]
                .closed(state)
                .is_none_or(|it| it.transitions.contains(&plan.number))
        };
        let index = self
            .owner(plan, before, &trigger)
            .filter(may_own)
            .unwrap_or_else(|| {
                self.causes.push(of_trigger(plan, &trigger));
                self.causes.len() - 1
            });
        self.fresh.clear();
        self.owners.push(index);
        if let Trigger::Node {
            node,
            event: NodeEvent::Joined,
        } = &trigger
        {
            self.losses
                .retain(|name, it| name != node || self.causes[*it].fenced_ms.is_some());
        }
        let cause = &mut self.causes[index];
        cause.transitions.push(place);
        match &trigger {
            Trigger::Node { node, event } => describe_loss(cause, node, event),
            Trigger::Failed { key, .. } if is_failure(key, &trigger) => {
                let text = mask_inline(&in_words(&trigger.to_string()));
                if cause.text != text {
                    cause.add(text);
                }
            }
            _ => {}
        }
        for operation in operations(plan).filter(|it| it.name == "stop") {
            self.stopped.entry(operation.resource).or_insert(index);
        }
        for operation in operations(plan).filter(|it| it.name == "start") {
            self.stopped.remove(operation.resource);
        }
    }

    /// The known cause that a plan follows from.
    fn owner(
        &self,
        plan: &TransitionRecord,
        before: Option<&TransitionRecord>,
        trigger: &Trigger,
    ) -> Option<usize> {
        let idle_since_ms = before.map_or(i64::MIN, |it| it.end_wall_ms.max(it.wall_ms));
        let is_recent = |at_ms: i64| plan.wall_ms.saturating_sub(at_ms) <= FOLLOWS_WITHIN_MS;
        let fresh = (self.fresh.iter()).filter(|(_, known_ms)| {
            let has_waited = *known_ms <= idle_since_ms && is_recent(idle_since_ms);
            has_waited || is_recent(*known_ms)
        });
        let fresh = fresh
            .map(|(index, _)| *index)
            .max_by_key(|index| self.causes[*index].is_failure);
        let is_unfinished = before.is_some_and(|it| match TransitionEnd::read(&it.end) {
            TransitionEnd::Open => true,
            // A plan without actions is not recorded, so the one that replaced it may be missing.
            TransitionEnd::Replaced { .. } => is_recent(idle_since_ms),
            _ => false,
        });
        let last = self.owners.last().copied();
        match trigger {
            Trigger::Node {
                event: NodeEvent::Joined,
                ..
            }
            | Trigger::Restarted { .. } => None,
            Trigger::Node {
                event: NodeEvent::ShutDown,
                node,
            } => {
                let requested = ChangeEvent::Shutdown { node: node.clone() };
                let is_it = |(change, _): &(&ChangeRecord, usize)| {
                    ChangeEvent::read(&change.what) == requested
                };
                self.last_change.filter(is_it).map(|(_, index)| index)
            }
            Trigger::Node { node, .. }
            | Trigger::Fenced { node, .. }
            | Trigger::FencingEnded { node } => self.losses.get(node).copied().or(fresh).or(last),
            Trigger::TimeReached | Trigger::Recheck if !is_unfinished => {
                fresh.or_else(|| self.open_loss(plan))
            }
            _ => fresh
                .or_else(|| self.open_loss(plan))
                .or_else(|| last.filter(|_| is_unfinished || is_recent(idle_since_ms)))
                .or_else(|| self.awaited_start(plan)),
        }
    }

    /// A failover that was still under way, as during the wait for a watchdog.
    fn open_loss(&self, plan: &TransitionRecord) -> Option<usize> {
        (self.causes.iter()).rposition(|it| plan.wall_ms <= it.open_until_ms)
    }

    /// A failure whose service had to wait for a node, such as a writer for a synchronized server.
    fn awaited_start(&self, plan: &TransitionRecord) -> Option<usize> {
        let starts = operations(plan).filter(|it| it.name == "start");
        let mut causes = starts.filter_map(|it| self.stopped.get(it.resource).copied());
        causes.find(|index| self.causes[*index].is_failure && self.owners.last() == Some(index))
    }
}

fn operations(plan: &TransitionRecord) -> impl Iterator<Item = Operation<'_>> {
    (plan.actions.iter()).filter_map(|(key, ..)| Operation::of_key(key))
}

/// A probe that finds a resource running or promoted also ends a plan, but has not failed.
fn is_failure(key: &str, trigger: &Trigger) -> bool {
    let is_probe = Operation::of_key(key).is_some_and(|it| it.noun() == "probe");
    let is_found = |result: &str| {
        ["exit code 0", "exit code 8"].contains(&result.split(" (").next().unwrap_or_default())
    };
    matches!(trigger, Trigger::Failed { result, .. } if !(is_probe && is_found(result)))
}

/// Adds how the node was lost to the first line.
fn describe_loss(cause: &mut Cause, node: &NodeName, event: &NodeEvent) {
    if cause.is_failure && cause.node.as_ref() == Some(node) && event.code() == cause.code {
        cause.text = format!("{node} {event}");
    }
}

/// A cause of which the log has nothing but a plan.
fn of_trigger(plan: &TransitionRecord, trigger: &Trigger) -> Cause {
    let first_reason = plan.actions.iter().find(|(key, _, reason)| {
        !reason.is_empty() && Operation::of_key(key).is_some_and(|it| it.name != "monitor")
    });
    let text = match (trigger, first_reason) {
        (Trigger::Status | Trigger::TransitionEnded, Some((.., reason))) => reason.clone(),
        _ => in_words(&trigger.to_string()),
    };
    let is_failure = matches!(trigger, Trigger::Failed { key, .. } if is_failure(key, trigger));
    let is_of_node = matches!(trigger, Trigger::Node { .. } | Trigger::Restarted { .. });
    Cause {
        is_failure,
        is_incidental: !is_failure && !is_of_node,
        ..Cause::new(plan.wall_ms, trigger.code(), mask_inline(&text))
    }
}

fn fenced(record: &FenceRecord) -> String {
    let (target, by, devices) = (&record.target, &record.by, record.devices.join(", "));
    let verb = if record.is_on() {
        "power on or unfence"
    } else {
        "fence"
    };
    match &record.outcome {
        FenceOutcome::Confirmed(Evidence::Operator) => {
            format!("{target} was declared off ({devices})")
        }
        FenceOutcome::Confirmed(Evidence::Watchdog) => {
            format!("the watchdog of {target} has reset it")
        }
        FenceOutcome::Confirmed(_) if record.is_on() => {
            format!("{by} switched {target} on with {devices}")
        }
        FenceOutcome::Confirmed(_) => {
            format!(
                "{by} fenced {target} with {devices} in {}",
                duration::brief(record.took_ms)
            )
        }
        FenceOutcome::Failed(error) => format!("{by} FAILED to {verb} {target}: {error}"),
        FenceOutcome::Refuted => format!("{target} was STILL RUNNING after it was declared off"),
    }
}
