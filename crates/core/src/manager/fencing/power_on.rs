//! A machine that was fenced, or half of its outlets, is powered on again; nobody waits for that.

use std::collections::BTreeSet;

use super::{Context, FencingCoordinator, GRACE_MS, Job, Phase, current};
use crate::api::admin::FenceAction;
use crate::api::event::{AgentResult, LogLevel, Outcome};
use crate::api::message::Message;
use crate::base::ids::{Boot, Millis, NodeName};
use crate::manager::executor::{Coordinator, Executor};
use crate::manager::outbox::{Outbox, To};
use crate::state::devices::{self, Device};
use crate::state::power::{stays_off, was_to_stay_off};

/// Attempts to power a machine on again.
const ON_TRIES_MAX: u32 = 6;
/// Before the second one, and twice as long before each further one: a board may be busy for a while when it has just switched off.
const ON_PAUSE_MS: u64 = 2_000;

/// A machine that is to be powered on again; nobody waits for it.
#[derive(Debug)]
pub(super) struct PowerOn {
    pub(super) target: NodeName,
    device: Device,
    tries: u32,
    run: u64,
    /// The other node that was asked for that run.
    runner: Option<NodeName>,
    /// The next attempt, where the last one failed.
    pub(super) again: Option<Millis>,
    /// The run that is switching it off still: before that has ended nothing is gained.
    after: Option<u64>,
    /// It waited for a device that might have been at it still, or was tried before. Somebody may want the machine off since.
    is_late: bool,
    /// The machine has come back since the first attempt.
    has_answered: bool,
}

/// A machine that somebody has switched off, wholly or in part, who may have died since.
#[derive(Debug, Clone)]
pub struct LeftOff {
    /// Which.
    pub target: NodeName,
    /// The boot that was to end.
    pub boot: Boot,
    /// What switches it on.
    pub devices: Vec<Device>,
    /// For so long a device may be switching it off still.
    pub wait_ms: u64,
    /// It follows from the fencing history, so it is found again after each change. It is switched on only once.
    pub is_recorded: bool,
}

impl PowerOn {
    fn of(target: &NodeName, device: &Device, at: Millis) -> Self {
        Self {
            target: target.clone(),
            device: device.clone(),
            tries: 0,
            run: 0,
            runner: None,
            again: Some(at),
            after: None,
            is_late: false,
            has_answered: false,
        }
    }
}

impl FencingCoordinator {
    /// Powers on again what another daemon has fenced, or an earlier life of this one: it may have died before it had done so.
    pub fn power_on_left_off(
        &mut self,
        fenced: Vec<LeftOff>,
        context: &Context<'_>,
        executor: &mut Executor,
        out: &mut Outbox,
    ) {
        let nodes = &context.state.nodes;
        self.rebooted.retain(|node, _| nodes.contains_key(node));
        self.overtaken.retain(|node, _| nodes.contains_key(node));
        for mut left in fenced {
            if left.is_recorded {
                // One that is stopped can do nothing; an operator may start it again.
                let seen_to = self.seen_to(&left.target, left.boot);
                left.devices
                    .retain(|device| seen_to.insert(device.id.clone()));
            }
            if left.devices.is_empty() {
                continue;
            }
            let target = &left.target;
            let text = match left.wait_ms {
                _ if !left.is_recorded => format!(
                    "Switching on all power feeds of {target}: a former leader may have started to fence it."
                ),
                0 => format!(
                    "Powering on {target}: a former leader fenced it, and it may still be off."
                ),
                wait_ms => format!(
                    "{target} returned after its fencing was requested. Switching on all of its power feeds in {} s, when no fence \
                     action can still be running.",
                    wait_ms / 1_000
                ),
            };
            out.log(LogLevel::Info, text);
            self.switch_on(&left, context.now.mono);
        }
        self.power_on_due(context, executor, out);
    }

