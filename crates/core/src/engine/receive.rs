//! Frames of peers: who may say what.

use super::{Concerned, Engine, EngineInput, EngineOutput};
use crate::api::event::{Link, LogLevel};
use crate::api::reason::{self, Halt};
use crate::api::start::Founder;
use crate::base::bounds::push_bounded;
use crate::base::ids::{Boot, Millis, NodeName, RaftId};
use crate::base::lease::lease_ms;
use crate::engine::consensus::guard::Unfit;
use crate::engine::contact::Life;
use crate::engine::wire::raft_message::{Kind, RaftMessage};
use crate::engine::wire::{Answer, Body, Chunk, Forward, Frame, Probe, Refusal, extent};

/// Whether a sender takes part.
enum Standing {
    /// It does.
    Peer,
    /// It is turned away.
    Refused(Refusal),
    /// It must not exist any more.
    Ghost,
    /// Not a word to it.
    Unknown,
}

/// Members that a node without a log listens to, at most.
const FIRST_CONTACTS_MAX: usize = 2_000;
/// Members remembered before the log tells of them.
const STRANGERS_MAX: usize = 64;

/// Proposals of other nodes that are remembered: one that comes again is in the log already.
const FORWARDED_MAX: usize = 1_024;

impl Engine {
    pub(super) fn receive(&mut self, from: &NodeName, link: Link, bytes: &[u8]) {
        let frame = match Frame::decode(bytes) {
            Ok(frame) => frame,
            Err(error) => {
                self.log(
                    LogLevel::Debug,
                    format!("Ignored a frame from {from}: {error}."),
                );
                return;
            }
        };
        if let Body::Refusal(refusal, life) = frame.body {
            if life.is_none_or(|life| life == self.life.incarnation) {
                self.refused(from, &frame, (refusal, life.is_some()));
            }
            return;
        }
        match self.judge(from, &frame) {
            Standing::Peer => {
                self.concerned = self.concerned.max(Concerned::One(frame.raft_id));
                let is_strange = !self.roster.members.is_empty()
                    && !self.roster.members.contains_key(&frame.raft_id);
                if is_strange && self.strangers.len() < STRANGERS_MAX {
                    self.strangers.insert(frame.raft_id, from.clone());
                }
                // What it refused this node for is over, or it would refuse again.
                if !matches!(frame.body, Body::Probe(_)) {
                    self.refusals.remove(from);
                }
                // After a restart, an old copy's probes have a later number and pass. But it has removed itself, and never answers.
                if matches!(frame.body, Body::Answer(_)) {
                    self.stale_peers.remove(from);
                }
                self.take(from, link, frame);
            }
            Standing::Refused(refusal) => {
                if matches!(frame.body, Body::Probe(_)) {
                    if refusal == Refusal::Stale {
                        self.stale_peers
                            .retain(|name| self.roster.by_name(name).is_some());
                        self.stale_peers.insert(from.clone());
                    }
                    let refusal = Body::Refusal(refusal, Some(frame.incarnation));
                    self.send(from, Some(link), refusal);
                } else if matches!(frame.body, Body::RemovalAcknowledged(_)) {
                    self.removal_acknowledged(frame.raft_id);
                }
                if refusal == Refusal::OtherLineage {
                    self.refusals
                        .insert(from.clone(), (Refusal::OtherLineage, self.now));
                }
            }
            Standing::Ghost => self.ghost(from, &frame),
            Standing::Unknown => {}
        }
    }

