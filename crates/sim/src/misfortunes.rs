//! Misfortunes that never come singly: a few faults that follow each other within moments, in ways that drawn apart they
//! would not in a million seeds. Each is what some rule of the core exists for.

use crate::rng::{Rate, Rng};
use crate::scenario::{
    BmcManner, Devices, Fault, Manner, Moment, Operation, Shape, Step, Trigger, Variant, Whom,
};
use crate::time::{MS, SECOND, Time};
use crate::truth::Host;

/// Seeds with one of them.
const SOME: Rate = Rate::percent(12);

/// The rates of this file by the names that people read.
pub(crate) const SHARES: &[(&str, Rate)] = &[
    ("misfortune", SOME),
    ("two-lineages", SOME_PAIRS),
    ("stuck-disk", SOME_STUCK),
    ("hung-disk", SOME_HUNG),
    ("dead-feed", SOME_FEEDS),
    ("left-off", SOME_LEADERS),
    ("left-off-in-a-pair", SOME_FENCERS),
    ("cannot-stop", SOME_UNFENCED),
    ("late-maintenance", SOME_UNHEARD),
    ("disturbed-migration", SOME_MIGRATIONS),
    ("lost-target", SOME_TARGETS),
];

/// Adds the misfortune that the seed has, if it has one; sometimes it is the only one. Gives the time at which all of it is
/// over.
pub fn draw(origin: &Rng, shape: &Shape, until: Time, steps: &mut Vec<Step>) -> Time {
    let mut rng = origin.fork("misfortunes");
    if !rng.chance(SOME) || shape.machines() < 2 {
        return until;
    }
    if rng.chance(Rate::percent(50)) {
        steps.clear();
    }
    let mut story = Story::begin(3_000..12_000, rng, shape, steps);
    match story.rng.below(6) {
        5 if shape.watchdog => story.hangs_where_nobody_hears(),
        4 | 5 => story.late_orders(),
        0 if shape.machines() == 2 && shape.fencing => story.back_before_it_is_known(),
        1 if shape.fencing => story.back_before_the_device(),
        2 => story.both_come_back(),
        _ => story.slow_look(),
    }
    until.max(story.at + 2 * SECOND)
}

/// Seeds of pairs with two lineages.
const SOME_PAIRS: Rate = Rate::percent(6);

/// One of a pair goes on alone and loses its power; an operator takes it for lost for good, and has the other one go on, which
/// knows nothing of that. Then the first one is back with its disk, by which it leads alone; sometimes they do not reach each
/// other. Gives the time at which it is over.
pub fn draw_two_lineages(origin: &Rng, shape: &Shape, until: Time, steps: &mut Vec<Step>) -> Time {
    let mut rng = origin.fork("two lineages");
    let is_pair = shape.machines() == 2 && shape.fencing && shape.late == 0;
    if !rng.chance(SOME_PAIRS) || !is_pair {
        return until;
    }
    steps.clear();
    let mut story = Story::begin(8_000..14_000, rng, shape, steps);
    let (first, second, bmc_too) = (Host(0), Host(1), false);
    let host = second;
    story.now(8_000..14_000, Fault::PowerLoss { host, bmc_too });
    // When it has written down that it is alone, and before the other one is back.
    let trigger = Trigger {
        moment: Moment::OffConfirmed,
        delay: story.rng.between(400, 1_500) * MS,
        whom: Whom::Actor,
    };
    let host = first;
    story.push(
        Some(trigger),
        45_000..60_000,
        Fault::PowerLoss { host, bmc_too },
    );
    story.at += story.rng.between(18_000, 26_000) * MS;
    // A long partition gives the first one the time to fence the other and take over, and the other one the time to boot.
    let is_long = origin.fork("long partition").chance(Rate::percent(50));
    let more = if is_long { 40_000 } else { 0 };
    // It stays for longer than a new leader waits for a silent node (`dc-deadtime`), and the time of a fencing.
    let stays = more + 15_000;
    story.now(
        18_000 + stays..30_000 + stays,
        Fault::Operate(Operation::GiveUp(first)),
    );
    // What its disk says of the other one is then all that it has.
    if story.rng.chance(Rate::percent(50)) || is_long {
        let (one, other) = (first, second);
        let cut = Fault::Cut {
            one,
            other,
            links: 3,
            one_way: false,
        };
        story.now(12_000 + more..18_000 + more, cut);
    }
    story.at + 32 * SECOND + stays * MS
}

