//! Proposals of the manager: entries and changes of the members.

use super::{Engine, EngineOutput, PAYLOAD_BYTES_MAX};
use crate::api::members::MemberChange;
use crate::api::reason::Refusal;
use crate::base::ids::{Boot, Incarnation, NodeName, Session, Tag};
use crate::base::level::Level;
use crate::engine::roster::Role;
use crate::engine::wire::entry::{
    Certificate, Change, ChangeKind, Forget, LevelChange, Origin, Payload, Record,
};
use crate::engine::wire::{Body, Forward};

/// Proposals that await their answer.
const PROPOSALS_MAX: usize = 4_096;
/// Changes of the members that wait for their turn.
const CHANGES_MAX: usize = 64;
/// Detection times after which nothing is known of a proposal any more.
const PATIENCE: u64 = 10;

/// What became of a change at the head of the queue.
enum Turn {
    /// It is in the log.
    Taken,
    /// Something else must happen first.
    Later,
}

impl Engine {
    pub(super) fn propose(&mut self, tag: Tag, payload: Vec<u8>, level: Level) {
        if payload.len() > PAYLOAD_BYTES_MAX {
            self.drop_proposal(tag, Refusal::EntryTooLarge, false);
            return;
        }
        if self.proposals.len() >= PROPOSALS_MAX {
            self.drop_proposal(tag, Refusal::Busy, false);
            return;
        }
        let role = self.consensus.role();
        if role.leads {
            let origin = self.origin(tag);
            if self.propose_payload(origin, payload, level) {
                self.proposals.insert(tag, self.now);
            } else {
                self.drop_proposal(tag, Refusal::LogUnavailable, false);
            }
            return;
        }
        match self.name_of(role.leader) {
            Some(leader) if self.start_batch.is_none() && !self.is_removed => {
                self.proposals.insert(tag, self.now);
                let forward = Forward {
                    tag,
                    payload,
                    level,
                };
                self.send(&leader, None, Body::Forward(forward));
            }
            _ => self.drop_proposal(tag, Refusal::NotForwarded, false),
        }
    }

    pub(super) fn origin(&self, tag: Tag) -> Origin {
        Origin {
            raft_id: self.id,
            session: self.life.incarnation.session,
            tag,
        }
    }

    pub(super) fn propose_payload(&mut self, origin: Origin, bytes: Vec<u8>, level: Level) -> bool {
        let record = Record::Payload(Payload {
            origin,
            bytes,
            level,
        });
        self.consensus.propose(record.encode())
    }

    pub(super) fn drop_proposal(&mut self, tag: Tag, reason: Refusal, maybe_committed: bool) {
        self.outputs.push(EngineOutput::ProposalDropped {
            tag,
            reason,
            maybe_committed,
        });
    }

    /// The leader or the term changed: what is under way may or may not be committed.
    pub(super) fn forget_proposals(&mut self) {
        for tag in std::mem::take(&mut self.proposals).into_keys() {
            self.drop_proposal(tag, Refusal::LeaderChanged, true);
        }
        for (tag, _) in std::mem::take(&mut self.changes) {
            self.drop_proposal(tag, Refusal::NotLeader, false);
        }
    }

    pub(super) fn expire_proposals(&mut self) {
        let patience = self.settings.detection_ms * PATIENCE;
        let late: Vec<Tag> = self
            .proposals
            .iter()
            .filter(|(_, since)| self.now.since(**since) >= patience)
            .map(|(&tag, _)| tag)
            .collect();
        for tag in late {
            self.proposals.remove(&tag);
            self.drop_proposal(tag, Refusal::TimedOut, true);
        }
    }

    pub(super) fn request_change(&mut self, tag: Tag, change: MemberChange) {
        if self.leads().is_none() {
            self.drop_proposal(tag, Refusal::NotLeader, false);
        } else if self.changes.len() >= CHANGES_MAX {
            self.drop_proposal(tag, Refusal::Busy, false);
        } else {
            self.changes.push_back((tag, change));
        }
    }