    /// A frame of a boot that a certificate says is dead. Only an answer to a fresh nonce proves that it lives:
    /// other frames may have been on their way since before.
    fn ghost(&mut self, from: &NodeName, frame: &Frame) {
        let Body::Answer(answer) = &frame.body else {
            return;
        };
        let detection_ms = self.settings.detection_ms;
        let proof = self
            .contacts
            .take_nonce(self.now, detection_ms, from, answer.nonce);
        let Some((_, sent)) = proof else { return };
        // It may have answered just before it was switched off, what was asked before that was known.
        let boot = frame.incarnation.boot;
        let ended = self.ended.get(from).filter(|(ended, _)| *ended == boot);
        if ended.is_some_and(|(_, at)| sent <= *at) {
            return;
        }
        let refusal = Body::Refusal(Refusal::Ghost, Some(frame.incarnation));
        self.send(from, None, refusal);
        self.outputs.push(EngineOutput::FencingDisproved {
            target: from.clone(),
            boot,
        });
    }

    fn judge(&self, from: &NodeName, frame: &Frame) -> Standing {
        if *from == self.name || frame.raft_id == 0 || frame.raft_id == self.id {
            return Standing::Unknown;
        }
        if frame.lineage != self.lineage {
            return Standing::Refused(Refusal::OtherLineage);
        }
        if self.roster.members.is_empty() {
            // A node that joins knows only whom it was told of.
            let is_contact = self
                .first_contacts
                .iter()
                .any(|contact| contact.name == *from && contact.raft_id.0 == frame.raft_id);
            return if is_contact {
                Standing::Peer
            } else {
                Standing::Unknown
            };
        }
        let Some(record) = self.roster.members.get(&frame.raft_id) else {
            if frame.raft_id < self.roster.next_raft_id {
                return Standing::Refused(Refusal::Removed);
            }
            // Who was removed is connected until it has heard that, and may give itself any number. It is not told so: it may have joined
            // again, which the log has yet to tell this node.
            let is_it = |it: &Founder| it.name == *from && it.raft_id.0 == frame.raft_id;
            if self.roster.has_left(from) && !self.first_contacts.iter().any(is_it) {
                return Standing::Unknown;
            }
            // A member that this node does not know yet: the log will tell.
            return Standing::Peer;
        };
        if record.name != *from {
            return Standing::Refused(Refusal::OtherName);
        }
        if record.fenced_boot == Some(frame.incarnation.boot) {
            return Standing::Ghost;
        }
        let known = [
            record.incarnation.map(|incarnation| Life {
                incarnation,
                start: record.start,
                speaks: record.speaks,
            }),
            self.contacts.life(from),
        ];
        for life in known.into_iter().flatten() {
            let is_older = frame.start < life.start;
            let is_copy =
                frame.start == life.start && frame.incarnation.session != life.incarnation.session;
            if is_older || is_copy {
                return Standing::Refused(Refusal::Stale);
            }
        }
        Standing::Peer
    }

    fn take(&mut self, from: &NodeName, link: Link, frame: Frame) {
        let id = frame.raft_id;
        match frame.body {
            Body::Probe(probe) => {
                let boot = frame.incarnation.boot;
                self.answer_probe(from, link, id, boot, &probe);
            }
            Body::Answer(answer) => {
                let life = Life {
                    incarnation: frame.incarnation,
                    start: frame.start,
                    speaks: answer.speaks,
                };
                self.take_answer(from, id, life, &answer);
            }
            Body::Raft(message) => {
                self.peer_speaks(from, frame.incarnation.boot);
                self.take_raft(from, id, &message);
            }
            Body::Chunk(part) => self.take_part(from, id, &part),
            Body::ChunkReceived(progress) => self.chunk_received(id, &progress),
            Body::Forward(forward) => {
                self.take_forward(from, id, frame.incarnation.session, forward);
            }
            Body::ForwardRefused(tag) => {
                if self.proposals.remove(&tag).is_some() {
                    self.drop_proposal(tag, reason::Refusal::NotLeader, false);
                }
            }
            Body::Manager(bytes) => self.outputs.push(EngineOutput::Message {
                from: from.clone(),
                bytes,
            }),
            Body::RemovalAcknowledged(Some(removal)) => self.removal_is_committed(id, removal),
            Body::RemovalAcknowledged(None) | Body::Refusal(..) => {}
        }
    }

