//! Makes a failing scenario smaller: fewer faults, a calmer network, fewer machines, less time.

use crate::brain::Maker;
use crate::disk::DiskRates;
use crate::network::NetworkRates;
use crate::scenario::{Fault, Fencing, Operation, Scenario, Variant};
use crate::time::SECOND;
use crate::trace::Trace;
use crate::truth::Host;
use crate::world::run;

/// A smaller scenario that the same checker still fails, and how many runs it took.
#[must_use]
pub fn shrink(
    scenario: &Scenario,
    maker: &dyn Maker,
    checker: &str,
    runs_max: u32,
) -> (Scenario, u32) {
    let mut best = scenario.clone();
    let mut runs = 0;
    loop {
        let before = best.clone();
        for candidate in candidates(&best) {
            if runs >= runs_max {
                return (best, runs);
            }
            // Candidates are made from the best one of the round's beginning: skip what no longer is smaller.
            if size(&candidate) >= size(&best) {
                continue;
            }
            runs += 1;
            let outcome = run(&candidate, maker, Trace::default());
            if outcome
                .violation
                .is_some_and(|(found, _)| found.checker == checker)
            {
                best = candidate;
                break;
            }
        }
        if best == before {
            return (best, runs);
        }
    }
}

fn size(scenario: &Scenario) -> u64 {
    let during: u64 = scenario.steps.iter().map(|step| step.during).sum();
    let rates = scenario.network;
    scenario.steps.len() as u64 * 1_000_000
        + scenario.shape.machines() as u64 * 300_000
        + scenario.shape.workers as u64 * 50_000
        + u64::from(scenario.shape.promotable) * 50_000
        + scenario.shape.writers as u64 * 50_000
        + u64::from(scenario.shape.slow_plans) * 50_000
        + u64::from(scenario.shape.forgetful) * 50_000
        + u64::from(scenario.shape.reloads) * 50_000
        + u64::from(scenario.shape.migrates) * 50_000
        + u64::from(scenario.shape.ticket) * 50_000
        + u64::from(scenario.shape.shards) * 50_000
        + u64::from(scenario.shape.scored_by_agents) * 50_000
        + u64::from(scenario.shape.copies > 0) * 50_000
        + u64::from(scenario.shape.short_log > 0) * 50_000
        + u64::from(scenario.shape.policy != "stop") * 50_000
        + u64::from(scenario.shape.devices != Fencing::default()) * 50_000
        + scenario.shape.constraints.len() as u64 * 50_000
        + u64::from(scenario.shape.without_device > 0) * 50_000
        + u64::from(scenario.shape.without_watchdog > 0) * 50_000
        + u64::from(scenario.shape.fencing && scenario.shape.watchdog) * 50_000
        + scenario.shape.late as u64 * 50_000
        + u64::from(rates.loss.0 > 0) * 40_000
        + u64::from(rates.duplicate.0 > 0) * 40_000
        + u64::from(rates.straggle.0 > 0) * 40_000
        + u64::from(scenario.disk != DiskRates::default()) * 40_000
        + scenario
            .drift_ppm
            .iter()
            .filter(|drift| **drift != 0)
            .count() as u64
            * 1_000
        + scenario.faults_until / SECOND
        + during / SECOND
}

