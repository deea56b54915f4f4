//! Reads the histories of one node, and gives each its unit.

use std::borrow::Cow;
use std::collections::BTreeMap;

use quorate_model::status::{OperationHistory, RESTART_FOR, ResourceHistory};
use quorate_model::text::Text;

use super::counts::{self, Count};
use super::history::{Reader, Reading, is_last_failure};
use super::names::{self, Binder, Entry};
use super::verdict::Call;
use super::{Lapse, NodeState, Record, seconds};
use crate::Options;
use crate::definition::{self, Drift};
use crate::resolve::{Catalog, NodeId, Part, Role, UnitId};

/// What one node knows of one unit.
pub(super) struct Sighting<'c> {
    pub node: NodeId,
    pub unit: UnitId,
    /// `None` if the node has only a fail count, or a negative probe besides.
    pub history: Option<&'c ResourceHistory>,
    pub reading: Reading<'c>,
    /// The failures that still count.
    pub count: Count,
    /// Why the recorded failures no longer count.
    pub lapse: Option<Lapse>,
    /// When its failures expire.
    pub expires_at: Option<i64>,
}

/// What reading the histories of a node depends on.
pub(super) struct Context<'a> {
    pub options: &'a Options,
    /// By node.
    pub states: &'a [NodeState],
}

pub(super) fn read<'c>(
    catalog: &mut Cow<'_, Catalog>,
    binder: &mut Binder,
    context: &Context<'_>,
    entry: &Entry<'c>,
) -> Vec<Sighting<'c>> {
    let mut counts = BTreeMap::<UnitId, Count>::new();
    for (name, count) in counts::read(&context.states[entry.node.index()].attributes) {
        if let Some(owner) = names::owner_named(catalog, name) {
            counts.entry(owner).or_default().add(count);
        }
    }
    let mut unclaimed = counts.clone();
    let mut sightings = Vec::with_capacity(entry.histories.len());
    for (owner, history) in &entry.histories {
        unclaimed.remove(owner);
        let count = counts.get(owner).copied().unwrap_or_default();
        let mut sighting = sight(catalog, context, (*owner, entry.node), Some(history), count);
        if sighting.reading.role != Role::Stopped {
            sighting.unit = binder.bind(catalog, *owner, entry.node);
        }
        sightings.push(sighting);
    }
    for (owner, count) in unclaimed {
        sightings.push(sight(catalog, context, (owner, entry.node), None, count));
    }
    sightings.sort_by_key(|it| it.unit);
    sightings
}

fn sight<'c>(
    catalog: &Catalog,
    context: &Context<'_>,
    (owner, node): (UnitId, NodeId),
    history: Option<&'c ResourceHistory>,
    mut count: Count,
) -> Sighting<'c> {
    let (options, state) = (context.options, &context.states[node.index()]);
    let unit = names::replica_on(catalog, owner, node)
        .filter(|_| catalog.copies_of(owner).is_some_and(|it| !it.unique));
    let unit = unit.unwrap_or(owner);
    let spec = &catalog.unit(unit).spec;
    let mut reader = Reader {
        catalog,
        unit,
        is_managed: spec.managed,
        expired_until: None,
    };
    let timeout = Some(seconds(spec.failure_timeout_ms))
        .filter(|it| *it > 0 && !history.is_some_and(|it| reader.is_held(it)));
    // A remote node is not reconnected before it has been fenced.
    let awaits_fencing = spec.reconnect_interval_ms > 0
        && catalog.cluster.fencing
        && (catalog.unit(unit).connects).is_some_and(|it| {
            context.states[it.index()]
                .fenced_at
                .is_none_or(|at| at >= options.now)
        })
        && history.is_some_and(|it| {
            it.operations
                .iter()
                .any(|it| is_last_failure(it) && it.interval_ms > 0)
        });
    let expired_until = timeout.map(|it| options.now.saturating_sub(it));
    reader.expired_until = expired_until.filter(|_| !awaits_fencing);
    let has_expired = |at: Option<i64>| at.is_some() && at < expired_until;
    let results = || history.iter().flat_map(|it| &it.operations);
    let mut lapse = None;
    if count.sum > 0 && has_expired(count.last) {
        count.sum = 0;
        // A history without times cannot be told from one that was written after the failure.
        let is_dated = history.is_none() || results().any(|it| has_expired(it.last_rc_change));
        lapse = is_dated.then_some(Lapse::Expired);
    }
    // The failure of a connection stands for its wait, and is cleared even if it has no count.
    let is_over = |it: &OperationHistory| is_last_failure(it) && has_expired(it.last_rc_change);
    if spec.reconnect_interval_ms > 0 && count.sum == 0 && !awaits_fencing && results().any(is_over)
    {
        lapse = Some(Lapse::Expired);
    }
    let reading = history.map(|it| reader.read(it, count)).unwrap_or_default();
    // The new parameters may be the fix, even if only a password has changed.
    let is_outdated = |result: &OperationHistory| {
        let is_comparable = matches!(
            Call::of(result),
            Call::Start | Call::Probe | Call::Recurring
        ) && is_last_failure(result)
            && result.digest.is_some();
        // Disabling a monitor changes its definition too.
        let is_paused = spec.operations.iter().any(|it| {
            !it.enabled
                && it.interval_ms > 0
                && it.interval_ms == result.interval_ms
                && it.name == result.operation
        }) && spec
            .configured(&result.operation, result.interval_ms)
            .is_none();
        is_comparable
            && (is_paused || {
                let exact = OperationHistory {
                    secure_digest: None,
                    ..result.clone()
                };
                definition::compare(catalog, unit, &state.attributes, &exact) != Drift::Same
            })
    };
    let is_managed = spec.managed && !state.maintenance && !catalog.cluster.cannot_recover(spec);
    // The address of a bundle's connection follows its container, so it changes without any correction.
    let is_connection = catalog.unit(unit).part == Some(Part::Connection);
    if is_managed && !is_connection && results().any(is_outdated) {
        (count.sum, lapse) = (0, Some(Lapse::ParametersChanged));
    }

    let recorded = reading
        .failures
        .iter()
        .filter_map(|it| it.last_rc_change)
        .max();
    let latest = recorded.max(count.last.filter(|_| count.sum > 0));
    let expires_at = latest
        .zip(timeout)
        .map(|(at, timeout)| at.saturating_add(timeout).saturating_add(1));
    Sighting {
        node,
        unit,
        history,
        reading,
        count,
        lapse,
        expires_at,
    }
}

impl Sighting<'_> {
    /// An attribute of the history.
    pub fn attribute(&self, name: &str) -> Option<&Text> {
        let found = self.history?.extra.iter().find(|it| it.0 == name);
        found.map(|it| &it.1)
    }

    pub fn into_record(self, catalog: &Catalog) -> Record {
        let unit = catalog.unit(self.unit);
        let restart_for = self.attribute(RESTART_FOR).cloned();
        let is_anonymous = catalog.copies_of(self.unit).is_some_and(|it| !it.unique);
        let name = if is_anonymous {
            &unit.spec.id
        } else {
            &unit.name
        };
        Record {
            node: self.node,
            unit: self.unit,
            name: self.history.map_or(name, |it| &it.id).clone(),
            agent: (self.history).map_or_else(|| unit.spec.agent.clone(), names::agent),
            activations: self.reading.activations.into_iter().cloned().collect(),
            recurring: self.reading.recurring,
            failures: self.reading.failures.into_iter().cloned().collect(),
            fail_count: self.count.sum,
            last_failure: self.count.last,

            unusable: self.reading.unusable,
            restart_for,
        }
    }
}
