//! The engine: an ordered replicated log with members, quorum, a leader, contact and leases.
//!
//! It is what the manager stands on, and small on purpose, so that another membership layer could take its
//! place: `start`, `step`, `deadline`, the leases and the types in [`api`].
//!
//! How the manager uses it:
//! - `Engine::start` gives the first outputs: a `Restore`, then `Committed` for what the log holds after it.
//! - The replicated state is `fold(Restore, Committed ...)`, the same on every node; `Membership` is part of it.
//! - `Effect`s go to the shell in order. The shell makes `Persist` durable on its own thread and reports
//!   `Durable`; the engine releases what depended on it then (R1).
//! - A leader dispatches after `DispatchReady` of its term and before `leader_lease_until`; an executor begins
//!   an action only before `lease_until`.
//!
//! Architecture invariant: the engine knows nothing of resources, agents or policies, and the manager nothing
//! of the consensus library.

mod alone;
pub mod api;
mod apply;
mod backlog;
mod begin;
pub mod consensus;
pub mod contact;
pub mod grants;
mod hung;
mod lead;
mod moved;
pub mod pair;
mod propose;
mod receive;
mod removed;
mod report;
pub mod roster;
pub mod store;
#[cfg(test)]
pub(crate) mod tests;
pub mod transfer;
pub mod wire;

use std::collections::{BTreeMap, BTreeSet, VecDeque};

pub use api::{
    Blocked, ContactState, EngineInput, EngineOutput, EngineStart, PairFencing, Restored, Settings,
};

use crate::api::batch::StoreOp;
use crate::api::event::{Effect, Link, LogLevel};
use crate::api::members::{Member, MemberChange};
use crate::api::reason::{Halt, LogLine};
use crate::api::start::Founder;
use crate::base::ids::{BatchId, Boot, Lineage, LogIndex, Millis, NodeName, Session, Tag, Term};
use crate::base::invariants::{Checked, require};
use crate::base::lease::{ExecutorLease, Succession, leader_lease_until, lease_ms};
use crate::base::level::Level;
use crate::base::rng::Rng;
use crate::engine::consensus::saved::SnapshotContent;
use crate::engine::consensus::{Consensus, Out};
use crate::engine::contact::{Contacts, Life};
use crate::engine::pair::Pair;
use crate::engine::roster::Roster;
use crate::engine::transfer::Transfers;
use crate::engine::wire::entry::Pair as PairRecord;
use crate::engine::wire::{Body, Frame, Refusal, Removal, rehearsed};
use alone::Alone;
use hung::Writing;

/// The longest payload of one entry.
pub const PAYLOAD_BYTES_MAX: usize = 4 << 20;
/// The longest message of one manager to another.
pub const MESSAGE_BYTES_MAX: usize = 4 << 20;
/// The longest frame on the wire.
pub const FRAME_BYTES_MAX: usize = 8 << 20;
/// Ticks of the consensus that are counted without waking for each, at most.
const QUIET_TICKS_MAX: u64 = 40;

/// One node's engine.
#[derive(Debug)]
pub struct Engine {
    name: NodeName,
    id: u64,
    lineage: Lineage,
    life: Life,
    /// It met something that this version cannot read: it takes part in nothing any more.
    is_halted: bool,
    /// Whom a node that joins talks to before it has the log, and who leads before the log tells of it.
    first_contacts: Vec<Founder>,
    /// Members that spoke before the log told of them: one of them may lead, and must be answered.
    strangers: BTreeMap<u64, NodeName>,
    settings: Settings,
    /// Entries of the log before a snapshot takes their place.
    log_entries_max: usize,
    /// What a snapshot of a peer may take in memory.
    state_bytes_max: usize,
    /// Where this node listens; empty where nobody said it.
    listens: Vec<String>,
    now: Millis,
    next_tick: Millis,
    /// The deadline that the last step gave: waking later than that is a stall of this process.
    due: Millis,
    rng: Rng,

