//! Service leases in the replicated state: what each covers, and what happens when one ends (rule R10).

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use minicbor::{Decode, Encode};
use quorate_model::lease::{self, VOTERS_MIN, covered};

use crate::api::service::Record;
use crate::base::bounds::detection_ms;
use crate::base::ids::{LogIndex, NodeName, base};
use crate::base::level::Level;
use crate::base::shared::Shared;
use crate::state::{ClusterState, Holder, NodeStatus, Presence, ResourceRecord};
use crate::state::{document, facts, services};

/// The code of the event that a lease has ended.
pub const ENDED: &str = "lease-ended";

/// The kernel's timers are too coarse for a shorter lease.
const LEASE_MS_MIN: u64 = 500;

/// What a node and the voters must agree on. Any change voids the node's acceptance.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct Terms {
    /// The primitives that it covers, each with its address if it has one.
    #[n(0)]
    pub resources: BTreeMap<String, Option<IpAddr>>,
    /// A majority of these grants it.
    #[n(1)]
    pub voters: BTreeSet<NodeName>,
    /// How long a grant lasts.
    #[n(2)]
    pub duration_ms: u64,
    /// By primitive. Since protocol version 4.
    #[n(3)]
    pub listeners: Option<BTreeMap<String, Listeners>>,
}

/// Where a node takes clients only under its lease, and while it runs the primitive.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct Listeners {
    /// TCP ports.
    #[n(0)]
    pub ports: BTreeSet<u16>,
    /// Loopback addresses.
    #[n(1)]
    pub addresses: BTreeSet<IpAddr>,
}

/// The service lease of one boot of a node.
#[derive(Debug, Clone, Default, PartialEq, Encode, Decode)]
pub struct ServiceLease {
    /// Its terms.
    #[n(0)]
    pub terms: Terms,
    /// The entry that set them.
    #[n(1)]
    pub set_at: LogIndex,
    /// The node's kernel enforces them.
    #[n(2)]
    pub is_accepted: bool,
    /// Why it does not.
    #[n(3)]
    pub error: Option<String>,
    /// The entry that records the node's loss, until it returns.
    #[n(4)]
    pub lost_at: Option<LogIndex>,
    /// The last entry that ended the lease. A node that has not applied it gets no grant.
    #[n(5)]
    pub ended_at: LogIndex,
    /// The instances that the node held then, until it has stopped them.
    #[n(6)]
    pub revoked: BTreeMap<String, Revoked>,
}

/// An instance that a node has lost the right to run.
#[derive(Debug, Clone, PartialEq, Encode, Decode)]
pub struct Revoked {
    /// Its address, which stays guarded whatever the terms become.
    #[n(0)]
    pub address: Option<IpAddr>,
    /// Its records, while the node is away. They return with the node, so that the instance is stopped.
    #[n(1)]
    records: Option<(Holder, Option<Shared<ResourceRecord>>)>,
}

impl ServiceLease {
    /// Whether these voters leave `holder` without a majority.
    #[must_use]
    pub fn is_ended_by(&self, holder: &NodeName, voters: &BTreeSet<NodeName>) -> bool {
        let all = &self.terms.voters;
        let ended = all.intersection(voters).filter(|it| *it != holder).count();
        2 * (all.len() - ended) <= all.len()
    }
}

impl NodeStatus {
    /// The lease that the others can rely on.
    #[must_use]
    pub fn accepted_lease(&self) -> Option<&ServiceLease> {
        self.lease.as_deref().filter(|it| it.is_accepted)
    }

    /// Whether it is lost and its lease has ended, so that its leased resources may start elsewhere.
    #[must_use]
    pub fn is_released(&self) -> bool {
        let has_ended = |lease: &ServiceLease| lease.lost_at.is_some_and(|at| at < lease.ended_at);
        self.presence == Presence::Lost && self.accepted_lease().is_some_and(has_ended)
    }

