//! The fencing coordinator: powers a node off by its devices and reads the power state back.
//!
//! It serves the leader's transitions, operators and the engine of a pair (design rules R3 and R4), with or
//! without quorum. Off is confirmed only by what the device reads back; a device that cannot read it back
//! counts for recovery, and for quorum only if its success is a proof. Retries are bounded; what failed is said with the way out.

pub mod begun;
mod crossed;
mod join;
mod levels;
mod outlets;
mod reading;
mod record;
mod switch_on;

use std::collections::{BTreeMap, BTreeSet};

use crate::api::admin::FenceAction;
use crate::api::event::{AgentCall, AgentResult, LogLevel, Outcome};
use crate::api::evidence::{Evidence, FenceOutcome};
use crate::api::message::Message;
use crate::api::reason::{DeviceRefusal, FenceCause};
use crate::base::ids::{Boot, Millis, NodeName, Now, PairRequest, Term};
use crate::base::invariants::{Checked, require};
use crate::base::rng::Rng;
use crate::base::seeded::{self, Bug};
use crate::manager::executor::{Coordinator, Executor};
use crate::manager::outbox::{Outbox, To};
use crate::state::devices::{self, Device};
use crate::state::{ClusterState, FenceRecord};
use begun::Notes;
use outlets::Outlets;
use record::{doing, fail, finish, note_error};

/// Between two readings of the power state.
const POLL_MS: u64 = 300;
/// How long a machine may take to be read as off after the device said so.
const POLL_MAX_MS: u64 = 15_000;
/// Between two askings of another node for the same run.
const ASK_MS: u64 = 500;
/// A delay that ends so much too late was not waited for.
const LATE_MS: u64 = 500;
/// How long the target has then to answer.
const LOOK_MS: u64 = 1_000;
/// How long who was overtaken by its fencing has to start; twice as long each time.
const OVERTAKEN_MS: u64 = 5_000;
/// After so long that it was overtaken does not count any more.
const OVERTAKEN_FOR_MS: u64 = 600_000;
/// Grace for a device's run on another node beyond its own timeout.
const GRACE_MS: u64 = 2_000;

/// Who waits for a fencing.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Waiter {
    /// An action of the running transition.
    Action(String),
    /// The engine of a pair.
    Pair(PairRequest),
    /// A request.
    Request(u64),
}

/// A fencing that ended.
#[derive(Debug, Clone)]
pub struct Finished {
    /// What goes into the log.
    pub record: FenceRecord,
    /// Who waited for it.
    pub waiters: Vec<Waiter>,
    /// The target's boot is proven to have ended, which may replace its vote in a pair (R4).
    pub has_ended_boot: bool,
}

/// What is to be fenced.
#[derive(Debug, Clone)]
pub struct FenceRequest {
    /// Whom.
    pub target: NodeName,
    /// Which boot is to be ended.
    pub boot: Boot,
    /// How.
    pub action: FenceAction,
    /// Why.
    pub reason: String,
    /// Who waits.
    pub waiter: Waiter,
    /// Of a pair: how long the other one may act first if this node's disk stood still.
    pub yields_ms: u64,
}

/// What the coordinator may look at, and what it acts through.
pub struct Context<'a> {
    /// The replicated state as known here.
    pub state: &'a ClusterState,
    /// This node.
    pub own: &'a NodeName,
    /// Whether another node answers.
    pub is_reachable: &'a dyn Fn(&NodeName) -> bool,
    /// Somebody leads.
    pub is_led: bool,
    /// This node does, and its lease holds.
    pub has_lease: bool,
    /// The latest term that this node knows of.
    pub term: Term,
    /// Now.
    pub now: Now,
    /// Runs devices on this node.
    pub executor: &'a mut Executor,
    /// Takes messages and log lines.
    pub out: &'a mut Outbox,
}

