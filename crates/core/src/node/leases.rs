//! This node's part in service leases (rule R10): it guards its addresses, and reports when its grants to a lost node have ended.

use std::collections::{BTreeMap, BTreeSet};

use super::Node;
use crate::api::event::Effect;
use crate::api::guard::Guard;
use crate::api::message::Message;
use crate::base::ids::{LogIndex, Millis, NodeName, base};
use crate::engine::EngineInput;
use crate::engine::grants::Policy;
use crate::engine::wire::GrantRequest;
use crate::manager::outbox::{Outbox, Purpose, To};
use crate::state::Presence;
use crate::state::entry::Entry;
use crate::state::leases::{ServiceLease, rightful_holder};

/// Between two reports or proposals that the log does not show yet.
const RETRY_MS: u64 = 100;
/// Between two looks at the disk, while a report waits for it.
const DISK_MS: u64 = 2;
/// A lease is extended in the kernel once it has grown by this part of its duration.
const EXTENSIONS: u64 = 10;
/// Under this name it is remembered on this boot that the kernel has a guard.
const GUARDED: &str = "guarded";

#[derive(Debug, Default)]
pub(super) struct Leases {
    /// The entry up to which `policy` follows the state.
    applied: Option<LogIndex>,
    policy: Policy,
    /// The lost nodes whose lease has not ended yet.
    awaited: Vec<NodeName>,
    /// The last entry that this node has had written to disk for them, or for its own terms.
    kept: LogIndex,
    /// What the shell was given last. `None` while the kernel has the guard of an earlier daemon.
    guard: Option<Guard>,
    /// The shell's last answer.
    enforced: Option<(LogIndex, Option<String>)>,
    /// Until then the guard waits for the first grant, so that it does not interrupt a running address.
    patient_until: Millis,
    report_at: Option<Millis>,
    /// The leader's tally: by lost node, the loss and the voters whose grants have ended.
    ended: BTreeMap<NodeName, (LogIndex, BTreeSet<NodeName>)>,
}

impl Leases {
    pub(super) fn remembered(records: &BTreeMap<String, Vec<u8>>) -> Self {
        let guard = (!records.contains_key(GUARDED)).then(Guard::default);
        Self {
            guard,
            ..Self::default()
        }
    }

    pub(super) fn deadline(&self) -> Millis {
        self.report_at.unwrap_or(Millis(u64::MAX))
    }

    /// Takes `Event::Guarded`.
    pub(super) fn guarded(&mut self, now: Millis, terms: LogIndex, error: Option<String>) {
        self.enforced = Some((terms, error));
        self.report_at = Some(now);
    }
}

impl Node {
    /// The lease of this boot.
    pub(super) fn service_lease(&self) -> Option<&ServiceLease> {
        let own = self.state.node(&self.name)?;
        own.lease
            .as_deref()
            .filter(|_| own.incarnation.boot == self.incarnation.boot)
    }

    pub(super) fn tend_leases(&mut self, out: &mut Outbox) {
        if self.leases.applied.replace(self.state.applied) != Some(self.state.applied) {
            self.follow_leases();
        }
        if let Some(guard) = self.changed_guard() {
            let had_any = self.leases.guard.as_ref().is_none_or(|it| !it.is_empty());
            if !had_any && !guard.is_empty() {
                out.remember(GUARDED, Vec::new());
            }
            self.leases.guard = Some(guard.clone());
            out.effect(Effect::Guard(guard));
        }
        let now = self.now.mono;
        if self.leases.report_at.is_some_and(|at| at <= now) {
            self.leases.report_at = self.report_leases(out);
        }
    }

    /// Tells the engine what to request and whom to refuse. A restarted daemon must do the same, so the entries are kept on disk.
    fn follow_leases(&mut self) {
        let own = self
            .service_lease()
            .filter(|it| !it.terms.resources.is_empty());
        let mut policy = Policy {
            request: own.map(|it| GrantRequest {
                epoch: it.ended_at,
                duration_ms: it.terms.duration_ms,
            }),
            voters: own.map(|it| it.terms.voters.clone()).unwrap_or_default(),
            epochs: BTreeMap::new(),
        };
        let mut last = self.service_lease().map(|it| it.set_at).unwrap_or_default();
        self.leases.awaited.clear();
        for (name, status) in self.state.nodes.iter().filter(|(_, it)| it.lease.is_some()) {
            let lease = status
                .lease
                .as_ref()
                .filter(|_| status.presence == Presence::Online);
            policy
                .epochs
                .insert(name.clone(), lease.map(|it| it.ended_at));
            if let Some(lost_at) = status.awaited_loss() {
                self.leases.awaited.push(name.clone());
                last = last.max(lost_at);
            }
        }
        if let (None, Some(request)) = (self.leases.policy.request, policy.request) {
            self.leases.patient_until = self.now.mono.plus(4 * request.duration_ms);
        }
        if policy != self.leases.policy {
            self.leases.policy = policy.clone();
            self.engine_step(EngineInput::Leases(policy));
        }
        if last > self.leases.kept {
            (self.leases.kept, self.leases.report_at) = (last, Some(self.now.mono));
            self.engine_step(EngineInput::KeepApplied(last));
        }
        if !self.leases.awaited.is_empty() {
            self.leases.report_at.get_or_insert(self.now.mono);
        }
    }

