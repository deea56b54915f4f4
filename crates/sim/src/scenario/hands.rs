//! What operators have a hand in while faults go on: what is in force for a while, and the power of machines.

use super::draw::draw_trigger;
use super::{
    BmcManner, Devices, Fault, Manner, Moment, Operation, Shape, Step, Trigger, Variant, Whom,
};
use crate::rng::{Rate, Rng};
use crate::time::{MS, SECOND, Time};
use crate::truth::{Host, configured};

/// Seeds in which operators have something else in force for a while.
const CHANGES: Rate = Rate::percent(15);

/// Seeds in which they give commands that are rarely given.
const COMMANDS: Rate = Rate::percent(15);

/// Seeds in which the configuration's line of a machine puts that in maintenance.
const RESTING: Rate = Rate::percent(5);

/// Of seeds in which a process moves while it runs, or agents take parameters without a restart, those in which that fails.
const IN_TROUBLE: Rate = Rate::percent(40);

/// Seeds in which what an agent needs is taken off a machine for a while.
const NOT_INSTALLED: Rate = Rate::percent(5);

/// Seeds without fence devices in which a machine is cut off that does not hear what is in force from then on.
const UNHEARD: Rate = Rate::percent(50);

/// The same of other seeds.
const UNHEARD_ELSEWHERE: Rate = Rate::percent(2);

/// Seeds in which they have a hand in a fencing.
const HANDS_ON_POWER: Rate = Rate::percent(10);

/// Seeds in which one has stopped the device of a machine that is to be fenced.
const DEVICE_STOPPED: Rate = Rate::percent(5);

/// Seeds in which one has a machine switched on that is being switched off.
const SWITCHED_ON: Rate = Rate::percent(5);

/// Of those whose shared disk has a gate, seeds in which he does that while the gate refuses all orders.
const SHUT_OUT: Rate = Rate::percent(50);

/// These by the names that people read.
pub(super) const SHARES: &[(&str, Rate)] = &[
    ("changes", CHANGES),
    ("rare-commands", COMMANDS),
    ("resting", RESTING),
    ("move-or-reload-fails", IN_TROUBLE),
    ("not-installed", NOT_INSTALLED),
    ("unheard", UNHEARD),
    ("hands-on-power", HANDS_ON_POWER),
    ("device-stopped", DEVICE_STOPPED),
    ("switched-on", SWITCHED_ON),
    ("gate-refuses", SHUT_OUT),
];

/// What operators have in force for a while: another configuration, or a maintenance.
pub(super) fn draw_changes(origin: &Rng, shape: &Shape, until: Time, steps: &mut Vec<Step>) {
    let mut rng = origin.fork("changes");
    if !rng.chance(CHANGES) {
        return;
    }
    for _ in 0..rng.between(1, 3) {
        let host = Host(rng.below(shape.servers as u64) as usize);
        let operation = match rng.below(7) {
            // Whoever is away in maintenance keeps its copy, and another one may start meanwhile.
            0..=2 if shape.copies > 0 => Operation::Change(Variant::With),
            0 | 1 => Operation::Maintenance(None),
            2 => Operation::Maintenance(Some(host)),
            3 => Operation::Change(Variant::Away(host)),
            4 => Operation::Change(Variant::With),
            5 if shape.workers > 0 => Operation::Change(Variant::Without("worker1".to_owned())),
            6 if shape.workers > 0 && !shape.clone => {
                Operation::Change(Variant::left_alone(origin))
            }
            _ => Operation::Change(Variant::OneCopy),
        };
        let trigger = rng
            .chance(Rate::percent(50))
            .then(|| draw_trigger(&mut rng));
        steps.push(Step {
            at: rng.between(3_000, until / MS) * MS,
            trigger,
            during: rng.between(500, 20_000) * MS,
            fault: Fault::Operate(operation),
        });
    }
}

