//! What a leader does by itself, and what a pair does without one.

use std::collections::BTreeMap;

use super::{Blocked, Concerned, Engine, PairFencing, Proposed};
use crate::api::event::LogLevel;
use crate::base::ids::{Lineage, Millis, NodeName, PairRequest};
use crate::base::lease::lease_ms;
use crate::base::seeded::{self, Bug};
use crate::engine::consensus::saved::{self, DiskRecord};
use crate::engine::pair::{Confirmed, View};
use crate::engine::roster::{Record as MemberRecord, Role};
use crate::engine::wire::entry::{
    Certificate, Change, ChangeKind, LevelChange, Origin, Pair as PairRecord, Record, Started,
};

/// A learner that lacks fewer entries than this gets its vote.
const CAUGHT_UP_WITHIN: u64 = 16;

impl Engine {
    /// Follows what the consensus says of leadership: leases depend on it.
    pub(super) fn observe_lead(&mut self) {
        let role = self.consensus.role();
        self.lease.enter(self.now, role.term);
        let leads = role.leads.then_some(role.term);
        self.succession
            .observe(self.now, leads, lease_ms(self.settings.detection_ms));
    }

    /// When this leader may dispatch: every lease of an earlier leader is over, or its holder follows this one.
    pub(super) fn dispatch_from(&self) -> Option<Millis> {
        let term = self.leads()?.0;
        let all_follow = self
            .roster
            .members
            .iter()
            .filter(|&(&id, record)| id != self.id && record.role != Role::Returning)
            .all(|(_, record)| self.contacts.support(&record.name, term).is_some());
        // A removed voter may still hold a lease of the leader before.
        let nobody_else = all_follow && self.roster.departing.is_empty();
        if nobody_else {
            return Some(self.now);
        }
        self.succession.dispatch_from(self.settings.watchdog_ms)
    }

    pub(super) fn is_dispatch_awaited(&self) -> bool {
        self.reported.dispatch != self.leads().map(|term| term.0)
    }

    /// What a leader does by itself.
    pub(super) fn lead(&mut self) {
        self.serve_snapshot();
        let Some(term) = self.leads() else { return };
        if !self.consensus.role().leads {
            return;
        }
        if self.proposed.term != term.0 {
            self.proposed = Proposed {
                term: term.0,
                ..Proposed::default()
            };
            self.concerned = Concerned::All;
        }
        if !self.voters.contains(&self.id) {
            self.step_aside();
            return;
        }
        let concerned = std::mem::replace(&mut self.concerned, Concerned::Nobody);
        self.commit_starts(concerned);
        if let Some(addresses) = self.moved_to() {
            self.commit_addresses(self.id, &addresses);
        }
        self.commit_pair();
        self.next_change();
        self.raise_members(concerned);
        self.raise_level();
    }

    /// An earlier leader had taken this one's vote back, and the entry was committed only now. Who has no vote has no lease, and could
    /// lead for ever without doing anything.
    fn step_aside(&mut self) {
        let heir = self.voters.iter().copied().find(|voter| {
            let record = self.roster.members.get(voter);
            record.is_some_and(|record| self.contacts.is_met(&record.name))
        });
        if let Some(heir) = heir {
            self.consensus.transfer(heir);
        }
    }

    fn concerned_members(
        &self,
        concerned: Concerned,
    ) -> impl Iterator<Item = (&u64, &MemberRecord)> {
        let members = &self.roster.members;
        let (one, all) = match concerned {
            Concerned::Nobody => (None, None),
            Concerned::One(id) => (members.get_key_value(&id), None),
            Concerned::All => (None, Some(members)),
        };
        one.into_iter().chain(all.into_iter().flatten())
    }

    /// Every start commits its incarnation.
    fn commit_starts(&mut self, concerned: Concerned) {
        let mut due = Vec::new();
        for (&id, record) in self.concerned_members(concerned) {
            let life = if id == self.id {
                Some(self.life)
            } else {
                self.contacts.life(&record.name)
            };
            let Some(life) = life else { continue };
            let is_new = record.incarnation != Some(life.incarnation) && life.start > record.start;
            if is_new && self.proposed.starts.get(&id) != Some(&life.start) {
                due.push((id, life));
            }
        }
        for (id, life) in due {
            let record = Record::Started(Started {
                raft_id: id,
                incarnation: life.incarnation,
                start: life.start,
                speaks: life.speaks,
            });
            if self.consensus.propose(record.encode()) {
                self.proposed.starts.insert(id, life.start);
            }
        }
    }

