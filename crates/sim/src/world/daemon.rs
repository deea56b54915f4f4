//! The daemon's shell: starts the node, feeds it, and carries its effects out.

use std::collections::{BTreeSet, VecDeque};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::rc::Rc;

use quorate_core::api::batch::{Saved, StoreOp};
use quorate_core::api::event::{Effect, Event, LogLevel};
use quorate_core::api::guard::Guard;
use quorate_core::api::reason::LogLine;
use quorate_core::api::reason::{Halt, HaltCode};
use quorate_core::api::start::{Founder, Genesis, Identity, Inventory, Start, Timing};
use quorate_core::base::bounds::LOG_ENTRIES_MAX;
use quorate_core::base::bounds::MANY_MEMBERS;
use quorate_core::base::ids::{BatchId, Incarnation, NodeName, RaftId, Session};
use quorate_core::engine::consensus::saved::{HARD_KEY, HardRecord};
use quorate_core::engine::wire::raft_message::Kind;
use quorate_core::engine::wire::{Body, Frame};

use super::power::WATCHDOG_MS;
use super::{Happening, World};
use crate::disk::Crash;
use crate::machine::{Daemon, DiskLog, Held};
use crate::network::{LINKS, Lane, Sent, Wire};
use crate::rng::{Rate, mix};
use crate::scenario::Moment;
use crate::time::{MS, SECOND};
use crate::truth::{Fact, Host, LEASED};

/// Others dial a daemon that is gone so often, and every so often: half a detection time.
const LOOKS: u32 = 6;
const LOOK: u64 = 500 * MS;

/// Questions of one machine that are remembered: it asks each of the others over each link a few times in a lease.
const QUESTIONS_MAX: usize = 512;

/// What who listens on the wire sees.
enum Sight {
    /// A question whether somebody is there, with what must come back.
    Asks(u64),
    /// An election.
    AsksForVote,
    /// A leader, in this lineage and term.
    Leads(u64, u64),
    /// A snapshot on its way to who lags behind.
    Snapshot,
    /// Somebody was removed, and has stopped.
    Leaves,
}

fn sight(bytes: &[u8]) -> Option<Sight> {
    let frame = Frame::decode(bytes).ok()?;
    match &frame.body {
        Body::Raft(message) => match message.kind {
            Kind::RequestVote => Some(Sight::AsksForVote),
            Kind::Append | Kind::Heartbeat => Some(Sight::Leads(frame.lineage.0, message.term)),
            _ => None,
        },
        Body::Chunk(_) => Some(Sight::Snapshot),
        Body::Probe(probe) => Some(Sight::Asks(probe.nonce)),
        Body::RemovalAcknowledged(_) => Some(Sight::Leaves),
        _ => None,
    }
}