/// A machine is in maintenance by the configuration, and out of it by a command; processes die before that, or after it.
pub(super) fn draw_resting(origin: &Rng, shape: &Shape, until: Time, steps: &mut Vec<Step>) {
    let mut rng = origin.fork("resting");
    // Whoever is away in maintenance keeps its copy, and another one may start meanwhile.
    if !rng.chance(RESTING) || shape.copies > 0 {
        return;
    }
    let resources = shape.resources();
    let first = rng.chance(Rate::percent(60));
    let host = if first {
        Host(0)
    } else {
        Host(rng.below(shape.servers as u64) as usize)
    };
    let at = rng.between(6_000, until / MS) * MS;
    let during = rng.between(1_000, 10_000) * MS;
    let mut push = |at, during, fault| {
        steps.push(Step {
            at,
            trigger: None,
            during,
            fault,
        });
    };
    let rests = Operation::Change(Variant::Resting(host));
    push(at, during, Fault::Operate(rests));
    for _ in 0..2 {
        let dies_at = at + rng.below(during + 4 * SECOND);
        let resource = rng.pick(&resources).name.clone();
        push(dies_at.min(until), 0, Fault::ProcessDies(resource));
    }
}

/// Bans, moves that end by themselves, standbys until the next boot, and what is done for one node alone.
pub(super) fn draw_commands(origin: &Rng, shape: &Shape, until: Time, steps: &mut Vec<Step>) {
    let mut rng = origin.fork("commands");
    if !shape.ticket && !rng.chance(COMMANDS) {
        return;
    }
    let resources = shape.resources();
    for _ in 0..rng.between(1, 4) {
        let host = Host(rng.below(shape.servers as u64) as usize);
        let resource = configured(&rng.pick(&resources).name).to_owned();
        let operation = match rng.below(10) {
            0 => Operation::MoveFor(resource, host, rng.between(1_000, 20_000)),
            1 => Operation::MoveAway(resource),
            2 | 3 => Operation::Ban(resource, host),
            4 => Operation::StandbyUntilBoot(host),
            5 => Operation::CleanupOn(host),
            6 => Operation::RestartOn(resource, host),
            7 => Operation::ReprobeOn(host),
            _ if shape.ticket => Operation::RevokeTicket,
            _ => Operation::Stop(resource),
        };
        let trigger = rng
            .chance(Rate::percent(50))
            .then(|| draw_trigger(&mut rng));
        steps.push(Step {
            at: rng.between(3_000, until / MS) * MS,
            trigger,
            during: rng.between(500, 20_000) * MS,
            fault: Fault::Operate(operation),
        });
    }
}

/// Where a process can be moved while it runs, it is.
pub(super) fn draw_migrations(origin: &Rng, shape: &Shape, until: Time, steps: &mut Vec<Step>) {
    let mut rng = origin.fork("migrations");
    if !shape.migrates {
        return;
    }
    for _ in 0..rng.between(1, 3) {
        let host = Host(rng.below(shape.servers as u64) as usize);
        let moves = Operation::Move("worker1".to_owned(), host);
        steps.push(Step {
            at: rng.between(5_000, until / MS) * MS,
            trigger: None,
            during: rng.between(500, 15_000) * MS,
            fault: Fault::Operate(moves),
        });
    }
    if rng.chance(IN_TROUBLE) {
        let action = *rng.pick(&["migrate_to", "migrate_from"]);
        steps.push(trouble(&mut rng, "worker1", action, until));
    }
}

/// Where agents take parameters without a restart, one fails at that.
pub(super) fn draw_reloads(origin: &Rng, shape: &Shape, until: Time, steps: &mut Vec<Step>) {
    let mut rng = origin.fork("failed reloads");
    if !shape.reloads || !rng.chance(IN_TROUBLE) {
        return;
    }
    let resource = rng.pick(&shape.resources()).name.clone();
    let in_trouble = trouble(&mut rng, &resource, "reload-agent", until);
    let at = in_trouble.at + rng.below(in_trouble.during / MS) * MS;
    steps.push(in_trouble);
    steps.push(Step {
        at: at.min(until),
        trigger: None,
        during: 0,
        fault: Fault::Operate(Operation::Apply(rng.between(2, 99))),
    });
}

