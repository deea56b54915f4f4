//! The world: virtual time, machines, and the code under test on them, in one thread.

mod agents;
mod daemon;
mod devices;
mod faults;
mod last_change;
mod members;
mod operations;
mod operator;
mod power;
mod quiet;
mod sbd;
mod shown;
mod slow;
mod versions;
mod wishes;

use std::collections::BTreeMap;

use quorate_core::api::admin::{Request, Switch};
use quorate_core::api::event::{Event, Link};
use quorate_core::api::plan::{Plan, PlanId};
use quorate_core::api::start::Identity;
use quorate_core::base::ids::NodeName;
use quorate_core::state::marks::is_local;

use crate::brain::Maker;
use crate::checkers::{self, Checker, Violation};
use crate::disk::Disk;
use crate::machine::{Held, Rack};
use crate::network::{Lane, Network, Sent};
use crate::queue::Queue;
use crate::rng::Rng;
use crate::scenario::{Device, Devices, Moment, Scenario};
use crate::situations::{self, BACK_EARLY, LEADER_LOST};
use crate::storage::Storage;
use crate::time::{Clock, MS, SECOND, Time};
use crate::trace::Trace;
use crate::truth::{Fact, Host, Machine, Truth};

/// Steps of one simulated second at most. The busiest ordinary ones have not a tenth of them: more are daemons that answer each
/// other for ever.
const STORM: u64 = 50_000;

/// Frames and events kept for a paused machine at most.
const HELD_MAX: usize = 20_000;

/// Something that is planned.
#[derive(Debug)]
pub(crate) enum Happening {
    /// A tick is due.
    Wake { host: Host, life: u64 },
    /// A frame arrives.
    Arrive(Sent),
    /// A write ends.
    Written {
        host: Host,
        life: u64,
        result: Result<quorate_core::base::ids::BatchId, String>,
    },
    /// An agent's run ends (by itself, or because its time is over).
    RunEnds { host: Host, powers: u64, run: u64 },
    /// A plan that was made beside the steps is there.
    Planned {
        host: Host,
        life: u64,
        id: PlanId,
        plan: Box<Plan>,
    },
    /// A fence device does something.
    DeviceActs {
        target: Host,
        device: Device,
        on: bool,
        asked_at: Time,
    },
    /// A machine has booted.
    Booted { host: Host, powers: u64 },
    /// The daemon starts.
    DaemonStarts { host: Host, powers: u64 },
    /// It dies once more, for this step of the scenario.
    Crashes { host: Host, step: usize },
    /// Others dial a machine whose daemon died.
    Dialled { host: Host, powers: u64, left: u32 },
    /// The power comes back by itself.
    PowerBack { host: Host },
    /// A kernel has taken a guard.
    Guarded {
        host: Host,
        life: u64,
        terms: quorate_core::base::ids::LogIndex,
    },
    /// A daemon publishes its SBD disk.
    ReportsSbd { host: Host, life: u64 },
    /// A machine under load has no time for its daemon.
    Stalls { host: Host },
    /// It has some again.
    RunsAgain { host: Host },
    /// A scenario's step waits for its moment from now on.
    Arms(usize),
    /// A scenario's step begins.
    Begins(usize),
    /// It heals.
    Heals(usize),
    /// The client of the log asks.
    Beat,
    /// The client of the database writes.
    Row,
    /// A client's request reaches a daemon.
    Asks {
        host: Host,
        client: u64,
        request: Request,
    },
    /// An operator has a machine admitted.
    AsksToJoin { host: Host },
    /// A machine that was admitted writes down who it is.
    Initialises { host: Host, identity: Identity },
    /// A watchdog looks when it was last fed.
    Watchdog { host: Host, powers: u64 },
    /// An operator reboots a machine.
    Reboots { host: Host, powers: u64 },
    /// An operator was told that a machine has power.
    HasPower { host: Host, powers: u64 },
    /// An operator asks again.
    AsksAgain { request: Request },
    /// An operator or client has waited long enough for a reply.
    GivesUp { client: u64 },
    /// All faults are over.
    Quiet,
    /// The operator takes back what was done during the faults.
    SetsRight,
    /// The operator looks after the cluster in the quiet phase.
    Looks,
}

