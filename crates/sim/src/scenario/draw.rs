//! How a seed becomes a scenario.

use quorate_core::base::level::Level;

use super::{
    BmcManner, Devices, Fault, FaultKind, Fencing, KINDS, Manner, Moment, Operation, Scenario,
    Shape, Shapes, Step, Trigger, Whom, constraints, hands, rebuilds, slow,
};
use crate::disk::DiskRates;
use crate::network::NetworkRates;
use crate::rng::{Rate, Rng};
use crate::time::{MS, SECOND, Time};
use crate::truth::{Host, configured};
use crate::{misfortunes, repairs, undertakings};

/// How often each kind of fault happens: swarm testing, each seed switches most of them off.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct FaultRates(pub Vec<(FaultKind, Rate)>);

/// Kinds that came later: drawn apart, so that a seed without them does what it did before there were any.
const LATER: [FaultKind; 9] = [
    FaultKind::Standstill,
    FaultKind::AgentLies,
    FaultKind::BmcLiesFully,
    FaultKind::MonitorLies,
    FaultKind::Restart,
    FaultKind::Load,
    FaultKind::DiskStalls,
    FaultKind::DiskHangs,
    FaultKind::CrashLoop,
];

/// The most that a clock runs fast or slow: two of them differ by no more than leases bear (2 %).
const DRIFT_PPM_MAX: i64 = 9_800;

/// Seeds of three machines and more in which the operator has switched fencing off.
const UNFENCED: Rate = Rate::percent(6);

/// Of seeds with fence devices, those whose machines have watchdogs beside them.
const BOTH: Rate = Rate::percent(15);

/// Of those with three machines and more, seeds in which some machines have a watchdog only.
const SOME_WITHOUT_DEVICE: Rate = Rate::percent(50);

/// And seeds in which some machines have a fence device only.
const SOME_WITHOUT_WATCHDOG: Rate = Rate::percent(50);

/// Of the pairs that it suits, those that have SBD in place of BMCs.
const SBD: Rate = Rate::percent(25);

/// What can take a machine out of the cluster: without any of these the others rarely matter.
const SERIOUS: [FaultKind; 8] = [
    FaultKind::PowerLoss,
    FaultKind::DaemonKill,
    FaultKind::Pause,
    FaultKind::Cut,
    FaultKind::Isolate,
    FaultKind::IsolateFromBmcs,
    FaultKind::Blackout,
    FaultKind::Lag,
];

impl FaultRates {
    fn draw(rng: &mut Rng, mut later: Rng) -> Self {
        let serious = *rng.pick(&SERIOUS);
        let drawn = KINDS
            .into_iter()
            .filter_map(|(kind, _)| {
                let rng = if LATER.contains(&kind) {
                    &mut later
                } else {
                    &mut *rng
                };
                let weight = *rng.pick(&[0, 0, 0, 0, 0, 0, 0, 1, 4]);
                let weight = if kind == serious { 9 } else { weight };
                (weight > 0).then_some((kind, weight))
            })
            .collect::<Vec<(FaultKind, u32)>>();
        let sum: u32 = drawn.iter().map(|(_, weight)| weight).sum();
        let rate = |weight: u32| Rate(weight * 1_000_000 / sum.max(1));
        Self(
            drawn
                .into_iter()
                .map(|(kind, weight)| (kind, rate(weight)))
                .collect(),
        )
    }

    fn pick(&self, rng: &mut Rng) -> Option<FaultKind> {
        let mut drawn = rng.below(1_000_000) as u32;
        for (kind, rate) in &self.0 {
            if drawn < rate.0 {
                return Some(*kind);
            }
            drawn -= rate.0;
        }
        self.0.last().map(|(kind, _)| *kind)
    }
}