impl World<'_> {
    /// A machine as the others write it down.
    pub(crate) fn founder(&self, host: Host) -> Founder {
        Founder {
            name: NodeName(host.to_string()),
            raft_id: RaftId(host.0 as u64 + 1),
            addresses: (0..LINKS)
                .map(|link| format!("{host}-{link}:7410"))
                .collect(),
            fingerprint: String::new(),
            is_witness: self.scenario.shape.is_witness(host),
            is_remote: self.scenario.shape.is_remote(host),
        }
    }

    /// What every founding node writes down.
    pub(crate) fn identity(&self, host: Host) -> Identity {
        if let Some(identity) = &self.racks[host.0].identity {
            return identity.clone();
        }
        let shape = &self.scenario.shape;
        let founders = (0..shape.machines())
            .map(Host)
            .filter(|host| shape.is_founder(*host))
            .map(|host| self.founder(host))
            .collect();
        Identity {
            cluster: "sim".to_owned(),
            lineage: quorate_core::base::ids::Lineage(1),
            raft_id: RaftId(host.0 as u64 + 1),
            genesis: Some(Genesis {
                founders,
                configuration: shape.configuration(1),
            }),
            contacts: Vec::new(),
        }
    }

    /// `init` on a machine: its disk gets its identity.
    pub(crate) fn found(&mut self, host: Host) {
        let identity = self.identity(host);
        let name = NodeName(host.to_string());
        let founded = self.racks[host.0].storage.initialise(&name, &identity);
        if let Err(error) = founded {
            self.violate("founding", format!("{host}: {error}"));
        }
    }

    /// The service manager starts the daemon.
    pub(crate) fn daemon_starts(&mut self, host: Host, powers: u64) {
        let rack = &mut self.racks[host.0];
        let machine = &self.truth.machines[host.0];
        if rack.powers != powers || !machine.booted || rack.daemon.is_some() || rack.stays_down {
            return;
        }
        // It reads its disk first.
        if machine.paused || rack.hangs {
            self.queue.push(
                self.truth.now + 100 * MS,
                Happening::DaemonStarts { host, powers },
            );
            return;
        }
        rack.lives += 1;
        rack.session = Session(mix(rack.boot.0 ^ rack.lives) >> 1);
        let life = rack.lives;
        let saved = match rack.storage.open(rack.speaks) {
            Ok(saved) => saved,
            Err(error) => {
                self.say(host, || format!("the daemon does not start: {error}"));
                self.reads_why_it_halted(host, &error.into());
                self.queue.push(
                    self.truth.now + 2_000 * MS,
                    Happening::DaemonStarts { host, powers },
                );
                return;
            }
        };
        self.racks[host.0].log = DiskLog::read(&saved);
        self.committed(host, saved.records.get(HARD_KEY));
        self.start_brain(host, life, saved);
    }

    /// Entries are committed, says the disk; not for one that has another machine's disk or an old one, nor while an operator has
    /// a survivor go on alone: what only the lost ones had is lost.
    fn committed(&mut self, host: Host, hard: Option<&Vec<u8>>) {
        let Some(hard) = hard.and_then(|bytes| minicbor::decode::<HardRecord>(bytes).ok()) else {
            return;
        };
        let news = self.racks[host.0].log.committed(hard.commit);
        if self.racks[host.0].is_disk_foreign || self.clients.recovers {
            return;
        }
        for (index, digest) in news {
            self.fact(&Fact::Committed {
                host,
                index,
                digest,
            });
        }
    }

    fn start_brain(&mut self, host: Host, life: u64, saved: Saved) {
        let identity = self.identity(host);
        let has_watchdog = self.scenario.shape.has_watchdog(host);
        let slow_plans = self.scenario.shape.slow_plans;
        let rack = &mut self.racks[host.0];
        let session = rack.session;
        let runs = rack.found_runs(life);
        let start = Start {
            name: NodeName(host.to_string()),
            incarnation: Incarnation {
                boot: rack.boot,
                session,
            },
            identity,
            seed: mix(session.0),
            saved,
            inventory: Inventory {
                remembered: rack.tmpfs.clone(),
                running: runs
                    .iter()
                    .filter(|found| found.result.is_none())
                    .map(|found| found.run)
                    .collect(),
            },
            timing: Timing {
                watchdog_ms: has_watchdog.then_some(WATCHDOG_MS),
                plans_aside_from: if slow_plans { 1 } else { MANY_MEMBERS },
                log_entries_max: match self.scenario.shape.short_log {
                    0 => LOG_ENTRIES_MAX,
                    entries => entries,
                },
                ..Timing::default()
            },
            speaks: rack.speaks,
        };
        let now = rack.clock.read(self.truth.now);
        let maker = self.maker;
        let started = catch_unwind(AssertUnwindSafe(|| maker.start(start, now)));
        let (brain, effects) = match started {
            Ok(started) => started,
            Err(panic) => return self.panicked(host, panic.as_ref()),
        };
        self.racks[host.0].daemon = Some(Daemon {
            brain,
            waiting: VecDeque::new(),
            writing: Rc::default(),
            planned: u64::MAX,
            guarded: None,
            peers: BTreeSet::new(),
        });
        self.truth.machines[host.0].daemon = true;
        self.truth.machines[host.0].began = self.truth.now;
        self.truth.machines[host.0].has_left = false;
        self.disturb(host);
        if life > 1 {
            self.may_be_back_early(host);
        }
        self.say(host, || format!("daemon starts, session {:x}", session.0));
        self.fact(&Fact::DaemonUp { host, session });
        self.carry_out(host, life, effects);
        self.step(host, Event::Inventory(runs));
        self.step(host, Event::Listens(self.founder(host).addresses));
        self.reports_sbd(host, life);
    }

    fn panicked(&mut self, host: Host, panic: &(dyn std::any::Any + Send)) {
        let text = panic
            .downcast_ref::<String>()
            .cloned()
            .or_else(|| panic.downcast_ref::<&str>().map(|text| (*text).to_owned()))
            .unwrap_or_else(|| "panic".to_owned());
        self.violate("panic", format!("{host}: {text}"));
    }

    /// The daemon dies; what it had started goes on.
    pub(crate) fn daemon_dies(&mut self, host: Host, why: &str) {
        self.daemon_ends(host, why, None);
    }

    fn daemon_ends(&mut self, host: Host, why: &str, halt: Option<HaltCode>) {
        let rack = &mut self.racks[host.0];
        if rack.daemon.is_none() {
            return;
        }
        self.settle_disturbed();
        self.may_lose_leader(host);
        let rack = &mut self.racks[host.0];
        rack.lives += 1;
        rack.held.retain(|held| matches!(held, Held::RunEnds(_)));
        rack.storage.crash(Crash::Process);
        rack.daemon = None;
        self.truth.machines[host.0].daemon = false;
        self.truth.machines[host.0].ended = self.truth.now;
        self.disturb(host);
        self.keeps_evidence();
        self.starves_watchdog(host);
        self.say(host, || format!("DAEMON DOWN: {why}"));
        self.fact(&Fact::DaemonDown { host, halt });
        let powers = self.racks[host.0].powers;
        let left = LOOKS;
        let next = Happening::Dialled { host, powers, left };
        self.queue.push(self.truth.now + LOOK, next);
    }

    /// A machine without a daemon refuses connections, and whoever can reach it learns that it lives.
    pub(crate) fn is_dialled(&mut self, host: Host, powers: u64, left: u32) {
        let rack = &self.racks[host.0];
        let machine = &self.truth.machines[host.0];
        if rack.powers != powers || !machine.booted || rack.daemon.is_some() || left == 0 {
            return;
        }
        let is_frozen = machine.paused;
        for other in (0..self.racks.len()).map(Host) {
            let name = NodeName(host.to_string());
            let dials = other != host && self.racks[other.0].is_peer(&name);
            if dials && !is_frozen && self.net.is_connected(other, host) {
                let life = self.racks[other.0].lives;
                self.deliver(other, life, Event::NobodyListens(name));
            }
        }
        let left = left - 1;
        let next = Happening::Dialled { host, powers, left };
        self.queue.push(self.truth.now + LOOK, next);
    }

    /// A tick is due.
    pub(crate) fn wake(&mut self, host: Host, life: u64) {
        let rack = &self.racks[host.0];
        let due = rack.lives == life
            && rack
                .daemon
                .as_ref()
                .is_some_and(|daemon| daemon.planned <= self.truth.now);
        if due
            && self.truth.machines[host.0].paused
            && let Some(daemon) = &mut self.racks[host.0].daemon
        {
            // It is late when the machine goes on.
            daemon.planned = u64::MAX;
            return;
        }
        if !due {
            return;
        }
        if let Some(daemon) = &mut self.racks[host.0].daemon {
            daemon.planned = u64::MAX;
        }
        self.step(host, Event::Tick);
    }

    /// Plans the tick that the node wants.
    pub(crate) fn plan_wake(&mut self, host: Host) {
        let rack = &mut self.racks[host.0];
        let life = rack.lives;
        let Some(daemon) = &mut rack.daemon else {
            return;
        };
        let deadline = daemon.brain.deadline();
        if deadline.0 == u64::MAX {
            return;
        }
        let at = rack.clock.when(deadline).max(self.truth.now + 1);
        if at < daemon.planned {
            daemon.planned = at;
            self.queue.push(at, Happening::Wake { host, life });
        }
    }

    /// One step of the node.
    pub(crate) fn step(&mut self, host: Host, event: Event) {
        let rack = &mut self.racks[host.0];
        let life = rack.lives;
        let now = rack.clock.read(self.truth.now);
        let Some(daemon) = &mut rack.daemon else {
            return;
        };
        let brain = &mut daemon.brain;
        match catch_unwind(AssertUnwindSafe(|| brain.step(now, event))) {
            Ok(effects) => self.carry_out(host, life, effects),
            Err(panic) => self.panicked(host, panic.as_ref()),
        }
        self.plan_wake(host);
    }

    fn carry_out(&mut self, host: Host, life: u64, effects: Vec<Effect>) {
        for effect in effects {
            if self.racks[host.0].lives != life || self.violation.is_some() {
                return;
            }
            match effect {
                Effect::Send { to, link, bytes } => self.send(host, &to, link.map(|l| l.0), &bytes),
                Effect::Persist(batch) => {
                    if let Some(daemon) = &mut self.racks[host.0].daemon {
                        daemon.waiting.push_back(batch);
                    }
                    self.write_next(host);
                }
                Effect::Peers(peers) => {
                    if let Some(daemon) = &mut self.racks[host.0].daemon {
                        daemon.peers = peers.into_iter().map(|peer| peer.name).collect();
                    }
                }
                Effect::NodeDead { .. } => {}
                Effect::Guard(guard) => self.guards(host, life, &guard),
                Effect::Alert(variables) => self.alerts(host, &variables),
                Effect::RunAgent { run, call } => self.run_agent(host, run, call),
                Effect::Plan(request) => {
                    let at = self.truth.now + self.plan_chance.between(1, 1_500) * MS;
                    let id = request.id;
                    let plan = match catch_unwind(AssertUnwindSafe(|| request.make())) {
                        Ok(plan) => Box::new(plan),
                        Err(panic) => return self.panicked(host, panic.as_ref()),
                    };
                    let planned = Happening::Planned {
                        host,
                        life,
                        id,
                        plan,
                    };
                    self.queue.push(at, planned);
                }
                Effect::KillAgent(run) => self.kill_agent(host, run),
                Effect::Remember {
                    key,
                    value: Some(value),
                } => {
                    self.racks[host.0].tmpfs.insert(key, value);
                }
                Effect::Remember { key, value: None } => {
                    self.racks[host.0].tmpfs.remove(&key);
                }
                Effect::Reply { client, response } => self.replied(host, client, response),
                Effect::Log { level, text } => {
                    if level >= LogLevel::Info {
                        self.say(host, || format!("[{level:?}] {text}"));
                    }
                    if level == LogLevel::Warn && reports_order_cycle(&text) {
                        self.violate("liveness", text);
                    }
                }
                Effect::WatchdogUntil(until) => {
                    let until = self.racks[host.0].clock.when(until);
                    self.feeds_watchdog(host, until);
                }
                Effect::Halt { reason, clean } => self.halted(host, &reason, clean),
            }
        }
    }

    /// The kernel takes a guard, and the daemon hears of that a moment later.
    fn guards(&mut self, host: Host, life: u64, guard: &Guard) {
        let from = if guard.held.is_empty() {
            0
        } else {
            self.racks[host.0].clock.when(guard.until)
        };
        self.truth.machines[host.0].guarded_from = (!guard.addresses.is_empty()).then_some(from);
        if self.truth.active(LEASED).len() > 1 {
            self.situation("a leased address moved without fencing");
        }
        self.fact(&Fact::Guarded);
        let terms = guard.terms;
        if let Some(daemon) = &mut self.racks[host.0].daemon
            && daemon.guarded.replace(terms) != Some(terms)
        {
            self.queue.push(
                self.truth.now + 20 * MS,
                Happening::Guarded { host, life, terms },
            );
        }
    }

    fn halted(&mut self, host: Host, reason: &Halt, clean: bool) {
        if clean {
            // In good order it is disarmed.
            self.racks[host.0].watchdog = None;
        }
        self.daemon_ends(host, &format!("it halts: {reason}"), Some(reason.code()));
        self.reads_why_it_halted(host, reason);
        let powers = self.racks[host.0].powers;
        if clean && !self.truth.quiet {
            self.situation("drained");
            self.racks[host.0].stays_down = true;
            return;
        }
        let at = self.truth.now + self.chance.between(200, 2_000) * MS;
        self.queue
            .push(at, Happening::DaemonStarts { host, powers });
    }

    fn send(&mut self, from: Host, to: &NodeName, link: Option<u8>, bytes: &[u8]) {
        if !self.racks[from.0].is_peer(to) {
            return;
        }
        let Some(to) = self.names.get(to).copied() else {
            return;
        };
        match sight(bytes) {
            Some(Sight::AsksForVote) => self.moment(Moment::VoteAsked, from, Some(to)),
            Some(Sight::Asks(nonce)) => {
                let questions = &mut self.racks[from.0].questions;
                questions.push_back((nonce, self.truth.now));
                if questions.len() > QUESTIONS_MAX {
                    questions.pop_front();
                }
            }
            Some(Sight::Leads(lineage, term)) => self.is_heard_to_lead(from, lineage, term),
            Some(Sight::Leaves) => self.truth.machines[from.0].has_left = true,
            Some(Sight::Snapshot) if self.racks[to.0].log.last() > 1 => {
                self.situation("a snapshot took the place of a state");
            }
            _ => {}
        }
        let lane = if link.is_some() {
            Lane::Urgent
        } else {
            Lane::Bulk
        };
        let link = link.unwrap_or_else(|| self.net.best_link(from, to));
        let wire = Wire { from, to, link };
        let frame = self.net.frame(wire, lane, bytes, self.truth.now);
        self.pass_on(&frame);
    }

    /// A machine hears from who leads, or follows it: its lease may last from its question on.
    pub(super) fn is_answered(&mut self, host: Host, by: Host, bytes: &[u8]) {
        let Ok(Frame {
            body: Body::Answer(answer),
            ..
        }) = Frame::decode(bytes)
        else {
            return;
        };
        let mut questions = self.racks[host.0].questions.iter().rev();
        let asked = questions.find(|(nonce, _)| *nonce == answer.nonce);
        if let Some((_, at)) = asked
            && (answer.lease_ms.is_some() || answer.follows_term > 0)
        {
            let began = self.truth.machines[by.0].began;
            let machine = &mut self.truth.machines[host.0];
            machine.supported = machine.supported.max(*at);
            let supported = machine.supported_by.entry(by).or_default();
            let in_touch = machine.in_touch.entry(by).or_default();
            match at.saturating_sub(*supported) {
                _ if *supported < began => *in_touch = 0,
                since @ ..SECOND => *in_touch += since,
                _ => {}
            }
            *supported = (*supported).max(*at);
        }
    }

    fn is_heard_to_lead(&mut self, host: Host, lineage: u64, term: u64) {
        let rack = &mut self.racks[host.0];
        let is_news = rack.led.replace((lineage, term)) != Some((lineage, term));
        if is_news && !rack.is_disk_foreign {
            self.fact(&Fact::Leads {
                host,
                lineage,
                term,
            });
        }
    }

    fn pass_on(&mut self, frame: &Sent) {
        for at in self.net.send(frame, self.truth.now) {
            self.queue.push(at, Happening::Arrive(frame.clone()));
        }
    }

    /// One cut of a wire is over.
    pub(crate) fn mend(&mut self, wire: Wire) {
        for frame in self.net.heal(wire, self.truth.now) {
            self.pass_on(&frame);
        }
    }

    /// Begins the next write, where none is under way.
    fn write_next(&mut self, host: Host) {
        let rack = &mut self.racks[host.0];
        let life = rack.lives;
        let Some(daemon) = &mut rack.daemon else {
            return;
        };
        if !daemon.writing.is_empty() {
            return;
        }
        // As the daemon's writer does it: what waits is committed together, sometimes.
        let together = if self.disk_chance.chance(Rate::percent(50)) {
            daemon.waiting.len()
        } else {
            1
        };
        let together = together.min(daemon.waiting.len());
        let batches: Rc<Vec<_>> = Rc::new(daemon.waiting.drain(..together).collect());
        let Some(id) = batches.last().map(|batch| batch.id) else {
            return;
        };
        daemon.writing = Rc::clone(&batches);
        let result = rack
            .storage
            .commit(&batches)
            .map(|()| id)
            .map_err(|error| error.to_string());
        let mut takes = self.disk_chance.between(100, 1_500);
        takes += self.disk_chance.below(self.scenario.sync_max);
        if rack.slow > 0 {
            takes += self.disk_chance.between(20, 700) * MS;
        }
        rack.is_write_stalled = rack.stalls > 0;
        if rack.is_write_stalled {
            takes += self.disk_chance.between(1_000, 5_000) * MS;
            self.situation("a write took seconds");
        }
        let at = self.truth.now + takes;
        self.queue
            .push(at, Happening::Written { host, life, result });
        self.moment(Moment::Writes, host, None);
    }

    /// A write ended: it is durable from now on.
    pub(crate) fn written(&mut self, host: Host, life: u64, result: Result<BatchId, String>) {
        if self.racks[host.0].lives != life {
            return;
        }
        if self.racks[host.0].hangs {
            // Nobody will ever hear of it.
            self.situation("a write never ended");
            return;
        }
        if self.truth.machines[host.0].paused {
            self.racks[host.0].held.push(Held::Written(life, result));
            return;
        }
        if std::mem::take(&mut self.racks[host.0].is_write_stalled) {
            self.disturb(host);
        }
        let rack = &mut self.racks[host.0];
        if result.is_ok() {
            rack.storage.settle();
        }
        let batches = rack
            .daemon
            .as_mut()
            .map(|daemon| std::mem::take(&mut daemon.writing));
        if result.is_ok() {
            for batch in batches.unwrap_or_default().iter() {
                let log = &mut self.racks[host.0].log;
                log.write(batch);
                self.truth.last_entry = self.truth.last_entry.max(log.last());
                let hard = batch
                    .operations
                    .iter()
                    .rev()
                    .find_map(|operation| match operation {
                        StoreOp::Put { key, value } if key == HARD_KEY => Some(value),
                        _ => None,
                    });
                self.committed(host, hard);
            }
        }
        let event = match result {
            Ok(id) => Event::Durable(id),
            Err(reason) => {
                self.situation("a write failed");
                self.say(host, || format!("the disk fails: {reason}"));
                Event::StoreFailed(reason)
            }
        };
        // The next write begins before the node hears of this one: as two threads do it.
        self.write_next(host);
        self.step(host, event);
    }
}

/// No generated configuration has an order cycle, so a plan that reports one has made it.
fn reports_order_cycle(line: &str) -> bool {
    let cycle = quorate_scheduler::plan::Code::OrderCycle.as_str();
    matches!(LogLine::read(line), LogLine::Blocked { code, .. } if code == cycle)
}