/// What came out of a run.
#[derive(Debug)]
pub struct Outcome {
    /// What was violated, if anything, and when.
    pub violation: Option<(Violation, Time)>,
    /// Time that passed in the world.
    pub simulated: Time,
    /// Happenings.
    pub happenings: u64,
    /// What was seen: named situations and how often.
    pub situations: BTreeMap<&'static str, u64>,
    /// The trace, where it was kept.
    pub trace: Trace,
}

/// One run under way.
pub(crate) struct World<'m> {
    pub(crate) scenario: Scenario,
    pub(crate) maker: &'m dyn Maker,
    pub(crate) truth: Truth,
    pub(crate) racks: Vec<Rack>,
    pub(crate) net: Network,
    pub(crate) queue: Queue<Happening>,
    pub(crate) checkers: Vec<Box<dyn Checker>>,
    pub(crate) violation: Option<(Violation, Time)>,
    pub(crate) trace: Trace,
    pub(crate) situations: BTreeMap<&'static str, u64>,
    pub(crate) chance: Rng,
    pub(crate) agent_chance: Rng,
    pub(crate) disk_chance: Rng,
    pub(crate) load_chance: Rng,
    pub(crate) plan_chance: Rng,
    pub(crate) names: BTreeMap<NodeName, Host>,
    pub(crate) runs: u64,
    pub(crate) rows: u64,
    pub(crate) clients: operator::Clients,
    pub(crate) ongoing: Vec<usize>,
    /// Steps that have begun.
    pub(crate) begun: Vec<usize>,
    /// Steps that wait for their moment.
    pub(crate) armed: Vec<usize>,
    pub(crate) last_hiccup: Option<Time>,
    pub(crate) steady_since: Option<Time>,
    /// When the first stop failed.
    pub(crate) stop_failed_at: Option<Time>,
    pub(crate) last_change: last_change::LastChange,
    pub(crate) over: bool,
}

/// Runs a scenario to its end, or to the first violation.
#[must_use]
pub fn run(scenario: &Scenario, maker: &dyn Maker, trace: Trace) -> Outcome {
    let mut world = World::new(scenario, maker, trace);
    let mut happenings = 0;
    let mut second = (0, 0);
    while !world.over && world.violation.is_none() {
        let Some((at, happening)) = world.queue.pop() else {
            break;
        };
        world.truth.now = at;
        happenings += 1;
        if at / SECOND != second.0 {
            second = (at / SECOND, 0);
        }
        second.1 += 1;
        if second.1 > STORM {
            let what = format!(
                "more than {STORM} things happened in one second: some daemons answer each other"
            );
            world.violate("storm", what);
        }
        world.happen(happening);
    }
    Outcome {
        violation: world.violation,
        simulated: world.truth.now,
        happenings,
        situations: world.situations,
        trace: world.trace,
    }
}

impl<'m> World<'m> {
    fn new(scenario: &Scenario, maker: &'m dyn Maker, trace: Trace) -> Self {
        let origin = Rng::new(scenario.seed);
        let shape = &scenario.shape;
        let mut truth = Truth {
            all_vote_since: (shape.late == 0).then_some(0),
            has_lease: scenario.shape.leased,
            is_unfenced: shape.unfenced,
            has_devices: shape.all_have_devices(),
            constraints: scenario.demands(),
            may_rest: scenario.may_rest(),
            rested_until: 0,
            devices_may_wait: scenario.devices_may_wait(),
            detection_max: scenario.detection_max(),
            has_gate: shape.fencing && shape.devices.devices == Devices::BmcAndGate,
            ..Truth::default()
        };
        let mut racks = Vec::new();
        let mut names = BTreeMap::new();
        for host in (0..shape.machines()).map(Host) {
            truth.machines.push(Machine {
                is_witness: shape.is_witness(host),
                is_remote: shape.is_remote(host),
                ..Machine::default()
            });
            racks.push(Rack {
                storage: Storage::new(Disk::with_rates(
                    origin.fork(&format!("disk {host}")).next_u64(),
                    scenario.disk,
                )),
                clock: Clock {
                    since: 0,
                    drift_ppm: scenario.drift_ppm.get(host.0).copied().unwrap_or(0),
                    wall_error_ms: 0,
                },
                speaks: scenario.shape.level,
                ..Rack::default()
            });
            names.insert(NodeName(host.to_string()), host);
        }
        for resource in shape.resources() {
            truth.resources.insert(resource.name.clone(), resource);
        }
        let net = Network::new(scenario.network, origin.fork("network"));
        truth.has_cause = net.is_rough();
        let mut world = Self {
            scenario: scenario.clone(),
            maker,
            truth,
            racks,
            net,
            queue: Queue::default(),
            checkers: checkers::all(),
            violation: None,
            trace,
            situations: situations::all().map(|name| (name, 0)).collect(),
            chance: origin.fork("world"),
            agent_chance: origin.fork("agents"),
            disk_chance: origin.fork("disks"),
            plan_chance: origin.fork("slow plans"),
            load_chance: origin.fork("load"),
            names,
            runs: 0,
            rows: 0,
            clients: operator::Clients::default(),
            ongoing: Vec::new(),
            begun: Vec::new(),
            armed: Vec::new(),
            last_hiccup: None,
            steady_since: None,
            stop_failed_at: None,
            last_change: last_change::LastChange::default(),
            over: false,
        };
        world.plan_everything();
        world
    }

