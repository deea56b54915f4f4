//! One node of a cluster: composes the engine and the manager.
//!
//! A step takes an event to whom it concerns, carries what the parts want to each other until nothing is
//! left, and gives the shell the effects in order.

mod dampening;
mod drain;
mod fences;
mod former_members;
mod inflow;
mod invariants;
mod leases;
mod local;
mod pair_order;
mod progress;
mod promise;
mod readings;
mod requests_in;
#[cfg(test)]
mod tests;
mod unheard;
mod unlogged;
mod watchdog;

use std::collections::{BTreeMap, VecDeque};

use crate::api::event::{Effect, Event, LogLevel};
use crate::api::evidence::FenceOutcome;
use crate::api::members::MemberChange;
use crate::api::message::Message;
use crate::api::plan::Scheduler;
use crate::api::reason::Halt;
use crate::api::report::Report;
use crate::api::start::{Start, Timing};
use crate::base::bounds::detection_ms;
use crate::base::ids::{Incarnation, Lineage, LogIndex, Millis, NodeName, Now, Tag, Term};
use crate::base::level::Level;
use crate::base::seeded::{self, Bug};
#[cfg(not(test))]
use crate::engine::Engine;
use crate::engine::{EngineInput, EngineOutput, EngineStart, PairFencing, Settings};
use crate::manager::controller::Controller;
use crate::manager::executor::{Executor, Lease};
use crate::manager::fencing::{self, FencingCoordinator};
use crate::manager::outbox::{Outbox, Purpose, To};
use crate::manager::requests::{Origin, Requests};
use crate::manager::world::{Contact, World};
use crate::state::ClusterState;
use crate::state::entry::Entry;
#[cfg(test)]
use tests::fake::Engine;
use unlogged::Unlogged;

/// Between two looks at everything while nothing but the engine's own traffic arrives.
const LOOK_MS: u64 = 50;
/// A look at all members takes time for each. After one, time alone causes no other for a millisecond per this many members.
const MEMBERS_PER_MS: u64 = 4;
/// While so many proposals are on their way, reports wait and gather.
const PROPOSALS_AT_ONCE: usize = 8;
/// So many of one member at most: an entry has its bounds.
const REPORTS_MAX: usize = 32;
/// Rounds of carrying in one step; more means that two parts answer each other for ever.
const ROUNDS_MAX: usize = 10_000;

/// One node as a state machine. The shell carries out the effects of each step in order.
pub struct Node {
    name: NodeName,
    incarnation: Incarnation,
    cluster: String,
    lineage: Lineage,
    speaks: Level,
    timing: Timing,
    /// `None` once it could not start or must not go on.
    engine: Option<Engine>,
    /// What the engine has said and nobody has heard yet.
    inbox: VecDeque<EngineOutput>,
    state: ClusterState,
    contacts: BTreeMap<NodeName, Contact>,
    executor: Executor,
    fencing: FencingCoordinator,
    controller: Option<Controller>,
    scheduler: Scheduler,
    requests: Requests,
    tags: BTreeMap<Tag, (Purpose, Millis)>,
    commits: crate::base::timing::Timing,
    /// The leader's reports that wait until fewer proposals are on their way.
    gathered: BTreeMap<(NodeName, Incarnation), Vec<Report>>,
    next_tag: u64,
    member_tags: BTreeMap<Tag, Option<u64>>,
    leader: Option<NodeName>,
    term: Term,
    drain: Option<drain::Drain>,
    blocked: Vec<crate::engine::Blocked>,
    unlogged: Unlogged,
    /// Requests to go on alone that wait until this node leads, each with its answer.
    forced: Vec<(u64, String)>,
    /// It leads by an operator's word, and has not dispatched anything yet.
    is_recovered: bool,
    settings: Settings,

