//! What follows once all histories are known: thresholds, units on several nodes, locks, tickets, and who can be fenced.

use std::collections::BTreeMap;

use quorate_model::status::TicketState;

use super::sighting::Sighting;
use super::{Ban, BanCause, Observed, Presence, Ticket, Unclean, exit, seconds};

use crate::resolve::{Catalog, LossPolicy, MultipleActive, NoQuorum, NodeId, Requires, UnitId};
use crate::score::{self, Score, is_true};

/// Bans the units that have reached `migration-threshold`. The failures of a resource count for its container too.
pub(super) fn apply_thresholds(
    catalog: &Catalog,
    observed: &mut Observed,
    sightings: &[Sighting<'_>],
) {
    let mut sums = BTreeMap::<(UnitId, NodeId), Score>::new();
    let mut seen = None;
    for sighting in sightings.iter().filter(|it| it.count.sum > 0) {
        let owner = observed.owners[sighting.unit.index()];
        // Several histories of an anonymous clone on one node share one count.
        if seen.replace((owner, sighting.node)) == Some((owner, sighting.node)) {
            continue;
        }
        let unit = catalog.unit(sighting.unit);
        for id in std::iter::once(sighting.unit).chain(unit.container) {
            let sum = sums.entry((id, sighting.node)).or_default();
            *sum = score::add(*sum, sighting.count.sum);
        }
    }
    for ((unit, node), sum) in sums {
        let (spec, state) = (&catalog.unit(unit).spec, &mut observed.units[unit.index()]);
        if (1..=sum).contains(&spec.migration_threshold) && !state.failure_ignored {
            let cause = BanCause::Threshold(unit, sum);
            state.bans.push(Ban {
                node,
                everywhere: false,
                cause,
            });
        }
    }
}

/// Anonymous instances are interchangeable, so what bans one bans all, with the other members of a cloned group.
pub(super) fn share_bans(catalog: &Catalog, observed: &mut Observed) {
    for root in catalog.roots.iter().map(|it| catalog.scope(*it)) {
        if root.copies().is_none_or(|it| it.unique) {
            continue;
        }
        let instances = || {
            root.units
                .iter()
                .filter(|it| catalog.copies_of(**it).is_some())
        };
        let mut bans: Vec<Ban> = Vec::new();
        for unit in instances() {
            bans.append(&mut observed.units[unit.index()].bans);
        }
        for unit in instances().filter(|_| !bans.is_empty()) {
            observed.units[unit.index()].bans.clone_from(&bans);
        }
    }
}

/// Applies `multiple-active`.
pub(super) fn find_multiple(catalog: &Catalog, observed: &mut Observed) {
    for id in catalog.unit_ids() {
        let (unit, state) = (catalog.unit(id), observed.unit(id));
        let counts = |node: NodeId| {
            unit.spec.requires >= Requires::Lease || observed.node(node).unclean.is_none()
        };
        let mut nodes = state.active.iter().map(|it| it.0).filter(|it| counts(*it));
        let Some(node) = nodes.nth(1 + usize::from(state.migration.is_some())) else {
            continue;
        };
        let state = &mut observed.units[id.index()];
        (state.is_multiple, state.migration) = (true, None);
        match unit.spec.multiple_active {
            MultipleActive::StopOnly => state.bans.push(Ban {
                node,
                everywhere: true,
                cause: BanCause::MultiplyActive,
            }),
            MultipleActive::Block => {
                // A group with that setting is blocked as a whole.
                let parent = catalog.scope(unit.scope).parent.map(|it| catalog.scope(it));
                let group = parent.filter(|it| {
                    !it.members().is_empty()
                        && (it.meta.get("multiple-active"))
                            .is_some_and(|it| it.eq_ignore_ascii_case("block"))
                });
                for member in group.map_or(&[id][..], |it| &it.units) {
                    let state = &mut observed.units[member.index()];
                    (state.blocked, state.managed) = (true, false);
                }
            }
            MultipleActive::StopStart | MultipleActive::StopUnexpected => {}
        }
    }
}

/// Applies `shutdown-lock`. `recorded` has the locks in the histories, each with its time.
pub(super) fn apply_locks(
    catalog: &Catalog,
    observed: &mut Observed,
    recorded: &[(UnitId, NodeId, i64)],
    now: i64,
) {
    let limit = Some(seconds(catalog.cluster.shutdown_lock_limit_ms)).filter(|it| *it > 0);
    let can_be_locked = |id: UnitId| {
        let unit = catalog.unit(id);
        let agent = &unit.spec.agent;
        unit.instance.is_none() && !agent.is_fence_device() && !agent.is_connection()
    };
    for &(unit, node, since) in recorded.iter().filter(|it| can_be_locked(it.0)) {
        let state = &mut observed.units[unit.index()];
        let has_expired = limit.is_some_and(|it| now > since.saturating_add(it));
        if has_expired || !state.active.is_empty() {
            observed.to_unlock.push((unit, node));
        } else {
            state.lock = Some((node, since));
        }
    }
    for unit in catalog.unit_ids().filter(|it| can_be_locked(*it)) {
        if let [(node, _)] = observed.unit(unit).active[..]
            && let Some(since) = observed.node(node).shutdown
        {
            observed.units[unit.index()].lock = Some((node, since));
        }
        let lock = observed.unit(unit).lock;
        if lock.is_some_and(|(node, _)| observed.node(node).unclean.is_some()) {
            observed.units[unit.index()].lock = None;
        } else if let Some(((_, since), limit)) = lock.zip(limit) {
            observed.recheck(since.saturating_add(limit).saturating_add(1), now);
        }
    }
}

/// Reads the tickets, and applies `loss-policy=fence` and `freeze`.
pub(super) fn apply_tickets(catalog: &Catalog, observed: &mut Observed, tickets: &[TicketState]) {
    for ticket in tickets {
        let state = Ticket {
            granted: is_true(ticket.granted.as_deref()),
            standby: is_true(ticket.standby.as_deref()),
        };
        observed.tickets.insert((&ticket.id).into(), state);
    }
    for dependency in &catalog.tickets {
        let ticket = observed.tickets.get(&dependency.ticket);
        if ticket.is_some_and(|it| it.granted) {
            continue;
        }
        let units = &catalog.scope(dependency.scope).units;
        let is_active = units.iter().any(|it| !observed.unit(*it).active.is_empty());
        for unit in units
            .iter()
            .filter(|_| is_active && dependency.loss == LossPolicy::Freeze)
        {
            let state = &mut observed.units[unit.index()];
            (state.managed, state.frozen) = (false, true);
        }
        for unit in units
            .iter()
            .filter(|_| dependency.loss == LossPolicy::Fence)
        {
            let active = observed.units[unit.index()].active.iter();
            for (node, _) in active.filter(|it| dependency.role.is_none_or(|role| role == it.1)) {
                let unclean = &mut observed.nodes[node.index()].unclean;
                unclean.get_or_insert(Unclean::TicketLost(*unit));
            }
        }
    }
}

/// Blocks the units whose agent could not be run to stop them, on nodes that cannot be fenced: only an operator can help.
pub(super) fn block_unstoppable(catalog: &Catalog, observed: &mut Observed) {
    let units = catalog.units.iter().zip(&mut observed.units);
    for (_, state) in units.filter(|it| it.0.connects.is_none() || !catalog.cluster.fencing) {
        let has = |node, cause| {
            state
                .bans
                .iter()
                .any(|it| (it.node, it.cause) == (node, cause))
        };
        let is_stuck = |&(node, _): &(NodeId, _)| {
            !observed.nodes[node.index()].is_fenced
                && has(node, BanCause::StopFailed)
                && (exit::INVALID_HERE..=exit::NOT_INSTALLED)
                    .any(|rc| has(node, BanCause::Error(rc)))
        };
        if state.active.iter().any(is_stuck) {
            (state.failed, state.blocked, state.managed) = (true, true, false);
        }
    }
}

/// Decides which unclean nodes can be fenced. A partition without quorum may fence only its own members.
pub(super) fn allow_fencing(catalog: &Catalog, observed: &mut Observed) {
    let cluster = &catalog.cluster;
    // Fencing serves recovery, and a cluster that manages nothing recovers nothing.
    let mut units = catalog.units.iter().zip(&observed.units);
    let manages_any = units.any(|(unit, state)| unit.spec.managed && !state.maintenance)
        || catalog.units.is_empty() && !cluster.maintenance;
    let is_able = cluster.fencing && cluster.has_fence_device && manages_any;
    let may_fence_any = observed.has_quorum || cluster.no_quorum == NoQuorum::Ignore;
    for id in catalog
        .node_ids()
        .filter(|it| observed.node(*it).unclean.is_some())
        .collect::<Vec<_>>()
    {
        let (node, state) = (catalog.node(id), observed.node(id));
        let is_fenced = match (node.container, node.connection) {
            (Some(container), _) => {
                let host = state.host.map(|it| observed.node(it));
                observed.unit(container).managed
                    && host.is_none_or(|it| it.unclean.is_none() || it.is_fenced)
            }
            (None, None) if node.kind.is_remote() => false,
            (None, Some(connection)) if !observed.unit(connection).managed => false,
            (None, Some(_)) => is_able && may_fence_any,
            (None, None) => is_able && (may_fence_any || state.presence == Presence::Online),
        };
        observed.nodes[id.index()].is_fenced = is_fenced;
    }
}
