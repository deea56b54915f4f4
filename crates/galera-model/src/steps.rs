//! Everything that can happen next. Any step can be delayed for any time, so a slow poll or a late start needs no fault.

use std::sync::Arc;

use quorate_galera::{Downtime, Launch, Phase, Record, Step};
use stateright::{Model, Property};

use crate::decisions::{Decision, Decisions, Mistake, Turn};
use crate::group::Exit;
use crate::properties;
use crate::world::{
    ARBITRATOR, Data, Entry, Log, Memory, NAMES, Node, Nodes, Supervisor, World, position,
};

/// A cluster, and the bounds of its search.
pub struct Site {
    pub members: Nodes,
    /// The search begins when all members run, and not before the first election. That leaves room for more faults.
    pub is_settled: bool,
    pub faults: &'static [Fault],
    pub faults_max: u8,
    pub rows_max: usize,
    pub decisions: Decisions,
}

/// What can happen to a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fault {
    /// It loses power, and is fenced.
    Crash,
    /// So do all servers at once.
    Outage,
    /// Its member is stopped in an orderly way.
    Standby,
    /// Its process loses the other members of Galera's group.
    Cut,
    /// Its lease ends, and its processes continue.
    LeaseEnds,
    /// The machine stands still until Galera has dropped it and its lease has ended. It wakes with the view and the log from before.
    Pause,
    /// Its applier is held up.
    HeldApplier,
    /// Its supervisor gets no news from the log.
    StaleLog,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Action {
    /// The resource starts. If the node's lease has ended, its instance is stopped first.
    Start,
    /// Its supervisor decides, acts and publishes.
    Supervise {
        is_overdue: bool,
    },
    /// Its primary component, whose servers have all lost their leases, gets ahead of the others.
    Overtake,
    /// Its process joins the primary component of this server.
    Join {
        donor: usize,
    },
    /// The members of its last primary view meet again.
    Restore,
    /// Its applier catches up.
    Apply,
    /// Its supervisor receives the current log.
    Follow,
    /// It is or becomes the writer, and acknowledges a row.
    Write,
    Fault(Fault),
}

/// An action on a node.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Event {
    node: usize,
    action: Action,
}

impl std::fmt::Debug for Event {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(out, "{}: {:?}", NAMES[self.node], self.action)
    }
}

impl Model for Site {
    type State = World;
    type Action = Event;

    /// Two servers wait for their first election. Any other member starts at any later time.
    fn init_states(&self) -> Vec<World> {
        let files = |node| (node != ARBITRATOR).then(Data::default);
        let entry = |node| Entry {
            record: Record {
                position: files(node).map(|data| position(Some(data.seqno))),
                ..Record::default()
            },
            is_fenced: false,
            downtime: Some(downtime(0)),
        };
        let mut world = World {
            log: Log {
                entries: std::array::from_fn(|node| {
                    self.members.has(node).then(|| Arc::new(entry(node)))
                }),
                last_writer: None,
                writer_stopped_at: None,
            },
            nodes: std::array::from_fn(|node| Node {
                files: files(node).filter(|_| self.members.has(node)),
                ..Node::default()
            }),
            acknowledged: 0,
            faults: 0,
            has_stale_survivor: false,
        };
        world.start(0);
        world.start(1);
        while self.is_settled
            && let Some(next) = self.next_towards_settled(&world)
        {
            world = next;
        }
        vec![world]
    }