    show_at: Option<Millis>,
    /// Readings of power states for requests.
    checks: BTreeMap<u64, readings::Check>,
    local: local::LocalStop,
    progress: Option<progress::Progress>,
    dampening: dampening::Dampening,
    promise: promise::OwnPromise,
    leases: leases::Leases,
    frozen: Option<unheard::Frozen>,
    former_members: former_members::FormerMembers,
    checks_done: invariants::Checks,
    /// An operator has the other one of a pair powered off, which the cluster leaves alone by itself.
    pair_order: Option<pair_order::PairOrder>,
    /// Requests for an admission that wait for the consensus.
    admissions: BTreeMap<u64, NodeName>,
    /// Until when the watchdog was fed last.
    watchdog_until: Option<Millis>,
    /// It was said that nobody counts on the watchdog.
    is_watchdog_free: bool,
    /// A leader has heard from this boot what the watchdog promises.
    has_boot_promised: bool,
    /// The wall clock when this daemon started.
    began_wall_ms: i64,
    /// When all parts last had their turn.
    looked_at: Millis,
    /// When the controller wants the next one.
    controller_due: Millis,
    /// This step is about what is done, and not about who is there: the members need no look.
    is_calm: bool,
    /// The cluster has two voters: what each of them holds decides who fences the other.
    is_pair: bool,
    now: Now,
}

impl Node {
    /// Starts from what is durable and from what runs on this boot already.
    #[must_use]
    pub fn start(start: Start, now: Now) -> (Self, Vec<Effect>) {
        Self::start_with(start, now, quorate_scheduler::Memory::schedule)
    }

    /// The same with another scheduler, for tests of everything but the policy.
    #[must_use]
    pub fn start_with(start: Start, now: Now, scheduler: Scheduler) -> (Self, Vec<Effect>) {
        let settings = Settings {
            detection_ms: start.timing.detection_ms,
            watchdog_ms: start.timing.watchdog_ms.unwrap_or(0),
            ..Settings::default()
        };
        let mut executor = Executor::start(
            start.incarnation,
            start.timing.promised_ms(settings.detection_ms),
            &start.inventory,
            now,
        );
        executor.detection_ms = start.timing.detection_ms;
        let fencing = FencingCoordinator::new(start.seed, &start.saved.records, now.mono);
        let mut effects = Vec::new();
        let (cluster, lineage) = (start.identity.cluster.clone(), start.identity.lineage);
        let engine_start = EngineStart {
            name: start.name.clone(),
            identity: start.identity,
            incarnation: start.incarnation,
            seed: start.seed,
            saved: start.saved,
            settings,
            speaks: start.speaks,
            log_entries_max: start.timing.log_entries_max,
            state_bytes_max: start.timing.state_bytes_max,
        };
        let (engine, outputs) = match Engine::start(engine_start, now.mono) {
            Ok((engine, outputs)) => (Some(engine), outputs),
            Err(error) => {
                effects.push(Effect::Halt {
                    reason: error.into(),
                    clean: false,
                });
                (None, Vec::new())
            }
        };
        let mut node = Self {
            name: start.name,
            incarnation: start.incarnation,
            cluster,
            lineage,
            speaks: start.speaks,
            timing: start.timing,
            engine,
            inbox: VecDeque::new(),
            state: ClusterState::default(),
            contacts: BTreeMap::new(),
            executor,
            fencing,
            controller: None,
            scheduler,
            requests: Requests::of(start.incarnation.session),
            tags: BTreeMap::new(),
            commits: crate::base::timing::Timing::default(),
            gathered: BTreeMap::new(),
            next_tag: 1,
            member_tags: BTreeMap::new(),
            leader: None,
            term: Term(0),
            drain: None,
            blocked: Vec::new(),
            unlogged: Unlogged::left(&start.inventory.remembered),
            forced: Vec::new(),
            is_recovered: false,
            settings,

            show_at: None,
            checks: BTreeMap::new(),
            promise: promise::OwnPromise::remembered(&start.inventory.remembered, now.mono),
            leases: leases::Leases::remembered(&start.inventory.remembered),
            frozen: unheard::Frozen::remembered(&start.inventory.remembered),
            former_members: former_members::FormerMembers::remembered(&start.inventory.remembered),
            checks_done: invariants::Checks::default(),
            local: local::LocalStop::left(&start.inventory.remembered, now.mono),
            progress: None,
            dampening: dampening::Dampening::default(),
            pair_order: None,
            admissions: BTreeMap::new(),
            watchdog_until: None,
            is_watchdog_free: false,
            has_boot_promised: start.inventory.remembered.contains_key(watchdog::PROMISED),
            began_wall_ms: now.wall_ms,
            looked_at: now.mono,
            controller_due: Millis(u64::MAX),
            is_calm: false,
            is_pair: false,
            now,
        };
        let mut out = Outbox::default();
        node.inbox.extend(outputs);
        node.settle(&mut out);
        effects.append(&mut out.effects);
        (node, effects)
    }

