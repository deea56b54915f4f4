//! Power, boots, watchdogs and BMCs.

use quorate_core::base::ids::Boot;

use super::{Happening, World};
use crate::disk::{Crash, Losses};
use crate::rng::mix;
use crate::scenario::Fault;
use crate::time::{MS, SECOND, Time};
use crate::truth::{Fact, Gate, Host, PowerCause, Wish};

/// The time of a watchdog.
pub(crate) const WATCHDOG_MS: u64 = 5_000;

/// Within this a machine has booted, and its daemon has started.
const BOOT_TIME: Time = 15 * SECOND;

impl World<'_> {
    /// The machine gets power and boots.
    pub(crate) fn power_on(&mut self, host: Host) {
        let machine = &mut self.truth.machines[host.0];
        if machine.powered || self.racks[host.0].joins || self.racks[host.0].is_dark() {
            return;
        }
        machine.powered = true;
        // Whoever plugs it in wishes it off no longer.
        self.truth.wishes.remove(&Wish::Off(host));
        let rack = &mut self.racks[host.0];
        rack.fenced = None;
        rack.powers += 1;
        let powers = rack.powers;
        let boots_at = if self.truth.now == 0 {
            self.chance.below(2_000) * MS
        } else {
            // Some machines are back before anybody has finished with their loss.
            let slowest = *self.chance.pick(&[3_000, 3_000, 12_000]);
            self.truth.now + self.chance.between(1_500, slowest) * MS
        };
        self.say(host, || "power on".to_owned());
        self.queue
            .push(boots_at, Happening::Booted { host, powers });
    }

    /// The machine has booted: a new boot number, a new clock, an empty tmpfs.
    pub(crate) fn booted(&mut self, host: Host, powers: u64) {
        let rack = &mut self.racks[host.0];
        if rack.powers != powers || !self.truth.machines[host.0].powered {
            return;
        }
        rack.boot = Boot(mix(self.scenario.seed ^ mix(powers << 8 | host.0 as u64)) >> 1);
        rack.clock.since = self.truth.now;
        // The new clock has not stood for longer than it is old.
        rack.stopped_clock = rack.stopped_clock.and(Some(self.truth.now));
        rack.booted_at = self.truth.now;
        rack.tmpfs.clear();
        rack.journal.clear();
        rack.stays_down = false;
        let boot = rack.boot;
        self.truth.machines[host.0].booted = true;
        self.disturb(host);
        self.say(host, || format!("booted, boot {:x}", boot.0));
        self.fact(&Fact::Booted { host, boot });
        let at = self.truth.now + self.chance.between(50, 500) * MS;
        self.queue
            .push(at, Happening::DaemonStarts { host, powers });
    }

    /// The machine is without power from now on.
    pub(crate) fn power_off(&mut self, host: Host, cause: PowerCause) {
        if !self.truth.machines[host.0].powered {
            return;
        }
        self.settle_disturbed();
        self.may_lose_leader(host);
        let machine = &mut self.truth.machines[host.0];
        machine.powered = false;
        machine.booted = false;
        machine.paused = false;
        machine.hiccup = false;
        if std::mem::take(&mut machine.daemon) {
            machine.ended = self.truth.now;
        }
        machine.stages.clear();
        machine.guarded_from = None;
        machine.promoted.clear();
        machine.revisions.clear();
        machine.belied = false;
        machine.gate = Gate::New;
        let rack = &mut self.racks[host.0];
        rack.fenced = (cause == PowerCause::Fenced).then_some(self.truth.now);
        rack.powers += 1;
        rack.lives += 1;
        rack.held.clear();
        rack.stopped_clock = None;
        rack.runs.clear();
        rack.tmpfs.clear();
        rack.watchdog = None;
        if std::mem::take(&mut rack.hangs) {
            // What hung with its disk works again, too.
            let steps = &self.scenario.steps;
            let is_stuck = |number: &usize| steps[*number].fault == Fault::StorageStuck(host);
            let count = self.ongoing.len();
            self.ongoing.retain(|number| !is_stuck(number));
            if self.truth.quiet && self.ongoing.len() < count {
                self.cleans_up_after(BOOT_TIME);
            }
        }
        let rack = &mut self.racks[host.0];
        let losses = rack.storage.crash(Crash::Power);
        rack.daemon = None;
        self.disturb(host);
        self.keeps_evidence();
        self.say(host, || format!("POWER OFF ({cause:?})"));
        self.loses_writes(host, losses);
        self.fact(&Fact::PowerOff { host, cause });
    }

    fn loses_writes(&mut self, host: Host, losses: Losses) {
        if losses.lost > 0 {
            self.situation("unsynced writes were lost");
        }
        if losses.torn > 0 {
            self.situation("a write was torn");
        }
        if losses != Losses::default() {
            let Losses { lost, torn } = losses;
            self.say(host, || {
                format!("its disk lost {lost} writes that were not synced, and tore {torn}")
            });
        }
    }

    /// The daemon feeds the watchdog until then, or not beyond it any more.
    pub(crate) fn feeds_watchdog(&mut self, host: Host, until: Time) {
        let now = self.truth.now;
        let rack = &mut self.racks[host.0];
        // What was fed up to now cannot be taken back.
        let fed = rack.watchdog.unwrap_or(now).min(now);
        let until = until.max(fed);
        rack.watchdog = Some(until);
        let powers = rack.powers;
        self.queue.push(
            until.max(now) + WATCHDOG_MS * MS,
            Happening::Watchdog { host, powers },
        );
    }

    /// Nobody feeds it from now on: the daemon is dead, or the machine is frozen.
    pub(crate) fn starves_watchdog(&mut self, host: Host) {
        let now = self.truth.now;
        if let Some(until) = self.racks[host.0].watchdog {
            self.feeds_watchdog(host, until.min(now));
        }
    }

    /// The watchdog resets the machine when it was not fed for its time.
    pub(crate) fn watchdog_looks(&mut self, host: Host, powers: u64) {
        let rack = &self.racks[host.0];
        let is_hungry = rack
            .watchdog
            .is_some_and(|until| until + WATCHDOG_MS * MS <= self.truth.now);
        if rack.powers != powers || !is_hungry {
            return;
        }
        self.situation("a watchdog reset a machine");
        self.say(host, || "the watchdog resets the machine".to_owned());
        self.fact(&Fact::WatchdogBites { host });
        self.power_off(host, PowerCause::Watchdog);
        self.queue
            .push(self.truth.now + SECOND, Happening::PowerBack { host });
    }
}
