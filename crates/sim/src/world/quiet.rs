//! The quiet phase: all faults heal, an operator looks after the cluster, everything must run in time.

use crate::checkers::lag::Lag;
use quorate_core::api::admin::{Lifetime, Request, Switch};
use quorate_core::base::ids::NodeName;

use super::last_change::LastChange;
use super::operations::ticket;
use super::{Happening, World};
use crate::checkers::liveness;
use crate::scenario::{BmcManner, Fault, Operation, Step};
use crate::time::{MS, SECOND, Time};
use crate::truth::{Fact, Host, configured};

/// So long everything must have run before a run ends.
const STEADY: u64 = 4 * SECOND;

/// So long after everything runs the cluster may take to accept one more change, and to tell everybody.
const PROOF: u64 = 30 * SECOND;

/// So long after the last fault an operator's last request may still take effect: what takes it back comes after it.
const LAST_WORD: u64 = 6 * SECOND;

/// So long a machine may stay off that was fenced and is to boot again: its device may need a few attempts.
const LEFT_OFF: u64 = 100 * SECOND;

/// So long after the last fault everything runs again though a disk hangs, where a majority was never without a leader: another one leads.
const ANOTHER_LEADS: u64 = 35 * SECOND;

/// And where it was, or there is none without that machine: it must have been given up, and be off.
const GIVEN_UP: u64 = 110 * SECOND;

/// So long after he has seen a failure the operator does something about it.
pub(super) const REACTION: u64 = 2 * SECOND;