    fn plan_everything(&mut self) {
        for host in self.truth.hosts() {
            if self.scenario.shape.is_founder(host) {
                self.found(host);
                self.power_on(host);
            } else {
                self.racks[host.0].joins = true;
                self.racks[host.0].is_spare = true;
            }
        }
        for number in 0..self.scenario.steps.len() {
            self.plan_step(number);
        }
        self.queue
            .push(self.scenario.faults_until, Happening::Quiet);
        if self.scenario.shape.ticket {
            let request = operations::ticket(Switch::On);
            self.queue
                .push(3 * SECOND, Happening::AsksAgain { request });
        }
        self.queue.push(5 * SECOND, Happening::Beat);
        self.queue.push(5 * SECOND, Happening::Row);
    }

    fn happen(&mut self, happening: Happening) {
        match happening {
            Happening::Wake { host, life } => self.wake(host, life),
            Happening::Arrive(frame) => self.arrive(frame),
            Happening::Written { host, life, result } => self.written(host, life, result),
            Happening::RunEnds { host, powers, run } => self.run_ends(host, powers, run),
            Happening::Planned {
                host,
                life,
                id,
                plan,
            } => self.deliver(host, life, Event::Planned { id, plan: *plan }),
            Happening::DeviceActs {
                target,
                device,
                on,
                asked_at,
            } => self.device_acts(target, device, on, asked_at),
            Happening::Booted { host, powers } => self.booted(host, powers),
            Happening::DaemonStarts { host, powers } => self.daemon_starts(host, powers),
            Happening::Crashes { host, step } => self.crashes(host, step),
            Happening::Reboots { host, powers } => self.reboots(host, powers),
            Happening::PowerBack { host } => self.power_on(host),
            Happening::Guarded { host, life, terms } => {
                self.deliver(host, life, Event::Guarded { terms, error: None });
            }
            Happening::ReportsSbd { host, life } => self.reports_sbd(host, life),
            Happening::Stalls { host } => self.stalls(host),
            Happening::RunsAgain { host } => self.runs_again(host),
            Happening::Arms(number) => self.armed.push(number),
            Happening::Begins(number) => self.step_begins(number),
            Happening::Heals(number) => self.step_heals(number),
            Happening::Beat => self.beat(),
            Happening::Row => self.row(),
            Happening::Asks {
                host,
                client,
                request,
            } => self.asks(host, client, request),
            Happening::AsksToJoin { host } => self.ask_for_token(host),
            Happening::Initialises { host, identity } => self.initialises(host, identity),
            Happening::Watchdog { host, powers } => self.watchdog_looks(host, powers),
            Happening::Dialled { host, powers, left } => self.is_dialled(host, powers, left),
            Happening::HasPower { host, powers } => self.has_power(host, powers),
            Happening::AsksAgain { request } => self.request(request, true),
            Happening::GivesUp { client } => self.gives_up(client),
            Happening::Quiet => self.quiet_begins(),
            Happening::SetsRight => self.set_right(),
            Happening::Looks => self.looks(),
        }
    }

