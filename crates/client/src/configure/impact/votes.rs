//! Whether the cluster has quorum after a change.

use quorate_core::base::ids::NodeName;
use quorate_core::state::facts::{Quorum, is_fencing_enabled};
use quorate_core::state::{ClusterState, MemberRole, Presence, devices};
use serde::Serialize;

use crate::configure::Current;

/// The voting nodes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub(super) struct Votes {
    pub has_quorum: bool,
    online: usize,
    voters: usize,
}

/// Whether a member is online now, as far as the answering node can tell.
pub(super) fn is_online(current: &Current, node: &NodeName) -> bool {
    match current.local.peers.iter().find(|peer| peer.name == *node) {
        _ if node.0 == current.local.name => true,
        Some(peer) => peer.has_contact,
        None => current
            .state
            .node(node)
            .is_some_and(|it| it.presence == Presence::Online),
    }
}

impl Votes {
    pub fn now(current: &Current) -> Self {
        Self::after(current, &current.state, &[])
    }

    /// With the members of `state`, when these nodes are powered off.
    pub fn after(current: &Current, state: &ClusterState, fenced: &[NodeName]) -> Self {
        let voters_of = |state: &ClusterState| {
            let voters = state
                .members
                .iter()
                .filter(|(_, it)| it.role == MemberRole::Voter);
            Vec::from_iter(voters.map(|(name, _)| name.clone()))
        };
        let voters = voters_of(state);
        let is_left = |name: &&NodeName| is_online(current, name) && !fenced.contains(name);
        let online = voters.iter().filter(is_left).count();
        let lost: Vec<&NodeName> = fenced.iter().filter(|it| voters.contains(it)).collect();
        let has_quorum = match lost[..] {
            [] if voters == voters_of(&current.state) => current.local.has_quorum,
            // Of two voters one continues alone once a device has read the other's power as off.
            [peer] if (voters.len(), online) == (2, 1) => {
                is_fencing_enabled(state) && devices::gap(state, peer).is_none()
            }
            _ => 2 * online > voters.len(),
        };
        Self {
            has_quorum,
            online,
            voters: voters.len(),
        }
    }

    pub fn quorum(self) -> Quorum {
        match self.has_quorum {
            true => Quorum::Has,
            false => Quorum::Lost,
        }
    }

    /// One line that compares these votes with earlier ones.
    pub fn text(self, before: Self) -> String {
        let count = format!("{} of {} voting nodes", self.online, self.voters);
        let has_majority = 2 * self.online > self.voters;
        match (before.has_quorum, self.has_quorum) {
            (true, true) if self == before => {
                format!("Quorum is not affected: {count} are online.\n")
            }
            (true, true) if has_majority => format!("Quorum is kept: {count} remain online.\n"),
            (true, true) => format!("Quorum is kept by fencing: {count} remain online.\n"),
            (false, true) => format!("Quorum is regained: {count} remain online.\n"),
            (true, false) => format!(
                "WARNING: QUORUM IS LOST: only {count} remain online. Nothing is started or promoted until quorum is regained.\n"
            ),
            (false, false) => format!("The cluster still has no quorum: {count} are online.\n"),
        }
    }
}
