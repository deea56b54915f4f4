//! What comes out of the engine.

use crate::api::admin::Response;
use crate::api::event::{Effect, LogLevel, Part, Peer};
use crate::api::evidence::{Evidence, FenceOutcome};
use crate::api::members::MemberChange;
use crate::api::message::Message;
use crate::api::reason::{ALERT_FENCING_REFUTED, ChangeEvent, FenceCause, LogLine, Refusal};
use crate::base::ids::{Boot, LogIndex, NodeName, Tag, Term};
use crate::engine::{Blocked, ContactState, EngineInput, EngineOutput, Restored};
use crate::manager::controller::Controller;
use crate::manager::outbox::{Outbox, Purpose};
use crate::state::apply::{self, Change};
use crate::state::entry::Entry;
use crate::state::running;
use crate::state::{ClusterState, FenceRecord, Presence};

use super::Node;

/// A fencing that was confirmed longer ago is history.
const FRESH_FENCING_MS: u64 = 10_000;

impl Node {
    /// Takes in one output of the engine.
    pub(super) fn inflow(&mut self, output: EngineOutput, out: &mut Outbox) {
        // What a message or an entry is about shows when it is read.
        self.is_calm &= matches!(
            output,
            EngineOutput::Effect(Effect::Send { .. } | Effect::Persist(_) | Effect::Log { .. })
                | EngineOutput::Message { .. }
                | EngineOutput::Committed { .. }
                | EngineOutput::WantSnapshot { .. }
        );
        match output {
            EngineOutput::Effect(Effect::Peers(peers)) => {
                out.effect(Effect::Peers(self.with_certificates(peers)));
            }
            EngineOutput::Effect(effect) => out.effect(effect),
            EngineOutput::Restore { index, state } => self.restore(index, state, out),
            EngineOutput::Committed {
                index,
                term,
                payload,
                tag,
            } => {
                self.committed(index, term, &payload, tag, out);
            }
            EngineOutput::Membership {
                index,
                members,
                level,
                tag,
            } => {
                let before: Vec<NodeName> = self.state.members.keys().cloned().collect();
                let changes = apply::apply_members(&mut self.state, index, &members, level);
                self.freeze_settings(out);
                self.spread(&changes, false, out);
                self.forget_their_rest(&before, out);
                if let Some(Some(request)) = tag.and_then(|tag| self.member_tags.remove(&tag)) {
                    self.members_changed(request, index, out);
                }
            }
            EngineOutput::WantSnapshot { index } => {
                let bytes = self.state.encode();
                self.engine_step(EngineInput::SnapshotState { index, bytes });
            }
            EngineOutput::Leading { term } => self.leading(term, out),
            EngineOutput::DispatchReady { term } => {
                if let Some(controller) = &mut self.controller
                    && controller.term() == term
                {
                    controller.may_dispatch = true;
                    self.disproves_own_end(out);
                    self.doubt_power();
                }
            }
            EngineOutput::Following { leader, term } => {
                self.follow(Some(leader), term, out);
                self.executor.send_pending(self.now, out);
            }
            EngineOutput::NoLeader { term } => self.follow(None, term, out),
            EngineOutput::Contact { peer, state } => self.contact(&peer, state, out),
            EngineOutput::LinkState { peer, link, up } => {
                let contact = self.contacts.entry(peer).or_default();
                contact.links.insert(link.0, up);
                self.show_soon();
            }
            EngineOutput::Message { from, bytes } => {
                match Message::decode(self.speaks.read(&bytes)) {
                    Ok(message) => self.message(from, message, out),
                    Err(error) => out.log(
                        LogLevel::Warn,
                        format!("Cannot decode a message from {from}: {error}."),
                    ),
                }
            }
            EngineOutput::PairFence {
                request,
                target,
                boot,
                ..
            } => self.fence_for_quorum(request, &target, boot, out),
            EngineOutput::PairFenceCancelled { request } => {
                self.step_fencing(out, |fencing, context| fencing.cancelled(request, context));
            }
            EngineOutput::FencingDisproved { target, boot } => self.disproved(&target, boot, out),
            EngineOutput::Noted(number) => {
                self.step_fencing(out, |fencing, context| fencing.noted(number, context));
            }
            EngineOutput::Removed => out.answers.extend(self.requests.removed()),
            EngineOutput::Blocked(blocked) => {
                for contact in self.contacts.values_mut() {
                    contact.is_foreign = false;
                }
                for reason in &blocked {
                    if let Blocked::OtherLineage { peer } = reason {
                        self.contacts.entry(peer.clone()).or_default().is_foreign = true;
                    }
                }
                self.blocked = blocked;
                self.show_soon();
            }
            EngineOutput::ProposalDropped {
                tag,
                reason,
                maybe_committed,
            } => {
                self.dropped(tag, reason, maybe_committed, out);
            }
        }
    }