    /// Whether it is released from this primitive.
    #[must_use]
    pub fn is_released_from(&self, id: &str) -> bool {
        self.is_released()
            && self
                .lease
                .iter()
                .any(|it| it.terms.resources.contains_key(id))
    }

    /// The entry of its loss, while the end of its lease is awaited.
    pub(crate) fn awaited_loss(&self) -> Option<LogIndex> {
        let is_awaited = self.presence == Presence::Lost && !self.is_released();
        self.accepted_lease()?.lost_at.filter(|_| is_awaited)
    }

    /// Whether it must stop this instance before it may run it again.
    #[must_use]
    pub fn has_revoked(&self, id: &str) -> bool {
        self.lease
            .as_ref()
            .is_some_and(|it| it.revoked.contains_key(id))
    }
}

/// The primitives that leases cover. The search of the text spares most clusters the walk.
#[must_use]
pub fn resources(state: &ClusterState) -> BTreeMap<&str, Option<IpAddr>> {
    let may_have_any = state
        .document
        .text
        .as_bytes()
        .windows(5)
        .any(|it| it.eq_ignore_ascii_case(b"lease"));
    match may_have_any && facts::is_fencing_enabled(state) {
        true => covered(&state.configuration),
        false => BTreeMap::new(),
    }
}

/// Sets each node's terms after a change of the configuration, the members or a node. Those of a released node stay.
pub(super) fn set_terms(state: &mut ClusterState) {
    let mut leased = resources(state);
    if leased.is_empty() && state.nodes.values().all(|it| it.lease.is_none()) {
        return;
    }
    let voters = BTreeSet::from_iter(state.voters().map(|(name, _)| name.clone()));
    let unmanaged = facts::left_alone(&state.configuration);
    leased.retain(|id, _| voters.len() >= VOTERS_MIN && !unmanaged.contains(id));
    let configured_ms = state
        .option("detection-time")
        .and_then(document::milliseconds);
    let listeners = lease::listeners(&state.configuration).into_iter();
    let listeners = BTreeMap::from_iter(
        listeners
            .filter(|(id, _)| state.level >= Level::FOURTH && leased.contains_key(id))
            .map(|(id, lease::Listeners { ports, addresses })| {
                (id.to_owned(), Listeners { ports, addresses })
            }),
    );
    let terms = |(name, status): (&NodeName, &NodeStatus)| {
        // A remote member probes only the leader.
        let is_exempt =
            matches!(status.presence, Presence::Unseen | Presence::Left) || state.is_remote(name);
        if leased.is_empty() || is_exempt || facts::is_resting(state, name) {
            return Terms::default();
        }
        Terms {
            resources: leased
                .iter()
                .map(|(id, address)| ((*id).to_owned(), *address))
                .collect(),
            voters: voters.clone(),
            listeners: (!listeners.is_empty()).then(|| listeners.clone()),
            duration_ms: detection_ms(configured_ms.unwrap_or(status.own_detection_ms))
                .max(LEASE_MS_MIN),
        }
    };
    let all = Vec::from_iter(state.nodes.iter().map(terms));
    for (status, terms) in state.nodes.values_mut().zip(all) {
        let is_same = status
            .lease
            .as_ref()
            .map_or(terms.resources.is_empty(), |it| it.terms == terms);
        if state.level < Level::THIRD {
            status.lease = None;
        } else if status.is_released() {
            // A lower version cannot store them. The node has no lease, so its listeners stay closed until it returns.
            if let Some(lease) = status
                .lease
                .as_mut()
                .filter(|_| state.level < Level::FOURTH)
            {
                lease.terms.listeners = None;
            }
        } else if !is_same {
            let lease = status.lease.get_or_insert_default();
            (lease.terms, lease.set_at) = (terms, state.applied);
            (lease.is_accepted, lease.error) = (false, None);
        }
    }
}

