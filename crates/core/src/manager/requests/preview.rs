//! What a request would change, without a cluster.

use std::collections::BTreeMap;

use super::Requests;
use crate::api::admin::{LocalView, Request, Response};
use crate::base::ids::{LogIndex, Millis, NodeName, Now};
use crate::manager::outbox::Outbox;
use crate::manager::world::World;
use crate::state::ClusterState;

/// The state after the leader has checked and logged a request. It is unchanged if the request needs no log entry.
///
/// # Errors
/// The response that the leader would give instead: a refusal, or that there is nothing to do.
pub fn preview(
    state: &ClusterState,
    local: &LocalView,
    request: Request,
) -> Result<ClusterState, Box<Response>> {
    let world = World {
        name: &NodeName(local.name.clone()),
        incarnation: local.incarnation,
        state,
        contacts: &BTreeMap::new(),
        now: Now {
            mono: Millis(0),
            wall_ms: local.wall_ms,
        },
        is_outstanding: false,
        is_calm: false,
        plans_are_long: false,
        heard: Millis(0),
        lease_until: None,
        detection_ms: 0,
        usual_detection_ms: 0,
        leads: Some(local.term),
        blocked: &[],
        former_members: &[],
        is_changing_members: false,
    };
    let mut after = state.clone();
    if let Some((_, entry)) =
        Requests::default().proposal(0, request, &world, &mut Outbox::default())?
    {
        let payload = state.level.write(entry.encode());
        crate::state::apply::apply(
            &mut after,
            LogIndex(state.applied.0 + 1),
            local.term,
            &payload,
        );
    }
    Ok(after)
}