/// Seeds of pairs that lose each other while one of them cannot write.
const SOME_STUCK: Rate = Rate::percent(4);

/// Of a pair the more important one cannot write when they lose each other, and the other one's fence device takes its time: if both act,
/// both are off. Gives the time at which it is over.
pub fn draw_stuck_disk(origin: &Rng, shape: &Shape, until: Time, steps: &mut Vec<Step>) -> Time {
    let mut rng = origin.fork("stuck disk");
    let is_pair = shape.machines() == 2 && shape.fencing && shape.late == 0;
    if !rng.chance(SOME_STUCK) || !is_pair {
        return until;
    }
    steps.clear();
    let mut story = Story::begin(8_000..14_000, rng, shape, steps);
    let (one, other) = (Host(0), Host(1));
    story.now(7_000..9_000, Fault::DiskStalls(one));
    let manner = BmcManner::Slow;
    story.now(
        7_000..9_000,
        Fault::Bmc {
            host: other,
            manner,
        },
    );
    story.at += story.rng.between(100, 600) * MS;
    let cut = Fault::Cut {
        one,
        other,
        links: 3,
        one_way: false,
    };
    story.now(5_000..7_000, cut);
    story.at + 10 * SECOND
}

/// Seeds in which a disk hangs.
const SOME_HUNG: Rate = Rate::percent(4);

/// A disk ends no write any more, and nobody looks after it. Soon after that something fails that the others have to recover from. Gives
/// the time at which all but the disk is over.
pub fn draw_hung_disk(origin: &Rng, shape: &Shape, until: Time, steps: &mut Vec<Step>) -> Time {
    let mut rng = origin.fork("hung disk");
    let can_others = shape.fencing && shape.machines() > 1 && shape.late == 0;
    if !rng.chance(SOME_HUNG) || !can_others {
        return until;
    }
    steps.clear();
    let mut story = Story::begin(8_000..14_000, rng, shape, steps);
    let machines = shape.machines() as u64;
    let hung = story.rng.below(machines);
    story.now(300_000..300_001, Fault::DiskHangs(Host(hung as usize)));
    // What they have in common, a controller or a driver, hangs: nothing can be stopped there either.
    if story.rng.chance(Rate::percent(40)) {
        let stuck = Fault::StorageStuck(Host(hung as usize));
        story.now(300_000..300_001, stuck);
    }
    story.at += story.rng.between(100, 5_000) * MS;
    let resource = *story.rng.pick(&["address", "db"]);
    story.now(0..1, Fault::ProcessDies(resource.to_owned()));
    // Of a pair, one that has started anew waits for the other one, and then only an operator can help.
    if machines > 2 && story.rng.chance(Rate::percent(50)) {
        let other = (hung + 1 + story.rng.below(machines - 1)) % machines;
        let (host, bmc_too) = (Host(other as usize), false);
        story.now(1_000..4_000, Fault::PowerLoss { host, bmc_too });
    }
    story.at + 5 * SECOND
}

/// Of those whose machines are fenced by their outlets, seeds in which one side of these fails.
const SOME_FEEDS: Rate = Rate::percent(20);