fn candidates(best: &Scenario) -> Vec<Scenario> {
    let mut all = Vec::new();
    let count = best.steps.len();
    if count > 2 {
        for half in [0..count / 2, count / 2..count] {
            all.push(with(best, |new| {
                new.steps = best.steps[half.clone()].to_vec();
            }));
        }
    }
    for number in 0..count {
        all.push(with(best, |new| {
            new.steps.remove(number);
        }));
    }
    all.push(with(best, |new| new.network = NetworkRates::default()));
    all.push(with(best, |new| new.disk = DiskRates::default()));
    all.push(with(best, |new| new.shape.workers = 0));
    all.push(with(best, |new| new.shape.promotable = false));
    all.push(with(best, |new| new.shape.writers = 0));
    all.push(with(best, |new| new.shape.shards = false));
    all.push(with(best, |new| new.shape.slow_plans = false));
    all.push(with(best, |new| new.shape.forgetful = false));
    all.push(with(best, |new| new.shape.reloads = false));
    all.push(with(best, |new| new.shape.migrates = false));
    all.push(with(best, |new| new.shape.ticket = false));
    all.push(with(best, |new| new.shape.scored_by_agents = false));
    all.push(with(best, |new| new.shape.copies = 0));
    all.push(with(best, |new| new.shape.short_log = 0));
    all.push(with(best, |new| new.shape.policy = "stop"));
    all.push(with(best, |new| new.shape.devices = Fencing::default()));
    for number in 0..best.shape.constraints.len() {
        all.push(with(best, |new| {
            new.shape.constraints.remove(number);
        }));
    }
    all.push(with(best, |new| new.shape.without_device = 0));
    all.push(with(best, |new| new.shape.without_watchdog = 0));
    if best.shape.all_have_devices() {
        all.push(with(best, |new| new.shape.watchdog = false));
    }
    all.push(with(best, |new| new.shape.late = 0));
    all.push(with(best, |new| new.drift_ppm.fill(0)));
    let witness = Host(best.shape.servers);
    if best.shape.witness && !is_named(best, witness) {
        all.push(with(best, |new| {
            new.shape.witness = false;
            new.drift_ppm.pop();
        }));
    }
    let servers = (0..best.shape.servers).rev().map(Host);
    for host in servers.filter(|host| best.shape.servers > 2 && !is_named(best, *host)) {
        all.push(with(best, |new| leave_out(new, host)));
    }
    if let Some(last) = best.steps.iter().map(|step| step.at + step.during).max() {
        all.push(with(best, |new| new.faults_until = last + SECOND));
    }
    for number in 0..count {
        all.push(with(best, |new| new.steps[number].during /= 2));
    }
    all
}

fn with(scenario: &Scenario, change: impl FnOnce(&mut Scenario)) -> Scenario {
    let mut new = scenario.clone();
    change(&mut new);
    new
}

fn is_named(scenario: &Scenario, host: Host) -> bool {
    let mut steps = scenario.steps.clone();
    let mut named = steps.iter_mut().flat_map(|step| named(&mut step.fault));
    named.any(|named| *named == host)
}

/// Takes out a server that no step names: those behind it move up.
fn leave_out(scenario: &mut Scenario, host: Host) {
    scenario.shape.servers -= 1;
    scenario.drift_ppm.remove(host.0);
    let steps = scenario.steps.iter_mut();
    for named in steps.flat_map(|step| named(&mut step.fault)) {
        named.0 -= usize::from(*named > host);
    }
}