    /// A machine answers again.
    pub(super) fn has_answered(&mut self, target: &NodeName) {
        for on in &mut self.power_ons {
            on.has_answered |= on.target == *target && on.tries > 0;
        }
    }

    /// Another one may have led before. It may have had any of them switched off once more, and died before it had powered that one on.
    pub fn leads_anew(&mut self) {
        self.rebooted.clear();
    }

    /// The devices that were asked, or are to be, to power a machine on after the end of this boot.
    pub(super) fn seen_to(&mut self, target: &NodeName, boot: Boot) -> &mut BTreeSet<String> {
        let (known, devices) = self.rebooted.entry(target.clone()).or_default();
        if std::mem::replace(known, boot) != boot {
            devices.clear();
        }
        devices
    }

    /// Its command was ended, and the device may carry it out all the same, after the one that switches on: so that is said once more.
    pub(super) fn power_on_again(&mut self, job: &Job) {
        let is_ended = |on: &&PowerOn| on.after == Some(job.run);
        let ended = self.power_ons.iter().find(is_ended);
        let again = ended.map(|on| PowerOn {
            is_late: true,
            ..PowerOn::of(&on.target, &on.device, job.overdue)
        });
        self.power_ons.extend(again);
    }

    pub(super) fn switch_on(&mut self, left: &LeftOff, now: Millis) {
        let on = |device| PowerOn {
            is_late: left.wait_ms > 0,
            ..PowerOn::of(&left.target, device, now.plus(left.wait_ms))
        };
        self.power_ons.extend(left.devices.iter().map(on));
    }

    /// Powers it on again; nobody waits for that.
    pub(super) fn power_on(
        &mut self,
        job: &Job,
        context: &Context<'_>,
        executor: &mut Executor,
        out: &mut Outbox,
    ) {
        let target = &job.request.target;
        let took_ms = i64::try_from(context.now.mono.since(job.wanted)).unwrap_or(i64::MAX);
        let wanted = context.now.wall_ms.saturating_sub(took_ms);
        if stays_off(context.state, target, job.request.boot, wanted) {
            return;
        }
        // What keeps a node from its storage lets it in on that node alone, when it is back: run by a peer, `fence_scsi` would
        // take that peer's own registration.
        let is_acting = job.phase == Phase::Acting && job.run != 0;
        let own = current(job);
        let own = Some(own).filter(|own| (is_acting || job.said_off) && !job.used.contains(own));
        // What a device leaves off after reboots (`pcmk_reboot_action=off`), an operator may want on all the same.
        let is_wanted_on = job.ordered == Some(FenceAction::On);
        let is_switched_back =
            |device: &Device| device.is_switched_back() || is_wanted_on && device.switches_power();
        let mut used: Vec<&Device> = Vec::new();
        for device in job.used.iter().chain(&job.switched_off).chain(own) {
            if is_switched_back(device) && !used.contains(&device) {
                used.push(device);
            }
        }
        for device in used {
            let is_busy = is_acting && device == current(job);
            let again = if is_busy {
                job.overdue
            } else {
                context.now.mono
            };
            self.power_ons.push(PowerOn {
                after: is_busy.then_some(job.run),
                is_late: is_busy,
                ..PowerOn::of(target, device, again)
            });
        }
        self.power_on_due(context, executor, out);
    }