impl Scenario {
    /// The scenario of a seed.
    #[must_use]
    pub fn draw(seed: u64, shapes: Shapes) -> Self {
        let origin = Rng::new(seed);
        let mut rng = origin.fork("scenario");
        let mut shape = draw_shape(&mut rng, shapes);
        let is_replicated = origin.fork("promotable").chance(Rate::percent(20));
        shape.promotable = is_replicated && shape.servers > 1;
        let mut writers = origin.fork("writers");
        if writers.chance(Rate::percent(12)) && shape.servers > 1 {
            shape.writers = writers.between(2, shape.servers as u64) as usize;
        }
        shape.shards = origin.fork("shards").chance(Rate::percent(8));
        shape.slow_plans = origin.fork("plans").chance(Rate::percent(12));
        shape.forgetful = origin.fork("forgetful").chance(Rate::percent(12));
        shape.reloads = origin.fork("reloads").chance(Rate::percent(15));
        shape.migrates = shape.workers > 0 && origin.fork("migrates").chance(Rate::percent(15));
        shape.ticket = shape.workers > 0 && origin.fork("ticket").chance(Rate::percent(5));
        let has_roles = shape.promotable || shape.writers > 0;
        shape.scored_by_agents = has_roles && origin.fork("scores").chance(Rate::percent(40));
        let mut copies = origin.fork("copies");
        if copies.chance(Rate::percent(40)) {
            shape.copies = copies.between(1, shape.servers as u64) as usize;
        }
        let mut log = origin.fork("short log");
        if log.chance(Rate::percent(25)) {
            shape.short_log = log.between(20, 80) as usize;
        }
        if origin.fork("level").chance(Rate::percent(20)) {
            shape.level = Level::FIRST;
        }
        if shape.fencing && origin.fork("policy").chance(Rate::percent(15)) {
            shape.policy = *origin
                .fork("which policy")
                .pick(&["freeze", "ignore", "demote"]);
        }
        // Of a pair neither goes on without the other one then.
        if shape.machines() > 2 && origin.fork("unfenced").chance(UNFENCED) {
            (shape.fencing, shape.watchdog, shape.unfenced) = (false, false, true);
        }
        shape.constraints = constraints::draw(&origin, &shape);
        if shape.fencing {
            shape.devices = Fencing::draw(origin.fork("devices"));
        }
        draw_watchdogs(origin.fork("watchdogs"), &mut shape);
        let mut network = draw_network(&mut rng);
        // Most clocks are good ones; some are as bad as leases bear.
        let drift_max = *origin
            .fork("drift")
            .pick(&[200, 200, 200, 200, 2_000, DRIFT_PPM_MAX]);
        let drift_ppm = (0..shape.machines())
            .map(|_| (rng.between(0, 400) as i64 - 200) * drift_max / 200)
            .collect();
        let sync_max = *rng.pick(&[0, 0, 0, 5 * MS, 40 * MS, 150 * MS]);
        let rates = FaultRates::draw(&mut rng, origin.fork("later kinds"));
        // Most happens within seconds of the first fault; some things need a boot or two.
        let faults_until = match rng.below(4) {
            0 => rng.between(20, 50),
            _ => rng.between(8, 20),
        } * SECOND;
        let count = rng.between(2, 12);
        let mut steps: Vec<Step> = (0..count)
            .filter_map(|_| draw_step(&mut rng, &shape, &rates, faults_until))
            .collect();
        let lies_fully = origin.fork("lying boards").chance(Rate::percent(40));
        steps.extend(draw_firmware(&mut rng, &shape, faults_until, lies_fully));
        let only_slow = slow::draw(&origin, &shape, &mut network, &mut steps);
        let faults_until = only_slow.unwrap_or_else(|| {
            if shape.unfenced {
                steps.retain(|step| step.fault.leaves_time_to_stop());
                hands::draw_changes(&origin, &shape, faults_until, &mut steps);
                hands::draw_commands(&origin, &shape, faults_until, &mut steps);
                rebuilds::draw(&origin, &shape, faults_until, &mut steps);
                let until = hands::draw_unheard(&origin, &shape, faults_until, &mut steps);
                let until = misfortunes::draw_cannot_stop(&origin, &shape, until, &mut steps);
                return misfortunes::draw_late_maintenance(&origin, &shape, until, &mut steps);
            }
            let until = misfortunes::draw(&origin, &shape, faults_until, &mut steps);
            let until = undertakings::draw(&origin, &mut shape, until, &mut steps);
            let until = repairs::draw(&origin, &shape, until, &mut steps);
            hands::draw_changes(&origin, &shape, until, &mut steps);
            hands::draw_on_power(&origin, &shape, until, &mut steps);
            let until = misfortunes::draw_two_lineages(&origin, &shape, until, &mut steps);
            let until = misfortunes::draw_left_off(&origin, &shape, until, &mut steps);
            let until = misfortunes::draw_stuck_disk(&origin, &shape, until, &mut steps);
            let until = misfortunes::draw_hung_disk(&origin, &shape, until, &mut steps);
            let until = misfortunes::draw_dead_feed(&origin, &shape, until, &mut steps);
            let until = misfortunes::draw_disturbed_migration(&origin, &shape, until, &mut steps);
            let until = misfortunes::draw_lost_target(&origin, &shape, until, &mut steps);
            hands::draw_resting(&origin, &shape, until, &mut steps);
            hands::draw_not_installed(&origin, &shape, until, &mut steps);
            hands::draw_migrations(&origin, &shape, until, &mut steps);
            hands::draw_reloads(&origin, &shape, until, &mut steps);
            hands::draw_commands(&origin, &shape, until, &mut steps);
            rebuilds::draw(&origin, &shape, until, &mut steps);
            let until = hands::draw_device_stopped(&origin, &shape, until, &mut steps);
            let until = hands::draw_switched_on(&origin, &shape, until, &mut steps);
            hands::draw_unheard(&origin, &shape, until, &mut steps)
        });
        steps.sort_by_key(|step| step.at);
        let mut scenario = Self {
            seed,
            shape,
            network,
            disk: draw_disk(origin.fork("disk rates")),
            sync_max,
            rates,
            clock_drift: Rate(drift_max.unsigned_abs() as u32),
            drift_ppm,
            probes_fail: origin.fork("probes").chance(Rate::percent(50)),
            steps,
            faults_until,
            quiet_max: 240 * SECOND,
        };
        // The vote of one of two is replaced by what its device says. No rule helps where that lies fully: both may go on.
        if scenario.shape.machines() < 3 || !scenario.keeps_members() {
            let lies = |step: &Step| {
                let manner = BmcManner::LiesFully;
                matches!(step.fault, Fault::Bmc { manner: found, .. } if found == manner)
            };
            scenario.steps.retain(|step| !lies(step));
        }
        if scenario.suits_sbd() && origin.fork("sbd").chance(SBD) {
            scenario.shape.devices.devices = Devices::Sbd;
        }
        super::leases::draw(origin.fork("leases"), &mut scenario);
        scenario
    }

