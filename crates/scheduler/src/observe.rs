//! Second stage: what the status section means.
//!
//! Each history is read by itself, with one table (`verdict`) that says what a result means. The readings are then combined:
//! first those of cluster nodes, which tell whether remote nodes and guests are up, then theirs.

mod counts;
mod effects;
mod history;
mod membership;
mod migration;
mod names;
mod observed;
mod on_fail;
mod pairs;
mod presence;
mod remote;
mod sighting;
mod totals;
mod verdict;

use std::borrow::Cow;

use quorate_model::cib::Cib;

use crate::Options;
use crate::resolve::{Catalog, Clock, NoQuorum, NodeId, NodeKind, Role, UnitId};
use crate::score::is_true;
pub(crate) use names::owner_named;
use names::{Binder, Entry};
pub use observed::{
    Ban, BanCause, Lapse, NodeState, Observed, Pending, Presence, Record, Recovery, Recurring,
    Ticket, Unclean, UnitState,
};
use sighting::Sighting;
pub(crate) use verdict::expected as expected_exit;
pub use verdict::{exit, status};

/// Reads the status section. The catalog comes back with the units and nodes that only the status section has.
#[must_use]
pub fn observe<'c>(
    catalog: &'c Catalog,
    cib: &Cib,
    options: &Options,
) -> (Cow<'c, Catalog>, Observed) {
    let mut catalog = Cow::Borrowed(catalog);
    let mut inventory = names::survey(&mut catalog, cib);
    let mut observed = Observed {
        known: inventory.found_stopped,
        listed: inventory.listed,
        ..read_nodes(&catalog, cib, &inventory.nodes, options.now)
    };
    // Instances are numbered as they are found, so a surplus one is then the one on a lost node.
    (inventory.nodes).sort_by_key(|it| observed.node(it.node).unclean.is_some());
    let mut sightings = read_histories(&mut catalog, &mut observed, &inventory.nodes, options);
    sightings.sort_by_key(|it| {
        let is_stopped = it.reading.role == Role::Stopped;
        (observed.owners[it.unit.index()], it.node, is_stopped)
    });
    migration::reconcile(&catalog, &mut observed, &inventory.nodes, &sightings);
    totals::find_multiple(&catalog, &mut observed);
    totals::apply_thresholds(&catalog, &mut observed, &sightings);
    totals::share_bans(&catalog, &mut observed);
    totals::apply_tickets(&catalog, &mut observed, &cib.status.tickets);
    if catalog.cluster.shutdown_lock {
        totals::apply_locks(
            &catalog,
            &mut observed,
            &locks(&inventory.nodes),
            options.now,
        );
    }
    totals::allow_fencing(&catalog, &mut observed);
    totals::block_unstoppable(&catalog, &mut observed);
    // What could not be recovered safely is neither started nor stopped.
    for (unit, state) in catalog.units.iter().zip(&mut observed.units) {
        state.managed &= !catalog.cluster.cannot_recover(&unit.spec);
    }
    if options.manages_all {
        for unit in &mut observed.units {
            (unit.managed, unit.maintenance) = (true, false);
            (unit.blocked, unit.frozen) = (false, false);
        }
        (observed.nodes.iter_mut()).for_each(|node| node.maintenance = false);
    }
    file(&catalog, &mut observed, sightings, options.now);
    (catalog, observed)
}