    /// R4: a later life of the peer takes part in the log before a nonce was answered: what was asked against the
    /// earlier life is void, or this node would go on alone with what it has just promised to its peer. And who speaks
    /// again after a silence is about to answer.
    fn peer_speaks(&mut self, from: &NodeName, boot: Boot) {
        if self.pair_peer_name().as_ref() != Some(from) {
            return;
        }
        let until = self.now.plus(self.settings.detection_ms);

        self.pair.heard(boot, until, &mut self.outputs);
    }

    fn answer_probe(&mut self, from: &NodeName, link: Link, id: u64, boot: Boot, probe: &Probe) {
        if self.is_removed {
            return self.tell_removal(from, link);
        }
        if self.name > *from {
            self.contacts.follow_turn(from, link);
        }
        let role = self.consensus.role();
        // Only a term that is on disk counts: this node will never vote in an older one.
        let follows =
            !role.leads && role.leader == id && role.term == self.consensus.durable_term();
        if follows {
            self.succession.supporting(self.now);
        }
        let remaining = self
            .leader_lease_until()
            .map(|until| until.since(self.now))
            .filter(|remaining| *remaining > 0)
            // Whoever is lost is counted as gone after a lease and its watchdog's time: its questions may get through all the same.
            .filter(|_| !self.contacts.is_lost(from))
            // Whose power was read as off has been given up, and what it held runs elsewhere: it must begin nothing more.
            .filter(|_| self.ended.get(from).is_none_or(|(ended, _)| *ended != boot));
        let applied = self.consensus.applied_for_others();
        let answer = Answer {
            nonce: probe.nonce,
            follows_term: if follows { role.term } else { 0 },
            lease_ms: remaining,
            speaks: self.life.speaks,
            leader: self.leader_for(from, id, probe),
            addresses: self.moved_to().filter(|_| role.leader == id),
            applied,
            writing_ms: self.writing_ms(),
            applied_term: self.consensus.log().term_at(applied),
            granted_ms: probe
                .lease
                .and_then(|it| self.grants.grant(self.now, from, it)),
        };
        self.send(from, Some(link), Body::Answer(answer));
    }

    /// The leader as a node must know it whose log does not tell of that one yet, if that is a third one: its links refuse whom it does
    /// not know.
    fn leader_for(&self, from: &NodeName, asking: u64, probe: &Probe) -> Option<Founder> {
        let leader = self.consensus.role().leader;
        let started_in = self.started_in.get(&leader).copied();
        let started_in = started_in.unwrap_or(self.consensus.applied());
        let applied = self.contacts.applied_by(from);
        let may_know = !probe.is_new && applied.is_some_and(|applied| applied >= started_in);
        if may_know || leader == self.id || leader == asking {
            return None;
        }
        let record = self.roster.members.get(&leader)?;
        Some(Founder {
            name: record.name.clone(),
            raft_id: RaftId(leader),
            addresses: record.addresses.clone(),
            fingerprint: String::new(),
            is_witness: false,
            is_remote: false,
        })
    }

    /// A node hears who leads now, and its log does not tell of that one yet: it listens to it, too.
    fn hear_of_leader(&mut self, leader: &Founder) {
        let is_known = self
            .first_contacts
            .iter()
            .any(|contact| contact.raft_id == leader.raft_id);
        if !self.roster.may_know(leader.raft_id)
            && !is_known
            && leader.name != self.name
            && self.first_contacts.len() < FIRST_CONTACTS_MAX
        {
            self.first_contacts.push(leader.clone());
            self.announce_peers();
        }
    }