    consensus: Consensus,
    roster: Roster,
    /// Those of them that vote: with every frame they are asked for, and thousands may have no vote.
    voters: Vec<u64>,
    /// By number: the entry that told of a member's last start, where this node has applied it itself.
    started_in: BTreeMap<u64, u64>,
    contacts: Contacts,
    /// When a remote member that has the whole log last got a heartbeat, by number.
    heartbeats: BTreeMap<u64, Millis>,
    backlog: backlog::Backlog,
    lease: ExecutorLease,
    /// [`Engine::lease_until`], which is read several times for each frame.
    leased_until: Option<Millis>,
    /// When the last long stall of this process ended: what it had asked before gives no lease.
    woke: Millis,
    succession: Succession,
    grants: grants::Grants,
    pair: Pair,
    transfers: Transfers,

    /// R1: nothing is sent before this start is on disk.
    start_batch: Option<BatchId>,
    /// This node knows, durably, that it was removed.
    is_removed: bool,
    /// The batch that makes it so.
    removal_batch: Option<BatchId>,
    /// The entry that did it, where this node has applied that.
    removal: Option<Removal>,
    /// The manager's records that are on their way to the disk, by batch.
    notes: BTreeMap<BatchId, u64>,
    /// The index that the manager was asked to give its state for, and what the engine knew then.
    snapshot: Option<SnapshotInWork>,
    /// The state was too large for one: none is wanted before this entry.
    next_snapshot: u64,
    /// Before that nobody is served one: the state was too large, and somebody may be deleting what nobody needs.
    next_served: Millis,

    proposals: BTreeMap<Tag, Millis>,
    changes: VecDeque<(Tag, MemberChange)>,
    /// What a leader has proposed in this term already.
    proposed: Proposed,
    /// Whom a leader has to look at.
    concerned: Concerned,

    reported: Reported,
    refusals: BTreeMap<NodeName, (Refusal, Millis)>,
    /// The members that have probed from an old copy of their disk, and have not answered since.
    stale_peers: std::collections::BTreeSet<NodeName>,
    /// What speaks against leading alone.
    alone: Alone,
    writing: Writing,
    /// Since when a pair waits for the word of a removed voter.
    departing_since: Option<Millis>,
    /// Boots that were switched off by the manager's fencing, and when this node learnt it.
    ended: BTreeMap<NodeName, (Boot, Millis)>,
    /// Proposals of other nodes that this one has taken as the leader: by whom, in which session, under which tag.
    forwarded: VecDeque<(u64, Session, Tag)>,
    /// The members changed at this entry, and the manager was not told yet.
    membership_due: Option<(u64, Option<Tag>)>,
    outputs: Vec<EngineOutput>,
    out: Vec<Out>,
}

#[derive(Debug)]
struct SnapshotInWork {
    index: u64,
    term: u64,
    voters: Vec<u64>,
    learners: Vec<u64>,
    content: SnapshotContent,
}

/// What this leader has proposed and not yet seen applied.
#[derive(Debug, Default)]
struct Proposed {
    term: u64,
    starts: BTreeMap<u64, u64>,
    pair: Option<PairRecord>,
    departed: Option<u64>,
    forgotten: BTreeSet<u64>,
    level: Option<Level>,
    addresses: BTreeMap<u64, Vec<String>>,
}

/// Members for whom a leader may have something to do since it last looked.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Concerned {
    /// None.
    Nobody,
    /// The one that spoke, by number: with thousands of members nearly every step is about one.
    One(u64),
    /// Time has passed, or the members themselves changed.
    All,
}

/// What the manager was told last.
#[derive(Debug, Default, PartialEq)]
struct Reported {
    standing: Standing,
    dispatch: Option<u64>,
    blocked: Vec<Blocked>,
}

#[derive(Debug, Default, Clone, PartialEq)]
enum Standing {
    #[default]
    Nothing,
    Leads(u64),
    Follows(NodeName, u64),
    NoLeader(u64),
}

