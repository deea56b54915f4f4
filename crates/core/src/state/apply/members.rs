//! Members: who is admitted, and what the consensus says of them.

use std::collections::BTreeSet;

use super::nodes::release;
use super::{Change, void};
use crate::api::members;
use crate::api::reason::{NodeEvent, Refusal};
use crate::api::start::Founder;
use crate::base::ids::{LogIndex, NodeName, RaftId};
use crate::base::level::Level;
use crate::state::{ClusterState, Member, NodeStatus, Presence, facts, leases};

/// Admitted a moment ago, but the consensus had no quorum for it: asked for again, with the same certificate, it needs no
/// second token.
pub(crate) fn is_repeated(state: &ClusterState, node: &Founder) -> bool {
    state.members.get(&node.name).is_some_and(|member| {
        member.raft_id == RaftId(0)
            && !node.fingerprint.is_empty()
            && member.fingerprint == node.fingerprint
    })
}

/// Why a join token lets nobody in at that time, if it does not.
pub(crate) fn token_problem(
    state: &ClusterState,
    token_hash: &str,
    wall_ms: i64,
) -> Option<Refusal> {
    match state.tokens.get(token_hash) {
        Some(end) if *end > wall_ms => None,
        Some(_) => Some(Refusal::TokenExpired),
        None => Some(Refusal::TokenUnknown),
    }
}

pub(super) fn admit(
    state: &mut ClusterState,
    node: &Founder,
    token_hash: &str,
    wall_ms: i64,
) -> Vec<Change> {
    if is_repeated(state, node) {
        return Vec::new();
    }
    if let Some(why) = token_problem(state, token_hash, wall_ms) {
        return void(why);
    }
    // One that the consensus never took in (the leader changed meanwhile) may try again.
    let known = state.members.get(&node.name);
    if known.is_some_and(|member| member.raft_id != RaftId(0)) {
        return void(Refusal::NameTaken {
            node: node.name.clone(),
        });
    }
    state.tokens.remove(token_hash);
    let member = Member {
        raft_id: RaftId(0),
        joined_wall_ms: wall_ms,
        ..Member::new(node)
    };
    state.members.insert(node.name.clone(), member);
    state.nodes.insert(
        node.name.clone(),
        NodeStatus {
            since_wall_ms: wall_ms,
            presence: Presence::Left,
            reason: NodeEvent::NotStarted.stored(),
            ..NodeStatus::default()
        },
    );
    vec![Change::Members]
}

/// A removal releases what its node holds, so it must hold nothing. Whoever asked for it could not see what was on its way
/// into the log; here the log's order decides, and what comes later does not stand (`intents_stand`).
pub(super) fn retire(state: &mut ClusterState, index: LogIndex, node: &NodeName) -> Vec<Change> {
    let held: Vec<&str> = state.held_by(node).collect();
    if !held.is_empty() {
        return void(Refusal::HasResources {
            node: node.clone(),
            resources: held.join(", "),
        });
    }
    let Some(status) = state.nodes.get_mut(node) else {
        return void(Refusal::NotMember { node: node.clone() });
    };
    status.retired_at = Some(index);
    vec![Change::Status]
}

/// The removal came to nothing.
pub(super) fn keep(state: &mut ClusterState, node: &NodeName, retired_at: LogIndex) -> Vec<Change> {
    let status = state.nodes.get_mut(node);
    let Some(status) = status.filter(|status| status.retired_at == Some(retired_at)) else {
        return void(Refusal::Stale);
    };
    status.retired_at = None;
    vec![Change::Status]
}

/// Takes over the members as the consensus has them: numbers, parts, addresses.
pub fn apply_members(
    state: &mut ClusterState,
    index: LogIndex,
    members: &[members::Member],
    level: Level,
) -> Vec<Change> {
    state.applied = state.applied.max(index);
    let basis = |state: &ClusterState| {
        (
            state.level,
            Vec::from_iter(state.voters().map(|it| it.0.clone())),
        )
    };
    let earlier = basis(state);
    let had_fallback = facts::has_watchdog_fallback(state);
    if level < Level::SECOND && state.level >= Level::SECOND {
        crate::state::dampening::end(state);
        super::unheard::begin(state);
    }
    if std::mem::replace(&mut state.level, level) < Level::SECOND {
        crate::state::promises::loosen(state, |_| true);
    }
    if level < Level::THIRD {
        crate::state::services::end(state);
    }
    if level < Level::FOURTH {
        (state.nodes.values_mut()).for_each(NodeStatus::forget_fourth_level);
        if let Some(history) = &mut state.services {
            (history.notices, history.restorable) = (None, None);
        }
    }
    if level < Level::REHEARSED {
        // What the lower level cannot say is dropped, on every node at the same entry.
        state.rehearsed = 0;
    }
    let there: BTreeSet<&NodeName> = members.iter().map(|member| &member.name).collect();
    let gone: Vec<NodeName> = state
        .members
        .iter()
        .filter(|(name, member)| member.raft_id != RaftId(0) && !there.contains(name))
        .map(|(name, _)| name.clone())
        .collect();
    for name in gone {
        state.members.remove(&name);
        state.nodes.remove(&name);
        release(state, &name);
    }
    for theirs in members {
        let member = state.members.entry(theirs.name.clone()).or_default();
        member.raft_id = theirs.raft_id;
        member.speaks = theirs.speaks;
        member.addresses.clone_from(&theirs.addresses);
        member.role = theirs.role;
        state.nodes.entry(theirs.name.clone()).or_default();
    }
    // Other changes arrive in batches, and again after a restart, so their index differs between nodes.
    if basis(state) != earlier {
        leases::set_terms(state);
    }
    if had_fallback && !facts::has_watchdog_fallback(state) {
        crate::state::promises::loosen(state, |_| true);
    }
    vec![Change::Members]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_newcomer_that_the_consensus_did_not_take_yet_needs_no_second_token() {
        let mut state = ClusterState::default();
        state.tokens.insert("secret".to_owned(), 1_000);
        let node = |fingerprint: &str| Founder {
            name: NodeName::from("n3"),
            fingerprint: fingerprint.to_owned(),
            raft_id: RaftId(0),
            addresses: Vec::new(),
            is_witness: false,
            is_remote: false,
        };
        assert!(matches!(
            admit(&mut state, &node("a"), "secret", 1)[..],
            [Change::Members]
        ));
        assert!(admit(&mut state, &node("a"), "secret", 2).is_empty());
        assert!(matches!(
            admit(&mut state, &node("b"), "secret", 3)[..],
            [Change::Void(_)]
        ));
        // A token that nobody has used is worth nothing after its end.
        state.tokens.insert("late".to_owned(), 1_000);
        let mut newcomer = node("c");
        newcomer.name = NodeName::from("n4");
        let refused = admit(&mut state, &newcomer, "late", 1_000);
        let expired = Change::Void(Refusal::TokenExpired);
        assert_eq!(refused, [expired]);
        assert!(!state.members.contains_key(&newcomer.name));
        assert!(matches!(
            admit(&mut state, &newcomer, "late", 999)[..],
            [Change::Members]
        ));
    }
}
