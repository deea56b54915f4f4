//! What operators undertake in several steps, at bad moments: an upgrade of one machine after the other, and back;
//! machines that come and go; disks that are not the last ones; going on after a disaster.
//!
//! Drawn apart from the single faults: these go on meanwhile.

use quorate_core::base::level::Level;

use crate::rng::{Rate, Rng};
use crate::scenario::{Fault, Operation, Shape, Step};
use crate::time::{MS, SECOND, Time};
use crate::truth::Host;

/// Seeds with an undertaking.
const SOME: Rate = Rate::percent(25);

/// Of the others, those in which a member is removed at a bad moment.
const REMOVAL: Rate = Rate::percent(8);

/// What is undertaken.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Undertaking {
    /// Every machine gets another version, one after the other.
    Upgrade,
    /// The cluster begins with fewer machines; the others join.
    Growth,
    /// A machine that works is taken out, and joins as a new one; or it breaks, and another one takes its place.
    Retirement,
    /// A machine comes back with an earlier state of its disk.
    OldDisk,
    /// A machine comes back with a copy of another's disk, or an empty one.
    ForeignDisk,
    /// All machines but one are destroyed.
    Disaster,
    /// One machine after the other is shut down in good order, until one is left.
    LastSurvivor,
}

/// All of them, each with its weight.
const ALL: [(Undertaking, u64); 7] = [
    (Undertaking::Upgrade, 6),
    (Undertaking::Growth, 3),
    (Undertaking::Retirement, 2),
    (Undertaking::OldDisk, 2),
    (Undertaking::ForeignDisk, 1),
    (Undertaking::Disaster, 2),
    (Undertaking::LastSurvivor, 2),
];

/// The share of the seeds that each has, by the names that people read.
pub(crate) fn shares() -> impl Iterator<Item = (&'static str, Rate)> {
    let sum: u64 = ALL.iter().map(|(_, weight)| weight).sum();
    let named = ALL.into_iter().map(move |(undertaking, weight)| {
        let name = match undertaking {
            Undertaking::Upgrade => "upgrade",
            Undertaking::Growth => "growth",
            Undertaking::Retirement => "retirement",
            Undertaking::OldDisk => "old-disk",
            Undertaking::ForeignDisk => "foreign-disk",
            Undertaking::Disaster => "disaster",
            Undertaking::LastSurvivor => "last-survivor",
        };
        (name, Rate((u64::from(SOME.0) * weight / sum) as u32))
    });
    named.chain([("removal", REMOVAL)])
}

/// Adds what the seed has operators do; gives the time at which all of it is over.
pub fn draw(origin: &Rng, shape: &mut Shape, until: Time, steps: &mut Vec<Step>) -> Time {
    let mut rng = origin.fork("undertakings");
    if shape.machines() < 2 {
        return until;
    }
    if !rng.chance(SOME) {
        let mut rng = origin.fork("removal");
        if rng.chance(REMOVAL) {
            let host = Host(rng.below(shape.machines() as u64) as usize);
            let at = rng.between(6_000, 35_000) * MS;
            steps.push(Step {
                at,
                trigger: None,
                during: 0,
                fault: Fault::Operate(Operation::Remove(host)),
            });
            return until.max(at + SECOND);
        }
        return until;
    }
    let sum = ALL.iter().map(|(_, weight)| weight).sum();
    let mut drawn = rng.below(sum);
    let chosen = ALL.into_iter().find_map(|(undertaking, weight)| {
        let is_it = drawn < weight;
        drawn = drawn.saturating_sub(weight);
        is_it.then_some(undertaking)
    });
    let mut plan = Plan {
        rng,
        machines: shape.machines(),
        at: 0,
        steps,
    };
    match chosen.unwrap_or(Undertaking::Upgrade) {
        Undertaking::Upgrade => plan.upgrade(shape.level),
        Undertaking::Growth => plan.growth(shape),
        Undertaking::Retirement => {
            let host = plan.anyone();
            // In good order, or since it broke.
            let is_broken = origin.fork("replacement").chance(Rate::percent(40));
            let operation = if is_broken {
                Operation::Replace(host)
            } else {
                Operation::Retire(host)
            };
            plan.operate(14_000..30_000, operation);
            plan.calm_before();
        }
        Undertaking::OldDisk => {
            let host = plan.anyone();
            plan.operate(3_000..15_000, Operation::KeepDisk(host));
            let of = host;
            plan.wrong_disk(
                origin,
                until,
                12_000..25_000,
                Operation::GetDisk { host, of },
            );
        }
        Undertaking::ForeignDisk => {
            let (host, of) = (plan.anyone(), plan.anyone());
            let operation = match host == of {
                true => Operation::EmptyDisk(host),
                false => Operation::GetDisk { host, of },
            };
            plan.wrong_disk(origin, until, 14_000..30_000, operation);
        }
        Undertaking::Disaster => {
            let survivor = plan.anyone();
            plan.operate(8_000..30_000, Operation::Disaster { survivor });
            // Its word is awaited, and the others are replaced after it.
            plan.at += 25 * SECOND;
        }
        Undertaking::LastSurvivor => plan.last_survivor(),
    }
    until.max(plan.at + SECOND)
}