    /// One step.
    pub fn step(&mut self, now: Now, event: Event) -> Vec<Effect> {
        self.now = now;
        self.is_calm = false;
        let mut out = Outbox::default();
        let is_inventory = matches!(event, Event::Inventory(_));
        if let Some(engine) = &mut self.engine {
            engine.notice_pause(now.mono);
        }
        let before = self.lease();
        self.executor.set_lease(before);
        match event {
            Event::Tick => {
                self.step_calmly(EngineInput::Tick, before, 0);
                self.executor.tick(now, &mut out);
                self.step_fencing(&mut out, FencingCoordinator::tick);
                self.log_fencings(&mut out);
                self.check_tick(&mut out);
            }
            Event::Frame { from, link, bytes } => {
                if let Some(effects) =
                    self.traffic(EngineInput::Frame { from, link, bytes }, before)
                {
                    return effects;
                }
            }
            Event::Durable(batch) => {
                if let Some(effects) = self.traffic(EngineInput::Durable(batch), before) {
                    return effects;
                }
            }
            Event::StoreFailed(why) => {
                self.engine = None;
                out.effect(Effect::Halt {
                    reason: Halt::WriteFailed { error: why },
                    clean: false,
                });
            }
            Event::AgentDone { run, result } => {
                self.executor.done(run, result, now, &mut out);
                if self.is_cut_off() {
                    self.show_soon();
                }
            }
            Event::Inventory(found) => {
                self.executor.found(&found, now);
                self.executor.send_pending(now, &mut out);
            }
            Event::ProcessExited { resource } => {
                self.executor.process_exited(&resource, now, &mut out);
            }
            Event::Client { id, request } => {
                self.request(Origin::Client(id), request, &mut out);
            }
            Event::ClientGone(client) => self.requests.client_gone(client),
            Event::NobodyListens(peer) => {
                if let Some(contact) = self.contacts.get_mut(&peer) {
                    contact.refused = Some(now.mono);
                }
            }
            Event::Planned { id, plan } => {
                if let Some(controller) = &mut self.controller {
                    controller.planned(id, plan);
                }
            }
            Event::Listens(addresses) => self.engine_step(EngineInput::Listens(addresses)),
            Event::Load(percent) => self.executor.set_load(percent),
            Event::Guarded { terms, error } => self.leases.guarded(now.mono, terms, error),
            Event::Restarting => self.engine_step(EngineInput::Restarting),
            Event::Shutdown => self.begin_drain(None, &mut out),
        }
        if !is_inventory {
            // The shell's inventory comes first of all, if it comes.
            self.executor.resolve_left(now, &mut out);
        }
        self.settle(&mut out);
        let lease = self.lease();
        let mut late = Outbox::default();
        self.executor.with_lease(lease, now, &mut late);
        if !is_empty(&late) {
            self.settle(&mut late);
            out.effects.append(&mut late.effects);
        }
        self.report_broken_invariant(&mut out);
        out.effects
    }