    /// A pair with BMCs, in which nothing happens that SBD cannot do or that its rule assumes away (R9).
    fn suits_sbd(&self) -> bool {
        let is_excluded = |step: &Step| {
            matches!(
                step.fault,
                Fault::Standstill(_)
                    | Fault::Bmc {
                        manner: BmcManner::LiesYes,
                        ..
                    }
                    | Fault::Operate(
                        Operation::SwitchOff(_)
                            | Operation::SwitchOn(_)
                            | Operation::Install(..)
                            | Operation::HoldLevel(_)
                    )
            )
        };
        let shape = &self.shape;
        (shape.machines(), shape.devices.devices, shape.level) == (2, Devices::Bmc, Level::CURRENT)
            && !self.steps.iter().any(is_excluded)
    }
}

fn draw_shape(rng: &mut Rng, shapes: Shapes) -> Shape {
    let (servers, witness) = match shapes {
        // Small clusters break in more ways an hour than large ones, and cost less of it.
        Shapes::Any => match rng.below(100) {
            0 => *rng.pick(&[(9, false), (8, false), (7, true), (6, false)]),
            1 => (6, true),
            2 | 3 => (5, false),
            4 | 5 => (4, true),
            6..=10 => (4, false),
            11 => (1, false),
            12..=50 => (2, false),
            51..=70 => (2, true),
            _ => (3, false),
        },
        Shapes::Machines(count @ ..3) => (count.max(1), false),
        Shapes::Machines(count) => *rng.pick(&[(count, false), (count - 1, true)]),
    };
    let machines = servers + usize::from(witness);
    // A pair's vote is replaced by a confirmed power-off, and by nothing else.
    let watchdog = machines > 2 && rng.chance(Rate::percent(20));
    Shape {
        servers,
        witness,
        fencing: !watchdog,
        without_device: 0,
        devices: Fencing::default(),
        watchdog,
        without_watchdog: 0,
        clone: rng.chance(Rate::percent(25)),
        promotable: false,
        writers: 0,
        shards: false,
        workers: rng.below(3) as usize,
        constraints: Vec::new(),
        late: 0,
        remote: false,
        slow_plans: false,
        forgetful: false,
        reloads: false,
        migrates: false,
        ticket: false,
        leased: false,
        scored_by_agents: false,
        unfenced: false,
        copies: 0,
        short_log: 0,
        level: Level::CURRENT,
        policy: "stop",
    }
}

/// Watchdogs beside fence devices, on all machines or on some.
fn draw_watchdogs(mut rng: Rng, shape: &mut Shape) {
    if !shape.fencing || !rng.chance(BOTH) {
        return;
    }
    shape.watchdog = true;
    let machines = shape.machines() as u64;
    // A pair's vote is replaced by a confirmed power-off, and by nothing else. A gate lets in all or nobody.
    let may_lack = machines > 2 && shape.devices.devices != Devices::BmcAndGate;
    if may_lack && rng.chance(SOME_WITHOUT_DEVICE) {
        shape.without_device = rng.between(1, machines - 1) as usize;
    }
    if machines > 1 && rng.chance(SOME_WITHOUT_WATCHDOG) {
        shape.without_watchdog = rng.between(1, machines - 1) as usize;
    }
}