/// The machines that a fault names.
fn named(fault: &mut Fault) -> Vec<&mut Host> {
    match fault {
        Fault::PowerLoss { host, .. }
        | Fault::DaemonKill(host)
        | Fault::CrashLoop(host)
        | Fault::Pause(host)
        | Fault::Standstill(host)
        | Fault::Hiccup(host)
        | Fault::Load(host)
        | Fault::Lag(host)
        | Fault::Isolate { host, .. }
        | Fault::DiskSlow(host)
        | Fault::DiskStalls(host)
        | Fault::DiskHangs(host)
        | Fault::DiskFull(host)
        | Fault::SyncFails(host)
        | Fault::DiskWorn(host, _)
        | Fault::StorageStuck(host)
        | Fault::NotInstalled(host, _)
        | Fault::Bmc { host, .. }
        | Fault::WallClock(host, _) => vec![host],
        Fault::Cut { one, other, .. } => vec![one, other],
        Fault::Operate(operation) => match operation {
            Operation::Standby(host)
            | Operation::Online(host)
            | Operation::Move(_, host)
            | Operation::MoveFor(_, host, _)
            | Operation::Ban(_, host)
            | Operation::StandbyUntilBoot(host)
            | Operation::CleanupOn(host)
            | Operation::RestartOn(_, host)
            | Operation::ReprobeOn(host)
            | Operation::Fence(host)
            | Operation::SwitchOff(host)
            | Operation::SwitchOn(host)
            | Operation::Confirm(host)
            | Operation::GiveUp(host)
            | Operation::Transfer(host)
            | Operation::Shutdown(host)
            | Operation::Install(host, _)
            | Operation::Join(host)
            | Operation::Retire(host)
            | Operation::Remove(host)
            | Operation::KeepDisk(host)
            | Operation::Disaster { survivor: host }
            | Operation::Replace(host)
            | Operation::Maintenance(Some(host))
            | Operation::Change(
                Variant::Away(host) | Variant::NoBoard(host) | Variant::Resting(host),
            ) => vec![host],
            Operation::GetDisk { host, of } => vec![host, of],
            Operation::EmptyDisk(host) => vec![host],
            Operation::Apply(_)
            | Operation::Change(_)
            | Operation::Maintenance(None)
            | Operation::Clear(_)
            | Operation::MoveAway(_)
            | Operation::RevokeTicket
            | Operation::Cleanup(_)
            | Operation::Stop(_)
            | Operation::Restart(_)
            | Operation::Reprobe
            | Operation::HoldLevel(_) => Vec::new(),
        },
        Fault::Blackout
        | Fault::ProcessDies(_)
        | Fault::Agent { .. }
        | Fault::FeedFails(_)
        | Fault::GateRefuses => Vec::new(),
    }
}

#[cfg(test)]
mod tests {
    use quorate_core::api::event::{Effect, Event};
    use quorate_core::api::start::Start;
    use quorate_core::base::ids::{Millis, Now};

    use super::*;
    use crate::brain::{Brain, Production};
    use crate::scenario::{Shapes, Step};

    /// Nodes that bear no death of a process.
    struct Frail;

    struct FrailNode(Box<dyn Brain>);

    impl Maker for Frail {
        fn start(&self, start: Start, now: Now) -> (Box<dyn Brain>, Vec<Effect>) {
            let (node, effects) = Production.start(start, now);
            (Box::new(FrailNode(node)), effects)
        }
    }

    impl Brain for FrailNode {
        fn step(&mut self, now: Now, event: Event) -> Vec<Effect> {
            assert!(!matches!(event, Event::ProcessExited { .. }));
            self.0.step(now, event)
        }

        fn deadline(&self) -> Millis {
            self.0.deadline()
        }
    }

    #[test]
    fn what_is_left_is_what_the_violation_needs() {
        let dies = Fault::ProcessDies("db".to_owned());
        let last = Host(3);
        let faults = [
            Fault::DaemonKill(last),
            dies.clone(),
            Fault::DiskSlow(last),
            Fault::Hiccup(Host(0)),
        ];
        let steps = (20..).zip(faults).map(|(at, fault)| Step {
            at: at * SECOND,
            trigger: None,
            during: SECOND,
            fault,
        });
        let scenario = Scenario {
            steps: steps.collect(),
            faults_until: 40 * SECOND,
            ..Scenario::draw(1, Shapes::Machines(4))
        };
        let (small, _) = shrink(&scenario, &Frail, "panic", 100);
        let left: Vec<&Fault> = small.steps.iter().map(|step| &step.fault).collect();
        assert_eq!(left, [&dies]);
        assert_eq!(small.shape.machines(), 2);
        let outcome = run(&small, &Frail, Trace::default());
        assert!(outcome.violation.is_some(), "it still fails");
    }

    #[test]
    fn a_machine_that_nobody_names_goes_and_the_others_keep_their_faults() {
        let mut scenario = Scenario::draw(1, Shapes::Machines(4));
        scenario.steps.truncate(1);
        scenario.steps[0].fault = Fault::Pause(Host(3));
        assert!(!is_named(&scenario, Host(1)));
        leave_out(&mut scenario, Host(1));
        assert_eq!(scenario.steps[0].fault, Fault::Pause(Host(2)));
        assert_eq!(scenario.shape.machines(), 3);
    }
}