    /// Takes the next change of the members in hand, if the configuration is at rest.
    pub(super) fn next_change(&mut self) {
        while self.consensus.can_change() {
            let Some((tag, change)) = self.changes.pop_front() else {
                return;
            };
            match self.take_turn(tag, &change) {
                Ok(Turn::Taken) => {
                    self.proposals.insert(tag, self.now);
                }
                Ok(Turn::Later) => return self.changes.push_front((tag, change)),
                Err(reason) => self.drop_proposal(tag, reason, false),
            }
        }
    }

    fn take_turn(&mut self, tag: Tag, change: &MemberChange) -> Result<Turn, Refusal> {
        if !self.has_lease() {
            return Err(Refusal::QuorumSilent);
        }
        if !self.hears_quorum() {
            return Ok(Turn::Later);
        }
        match change {
            MemberChange::AddLearner {
                name,
                addresses,
                promote,
            } => self.add(tag, name, addresses, *promote),
            MemberChange::Promote { name } => self.promote(tag, name),
            MemberChange::Demote {
                name,
                boot,
                session,
            } => self.demote(tag, name, *boot, *session),
            MemberChange::Remove { name, is_off } => self.remove(tag, name, *is_off),
            MemberChange::Level { hold } => self.hold_level(tag, *hold),
        }
    }

    fn add(
        &mut self,
        tag: Tag,
        name: &NodeName,
        addresses: &[String],
        promote: bool,
    ) -> Result<Turn, Refusal> {
        if *name == self.name {
            return Err(Refusal::NameOfLeader { node: name.clone() });
        }
        if let Some((id, record)) = self.roster.by_name(name) {
            if record.role == Role::Returning {
                self.forget(id, Origin::default());
            } else if record.incarnation.is_none() && record.addresses == addresses {
                // Asked for twice, since the first answer was late: one of them is being given its number just now.
                return Err(Refusal::JustAdmitted { node: name.clone() });
            } else if !self.propose_removal(id, name, None, Origin::default()) {
                return Err(Refusal::CannotReplace { node: name.clone() });
            }
            return Ok(Turn::Later);
        }
        let mut change = Change::new(
            ChangeKind::AddLearner,
            self.roster.next_raft_id.max(1),
            name,
        );
        (change.addresses, change.promote) = (addresses.to_vec(), promote);
        Ok(self.change(tag, change))
    }

    fn promote(&mut self, tag: Tag, name: &NodeName) -> Result<Turn, Refusal> {
        match self.roster.by_name(name) {
            Some((id, record)) if record.role == Role::Learner => {
                let mut change = Change::new(ChangeKind::AddVoter, id, name);
                change.addresses.clone_from(&record.addresses);
                Ok(self.change(tag, change))
            }
            _ => Err(Refusal::NotLearner { node: name.clone() }),
        }
    }

    /// An ordinary change: a majority commits it, of two both, and it is in force when it is applied (R6).
    fn demote(
        &mut self,
        tag: Tag,
        name: &NodeName,
        boot: Boot,
        session: Option<Session>,
    ) -> Result<Turn, Refusal> {
        let voter = self
            .roster
            .by_name(name)
            .filter(|(id, record)| *id != self.id && record.role == Role::Voter);
        let Some((id, record)) = voter else {
            return Err(Refusal::NotVoter { node: name.clone() });
        };
        let has_ended = |life: Incarnation| {
            life.boot == boot && session.is_none_or(|session| life.session == session)
        };
        // The log may not know yet that it is back.
        let is_back = |met: crate::engine::Life| met.start > record.start;
        if !record.incarnation.is_some_and(has_ended)
            || self.contacts.life(name).is_some_and(is_back)
        {
            return Err(Refusal::VoterRestarted { node: name.clone() });
        }
        if !self.others_answer(id, name)? {
            return Ok(Turn::Later);
        }
        let mut change = Change::new(ChangeKind::AddLearner, id, name);
        (change.addresses, change.promote) = (record.addresses.clone(), true);
        Ok(self.change(tag, change))
    }

