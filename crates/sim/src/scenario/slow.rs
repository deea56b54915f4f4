//! Seeds in which everything is slow and nothing is dead: nothing may be moved then.

use super::{Fault, Shape, Step};
use crate::network::NetworkRates;
use crate::rng::{Rate, Rng};
use crate::time::{MS, SECOND, Time};
use crate::truth::Host;

/// Seeds of that kind.
pub(super) const SOME: Rate = Rate::percent(4);

/// So many frames may be lost or late at most: more look like an outage.
const FRAMES: Rate = Rate::percent(1);

/// Has nothing but slowness befall the cluster, if the seed is one of them; gives the time at which it is over.
pub(super) fn draw(
    origin: &Rng,
    shape: &Shape,
    network: &mut NetworkRates,
    steps: &mut Vec<Step>,
) -> Option<Time> {
    let mut rng = origin.fork("only slow");
    if !rng.chance(SOME) {
        return None;
    }
    network.loss = network.loss.min(FRAMES);
    network.straggle = network.straggle.min(FRAMES);
    steps.clear();
    let machines = shape.machines() as u64;
    let mut end = 0;
    for _ in 0..rng.between(2, 4 + machines) {
        let host = Host(rng.below(machines) as usize);
        // When everything has found its place.
        let at = rng.between(16_000, 24_000) * MS;
        let (fault, longest) = match rng.below(7) {
            0 => (Fault::WallClock(host, 3_600_000), 10_000),
            1 | 2 => (Fault::Hiccup(host), 450),
            3 | 4 => (Fault::DiskSlow(host), 20_000),
            _ => (Fault::Load(host), 20_000),
        };
        let during = rng.between(50, longest) * MS;
        end = end.max(at + during);
        steps.push(Step {
            at,
            trigger: None,
            during,
            fault,
        });
    }
    Some(end + SECOND)
}
