//! What operators do with their hands: they look after a machine that no device reaches, and replace a disk that has lost a
//! bit.

use crate::rng::{Rate, Rng};
use crate::scenario::{Fault, Operation, Shape, Step};
use crate::time::{MS, SECOND, Time};
use crate::truth::Host;

/// Seeds with one of them.
pub(crate) const SOME: Rate = Rate::percent(10);

/// Adds the repair that the seed has, if it has one; gives the time at which all of it is over.
pub fn draw(origin: &Rng, shape: &Shape, until: Time, steps: &mut Vec<Step>) -> Time {
    let mut rng = origin.fork("repairs");
    // Of two members one goes on alone by an operator's word, under a lineage of its own: that is a misfortune of its own.
    if !rng.chance(SOME) || shape.machines() - shape.late < 3 {
        return until;
    }
    let host = Host(rng.below(shape.machines() as u64) as usize);
    if rng.chance(Rate::percent(50)) {
        // The board has no power either: nothing but his word can end the wait.
        let at = rng.between(5_000, 15_000) * MS;
        let looks_at = at + rng.between(1_200, 12_000) * MS;
        let bmc_too = true;
        let loss = Fault::PowerLoss { host, bmc_too };
        let word = Fault::Operate(Operation::Confirm(host));
        steps.extend([step(at, 60 * SECOND, loss), step(looks_at, 0, word)]);
        return until.max(looks_at + 2 * SECOND);
    }
    // One disk at a time: all others must have been well for a while.
    let at = rng.between(14_000, 25_000) * MS;
    let during = rng.between(4_000, 15_000) * MS;
    let worn = Fault::DiskWorn(host, rng.next_u64());
    steps.retain(|step| step.at > at);
    steps.push(step(at, during, worn));
    until.max(at + during + SECOND)
}

fn step(at: Time, during: Time, fault: Fault) -> Step {
    Step {
        at,
        trigger: None,
        during,
        fault,
    }
}