fn draw_network(rng: &mut Rng) -> NetworkRates {
    if rng.chance(Rate::percent(60)) {
        return NetworkRates::default();
    }
    NetworkRates {
        loss: Rate(*rng.pick(&[0, 1_000, 10_000, 50_000])),
        duplicate: Rate(*rng.pick(&[0, 1_000, 20_000])),
        straggle: Rate(*rng.pick(&[0, 1_000, 10_000, 50_000])),
    }
}

/// What becomes of writes that were not synced: most disks do a bit of everything, some always the worst.
fn draw_disk(mut rng: Rng) -> DiskRates {
    if rng.chance(Rate::percent(60)) {
        return DiskRates::default();
    }
    DiskRates {
        lost: Rate::percent(*rng.pick(&[0, 10, 50, 100])),
        torn: Rate::percent(*rng.pick(&[0, 10, 50])),
    }
}

fn draw_step(rng: &mut Rng, shape: &Shape, rates: &FaultRates, until: Time) -> Option<Step> {
    // Times cluster: a second fault right after the first finds more than one an hour later.
    let at = if rng.chance(Rate::percent(50)) {
        rng.between(2_000, until / MS) * MS
    } else {
        let burst = rng.below(3);
        ((4 + 5 * burst) * SECOND + rng.below(2_000) * MS).min(until)
    };
    let trigger = rng.chance(Rate::percent(50)).then(|| draw_trigger(rng));
    let kind = rates.pick(rng)?;
    let during = match rng.below(4) {
        // Half of the detection time: too short to be noticed, whatever else is slow.
        _ if kind == FaultKind::Hiccup => rng.between(50, 450) * MS,
        0 => rng.between(50, 900) * MS,
        1 => rng.between(900, 4_000) * MS,
        2 => rng.between(2_000, 10_000) * MS,
        _ => rng.between(4_000, 30_000) * MS,
    };
    let fault = draw_fault(rng, shape, kind)?;
    Some(Step {
        at,
        trigger,
        during,
        fault,
    })
}

pub(super) fn draw_trigger(rng: &mut Rng) -> Trigger {
    // As many within a few milliseconds as within seconds.
    let longest = *rng.pick(&[2_000, 30_000, 300_000, 3_000_000]);
    Trigger {
        moment: *rng.pick(&Moment::ALL),
        delay: rng.below(longest),
        whom: *rng.pick(&[Whom::Named, Whom::Actor, Whom::Other]),
    }
}

/// Devices that have the same fault all the time, as a firmware has.
fn draw_firmware(rng: &mut Rng, shape: &Shape, until: Time, lies_fully: bool) -> Vec<Step> {
    if !shape.fencing || !rng.chance(Rate::percent(15)) {
        return Vec::new();
    }
    let drawn = *rng.pick(&[BmcManner::LiesYes, BmcManner::LiesNo, BmcManner::Slow]);
    let manner = if lies_fully && shape.machines() > 2 {
        BmcManner::LiesFully
    } else {
        drawn
    };
    (0..shape.machines())
        .map(|host| Step {
            at: SECOND,
            trigger: None,
            during: until,
            fault: Fault::Bmc {
                host: Host(host),
                manner,
            },
        })
        .collect()
}