/// One of the two feeds of all machines fails, with the outlets on it, and then a machine is lost: as long as nobody can switch that side
/// off, it is not known to be off. Gives the time at which it is over.
pub fn draw_dead_feed(origin: &Rng, shape: &Shape, until: Time, steps: &mut Vec<Step>) -> Time {
    let mut rng = origin.fork("dead feed");
    let devices = shape.devices.devices;
    let has_outlets = matches!(devices, Devices::Outlets | Devices::BmcThenOutlets);
    if !rng.chance(SOME_FEEDS) || !shape.fencing || !has_outlets {
        return until;
    }
    steps.clear();
    let mut story = Story::begin(6_000..12_000, rng, shape, steps);
    let side = story.rng.below(2) as usize;
    story.now(4_000..30_000, Fault::FeedFails(side));
    story.at += story.rng.between(100, 4_000) * MS;
    let (host, bmc_too) = (Host(story.rng.below(story.servers) as usize), false);
    let lost = match story.rng.below(3) {
        0 => Fault::Pause(host),
        _ => Fault::PowerLoss { host, bmc_too },
    };
    story.now(2_000..20_000, lost);
    until.max(story.at + 30 * SECOND)
}

/// Seeds of larger clusters whose leader dies before what it had fenced is on again.
const SOME_LEADERS: Rate = Rate::percent(5);

/// The same for pairs, where nobody else leads.
const SOME_FENCERS: Rate = Rate::percent(12);

/// A frozen machine is fenced, its device falls silent before it is asked to power it on again, and whoever would have asked once
/// more loses its power. Of a pair whoever has the other one fenced loses its power meanwhile. Gives the time at which it is over.
pub fn draw_left_off(origin: &Rng, shape: &Shape, until: Time, steps: &mut Vec<Step>) -> Time {
    let mut rng = origin.fork("left off");
    let rate = match shape.machines() {
        0 | 1 => return until,
        2 => SOME_FENCERS,
        _ => SOME_LEADERS,
    };
    if !rng.chance(rate) || !shape.fencing || shape.late > 0 {
        return until;
    }
    steps.clear();
    let mut story = Story::begin(6_000..12_000, rng, shape, steps);
    let host = Host(story.rng.below(story.servers) as usize);
    story.now(15_000..25_000, Fault::Pause(host));
    let (manner, bmc_too) = (BmcManner::Silent, false);
    if shape.machines() == 2 {
        let loss = Fault::PowerLoss { host, bmc_too };
        story.after(Moment::PowerRead, Whom::Actor, 1_500, 8_000..20_000, loss);
        return story.at + 30 * SECOND;
    }
    let silent = Fault::Bmc { host, manner };
    story.after(Moment::PowerRead, Whom::Other, 50, 6_000..10_000, silent);
    let loss = Fault::PowerLoss { host, bmc_too };
    story.after(
        Moment::OffConfirmed,
        Whom::Actor,
        1_500,
        8_000..20_000,
        loss,
    );
    story.at + 30 * SECOND
}

/// Of seeds without fencing, those in which something keeps a machine that is cut off from stopping what it runs.
const SOME_UNFENCED: Rate = Rate::percent(35);

/// The database's machine is cut off for longer than the others wait for it. Its daemon dies again and again meanwhile, or a member of the
/// group has failed to stop before that. Gives the time at which it is over.
pub fn draw_cannot_stop(origin: &Rng, shape: &Shape, until: Time, steps: &mut Vec<Step>) -> Time {
    let mut rng = origin.fork("cannot stop");
    if !rng.chance(SOME_UNFENCED) {
        return until;
    }
    steps.clear();
    let mut story = Story::begin(8_000..14_000, rng, shape, steps);
    let host = Host(0);
    let is_blocked = story.rng.chance(Rate::percent(50));
    if is_blocked {
        let stop = Fault::Agent {
            resource: (*story.rng.pick(&["disk", "address", "db"])).to_owned(),
            action: "stop",
            manner: Manner::Fails,
        };
        story.now(300_000..300_001, stop);
        story.now(10_000..200_000, Fault::Operate(Operation::Standby(host)));
        // What fails when nobody hears of it is the risk of who has switched fencing off.
        story.at += story.rng.between(8_000, 10_000) * MS;
        story.at += u64::from(shape.slow_plans) * 20 * SECOND;
    }
    let cut = Fault::Isolate {
        host,
        links: 3,
        from_bmcs: false,
    };
    story.now(120_000..220_000, cut);
    if !is_blocked {
        story.at += story.rng.below(1_500) * MS;
        story.now(120_000..220_000, Fault::CrashLoop(host));
    }
    story.at + 220 * SECOND
}