    /// R2: after {A, B} is applied the leader proposes both lives, again whenever either changes, and only once
    /// every removed voter has acknowledged its removal or was fenced.
    fn commit_pair(&mut self) {
        let Some(expected) = self.current_pair() else {
            return;
        };
        let is_known = self.roster.pair.as_ref() == Some(&expected)
            || self.proposed.pair.as_ref() == Some(&expected);
        if is_known || !self.roster.departing.is_empty() || self.consensus.has_configuration_above()
        {
            return;
        }

        if self
            .consensus
            .propose(Record::Pair(expected.clone()).encode())
        {
            self.proposed.pair = Some(expected);
        }
    }

    /// Both lives of the pair as this node knows them now, if the log has them as well.
    fn current_pair(&self) -> Option<PairRecord> {
        let peer = self.pair_peer()?;
        let own_record = self.roster.members.get(&self.id)?;
        let peer_record = self.roster.members.get(&peer)?;
        let peer_life = self.contacts.life(&peer_record.name)?;
        if own_record.incarnation != Some(self.life.incarnation)
            || peer_record.incarnation != Some(peer_life.incarnation)
        {
            return None;
        }
        let mut lives = vec![
            (self.id, self.life.incarnation),
            (peer, peer_life.incarnation),
        ];
        lives.sort_unstable_by_key(|(id, _)| *id);
        Some(PairRecord { lives })
    }

    /// Learners that have caught up get their vote; a peer that was fenced for quorum comes back.
    fn raise_members(&mut self, concerned: Concerned) {
        if !self.consensus.can_change() {
            return;
        }
        let mut due = None;
        for (&id, record) in self.concerned_members(concerned) {
            let kind = match record.role {
                Role::Returning => ChangeKind::AddLearner,
                // One that has just died would be missed as soon as it has a vote.
                Role::Learner
                    if record.wants_vote()
                        && self.has_just_answered(&record.name)
                        && self.has_caught_up(id, record) =>
                {
                    ChangeKind::AddVoter
                }
                _ => continue,
            };
            // Who is about to be forgotten would be a member again, of whom nothing is known.
            if !self.contacts.is_met(&record.name) || self.proposed.forgotten.contains(&id) {
                continue;
            }
            due = Some(Change {
                addresses: record.addresses.clone(),
                promote: kind == ChangeKind::AddLearner,
                ..Change::new(kind, id, &record.name)
            });
            break;
        }
        if let Some(change) = due
            && self.has_lease()
            && self.hears_quorum()
        {
            // Refused only while another change is under way; it is tried again when all are looked at.
            let _ = self.consensus.propose_change(&change);
        }
    }

    /// Whether a learner has written nearly the whole log, some of it in its present life: an earlier one says nothing of its disk, and
    /// with the vote of a disk that stands still nothing might be committed any more.
    fn has_caught_up(&self, id: u64, record: &MemberRecord) -> bool {
        let met = self.contacts.life(&record.name);
        let is_start_known = met.is_some_and(|life| life.start <= record.start);
        // Of a start that only a snapshot told of: whoever leads since has counted anew what the others have.
        let started_in = self.started_in.get(&id).copied().unwrap_or(1);
        let matched = self.consensus.matched(id);
        is_start_known
            && matched >= started_in
            && matched + CAUGHT_UP_WITHIN >= self.consensus.log().last()
    }

    /// The cluster's level rises once every member speaks the next one.
    fn raise_level(&mut self) {
        let next = self.roster.level.next();
        if next > self.life.speaks
            || self.roster.is_level_held
            || self.proposed.level == Some(next)
            || !self.roster.all_speak(next)
        {
            return;
        }
        let record = Record::Level(LevelChange {
            level: next,
            is_held: false,
            origin: Origin::default(),
        });
        if self.consensus.propose(record.encode()) {
            self.proposed.level = Some(next);
        }
    }

    /// R2: why this node may not fence its peer for quorum; `None`: it may.
    pub(super) fn ineligibility(&self) -> Option<String> {
        if self.is_fenced_but_running() {
            // Fencing back would kill the one that serves.
            return Some(
                "the other node fenced this node and continues alone, but this node is still running; reboot it".to_owned(),
            );
        }
        let reason = self.disagreement()?;
        let peer = self.pair_peer_name();
        // Seeded bugs: without R2 every reason is as good as none, without R7 this one.
        let is_lost = peer
            .as_ref()
            .is_some_and(|peer| self.contacts.is_lost(peer));
        let is_unmet = peer.is_some_and(|peer| self.contacts.life(&peer).is_none());
        let is_dropped = is_lost
            && (seeded::has(Bug::AlwaysEligible) || is_unmet && seeded::has(Bug::StartsAlone));
        (!is_dropped).then_some(reason)
    }

