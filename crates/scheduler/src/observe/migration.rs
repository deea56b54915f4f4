//! Live migrations. Neither half tells the state alone, so the histories of source and target are read together.

use quorate_model::status::{OperationHistory, ResourceHistory};

use super::history::in_order;
use super::names::Entry;
use super::sighting::Sighting;
use super::verdict::{Call, exit, status};
use super::{Observed, Pending, Presence, Recovery};
use crate::resolve::{Catalog, NodeId, Role};

/// What the target knows of a migration.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Arrival {
    /// It has no history of the resource, or is down. A probe will tell.
    Unknown,
    /// Nothing has happened there since the migration began, or a probe found the resource.
    Expected,
    /// `migrate_from` is running.
    Pending,
    /// `migrate_from` succeeded.
    Done,
    /// `migrate_from` failed, or something else has set the state there since.
    Overtaken,
}

fn attribute<'r>(result: &'r OperationHistory, name: &str) -> Option<&'r str> {
    let found = result.extra.iter().find(|it| it.0 == name);
    found.map(|it| it.1.as_str())
}

/// Corrects the state of the units that have a `migrate_to` as their last word on some node.
pub(super) fn reconcile(
    catalog: &Catalog,
    observed: &mut Observed,
    entries: &[Entry<'_>],
    sightings: &[Sighting<'_>],
) {
    for source in sightings {
        let Some((departure, is_good)) = source.reading.departure else {
            continue;
        };
        let target = attribute(departure, "migrate_target").and_then(|it| catalog.node_named(it));
        let Some(target) = target.filter(|it| *it != source.node) else {
            continue;
        };
        if departure.status == status::PENDING {
            // If the source is lost, nothing will report how far the migration got.
            let is_broken = observed.node(source.node).unclean.is_some()
                && observed.node(target).is_reachable();
            let state = &mut observed.units[source.unit.index()];
            state
                .left_behind
                .extend((is_broken && state.role_on(target) == Role::Stopped).then_some(target));
            continue;
        }
        let state = observed.node(target);
        let is_down = state.presence == Presence::Offline && state.unclean.is_none();
        let entry = entries.iter().find(|it| it.node == target && !is_down);
        let name = source.history.map(|it| &it.id);
        let history =
            entry.and_then(|it| it.state.resources.iter().find(|it| Some(&it.id) == name));
        let from = &catalog.node(source.node).name;
        let arrival = history.map_or(Arrival::Unknown, |it| arrival(it, from, departure));
        settle(catalog, observed, source, (target, arrival), is_good);
    }
}

/// Reads the target's history.
fn arrival(history: &ResourceHistory, source: &str, departure: &OperationHistory) -> Arrival {
    let results = in_order(history);
    let mut latest = results
        .iter()
        .rev()
        .filter(|it| !matches!(Call::of(it), Call::Recurring | Call::Notify));
    let is_own = |it: &&&OperationHistory| {
        Call::of(it) == Call::MigrateFrom && attribute(it, "migrate_source") == Some(source)
    };
    // The clocks of two nodes are compared only where the target has no record of the migration.
    let is_later =
        |result: &OperationHistory| match (result.last_rc_change, departure.last_rc_change) {
            (Some(there), Some(here)) if Call::of(result) == Call::Probe => there > here,
            (Some(there), Some(here)) => there >= here,
            _ => Call::of(result) != Call::Probe,
        };
    match (latest.clone().find(is_own), latest.next()) {
        (Some(own), _) if own.status == status::PENDING => Arrival::Pending,
        (Some(own), _) if (own.status, own.rc) == (status::DONE, exit::OK) => Arrival::Done,
        (Some(_), _) => Arrival::Overtaken,
        (None, Some(last)) if Call::of(last) == Call::Probe && last.rc == exit::OK => {
            Arrival::Expected
        }
        (None, Some(last)) if is_later(last) => Arrival::Overtaken,
        (None, Some(_)) => Arrival::Expected,
        (None, None) => Arrival::Unknown,
    }
}

fn settle(
    catalog: &Catalog,
    observed: &mut Observed,
    source: &Sighting<'_>,
    (target, arrival): (NodeId, Arrival),
    is_good: bool,
) {
    let is_target_up = observed.node(target).presence == Presence::Online;
    let state = &mut observed.units[source.unit.index()];
    let is_active = source.reading.role != Role::Stopped;
    let is_healthy = is_active && source.reading.response().is_none();
    match (is_good, arrival) {
        // Only the stop on the source is missing.
        (true, Arrival::Done) if is_healthy => {
            state.active.retain(|it| it.0 != source.node);
            state.role = state.active.iter().map(|it| it.1).max().unwrap_or_default();
            state.left_behind.push(source.node);
        }
        // It can be completed.
        (true, Arrival::Expected) if is_healthy && is_target_up => {
            state.active.retain(|it| it.0 != target);
            state.active.insert(0, (target, source.reading.role));
            state.migration = Some((source.node, target));
        }
        (true, Arrival::Pending) => state.pending = Some((target, Pending::Migrate)),
        (true, Arrival::Unknown) if is_target_up => {}
        // It was broken off, and some of the resource may have reached the target.
        (_, Arrival::Expected) if state.role_on(target) == Role::Stopped && is_target_up => {
            state.activate(catalog, source.unit, target, Role::Started);
            state.active.rotate_right(1);
            state.recovery = Recovery::Restart;
        }
        // The source has given up what the target has not taken.
        (true, _) if is_active => {
            state.fail();
            state.active.sort_by_key(|it| it.0 == source.node);
        }
        _ => {}
    }
}
