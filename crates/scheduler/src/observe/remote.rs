//! The state of remote, guest and bundle nodes, which follows from that of their connections and containers.

use super::{Ban, BanCause, Observed, Presence, Unclean, effects};
use crate::resolve::{Catalog, NodeId};

/// Sets the state of a node behind a connection. The histories of the nodes that may host it must have been applied.
pub(super) fn derive(catalog: &Catalog, observed: &mut Observed, id: NodeId) {
    let node = catalog.node(id);
    let Some(connection) = node.connection else {
        return;
    };
    let is_up = |unit| {
        let state = observed.unit(unit);
        !state.active.is_empty() && !state.failed
    };
    let host = node.container.and_then(|it| observed.unit(it).node());
    let is_host_lost = host.is_some_and(|it| observed.node(it).unclean.is_some());
    let is_online = is_up(connection) && node.container.is_none_or(is_up) && !is_host_lost;
    let is_unmanaged =
        !catalog.unit(connection).spec.managed || observed.unit(connection).maintenance;
    let state = &mut observed.nodes[id.index()];
    state.host = host;
    state.maintenance |= is_unmanaged;
    if is_online {
        state.presence = Presence::Online;
    }
    if state.shutdown.is_some() {
        observed.units[connection.index()].bans.push(Ban {
            node: id,
            everywhere: true,
            cause: BanCause::Shutdown,
        });
    }
    match node.container {
        Some(container) if observed.unit(container).failed => {
            effects::fail_guest(observed, id, container);
        }
        Some(_) if is_host_lost => observed.nodes[id.index()].unclean = Some(Unclean::GuestFailed),
        _ => {}
    }
}