    /// What the log knows of the peers' certificates.
    fn with_certificates(&self, mut peers: Vec<Peer>) -> Vec<Peer> {
        for peer in &mut peers {
            // The members may still have it.
            if peer.part == Part::Removed {
                continue;
            }
            if let Some(member) = self.state.members.get(&peer.name) {
                peer.fingerprint.clone_from(&member.fingerprint);
                peer.admitted_wall_ms = member.joined_wall_ms;
                peer.part = match member.is_witness || member.is_remote {
                    true => Part::Other,
                    false => Part::Server,
                };
            }
        }
        peers
    }

    fn restore(&mut self, index: LogIndex, restored: Restored, out: &mut Outbox) {
        self.state = match restored {
            Restored::Nothing => ClusterState {
                cluster: self.cluster.clone(),
                lineage: self.lineage,
                ..ClusterState::default()
            },
            Restored::Genesis(genesis) => apply::genesis(&self.cluster, self.lineage, &genesis),
            Restored::State(bytes) => match ClusterState::decode_at(self.speaks, &bytes) {
                Ok(state) => {
                    self.state = state;
                    self.recorded_in_snapshot(out);
                    self.ended_in_snapshot();
                    self.freeze_settings(out);
                    self.promise.restored(self.now.mono);
                    self.refresh_settings();
                    self.show_soon();
                    return;
                }
                Err(error) => {
                    self.engine = None;
                    out.effect(Effect::Halt {
                        reason: error.into(),
                        clean: false,
                    });
                    return;
                }
            },
        };
        self.state.applied = index;
        self.refresh_settings();
        self.show_soon();
    }

    /// A snapshot may hold results of this node whose entries it never sees.
    fn recorded_in_snapshot(&mut self, out: &mut Outbox) {
        if let Some(status) = self.state.nodes.get(&self.name) {
            let (session, upto) = (status.report_session, status.last_report);
            let next = self.state.next_transition;
            self.executor.recorded(session, upto, next, out);
        }
    }

    /// Whoever answers although its device has called it off is to be found out, also by those that never saw the entry.
    fn ended_in_snapshot(&mut self) {
        let ended = self.state.nodes.iter().filter_map(|(name, status)| {
            let certificate = status.certificate.as_ref();
            let certificate = certificate.filter(|certificate| certificate.evidence.is_off());
            let refuted = (!status.distrusted.is_empty()).then_some(status.incarnation.boot);
            let boot = certificate.map(|certificate| certificate.boot);
            Some((name.clone(), boot.or(refuted)?))
        });
        for (name, boot) in ended.collect::<Vec<_>>() {
            self.engine_step(EngineInput::HasEnded { name, boot });
        }
    }

