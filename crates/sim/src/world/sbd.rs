//! SBD: a message on a shared disk, which resets its target.

use quorate_core::api::admin::{Access, Lifetime, Request};
use quorate_core::base::ids::NodeName;
use quorate_core::state::devices::reported::SBD_DISKS;

use super::agents::Course;
use super::devices::says;
use super::operator::Waits;
use super::power::WATCHDOG_MS;
use super::{Happening, World};
use crate::scenario::{Device, Devices, SBD_DISK};
use crate::time::{MS, SECOND, Time};
use crate::truth::Host;

impl World<'_> {
    /// The write `takes` its time, and the agent then waits for twice the watchdog's timeout. A write that `fails` still lands, later.
    pub(super) fn writes_sbd_message(&mut self, target: Host, takes: Time, fails: bool) -> Course {
        let (asked_at, machine) = (self.now(), &self.truth.machines[target.0]);
        // A machine that does not read its slot is reset by its watchdog.
        let reads_within_ms = if machine.paused || fails {
            WATCHDOG_MS
        } else {
            1_000
        };
        let mut resets_at = asked_at + takes + self.agent_chance.below(reads_within_ms) * MS;
        if fails {
            resets_at = resets_at.min(self.scenario.faults_until - 1).max(asked_at);
        }
        let resets = Happening::DeviceActs {
            target,
            device: Device::Sbd,
            on: false,
            asked_at,
        };
        self.queue.push(resets_at, resets);
        match fails {
            true => says(takes, 1),
            false => says(takes + 2 * WATCHDOG_MS * MS, 0),
        }
    }

    /// The daemon publishes the disk that its host watches, again and again during this `life`.
    pub(crate) fn reports_sbd(&mut self, host: Host, life: u64) {
        if self.scenario.shape.devices.devices != Devices::Sbd || self.racks[host.0].lives != life {
            return;
        }
        let request = Request::Attribute {
            node: NodeName(host.to_string()),
            name: SBD_DISKS.to_owned(),
            access: Access::Set(SBD_DISK.to_owned()),
            lifetime: Lifetime::Reboot,
            who: "daemon".to_owned(),
        };
        self.ask(host, request, Waits::Nothing);
        let again = Happening::ReportsSbd { host, life };
        self.queue.push(self.now() + SECOND, again);
    }
}