/// The share of seeds without fencing in which a lost node receives a maintenance.
const SOME_UNHEARD: Rate = Rate::percent(10);

/// The database's node can receive but not send. A maintenance begins at about the time when it is lost, and ends after the others have
/// stopped waiting for it. Returns the time at which the faults end.
pub fn draw_late_maintenance(
    origin: &Rng,
    shape: &Shape,
    until: Time,
    steps: &mut Vec<Step>,
) -> Time {
    let mut rng = origin.fork("late maintenance");
    if !rng.chance(SOME_UNHEARD) {
        return until;
    }
    steps.clear();
    let mut story = Story::begin(8_000..14_000, rng, shape, steps);
    for other in (1..shape.machines()).map(Host) {
        let cut = Fault::Cut {
            one: Host(0),
            other,
            links: 3,
            one_way: true,
        };
        story.now(240_000..240_001, cut);
    }
    story.at += story.rng.between(500, 2_000) * MS;
    story.now(
        150_000..220_000,
        Fault::Operate(Operation::Maintenance(None)),
    );
    story.at + 240 * SECOND
}

/// Of seeds in which a process moves while it runs, those in which much else happens on its way.
const SOME_MIGRATIONS: Rate = Rate::percent(40);

/// Within the seconds of a live migration its parameters change, its history is forgotten, or either end is lost: a few of these, in any order.
/// Gives the time at which it is over.
pub fn draw_disturbed_migration(
    origin: &Rng,
    shape: &Shape,
    until: Time,
    steps: &mut Vec<Step>,
) -> Time {
    let mut rng = origin.fork("disturbed migration");
    if !rng.chance(SOME_MIGRATIONS) || !shape.migrates || shape.servers < 2 || shape.late > 0 {
        return until;
    }
    steps.clear();
    let mut story = Story::begin(8_000..12_000, rng, shape, steps);
    // Mostly it runs beside the database's machine, which is the first.
    let (source, target) = (Host(1), Host(0));
    let moves = Operation::Move("worker1".to_owned(), target);
    story.now(2_000..40_000, Fault::Operate(moves));
    // The target's daemon misses the notice of what is coming. Before it arrives, the parameters change and the source's history is lost.
    let mut unannounced = origin.fork("unannounced migration");
    if unannounced.chance(Rate::percent(25)) {
        story.now(1_500..2_800, Fault::DaemonKill(target));
        story.at += unannounced.between(100, 600) * MS;
        let change = Operation::Apply(unannounced.between(2, 99));
        story.now(500..8_000, Fault::Operate(change));
        story.at += unannounced.between(50, 400) * MS;
        story.now(500..8_000, Fault::Operate(Operation::Reprobe));
        story.at += 3 * SECOND;
    }
    for _ in 0..story.rng.between(2, 4) {
        story.at += story.rng.below(1_500) * MS;
        let host = *story.rng.pick(&[source, target, target]);
        let (links, from_bmcs, bmc_too) = (3, false, false);
        let fault = match story.rng.below(9) {
            0 | 1 => Fault::Operate(Operation::Apply(story.rng.between(2, 99))),
            2 | 3 => Fault::Operate(Operation::Reprobe),
            4 => Fault::Operate(Operation::Maintenance(None)),
            5 => Fault::DaemonKill(host),
            6 => Fault::PowerLoss { host, bmc_too },
            7 => Fault::Lag(host),
            _ => Fault::Isolate {
                host,
                links,
                from_bmcs,
            },
        };
        story.now(500..8_000, fault);
    }
    story.at + 10 * SECOND
}

