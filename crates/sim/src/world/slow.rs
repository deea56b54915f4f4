//! Slowness below every limit: nobody may be taken for lost for it.

use super::{Happening, World};
use crate::time::{MS, SECOND};
use crate::truth::Host;

impl World<'_> {
    /// So short a pause is no reason for anything, where it is the only one.
    pub(crate) fn hiccups(&mut self, host: Host) {
        let now = self.truth.now;
        let is_alone = self.last_hiccup.is_none_or(|last| now - last > 3 * SECOND);
        let machine = &mut self.truth.machines[host.0];
        if is_alone && machine.powered && !machine.paused {
            machine.paused = true;
            machine.hiccup = true;
            self.last_hiccup = Some(now);
            self.situation("a machine stood still for a moment");
            self.say(host, || "stands still for a moment".to_owned());
        }
    }

    /// Something else takes a machine's time from now on.
    pub(crate) fn is_loaded(&mut self, host: Host) {
        self.racks[host.0].load += 1;
        self.situation("a machine was under load");
        self.stalls(host);
    }

    /// A machine under load has no time for its daemon for a while. Two of them ask and answer within the detection time all
    /// the same.
    pub(crate) fn stalls(&mut self, host: Host) {
        if self.racks[host.0].load == 0 {
            return;
        }
        let now = self.truth.now;
        let machine = &mut self.truth.machines[host.0];
        machine.loaded = Some(now);
        if machine.powered && !machine.paused {
            machine.paused = true;
            machine.hiccup = true;
            self.last_hiccup = Some(now);
        }
        let at = now + self.load_chance.between(10, 150) * MS;
        self.queue.push(at, Happening::RunsAgain { host });
    }

    /// It has some again, and not for long.
    pub(crate) fn runs_again(&mut self, host: Host) {
        if self.truth.machines[host.0].hiccup {
            self.goes_on(host);
        }
        let at = self.truth.now + self.load_chance.between(1, 60) * MS;
        self.queue.push(at, Happening::Stalls { host });
    }
}