    /// Gives the engine an input. Nearly all that arrives is its own business, and with a thousand members that is twenty thousand
    /// frames a second: the other parts have their turn only when something has changed for them, or after a moment, and look
    /// at every member only when something has changed for those. Gives the engine's effects where that is all.
    fn traffic(&mut self, input: EngineInput, before: Lease) -> Option<Vec<Effect>> {
        self.step_calmly(input, before, LOOK_MS);
        let is_own = |output: &EngineOutput| {
            let effect = match output {
                EngineOutput::Effect(effect) => Some(effect),
                _ => None,
            };
            matches!(
                effect,
                Some(Effect::Send { .. } | Effect::Persist(_) | Effect::Log { .. })
            )
        };
        let is_traffic = self.is_calm
            && self.inbox.iter().all(is_own)
            && self.now.mono < self.manager_deadline()
            && self.changed_guard().is_none();
        is_traffic.then(|| {
            let effect = |output| match output {
                EngineOutput::Effect(effect) => Some(effect),
                _ => None,
            };
            self.inbox.drain(..).filter_map(effect).collect()
        })
    }

    /// Gives the engine an input. The step is calm if that changes no lease and the members were checked recently: within `recent_ms`,
    /// or longer in a large cluster.
    fn step_calmly(&mut self, input: EngineInput, before: Lease, recent_ms: u64) {
        let now = self.now.mono;
        // A leader's lease is also its executor's, and a change of the leader is an output of the engine.
        self.engine_step(input);
        let recent_ms = recent_ms.max(self.state.members.len() as u64 / MEMBERS_PER_MS);
        self.is_calm = self.lease() == before
            && now.since(self.looked_at) < recent_ms
            && now < self.controller_due;
    }

    /// When the next `Event::Tick` is due at the latest.
    #[must_use]
    pub fn deadline(&self) -> Millis {
        let due = |engine: &Engine| engine.deadline().min(self.manager_deadline());
        self.engine.as_ref().map_or(Millis(u64::MAX), due)
    }

    /// The same for all parts but the engine, which does what is due with every input.
    fn manager_deadline(&self) -> Millis {
        let mut next = (self.executor.deadline())
            .min(self.fencing.deadline())
            .min(self.local.deadline())
            .min(self.promise.deadline())
            .min(self.leases.deadline())
            .min(self.dampening.deadline())
            .min(self.requests.deadline())
            .min(self.check_deadline());
        next = next.min(self.controller_due);
        if self.drain.is_some() {
            next = next.min(self.now.mono.plus(200));
        }
        if let Some(at) = self.show_at {
            next = next.min(at);
        }
        if let Some(at) = self.watchdog_deadline() {
            next = next.min(at);
        }
        next
    }

    /// This node's name.
    #[must_use]
    pub fn name(&self) -> &NodeName {
        &self.name
    }

    /// The replicated state as applied here.
    #[must_use]
    pub fn state(&self) -> &ClusterState {
        &self.state
    }

