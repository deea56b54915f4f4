//! When a server may continue without a majority of its view: rule R11 in `docs/internals/safety.md`.
//!
//! There are two ways. `pc.bootstrap` makes any server the primary component. And Galera restores a primary component as soon as all
//! members of its last view are either present or evicted.

use crate::cluster::{Cluster, Host, Member};
use crate::record::Phase;
use crate::supervision::{Observation, Step};

impl Cluster {
    /// The UUID of the dead member in the server's view, if its eviction cannot restore a component that lacks transactions.
    /// The server may have left the primary component long ago, and not have reported that yet.
    pub(crate) fn member_to_evict<'s>(
        &self,
        name: &str,
        server: &'s Observation,
    ) -> Option<&'s str> {
        let is_dead = |member: &Member| {
            member.is_managed && (!member.phase().is_running() || member.host == Host::Isolated)
        };
        let mut dead = server.view.iter().filter(|(other, uuid)| {
            other != name
                && self.member(other).is_some_and(is_dead)
                && !server.unsupervised.contains(uuid)
        });
        // Two members can have been a majority without this server.
        let (Some((evicted, uuid)), None) = (dead.next(), dead.next()) else {
            return None;
        };
        // One can have continued alone after it had evicted a server that still runs.
        let may_be_left_behind = |other: &Member| {
            other.name != *evicted
                && matches!(other.host, Host::Fenced | Host::Isolated)
                && other.downtime.is_none()
        };
        // Until the log has its term, the others can bootstrap without this server.
        let has_term = self.member(name).is_some_and(Member::is_serving);
        (has_term && !self.servers.iter().any(may_be_left_behind)).then_some(uuid)
    }

    /// The step for a server outside the primary component, while no other server runs.
    pub(crate) fn step_alone(&self, name: &str, server: &Observation) -> Step {
        match self.member(name) {
            Some(own) if self.is_survivor(own, server) => match own.phase() {
                Phase::NonPrimary => Step::BecomePrimary,
                // This state of the log can be older than the loss of the primary component, and lack a member that had joined.
                _ => Step::Continue,
            },
            _ => Step::Restart,
        }
    }

    /// Whether no primary component can have existed without this server since its view was confirmed. It has then received every
    /// acknowledged transaction.
    fn is_survivor(&self, own: &Member, server: &Observation) -> bool {
        let Some(confirmed) = &server.confirmed else {
            return false;
        };
        let peer = match &confirmed.names[..] {
            [first, peer] if *first == own.name => peer,
            [peer, second] if *second == own.name => peer,
            _ => return false,
        };
        // One of two has no majority, unless a third member has joined it.
        let has_stayed_away = |member: &Member| {
            let before = confirmed.absence_of(&member.name);
            let is_same = before.is_some_and(|absence| absence.downtime == member.downtime);
            is_same && member.downtime.is_some() && member.is_managed
        };
        let mut others = (self.members()).filter(|it| it.name != own.name && it.name != *peer);
        // The peer can have continued alone if this server was voted out, or if its lease has ended. Both last until it is stopped.
        own.host == Host::Online
            && !server.is_inconsistent
            && self.member(peer).is_some_and(Member::is_fenced)
            && others.all(has_stayed_away)
            && server.view_names() == confirmed.names
    }
}