    fn committed(
        &mut self,
        index: LogIndex,
        term: Term,
        payload: &[u8],
        tag: Option<Tag>,
        out: &mut Outbox,
    ) {
        let changes = apply::apply(&mut self.state, index, term, payload);
        if self.controller.is_some()
            && let Some(change) = self.state.changes.back()
            && change.index == index
        {
            out.log(
                LogLevel::Info,
                format!("{}: {}.", change.who, ChangeEvent::read(&change.what)),
            );
        }
        let (purpose, proposed) = tag.and_then(|tag| self.tags.remove(&tag)).unzip();
        if let Some(proposed) = proposed {
            self.commits.add(self.now.mono.since(proposed));
        }
        if let Some(tag) = tag {
            self.unlogged.logged(tag, out);
        }
        let is_own = purpose == Some(Purpose::Own);
        if self.state.broken.is_some() {
            out.log(
                LogLevel::Error,
                "This version cannot read an entry of the replicated log, so this node has stopped making decisions. Upgrade it.",
            );
        }
        self.keep_settings();
        self.freeze_settings(out);
        self.spread(&changes, is_own, out);
        self.alerts(payload, out);
        let Some(Purpose::Answer { request, text }) = purpose else {
            return;
        };
        let void = changes.iter().find_map(|change| match change {
            Change::Void(why) => Some(why.clone()),
            _ => None,
        });
        if let Some(why) = void {
            let response = self.requests.void(request, why, &self.world());
            out.answer(request, response);
            return;
        }
        match Entry::decode(self.state.level.read(payload)) {
            Ok(Entry::Admit { node, .. }) => self.admit(Some(request), node.name, out),
            Ok(Entry::Retire { node }) => {
                // A fencing may have begun since it was asked for; `keep_members` takes the entry back.
                if let Some(refusal) = self.why_it_must_stay(&node) {
                    return out.answer(request, refusal);
                }
                let member = self.state.members.get(&node);
                if member.is_some_and(|member| member.raft_id.0 == 0) {
                    // It was admitted and never taken in: only who is in can be taken out.
                    self.admit(None, node.clone(), out);
                }
                let is_off = self.is_known_to_be_off(&node);
                let change = MemberChange::Remove { name: node, is_off };
                out.members.push((Some(request), change));
            }
            _ => out.answers.push((request, Response::Done { text, index })),
        }
    }

    /// Its machine was confirmed to be off, and it has not joined since.
    fn is_known_to_be_off(&self, node: &NodeName) -> bool {
        self.state.node(node).is_some_and(|status| {
            let proof = status.certificate.as_ref();
            status.presence == Presence::Fenced
                && proof.is_some_and(|proof| proof.evidence.is_off())
        })
    }

    /// Tells all who care what an entry changed.
    fn spread(&mut self, changes: &[Change], is_own: bool, out: &mut Outbox) {
        for change in changes {
            self.is_calm &= matches!(
                change,
                Change::Results(..) | Change::Intents(_) | Change::Record
            );
            if matches!(change, Change::Record | Change::Status | Change::Node(_)) {
                self.dampening.update_soon(self.now.mono);
            }
            self.promise
                .changed(change, &self.state, &self.name, self.now.mono);
            if let Change::Results(node, incarnation, upto) = change
                && *node == self.name
            {
                let next = self.state.next_transition;
                self.executor
                    .recorded(incarnation.session, *upto, next, out);
            }
            if let Change::Node(node) = change {
                self.react_to_lease_end(node, out);
            }
            if let Change::Fencing(node) = change {
                if let Some(record) = self.state.fencing.back() {
                    self.former_members.fenced(record);
                }
                if let Some(record) = self.state.fencing.back()
                    && record.outcome == FenceOutcome::Confirmed(Evidence::Operator)
                {
                    let (target, boot) = (record.target.clone(), record.boot);
                    self.with_fencing(out, |fencing, context| {
                        fencing.operator_confirmed(&target, boot, context);
                    });
                }
                self.tell_engine_of(node);
                self.hang_up(node, out);
                self.disproves_own_end(out);
            }
            let is_weighty = match change {
                Change::Configuration | Change::Members | Change::Node(_) => true,
                Change::Intents(_) | Change::Results(..) => self.is_pair,
                _ => false,
            };
            if is_weighty {
                self.refresh_settings();
            }
            self.with_controller(|controller, world| {
                controller.changed(change, is_own, world, out);
            });
            if matches!(
                change,
                Change::Fencing(_) | Change::Configuration | Change::Node(_)
            ) {
                self.doubt_power();
            }
        }
        self.show_soon();
    }

    /// Whoever is removed joins as new: neither in standby nor in maintenance, whatever was said of the machine before. What commands
    /// have said goes with the member; the configuration says it in the node's statement.
    fn forget_their_rest(&mut self, before: &[NodeName], out: &mut Outbox) {
        let is_gone = |node: &&NodeName| !self.state.members.contains_key(*node);
        let gone: Vec<&NodeName> = before.iter().filter(is_gone).collect();
        if self.controller.is_none() || gone.is_empty() {
            return;
        }
        let document = &self.state.document;
        if let Some(text) = running::without_rest(&document.text, &gone) {
            let names: Vec<&str> = gone.iter().map(|node| node.0.as_str()).collect();
            let entry = Entry::Configure {
                text,
                based_on: document.revision,
                who: format!("removal of {}", names.join(", ")),
                wall_ms: self.now.wall_ms,
            };
            out.propose(Purpose::Record, entry);
        }
    }