    /// The guard that the kernel should have, if it differs from the last one. A removed node keeps what it has.
    pub(super) fn changed_guard(&self) -> Option<Guard> {
        self.state.node(&self.name)?;
        let (last, mut guard) = (self.leases.guard.as_ref(), Guard::default());
        if let Some(lease) = self.service_lease() {
            guard.terms = lease.set_at;
            guard
                .addresses
                .extend(lease.revoked.values().filter_map(|it| it.address));
            for (id, address) in &lease.terms.resources {
                guard.addresses.extend(address);
                guard.held.extend(
                    address.filter(|_| rightful_holder(&self.state, id) == Some(&self.name)),
                );
            }
            for (id, listeners) in lease.terms.listeners.iter().flatten() {
                guard.addresses.extend(&listeners.addresses);
                guard.ports.extend(&listeners.ports);
                // A revoked instance of any resource may still lead clients to where they no longer belong.
                if lease.revoked.is_empty()
                    && self.state.held_by(&self.name).any(|held| base(held) == id)
                {
                    guard.held.extend(&listeners.addresses);
                    guard.held_ports.extend(&listeners.ports);
                }
            }
            if guard.holds_any() {
                let until = self
                    .engine
                    .as_ref()?
                    .grants()
                    .until(&self.name)
                    .unwrap_or_default();
                if until <= self.now.mono && self.now.mono < self.leases.patient_until {
                    return None;
                }
                let step_ms = lease.terms.duration_ms / EXTENSIONS;
                let is_recent = |known: &Millis| (*known..known.plus(step_ms)).contains(&until);
                guard.until = last.map(|it| it.until).filter(is_recent).unwrap_or(until);
            }
        }
        (last != Some(&guard)).then_some(guard)
    }

    /// Sends what the log does not show yet, and returns when to look again.
    fn report_leases(&self, out: &mut Outbox) -> Option<Millis> {
        let (engine, now) = (self.engine.as_ref()?, self.now.mono);
        if engine.applied_for_others() < self.leases.kept {
            return Some(now.plus(DISK_MS));
        }
        let mut next = Vec::new();
        if let (Some(lease), Some((terms, error))) =
            (self.service_lease(), self.leases.enforced.clone())
            && terms == lease.set_at
            && !lease.terms.resources.is_empty()
            && (lease.is_accepted, &lease.error) != (error.is_none(), &error)
        {
            let node = self.name.clone();
            out.propose(Purpose::Ledger, Entry::Guarded { node, terms, error });
            next.push(now.plus(lease.terms.duration_ms));
        }
        for node in self.leases.awaited.iter().cloned() {
            let status = self.state.node(&node)?;
            let (lost_at, lease) = (status.awaited_loss()?, status.accepted_lease()?);
            let ends = engine.grants().given_until(&node, lease.terms.duration_ms);
            if ends <= now {
                out.send(To::Leader, Message::GrantsEnded { node, lost_at });
            }
            next.push(if ends <= now {
                now.plus(RETRY_MS)
            } else {
                ends
            });
        }
        next.into_iter().min()
    }

    /// A leader has received `Message::GrantsEnded`.
    pub(super) fn grants_ended(
        &mut self,
        voter: NodeName,
        node: NodeName,
        lost_at: LogIndex,
        out: &mut Outbox,
    ) {
        let status = self
            .state
            .node(&node)
            .filter(|it| it.awaited_loss() == Some(lost_at));
        let Some(lease) = status
            .and_then(|it| it.accepted_lease())
            .filter(|_| self.controller.is_some())
        else {
            return;
        };
        let earlier = self.leases.ended.remove(&node).filter(|it| it.0 == lost_at);
        let mut voters = earlier.unwrap_or_default().1;
        voters.insert(voter);
        if lease.is_ended_by(&node, &voters) {
            let wall_ms = self.now.wall_ms;
            out.propose(
                Purpose::Record,
                Entry::LeaseEnded {
                    node,
                    lost_at,
                    voters,
                    wall_ms,
                },
            );
        } else {
            self.leases.ended.insert(node, (lost_at, voters));
        }
    }

    /// If the entry just applied has ended a node's lease, ends the connections to it and tells the watchers at once.
    pub(super) fn react_to_lease_end(&mut self, node: &NodeName, out: &mut Outbox) {
        let lease = self.state.node(node).and_then(|it| it.lease.as_ref());
        if lease.is_none_or(|it| it.ended_at != self.state.applied) {
            return;
        }
        self.show_at = Some(self.now.mono);
        if self
            .state
            .changes
            .back()
            .is_some_and(|it| self.is_fresh(it.wall_ms))
        {
            self.end_connections(node, out);
        }
    }
}
