//! An address under a lease, and faults that its holder survives while its fence device is dead or slow.

use quorate_core::base::level::Level;

use super::{BmcManner, Fault, Scenario, Step};
use crate::rng::{Rate, Rng};
use crate::time::{MS, SECOND};
use crate::truth::Host;

/// Of the clusters that can have leases, those that do.
const LEASED: Rate = Rate::percent(40);

/// Adds the address to a scenario. One that has no serious fault gets none.
pub(super) fn draw(mut rng: Rng, scenario: &mut Scenario) {
    let shape = &scenario.shape;
    if shape.machines() < 3
        || shape.unfenced
        || shape.level != Level::CURRENT
        || !rng.chance(LEASED)
    {
        return;
    }
    let is_serious = |step: &Step| {
        matches!(
            step.fault,
            Fault::PowerLoss { .. }
                | Fault::Pause(_)
                | Fault::Isolate { .. }
                | Fault::DaemonKill(_)
        )
    };
    if scenario.keeps_members() && scenario.steps.iter().any(is_serious) {
        // The address prefers the first machine.
        let host = Host(0);
        let faults = [
            Fault::Pause(host),
            Fault::CrashLoop(host),
            Fault::Isolate {
                host,
                links: 3,
                from_bmcs: false,
            },
            Fault::PowerLoss {
                host,
                bmc_too: true,
            },
        ];
        let manner = *rng.pick(&[BmcManner::Silent, BmcManner::Slow]);
        let at = rng.between(6 * SECOND, scenario.faults_until.max(6 * SECOND));
        let during = rng.between(900, 8_000) * MS;
        for fault in [Fault::Bmc { host, manner }, rng.pick(&faults).clone()] {
            scenario.steps.push(Step {
                at,
                trigger: None,
                during,
                fault,
            });
        }
        scenario.steps.sort_by_key(|step| step.at);
        scenario.faults_until = scenario.faults_until.max(at + during);
    }
    scenario.shape.leased = true;
}