    /// A node is off as of now: services that wait for its answers need not wait for their timeouts. Not for what a
    /// restarted daemon reads of old fencings: the node may be back.
    fn hang_up(&mut self, node: &NodeName, out: &mut Outbox) {
        let is_fresh = self.state.fencing.back().is_some_and(|record| {
            record.target == *node
                && record.action != "on"
                && record.outcome.is_confirmed()
                && self.is_fresh(record.wall_ms)
        });
        let is_gone = self.state.presence(node) == Some(Presence::Fenced);
        if is_fresh && is_gone {
            self.end_connections(node, out);
        }
    }

    /// Whether something has just happened, and is not replayed from the log.
    pub(super) fn is_fresh(&self, wall_ms: i64) -> bool {
        wall_ms >= self.began_wall_ms && self.now.wall_ms.abs_diff(wall_ms) < FRESH_FENCING_MS
    }

    pub(super) fn end_connections(&self, node: &NodeName, out: &mut Outbox) {
        if *node != self.name {
            let member = self.state.members.get(node);
            let mut addresses = member.map(|m| m.addresses.clone()).unwrap_or_default();
            // The node's name need not resolve to the address of its services.
            addresses.extend(
                self.state
                    .service_address(&node.0)
                    .map(|it| format!("{it}:0")),
            );
            out.effect(Effect::NodeDead {
                node: node.clone(),
                addresses,
            });
        }
    }

    /// A removed voter that is off cannot vote any more: the engine waits for that.
    fn tell_engine_of(&mut self, node: &NodeName) {
        let record = self.state.fencing.back();
        let record = record.filter(|record| record.target == *node && record.action != "on");
        let is_off = |outcome: &FenceOutcome| matches!(outcome, FenceOutcome::Confirmed(evidence) if evidence.is_off());
        if let Some(record) = record.filter(|record| is_off(&record.outcome)) {
            let (name, boot) = (node.clone(), Some(record.boot));
            self.engine_step(EngineInput::NodeFenced { name, boot });
        }
    }

    fn leading(&mut self, term: Term, out: &mut Outbox) {
        out.answers.extend(self.requests.leader_changed(true));
        self.leader = Some(self.name.clone());
        self.term = term;
        self.executor.heard_of(term);
        self.controller = Some(Controller::new(term, self.scheduler, self.now.mono));
        self.log_fencings(out);
        self.is_recovered |= !self.forced.is_empty();
        for (request, text) in std::mem::take(&mut self.forced) {
            let index = self.state.applied;
            out.answers.push((request, Response::Done { text, index }));
        }
        self.executor.send_pending(self.now, out);
        out.log(
            LogLevel::Info,
            LogLine::Leading { term: term.0 }.to_string(),
        );
        self.show_soon();
    }

    fn follow(&mut self, leader: Option<NodeName>, term: Term, out: &mut Outbox) {
        if self.leader != leader || self.term != term {
            let answers = self.requests.leader_changed(leader.is_some());
            out.answers.extend(answers);
        }
        // Begun actions finish; nothing more is dispatched. Fencing that is under way goes on.
        self.gathered.clear();
        if self.controller.take().is_some() {
            self.fencing.forget_actions();
        }
        if leader.is_some() {
            self.forget_remote();
        }
        self.leader = leader;
        self.term = self.term.max(term);
        self.executor.heard_of(term);
        self.log_fencings(out);
        self.show_soon();
    }

    /// Only a leader asks remote members whether they are there.
    fn forget_remote(&mut self) {
        let members = self.state.members.iter();
        for (name, _) in members.filter(|(_, member)| member.is_remote) {
            if let Some(contact) = self.contacts.get_mut(name) {
                contact.is_up = false;
                contact.links.clear();
            }
        }
    }