    pub(crate) fn now(&self) -> Time {
        self.truth.now
    }

    pub(crate) fn say(&mut self, host: Host, what: impl FnOnce() -> String) {
        if self.trace.is_kept() {
            self.trace.say(self.truth.now, &host.to_string(), what);
        }
    }

    pub(crate) fn say_world(&mut self, what: impl FnOnce() -> String) {
        self.trace.say(self.truth.now, "--", what);
    }

    pub(crate) fn situation(&mut self, name: &'static str) {
        *self.situations.entry(name).or_default() += 1;
    }

    /// Somebody other than this machine is being switched off, or it is.
    fn is_fencing(&self, is_it: impl Fn(Host) -> bool) -> bool {
        let mut runs = self.racks.iter().flat_map(|rack| rack.runs.values());
        runs.any(|run| {
            let call = &run.call;
            call.class == "stonith"
                && matches!(call.action.as_str(), "off" | "reboot" | "power-status")
                && self.target_of(call).is_some_and(&is_it)
        })
    }

    /// A machine is about to be lost.
    pub(crate) fn may_lose_leader(&mut self, host: Host) {
        if self.clients.leader == Some(host) && self.is_fencing(|target| target != host) {
            self.clients.leader = None;
            self.situation(LEADER_LOST);
        }
    }

    /// A machine takes part again.
    pub(crate) fn may_be_back_early(&mut self, host: Host) {
        let starts =
            |run: &crate::machine::Run| run.call.class != "stonith" && run.call.action == "start";
        let others = self.truth.hosts().filter(|other| *other != host);
        let mut runs = others.flat_map(|other| self.racks[other.0].runs.values());
        if runs.any(starts) || self.is_fencing(|target| target == host) {
            self.situation(BACK_EARLY);
        }
    }

    pub(crate) fn violate(&mut self, checker: &'static str, what: String) {
        if self.violation.is_none() {
            self.say_world(|| format!("VIOLATION {checker}: {what}"));
            self.violation = Some((Violation { checker, what }, self.truth.now));
        }
    }

    /// Something happened: the checkers judge.
    pub(crate) fn fact(&mut self, fact: &Fact) {
        let is_judged_by_calm = match fact {
            Fact::FenceAsked { .. } | Fact::WatchdogBites { .. } => true,
            Fact::RunBegins { name, action, .. } => {
                // Seed 1798316686320: nobody waits for what a machine that is out of reach could not stop.
                let may_pass =
                    self.truth.is_unfenced && matches!(action.as_str(), "stop" | "demote");
                let begins = matches!(action.as_str(), "start" | "promote");
                is_local(name) || may_pass || begins || !self.truth.wishes.is_empty()
            }
            Fact::StateShown { .. } | Fact::End => self.truth.quiet,
            _ => false,
        };
        if is_judged_by_calm {
            self.refresh_disturbed();
        }
        let mut broken = None;
        for checker in &mut self.checkers {
            if let Err(what) = checker.observe(&self.truth, fact) {
                broken = Some((checker.name(), what));
                break;
            }
        }
        if let Some((checker, what)) = broken {
            self.violate(checker, what);
        }
        if let Some((moment, actor, other)) = Moment::of(fact) {
            self.moment(moment, actor, other);
        }
    }

    /// A fault touches this machine now.
    pub(crate) fn disturb(&mut self, host: Host) {
        self.truth.machines[host.0].disturbed = self.truth.now;
    }

    fn is_alive(&self, host: Host) -> bool {
        let machine = &self.truth.machines[host.0];
        machine.powered && machine.daemon && (!machine.paused || machine.hiccup)
    }

    /// No daemon elsewhere can hear it with which it could have a quorum; a machine that has not joined yet is no company.
    fn is_isolated(&self, host: Host) -> bool {
        let votes = |other: Host| !self.truth.machines[other.0].is_remote;
        let mut others = self.truth.hosts().filter(|other| *other != host);
        // The only voter has a quorum by itself, and needs members that run something.
        let is_only_voter = votes(host) && !others.any(votes);
        !self.truth.hosts().any(|other| {
            other != host
                && (votes(other) || is_only_voter)
                && self.is_alive(other)
                && self.net.is_connected(host, other)
        })
    }