impl Engine {
    /// Something happened.
    pub fn step(&mut self, now: Millis, input: EngineInput) -> Vec<EngineOutput> {
        if self.is_halted {
            return Vec::new();
        }
        self.advance_clock(now);
        self.catch_up();
        let is_about_one = matches!(
            input,
            EngineInput::Frame { .. }
                | EngineInput::Propose { .. }
                | EngineInput::Send { .. }
                | EngineInput::Durable(_)
        );
        if !is_about_one {
            self.concerned = Concerned::All;
        }
        match input {
            EngineInput::Tick => {}
            EngineInput::Frame { from, link, bytes } => self.receive(&from, link, &bytes),
            EngineInput::Durable(batch) => {
                self.consensus.durable(batch, &mut self.out);
                self.writing.ended();
            }
            EngineInput::Propose {
                tag,
                payload,
                level,
            } => self.propose(tag, payload, level),
            EngineInput::ChangeMembers { tag, change } => self.request_change(tag, change),
            EngineInput::Send { to, bytes } => {
                if bytes.len() <= MESSAGE_BYTES_MAX {
                    self.send_backlog_to(&to);
                    self.send(&to, None, Body::Manager(bytes));
                } else {
                    let length = bytes.len();
                    let text = format!(
                        "Did not send a message to {to}: {length} bytes exceeds the size limit."
                    );
                    self.log(LogLevel::Warn, text);
                }
            }
            EngineInput::SnapshotState { index, bytes } => self.take_snapshot(index, bytes),
            EngineInput::PairFenceVerdict { request, confirmed } => {
                self.pair_verdict(request, confirmed);
            }
            EngineInput::NodeFenced { name, boot } => {
                self.departed_node_is_off(&name);
                if let Some(boot) = boot {
                    self.ended.insert(name, (boot, self.now));
                }
            }
            EngineInput::HasEnded { name, boot } => {
                self.ended.insert(name, (boot, self.now));
            }
            EngineInput::Note { number, key, value } => {
                let key = key.to_owned();
                let operations = vec![StoreOp::Put { key, value }];
                let batch = self.consensus.persist(operations, &mut self.out);
                self.notes.insert(batch, number);
            }
            EngineInput::KeepApplied(index) => self.consensus.keep(index.0, &mut self.out),
            EngineInput::Settings(settings) => {
                let earlier = std::mem::replace(&mut self.settings, settings).detection_ms;
                if settings.detection_ms < earlier {
                    // Nobody owes an answer to a probe that was not due yet.
                    self.contacts.forgive(earlier, self.now);
                    self.contacts.probe_at(self.now);
                }
            }
            EngineInput::Leases(policy) => {
                if self.grants.follow(policy) {
                    self.contacts.probe_at(self.now);
                }
            }
            EngineInput::Restarting => {
                self.grants.prepare_restart();
                self.contacts.probe_at(self.now);
            }
            EngineInput::Listens(addresses) => self.listens = addresses,
            EngineInput::TransferLeadership { to } => {
                if let Some((id, _)) = self.roster.by_name(&to) {
                    self.consensus.transfer(id);
                }
            }
            EngineInput::Force { lineage, off } => self.force(lineage, &off),
        }
        self.go_on();
        self.conclude();
        // The buffer keeps its capacity: growing it for each broadcast would cost a large cluster's leader more than this copy.
        #[expect(clippy::drain_collect)]
        self.outputs.drain(..).collect()
    }

    /// Ends a step: notes the lease and the deadline that hold until the next one.
    fn conclude(&mut self) {
        self.leased_until = self.compute_lease();
        self.due = self.deadline();
    }

    /// When the next `Tick` is due at the latest.
    #[must_use]
    pub fn deadline(&self) -> Millis {
        let mut deadline = self.next_tick.plus(self.quiet_ticks() * self.tick_ms());
        if self.start_batch.is_none() {
            deadline = deadline.min(self.contacts.next_probe());
        }
        let dispatch = match self.is_dispatch_awaited() {
            true => self.dispatch_from(),
            false => None,
        };
        let loss = self.contacts.next_loss(self.settings.detection_ms);
        let others = [
            dispatch,
            loss,
            self.pair.deadline(),
            self.lease_until(),
            self.alone.asks_until,
            self.writing_deadline(),
        ];
        for other in others.into_iter().flatten() {
            if other > self.now {
                deadline = deadline.min(other);
            }
        }
        deadline.max(self.now.plus(1))
    }