/// Of seeds in which a process moves while it runs, those in which its target is lost on the way.
const SOME_TARGETS: Rate = Rate::percent(20);

/// The target of a live migration is not heard any more when that has just begun, and the process arrives all the same. Or the process is left
/// alone half-way, and then neither end is heard. Gives the time at which it is over.
pub fn draw_lost_target(origin: &Rng, shape: &Shape, until: Time, steps: &mut Vec<Step>) -> Time {
    let mut rng = origin.fork("lost target");
    if !rng.chance(SOME_TARGETS) || !shape.migrates || shape.servers < 2 || shape.late > 0 {
        return until;
    }
    steps.clear();
    let mut story = Story::begin(8_000..12_000, rng, shape, steps);
    let (source, target) = (Host(1), Host(if shape.servers > 2 { 2 } else { 0 }));
    let worker = || "worker1".to_owned();
    story.now(
        2_000..40_000,
        Fault::Operate(Operation::Move(worker(), target)),
    );
    story.at += story.rng.between(100, 700) * MS;
    if story.rng.chance(Rate::percent(50)) {
        story.now(2_000..6_000, Fault::Lag(target));
    } else {
        let rests = Operation::Change(Variant::left_alone(origin));
        story.now(15_000..30_000, Fault::Operate(rests));
        story.at += story.rng.between(3_500, 5_000) * MS;
        story.now(5_000..10_000, Fault::Lag(source));
        story.now(20_000..60_000, Fault::Lag(target));
    }
    story.at + 10 * SECOND
}

struct Story<'s> {
    rng: Rng,
    servers: u64,
    /// When the next fault comes, or is waited for from then on.
    at: Time,
    steps: &'s mut Vec<Step>,
}

impl<'s> Story<'s> {
    /// Its first fault comes within these milliseconds.
    fn begin(
        within_ms: std::ops::Range<u64>,
        mut rng: Rng,
        shape: &Shape,
        steps: &'s mut Vec<Step>,
    ) -> Self {
        Self {
            at: rng.between(within_ms.start, within_ms.end) * MS,
            servers: shape.servers as u64,
            rng,
            steps,
        }
    }

    /// One of a pair is frozen when it has just read that the other one is off, and wakes when that one is back; then they
    /// lose each other once more.
    fn back_before_it_is_known(&mut self) {
        let (one, other) = (Host(0), Host(1));
        let cut = Fault::Cut {
            one,
            other,
            links: 3,
            one_way: false,
        };
        // Just longer than it takes to ask for the fencing: that goes on although they have met again.
        self.now(1_000..1_250, cut.clone());
        let frozen = Fault::Pause(one);
        self.after(
            Moment::OffConfirmed,
            Whom::Actor,
            100,
            5_000..14_000,
            frozen,
        );
        self.at += self.rng.between(14_000, 24_000) * MS;
        // Mostly the first one runs more, and is quicker to ask.
        let (host, manner) = (other, BmcManner::Silent);
        self.now(10_000..30_000, Fault::Bmc { host, manner });
        self.now(5_000..20_000, cut);
        self.at += 8 * SECOND;
    }

    /// A machine that is to be fenced for a failed stop loses its power and comes back before its device answers.
    fn back_before_the_device(&mut self) {
        let resource = *self.rng.pick(&["disk", "address", "db"]);
        let stop = Fault::Agent {
            resource: resource.to_owned(),
            action: "stop",
            manner: Manner::Fails,
        };
        self.now(5_000..30_000, stop);
        let (host, manner) = (Host(0), BmcManner::Silent);
        let silent = Fault::Bmc { host, manner };
        self.after(Moment::StopBegins, Whom::Actor, 5, 8_000..25_000, silent);
        let bmc_too = false;
        let loss = Fault::PowerLoss { host, bmc_too };
        self.after(Moment::FenceAsked, Whom::Other, 2_000, 50..500, loss);
        // Its parameters change: everything is started anew.
        let revision = self.rng.between(2, 99);
        self.at += 500 * MS;
        self.now(0..1, Fault::Operate(Operation::Apply(revision)));
        self.at += 25 * SECOND;
    }

