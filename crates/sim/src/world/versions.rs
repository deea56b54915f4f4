//! Versions of the product side by side: which machine has which, and who changes that.

use quorate_core::api::reason::Halt;
use quorate_core::base::level::Level;

use super::{Happening, World};
use crate::time::MS;
use crate::truth::Host;

impl World<'_> {
    /// Another version is installed, as a package does it: the daemon is replaced, what it runs goes on.
    pub(crate) fn installs(&mut self, host: Host, level: Level) {
        self.racks[host.0].speaks = level;
        self.say(host, || {
            format!("gets the version that speaks level {level}")
        });
        if !self.truth.machines[host.0].daemon {
            return;
        }
        self.situation(if level == self.scenario.shape.level {
            "an older version was installed"
        } else {
            "a newer version was installed"
        });
        self.daemon_dies(host, "another version takes over");
        let powers = self.racks[host.0].powers;
        let at = self.now() + self.chance.between(50, 700) * MS;
        self.queue
            .push(at, Happening::DaemonStarts { host, powers });
    }

    /// After the last fault an operator does what a daemon asks for that is too old.
    pub(crate) fn reads_why_it_halted(&mut self, host: Host, reason: &Halt) {
        if !matches!(reason, Halt::VersionTooOld { .. }) {
            return;
        }
        self.situation("a daemon too old for its cluster refused to go on");
        if self.truth.quiet {
            self.racks[host.0].speaks = self.scenario.shape.level.next();
        }
    }

    /// What is seen of the cluster's level: the state says it first of all.
    pub(crate) fn level_shown(&mut self, state: &[u8]) {
        /// The first byte only says which clients can read the state.
        #[derive(minicbor::Decode)]
        struct OnlyLevel(#[n(18)] Level);

        let level = state
            .get(1..)
            .and_then(|it| minicbor::decode(it).ok())
            .map(|OnlyLevel(level)| level);
        if level == Some(Level::CURRENT) && self.scenario.shape.level == Level::CURRENT {
            self.situation(crate::situations::SHIPPED_LEVEL);
        }
        if level == Some(self.scenario.shape.level.next()) {
            self.situation("the next level was in force");
        }
    }
}