/// For a while this action fails, hangs or takes long.
fn trouble(rng: &mut Rng, resource: &str, action: &'static str, until: Time) -> Step {
    let manners = [
        Manner::Fails,
        Manner::FailsLate,
        Manner::Hangs,
        Manner::Slow,
    ];
    Step {
        at: rng.between(5_000, until / MS) * MS,
        trigger: None,
        during: rng.between(4_000, 20_000) * MS,
        fault: Fault::Agent {
            resource: resource.to_owned(),
            action,
            manner: *rng.pick(&manners),
        },
    }
}

/// A package is taken off a machine, and installed again later.
pub(super) fn draw_not_installed(origin: &Rng, shape: &Shape, until: Time, steps: &mut Vec<Step>) {
    let mut rng = origin.fork("not installed");
    if !rng.chance(NOT_INSTALLED) {
        return;
    }
    let host = Host(rng.below(shape.servers as u64) as usize);
    let resource = rng.pick(&shape.resources()).name.clone();
    // From the beginning, or when everything runs.
    let at = rng.below(2) * rng.between(4_000, until / MS) * MS;
    steps.push(Step {
        at,
        trigger: None,
        during: rng.between(2_000, 20_000) * MS,
        fault: Fault::NotInstalled(host, resource),
    });
}

/// While something is being fenced, or is about to be, operators have it switched off for good, or change which device is for it.
pub(super) fn draw_on_power(origin: &Rng, shape: &Shape, until: Time, steps: &mut Vec<Step>) {
    let mut rng = origin.fork("hands on power");
    if !shape.fencing || !rng.chance(HANDS_ON_POWER) {
        return;
    }
    let host = Host(rng.below(shape.machines() as u64) as usize);
    let operation = match rng.chance(Rate::percent(50)) {
        true => Operation::SwitchOff(host),
        false => Operation::Change(Variant::NoBoard(host)),
    };
    let moment = *rng.pick(&[
        Moment::FenceAsked,
        Moment::PowerRead,
        Moment::OffConfirmed,
        Moment::FaultBegins,
    ]);
    let trigger = Trigger {
        moment,
        delay: rng.below(3_000) * MS,
        whom: *rng.pick(&[Whom::Named, Whom::Other]),
    };
    steps.push(Step {
        at: rng.between(3_000, until / MS) * MS,
        trigger: Some(trigger),
        during: rng.between(500, 20_000) * MS,
        fault: Fault::Operate(operation),
    });
}

/// An operator has stopped the fence device of a machine that is frozen or without power then. Gives the time at which it is over.
pub(super) fn draw_device_stopped(
    origin: &Rng,
    shape: &Shape,
    until: Time,
    steps: &mut Vec<Step>,
) -> Time {
    let mut rng = origin.fork("device stopped");
    if !shape.fencing || !rng.chance(DEVICE_STOPPED) {
        return until;
    }
    let host = Host(rng.below(shape.machines() as u64) as usize);
    let at = rng.between(6_000, 14_000) * MS;
    let fault = match rng.chance(Rate::percent(50)) {
        true => Fault::Pause(host),
        false => Fault::PowerLoss {
            host,
            bmc_too: false,
        },
    };
    let stops = Fault::Operate(Operation::Stop(shape.devices.one_of(host)));
    let lost_at = at + rng.between(2_500, 6_000) * MS;
    for (at, fault) in [(at, stops), (lost_at, fault)] {
        steps.push(Step {
            at,
            trigger: None,
            during: rng.between(8_000, 20_000) * MS,
            fault,
        });
    }
    until.max(lost_at + 5 * SECOND)
}