    fn take_answer(&mut self, from: &NodeName, id: u64, life: Life, answer: &Answer) {
        let detection_ms = self.settings.detection_ms;
        let was_lost = self.contacts.is_lost(from) && self.contacts.life(from).is_some();
        let sent = self.contacts.answered(
            self.now,
            detection_ms,
            from,
            answer.nonce,
            life,
            &mut self.outputs,
        );

        let Some(sent) = sent else { return };
        if let Some(duration_ms) = answer.granted_ms {
            self.grants.receive(from, sent, duration_ms);
        }
        if was_lost && self.voters.contains(&id) {
            self.consensus.voter_returned();
        }
        self.may_be_undead(from, life.incarnation.boot, sent);
        if self.pair_peer_name().as_ref() == Some(from) {
            self.pair.answered(life.incarnation.boot, sent);
        }
        self.contacts
            .has_told(from, answer.applied, answer.writing_ms);
        self.compare(from, answer);
        if let Some(leader) = &answer.leader {
            self.hear_of_leader(leader);
        }
        if let Some(addresses) = &answer.addresses {
            self.commit_addresses(id, addresses);
        }
        if answer.follows_term > 0 {
            self.contacts.supports(from, answer.follows_term, sent);
        }
        let role = self.consensus.role();
        if let Some(remaining) = answer.lease_ms
            && !role.leads
            && role.leader == id
            && sent >= self.woke
        {
            self.lease
                .extend(role.term, sent, remaining, lease_ms(detection_ms));
        }
    }

    /// Who answers what it was asked after its power had been read as off was never off. (A boot that a pair's certificate
    /// names is turned away before: `ghost`.)
    fn may_be_undead(&mut self, from: &NodeName, boot: Boot, sent: Millis) {
        let Some(&(ended, at)) = self.ended.get(from) else {
            return;
        };
        if ended != boot {
            self.ended.remove(from);
        } else if sent > at && self.leads().is_some() {
            // Once is enough.
            self.ended.insert(from.clone(), (boot, Millis(u64::MAX)));
            self.outputs.push(EngineOutput::FencingDisproved {
                target: from.clone(),
                boot,
            });
        }
    }

    fn take_raft(&mut self, from: &NodeName, id: u64, message: &RaftMessage) {
        if self.is_removed || self.start_batch.is_some() {
            return;
        }
        if let Some(peer) = self.pair_mode_peer()
            && peer != id
            && !matches!(
                message.kind,
                Kind::AppendResponse
                    | Kind::HeartbeatResponse
                    | Kind::RequestVoteResponse
                    | Kind::RequestPreVoteResponse
            )
        {
            // R2: in pair mode votes and appends of any third are dropped.
            return;
        }
        if message.kind == Kind::RequestVoteResponse && !message.reject {
            self.succession
                .voted(self.now, message.term, id, message.quiet_ms);
        }
        if let Err(unfit) = self.consensus.step(message.to_library(id)) {
            self.log(
                LogLevel::Error,
                format!("Rejected a message from {from}: {unfit}."),
            );
            if matches!(unfit, Unfit::LogTooShort { .. }) {
                // An old state of the disk: what it promised since is forgotten, its votes among it.
                self.remove_self();
            }
        }
    }

    /// R2: the peer, while this node is one of two voters, the pair's record names its present life, and no
    /// configuration entry is pending: then it may replace the peer's vote, and listens to no third.
    ///
    /// After a start it may not, and must listen: the peer may have gone on alone, taken another voter in and handed the
    /// lead to it.
    pub(super) fn pair_mode_peer(&self) -> Option<u64> {
        let peer = self.pair_peer()?;
        let own = (self.id, self.life.incarnation);
        let is_named = self
            .roster
            .pair
            .as_ref()
            .is_some_and(|pair| pair.lives.contains(&own));
        (is_named && !self.consensus.has_configuration_above()).then_some(peer)
    }

