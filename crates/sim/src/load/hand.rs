//! A member that only executes: the production engine and executor, without a copy of the cluster's state.
//!
//! A thousand such copies, each of ten thousand histories, would be most of what a measurement costs, and no part of it: the leader hears
//! the same from a member that has one.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

use quorate_core::api::event::{Effect, Event};
use quorate_core::api::message::Message;
use quorate_core::api::start::Start;
use quorate_core::base::ids::{LogIndex, Millis, NodeName, Now, Session};
use quorate_core::base::level::Level;
use quorate_core::engine::{Engine, EngineInput, EngineOutput, EngineStart, Settings};
use quorate_core::manager::executor::{Executor, Lease};
use quorate_core::manager::outbox::{Outbox, To};
use quorate_core::state::ClusterState;
use quorate_core::state::entry::Entry;

/// The member.
pub struct Hand {
    name: NodeName,
    engine: Engine,
    executor: Executor,
    inbox: Vec<EngineOutput>,
    learnt: Learnt,
}

/// What the committed entries say of members' results, by index: the member, the session of its daemon and the number of the last one. All
/// members read the same log; that each decodes it for itself would be most of what the measurement costs.
pub type Learnt = Rc<RefCell<BTreeMap<LogIndex, Option<(NodeName, Session, u64)>>>>;

impl Hand {
    /// Starts it.
    pub fn start(start: Start, now: Now, learnt: Learnt) -> (Self, Vec<Effect>) {
        let mut executor = Executor::start(start.incarnation, None, &start.inventory, now);
        // A leader keeps asking a member that does not report its cores.
        let state = ClusterState {
            level: Level::CURRENT,
            ..ClusterState::default()
        };
        executor.set_limits(&state, start.timing.cores);
        let name = start.name.clone();
        let start = EngineStart {
            name: start.name,
            identity: start.identity,
            incarnation: start.incarnation,
            seed: start.seed,
            saved: start.saved,
            settings: Settings::default(),
            speaks: start.speaks,
            log_entries_max: quorate_core::base::bounds::LOG_ENTRIES_MAX,
            state_bytes_max: quorate_core::base::bounds::DECODED_BYTES_MAX,
        };
        let (engine, inbox) = Engine::start(start, now.mono).expect("the founding state is whole");
        let mut hand = Self {
            name,
            engine,
            executor,
            inbox,
            learnt,
        };
        let effects = hand.settle(now, Outbox::default());
        (hand, effects)
    }

    /// Something happened.
    pub fn step(&mut self, now: Now, event: Event) -> Vec<Effect> {
        let mut out = Outbox::default();
        self.executor.set_lease(self.lease(now));
        match event {
            Event::Tick => {
                self.tell(now, EngineInput::Tick);
                self.executor.tick(now, &mut out);
            }
            Event::Frame { from, link, bytes } => {
                self.tell(now, EngineInput::Frame { from, link, bytes });
            }
            Event::Durable(batch) => self.tell(now, EngineInput::Durable(batch)),
            Event::AgentDone { run, result } => self.executor.done(run, result, now, &mut out),
            Event::Inventory(found) => self.executor.found(&found, now),
            Event::ProcessExited { resource } => {
                self.executor.process_exited(&resource, now, &mut out);
            }
            _ => {}
        }
        self.executor.resolve_left(now, &mut out);
        let mut effects = self.settle(now, out);
        let mut late = Outbox::default();
        self.executor.with_lease(self.lease(now), now, &mut late);
        effects.extend(self.settle(now, late));
        effects
    }

    /// The last entry that it has applied.
    pub fn applied(&self) -> LogIndex {
        self.engine.applied()
    }

    /// When it is to be woken at the latest.
    pub fn deadline(&self) -> Millis {
        self.engine.deadline().min(self.executor.deadline())
    }

    fn lease(&self, now: Now) -> Lease {
        match self.engine.lease_until() {
            Some(until) if now.mono < until => Lease::Valid,
            _ => Lease::Expired,
        }
    }

    fn tell(&mut self, now: Now, input: EngineInput) {
        self.inbox.extend(self.engine.step(now.mono, input));
    }

    fn settle(&mut self, now: Now, mut out: Outbox) -> Vec<Effect> {
        let mut effects = Vec::new();
        while !self.inbox.is_empty() || !out.messages.is_empty() || !out.effects.is_empty() {
            effects.append(&mut out.effects);
            for (to, message) in std::mem::take(&mut out.messages) {
                let to = match to {
                    To::Node(node) => Some(node),
                    To::Leader => self.engine.leader().cloned(),
                };
                if let Some(to) = to {
                    let bytes = Level::CURRENT.write(message.encode());
                    self.tell(now, EngineInput::Send { to, bytes });
                }
            }
            for output in std::mem::take(&mut self.inbox) {
                self.take(now, output, &mut out);
            }
        }
        effects
    }

    fn take(&mut self, now: Now, output: EngineOutput, out: &mut Outbox) {
        match output {
            EngineOutput::Effect(effect) => out.effect(effect),
            EngineOutput::WantSnapshot { index } => {
                let bytes = Vec::new();
                self.tell(now, EngineInput::SnapshotState { index, bytes });
            }
            EngineOutput::Following { term, .. } => {
                self.executor.heard_of(term);
                self.executor.send_pending(now, out);
            }
            EngineOutput::Message { from, bytes } => {
                match Message::decode(Level::CURRENT.read(&bytes)) {
                    Ok(Message::Orders(orders)) => {
                        let lease = self.lease(now);
                        for order in orders {
                            self.executor.order(order, lease, now, out);
                        }
                    }
                    Ok(Message::AskInventory { term, .. }) if term >= self.executor.term() => {
                        self.executor.heard_of(term);
                        let inventory = self.executor.inventory(term);
                        out.send(To::Node(from), Message::Inventory(inventory));
                    }
                    _ => {}
                }
            }
            EngineOutput::Committed { index, payload, .. } => self.learn(index, &payload, out),
            _ => {}
        }
    }

    /// What the log has of this member's results it need not tell again.
    fn learn(&mut self, index: LogIndex, payload: &[u8], out: &mut Outbox) {
        let read = || match Entry::decode(Level::CURRENT.read(payload)) {
            Ok(Entry::Results { node, reports, .. }) => {
                reports.last().map(|last| (node, last.session, last.number))
            }
            _ => None,
        };
        let mut learnt = self.learnt.borrow_mut();
        if let Some((node, session, number)) = learnt.entry(index).or_insert_with(read)
            && *node == self.name
        {
            self.executor.recorded(*session, *number, 0, out);
        }
    }
}
