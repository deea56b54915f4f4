//! The end of the quiet phase: the cluster takes one more change, every machine hears of it, and whoever is to vote has a vote.
//!
//! That everything runs proves none of it: what runs needs no log until something changes.

use std::collections::BTreeMap;

use crate::checkers::lag::Lag;
use quorate_core::base::ids::NodeName;
use quorate_core::base::level::Level;
use quorate_core::state::{ClusterState, MemberRole};

use super::World;
use crate::time::Time;
use crate::truth::Host;

/// What clients have learnt of it.
#[derive(Debug, Default)]
pub(crate) struct LastChange {
    /// Its place in the log, once somebody was told that it is there.
    place: Option<u64>,
    /// Who has no vote by the state of each machine that knows of it.
    voteless: BTreeMap<Host, Vec<Host>>,
    /// The revision that the configuration has of all resources' parameters.
    pub(super) revision: Option<String>,
    /// When every node was asked for all that was acknowledged.
    pub(super) compared_at: Option<Time>,
}

/// All resources have the same one.
fn revision(configuration: &str) -> Option<String> {
    let (_, rest) = configuration.split_once("revision=")?;
    let digits = rest.trim_start_matches('"').chars();
    Some(digits.take_while(char::is_ascii_digit).collect())
}

impl World<'_> {
    /// A client asks for it until it is taken.
    pub(super) fn last_change_is_asked_for(&mut self) {
        if self.last_change.place.is_none() {
            self.changes();
        }
    }

    /// A change was acknowledged while everything runs.
    pub(super) fn last_change_is_taken(&mut self, index: u64) {
        if self.steady_since.is_some() {
            self.last_change.place.get_or_insert(index);
        }
    }

    /// A machine shows its state, and by that whether it knows of the change, and who votes.
    pub(super) fn last_change_is_shown(&mut self, host: Host, state: &[u8], index: u64) {
        let is_known = self.last_change.voteless.get(&host);
        let is_settled = is_known.is_some_and(Vec::is_empty);
        if is_settled || self.last_change.place.is_none_or(|place| index < place) {
            return;
        }
        if let Ok(state) = ClusterState::decode_at(Level::REHEARSED, state) {
            let voteless = self.voteless(&state);
            self.last_change.voteless.insert(host, voteless);
            self.last_change.revision = revision(&state.document.text);
        }
    }

    /// Machines that are to have a vote, and have none by this state.
    pub(super) fn voteless(&self, state: &ClusterState) -> Vec<Host> {
        let votes = |host: &Host| {
            let member = state.members.get(&NodeName(host.to_string()));
            member.is_some_and(|member| member.role == MemberRole::Voter)
        };
        let shape = &self.scenario.shape;
        let voters = self.truth.hosts().filter(|host| !shape.is_remote(*host));
        voters.filter(|host| !votes(host)).collect()
    }

    /// What is missing still, one sentence.
    pub(super) fn last_change_lacks(&self) -> Option<String> {
        let last = &self.last_change;
        if last.place.is_none() {
            return Some(Lag::NoChanges.to_string());
        }
        self.truth
            .hosts()
            .find_map(|host| match last.voteless.get(&host) {
                None => Some(Lag::Behind(host).to_string()),
                Some(voteless) => voteless
                    .first()
                    .map(|voteless| Lag::Voteless(*voteless, host).to_string()),
            })
    }
}