/// What the root element and the nodes' entries say, without the histories.
fn read_nodes(catalog: &Catalog, cib: &Cib, entries: &[Entry<'_>], now: i64) -> Observed {
    let root = |name: &str| {
        let found = cib.attributes.iter().find(|it| it.0 == name);
        found.map(|it| it.1.as_str())
    };
    let leader = root("dc-uuid");
    let mut observed = Observed {
        has_quorum: is_true(root("have-quorum")),
        leader: (catalog.node_ids()).find(|it| Some(catalog.node(*it).id.as_str()) == leader),
        ..Observed::default()
    };
    // A partition that has never had quorum does not fence itself.
    let gives_up = !observed.has_quorum
        && catalog.cluster.no_quorum == NoQuorum::Fence
        && is_true(root("no-quorum-panic"));
    let mut states = vec![None; catalog.nodes.len()];
    observed.positions = vec![entries.len(); catalog.nodes.len()];
    for (position, entry) in entries.iter().enumerate() {
        observed.positions[entry.node.index()] = position;
        states[entry.node.index()] = Some(entry.state);
    }
    let context = membership::Context {
        configuration: &cib.configuration,
        cluster: &catalog.cluster,
        clock: &Clock::at(now),
        now,
    };
    for (id, entry) in catalog.node_ids().zip(states) {
        let is_leader = observed.leader == Some(id);
        let (mut state, deadline) = membership::read(&context, catalog.node(id), entry, is_leader);
        if gives_up && state.presence == Presence::Online {
            state.unclean.get_or_insert(Unclean::NoQuorum);
        }
        state.capacity = membership::capacity(&context, catalog, id, entry);
        observed.nodes.push(state);
        deadline.inspect(|it| observed.recheck(*it, now));
    }
    (context.clock.next_boundary()).inspect(|it| observed.recheck(*it, now));
    observed
}

/// Reads and applies the histories of cluster nodes, then of remote nodes, of guests and of bundles: each kind can host the next.
fn read_histories<'c>(
    catalog: &mut Cow<'_, Catalog>,
    observed: &mut Observed,
    entries: &[Entry<'c>],
    options: &Options,
) -> Vec<Sighting<'c>> {
    let tier = |catalog: &Catalog, node: NodeId| match catalog.node(node).kind {
        NodeKind::Member | NodeKind::Ping => 0,
        NodeKind::Remote => 1,
        NodeKind::Guest => 2,
        NodeKind::Bundle => 3,
    };
    let (mut all, mut binder) = (Vec::new(), Binder::default());
    observed.cover(catalog);
    for current in 0..=3 {
        for node in catalog
            .node_ids()
            .filter(|it| tier(catalog, *it) == current)
        {
            remote::derive(catalog, observed, node);
        }
        for entry in entries {
            if tier(catalog, entry.node) != current {
                continue;
            }
            if is_written_off(catalog, observed, entry.node) {
                // A node behind a connection can return within one transition, and is probed then.
                for unit in catalog.unit_ids().filter(|_| current > 0) {
                    observed.known.remove(unit, entry.node);
                }
                continue;
            }
            let states = &observed.nodes;
            let context = sighting::Context { options, states };
            let sightings = sighting::read(catalog, &mut binder, &context, entry);
            observed.cover(catalog);
            effects::apply(catalog, observed, entry.node, &sightings);
            all.extend(sightings);
        }
    }
    all
}

/// Without fencing, a node that is offline is assumed to run nothing, unless a connection to it is still open. With
/// `shutdown-lock`, nothing is assumed: the resources of an absent node are meant to wait for it.
fn is_written_off(catalog: &Catalog, observed: &Observed, id: NodeId) -> bool {
    let node = catalog.node(id);
    let is_active = |unit| !observed.unit(unit).active.is_empty();
    let is_connected =
        node.connection.is_some_and(is_active) && node.container.is_none_or(is_active);
    !catalog.cluster.fencing
        && !catalog.cluster.shutdown_lock
        && observed.node(id).presence == Presence::Offline
        && !is_connected
}

/// The shutdown locks that the histories record, each with its time.
fn locks(entries: &[Entry<'_>]) -> Vec<(UnitId, NodeId, i64)> {
    let mut locks = Vec::new();
    for entry in entries {
        for (unit, history) in &entry.histories {
            let since = history.extra.iter().find(|it| it.0 == "shutdown-lock");
            let since = since.and_then(|it| it.1.parse().ok()).filter(|it| *it > 0);
            locks.extend(since.map(|since| (*unit, entry.node, since)));
        }
    }
    locks
}

/// Turns sightings, sorted by owner and node, into records.
fn file(catalog: &Catalog, observed: &mut Observed, sightings: Vec<Sighting<'_>>, now: i64) {
    for sighting in sightings {
        let (owner, node) = (observed.owners[sighting.unit.index()], sighting.node);
        let is_first = observed.records[owner.index()]
            .last()
            .is_none_or(|it| it.node != node);
        if sighting.reading.is_known {
            observed.known.insert(owner, node);
        }
        let can_clear = is_first
            && observed.unit(sighting.unit).managed
            && observed.node(node).is_reachable()
            && observed.node(node).shutdown.is_none()
            && observed.has_history(owner, node);
        if let Some(lapse) = sighting.lapse.filter(|_| can_clear) {
            observed.to_clear.push((sighting.unit, node, lapse));
        }
        sighting.expires_at.inspect(|it| observed.recheck(*it, now));
        observed.records[owner.index()].push(sighting.into_record(catalog));
    }
}

impl Observed {
    /// Adds the initial state of the units that the catalog has gained.
    fn cover(&mut self, catalog: &Catalog) {
        for id in (self.units.len()..catalog.units.len()).map(UnitId::at) {
            let spec = &catalog.unit(id).spec;
            self.units.push(UnitState {
                managed: spec.managed,
                maintenance: spec.maintenance,
                ..UnitState::default()
            });
            self.owners.push(names::owner(catalog, id));
            self.records.push(Vec::new());
        }
    }

    /// Notes a time at which the result changes, if it is in the future.
    fn recheck(&mut self, at: i64, now: i64) {
        if at > now {
            self.recheck_at = Some(self.recheck_at.map_or(at, |it| it.min(at)));
        }
    }
}

/// Whole seconds, rounded up.
fn seconds(ms: u64) -> i64 {
    i64::try_from(ms.div_ceil(1000)).unwrap_or(i64::MAX)
}