    fn contact(&mut self, peer: &NodeName, state: ContactState, out: &mut Outbox) {
        let now = self.now.mono;
        let engine = self.engine.as_ref();
        let applied = engine.and_then(|engine| engine.applied_by(peer));
        let writing_ms = engine.map_or(0, |engine| engine.writing_ms_of(peer));
        let contact = self.contacts.entry(peer.clone()).or_default();
        match state {
            ContactState::Met { incarnation } | ContactState::Back { incarnation } => {
                contact.incarnation = Some(incarnation);
                if !contact.is_up {
                    contact.up_since = now;
                }
                contact.is_up = true;
                contact.refused = None;
                out.log(LogLevel::Info, format!("{peer} is responding."));
                self.spare_peer(peer, out);
                let (life, wall_ms) = ((peer, incarnation.boot), self.now.wall_ms);
                if self
                    .unlogged
                    .is_back(life, wall_ms, &self.state, &self.executor)
                {
                    self.log_fencings(out);
                }
                self.step_fencing(out, |fencing, context| {
                    fencing.met(peer, incarnation.boot, context)
                });
                // An agent that still calls a silent device could get through, and would then end the new boot.
                if self.state.boot(peer) != incarnation.boot {
                    self.executor.spare(peer, out);
                }
            }
            ContactState::Lost { since } => {
                contact.is_up = false;
                contact.lost_since = since;
                // One link may have been refused long ago, while another one answered.
                contact.refused.take_if(|at| *at < since);
                contact.applied = applied;
                contact.writing_ms = writing_ms;
                contact.noticed = now;
                out.log(
                    LogLevel::Warn,
                    LogLine::peer_lost(peer, &contact.loss(now)).to_string(),
                );
            }
        }
        self.show_soon();
    }

    /// A leader hears of everybody whose fence device lied, but not of itself.
    fn disproves_own_end(&mut self, out: &mut Outbox) {
        let own = self.state.node(&self.name);
        let certificate = own.and_then(|own| own.certificate.as_ref());
        let boot = self.incarnation.boot;
        let is_disproved =
            certificate.is_some_and(|proof| proof.boot == boot && proof.evidence.is_off());
        if is_disproved && self.controller.is_some() {
            self.disproved(&self.name.clone(), boot, out);
        }
    }

    fn disproved(&mut self, target: &NodeName, boot: Boot, out: &mut Outbox) {
        let text = LogLine::FencingRefuted {
            node: target.clone(),
        }
        .to_string();
        self.alarm(ALERT_FENCING_REFUTED, text, target, out);
        if self.controller.is_none() {
            return;
        }
        out.propose(
            Purpose::Record,
            Entry::Fencing(FenceRecord {
                target: target.clone(),
                boot,
                action: "off".to_owned(),
                devices: Vec::new(),
                by: self.name.clone(),
                reason: FenceCause::Refuted.stored(),
                outcome: FenceOutcome::Refuted,
                wall_ms: self.now.wall_ms,
                took_ms: 0,
                is_ordered: false,
            }),
        );
    }

    fn dropped(&mut self, tag: Tag, reason: Refusal, maybe_committed: bool, out: &mut Outbox) {
        self.unlogged.dropped(tag);
        let request = match self.tags.remove(&tag).map(|(purpose, _)| purpose) {
            Some(Purpose::Answer { request, .. }) => Some(request),
            Some(Purpose::Reports) => {
                // Those that wait come after it.
                self.gathered.clear();
                if let Some(controller) = &mut self.controller {
                    controller.reports_dropped(&self.state, self.now.mono);
                }
                None
            }
            Some(Purpose::Intents) => {
                if let Some(controller) = &mut self.controller {
                    controller.intents_dropped(self.now.mono);
                }
                None
            }
            Some(Purpose::Record | Purpose::Own) => {
                if let Some(controller) = &mut self.controller {
                    controller.not_accepted(self.now.mono);
                }
                None
            }
            Some(Purpose::Ledger) => None,
            None => {
                let asked = self.member_tags.remove(&tag);
                if asked == Some(None) && !maybe_committed {
                    // Nobody waits for an answer.
                    out.log(
                        LogLevel::Warn,
                        LogLine::MembersUnchanged {
                            why: reason.to_string(),
                        }
                        .to_string(),
                    );
                }
                asked.flatten()
            }
        };
        let Some(request) = request else { return };
        out.answer(request, reason);
    }
}