    fn take_part(&mut self, from: &NodeName, id: u64, part: &Chunk) {
        let role = self.consensus.role();
        let is_third = self.pair_mode_peer().is_some_and(|peer| peer != id);
        if self.is_removed || self.start_batch.is_some() || is_third || part.term < role.term {
            return;
        }
        let Some((progress, message)) = self.transfers.part(id, self.id, part) else {
            return;
        };
        if let Some(message) = &message
            && let Some(unfit) = self.unfit(from, &message.get_snapshot().data)
        {
            // Not acknowledged: the leader would send the same again at once, and so for ever.

            if self.roster.members.is_empty() || role.leader == id {
                // This version is too old: there is nothing that it could do here, and whoever looks after it must read why.
                self.halt(unfit);
            } else {
                self.log(LogLevel::Error, format!("Ignored a snapshot: {unfit}."));
            }
            return;
        }
        self.send(from, None, Body::ChunkReceived(progress));
        if let Some(message) = message
            && let Err(unfit) = self.consensus.step(message)
        {
            self.log(
                LogLevel::Error,
                format!("Rejected a snapshot from {from}: {unfit}."),
            );
        }
    }

    /// Why this version cannot go on with a snapshot, if it cannot.
    fn unfit(&self, from: &NodeName, snapshot: &[u8]) -> Option<Halt> {
        let rejected = |error| Halt::SnapshotRejected {
            from: from.clone(),
            error,
        };
        let speaks = self.life.speaks;
        if let Some(why) = extent::refuses(self.state_bytes_max, snapshot) {
            return Some(rejected(why));
        }
        match super::begin::decode_content(snapshot) {
            Ok(content) if content.roster.level <= speaks => {
                // Behind the level, which its first byte is.
                let manager = content.manager.as_deref().and_then(|bytes| bytes.get(1..));
                manager
                    .and_then(|state| extent::refuses(self.state_bytes_max, state))
                    .map(rejected)
            }
            Ok(content) => Some(Halt::VersionTooOld {
                detail: speaks.too_old_for(content.roster.level),
            }),
            Err(_) => Some(Halt::UnreadableSnapshot { from: from.clone() }),
        }
    }

    fn take_forward(
        &mut self,
        from: &NodeName,
        id: u64,
        session: crate::base::ids::Session,
        forward: Forward,
    ) {
        let origin = crate::engine::wire::entry::Origin {
            raft_id: id,
            session,
            tag: forward.tag,
        };
        let name = (id, session, forward.tag);
        if self.forwarded.contains(&name) {
            // A late copy would undo what was written since.
            return;
        }
        if !self.propose_payload(origin, forward.payload, forward.level) {
            self.send(from, None, Body::ForwardRefused(forward.tag));
            return;
        }
        push_bounded(&mut self.forwarded, FORWARDED_MAX, name);
    }

    /// `is_own_life`: it was said of this very life, and not of an earlier one.
    fn refused(&mut self, from: &NodeName, frame: &Frame, (refusal, is_own_life): (Refusal, bool)) {
        let is_known = self.roster.by_name(from).is_some()
            || self
                .first_contacts
                .iter()
                .any(|contact| contact.name == *from && !self.roster.may_know(contact.raft_id));
        if !is_known {
            return;
        }
        self.refusals.insert(from.clone(), (refusal, self.now));
        // A member of this lineage knows better than this node's log that it was removed.
        if refusal == Refusal::Removed && frame.lineage == self.lineage {
            self.remove_self();
            if self.is_removed {
                self.send(from, None, Body::RemovalAcknowledged(self.removal));
            }
        }
        // This disk has forgotten what it promised, and remains so: the next starts have later numbers, and nobody would know it any more. So it
        // is where a copy of it ran beside this node, for however long: what that one has promised is not here.
        if refusal == Refusal::Stale && is_own_life && frame.lineage == self.lineage {
            self.remove_self();
        }
    }

    /// For tests and the simulator's readers of frames: what an input would be.
    #[must_use]
    pub fn frame(from: NodeName, link: Link, bytes: Vec<u8>) -> EngineInput {
        EngineInput::Frame { from, link, bytes }
    }
}