    fn world(&self) -> World<'_> {
        let counts = |(purpose, _): &(Purpose, Millis)| {
            !matches!(purpose, Purpose::Ledger | Purpose::Intents)
        };
        let is_outstanding = !self.gathered.is_empty() || self.tags.values().any(counts);
        World {
            name: &self.name,
            incarnation: self.incarnation,
            state: &self.state,
            contacts: &self.contacts,
            now: self.now,
            is_outstanding,
            is_calm: self.is_calm,
            plans_are_long: self.state.members.len() >= self.timing.plans_aside_from,
            heard: self.engine.as_ref().map_or(self.now.mono, Engine::heard),
            lease_until: self.engine.as_ref().and_then(Engine::leader_lease_until),
            detection_ms: self.settings.detection_ms,
            usual_detection_ms: self.timing.detection_ms,
            leads: self.controller.as_ref().map(Controller::term),
            blocked: &self.blocked,
            former_members: &self.former_members.awaited,
            is_changing_members: !self.member_tags.is_empty(),
        }
    }

    /// Whether another node answers.
    fn is_up(&self, node: &NodeName) -> bool {
        self.contacts.get(node).is_some_and(|contact| contact.is_up)
    }

    fn lease(&self) -> Lease {
        let until = self.engine.as_ref().and_then(Engine::lease_until);
        match until {
            Some(until) if self.now.mono < until => Lease::Valid,
            _ => Lease::Expired,
        }
    }

    /// Gives the engine an input; what comes out is taken in later, in order.
    fn engine_step(&mut self, input: EngineInput) {
        if let Some(engine) = &mut self.engine {
            self.inbox.extend(engine.step(self.now.mono, input));
        }
    }

    /// Carries what the parts want to each other until nothing is left.
    fn settle(&mut self, out: &mut Outbox) {
        let mut effects = std::mem::take(&mut out.effects);
        for _ in 0..ROUNDS_MAX {
            effects.append(&mut out.effects);
            if self.carry(out) {
                continue;
            }
            self.advance(out);
            if is_empty(out) && self.inbox.is_empty() {
                break;
            }
        }
        self.show(out);
        self.feed_watchdog(out);
        let due = |controller: &Controller| controller.deadline(&self.world());
        let due = self.controller.as_ref().map_or(Millis(u64::MAX), due);
        if self.is_calm {
            // What the last look found out still holds.
            self.controller_due = self.controller_due.min(due);
        } else {
            self.looked_at = self.now.mono;
            self.controller_due = due;
        }
        effects.append(&mut out.effects);
        out.effects = effects;
    }

    /// Carries one round; whether there was anything.
    fn carry(&mut self, out: &mut Outbox) -> bool {
        let mut next = Outbox::default();
        let mut had_any = !self.inbox.is_empty();
        while let Some(output) = self.inbox.pop_front() {
            self.inflow(output, &mut next);
        }
        for (purpose, entry) in std::mem::take(&mut out.proposals) {
            had_any = true;
            if let Purpose::Answer { request, text } = &purpose
                && seeded::has(Bug::AcknowledgedEarly)
            {
                let index = LogIndex(self.state.applied.0 + 1);
                let text = text.clone();
                let done = crate::api::admin::Response::Done { text, index };
                next.answers.push((*request, done));
            }
            self.propose_in_turn(purpose, entry);
        }
        if self.tags.len() < PROPOSALS_AT_ONCE {
            self.propose_gathered();
        }
        for (to, message) in std::mem::take(&mut out.messages) {
            had_any = true;
            self.deliver(to, message, &mut next);
        }
        for (request, change) in std::mem::take(&mut out.members) {
            had_any = true;
            let tag = self.tag();
            self.member_tags.insert(tag, request);
            self.engine_step(EngineInput::ChangeMembers { tag, change });
        }
        for request in std::mem::take(&mut out.fences) {
            had_any = true;
            self.step_fencing(&mut next, |fencing, context| {
                fencing.request(request, context)
            });
        }
        for (request, confirmed) in std::mem::take(&mut out.verdicts) {
            had_any = true;
            self.engine_step(EngineInput::PairFenceVerdict { request, confirmed });
            self.pair_fencing_ended();
        }
        if let Some(to) = out.transfer.take() {
            had_any = true;
            self.engine_step(EngineInput::TransferLeadership { to });
        }
        for (id, response) in std::mem::take(&mut out.answers) {
            had_any = true;
            match self.requests.close(id) {
                Some(Origin::Client(client)) => next.effect(Effect::Reply { client, response }),
                Some(Origin::Node(node, id)) => {
                    let response = response.at_level(self.state.level);
                    next.send(To::Node(node), Message::Answer { id, response });
                }
                None => {}
            }
        }
        for device in std::mem::take(&mut self.executor.device_results) {
            had_any = true;
            self.device_done(device.id, device.term, &device.result, &mut next);
        }
        if let Some((number, value)) = self.with_fencing(&mut next, |it, context| it.note(context))
        {
            had_any = true;
            let key = fencing::begun::KEY;
            self.engine_step(EngineInput::Note { number, key, value });
        }
        *out = next;
        had_any
    }

    fn tag(&mut self) -> Tag {
        let tag = Tag(self.next_tag);
        self.next_tag += 1;
        tag
    }

    /// Where a thousand members report within a moment, the log takes only so much: reports that come while others are on their way go
    /// together, an entry for each member. Whatever else is proposed finds them written down before it.
    fn propose_in_turn(&mut self, purpose: Purpose, entry: Entry) {
        match entry {
            Entry::Results {
                node,
                incarnation,
                reports,
            } if purpose == Purpose::Reports && self.tags.len() >= PROPOSALS_AT_ONCE => {
                let waiting = self.gathered.entry((node, incarnation)).or_default();
                waiting.extend(reports);
                if waiting.len() >= REPORTS_MAX {
                    self.propose_gathered();
                }
            }
            entry => {
                self.propose_gathered();
                self.propose(purpose, &entry);
            }
        }
    }

    fn propose_gathered(&mut self) {
        for ((node, incarnation), reports) in std::mem::take(&mut self.gathered) {
            let entry = Entry::Results {
                node,
                incarnation,
                reports,
            };
            self.propose(Purpose::Reports, &entry);
        }
    }

    fn propose(&mut self, purpose: Purpose, entry: &Entry) {
        let tag = self.tag();
        // An operator is told that his word did not get in, and says it again; a lie that goes on is noticed again.
        if let Entry::Fencing(record) = entry
            && !matches!(purpose, Purpose::Answer { .. })
            && record.outcome != FenceOutcome::Refuted
        {
            self.unlogged.proposed(tag, record.clone());
        }
        self.tags.insert(tag, (purpose, self.now.mono));
        let level = self.state.level;
        let payload = level.write(entry.encode());
        self.engine_step(EngineInput::Propose {
            tag,
            payload,
            level,
        });
    }

    fn deliver(&mut self, to: To, message: Message, out: &mut Outbox) {
        let to = match to {
            To::Node(node) => Some(node),
            To::Leader => self.leader.clone(),
        };
        match to {
            Some(node) if node == self.name => {
                let from = self.name.clone();
                self.message(from, message, out);
            }
            Some(node) => {
                let bytes = self.state.level.write(message.encode());
                self.engine_step(EngineInput::Send { to: node, bytes });
            }
            None => {}
        }
    }

    /// A message of a manager, this node's own included.
    fn message(&mut self, from: NodeName, message: Message, out: &mut Outbox) {
        let now = self.now;
        self.is_calm &= matches!(
            message,
            Message::Orders(_)
                | Message::Reports { .. }
                | Message::Progress { .. }
                | Message::Promise(_)
        );
        match message {
            Message::Orders(orders) => {
                if !self.state.members.contains_key(&from) {
                    return;
                }
                let lease = self.lease();
                for order in orders {
                    if crate::manager::orders::is_ahead_of_log(&self.state, &order) {
                        continue;
                    }
                    self.executor.order(order, lease, now, out);
                }
            }
            Message::Reports {
                incarnation,
                reports,
            } => {
                self.with_controller(|controller, world| {
                    controller.reports(&from, incarnation, reports, world, out);
                });
            }
            Message::AskInventory { term, revision } => {
                if term < self.executor.term() || !self.may_promise(revision) {
                    return;
                }
                self.executor.heard_of(term);
                let inventory = self.executor.inventory(term);
                self.note_promise(out);
                out.send(To::Node(from), Message::Inventory(inventory));
            }
            Message::Inventory(inventory) => {
                self.with_controller(|controller, world| {
                    controller.inventory(&from, inventory, world, out);
                });
            }
            Message::RunDevice {
                id,
                term,
                call,
                is_sure,
                reboots,
                is_word,
                said_in,
            } => {
                let asked = fences::Asked {
                    run: (id, term),
                    call,
                    is_sure,
                    reboots,
                    is_word,
                    said_in,
                };
                self.run_device(&from, asked, out);
            }
            Message::DeviceDone { id, term, result } => self.device_done(id, term, &result, out),
            Message::Request { id, request } => {
                if self.requests.is_new(&from, id) {
                    self.request(Origin::Node(from, id), request, out);
                }
            }
            Message::Answer { id, response } => out.answers.push((id, response)),
            Message::Promise(offer) => self.promise_offered(from, offer, out),
            Message::GrantsEnded { node, lost_at } => self.grants_ended(from, node, lost_at, out),
            Message::Progress { term, transition } => self.note_progress(term, transition),
        }
    }

    /// Lets the controller work with what this node sees.
    fn with_controller(&mut self, work: impl FnOnce(&mut Controller, &World<'_>)) {
        let Some(mut controller) = self.controller.take() else {
            return;
        };
        let mut world = self.world();
        world.leads = Some(controller.term());
        work(&mut controller, &world);
        self.controller = Some(controller);
    }

    fn advance(&mut self, out: &mut Outbox) {
        out.answers.extend(self.requests.overdue(self.now.mono));
        self.tend_leases(out);
        self.drain_on(out);
        self.check_former_members(out);
        self.with_controller(|controller, world| controller.advance(world, out));
        self.send_progress(out);
        self.write_dampened(out);
        self.review_promise(out);
        self.stop_locally(out);
    }

    /// The members and the timers as the configuration wants them.
    fn refresh_settings(&mut self) {
        let option = |name: &str| {
            self.state
                .option(name)
                .and_then(crate::state::document::milliseconds)
        };
        // What follows matters to a pair only: the other voter.
        let voters = self.state.voters();
        let others: Vec<&NodeName> = voters
            .map(|(name, _)| name)
            .filter(|name| **name != self.name)
            .take(2)
            .collect();
        self.is_pair = others.len() == 1;
        let peer = others.first().copied();
        let weight = |node: &NodeName| match others.len() {
            1 => crate::state::weight::of_node(&self.state, node),
            _ => 0,
        };
        let settings = Settings {
            detection_ms: detection_ms(
                option("detection-time").unwrap_or(self.timing.detection_ms),
            ),
            fence_delay_ms: self
                .fence_delay_ms(option("fence-delay").or_else(|| option("priority-fencing-delay"))),
            own_weight: weight(&self.name),
            peer_weight: peer.map_or(0, weight),
            pair_fencing: peer.map_or(PairFencing::NoDevice, |peer| self.pair_fencing(peer)),
            retries: crate::state::devices::retries(&self.state),
            watchdog_ms: self.counted_watchdog_ms(),
            is_replaceable: self.is_replaceable(),
        };
        if settings != self.settings {
            self.settings = settings;
            self.engine_step(EngineInput::Settings(settings));
        }
        let promised_ms = self.timing.promised_ms(settings.detection_ms);
        self.executor.promise(promised_ms);
        self.executor.set_limits(&self.state, self.timing.cores);
    }

    /// Logs a sentence and raises an alert where an operator must act.
    fn alarm(&self, code: &str, text: String, node: &NodeName, out: &mut Outbox) {
        out.effect(Effect::Alert(vec![
            ("CRM_alert_kind".to_owned(), "fencing".to_owned()),
            ("CRM_alert_node".to_owned(), node.0.clone()),
            ("CRM_alert_desc".to_owned(), text.clone()),
            ("CRM_alert_code".to_owned(), code.to_owned()),
        ]));
        out.log(LogLevel::Error, text);
    }

    /// Takes in a member that the log admitted.
    fn admit(&mut self, request: Option<u64>, name: NodeName, out: &mut Outbox) {
        let Some(member) = self.state.members.get(&name) else {
            return;
        };
        if let Some(request) = request {
            self.admissions.insert(request, name.clone());
        }
        let change = MemberChange::AddLearner {
            name,
            addresses: member.addresses.clone(),
            promote: !member.is_remote,
        };
        out.members.push((request, change));
    }
}

fn is_empty(out: &Outbox) -> bool {
    out.effects.is_empty()
        && out.messages.is_empty()
        && out.proposals.is_empty()
        && out.members.is_empty()
        && out.answers.is_empty()
        && out.verdicts.is_empty()
        && out.fences.is_empty()
        && out.transfer.is_none()
}
