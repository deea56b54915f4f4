//! A scenario's steps begin and heal.

use quorate_core::api::event::Event;

use super::{Happening, World};
use crate::disk::Disk;
use crate::machine::Held;
use crate::network::{LINKS, Wire};
use crate::rng::Rate;
use crate::scenario::{BmcManner, Fault, Manner, Moment, Whom};
use crate::time::{MS, SECOND, Time};
use crate::truth::{Fact, Host, PowerCause, Stage};

/// After a standstill the machine's own lease may seem to last for one detection time, and what it answers to others for
/// another one.
const ASTRAY: Time = 3 * SECOND;

/// So long after a daemon's death the service manager starts it again, as the package's unit has it.
const RESTART: Time = 100 * MS;

/// Nothing holds frames back for longer.
pub(crate) const LAG_MAX: Time = 6 * SECOND;

fn wires(one: Host, other: Host, links: u8, one_way: bool) -> Vec<Wire> {
    let mut all = Vec::new();
    for link in (0..LINKS).filter(|link| links & (1 << link) != 0) {
        all.push(Wire {
            from: one,
            to: other,
            link,
        });
        if !one_way {
            all.push(Wire {
                from: other,
                to: one,
                link,
            });
        }
    }
    all
}

impl World<'_> {
    /// A step is planned: for its time, or for the moment that it waits for.
    pub(crate) fn plan_step(&mut self, number: usize) {
        let step = &self.scenario.steps[number];
        let (at, during, waits) = (step.at, step.during, step.trigger.is_some());
        if waits {
            self.queue.push(at, Happening::Arms(number));
        } else {
            self.queue.push(at, Happening::Begins(number));
            self.queue.push(at + during, Happening::Heals(number));
        }
    }

    /// What a fault may have waited for has happened.
    pub(crate) fn moment(&mut self, moment: Moment, actor: Host, other: Option<Host>) {
        if self.armed.is_empty() {
            return;
        }
        for number in std::mem::take(&mut self.armed) {
            let step = &mut self.scenario.steps[number];
            let (Some(trigger), during) = (step.trigger, step.during) else {
                continue;
            };
            if trigger.moment != moment {
                self.armed.push(number);
                continue;
            }
            let next = Host((actor.0 + 1) % self.truth.machines.len());
            match trigger.whom {
                Whom::Named => {}
                Whom::Actor => step.fault.aim(actor),
                Whom::Other => step.fault.aim(other.unwrap_or(next)),
            }
            let at = self.truth.now + trigger.delay;
            self.queue.push(at, Happening::Begins(number));
            self.queue.push(at + during, Happening::Heals(number));
            self.situation(moment.situation());
        }
    }

    /// Without fencing, a stop that fails when nobody hears of it any more makes two owners under any manager. The stop that was to fail
    /// before this cut may not have come about: an operator's request gets lost, too.
    fn would_hide_a_failed_stop(&self, fault: &Fault) -> bool {
        let stops_fail = |number: &usize| {
            let fault = &self.scenario.steps[*number].fault;
            matches!(
                fault,
                Fault::Agent {
                    action: "stop",
                    manner: Manner::Fails,
                    ..
                }
            )
        };
        let is_known = |at: Time| self.truth.now - at > 3 * SECOND;
        self.scenario.shape.unfenced
            && matches!(fault, Fault::Isolate { .. })
            && self.ongoing.iter().any(stops_fail)
            && !self.stop_failed_at.is_some_and(is_known)
    }

    /// A step begins.
    pub(crate) fn step_begins(&mut self, number: usize) {
        if self.truth.quiet {
            return;
        }
        let fault = self.scenario.steps[number].fault.clone();
        if self.would_hide_a_failed_stop(&fault) {
            return self.say_world(|| format!("NOT {fault:?}: no stop has failed yet"));
        }
        // Who is cut off from one machine is so no longer when that one is cut off from all.
        self.settle_disturbed();
        self.moment(Moment::FaultBegins, Host(0), None);
        self.ongoing.push(number);
        self.begun.push(number);
        self.truth.has_cause |= !fault.is_bearable();
        let during = self.scenario.steps[number].during / MS;
        self.say_world(|| format!("FAULT {fault:?} for {during} ms"));
        match fault {
            Fault::PowerLoss { host, bmc_too } => {
                if bmc_too {
                    self.racks[host.0].bmc.insert(0, BmcManner::Silent);
                }
                self.power_off(host, PowerCause::Outage);
            }
            Fault::Blackout => {
                for host in self.truth.hosts() {
                    self.power_off(host, PowerCause::Outage);
                }
            }
            Fault::DaemonKill(host) => self.daemon_dies(host, "killed"),
            Fault::CrashLoop(host) => self.crashes(host, number),
            Fault::Pause(host) => self.pauses(host),
            Fault::Standstill(host) => {
                self.pauses(host);
                self.clock_stops(host);
            }
            Fault::Hiccup(host) => self.hiccups(host),
            Fault::Load(host) => self.is_loaded(host),
            Fault::Lag(host) => self.lags(host, self.scenario.steps[number].during),
            Fault::Cut {
                one,
                other,
                links,
                one_way,
            } => {
                for wire in wires(one, other, links, one_way) {
                    self.net.cut(wire, self.truth.now);
                }
            }
            Fault::Isolate {
                host,
                links,
                from_bmcs,
            } => {
                for wire in self.isolating(host, links) {
                    self.net.cut(wire, self.truth.now);
                }
                self.racks[host.0].cut_from_bmcs += u32::from(from_bmcs);
            }
            Fault::DiskSlow(host) => {
                self.racks[host.0].slow += 1;
                self.truth.machines[host.0].slow_disk = true;
            }
            Fault::DiskStalls(host) => self.racks[host.0].stalls += 1,
            Fault::DiskHangs(host) => {
                self.racks[host.0].hangs = self.truth.machines[host.0].powered;
            }
            Fault::DiskFull(host) => {
                self.disk(host).set_full(true);
                // A file system that copies on write needs room for every write, not only for what was never written.
                if self.disk_chance.chance(Rate::percent(50)) {
                    let writes = self.disk_chance.below(60) as u32;
                    self.disk(host).fail_writes_after(writes);
                }
            }
            Fault::SyncFails(host) => self.disk(host).fail_syncs(1),
            Fault::DiskWorn(host, place) => self.disk_wears(host, place),
            Fault::ProcessDies(resource) => self.process_dies(&resource),
            Fault::Agent { .. }
            | Fault::StorageStuck(_)
            | Fault::NotInstalled(..)
            | Fault::GateRefuses => {}
            Fault::Bmc { host, manner } => self.racks[host.0].bmc.insert(0, manner),
            Fault::FeedFails(side) => {
                self.situation("a power feed failed");
                self.feeds(side, false);
            }
            Fault::WallClock(host, error) => self.racks[host.0].clock.wall_error_ms = error,
            Fault::Operate(operation) => self.operate(&operation),
        }
    }

    /// A daemon dies once more, as long as that step lasts.
    pub(crate) fn crashes(&mut self, host: Host, step: usize) {
        if !self.ongoing.contains(&step) {
            return;
        }
        let restarts_at = self.now() + RESTART;
        if self.truth.machines[host.0].daemon && !self.truth.machines[host.0].paused {
            self.situation("a daemon died again and again");
            self.daemon_dies(host, "crashed");
            let powers = self.racks[host.0].powers;
            let starts = Happening::DaemonStarts { host, powers };
            self.queue.push(restarts_at, starts);
        }
        let at = restarts_at + self.load_chance.between(50, 900) * MS;
        self.queue.push(at, Happening::Crashes { host, step });
    }

    pub(crate) fn disk(&mut self, host: Host) -> Disk {
        self.racks[host.0].storage.disk().clone()
    }

    fn isolating(&self, host: Host, links: u8) -> Vec<Wire> {
        self.truth
            .hosts()
            .filter(|other| *other != host)
            .flat_map(|other| wires(host, other, links, false))
            .collect()
    }

    fn process_dies(&mut self, resource: &str) {
        let can_die = self
            .truth
            .resources
            .get(resource)
            .is_some_and(|known| known.kind != crate::truth::Kind::Mount);
        for host in self.truth.running(resource) {
            if !can_die || self.truth.stage(host, resource) != Stage::Running {
                continue;
            }
            self.truth.machines[host.0].stages.remove(resource);
            self.truth.machines[host.0].promoted.remove(resource);
            self.fact(&Fact::ResourceDied {
                host,
                resource: resource.to_owned(),
            });
            let (life, resource) = (self.racks[host.0].lives, resource.to_owned());
            self.deliver(host, life, Event::ProcessExited { resource });
        }
    }

    fn pauses(&mut self, host: Host) {
        self.settle_disturbed();
        self.may_lose_leader(host);
        let machine = &mut self.truth.machines[host.0];
        if machine.powered {
            machine.paused = true;
            machine.hiccup = false;
            self.starves_watchdog(host);
            self.disturb(host);
            self.say(host, || "paused".to_owned());
        }
    }

    fn clock_stops(&mut self, host: Host) {
        let now = self.truth.now;
        if self.truth.machines[host.0].paused {
            self.racks[host.0].stopped_clock.get_or_insert(now);
        }
    }

    /// It reads what it read when it was stopped, and counts on from there.
    fn clock_goes_on(&mut self, host: Host) {
        let now = self.truth.now;
        if let Some(since) = self.racks[host.0].stopped_clock.take() {
            self.racks[host.0].clock.since += now - since;
            self.truth.astray_until = now + ASTRAY;
            self.situation("a machine's clock stood still");
        }
    }

    /// A switch holds back what a machine sends, and lets it all go in the end.
    fn lags(&mut self, host: Host, during: Time) {
        let until = self.truth.now + during.min(LAG_MAX);
        self.net.lag(host, until);
    }

    /// A paused machine goes on: what reached it meanwhile comes at once, in no particular order with its timers.
    pub(crate) fn goes_on(&mut self, host: Host) {
        if !std::mem::take(&mut self.truth.machines[host.0].paused) {
            return;
        }
        self.clock_goes_on(host);
        let machine = &mut self.truth.machines[host.0];
        if !std::mem::take(&mut machine.hiccup) {
            self.may_be_back_early(host);
            self.disturb(host);
        }
        if self.racks[host.0].load == 0 {
            self.say(host, || "goes on".to_owned());
        }
        let held = std::mem::take(&mut self.racks[host.0].held);
        let tick_first = self.chance.below(2) == 0;
        if tick_first {
            self.step(host, quorate_core::api::event::Event::Tick);
        }
        let powers = self.racks[host.0].powers;
        for held in held {
            match held {
                Held::Event(life, event) => self.deliver(host, life, event),
                Held::RunEnds(run) => {
                    let at = self.truth.now + self.chance.below(20 * MS);
                    self.queue
                        .push(at, Happening::RunEnds { host, powers, run });
                }
                Held::Written(life, result) => self.written(host, life, result),
            }
        }
        if !tick_first {
            self.step(host, quorate_core::api::event::Event::Tick);
        }
    }

    /// A step heals.
    pub(crate) fn step_heals(&mut self, number: usize) {
        let Some(position) = self.ongoing.iter().position(|other| *other == number) else {
            return;
        };
        self.settle_disturbed();
        self.ongoing.remove(position);
        self.moment(Moment::FaultHeals, Host(0), None);
        let fault = self.scenario.steps[number].fault.clone();
        self.say_world(|| format!("HEALS {fault:?}"));
        match fault {
            Fault::PowerLoss { host, bmc_too } => {
                if bmc_too {
                    self.bmc_heals(host, BmcManner::Silent);
                }
                self.power_on(host);
            }
            Fault::Blackout => {
                for host in self.truth.hosts() {
                    self.power_on(host);
                }
            }
            Fault::DaemonKill(host) => {
                let powers = self.racks[host.0].powers;
                self.daemon_starts(host, powers);
            }
            Fault::Pause(host) | Fault::Standstill(host) => self.goes_on(host),
            Fault::Hiccup(host) if self.truth.machines[host.0].hiccup => self.goes_on(host),
            Fault::Hiccup(_) | Fault::CrashLoop(_) => {}
            Fault::Load(host) => self.racks[host.0].load -= 1,
            Fault::Lag(_) => self.net.catch_up(self.truth.now),
            Fault::Cut {
                one,
                other,
                links,
                one_way,
            } => {
                for wire in wires(one, other, links, one_way) {
                    self.mend(wire);
                }
            }
            Fault::Isolate {
                host,
                links,
                from_bmcs,
            } => {
                for wire in self.isolating(host, links) {
                    self.mend(wire);
                }
                self.racks[host.0].cut_from_bmcs -= u32::from(from_bmcs);
            }
            Fault::DiskSlow(host) => {
                self.racks[host.0].slow -= 1;
                self.truth.machines[host.0].slow_disk = self.racks[host.0].slow > 0;
            }
            Fault::DiskStalls(host) => self.racks[host.0].stalls -= 1,
            // An operator reboots the machine.
            Fault::DiskHangs(host) if self.racks[host.0].hangs => {
                self.power_off(host, PowerCause::Outage);
                let at = self.truth.now + SECOND;
                self.queue.push(at, Happening::PowerBack { host });
            }
            Fault::DiskHangs(_) => {}
            Fault::DiskFull(host) => self.disk(host).set_full(false),
            Fault::SyncFails(host) => self.disk(host).fail_syncs(0),
            Fault::DiskWorn(host, _) => self.wipes_foreign_disk(host),
            Fault::Bmc { host, manner } => self.bmc_heals(host, manner),
            Fault::FeedFails(side) => self.feeds(side, true),
            Fault::Operate(operation) => self.operation_heals(&operation),
            Fault::ProcessDies(_)
            | Fault::Agent { .. }
            | Fault::StorageStuck(_)
            | Fault::NotInstalled(..)
            | Fault::GateRefuses => {}
            // What is wrong when all else is well again stays so.
            Fault::WallClock(host, _) if self.now() < self.scenario.faults_until => {
                self.situation("a wrong wall clock was set right");
                self.racks[host.0].clock.wall_error_ms = 0;
            }
            Fault::WallClock(..) => {}
        }
    }

    fn bmc_heals(&mut self, host: Host, manner: BmcManner) {
        let manners = &mut self.racks[host.0].bmc;
        if let Some(position) = manners.iter().position(|other| *other == manner) {
            manners.remove(position);
        }
    }
}