struct Plan<'s> {
    rng: Rng,
    machines: usize,
    /// The time of the last step.
    at: Time,
    steps: &'s mut Vec<Step>,
}

impl Plan<'_> {
    fn anyone(&mut self) -> Host {
        Host(self.rng.below(self.machines as u64) as usize)
    }

    fn in_some_order(&mut self) -> Vec<Host> {
        let mut left: Vec<Host> = (0..self.machines).map(Host).collect();
        let mut order = Vec::new();
        while !left.is_empty() {
            order.push(left.swap_remove(self.rng.below(left.len() as u64) as usize));
        }
        order
    }

    /// In half of the seeds before all other faults. In the others after them, which end at `until`: an image may be from their midst then.
    fn wrong_disk(
        &mut self,
        origin: &Rng,
        until: Time,
        after_ms: std::ops::Range<u64>,
        operation: Operation,
    ) {
        let is_afterwards = origin.fork("wrong disk").chance(Rate::percent(50));
        if is_afterwards {
            self.at = self.at.max(until);
        }
        self.last(after_ms, operation);
        if !is_afterwards {
            self.calm_before();
        }
    }

    /// Nobody takes a machine or its disk away unless all others have been well for a while: other faults come later.
    fn calm_before(&mut self) {
        let at = self.at;
        let is_own = |step: &Step| {
            matches!(
                step.fault,
                Fault::Operate(
                    Operation::KeepDisk(_)
                        | Operation::GetDisk { .. }
                        | Operation::EmptyDisk(_)
                        | Operation::Retire(_)
                        | Operation::Replace(_)
                )
            )
        };
        // Of a pair nobody would be left to have the old one replaced.
        let is_pair = self.machines == 2;
        let is_later = |step: &Step| step.at > at && !is_pair;
        self.steps.retain(|step| is_own(step) || is_later(step));
    }

    /// So many milliseconds after the step before.
    fn operate(&mut self, after_ms: std::ops::Range<u64>, operation: Operation) {
        self.lasting(after_ms, 0, operation);
    }

    /// What an operator sets right some time later.
    fn last(&mut self, after_ms: std::ops::Range<u64>, operation: Operation) {
        let during = self.rng.between(3_000, 25_000) * MS;
        self.lasting(after_ms, during, operation);
    }

    fn lasting(&mut self, after_ms: std::ops::Range<u64>, during: Time, operation: Operation) {
        self.at += self.rng.between(after_ms.start, after_ms.end) * MS;
        self.steps.push(Step {
            at: self.at,
            trigger: None,
            during,
            fault: Fault::Operate(operation),
        });
    }

    /// A rolling upgrade; sometimes given up half-way, sometimes taken back when it is finished.
    fn upgrade(&mut self, from: Level) {
        self.at = 7 * SECOND;
        let mut reached = self.in_some_order();
        if self.rng.below(4) == 0 {
            reached.truncate(self.machines.div_ceil(2));
        }
        self.install(&reached, from.next());
        match self.rng.below(4) {
            // As the manual says: the level first, then the versions.
            0 | 1 => {
                let hold = Operation::HoldLevel(Some(from));
                self.operate(1_000..6_000, hold);
                let order = self.in_some_order();
                self.install(&order, from);
            }
            // Not as the manual says: the first one refuses to go on, and its operator reads why.
            2 => {
                let host = self.anyone();
                self.install(&[host], from);
            }
            _ => {}
        }
        if self.rng.chance(Rate::percent(30)) {
            self.operate(500..3_000, Operation::HoldLevel(None));
        }
    }

    fn install(&mut self, hosts: &[Host], level: Level) {
        for host in hosts {
            self.operate(800..5_000, Operation::Install(*host, level));
        }
    }

    /// Servers that are no founders join, one after the other or at once.
    fn growth(&mut self, shape: &mut Shape) {
        if shape.servers < 2 {
            return;
        }
        shape.late = self.rng.between(1, shape.servers as u64 - 1) as usize;
        shape.remote = self.rng.chance(Rate::percent(40));
        self.at = 6 * SECOND;
        for host in (shape.servers - shape.late..shape.servers).map(Host) {
            self.operate(100..12_000, Operation::Join(host));
        }
    }

    fn last_survivor(&mut self) {
        self.at = 6 * SECOND;
        let order = self.in_some_order();
        for host in &order[1..] {
            let during = self.rng.between(30_000, 60_000) * MS;
            self.lasting(2_000..12_000, during, Operation::Shutdown(*host));
        }
        // Who is left without a quorum waits before it stops anything.
        self.at += 14 * SECOND;
    }
}