    /// An executor here may begin an action before this time; `None`: not at all.
    #[must_use]
    pub fn lease_until(&self) -> Option<Millis> {
        self.leased_until
    }

    /// The service leases that this node has given and received.
    #[must_use]
    pub fn grants(&self) -> &grants::Grants {
        &self.grants
    }

    fn compute_lease(&self) -> Option<Millis> {
        if self.leads().is_some() {
            return self.leader_lease_until();
        }
        self.lease.until()
    }

    /// The last entry that a peer said to have applied.
    #[must_use]
    pub fn applied_by(&self, peer: &NodeName) -> Option<LogIndex> {
        self.contacts.applied_by(peer).map(LogIndex)
    }

    /// The last entry that others may count on as applied here, also after a restart (`EngineInput::KeepApplied`).
    #[must_use]
    pub fn applied_for_others(&self) -> LogIndex {
        LogIndex(self.consensus.applied_for_others())
    }

    /// The round trips to each peer, by link.
    #[must_use]
    pub fn round_trips(&self) -> Vec<(NodeName, Vec<crate::base::timing::Timing>)> {
        self.contacts.round_trips()
    }

    /// Whether this node refuses that member, because its disk is an old copy.
    #[must_use]
    pub fn is_stale(&self, peer: &NodeName) -> bool {
        self.stale_peers.contains(peer)
    }

    /// When any peer last answered.
    #[must_use]
    pub fn heard(&self) -> Millis {
        self.contacts.heard()
    }

    /// This leader's own lease: it may dispatch before this time; `None`: it does not lead, or gave its vote back meanwhile.
    #[must_use]
    pub fn leader_lease_until(&self) -> Option<Millis> {
        let term = self.leads()?.0;
        if !self.voters.contains(&self.id) {
            return None;
        }
        let mut supports: Vec<Millis> = self
            .voters
            .iter()
            .filter(|&&id| id != self.id)
            .filter_map(|id| self.roster.members.get(id))
            .filter_map(|record| self.contacts.support(&record.name, term))
            .collect();
        let lease_ms = lease_ms(self.settings.detection_ms);
        let until = leader_lease_until(self.now, lease_ms, self.voters.len(), &mut supports)?;
        let is_from_before = until < self.woke.plus(lease_ms);
        Some(if is_from_before {
            until.min(self.woke)
        } else {
            until
        })
    }

    /// The term this node leads in (after `Leading`).
    #[must_use]
    pub fn leads(&self) -> Option<Term> {
        match self.reported.standing {
            Standing::Leads(term) => Some(Term(term)),
            _ => None,
        }
    }

    /// The leader as far as this node knows, itself included.
    #[must_use]
    pub fn leader(&self) -> Option<&NodeName> {
        match &self.reported.standing {
            Standing::Leads(_) => Some(&self.name),
            Standing::Follows(leader, _) => Some(leader),
            _ => None,
        }
    }

    /// The last term this node knows.
    #[must_use]
    pub fn term(&self) -> Term {
        Term(self.consensus.role().term)
    }

    /// Index of the last applied entry.
    #[must_use]
    pub fn applied(&self) -> LogIndex {
        LogIndex(self.consensus.applied())
    }

    /// The last entry of this node's log, applied or not. Votes go by it: of a majority, whoever has the greatest one has every
    /// acknowledged change.
    #[must_use]
    pub fn last_entry(&self) -> (Term, LogIndex) {
        let log = self.consensus.log();
        (Term(log.last_term()), LogIndex(log.last()))
    }

    /// For two voters of which this node is one: the other.
    fn pair_peer(&self) -> Option<u64> {
        match *self.voters.as_slice() {
            [first, second] if first == self.id => Some(second),
            [first, second] if second == self.id => Some(first),
            _ => None,
        }
    }

    /// All members, as the applied log has them.
    #[must_use]
    pub fn members(&self) -> Vec<Member> {
        self.roster.members()
    }