    /// The peer has fenced this node and continues alone.
    pub(super) fn is_fenced_but_running(&self) -> bool {
        self.refusals
            .values()
            .any(|(refusal, _)| *refusal == crate::engine::wire::Refusal::Ghost)
    }

    /// What the members do not agree on, or cannot do.
    fn disagreement(&self) -> Option<String> {
        let barred = match self.settings.pair_fencing {
            PairFencing::Allowed | PairFencing::Ordered => None,
            PairFencing::NoDevice => {
                Some("no fence device can power off the other node and confirm its power state")
            }
            PairFencing::Disabled => Some("fencing is disabled (stonith-enabled=false)"),
            PairFencing::Maintenance => {
                Some("fencing is suspended while the cluster is in maintenance")
            }
        };
        if barred.is_some() {
            return barred.map(str::to_owned);
        }
        self.discord()
    }

    /// What keeps either of a pair from going on without the other one, whatever devices there are.
    pub(super) fn discord(&self) -> Option<String> {
        if self.consensus.has_configuration_above() {
            return Some("a membership change is in progress".to_owned());
        }
        if !self.roster.departing.is_empty() {
            let names: Vec<_> = self
                .roster
                .departing
                .values()
                .map(|departing| departing.name.0.as_str())
                .collect();
            return Some(format!(
                "{} was removed but has not confirmed that it stopped",
                names.join(", ")
            ));
        }
        let current = self.current_pair();
        if current.is_some() && self.roster.pair == current {
            return None;
        }
        Some(
            "the two nodes have not synchronized since one of them last started; reconnect the other node, or verify that it is \
             powered off and run `quorate recover`"
                .to_owned(),
        )
    }

    fn is_peer_lost(&self, peer: &NodeName) -> bool {
        self.contacts.is_lost(peer)
            || self.contacts.is_late(peer, self.now, 300) && seeded::has(Bug::FencesTooEarly)
    }

    fn view<'a>(&'a self, peer: &'a NodeName) -> View<'a> {
        let life = self.contacts.life(peer);
        View {
            own: &self.name,
            peer,
            boot: life.map(|life| life.incarnation.boot).unwrap_or_default(),
            is_lost: self.is_peer_lost(peer),
            ineligible: self.ineligibility(),
        }
    }

    /// R3: the course of a loss episode.
    pub(super) fn watch_pair(&mut self) {
        let mut pair = std::mem::take(&mut self.pair);
        let mut outputs = std::mem::take(&mut self.outputs);
        let mut ended = None;
        match self.pair_peer_name() {
            Some(peer) if !self.is_removed && !self.consensus.is_stopped() => {
                let view = self.view(&peer);
                ended = pair.step(self.now, &view, &self.settings, &mut outputs);
            }
            _ => pair.reset(&mut outputs),
        }
        self.outputs = outputs;
        self.pair = pair;
        if let Some(proof) = ended {
            self.replace_vote(proof);
        }
    }

    pub(super) fn pair_peer_name(&self) -> Option<NodeName> {
        let peer = self.pair_peer()?;
        self.name_of(peer)
    }

    pub(super) fn pair_blocked(&self) -> Option<super::Blocked> {
        let peer = self.pair_peer_name()?;
        if self.contacts.life(&peer).is_none() {
            // R7: a started node whose log says {A, B} and that has not met its peer waits.
            return Some(super::Blocked::WaitingForPeer { peer });
        }
        self.pair.blocked(&self.view(&peer), self.settings.retries)
    }

    /// R4: the verdict of this node's own request.
    pub(super) fn pair_verdict(&mut self, request: PairRequest, confirmed: bool) {
        let retries = self.settings.retries;
        let Some(proof) = self.pair.verdict(self.now, request, confirmed, retries) else {
            self.tell_spent_attempts();
            return;
        };
        // Everything that made the request right must still hold.
        let is_lost = self
            .pair_peer_name()
            .is_some_and(|peer| self.is_peer_lost(&peer));
        if is_lost && self.ineligibility().is_none() && !self.consensus.is_stopped() {
            self.replace_vote(proof);
        }
    }

    fn tell_spent_attempts(&mut self) {
        let Some(Blocked::FencingFailed {
            peer,
            failures,
            next,
        }) = self.pair_blocked()
        else {
            return;
        };
        if self.settings.retries.are_spent(failures) {
            let text = format!(
                "Fencing {peer} has failed {failures} times; {next}. To retry now, run `quorate fence {peer}`."
            );
            self.log(LogLevel::Error, text);
        }
    }