    fn actions(&self, world: &World, events: &mut Vec<Event>) {
        for node in self.members.iter() {
            let mut offer = |action, is_possible: bool| {
                events.extend(is_possible.then_some(Event { node, action }));
            };
            let Node {
                process,
                supervisor,
                stale_log,
                ..
            } = &world.nodes[node];
            let is_stopped = *supervisor == Supervisor::Stopped;
            offer(Action::Start, is_stopped || world.log.entry(node).is_fenced);
            if is_stopped {
                continue;
            }
            offer(Action::Supervise { is_overdue: false }, true);
            offer(Action::Follow, stale_log.is_some());
            for fault in self.faults {
                let is_possible = world.faults < self.faults_max && world.can_suffer(node, *fault);
                offer(Action::Fault(*fault), is_possible);
            }
            let Some(process) = process else {
                continue;
            };
            let waits = node != ARBITRATOR && process.view().is_none();
            offer(Action::Supervise { is_overdue: true }, waits);
            let is_fenced = |member| world.log.entry(member).is_fenced;
            let is_given_up = process
                .view()
                .is_some_and(|view| view.servers().all(is_fenced));
            offer(Action::Overtake, is_given_up);
            offer(Action::Restore, world.restorable(node).is_some());
            offer(
                Action::Apply,
                process.held_answer.is_some() || process.received != world.nodes[node].files,
            );
            let can_join = process.view().is_none() && !process.is_evicted;
            for donor in self.members.servers().filter(|_| can_join) {
                offer(Action::Join { donor }, world.view_of(donor).is_some());
            }
            offer(Action::Write, self.can_write(world, node));
        }
    }

    fn next_state(&self, before: &World, Event { node, action }: Event) -> Option<World> {
        let mut world = before.clone();
        match action {
            Action::Start => world.start(node),
            Action::Supervise { is_overdue } => self.supervise(&mut world, node, is_overdue),
            Action::Overtake => world.overtake(before.view_of(node)?, self.rows_max),
            Action::Join { donor } => world.join(node, donor),
            Action::Restore => world.restore(node, before.restorable(node)?),
            Action::Apply => {
                world.process_mut(node).held_answer = None;
                world.apply(node);
            }
            Action::Follow => world.nodes[node].stale_log = None,
            Action::Write => world.write(node),
            Action::Fault(fault) => self.inject(&mut world, node, fault),
        }
        world.forget_what_is_never_read(self.rows_max);
        (world != *before).then_some(world)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        properties::all()
    }
}

/// Each fault gives another one.
fn downtime(faults: u8) -> Downtime {
    Downtime {
        last_entry: 0,
        last_call: faults.into(),
    }
}

impl Site {
    fn next_towards_settled(&self, world: &World) -> Option<World> {
        let mut steps = self.next_steps(world).into_iter();
        steps.find_map(|(event, next)| match event.action {
            Action::Fault(_) | Action::Write | Action::Supervise { is_overdue: true } => None,
            _ => Some(next),
        })
    }

    /// Any server whose record says that it serves can be made the writer, once it has applied all that it has received.
    fn can_write(&self, world: &World, node: usize) -> bool {
        let entry = world.log.entry(node);
        let may_begin = !entry.is_fenced || self.decisions.has(Mistake::OwnLeaseIgnored);
        world.acknowledged < self.rows_max
            && world.nodes[node].process.is_some_and(|process| {
                let is_writer = entry.record.phase.is_serving() && may_begin;
                process.view().is_some()
                    && process.held_answer.is_none()
                    && (is_writer || process.keeps_clients)
            })
    }

    pub fn decide(&self, world: &World, node: usize, is_overdue: bool) -> Option<Decision> {
        let Supervisor::Running(memory) = &world.nodes[node].supervisor else {
            return None;
        };
        let process = world.nodes[node].process?;
        Some(self.decisions.turn(Turn {
            node,
            log: world.log_on(node).clone(),
            memory: memory.clone(),
            answer: process.answer(),
            is_current: process.view().is_some() && process.held_answer.is_none(),
            evicts: process.evicts,
            is_overdue,
        }))
    }