    /// Begins the attempts that are due.
    pub(super) fn power_on_due(
        &mut self,
        context: &Context<'_>,
        executor: &mut Executor,
        out: &mut Outbox,
    ) {
        for on in &mut self.power_ons {
            // No answer will come from there.
            if on
                .runner
                .take_if(|it| !(context.is_reachable)(it))
                .is_some()
                && on.run != 0
            {
                on.again = Some(context.now.mono);
            }
        }
        let is_due = |on: &PowerOn| on.again.is_some_and(|at| at <= context.now.mono);
        // Whoever is being fenced again is not powered on in between. A slow command of the fencing before may outlast this one, too.
        let jobs = &self.jobs;
        self.power_ons.retain(
            |on| match jobs.get(&on.target).map(|job| job.request.action) {
                None | Some(FenceAction::On) => true,
                Some(FenceAction::Reboot) => on.after.is_some() && !is_due(on),
                Some(FenceAction::Off) => false,
            },
        );
        let is_overruled = |on: &PowerOn| on.is_late && was_to_stay_off(context.state, &on.target);
        self.power_ons.retain(|on| !is_due(on) || !is_overruled(on));
        // A device that an operator has stopped since ends what it has begun, but need not for a machine that has come back.
        self.power_ons.retain(|on| {
            let is_stopped = || devices::is_out_of_service(context.state, &on.device.id);
            let is_needless = is_due(on) && on.has_answered && is_stopped();
            if is_needless {
                let (device, target) = (&on.device.id, &on.target);
                let text = format!("{device} was stopped before it powered on {target}. {target} has returned; check that all of its power feeds are on.");
                out.log(LogLevel::Warn, text);
            }
            !is_needless
        });
        self.power_ons.retain(|on| {
            let is_over = is_due(on) && on.tries >= ON_TRIES_MAX;
            if is_over {
                cannot_power_on(on, out);
            }
            !is_over
        });
        for on in &mut self.power_ons {
            if on.again.is_none_or(|at| at > context.now.mono) {
                continue;
            }
            on.tries += 1;
            on.is_late = true;
            on.run = self.next_run;
            self.next_run += 1;
            let (id, term) = (on.run, self.term);
            let timeout_ms = devices::timeout_ms(context.state);
            let call = on.device.power_on_call(&on.target, timeout_ms);
            // The message may get lost, or who runs it.
            let overdue = context.now.mono.plus(call.timeout_ms + GRACE_MS);
            on.again = Some(overdue);
            self.switching_on
                .begins(id, &on.target, overdue, context.now.mono);
            let mut runners = devices::runners(
                context.state,
                &on.device.id,
                &on.target,
                context.own,
                context.is_reachable,
            );
            if runners.is_empty() {
                runners.push(context.own.clone());
            }
            // Not all of them may have access to the device.
            let turn = (on.tries - 1) as usize % runners.len();
            let runner = runners.swap_remove(turn);
            on.runner = Some(runner.clone()).filter(|runner| runner != context.own);
            if runner == *context.own {
                executor.run_device(id, term, Coordinator::Own, call, out);
            } else {
                let is_sure = true;
                out.send(
                    To::Node(runner),
                    Message::RunDevice {
                        id,
                        term,
                        call,
                        is_sure,
                        reboots: None,
                        is_word: false,
                        said_in: Some(context.term),
                    },
                );
            }
        }
    }

    /// An attempt to power on has ended; whether it was one.
    pub(super) fn power_on_done(
        &mut self,
        id: u64,
        result: &AgentResult,
        now: Millis,
        out: &mut Outbox,
    ) -> bool {
        for on in &mut self.power_ons {
            if on.after.take_if(|run| *run == id).is_some() {
                on.again = Some(now);
            }
        }
        let Some(position) = self.power_ons.iter().position(|on| on.run == id) else {
            return false;
        };
        let on = &mut self.power_ons[position];
        if result.outcome == Outcome::Exited(0) || on.tries >= ON_TRIES_MAX {
            if result.outcome != Outcome::Exited(0) {
                cannot_power_on(on, out);
            }
            self.power_ons.remove(position);
        } else {
            on.again = Some(now.plus(ON_PAUSE_MS << (on.tries.max(1) - 1)));
            on.run = 0;
        }
        true
    }
}

fn cannot_power_on(on: &PowerOn, out: &mut Outbox) {
    let text = format!(
        "Could not power on {} with {}. Power it on manually.",
        on.target, on.device.id
    );
    out.log(LogLevel::Error, text);
}