    /// A machine loses its power during a start, and is back before a frozen leader has noticed.
    fn both_come_back(&mut self) {
        // At the first start of everything, or at a later one.
        if self.rng.chance(Rate::percent(50)) {
            self.at = self.rng.between(1_000, 4_000) * MS;
        } else {
            let revision = self.rng.between(2, 99);
            self.now(0..1, Fault::Operate(Operation::Apply(revision)));
        }
        let (host, bmc_too) = (Host(0), false);
        let loss = Fault::PowerLoss { host, bmc_too };
        self.after(Moment::StartBegins, Whom::Actor, 300, 20..100, loss);
        self.after(
            Moment::StartBegins,
            Whom::Other,
            300,
            1_600..4_000,
            Fault::Pause(host),
        );
        self.at += 12 * SECOND;
    }

    /// A history is forgotten, what lies under it is to be stopped at once, and the look at it takes long.
    fn slow_look(&mut self) {
        let resource = *self.rng.pick(&["address", "db"]);
        let look = Fault::Agent {
            resource: resource.to_owned(),
            action: "monitor",
            manner: Manner::Slow,
        };
        self.now(3_000..15_000, look);
        self.at += self.rng.below(3_000) * MS;
        let forget = match self.rng.below(3) {
            0 => Operation::Reprobe,
            _ => Operation::Cleanup(Some(resource.to_owned())),
        };
        self.now(0..1, Fault::Operate(forget));
        self.at += self.rng.below(1_500) * MS;
        let server = Host(self.rng.below(self.servers) as usize);
        let standby = Operation::Standby(server);
        self.now(3_000..9_000, Fault::Operate(standby));
        self.at += 9 * SECOND;
    }

    /// What a leader orders is held back until its successor has given orders of its own.
    fn late_orders(&mut self) {
        let host = Host(self.rng.below(self.servers.min(2)) as usize);
        self.now(4_000..6_000, Fault::Lag(host));
        self.at += self.rng.below(300) * MS;
        let revision = self.rng.between(2, 99);
        self.now(0..1, Fault::Operate(Operation::Apply(revision)));
        self.at += 10 * SECOND;
    }

    /// Who is cut off cannot stop what it runs: only its watchdog can make an end of that before others start it.
    fn hangs_where_nobody_hears(&mut self) {
        let resource = *self.rng.pick(&["disk", "address", "db"]);
        let stop = Fault::Agent {
            resource: resource.to_owned(),
            action: "stop",
            manner: Manner::Hangs,
        };
        self.now(25_000..30_000, stop);
        self.at += self.rng.below(1_000) * MS;
        let cut = Fault::Isolate {
            host: Host(self.rng.below(self.servers.min(2)) as usize),
            links: 3,
            from_bmcs: false,
        };
        self.now(20_000..28_000, cut);
        self.at += 28 * SECOND;
    }

    /// A fault at this time, for so many milliseconds.
    fn now(&mut self, during_ms: std::ops::Range<u64>, fault: Fault) {
        self.push(None, during_ms, fault);
    }

    /// A fault that follows a moment within so many milliseconds.
    fn after(
        &mut self,
        moment: Moment,
        whom: Whom,
        within_ms: u64,
        during_ms: std::ops::Range<u64>,
        fault: Fault,
    ) {
        let trigger = Trigger {
            moment,
            delay: self.rng.below(within_ms * MS),
            whom,
        };
        self.push(Some(trigger), during_ms, fault);
    }

    fn push(&mut self, trigger: Option<Trigger>, during_ms: std::ops::Range<u64>, fault: Fault) {
        self.steps.push(Step {
            at: self.at,
            trigger,
            during: self.rng.between(during_ms.start, during_ms.end) * MS,
            fault,
        });
    }
}