impl World<'_> {
    /// Nobody looks after a disk that hangs, nor after what hangs with it, where nothing else keeps the others from going on without its
    /// machine.
    fn is_left_to_the_others(&self, number: usize) -> bool {
        let steps = &self.scenario.steps;
        let hangs = |host: Host| {
            let mut faults = steps.iter().map(|step| &step.fault);
            faults.any(|fault| *fault == Fault::DiskHangs(host))
        };
        let is_simple = |step: &Step| match step.fault {
            Fault::DiskHangs(_) | Fault::ProcessDies(_) | Fault::PowerLoss { .. } => true,
            Fault::StorageStuck(host) => hangs(host),
            _ => false,
        };
        let is_it = match steps[number].fault {
            Fault::DiskHangs(_) => true,
            Fault::StorageStuck(host) => hangs(host),
            _ => false,
        };
        is_it && self.scenario.shape.all_have_devices() && steps.iter().all(is_simple)
    }

    /// What fails while a disk hangs runs elsewhere in time.
    fn goes_on_without_a_disk(&mut self) {
        let steps = &self.scenario.steps;
        if !(0..steps.len()).any(|number| self.is_left_to_the_others(number)) {
            return;
        }
        // Where no agent ends either, its stops have to fail first.
        let takes_long = |step: &Step| {
            let fault = &step.fault;
            matches!(fault, Fault::PowerLoss { .. } | Fault::StorageStuck(_))
        };
        let bound = match self.truth.machines.len() > 2 && !steps.iter().any(takes_long) {
            true => ANOTHER_LEADS,
            false => GIVEN_UP,
        };
        let since = self.now() - self.scenario.faults_until;
        let missing = liveness::missing(&self.truth);
        if (bound..bound + SECOND).contains(&since) && !missing.is_empty() {
            let what = format!("while a disk hangs {}", missing.join("; "));
            self.violate("liveness", what);
        }
    }

    /// The last fault is over.
    pub(crate) fn quiet_begins(&mut self) {
        self.settle_disturbed();
        self.say_world(|| "QUIET: all faults heal".to_owned());
        for number in self.ongoing.clone() {
            if !self.is_left_to_the_others(number) {
                self.step_heals(number);
            }
        }
        self.truth.quiet = true;
        self.net.heal_all();
        for host in self.truth.hosts() {
            let rack = &mut self.racks[host.0];
            rack.bmc.clear();
            rack.cut_from_bmcs = 0;
            rack.slow = 0;
            self.truth.machines[host.0].slow_disk = false;
            rack.stalls = 0;
            rack.load = 0;
            rack.stays_down = false;
            rack.is_unplugged = rack.is_given_up;
            let powers = rack.powers;
            rack.storage.heal();
            self.goes_on(host);
            self.comes_new(host);
            self.wipes_foreign_disk(host);
            if self.is_left_to_the_next_leader(host) {
                self.situation("a fenced machine was left to the next leader");
                continue;
            }
            // One that runs on one outlet the cluster has to see to.
            let is_powered = self.truth.machines[host.0].powered;
            if self.is_helped(host) || self.acts_late() || !is_powered {
                self.racks[host.0].outlets_off = [false; 2];
            }
            self.power_on(host);
            self.daemon_starts(host, powers);
        }
        self.fact(&Fact::QuietBegins);
        self.queue.push(self.now() + 500 * MS, Happening::Looks);
        self.queue
            .push(self.now() + LAST_WORD, Happening::SetsRight);
    }

    /// What an agent was asked for during a fault has failed: where the operator has set everything right already, he
    /// cleans that up, too. What fails without a fault he does not: it must not fail.
    pub(crate) fn fails_late(&mut self) {
        let is_set_right = self.now() >= self.scenario.faults_until + LAST_WORD;
        if self.truth.quiet && is_set_right && !self.is_storage_stuck() {
            self.cleans_up_after(REACTION);
        }
    }

    /// The operator has failures forgotten, in a while.
    pub(crate) fn cleans_up_after(&mut self, delay: Time) {
        let request = Request::Cleanup {
            resource: None,
            node: None,
            who: "operator".to_owned(),
        };
        let again = Happening::AsksAgain { request };
        self.queue.push(self.now() + delay, again);
    }

    /// All agents of a machine hang, and the others are to see to that: whoever forgets its failed stops keeps them from it.
    fn is_storage_stuck(&self) -> bool {
        let steps = &self.scenario.steps;
        let mut ongoing = self.ongoing.iter();
        ongoing.any(|number| matches!(steps[*number].fault, Fault::StorageStuck(_)))
    }

    /// The operator takes back what was done during the faults.
    pub(crate) fn set_right(&mut self) {
        let who = "operator".to_owned();
        // One that was asked for at the end may have come into force since.
        let steps = self.scenario.steps.clone();
        let mut done: Vec<Request> = Vec::new();
        for step in &steps {
            let Fault::Operate(operation) = &step.fault else {
                continue;
            };
            let request = self.taking_back(operation);
            if let Some(request) = request.filter(|request| !done.contains(request)) {
                self.request(request.clone(), true);
                done.push(request);
            }
        }
        for host in self.truth.hosts() {
            let request = Request::Standby {
                node: NodeName(host.to_string()),
                switch: Switch::Off,
                lifetime: Lifetime::Forever,
                who: who.clone(),
            };
            self.request(request, true);
        }
        if self.scenario.shape.ticket {
            self.request(ticket(Switch::On), true);
        }
        let names = self.truth.resources.keys();
        let mut names: Vec<String> = names.map(|name| configured(name).to_owned()).collect();
        names.dedup();
        for resource in names {
            self.request(
                Request::Clear {
                    resource,
                    node: None,
                    who: who.clone(),
                },
                true,
            );
        }
        // Without a failure there is nothing to clean up, and nobody who would think of it. A gate may have shut while somebody mounted.
        let steps = &self.scenario.steps;
        let has_failed =
            self.truth.has_gate || steps.iter().any(|step| !step.fault.spares_agents());
        if !has_failed {
            return self.situation("an operator had nothing to clean up");
        }
        if self.is_storage_stuck() {
            return;
        }
        self.request(
            Request::Cleanup {
                resource: None,
                node: None,
                who,
            },
            true,
        );
    }

    /// The operator looks whether everything runs.
    pub(crate) fn looks(&mut self) {
        let now = self.now();
        self.goes_on_without_a_disk();
        for host in self.truth.hosts() {
            let fenced = self.racks[host.0].fenced;
            let is_owed =
                fenced.is_some() && !self.cannot_end_rest() && self.is_to_be_switched_on(host);
            let since = |at: u64| now - at.max(self.scenario.faults_until).min(now);
            if is_owed && fenced.is_some_and(|at| since(at) > LEFT_OFF) {
                let what = Lag::LeftOff(host).to_string();
                return self.violate("liveness", what);
            }
            // Whatever else left a machine off, it is switched on by hand; so is a daemon started.
            let since = now - self.scenario.faults_until.min(now);
            if since % (30 * SECOND) < 500 * MS && !is_owed {
                if !self.truth.machines[host.0].powered {
                    self.racks[host.0].outlets_off = [false; 2];
                }
                self.power_on(host);
                let powers = self.racks[host.0].powers;
                self.daemon_starts(host, powers);
            }
        }
        let is_set_right = now >= self.scenario.faults_until + LAST_WORD;
        let all_up = self.truth.machines.iter().all(|machine| machine.daemon);
        // A fencing that was asked for in the last moment may go on, and so may an operation: whoever was spared, or is to hear of it, is
        // told after that.
        let mut runs = self.racks.iter().flat_map(|rack| rack.runs.values());
        let is_at_it = runs.any(|run| run.call.interval_ms == 0);
        let all_up = all_up && self.half_off().is_none() && !is_at_it;
        if is_set_right && all_up && liveness::missing(&self.truth).is_empty() {
            let since = *self.steady_since.get_or_insert(now);
            match self.last_change.compared_at {
                None if self.last_change_lacks().is_none() => {
                    self.last_change.compared_at = Some(now);
                    self.ask_for_acknowledged();
                }
                None => self.last_change_is_asked_for(),
                // The plan that mends that may be in the making.
                Some(_) if self.outdated().is_some() => {}
                Some(at) if now - since >= STEADY && now - at >= STEADY / 2 => return self.ends(),
                Some(_) => {}
            }
        } else {
            self.steady_since = None;
            self.last_change = LastChange::default();
        }
        let is_proving = self.steady_since.is_some_and(|since| now - since < PROOF);
        if now >= self.scenario.faults_until + self.scenario.quiet_max && !is_proving {
            return self.ends();
        }
        self.queue.push(now + 500 * MS, Happening::Looks);
    }

    /// Whoever had it switched off is there still, and remembers; or another one finds it in the log.
    fn is_to_be_switched_on(&self, host: Host) -> bool {
        let wanted_off = Fault::Operate(Operation::SwitchOff(host));
        if self.has_happened(|fault| *fault == wanted_off) {
            // Whoever had it switched off switches it on.
            return false;
        }
        let remembers = self.racks[host.0].fencer_life == Some(self.lives_beside(host));
        remembers || self.is_left_to_the_next_leader(host)
    }

    /// Of a pair in maintenance neither powers the other one on: somebody may be at work on it. Without both of them there is no leader, and
    /// without a leader the maintenance cannot be ended: whoever is at work there has to power it on.
    fn cannot_end_rest(&self) -> bool {
        self.truth.machines.len() == 2 && self.clients.rests
    }

    /// It was fenced, and nobody has asked for it to be on again since. The next leader does, unless too few are left to have one; of a
    /// pair the other one does, which has it on its disk.
    fn is_left_to_the_next_leader(&self, host: Host) -> bool {
        let machines = &self.truth.machines;
        let is_seen_to = if machines.len() == 2 {
            // Who was given up has no power until this one goes on alone.
            let mut others = self.truth.hosts().filter(|other| *other != host);
            others.all(|other| {
                let rack = &self.racks[other.0];
                rack.fenced.is_none() && !rack.is_given_up
            })
        } else {
            let running = machines.iter().filter(|machine| machine.powered).count();
            running * 2 > machines.len()
        };
        let rack = &self.racks[host.0];
        rack.fenced.is_some() && !rack.is_asked_on() && is_seen_to && !self.is_helped(host)
    }

    /// An operator had a part in its being off, or wrong clocks make a fencing look old.
    fn is_helped(&self, host: Host) -> bool {
        // Of a pair nobody is left who could know of a power-off that came after its device had said no, and after the machine had answered.
        let is_pair = self.truth.machines.len() == 2;
        // Nor of two founders, while a third one is about to get its vote (R2).
        let shape = &self.scenario.shape;
        let were_two = is_pair || shape.machines() - shape.late <= 2;
        let helps = |fault: &Fault| match fault {
            Fault::WallClock(..) => true,
            Fault::Bmc { manner, .. } => were_two && *manner == BmcManner::LiesNo,
            _ => false,
        };
        // Of a pair the one that had it switched off is the only one that knows; so it is of one outlet, under a machine that runs on.
        let is_powered = self.truth.machines[host.0].powered;
        let is_forgotten = (is_pair || is_powered) && self.racks[host.0].fencer.is_none();
        is_forgotten || self.racks[host.0].is_helped || self.has_happened(helps)
    }

    /// A fault that was drawn has begun: many wait for a moment that never comes.
    fn has_happened(&self, is_it: impl Fn(&Fault) -> bool) -> bool {
        let steps = &self.scenario.steps;
        self.begun.iter().any(|number| is_it(&steps[*number].fault))
    }

    /// An outlet that says no and switches off later may do that after it was switched on again. So may a slow one that was asked before all
    /// machines lost their power.
    fn acts_late(&self) -> bool {
        let has = |manner: BmcManner| {
            self.has_happened(
                |it| matches!(it, Fault::Bmc { manner: found, .. } if *found == manner),
            )
        };
        has(BmcManner::LiesNo)
            || has(BmcManner::Slow) && self.has_happened(|fault| *fault == Fault::Blackout)
    }

    /// A machine of which an outlet is off that somebody is to switch on again: whoever had it switched off, the next leader, or the one
    /// that had begun with it and is back.
    fn half_off(&self) -> Option<Host> {
        let is_off = |host: &Host| self.racks[host.0].outlets_off != [false; 2];
        let mut off = self.truth.hosts().filter(is_off);
        off.find(|host| {
            let is_forgotten =
                !self.racks[host.0].is_asked_on() && !self.is_helped(*host) && !self.acts_late();
            self.is_to_be_switched_on(*host) || is_forgotten
        })
    }

    /// Changes whenever another machine's daemon begins or ends.
    pub(crate) fn lives_beside(&self, host: Host) -> u64 {
        let others = self.truth.hosts().filter(|other| *other != host);
        others.map(|other| self.racks[other.0].lives).sum()
    }

    /// Something that runs with other parameters than are configured, in a sentence.
    fn outdated(&self) -> Option<String> {
        let revision = self.last_change.revision.as_deref()?;
        self.truth.outdated(revision).into_iter().next()
    }

    fn ends(&mut self) {
        if let Some(host) = self
            .truth
            .hosts()
            .find(|host| !self.truth.machines[host.0].daemon)
        {
            self.violate(
                "liveness",
                format!("{host} has no running daemon after the quiet phase"),
            );
        }
        if let Some(host) = self.half_off() {
            let what = format!("one of the outlets that feed {host} was left off");
            self.violate("liveness", what);
        }
        // What does not run is told by its checker.
        if self.steady_since.is_some()
            && let Some(lacking) = self.last_change_lacks()
        {
            self.violate("liveness", format!("after the quiet phase {lacking}"));
        }
        if let Some(what) = self.outdated() {
            self.violate("liveness", what);
        }
        if !self.truth.has_cause {
            self.situation("a cluster met with nothing but slowness");
        }
        self.fact(&Fact::End);
        self.say_world(|| "END".to_owned());
        self.over = true;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fake::Fake;
    use crate::scenario::{Device, Scenario, Shapes};
    use crate::trace::Trace;

    /// Who goes off by a fencing forgets nothing of it for the others, and each outlet has to be asked to switch it on.
    #[test]
    fn whoever_had_it_fenced_remembers_until_another_daemon_ends() {
        let scenario = Scenario {
            steps: Vec::new(),
            ..Scenario::draw(1, Shapes::Machines(3))
        };
        let mut world = World::new(&scenario, &Fake::Idle, Trace::default());
        world.racks[1].fencer_life = Some(world.lives_beside(Host(1)));
        world.racks[1].lives += 1;
        assert!(world.is_to_be_switched_on(Host(1)));
        world.racks[0].lives += 1;
        assert!(!world.is_to_be_switched_on(Host(1)));

        let rack = &mut world.racks[1];
        rack.outlets_off = [true, true];
        rack.asked_on.insert(Device::Outlet(0));
        assert!(!rack.is_asked_on());
        rack.asked_on.insert(Device::Outlet(1));
        assert!(rack.is_asked_on());
    }

    /// Seeds 1798122169791 and 1798122169072 of pairs: nobody was left who could power on the one that was off.
    #[test]
    fn of_a_pair_an_operator_powers_on_whom_nobody_else_can() {
        let scenario = Scenario {
            steps: Vec::new(),
            ..Scenario::draw(1, Shapes::Machines(2))
        };
        let mut world = World::new(&scenario, &Fake::Idle, Trace::default());
        world.racks[1].fenced = Some(0);
        world.racks[1].fencer = Some(Host(0));
        assert!(world.is_to_be_switched_on(Host(1)));
        assert!(!world.cannot_end_rest());
        world.racks[0].is_given_up = true;
        assert!(!world.is_to_be_switched_on(Host(1)));

        let maintenance = |switch| Request::Maintenance {
            node: None,
            switch,
            who: "operator".to_owned(),
        };
        world.may_take_back(&maintenance(Switch::On));
        world.may_take_back(&maintenance(Switch::Off));
        assert!(world.cannot_end_rest());
        world.is_granted(&maintenance(Switch::Off));
        assert!(!world.cannot_end_rest());
    }
}