/// A fault of this kind, where the cluster has what it needs.
fn draw_fault(rng: &mut Rng, shape: &Shape, kind: FaultKind) -> Option<Fault> {
    let machines = shape.machines() as u64;
    let host = Host(rng.below(machines) as usize);
    let further = 1 + rng.below(machines.saturating_sub(1).max(1));
    let other = Host((host.0 + further as usize) % machines as usize);
    let links = *rng.pick(&[3, 3, 3, 1, 2]);
    let resources = shape.resources();
    let resource = rng.pick(&resources).name.clone();
    let action = match resource.as_str() {
        "store" | "galera" => *rng.pick(&["promote", "demote", "stop", "monitor"]),
        _ => *rng.pick(&["start", "stop", "monitor"]),
    };
    let agent = |manner| Fault::Agent {
        resource: resource.clone(),
        action,
        manner,
    };
    let named = configured(&resource).to_owned();
    let bmc = |manner| Fault::Bmc { host, manner };
    let fault = match kind {
        FaultKind::Blackout => Fault::Blackout,
        FaultKind::PowerLoss => Fault::PowerLoss {
            host,
            bmc_too: rng.chance(Rate::percent(20)),
        },
        FaultKind::DaemonKill => Fault::DaemonKill(host),
        FaultKind::CrashLoop => Fault::CrashLoop(host),
        FaultKind::Pause => Fault::Pause(host),
        // Recovery without a fence device rests on a watchdog, which counts on real hardware only: that has a clock of its own.
        FaultKind::Standstill if shape.watchdog && !shape.all_have_devices() => return None,
        FaultKind::Standstill => Fault::Standstill(host),
        FaultKind::Hiccup => Fault::Hiccup(host),
        FaultKind::Load => Fault::Load(host),
        FaultKind::Lag => Fault::Lag(host),
        FaultKind::Cut | FaultKind::OneWayCut if host == other => return None,
        FaultKind::Cut | FaultKind::OneWayCut => Fault::Cut {
            one: host,
            other,
            links,
            one_way: kind == FaultKind::OneWayCut,
        },
        FaultKind::Isolate | FaultKind::IsolateFromBmcs => Fault::Isolate {
            host,
            links,
            from_bmcs: kind == FaultKind::IsolateFromBmcs,
        },
        FaultKind::DiskSlow => Fault::DiskSlow(host),
        FaultKind::DiskStalls => Fault::DiskStalls(host),
        FaultKind::DiskHangs => Fault::DiskHangs(host),
        FaultKind::DiskFull => Fault::DiskFull(host),
        FaultKind::SyncFails => Fault::SyncFails(host),
        FaultKind::ProcessDies => Fault::ProcessDies(resource),
        FaultKind::AgentFails => agent(Manner::Fails),
        FaultKind::AgentFailsLate => agent(Manner::FailsLate),
        FaultKind::AgentHangs => agent(Manner::Hangs),
        FaultKind::AgentSlow => agent(Manner::Slow),
        // A stop or demotion that lies makes every manager wrong: nobody else could tell.
        FaultKind::AgentLies => {
            let action = match resource.as_str() {
                "store" | "galera" => *rng.pick(&["start", "promote"]),
                _ => "start",
            };
            let manner = Manner::Lies;
            Fault::Agent {
                resource,
                action,
                manner,
            }
        }
        FaultKind::MonitorLies => Fault::Agent {
            resource,
            action: "monitor",
            manner: Manner::Lies,
        },
        FaultKind::StorageStuck => Fault::StorageStuck(host),
        FaultKind::BmcSilent => bmc(BmcManner::Silent),
        FaultKind::BmcSlow => bmc(BmcManner::Slow),
        FaultKind::BmcLiesYes => bmc(BmcManner::LiesYes),
        FaultKind::BmcLiesNo => bmc(BmcManner::LiesNo),
        FaultKind::BmcLiesFully => bmc(BmcManner::LiesFully),
        FaultKind::WallClock => {
            Fault::WallClock(host, rng.between(0, 7_200_000) as i64 - 3_600_000)
        }
        FaultKind::Operator => Fault::Operate(draw_operation(rng, shape, host, named)),
        FaultKind::Restart => Fault::Operate(Operation::Restart(named)),
    };
    Some(fault)
}

fn draw_operation(rng: &mut Rng, shape: &Shape, host: Host, resource: String) -> Operation {
    let server = Host(host.0.min(shape.servers - 1));
    match rng.below(12) {
        0 => Operation::Apply(rng.between(2, 99)),
        1 => Operation::Standby(server),
        2 => Operation::Online(server),
        3 => Operation::Move(resource, server),
        4 => Operation::Clear(resource),
        5 => Operation::Fence(host),
        6 => Operation::Transfer(host),
        7 => Operation::Shutdown(host),
        8 => Operation::Cleanup(None),
        9 | 10 => Operation::Replace(host),
        _ => Operation::Reprobe,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Between the slowest and the fastest clock lies what leases bear, and hardly less.
    #[test]
    fn clocks_differ_by_what_leases_bear() {
        let (fast, slow) = (1_000_000 + DRIFT_PPM_MAX, 1_000_000 - DRIFT_PPM_MAX);
        let permille = (fast - slow) as f64 * 1_000.0 / slow as f64;
        let bears = quorate_core::base::lease::DRIFT_PERMILLE as f64;
        assert!(
            (bears * 0.95..=bears).contains(&permille),
            "{permille} of {bears}"
        );
    }
}
