//! What holds for the replicated state after every entry.

use crate::base::invariants::{Checked, require};
use crate::state::{
    CHANGES_MAX, ClusterState, DETECTIONS_MAX, FENCING_HISTORY_MAX, INCIDENTS_MAX, LEDGER_MAX,
    MANAGED_SINCE_MAX, NodeStatus, Presence, RECENT_MAX, TOKENS_MAX,
};

impl ClusterState {
    /// Checks the invariants, in time proportional to the number of members and holders.
    ///
    /// # Errors
    /// The first one that does not hold.
    pub fn check_invariants(&self) -> Checked {
        let has_status = |name| self.nodes.contains_key(name);
        require(
            self.members.keys().all(has_status),
            "every member has a status",
        )?;
        let sizes = [
            (self.fencing.len(), FENCING_HISTORY_MAX),
            (self.ledger.len(), LEDGER_MAX),
            (self.incidents.len(), INCIDENTS_MAX),
            (self.changes.len(), CHANGES_MAX),
            (self.tokens.len(), TOKENS_MAX),
            (self.detections.len(), DETECTIONS_MAX),
            (self.managed_since.len(), MANAGED_SINCE_MAX),
        ];
        require(
            sizes.iter().all(|(size, most)| size <= most),
            "the histories are within their limits",
        )?;
        let last = self.ledger.back();
        require(
            last.is_none_or(|last| last.number < self.next_transition),
            "no transition number is used twice",
        )?;
        for status in self.nodes.values() {
            self.check_node(status)?;
        }
        self.check_holders()
    }

    fn check_node(&self, status: &NodeStatus) -> Checked {
        let certificate = status.certificate.as_ref();
        let is_certified = certificate.is_some_and(|it| it.boot == status.incarnation.boot);
        require(
            status.presence != Presence::Fenced || is_certified,
            "a fenced node has a certificate for its boot",
        )?;
        require(
            status.presence != Presence::Online || !is_certified && status.distrusted.is_empty(),
            "a boot that was fenced is never online again",
        )?;
        let keeps_something =
            status.runs_on || status.awaits_fencing || !status.left_alone.is_empty();
        require(
            status.presence == Presence::Lost || !keeps_something,
            "only a lost node is expected to keep resources running",
        )?;
        let has_promises = self.has_promises();
        require(
            match status.promised {
                Some(_) => has_promises,
                None => !has_promises || status.presence != Presence::Online,
            },
            "from level 2 on, and only then, every online node has a promise",
        )?;
        let entries = [
            status.booted_at,
            status.ended_at,
            status.back_at,
            status.unblocked_at,
            status.shortened_at,
            status.undeviced_at,
            status
                .promised
                .as_ref()
                .map_or(status.booted_at, |it| it.index),
        ];
        require(
            entries.iter().all(|index| *index <= self.applied),
            "a status refers only to applied entries",
        )?;
        require(
            status.recent.len() <= RECENT_MAX,
            "the recent results are within their limit",
        )
    }

    fn check_holders(&self) -> Checked {
        for holders in self.holders.values() {
            require(!holders.is_empty(), "a held resource has a holder")?;
            for (name, holder) in holders {
                let status = self.node(name);
                require(
                    status.is_some_and(|status| status.incarnation.boot == holder.boot),
                    "a holder is the current boot of a known node",
                )?;
                require(
                    status.is_some_and(|status| status.presence != Presence::Fenced),
                    "a fenced node holds nothing",
                )?;
                require(
                    holder.index <= self.applied,
                    "a holder refers only to applied entries",
                )?;
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::ids::{Boot, LogIndex};
    use crate::state::{Holder, Member};

    fn running() -> ClusterState {
        let status = NodeStatus {
            presence: Presence::Online,
            ..NodeStatus::default()
        };
        ClusterState {
            members: [("n1".into(), Member::default())].into(),
            nodes: [("n1".into(), status)].into(),
            holders: [("db".to_owned(), [("n1".into(), Holder::default())].into())].into(),
            ..ClusterState::default()
        }
    }

    #[test]
    fn a_status_that_contradicts_the_rest_is_found() {
        assert_eq!(running().check_invariants(), Ok(()));
        let changes: [fn(&mut NodeStatus); 4] = [
            |status| status.presence = Presence::Fenced,
            |status| status.incarnation.boot = Boot(2),
            |status| status.runs_on = true,
            |status| status.booted_at = LogIndex(1),
        ];
        for (number, change) in changes.into_iter().enumerate() {
            let mut state = running();
            state.nodes.values_mut().for_each(change);
            assert!(state.check_invariants().is_err(), "change {number}");
        }
    }
}
