//! Fence devices: what they are asked for, what they do, and what they say.

use quorate_core::api::event::{AgentCall, Outcome};
use quorate_core::api::reason::ALERT_FENCING_REFUTED;
use quorate_core::base::ids::NodeName;

use super::agents::Course;
use super::quiet::REACTION;
use super::{Happening, World};
use crate::rng::Rate;
use crate::scenario::{BmcManner, Device, Devices, Fault};
use crate::time::{MS, SECOND, Time};
use crate::truth::{Fact, Gate, Host, PowerCause};

pub(super) fn says(takes: Time, code: i32) -> Course {
    Course {
        takes,
        outcome: Outcome::Exited(code),
        works: true,
    }
}

impl World<'_> {
    pub(super) fn target_of(&self, call: &AgentCall) -> Option<Host> {
        let named = call.target.clone().or_else(|| {
            let hostname = call.parameters.iter().find(|(name, _)| name == "hostname");
            hostname.map(|(_, value)| value.clone())
        })?;
        self.names.get(&NodeName(named)).copied()
    }

    /// What is wrong with a device.
    fn manner(&self, target: Host, device: Device) -> Option<BmcManner> {
        let rack = &self.racks[target.0];
        match device {
            Device::Bmc if rack.is_dark() => Some(BmcManner::Silent),
            // What switches the outlets is fed as they are.
            Device::Outlet(side) if rack.dead_feeds[side] => Some(BmcManner::Silent),
            // With SBD, the troubles of a BMC are those of the disk.
            Device::Bmc | Device::Sbd => rack.bmc.first().copied(),
            // Where there is no BMC, its troubles are those of one of the outlets.
            Device::Outlet(1) if self.scenario.shape.devices.devices == Devices::Outlets => {
                rack.bmc.first().copied()
            }
            Device::Outlet(_) | Device::Gate => None,
        }
    }

    fn is_going_on(&self, fault: &Fault) -> bool {
        let mut ongoing = self.ongoing.iter();
        ongoing.any(|number| self.scenario.steps[*number].fault == *fault)
    }

    /// What a fence device's agent does and says.
    pub(super) fn fence_course(&mut self, host: Host, call: &AgentCall) -> Course {
        let mut takes = self.agent_chance.between(100, 1_500) * MS;
        if matches!(call.action.as_str(), "start" | "stop" | "meta-data") {
            return says(takes, 0);
        }
        let device = match call.agent.as_str() {
            "fence_sbd" => Device::Sbd,
            _ => Device::named(&call.resource),
        };
        let Some(target) = self.target_of(call) else {
            // A device of several machines is asked about itself.
            let is_dead =
                matches!(device, Device::Outlet(side) if self.racks[host.0].dead_feeds[side]);
            return says(takes, i32::from(device == Device::Bmc || is_dead));
        };
        if matches!(call.action.as_str(), "off" | "reboot") {
            self.racks[target.0].fencer_life = Some(self.lives_beside(target));
            self.racks[target.0].fencer = Some(host);
            self.racks[target.0].asked_on.clear();
            // All take this machine for off: nobody can know what it does.
            self.racks[target.0].is_helped |= self.truth.machines[host.0].belied;
        }
        if call.target.is_some() {
            let action = call.action.clone();
            self.fact(&Fact::FenceAsked {
                by: host,
                target,
                device: call.resource.clone(),
                action,
            });
        }
        if device == Device::Gate && self.is_going_on(&Fault::GateRefuses) {
            return says(takes, 1);
        }
        let manner = self.manner(target, device);
        let is_cut_off = self.racks[host.0].cut_from_bmcs > 0 && device != Device::Gate;
        if manner == Some(BmcManner::Silent) || is_cut_off {
            // Nobody answers, or the connection is refused at once.
            let refuses = self.agent_chance.chance(Rate::percent(25));
            let takes = if refuses {
                50
            } else {
                self.agent_chance.between(2_000, 25_000)
            };
            return says(takes * MS, 1);
        }
        if manner == Some(BmcManner::Slow) {
            takes += self.agent_chance.between(2_000, 20_000) * MS;
        }
        match call.action.as_str() {
            "off" | "reboot" if device == Device::Sbd => {
                let fails = manner == Some(BmcManner::LiesNo);
                self.writes_sbd_message(target, takes, fails)
            }
            "on" | "power-status" if device == Device::Sbd => Course {
                outcome: Outcome::NotRun,
                ..says(takes, 0)
            },
            "off" | "reboot" | "on" => self.switches(target, device, &call.action, takes),
            "power-status" => self.reads_power(target, device, takes),
            _ => says(takes, 0),
        }
    }

    fn switches(&mut self, target: Host, device: Device, action: &str, takes: Time) -> Course {
        let asked_at = self.truth.now;
        let acts = |on| Happening::DeviceActs {
            target,
            device,
            on,
            asked_at,
        };
        let acts_at = self.truth.now + takes * 2 / 3;
        if action == "on" {
            if device != Device::Gate {
                self.racks[target.0].asked_on.insert(device);
            }
            self.queue.push(acts_at, acts(true));
            return says(takes, 0);
        }
        match self.manner(target, device) {
            Some(BmcManner::LiesYes) => {
                self.situation("a BMC said yes and did nothing");
                says(takes, 0)
            }
            Some(BmcManner::LiesFully) => {
                self.is_belied(target);
                says(takes, 0)
            }
            Some(BmcManner::LiesNo) => {
                self.situation("a BMC said no and powered off later");
                let later = self.truth.now + takes + self.agent_chance.below(5_000) * MS;
                // All faults are over then.
                let later = later
                    .min(self.scenario.faults_until - 1)
                    .max(self.truth.now);
                self.queue.push(later, acts(false));
                says(takes, 1)
            }
            _ => {
                self.queue.push(acts_at, acts(false));
                if action == "reboot" {
                    self.queue.push(acts_at + 1, acts(true));
                }
                says(takes, 0)
            }
        }
    }

    /// A device says that a machine is off, and lies: whatever is started elsewhere for that is no fault of the cluster.
    fn is_belied(&mut self, target: Host) {
        let machine = &mut self.truth.machines[target.0];
        if machine.powered && !std::mem::replace(&mut machine.belied, true) {
            self.situation("a BMC lied fully");
            self.say(target, || "its BMC says that it is off".to_owned());
        }
    }

    /// The cluster tells an operator something. Who answers although its device has called it off is to be rebooted: nothing else ends
    /// what it runs, and nobody but the cluster tells him.
    pub(super) fn alerts(&mut self, by: Host, variables: &[(String, String)]) {
        let value = |name: &str| {
            let found = variables.iter().find(|(known, _)| known == name);
            found.map_or("", |(_, value)| value.as_str())
        };
        let node = NodeName(value("CRM_alert_node").to_owned());
        let is_undead = value("CRM_alert_code") == ALERT_FENCING_REFUTED;
        let Some(host) = self.names.get(&node).copied().filter(|_| is_undead) else {
            return;
        };
        self.say(by, || format!("alerts: {host} is not off"));
        let lies = |fault: &Fault| {
            let manner = BmcManner::LiesFully;
            matches!(fault, Fault::Bmc { manner: found, .. } if *found == manner)
        };
        if !self.scenario.steps.iter().any(|step| lies(&step.fault)) {
            let what = format!("{by} says that a fence device lies about {host}, and none does");
            return self.violate("fencing", what);
        }
        let powers = self.racks[host.0].powers;
        self.queue
            .push(self.now() + REACTION, Happening::Reboots { host, powers });
    }

    /// An operator reboots a machine, where it has not lost its power since.
    pub(crate) fn reboots(&mut self, host: Host, powers: u64) {
        if self.racks[host.0].powers == powers {
            self.situation("a device that lied fully was found out");
            self.power_off(host, PowerCause::Outage);
            self.power_on(host);
        }
    }

    /// The answer is true for the moment at which it is read, before the agent returns.
    fn reads_power(&mut self, target: Host, device: Device, takes: Time) -> Course {
        if self.manner(target, device) == Some(BmcManner::LiesFully) {
            self.is_belied(target);
            return says(takes, 2);
        }
        let machine = &self.truth.machines[target.0];
        let is_on = match device {
            Device::Bmc | Device::Sbd => machine.powered,
            Device::Outlet(side) => !self.racks[target.0].outlets_off[side],
            // That a machine is kept from the disk does not say that it is off.
            Device::Gate if machine.gate != Gate::Open => {
                return Course {
                    outcome: Outcome::NotRun,
                    ..says(takes, 0)
                };
            }
            Device::Gate => true,
        };
        says(takes, if is_on { 0 } else { 2 })
    }

    /// A device does what it was asked for.
    pub(crate) fn device_acts(&mut self, target: Host, device: Device, on: bool, asked_at: Time) {
        // The daemon of SBD clears its slot when the machine boots.
        if device == Device::Sbd && !self.truth.machines[target.0].booted {
            return;
        }
        if !on && device != Device::Gate {
            self.fact(&Fact::DeviceActs { target, asked_at });
        }
        match device {
            Device::Bmc if on => {
                if !self.racks[target.0].stays_down || self.truth.quiet {
                    self.power_on(target);
                }
            }
            Device::Bmc => self.power_off(target, PowerCause::Fenced),
            Device::Sbd => {
                self.situation("SBD reset a machine");
                self.power_off(target, PowerCause::Fenced);
                let back = Happening::PowerBack { host: target };
                self.queue.push(self.now() + SECOND, back);
            }
            Device::Outlet(side) => {
                let was_dark = self.racks[target.0].is_dark();
                self.racks[target.0].outlets_off[side] = !on;
                if self.racks[target.0].is_dark() {
                    self.power_off(target, PowerCause::Fenced);
                } else if was_dark {
                    self.power_on(target);
                }
            }
            Device::Gate => {
                self.situation(if on {
                    "a machine was let in to the disk"
                } else {
                    "a machine was kept from the disk"
                });
                self.truth.machines[target.0].gate = if on { Gate::Open } else { Gate::Shut };
            }
        }
    }

    /// One of the two feeds of all machines fails, or is back. Whoever has the other one does not notice.
    pub(crate) fn feeds(&mut self, side: usize, has_power: bool) {
        for host in self.truth.hosts() {
            let was_dark = self.racks[host.0].is_dark();
            self.racks[host.0].dead_feeds[side] = !has_power;
            if self.racks[host.0].is_dark() {
                self.power_off(host, PowerCause::Outage);
            } else if was_dark {
                self.power_on(host);
            }
        }
    }

    /// An operator looks whether a machine is off. He pulls its plugs, lest it boots while he says so.
    pub(crate) fn looks_whether_off(&mut self, host: Host) -> bool {
        let is_off = !self.truth.machines[host.0].powered && !self.racks[host.0].joins;
        if is_off {
            self.racks[host.0].is_unplugged = true;
            self.racks[host.0].is_helped = true;
            self.racks[host.0].fenced = None;
            self.say(host, || {
                "is off: an operator has pulled its plugs".to_owned()
            });
        }
        is_off
    }

    /// He has said so, and plugs it in again.
    pub(crate) fn plugs_in(&mut self, host: Host) {
        if std::mem::take(&mut self.racks[host.0].is_unplugged) {
            self.power_on(host);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fake::Fake;
    use crate::scenario::{Scenario, Shapes};
    use crate::trace::Trace;

    #[test]
    fn who_blames_a_device_that_never_lied_is_wrong() {
        let scenario = Scenario {
            steps: Vec::new(),
            ..Scenario::draw(1, Shapes::Machines(3))
        };
        let mut world = World::new(&scenario, &Fake::Idle, Trace::default());
        let alert = [
            ("CRM_alert_node", "n2"),
            ("CRM_alert_code", ALERT_FENCING_REFUTED),
        ];
        let variables = alert.map(|(name, value)| (name.to_owned(), value.to_owned()));
        world.alerts(Host(0), &variables);
        assert!(world.violation.is_some());
    }
}
