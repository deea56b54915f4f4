//! A node that returns after its lease has ended stops what it held, and the copies that took over keep running.

use quorate_model::cib::{Configuration, Extra};
use quorate_model::lease::NODE_ATTRIBUTE;

use super::{move_constraint, set_meta};
use crate::base::ids::base;
use crate::state::{ClusterState, MoveRecord, NodeStatus, Presence};

/// Bans each revoked instance from its node until it has stopped there.
pub(super) fn ban(configuration: &mut Configuration, state: &ClusterState) {
    for (node, status) in state
        .nodes
        .iter()
        .filter(|(_, it)| it.presence == Presence::Online)
    {
        for id in status.lease.iter().flat_map(|it| it.revoked.keys()) {
            let ban = MoveRecord {
                resource: base(id).to_owned(),
                node: node.clone(),
                score: "-INFINITY".to_owned(),
                expires_wall_ms: None,
                who: String::new(),
            };
            let name = format!("lease-ended-{}-on-{node}", base(id));
            configuration
                .constraints
                .push(move_constraint(&state.configuration, &name, &ban));
            set_meta(
                configuration,
                ("multiple-active", "stop_unexpected"),
                |it| it.id == base(id),
            );
        }
    }
}

/// The attribute that tells the scheduler what a node's lease covers.
pub(super) fn coverage(status: &NodeStatus) -> Extra {
    let lease = status
        .accepted_lease()
        .filter(|_| status.presence == Presence::Online || status.is_released());
    let ids =
        lease.map(|it| Vec::from_iter(it.terms.resources.keys().map(String::as_str)).join(" "));
    Extra::from_iter(ids.map(|ids| (NODE_ATTRIBUTE.to_owned(), ids)))
}