    /// The machines that an operator has given up, and whose names have not joined again.
    #[must_use]
    pub fn given_up(&self) -> Vec<NodeName> {
        let names = self.roster.given_up.values().map(|gone| &gone.name);
        let gone = names.filter(|name| self.roster.by_name(name).is_none());
        gone.cloned().collect()
    }

    /// Checks what must hold between two steps.
    ///
    /// # Errors
    /// The first invariant that does not hold.
    pub fn check_invariants(&self) -> Checked {
        if self.is_halted {
            return Ok(());
        }
        let (log, members) = (self.consensus.log(), &self.roster.members);
        let voters = members
            .iter()
            .filter(|(_, it)| it.role == roster::Role::Voter);
        require(
            voters.map(|(id, _)| id).eq(&self.voters),
            "the cached voters are the roster's",
        )?;
        require(
            members
                .last_key_value()
                .is_none_or(|(id, _)| *id < self.roster.next_raft_id),
            "no Raft id is given twice",
        )?;
        require(
            self.leased_until == self.compute_lease(),
            "the cached lease is the current one",
        )?;
        require(
            self.roster.level <= self.life.speaks,
            "the node supports the cluster's level",
        )?;
        require(
            self.consensus.applied() <= log.last(),
            "only entries of the log are applied",
        )?;
        require(
            self.leads()
                .is_none_or(|term| term == self.term() && self.consensus.role().leads),
            "a node reports that it leads only while Raft does",
        )
    }

    /// The members' lineage.
    #[must_use]
    pub fn lineage(&self) -> Lineage {
        self.lineage
    }

    /// To be called before a lease is relied on at this time: the first input after a pause need not be one for the engine.
    pub fn notice_pause(&mut self, now: Millis) {
        if self.is_long_pause(self.late_ms(now)) {
            self.advance_clock(now);
            self.leased_until = self.compute_lease();
        }
    }

    /// How long after its deadline it is given this time.
    fn late_ms(&self, now: Millis) -> u64 {
        now.since(self.now.max(self.due))
    }

    fn is_long_pause(&self, late_ms: u64) -> bool {
        late_ms > lease_ms(self.settings.detection_ms) / 2
    }

    fn advance_clock(&mut self, now: Millis) {
        let now = now.max(self.now);
        let late = self.late_ms(now);
        let interval = self.probe_interval_ms();
        // A process that did not run knows nothing of its peers' silence meanwhile.
        if late > interval / 4 {
            self.contacts.forgive(late, now);
            self.lease.stood_still(now);
            self.writing.stood_still(late);
        }
        if late > interval {
            self.log(
                LogLevel::Warn,
                LogLine::Stalled { late_ms: late }.to_string(),
            );
            // No longer than it stood still: who stalls every second would never fence anybody.
            self.pair
                .stood_still(now.plus(late.min(self.settings.detection_ms)));
        }
        // Whatever held this process for so long may have held its clock for longer: only what is asked from now on gives it a lease.
        if self.is_long_pause(late) {
            self.woke = now;
            self.lease.give_up(now);
        }
        self.now = now;
    }

    /// Ticks that passed without anything to do are made up for before an input is taken in: it may begin their
    /// count anew. Those of a stall are not: it would look like a lost leader.
    fn catch_up(&mut self) {
        let end = self.now.min(self.due);
        while self.next_tick < end && self.quiet_ticks() > 0 {
            if self.start_batch.is_none() && !self.is_removed {
                self.consensus.tick();
            }
            self.next_tick = self.next_tick.plus(self.tick_ms());
        }
    }

    /// So many ticks from now on have no effect but to be counted: nobody need wake for them.
    fn quiet_ticks(&self) -> u64 {
        if !self.proposals.is_empty() || self.transfers.is_sending() {
            return 0;
        }
        if self.start_batch.is_some() || self.is_removed {
            return QUIET_TICKS_MAX;
        }
        self.consensus.quiet_ticks().min(QUIET_TICKS_MAX)
    }