impl Context<'_> {
    /// Whether a node is this one, or answers it.
    fn is_there(&self, node: &NodeName) -> bool {
        node == self.own || (self.is_reachable)(node)
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Phase {
    /// Before the device acts: its configured delay.
    Delay { until: Millis },
    /// Until this note is on disk; where that is not needed, for a moment at most.
    Noting {
        note: u64,
        patience: Millis,
        is_needed: bool,
    },
    /// `off` (or `on`, where only that was asked for) runs.
    Acting,
    /// The power state is being read.
    Reading { since: Millis },
    /// Between two readings.
    Pause { since: Millis, until: Millis },
}

#[derive(Debug)]
struct Job {
    request: FenceRequest,
    waiters: Vec<Waiter>,
    levels: Vec<Vec<Device>>,
    level: usize,
    device: usize,
    tries: u32,
    /// So many attempts have failed before this one.
    failures: u32,
    phase: Phase,
    run: u64,
    overdue: Millis,
    runner: NodeName,
    /// Who had each device act last.
    ran: BTreeMap<String, NodeName>,
    /// Devices that have told a power state.
    told: BTreeSet<String>,
    /// Devices that have powered the target on, and say that it is off.
    says_off: BTreeSet<String>,
    /// The device's last answer to `off` was a success.
    said_off: bool,
    evidence: Evidence,
    used: Vec<Device>,
    /// Devices that have switched something off, or may have, and do not count: of levels given up, or without an answer.
    switched_off: Vec<Device>,
    /// All devices of the level have acted, and this one's power state is read once more.
    reread: Option<usize>,
    /// So often one of them was not off any more.
    rounds: u32,
    /// The node is let in again, by itself where it can.
    is_unfencing: bool,
    /// What an operator asked for last: no plan leaves off what he wants on.
    ordered: Option<FenceAction>,
    /// When he did, or when this began.
    wanted: Millis,
    /// The target answers whoever is to run its device, and is to be switched off all the same: who asked was asked once more.
    is_sure: bool,
    /// Its note is on disk, or was waited for.
    is_noted: bool,
    /// This daemon stood still while it waited for the delay's end, and waited once more.
    looks_again: bool,
    last_error: String,
    began: Millis,
    /// What the runner was asked for, until it has answered: the message may get lost.
    asked: Option<Asked>,
    /// The target did not answer when this began.
    was_silent: bool,
}

impl Job {
    /// The device whose turn it is.
    fn device(&self) -> &Device {
        &self.levels[self.level][self.device]
    }

    /// Its device has not been called yet.
    fn is_waiting(&self) -> bool {
        matches!(self.phase, Phase::Delay { .. } | Phase::Noting { .. })
    }

    /// No operator waits for it, and no pair's quorum.
    fn is_only_planned(&self) -> bool {
        self.waiters
            .iter()
            .all(|it| matches!(it, Waiter::Action(_)))
    }

    /// The engine of a pair waits for it.
    fn is_for_quorum(&self) -> bool {
        self.waiters.iter().any(|it| matches!(it, Waiter::Pair(_)))
    }

    /// An operator waits for it.
    fn is_ordered(&self) -> bool {
        self.waiters
            .iter()
            .any(|it| matches!(it, Waiter::Request(_)))
    }

    /// Whether the runner must make the current call even if the target responds to it.
    ///
    /// Only a power-off may be refused, never its read-back: a target that has just lost power still counts as responding for up to one
    /// detection time.
    fn is_sure(&self) -> bool {
        self.is_sure || !self.was_silent || !self.is_switching_off()
    }

    /// Whether the current call is `off`.
    fn is_switching_off(&self) -> bool {
        self.phase == Phase::Acting && self.request.action != FenceAction::On
    }

    /// Asks the runner to call the device or, with `is_word`, only for the result of an earlier request.
    fn ask(&self, term: Term, call: AgentCall, is_word: bool, context: &mut Context<'_>) {
        let is_reboot = self.request.action == FenceAction::Reboot && self.phase == Phase::Acting;
        let message = Message::RunDevice {
            id: self.run,
            term,
            call,
            is_sure: self.is_sure(),
            reboots: is_reboot.then_some(self.request.boot),
            is_word,
            said_in: Some(context.term),
        };
        context.out.send(To::Node(self.runner.clone()), message);
    }
}

/// A device's run that another node was asked for.
#[derive(Debug, Clone)]
struct Asked {
    call: AgentCall,
    /// The runner's boot: the run ends with it.
    boot: Boot,
    again: Millis,
    /// The runner itself does not answer.
    is_away: bool,
}

/// The coordinator.
#[derive(Debug)]
pub struct FencingCoordinator {
    jobs: BTreeMap<NodeName, Job>,
    outlets: Outlets,
    switching_on: crossed::SwitchingOn,
    /// How often in a row a machine was back in another boot while a device was still switching it off, and when it was last.
    overtaken: BTreeMap<NodeName, (u32, Millis)>,
    notes: Notes,
    next_run: u64,
    random: Rng,
    /// Numbers of runs count within this: it is drawn for each life of the daemon.
    term: Term,
}

impl FencingCoordinator {
    /// A coordinator that has nothing to do but what an earlier life has left on disk.
    #[must_use]
    pub fn new(seed: u64, records: &BTreeMap<String, Vec<u8>>, now: Millis) -> Self {
        Self {
            jobs: BTreeMap::new(),
            outlets: Outlets::default(),
            switching_on: crossed::SwitchingOn::default(),
            overtaken: BTreeMap::new(),
            notes: Notes::read(records, now),
            next_run: 1,
            random: Rng::new(seed),
            term: Term(seed),
        }
    }

    /// Checks what must hold between two steps.
    ///
    /// # Errors
    /// The first invariant that does not hold.
    pub fn check_invariants(&self) -> Checked {
        for (target, job) in &self.jobs {
            require(
                job.request.target == *target,
                "a fencing is filed under its target",
            )?;
            let level = job.levels.get(job.level);
            require(
                level.is_some_and(|it| job.device < it.len()),
                "a fencing has a current device",
            )?;
            let awaits_result = matches!(job.phase, Phase::Acting | Phase::Reading { .. });
            require(
                !awaits_result || job.overdue < Millis(u64::MAX),
                "no fencing waits for a device without a timeout",
            )?;
        }
        Ok(())
    }

    /// Whether this node is being fenced.
    #[must_use]
    #[cfg(test)]
    pub fn is_fencing(&self, target: &NodeName) -> bool {
        self.jobs.contains_key(target)
    }

    /// Takes a step of the job against this target. A job that has finished is dropped.
    fn with_job(
        &mut self,
        target: &NodeName,
        step: impl FnOnce(&mut Self, &mut Job) -> Option<Finished>,
    ) -> Option<Finished> {
        let mut job = self.jobs.remove(target)?;
        let finished = step(self, &mut job);
        if finished.is_none() {
            self.jobs.insert(target.clone(), job);
        }
        finished
    }

    /// Begins a fencing, or joins the one under way against the same boot.
    pub fn request(
        &mut self,
        request: FenceRequest,
        context: &mut Context<'_>,
    ) -> Option<Finished> {
        let request = self.join(request, context)?;
        let target = request.target.clone();
        let is_unfencing = join::is_unfencing(&request);
        let what = doing(request.action, is_unfencing);
        let level = match request.action {
            FenceAction::On => LogLevel::Info,
            FenceAction::Off | FenceAction::Reboot => LogLevel::Warn,
        };
        context.out.log(
            level,
            format!("{what} {target}: {}.", FenceCause::read(&request.reason)),
        );
        let wanted = match is_unfencing && self.is_going_off(&target, request.boot) {
            true => Err("it is being fenced".to_owned()),
            false => levels::wanted(context.state, &target, request.action, is_unfencing),
        };
        let (levels, last_error) = match wanted {
            Ok(levels) => (levels, String::new()),
            Err(why) => (Vec::new(), why),
        };
        let failures = reading::failures(context.state, &request);
        let ordered = join::is_ordered(&request).then_some(request.action);
        let waiters = vec![request.waiter.clone()];
        let mut job = Job {
            request,
            waiters,
            levels,
            level: 0,
            device: 0,
            tries: 0,
            failures,
            phase: Phase::Delay {
                until: context.now.mono,
            },
            run: 0,
            overdue: Millis(u64::MAX),
            runner: context.own.clone(),
            ran: BTreeMap::new(),
            told: BTreeSet::new(),
            says_off: BTreeSet::new(),
            said_off: false,
            evidence: Evidence::PowerOff,
            used: Vec::new(),
            switched_off: Vec::new(),
            reread: None,
            rounds: 0,
            is_unfencing,
            ordered,
            wanted: context.now.mono,
            is_sure: false,
            is_noted: false,
            looks_again: false,
            last_error,
            began: context.now.mono,
            asked: None,
            was_silent: !(context.is_reachable)(&target),
        };
        if job.levels.is_empty() {
            let text = format!("{what} {target} failed: {}.", job.last_error);
            context.out.log(LogLevel::Error, text);
            // What is under way against it goes on.
            return Some(fail(&job, context));
        }
        // A newer boot replaces the job against an older one: what waits for that one fails.
        let ended = self.with_job(&target, |this, old| {
            if is_unfencing && old.request.action == FenceAction::On && !old.is_unfencing {
                // Only who answers is let in: it is on.
                return Some(finish(
                    old,
                    FenceOutcome::Confirmed(Evidence::Device),
                    context,
                ));
            }
            // Its device may be at it still, and ends that boot then.
            this.leave_off(old, "superseded by another fencing request", context)
        });
        self.begin_device(&mut job, context);
        self.jobs.insert(target, job);
        ended
    }

    /// Waits for the configured delay, then acts.
    fn begin_device(&mut self, job: &mut Job, context: &mut Context<'_>) {
        let (target, random) = (&job.request.target, self.random.draw());
        let (base, spread) = job.device().delay(target);
        let is_first = job.tries == 0 && job.level == 0;
        let times = overtaken(&self.overtaken, target, context.now.mono);
        let base = base.max(time_to_start_ms(job, times));
        let delay = if is_first && job.request.action != FenceAction::On {
            base + if spread == 0 {
                0
            } else {
                random % (spread + 1)
            }
        } else {
            0
        };
        job.tries += 1;
        job.said_off = false;
        if delay > 0 {
            job.phase = Phase::Delay {
                until: context.now.mono.plus(delay),
            };
            return;
        }
        self.act(job, context);
    }

    /// Runs an action of the current device on a node that may.
    fn run(&mut self, job: &mut Job, action: &str, context: &mut Context<'_>) {
        let (id, term, target) = (self.next_run, self.term, &job.request.target.clone());
        let device = job.device().clone();
        if action != "power-status" && devices::is_out_of_service(context.state, &device.id) {
            // What it has switched off already it reads, and switches on again.
            job.last_error = format!(
                "{0} has since been stopped (run `quorate start {0}`)",
                device.id
            );
            job.overdue = context.now.mono;
            job.run = 0;
            return;
        }
        let mut runners = match job.waiters.first() {
            // Without quorum nobody else is asked.
            Some(Waiter::Pair(_)) => vec![context.own.clone()],
            _ => devices::runners(
                context.state,
                &device.id,
                target,
                context.own,
                context.is_reachable,
            ),
        };
        if job.is_unfencing {
            runners.retain(|_| !device.registers_its_runner());
            runners.splice(..0, context.is_there(target).then(|| target.clone()));
        }
        if runners.is_empty() {
            job.last_error = format!("no online node is allowed to run {}", device.id);
            job.overdue = context.now.mono;
            job.run = 0;
            return;
        }
        self.next_run += 1;
        let before = match job.is_unfencing {
            true => 0,
            false => u64::from(job.failures) * u64::from(device.tries("off")),
        };
        let runner = reading::runner(job, action, runners, before);
        let timeout_ms = devices::timeout_ms(context.state);
        let is_power_on = action == "on" && !job.is_unfencing;
        let call = match is_power_on {
            true => device.power_on_call(target, timeout_ms),
            false => device.call(target, action, timeout_ms),
        };
        job.run = id;
        job.overdue = context.now.mono.plus(call.timeout_ms + GRACE_MS);
        if is_power_on {
            self.switching_on
                .begins(id, target, job.overdue, context.now.mono);
        }
        job.runner.clone_from(&runner);
        if runner == *context.own {
            job.asked = None;
            context
                .executor
                .run_device(id, term, Coordinator::Own, call, context.out);
        } else {
            job.asked = Some(Asked {
                call: call.clone(),
                boot: context.state.boot(&runner),
                again: context.now.mono.plus(ASK_MS),
                is_away: false,
            });
            job.ask(term, call, false, context);
        }
    }

    /// A device's run has ended.
    pub fn device_done(
        &mut self,
        id: u64,
        term: Term,
        result: &AgentResult,
        context: &mut Context<'_>,
    ) -> Option<Finished> {
        if term != self.term {
            return None;
        }
        self.switching_on.ends(id, result.outcome, context.now.mono);
        if self.outlets.call_ended(id, result, context) {
            self.reconcile_power(context);
            return None;
        }
        let target = self.jobs.iter().find(|(_, job)| job.run == id)?.0.clone();
        self.with_job(&target, |this, job| this.take_result(job, result, context))
    }

    fn take_result(
        &mut self,
        job: &mut Job,
        result: &AgentResult,
        context: &mut Context<'_>,
    ) -> Option<Finished> {
        job.overdue = Millis(u64::MAX);
        job.asked = None;
        let is_success = result.outcome == Outcome::Exited(0);
        let refusal = DeviceRefusal::read(&result.exit_reason);
        let has_not_begun = refusal == DeviceRefusal::NotStarted;
        if has_not_begun || (refusal == DeviceRefusal::TargetResponds && !job.is_sure()) {
            job.is_sure |= !has_not_begun;
            if job.is_switching_off() {
                // Its daemon may have been started anew since it had the device act. One that did nothing is switched on without harm.
                let device = job.device().clone();
                if !job.switched_off.contains(&device) {
                    job.switched_off.push(device);
                }
                job.run = 0;
            }
            if let Some(over) = self.spare(job, context) {
                return Some(over);
            }
            // Only who is to be switched off for a silence is spared.
            match job.phase {
                Phase::Reading { .. } => {
                    self.run(job, "power-status", context);
                }
                _ => self.act(job, context),
            }
            return None;
        }
        if switch_on::is_it(job) {
            return self.was_switched_on(job, result, context);
        }
        match job.phase {
            // Neither has a power state to read back.
            Phase::Acting if job.is_unfencing || job.device().is_precondition() => {
                if is_success {
                    return self.next_in_level(job, context);
                }
                note_error(job, result);
                self.try_again(job, context)
            }
            Phase::Acting => {
                job.said_off = is_success;
                if !is_success {
                    note_error(job, result);
                }
                if is_success && seeded::has(Bug::NoReadBack) {
                    return self.next_in_level(job, context);
                }
                if job.device().is_success_proof() {
                    if !is_success {
                        return self.try_again(job, context);
                    }
                    job.evidence = Evidence::Device;
                    return self.next_in_level(job, context);
                }
                // Whatever it said, the power state decides.
                job.phase = Phase::Reading {
                    since: context.now.mono,
                };
                self.run(job, "power-status", context);
                None
            }
            Phase::Reading { since } => self.was_read(job, since, result, context),
            Phase::Delay { .. } | Phase::Noting { .. } | Phase::Pause { .. } => None,
        }
    }

    /// Asks again for a run of which nothing was heard; where its target answers meanwhile, only for word of it. Where the runner was away, too,
    /// this node may have been cut off itself: whoever else comes back has a moment to answer first.
    fn ask_again(&mut self, context: &mut Context<'_>) {
        for (target, job) in &mut self.jobs {
            let is_back = job.was_silent && (context.is_reachable)(target);
            // Whoever was asked in vain before would begin only now.
            let is_void = is_back
                || begun::may_be_outdated(job, context)
                || levels::is_from_before_a_maintenance(job, context.state);
            let Some(asked) = job.asked.as_mut() else {
                continue;
            };
            let was_away = asked.is_away;
            asked.is_away = !(context.is_reachable)(&job.runner);
            let is_just_back = was_away && !asked.is_away;
            if !is_just_back && asked.again > context.now.mono {
                continue;
            }
            asked.again = context.now.mono.plus(ASK_MS);
            if is_just_back || asked.is_away {
                continue;
            }
            let is_word = is_void && job.phase == Phase::Acting;
            if is_word && job.request.action == FenceAction::On {
                continue;
            }
            let call = asked.call.clone();
            job.ask(self.term, call, is_word, context);
        }
    }

    /// Time passed.
    pub fn tick(&mut self, context: &mut Context<'_>) -> Vec<Finished> {
        self.settle_begun(context);
        self.reconcile_power(context);
        self.overtaken
            .retain(|node, _| context.state.nodes.contains_key(node));
        self.ask_again(context);
        let targets: Vec<NodeName> = self.jobs.keys().cloned().collect();
        let tick = |target| self.with_job(target, |this, job| this.tick_job(job, context));
        targets.iter().filter_map(tick).collect()
    }

    fn tick_job(&mut self, job: &mut Job, context: &mut Context<'_>) -> Option<Finished> {
        let now = context.now.mono;
        if job.is_unfencing && !context.is_there(&job.request.target) {
            return self.not_let_in(job, context);
        }
        // It was silent once more at the delay's end, and was fenced for the silence before.
        if job.is_waiting()
            && !seeded::has(Bug::NextBootFenced)
            && let Some(over) = self.spare(job, context)
        {
            return Some(over);
        }
        match job.phase {
            // This daemon stood still meanwhile: what it knows of its target is as old, and who answers has a moment to do so.
            // Once: who stalls again and again would never fence anybody.
            Phase::Delay { until }
            | Phase::Noting {
                patience: until,
                is_needed: false,
                ..
            } if until.plus(LATE_MS) <= now && !job.looks_again => {
                job.looks_again = true;
                job.phase = Phase::Delay {
                    until: now.plus(LOOK_MS),
                };
            }
            // It was a leader's, which this node is no more: the next one may have seen to it already.
            Phase::Delay { .. } if job.waiters.is_empty() => {
                let why = "this node is no longer the leader";
                return self.leave_off(job, why, context);
            }
            Phase::Delay { until } if until <= now => {
                return self.act_or_spare(job, context);
            }
            Phase::Noting {
                patience,
                is_needed: false,
                ..
            } if patience <= now => {
                job.is_noted = true;
                return self.act_or_spare(job, context);
            }
            Phase::Pause { since, until } if until <= now => {
                job.phase = Phase::Reading { since };
                self.run(job, "power-status", context);
            }
            Phase::Acting | Phase::Reading { .. }
                if job.overdue <= now || reading::has_lost_its_runner(job, context.state) =>
            {
                job.overdue = Millis(u64::MAX);
                let is_open = job.phase == Phase::Acting && job.run != 0;
                if is_open && !seeded::has(Bug::UnansweredLeftOff) {
                    // The device may have acted although its runner never reported a result.
                    job.switched_off.push(job.device().clone());
                }
                job.run = 0;
                job.asked = None;
                if job.last_error.is_empty() {
                    job.last_error = format!("no response from {}", job.runner);
                }
                return self.try_again(job, context);
            }
            _ => {}
        }
        None
    }

    /// When it needs the next tick.
    #[must_use]
    pub fn deadline(&self) -> Millis {
        let jobs = self.jobs.values().map(|job| match job.phase {
            Phase::Delay { until } | Phase::Pause { until, .. } => until,
            Phase::Noting {
                is_needed: true, ..
            } => Millis(u64::MAX),
            Phase::Noting { patience, .. } => patience,
            Phase::Acting | Phase::Reading { .. } => job.overdue,
        });
        let asks = self.jobs.values().filter_map(|job| job.asked.as_ref());
        jobs.chain(asks.map(|asked| asked.again))
            .chain(self.outlets.deadline())
            .chain(self.notes.deadline())
            .min()
            .unwrap_or(Millis(u64::MAX))
    }

    /// The target answers: a boot other than the one to be ended proves that one gone, and must not be powered
    /// off in its place.
    pub fn met(
        &mut self,
        target: &NodeName,
        boot: Boot,
        context: &mut Context<'_>,
    ) -> Option<Finished> {
        self.outlets.has_answered(target);
        let job = self.jobs.get(target)?;
        if job.request.action == FenceAction::On
            || job.request.boot == boot
            || seeded::has(Bug::NextBootFenced)
        {
            return None;
        }
        if job.phase == Phase::Acting {
            let now = context.now.mono;
            let times = overtaken(&self.overtaken, target, now) + 1;
            self.overtaken.insert(target.clone(), (times, now));
        }
        let why = "the target has rebooted and is responding";
        self.with_job(target, |this, job| this.leave_off(job, why, context))
    }

    /// An operator has made sure that this boot is off: no device tries any more, lest it end the next one. Unless somebody
    /// asked for just that, or a pair's quorum rests on what a device says.
    pub fn operator_confirmed(&mut self, target: &NodeName, boot: Boot, context: &mut Context<'_>) {
        let is_over = |job: &Job| {
            job.request.boot == boot
                && job.request.action != FenceAction::On
                && job.is_only_planned()
        };
        if self.jobs.get(target).is_some_and(|job| !is_over(job)) {
            return;
        }
        context.executor.spare(target, context.out);
        if let Some(job) = self.jobs.remove(target) {
            self.switch_back(&job, context);
        }
    }

    /// The engine of a pair has no use for it any more: what has not begun is left alone.
    pub fn cancelled(
        &mut self,
        request: PairRequest,
        context: &mut Context<'_>,
    ) -> Option<Finished> {
        let is_it = |job: &Job| job.waiters == [Waiter::Pair(request)] && job.is_waiting();
        let target = self.jobs.iter().find(|(_, job)| is_it(job))?.0.clone();
        let why = "fencing would no longer restore quorum";
        self.with_job(&target, |this, job| this.leave_off(job, why, context))
    }

    /// The lead is lost: no action waits any longer. What a device has begun goes on.
    pub fn forget_actions(&mut self) {
        for job in self.jobs.values_mut() {
            job.waiters
                .retain(|waiter| !matches!(waiter, Waiter::Action(_)));
        }
    }
}

/// What was still being switched off when it was back has ended that boot, too. Where a boot takes as long as a fencing that would go on
/// for ever: after so many times in a row it gets the time to start.
fn time_to_start_ms(job: &Job, times: u32) -> u64 {
    let is_for_silence = job.was_silent && job.device == 0;
    let is_planned = matches!(job.waiters.as_slice(), [Waiter::Action(_)]);
    match times.checked_sub(1) {
        Some(before) if is_for_silence && is_planned => OVERTAKEN_MS << before.min(4),
        _ => 0,
    }
}

/// How often in a row that has happened lately.
fn overtaken(all: &BTreeMap<NodeName, (u32, Millis)>, target: &NodeName, now: Millis) -> u32 {
    let last = all.get(target);
    last.filter(|(_, at)| now.since(*at) < OVERTAKEN_FOR_MS)
        .map_or(0, |(times, _)| *times)
}
