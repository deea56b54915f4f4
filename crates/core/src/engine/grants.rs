//! Service leases between peers (rule R10). A request travels with each probe, and a grant with its answer. No leader is involved.

use std::collections::{BTreeMap, BTreeSet};

use crate::base::ids::{LogIndex, Millis, NodeName};
use crate::base::lease::on_any_clock;
use crate::base::seeded::{self, Bug};
use crate::engine::wire::GrantRequest;

/// A daemon that is about to restart requests this many times the usual duration. No grant counts for longer.
const RESTART_FACTOR: u64 = 4;

/// What the replicated state says about leases.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Policy {
    /// What this node requests.
    pub request: Option<GrantRequest>,
    /// A majority of these must grant it.
    pub voters: BTreeSet<NodeName>,
    /// By peer: the earliest [`GrantRequest::epoch`] that is granted. `None` refuses all, and a peer that is not listed gets all.
    pub epochs: BTreeMap<NodeName, Option<LogIndex>>,
}

/// The grants that this node has given and received.
#[derive(Debug, Default)]
pub struct Grants {
    policy: Policy,
    started: Millis,
    is_restarting: bool,
    /// When the last grant to each peer ends.
    given: BTreeMap<NodeName, Millis>,
    /// From each peer: when the request was sent, and for how long it was granted.
    received: BTreeMap<NodeName, (Millis, u64)>,
}

impl Grants {
    /// At the start of a daemon.
    #[must_use]
    pub fn new(now: Millis) -> Self {
        Self {
            started: now,
            ..Self::default()
        }
    }

    /// Replaces the policy, and returns whether this node's request has changed.
    pub fn follow(&mut self, policy: Policy) -> bool {
        let earlier = std::mem::replace(&mut self.policy, policy);
        earlier.request != self.policy.request
    }

    /// Requests longer grants from now on.
    pub fn prepare_restart(&mut self) {
        self.is_restarting = true;
    }

    /// The request for the next probe.
    #[must_use]
    pub fn request(&self) -> Option<GrantRequest> {
        let factor = if self.is_restarting {
            RESTART_FACTOR
        } else {
            1
        };
        self.policy.request.map(|it| GrantRequest {
            duration_ms: it.duration_ms * factor,
            ..it
        })
    }

    /// Decides on a peer's request, and returns the duration that is granted.
    pub fn grant(&mut self, now: Millis, peer: &NodeName, request: GrantRequest) -> Option<u64> {
        let is_current = |epoch: &Option<LogIndex>| epoch.is_some_and(|it| it <= request.epoch);
        if !self.policy.epochs.get(peer).is_none_or(is_current)
            && !seeded::has(Bug::LostNodeGranted)
        {
            return None;
        }
        let ends = self.given.entry(peer.clone()).or_default();
        *ends = now.plus(on_any_clock(request.duration_ms)).max(*ends);
        Some(request.duration_ms)
    }

    /// A peer has granted the request that was sent at `sent`.
    pub fn receive(&mut self, peer: &NodeName, sent: Millis, duration_ms: u64) {
        let known = self.received.entry(peer.clone()).or_default();
        *known = (sent, duration_ms).max(*known);
    }

    /// When the lease of this node, `own`, ends.
    #[must_use]
    pub fn until(&self, own: &NodeName) -> Option<Millis> {
        let longest_ms = self.policy.request?.duration_ms * RESTART_FACTOR;
        let end = |voter| match voter == own {
            true => Some(Millis(u64::MAX)),
            false => self
                .received
                .get(voter)
                .map(|(sent, ms)| sent.plus(longest_ms.min(*ms))),
        };
        let mut ends = Vec::from_iter(self.policy.voters.iter().filter_map(end));
        ends.sort_unstable_by(|a, b| b.cmp(a));
        ends.get(self.policy.voters.len() / 2).copied()
    }

    /// When all grants to a peer with leases of this duration have ended. An earlier daemon may have given one just before this start.
    #[must_use]
    pub fn given_until(&self, peer: &NodeName, duration_ms: u64) -> Millis {
        let forgotten = self
            .started
            .plus(on_any_clock(duration_ms * RESTART_FACTOR));
        self.given
            .get(peer)
            .map_or(forgotten, |it| forgotten.max(*it))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const REQUEST: GrantRequest = GrantRequest {
        epoch: LogIndex(5),
        duration_ms: 1_000,
    };

    #[test]
    fn a_lease_ends_with_the_grant_that_completes_the_majority() {
        let [a, b, c, d, e] = ["a", "b", "c", "d", "e"].map(NodeName::from);
        let mut grants = Grants::new(Millis(0));
        let voters = [a.clone(), b.clone(), c.clone(), d.clone(), e].into();
        grants.follow(Policy {
            request: Some(REQUEST),
            voters,
            ..Policy::default()
        });
        grants.receive(&b, Millis(100), 1_000);
        grants.receive(&"learner".into(), Millis(100), 1_000);
        assert_eq!(grants.until(&a), None);
        grants.receive(&c, Millis(200), u64::MAX);
        assert_eq!(grants.until(&a), Some(Millis(1_100)));
        grants.receive(&d, Millis(300), u64::MAX);
        assert_eq!(grants.until(&a), Some(Millis(4_200)));
    }

    #[test]
    fn a_lost_or_outdated_peer_gets_no_grant() {
        let peer = NodeName::from("b");
        for (epoch, granted, ends) in [
            (None, None, 4_081),
            (Some(6), None, 4_081),
            (Some(5), Some(1_000), 10_021),
        ] {
            let mut grants = Grants::new(Millis(0));
            grants.follow(Policy {
                epochs: [(peer.clone(), epoch.map(LogIndex))].into(),
                ..Policy::default()
            });
            assert_eq!(grants.grant(Millis(9_000), &peer, REQUEST), granted);
            assert_eq!(grants.given_until(&peer, 1_000), Millis(ends));
        }
    }
}