    /// R5: a confirmed power-off stands in for the peer's vote.
    fn replace_vote(&mut self, proof: Confirmed) {
        let Some(peer) = self.pair_peer() else {
            return;
        };
        let Some(name) = self.name_of(peer) else {
            return;
        };
        self.log(
            LogLevel::Warn,
            format!("{name} is confirmed powered off; this node continues alone."),
        );
        self.ended.insert(name.clone(), (proof.boot, self.now));
        let change = removal(
            peer,
            &name,
            Certificate {
                boot: Some(proof.boot),
                request: proof.request.0,
                episode: proof.episode,
            },
        );
        self.consensus
            .seize(vec![change], Vec::new(), &mut self.out);
    }

    /// R7: an administrator's word. Everybody else leaves; a new lineage begins.
    pub(super) fn force(&mut self, lineage: Lineage, off: &[NodeName]) {
        if let Some(reason) = self.force_refused(off) {
            self.log(
                LogLevel::Error,
                format!("This node cannot continue alone: {reason}."),
            );
            return;
        }
        self.log(
            LogLevel::Warn,
            format!(
                "An operator forced this node to continue alone, in the new lineage {lineage}."
            ),
        );
        self.lineage = lineage;
        // Who spoke against it is gone by that word.
        self.alone = super::alone::Alone::default();
        let proof = Certificate::vouched();
        let mut changes = Vec::new();
        // The last entries may say that its vote is taken back, or that it is removed. As a learner it begins in the second case only: of
        // the one vote that is left nothing may take it back.
        let mut kinds = vec![ChangeKind::AddVoter];
        let applied = self.consensus.applied();
        if self.own_changes(applied).last() == Some(&ChangeKind::Remove) {
            kinds.insert(0, ChangeKind::AddLearner);
        }
        if let Some(own) = self.roster.members.get(&self.id) {
            changes.extend(kinds.into_iter().map(|kind| Change {
                addresses: own.addresses.clone(),
                certificate: Some(proof.clone()),
                ..Change::new(kind, self.id, &own.name)
            }));
        }
        // Whom the last entries let in is a member by then.
        let members = self.roster.members.iter();
        let mut others: BTreeMap<u64, NodeName> = members
            .map(|(&id, record)| (id, record.name.clone()))
            .chain(
                self.changes(applied)
                    .map(|change| (change.raft_id, change.name)),
            )
            .collect();
        others.remove(&self.id);
        let removals = others.iter();
        changes.extend(removals.map(|(&id, name)| removal(id, name, proof.clone())));
        let disk = DiskRecord {
            name: self.name.clone(),
            raft_id: self.id,
            lineage,
            removed: false,
        };
        self.consensus
            .seize(changes, vec![saved::put_disk(&disk)], &mut self.out);
    }

    /// Why an administrator's word is not enough: somebody else may be alive.
    fn force_refused(&self, off: &[NodeName]) -> Option<String> {
        if self.is_removed || self.consensus.is_stopped() || self.roster.members.is_empty() {
            return Some("it is not a member, or is already continuing alone".to_owned());
        }
        if self.consensus.is_installing() {
            return Some(
                "a snapshot is being written to its disk; try again in a moment".to_owned(),
            );
        }
        let own = self.roster.members.get(&self.id);
        if own.is_some_and(crate::engine::roster::Record::is_remote) {
            return Some("it is a remote member and has no vote".to_owned());
        }
        for (&id, record) in &self.roster.members {
            if id == self.id {
                continue;
            }
            if self.contacts.is_met(&record.name) {
                return Some(format!("{} is responding", record.name));
            }
            if record.role == Role::Voter && !off.contains(&record.name) {
                return Some(format!(
                    "{} is a voter and is not confirmed powered off",
                    record.name
                ));
            }
        }
        None
    }

    /// A removed voter says that it has stopped.
    pub(super) fn removal_acknowledged(&mut self, id: u64) {
        let is_due = self.roster.departing.contains_key(&id) && self.proposed.departed != Some(id);
        if is_due && self.leads().is_some() && self.consensus.propose(Record::Departed(id).encode())
        {
            self.proposed.departed = Some(id);
        }
    }

    /// A removed voter is confirmed to be off.
    pub(super) fn departed_node_is_off(&mut self, name: &NodeName) {
        let ids: Vec<u64> = self
            .roster
            .departing
            .iter()
            .filter(|(_, departed)| departed.name == *name)
            .map(|(&id, _)| id)
            .collect();
        for id in ids {
            self.removal_acknowledged(id);
        }
    }
}

fn removal(id: u64, name: &NodeName, certificate: Certificate) -> Change {
    Change {
        certificate: Some(certificate),
        ..Change::new(ChangeKind::Remove, id, name)
    }
}