    fn supervise(&self, world: &mut World, node: usize, is_overdue: bool) {
        if node == ARBITRATOR {
            return self.arbitrate(world);
        }
        world.apply(node);
        let Some(decision) = self.decide(world, node, is_overdue) else {
            return self.launch(world, node);
        };
        match decision.step {
            Step::Continue | Step::ForgetEvictions => {}
            Step::Evict(name) => world.evict(node, &name),
            Step::BecomePrimary => world.declare_primary(node),
            Step::Restart => return world.wait_again(node, Exit::Clean),
            Step::Fail(_) => return world.wait_again(node, Exit::Crash),
            step => unreachable!("no symptom of the model leads to {step:?}"),
        }
        world.nodes[node].supervisor = Supervisor::Running(decision.memory);
        if *decision.record != world.log.entry(node).record {
            *world.publish(node) = Record::clone(&decision.record);
        }
    }

    fn launch(&self, world: &mut World, node: usize) {
        let Some((launch, keeper)) = self.decisions.launch(node, &world.log) else {
            return;
        };
        let phase = match launch {
            Launch::Bootstrap => Phase::Bootstrapping,
            Launch::Join { discards_files, .. } => {
                world.nodes[node].files.take_if(|_| discards_files);
                Phase::Joining
            }
        };
        let record = world.publish(node);
        (record.phase, record.position) = (phase, None);
        world.spawn(node);
        if launch == Launch::Bootstrap {
            world.install(Nodes::of([node]));
        }
        world.nodes[node].supervisor = Supervisor::Running(Arc::new(Memory {
            phase,
            view: Nodes::default(),
            unsupervised: Vec::new(),
            confirmed: None,
            keeper,
        }));
    }

    fn arbitrate(&self, world: &mut World) {
        let before = match world.nodes[ARBITRATOR].supervisor {
            Supervisor::Arbitrating { started_in } => Some(started_in),
            _ => None,
        };
        match self.decisions.arbitration(world.log_on(ARBITRATOR), before) {
            now if now == before => {}
            None => world.wait_again(ARBITRATOR, Exit::Clean),
            Some(started_in) => {
                world.publish(ARBITRATOR).phase = Phase::Arbitrating;
                world.spawn(ARBITRATOR);
                world.nodes[ARBITRATOR].supervisor = Supervisor::Arbitrating { started_in };
            }
        }
    }

    fn inject(&self, world: &mut World, node: usize, fault: Fault) {
        world.faults += 1;
        let only = Nodes::of([node]);
        if matches!(fault, Fault::Pause | Fault::StaleLog) {
            world.apply(node);
            if let Some(decision) = self.decide(world, node, false) {
                world.nodes[node].supervisor = Supervisor::Running(decision.observed);
            }
        }
        match fault {
            Fault::Crash => world.crash(only),
            Fault::Outage => world.crash(Nodes::of(self.members.servers())),
            Fault::Standby => world.stop(node),
            Fault::Cut => world.split_off(node, only),
            Fault::LeaseEnds => world.end_lease(node),
            Fault::Pause => {
                world.hold_applier(node);
                world.end_lease(node);
                if world.view_of(node) != Some(only) {
                    world.split_off(node, only);
                }
            }
            Fault::HeldApplier => world.hold_applier(node),
            Fault::StaleLog => world.keep_log(node),
        }
    }
}

impl World {
    fn can_suffer(&self, node: usize, fault: Fault) -> bool {
        let (own, is_fenced) = (&self.nodes[node], self.log.entry(node).is_fenced);
        let runs = |node: &usize| self.nodes[*node].supervisor != Supervisor::Stopped;
        match fault {
            Fault::Crash => true,
            Fault::Outage => self.log.members().servers().find(runs) == Some(node),
            Fault::Standby | Fault::LeaseEnds | Fault::Pause => !is_fenced,
            Fault::Cut => self.view_of(node).is_some_and(|view| view.count() > 1),
            Fault::HeldApplier => {
                node != ARBITRATOR && own.process.is_some_and(|it| it.held_answer.is_none())
            }
            Fault::StaleLog => own.stale_log.is_none(),
        }
    }

