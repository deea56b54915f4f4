//! What the history of a unit on a node means for that unit, its container and the node.

use super::sighting::Sighting;
use super::verdict::Response;
use super::{Ban, Observed, Presence, Recovery, Unclean, UnitState};
use crate::resolve::{Catalog, NodeId, Role, UnitId};

impl UnitState {
    /// Marks it as failed and in need of a restart.
    pub(super) fn fail(&mut self) {
        self.failed = true;
        self.recovery = Recovery::Restart;
    }

    /// Notes that it is or may be active on a node.
    pub(super) fn activate(&mut self, catalog: &Catalog, unit: UnitId, node: NodeId, role: Role) {
        let role = match role {
            Role::Started if catalog.is_promotable(unit) => Role::Unpromoted,
            role => role,
        };
        if self.role_on(node) == Role::Stopped {
            self.active.push((node, role));
        }
        self.role = self.role.max(role);
    }
}

/// Applies the histories of one node.
pub(super) fn apply(
    catalog: &Catalog,
    observed: &mut Observed,
    node: NodeId,
    sightings: &[Sighting<'_>],
) {
    for sighting in sightings
        .iter()
        .filter(|it| it.reading.role != Role::Stopped)
    {
        let unit = &mut observed.units[sighting.unit.index()];
        unit.activate(catalog, sighting.unit, node, sighting.reading.role);
        if observed.nodes[node.index()].maintenance {
            (unit.managed, unit.maintenance) = (false, true);
        }
        if unit.managed {
            contradict(catalog, observed, sighting.unit, node);
        }
    }
    // Fencing recovers whatever has failed on the node, but not the nodes and containers behind it.
    for sighting in sightings {
        let is_doomed = observed.node(node).unclean.is_some();
        let (unit, reading) = (
            &mut observed.units[sighting.unit.index()],
            &sighting.reading,
        );
        unit.failure_ignored |= reading.failure_ignored;
        unit.must_not_promote |= reading.has_failed_promotion();
        unit.pending = unit.pending.or(reading.pending.map(|it| (node, it)));
        let bans = reading.bans.iter();
        unit.bans.extend(bans.map(|&(cause, everywhere)| Ban {
            node,
            everywhere,
            cause,
        }));
        match reading.response() {
            Some(response @ (Response::Reconnect | Response::RestartContainer)) => {
                respond(catalog, observed, sighting, response);
            }
            Some(response) if !is_doomed => respond(catalog, observed, sighting, response),
            _ => {}
        }
    }
}

/// A unit that is active on a node that is down shows that the node did not go down in order.
fn contradict(catalog: &Catalog, observed: &mut Observed, unit: UnitId, node: NodeId) {
    let connection = catalog.node(node).connection.map(|it| observed.unit(it));
    let is_closed = connection.is_some_and(|it| it.active.is_empty() && !it.failed);
    let state = &mut observed.nodes[node.index()];
    if state.presence != Presence::Offline {
        return;
    }
    if let Some(container) = catalog.node(node).container {
        observed.units[unit.index()].fail();
        fail_guest(observed, node, container);
    } else if catalog.cluster.fencing && is_closed {
        state.is_unconfirmed = true;
    } else if catalog.cluster.fencing {
        state.unclean.get_or_insert(Unclean::StillActive(unit));
    }
}

/// Restarting its container is how a guest is fenced.
pub(super) fn fail_guest(observed: &mut Observed, node: NodeId, container: UnitId) {
    let container = &mut observed.units[container.index()];
    if container.managed {
        container.fail();
        observed.nodes[node.index()].unclean = Some(Unclean::GuestFailed);
    }
}

fn respond(
    catalog: &Catalog,
    observed: &mut Observed,
    sighting: &Sighting<'_>,
    response: Response,
) {
    let (id, node) = (sighting.unit, sighting.node);
    let (unit, is_active) = (catalog.unit(id), sighting.reading.role != Role::Stopped);
    let state = &mut observed.units[id.index()];
    match response {
        Response::Ignore => {}
        Response::Demote => {
            state.failed = true;
            state.recovery = state.recovery.max(Recovery::Demote);
        }
        Response::Block => (state.failed, state.blocked, state.managed) = (true, true, false),
        Response::Reconnect | Response::RestartContainer => state.fail(),
        _ if is_active => state.fail(),
        _ => {}
    }
    let there = &mut observed.nodes[node.index()];
    match (response, catalog.node(node).container, unit.container) {
        (Response::Standby, ..) => {
            there.standby = true;
            there.standby_on_fail.get_or_insert(id);
        }
        (Response::Fence, Some(container), _) => fail_guest(observed, node, container),
        (Response::Fence, ..) => {
            there.unclean.get_or_insert(Unclean::Failed(id));
        }
        (Response::RestartContainer, _, Some(container)) => {
            let container = &mut observed.units[container.index()];
            container.recovery = container.recovery.max(Recovery::RestartFor(id));
        }
        (Response::Reconnect, ..) => {
            let remote = unit.connects.map(|it| &mut observed.nodes[it.index()]);
            if let Some(remote) =
                remote.filter(|it| catalog.cluster.fencing && it.fenced_at.is_none())
            {
                remote.unclean.get_or_insert(Unclean::ConnectionFailed);
            }
        }
        _ => {}
    }
    if let Some(connection) = catalog
        .node(node)
        .connection
        .filter(|_| sighting.reading.was_cut_off())
    {
        observed.units[connection.index()].fail();
    }
}