    /// Everything that follows from an input or from time.
    fn go_on(&mut self) {
        self.settle();
        self.consensus.hold_back(self.must_not_lead_alone());
        self.tick();
        self.probe();
        let detection_ms = self.settings.detection_ms;
        self.contacts
            .check(self.now, detection_ms, &mut self.outputs);
        self.settle();
        self.observe_lead();
        self.lead();
        self.watch_disk();
        self.watch_pair();
        self.settle();
        self.consensus.hold_back(self.must_not_lead_alone());
        self.consensus.campaign_alone();
        self.settle();
        self.observe_lead();
        self.report();
    }

    fn tick(&mut self) {
        let tick_ms = self.tick_ms();
        if self.now < self.next_tick {
            return;
        }
        if self.start_batch.is_none() && !self.is_removed {
            self.consensus.tick();
            // After a stall one more; not the whole time, or a pause would look like a lost leader.
            if self.now.since(self.next_tick) >= tick_ms {
                self.settle();
                self.consensus.tick();
            }
        }
        self.next_tick = self.next_tick.plus(tick_ms).max(self.now.plus(1));

        self.nudge_transfers();
        self.expire_proposals();
    }

    fn tick_ms(&self) -> u64 {
        (self.settings.detection_ms / 40).max(5)
    }

    fn probe_interval_ms(&self) -> u64 {
        (self.settings.detection_ms / 5).max(5)
    }

    fn probe(&mut self) {
        if self.start_batch.is_some() {
            return;
        }
        let interval = self.probe_interval_ms();
        // Who is awake anyway, since a peer's probe or a heartbeat is due, sends its own along: the nodes fall into
        // step, and each wakes a few times an interval instead of once for every frame.
        let slack = interval / 4;
        for due in self
            .contacts
            .probes(self.now, interval, slack, &mut self.rng)
        {
            let body = Body::Probe(crate::engine::wire::Probe {
                nonce: due.nonce,
                is_new: self.roster.members.is_empty(),
                lease: self.grants.request(),
            });
            self.send(&due.peer, Some(due.link), body);
        }
    }

    /// Lets the consensus say all it has to say, and does it.
    fn settle(&mut self) {
        loop {
            let mut out = std::mem::take(&mut self.out);
            if self.is_halted {
                return;
            }
            if !self.is_removed {
                self.consensus.pump(&mut out);
            }
            if out.is_empty() {
                self.out = out;
                return;
            }
            for item in out.drain(..) {
                if !self.is_halted {
                    self.carry_out(item);
                }
            }
            out.append(&mut self.out);
            self.out = out;
        }
    }

    fn send(&mut self, to: &NodeName, link: Option<Link>, body: Body) {
        if self.start_batch.is_some() {
            return;
        }
        let frame = Frame {
            lineage: self.lineage,
            raft_id: self.id,
            incarnation: self.life.incarnation,
            start: self.life.start,
            body,
        };
        let send = |bytes| {
            EngineOutput::Effect(Effect::Send {
                to: to.clone(),
                link,
                bytes,
            })
        };
        if self.life.speaks < Level::REHEARSED {
            self.outputs.push(send(frame.encode()));
            return;
        }
        self.outputs
            .push(send(rehearsed::extended(&frame.encode())));
        if matches!(frame.body, Body::Probe(_)) {
            self.outputs.push(send(rehearsed::of_a_new_kind(&frame)));
        }
    }

    /// Going on without what it cannot read would make this node's state differ from the others'.
    fn halt(&mut self, reason: Halt) {
        self.is_halted = true;
        self.outputs.push(EngineOutput::Effect(Effect::Halt {
            reason,
            clean: false,
        }));
    }

    fn log(&mut self, level: LogLevel, text: String) {
        self.outputs
            .push(EngineOutput::Effect(Effect::Log { level, text }));
    }

    fn name_of(&self, id: u64) -> Option<NodeName> {
        if let Some(record) = self.roster.members.get(&id) {
            return Some(record.name.clone());
        }
        self.first_contacts
            .iter()
            .find(|contact| contact.raft_id.0 == id)
            .map(|contact| contact.name.clone())
            .or_else(|| self.strangers.get(&id).cloned())
    }
}