    fn remove(&mut self, tag: Tag, name: &NodeName, is_off: bool) -> Result<Turn, Refusal> {
        let Some((id, record)) = self.roster.by_name(name) else {
            return Err(Refusal::NotMember { node: name.clone() });
        };
        if record.role == Role::Returning {
            self.forget(id, self.origin(tag));
            return Ok(Turn::Taken);
        }
        if id == self.id {
            let next = self.voters.iter().copied().find(|voter| {
                *voter != id
                    && self
                        .name_of(*voter)
                        .is_some_and(|n| self.contacts.is_met(&n))
            });
            self.consensus
                .transfer(next.ok_or(Refusal::NoSuccessor { node: name.clone() })?);
            return Err(Refusal::HandedOver);
        }
        if record.role == Role::Voter && !self.others_answer(id, name)? {
            return Ok(Turn::Later);
        }
        let origin = self.origin(tag);
        let is_off = is_off && !self.contacts.is_met(name);
        let proof = is_off.then(Certificate::vouched);
        match self.propose_removal(id, name, proof, origin) {
            true => Ok(Turn::Taken),
            false => Err(Refusal::LastVoter { node: name.clone() }),
        }
    }

    /// Whether a majority of the other voters has answered the last probes; an error if that majority is lost. An earlier change
    /// may have altered this since the request was made.
    fn others_answer(&self, gone: u64, node: &NodeName) -> Result<bool, Refusal> {
        let mut left = self.roster.voters();
        left.retain(|voter| *voter != gone);
        // Who died a moment ago is not lost yet, and nobody could take the change back.
        if !self.most(&left, |name| self.contacts.is_met(name)) {
            return Err(Refusal::VoteNeeded { node: node.clone() });
        }
        Ok(self.most(&left, |name| self.has_just_answered(name)))
    }

    pub(super) fn has_lease(&self) -> bool {
        let until = self.leader_lease_until();
        until.is_some_and(|until| until > self.now)
    }

    /// R2: a change that cannot be committed would keep the survivor of a pair from fencing its peer. The lease still lasts when that one
    /// has just died; its next answer is missed sooner.
    pub(super) fn hears_quorum(&self) -> bool {
        self.most(&self.voters, |name| self.has_just_answered(name))
    }

    pub(super) fn has_just_answered(&self, name: &NodeName) -> bool {
        let within_ms = self.probe_interval_ms() * 5 / 4;
        self.contacts.is_met(name) && !self.contacts.is_late(name, self.now, within_ms)
    }

    /// Whether this holds for a majority of these voters, of which this node is one in any case.
    fn most(&self, voters: &[u64], holds: impl Fn(&NodeName) -> bool) -> bool {
        let counts = |voter: &&u64| {
            **voter == self.id || self.name_of(**voter).is_some_and(|name| holds(&name))
        };
        voters.iter().filter(counts).count() * 2 > voters.len()
    }

    fn propose_removal(
        &mut self,
        id: u64,
        name: &NodeName,
        proof: Option<Certificate>,
        origin: Origin,
    ) -> bool {
        self.consensus.propose_change(&Change {
            certificate: proof,
            origin,
            ..Change::new(ChangeKind::Remove, id, name)
        })
    }

    fn forget(&mut self, id: u64, origin: Origin) {
        if self.proposed.forgotten.contains(&id) {
            return;
        }
        let record = Record::Forget(Forget {
            raft_id: id,
            origin,
        });
        if self.consensus.propose(record.encode()) {
            self.proposed.forgotten.insert(id);
        }
    }

    /// An operator holds the cluster's level, or lets it go.
    fn hold_level(&mut self, tag: Tag, hold: Option<Level>) -> Result<Turn, Refusal> {
        let away = self
            .roster
            .members
            .values()
            .find(|record| record.name != self.name && !self.contacts.is_met(&record.name));
        // Who is away would come back with a disk that the older version cannot read.
        if hold.is_some_and(|level| level < self.roster.level)
            && let Some(away) = away
        {
            return Err(Refusal::DowngradeOffline {
                node: away.name.clone(),
            });
        }
        let record = Record::Level(LevelChange {
            level: hold.unwrap_or(self.roster.level),
            is_held: hold.is_some(),
            origin: self.origin(tag),
        });
        let is_proposed = self.consensus.propose(record.encode());
        is_proposed
            .then_some(Turn::Taken)
            .ok_or(Refusal::LogUnavailable)
    }

    fn change(&mut self, tag: Tag, mut change: Change) -> Turn {
        change.origin = self.origin(tag);
        match self.consensus.propose_change(&change) {
            true => Turn::Taken,
            false => Turn::Later,
        }
    }
}