    /// Makes states equal that differ in nothing that a later step depends on.
    fn forget_what_is_never_read(&mut self, rows_max: usize) {
        for node in self.log.members().servers() {
            let record = &self.log.entry(node).record;
            if !record.phase.is_serving() && !record.view.is_empty() {
                self.log.entry_mut(node).record.view.clear();
            }
            match &mut self.nodes[node].process {
                Some(process) => process.keeps_clients &= self.acknowledged < rows_max,
                None => self.nodes[node].stale_log = None,
            }
        }
    }

    /// The record of `node`, for a change that its supervisor commits to the log.
    fn publish(&mut self, node: usize) -> &mut Record {
        self.nodes[node].stale_log = None;
        &mut self.log.entry_mut(node).record
    }

    fn start(&mut self, node: usize) {
        let entry = self.log.entry_mut(node);
        (entry.is_fenced, entry.downtime) = (false, None);
        self.wait_again(node, Exit::Clean);
    }

    /// Ends the process, if there is one, and records the position of the files.
    fn wait_again(&mut self, node: usize, exit: Exit) {
        self.end(Nodes::of([node]), exit);
        self.nodes[node].supervisor = Supervisor::Waiting;
        let seqno = self.nodes[node].files.map(|data| data.seqno);
        let record = self.publish(node);
        record.phase = Phase::Waiting;
        record.position = (node != ARBITRATOR).then(|| position(seqno));
    }

    fn stop(&mut self, node: usize) {
        let was_serving = self.log.entry(node).record.phase.is_serving();
        self.wait_again(node, Exit::Clean);
        self.publish(node).phase = Phase::Stopped;
        self.nodes[node].supervisor = Supervisor::Stopped;
        self.log.entry_mut(node).downtime = Some(downtime(self.faults));
        if was_serving && self.log.last_writer == Some(node) {
            let rows = self.nodes[node].files.unwrap_or_default().rows;
            self.log.writer_stopped_at = rows.into_iter().flatten().max().map(i64::from);
        }
    }

    fn crash(&mut self, nodes: Nodes) {
        self.end(nodes, Exit::Crash);
        for node in nodes.iter() {
            self.nodes[node].supervisor = Supervisor::Stopped;
            self.nodes[node].stale_log = None;
            let entry = self.log.entry_mut(node);
            (entry.is_fenced, entry.downtime) = (true, Some(downtime(self.faults)));
        }
    }

    fn keep_log(&mut self, node: usize) {
        (self.nodes[node].stale_log).get_or_insert_with(|| Arc::new(self.log.clone()));
    }

    fn end_lease(&mut self, node: usize) {
        self.keep_log(node);
        let entry = self.log.entry_mut(node);
        entry.is_fenced = true;
        if let Some(process) = &mut self.nodes[node].process {
            process.keeps_clients = entry.record.phase.is_serving() && process.view().is_some();
        }
    }

    fn evict(&mut self, node: usize, name: &str) {
        let evicted = NAMES.iter().position(|it| *it == name).expect("a member");
        if self.view_of(node).is_some_and(|view| view.has(evicted)) {
            // A member with its lease has a UUID that a stale view lacks. If it is evicted all the same, that is the fault `Cut`.
            if !self.log.entry(evicted).is_fenced {
                return;
            }
            self.split_off(node, Nodes::of([evicted]));
            self.process_mut(evicted).is_evicted = true;
        }
        let process = self.process_mut(node);
        if process.view().is_none() {
            process.evicts = process.evicts.with(evicted);
        }
    }

    /// Galera ignores `pc.bootstrap` in a primary component.
    fn declare_primary(&mut self, node: usize) {
        if self.view_of(node).is_none() {
            self.continue_without_majority(Nodes::of([node]));
        }
    }

    fn write(&mut self, writer: usize) {
        for other in self.log.members().servers().filter(|node| *node != writer) {
            if let Some(process) = &mut self.nodes[other].process {
                process.keeps_clients = false;
            }
        }
        self.commit(writer, self.acknowledged);
        self.acknowledged += 1;
        (self.log.last_writer, self.log.writer_stopped_at) = (Some(writer), None);
    }
}