/// An operator has a machine switched on while it is being fenced: before the device acts, or while it is asked again. Or he does so because
/// a machine takes no resources, and it was the gate to the shared disk that did not let it in. Gives the time at which it is over.
pub(super) fn draw_switched_on(
    origin: &Rng,
    shape: &Shape,
    until: Time,
    steps: &mut Vec<Step>,
) -> Time {
    let mut rng = origin.fork("switched on");
    let has_gate = shape.devices.devices == Devices::BmcAndGate;
    let rate = if has_gate { SHUT_OUT } else { SWITCHED_ON };
    if !shape.fencing || !rng.chance(rate) {
        return until;
    }
    let host = Host(rng.below(shape.servers as u64) as usize);
    let mut push = |at, during, fault| {
        steps.push(Step {
            at,
            trigger: None,
            during,
            fault,
        });
    };
    // When everything boots for the first time, or once more.
    let mut at = rng.below(2) * rng.between(8_000, 14_000) * MS;
    if has_gate {
        let during = rng.between(8_000, 20_000) * MS;
        push(at, during, Fault::GateRefuses);
        if at > 0 {
            push(at, SECOND, Fault::Blackout);
        }
        at += rng.between(3_000, 9_000) * MS;
    } else {
        at = at.max(7 * SECOND);
        let during = rng.between(5_000, 20_000) * MS;
        let cause = match rng.below(3) {
            0 => Fault::Pause(host),
            1 => Fault::Operate(Operation::Fence(host)),
            _ => Fault::Operate(Operation::SwitchOff(host)),
        };
        push(at, during, cause);
        let manner = *rng.pick(&[BmcManner::Slow, BmcManner::Silent]);
        if rng.chance(Rate::percent(60)) {
            push(at, during / 2, Fault::Bmc { host, manner });
        }
        at += rng.between(200, 9_000) * MS;
    }
    push(at, 0, Fault::Operate(Operation::SwitchOn(host)));
    until.max(at + 30 * SECOND)
}

/// An operator has a worker left alone, or has losses noticed later, and ends that while a machine is cut off: before it counts as lost, or
/// after that. It stays cut off until the others have taken over. Gives the time at which it is over.
pub(super) fn draw_unheard(
    origin: &Rng,
    shape: &Shape,
    until: Time,
    steps: &mut Vec<Step>,
) -> Time {
    let mut rng = origin.fork("unheard");
    let is_unfenced = shape.unfenced || shape.watchdog && !shape.all_have_devices();
    let rate = if is_unfenced {
        UNHEARD
    } else {
        UNHEARD_ELSEWHERE
    };
    if !rng.chance(rate) || shape.machines() < 3 {
        return until;
    }
    let detection_ms = rng.between(2_000, 10_000);
    let has_worker = shape.workers > 0;
    // Watchdogs are too short for a longer time.
    let (variant, noticed_ms) =
        match has_worker && (shape.watchdog || rng.chance(Rate::percent(50))) {
            true => (Variant::left_alone(origin), 1_000),
            false => (Variant::Detection(detection_ms), detection_ms),
        };
    // Mostly where the database runs.
    let host = match rng.chance(Rate::percent(75)) {
        true => Host(0),
        false => Host(rng.below(shape.servers as u64) as usize),
    };
    let at = rng.between(8_000, 12_000) * MS;
    let cut_at = at + rng.between(2_000, 8_000) * MS;
    // Mostly it is not yet lost then.
    let longest_ms = *rng.pick(&[noticed_ms, noticed_ms, 60_000]);
    let ends_at = cut_at + rng.below(longest_ms) * MS;
    let is_cut = Fault::Isolate {
        host,
        links: 3,
        from_bmcs: false,
    };
    let cut_for = rng.between(60_000, 200_000) * MS;
    // What is left alone runs beside what is not.
    let moves = Operation::Move("worker1".to_owned(), host);
    let is_moved = matches!(variant, Variant::Unmanaged(_) | Variant::Ruled(_)).then_some((
        at - 4 * SECOND,
        cut_at + cut_for - at,
        Fault::Operate(moves),
    ));
    let changes = Fault::Operate(Operation::Change(variant));
    let story = [(at, ends_at - at, changes), (cut_at, cut_for, is_cut)];
    for (at, during, fault) in is_moved.into_iter().chain(story) {
        steps.push(Step {
            at,
            trigger: None,
            during,
            fault,
        });
    }
    until.max(cut_at + cut_for)
}