/// Gives every node the lease that it would accept, for a cluster on paper.
pub fn assume_accepted(state: &mut ClusterState) {
    set_terms(state);
    for lease in state.nodes.values_mut().filter_map(|it| it.lease.as_mut()) {
        lease.is_accepted = true;
    }
}

/// Applies `Entry::Guarded`. A failure sets the terms again, so that a late copy of an acceptance is void.
pub(super) fn guarded(
    state: &mut ClusterState,
    node: &NodeName,
    terms: LogIndex,
    error: Option<String>,
) {
    let status = state.nodes.get_mut(node).filter(|it| !it.is_released());
    if let Some(lease) = status
        .and_then(|it| it.lease.as_mut())
        .filter(|it| it.set_at == terms)
    {
        if error.is_some() {
            lease.set_at = state.applied;
        }
        (lease.is_accepted, lease.error) = (error.is_none(), error);
    }
}

/// Applies `Entry::LeaseEnded`, and returns whether it stands.
pub(super) fn end(
    state: &mut ClusterState,
    node: &NodeName,
    lost_at: LogIndex,
    voters: &BTreeSet<NodeName>,
    wall_ms: i64,
) -> bool {
    let status = state
        .nodes
        .get_mut(node)
        .filter(|it| it.awaited_loss() == Some(lost_at));
    let Some(lease) = status
        .and_then(|it| it.lease.as_mut())
        .filter(|it| it.is_ended_by(node, voters))
    else {
        return false;
    };
    lease.ended_at = state.applied;
    update_revoked(state, node);
    let text =
        format!("the lease of {node} has ended; its leased resources do not wait for fencing");
    services::apply(
        state,
        node,
        Record::Event {
            code: ENDED.to_owned(),
            text,
        },
        wall_ms,
    );
    true
}

/// Sets aside what a released node holds under its lease, and forgets the revoked instances that a node has stopped.
pub(super) fn update_revoked(state: &mut ClusterState, node: &NodeName) {
    let Some(status) = state.nodes.get_mut(node) else {
        return;
    };
    let is_released = status.is_released();
    let Some(lease) = &mut status.lease else {
        return;
    };
    let is_held = |id: &String| {
        state
            .holders
            .get(id)
            .is_some_and(|it| it.contains_key(node))
    };
    lease
        .revoked
        .retain(|id, it| it.records.is_some() || is_held(id));
    if !is_released {
        return;
    }
    state.holders.retain(|id, nodes| {
        if let Some(&address) = lease.terms.resources.get(base(id))
            && let Some(holder) = nodes.remove(node)
        {
            let records = Some((holder, status.resources.remove(id)));
            lease
                .revoked
                .insert(id.clone(), Revoked { address, records });
        }
        !nodes.is_empty()
    });
    // A failure that would block a resource has no bearing on the other nodes any more.
    status
        .resources
        .retain(|id, _| !lease.terms.resources.contains_key(base(id)));
}

/// Puts back what was set aside.
pub(super) fn restore(state: &mut ClusterState, node: &NodeName) {
    let Some(status) = state.nodes.get_mut(node) else {
        return;
    };
    for (id, revoked) in status.lease.iter_mut().flat_map(|it| &mut it.revoked) {
        if let Some((holder, record)) = revoked.records.take() {
            state
                .holders
                .entry(id.clone())
                .or_default()
                .insert(node.clone(), holder);
            status.resources.extend(record.map(|it| (id.clone(), it)));
        }
    }
}

/// The node that may use a leased resource's address: its earliest holder that has not lost the right.
#[must_use]
pub fn rightful_holder<'s>(state: &'s ClusterState, id: &str) -> Option<&'s NodeName> {
    let holders = state
        .holders_of(id)
        .filter(|(name, _)| !state.node(name).is_some_and(|it| it.has_revoked(id)));
    holders
        .min_by_key(|(_, holder)| holder.index)
        .map(|(name, _)| name)
}