    /// All others were shut down in good order: it is alone, and nothing is wrong with that.
    fn is_last(&self, host: Host) -> bool {
        let mut others = self.truth.hosts().filter(|other| *other != host);
        others.all(|other| {
            let machine = &self.truth.machines[other.0];
            machine.powered && !machine.daemon && self.racks[other.0].stays_down
        })
    }

    /// Brings up to date when each machine was last touched by a fault.
    pub(crate) fn refresh_disturbed(&mut self) {
        let rough = self.net.is_rough();
        for host in self.truth.hosts() {
            let rack = &self.racks[host.0];
            let cut_off = self.truth.hosts().any(|other| {
                other != host
                    && self.is_alive(other)
                    && !self.is_isolated(other)
                    && !self.net.is_connected(host, other)
            });
            // A disk that takes less than the detection time is slow, and no reason for anything.
            let is_stalled = rack.stalls > 0 || rack.is_write_stalled || rack.hangs;
            let is_touched = rough || is_stalled || rack.is_disk_foreign || !self.is_alive(host);
            let is_isolated = self.is_isolated(host) && !self.is_last(host);
            if is_touched || is_isolated || cut_off {
                self.disturb(host);
            }
            for other in self.truth.hosts().filter(|other| *other != host) {
                if is_touched || !self.net.is_connected(host, other) {
                    self.parts(host, other);
                }
            }
        }
    }

    /// These two cannot talk to each other now.
    fn parts(&mut self, one: Host, other: Host) {
        let now = self.truth.now;
        self.truth.machines[one.0].apart.insert(other, now);
        self.truth.machines[other.0].apart.insert(one, now);
    }

    /// Every machine's disturbance lasts until now, because something heals now, or hides it: who was cut off from a machine
    /// that dies is not cut off from anybody any more.
    pub(crate) fn settle_disturbed(&mut self) {
        self.refresh_disturbed();
    }

    fn arrive(&mut self, frame: Sent) {
        let Some(frame) = self.net.gets_through(frame, self.truth.now) else {
            return;
        };
        let Sent {
            wire, lane, bytes, ..
        } = frame;
        let host = wire.to;
        if !self.truth.machines[host.0].powered || self.racks[host.0].daemon.is_none() {
            return;
        }
        let from = NodeName(wire.from.to_string());
        if !self.racks[host.0].is_peer(&from) {
            return self.situation("a machine was turned away");
        }
        self.net.arrived(wire, self.truth.now);
        if lane == Lane::Urgent {
            self.is_answered(host, wire.from, &bytes);
        }
        let event = Event::Frame {
            from,
            link: Link(wire.link),
            bytes: bytes.to_vec(),
        };
        self.deliver(host, self.racks[host.0].lives, event);
    }

    /// Hands an event to the daemon, now or when the machine goes on.
    pub(crate) fn deliver(&mut self, host: Host, life: u64, event: Event) {
        if self.truth.machines[host.0].paused {
            let held = &mut self.racks[host.0].held;
            if held.len() < HELD_MAX || !matches!(event, Event::Frame { .. }) {
                held.push(Held::Event(life, event));
            }
            return;
        }
        if self.racks[host.0].lives == life {
            self.step(host, event);
        }
    }

    /// A row is written through whoever holds the address, if all of the group works there.
    fn row(&mut self) {
        self.queue.push(self.now() + 500 * MS, Happening::Row);
        let holders = self.truth.running("address");
        // A frozen holder answers nobody; of two holders, the network picks one.
        let answering: Vec<Host> = holders
            .into_iter()
            .filter(|host| !self.truth.machines[host.0].paused)
            .filter(|host| {
                ["disk", "db"]
                    .iter()
                    .all(|name| self.truth.stage(*host, name) == crate::truth::Stage::Running)
            })
            .collect();
        if answering.is_empty() {
            return;
        }
        let host = *self.chance.pick(&answering);
        self.rows += 1;
        let row = self.rows;
        self.truth.writes(host, row);
        self.fact(&Fact::RowWritten { host, row });
    }
}
