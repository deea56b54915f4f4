//! The power reconciler: each outlet that should be on and may be off is read, and switched on until it reads on. Nobody waits for that.
//!
//! An outlet is a fence device that switches power, with one of its targets. Doubts about one come from a fencing that ends on this node, from
//! the fencing history (`controller/power.rs`) and from this node's disk (`begun.rs`). All are handled alike: a read harms nothing.

use std::collections::BTreeMap;

use super::crossed::AFTER_FAILURE_MS;
use super::{Context, FencingCoordinator, GRACE_MS, Job, Phase};
use crate::api::admin::FenceAction;
use crate::api::event::{AgentResult, LogLevel, Outcome};
use crate::api::message::Message;
use crate::base::ids::{Millis, NodeName};
use crate::manager::executor::Coordinator;
use crate::manager::outbox::To;
use crate::state::devices::{self, Device};
use crate::state::power::{stays_off, was_to_stay_off};

/// Attempts to switch an outlet on.
const TRIES_MAX: u32 = 6;
/// Before the second one, and twice as long before each further one: a board may be busy for a while when it has just switched off.
const PAUSE_MS: u64 = 2_000;

/// The outlets in doubt, by target and device.
#[derive(Debug, Default)]
pub(super) struct Outlets(BTreeMap<(NodeName, String), Outlet>);

#[derive(Debug)]
struct Outlet {
    device: Device,
    /// What is done at `due`, or is being done.
    next: Next,
    /// While a call runs, this is its timeout.
    due: Millis,
    call: Option<Call>,
    /// The `off` of an interrupted fencing, while it runs. The outlet is read when it ends.
    off_call: Option<u64>,
    /// An `off` may still act until then, so the outlet is read once more at that time.
    settles: Millis,
    /// The number of `on` commands so far.
    tries: u32,
    /// The machine has come back since the first attempt.
    has_answered: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Next {
    Read,
    /// Read what a successful `on` has done.
    ReadBack,
    SwitchOn,
}

/// A running call of the device.
#[derive(Debug)]
struct Call {
    id: u64,
    /// The other node that runs it.
    runner: Option<NodeName>,
}

impl Outlet {
    /// Takes the result of its call. Returns whether it is still in doubt.
    fn called(&mut self, outcome: Outcome, is_in_charge: bool, now: Millis) -> bool {
        self.call = None;
        let pause_ms = PAUSE_MS << self.tries.saturating_sub(1);
        (self.next, self.due) = match (self.next, outcome) {
            // A former leader does not insist: the next one may be switching the machine off.
            (Next::SwitchOn, Outcome::Exited(0)) if is_in_charge => (Next::ReadBack, now),
            (Next::ReadBack, Outcome::Exited(2)) => (Next::Read, now.plus(pause_ms)),
            (_, Outcome::Exited(0)) | (Next::ReadBack, _) => {
                (self.next, self.due, self.tries) = (Next::Read, self.settles, 0);
                return now < self.settles;
            }
            (Next::SwitchOn, _) => (Next::SwitchOn, now.plus(pause_ms)),
            (Next::Read, _) => (Next::SwitchOn, now),
        };
        true
    }
}

impl Outlets {
    /// The outlet should be on, and an `off` may act on it until `settles`.
    fn doubt(
        &mut self,
        target: &NodeName,
        device: &Device,
        now: Millis,
        settles: Millis,
    ) -> &mut Outlet {
        let key = (target.clone(), device.id.clone());
        let outlet = self.0.entry(key).or_insert_with(|| Outlet {
            device: device.clone(),
            next: Next::Read,
            due: now,
            call: None,
            off_call: None,
            settles,
            tries: 0,
            has_answered: false,
        });
        outlet.settles = outlet.settles.max(settles);
        if outlet.call.is_none() && outlet.off_call.is_none() && outlet.tries == 0 {
            outlet.due = now;
        }
        outlet
    }

    /// The machine is to be off.
    pub(super) fn forget(&mut self, target: &NodeName) {
        self.0.retain(|(of, _), _| of != target);
    }

    pub(super) fn has_doubts_about(&self, target: &NodeName) -> bool {
        self.0.keys().any(|(of, _)| of == target)
    }

    /// A machine answers again.
    pub(super) fn has_answered(&mut self, target: &NodeName) {
        for (_, outlet) in self.0.iter_mut().filter(|((of, _), _)| of == target) {
            outlet.has_answered |= outlet.tries > 0;
        }
    }

    pub(super) fn deadline(&self) -> Option<Millis> {
        self.0.values().map(|outlet| outlet.due).min()
    }

    /// A device's call has ended. Returns whether the reconciler was waiting for it.
    pub(super) fn call_ended(
        &mut self,
        id: u64,
        result: &AgentResult,
        context: &Context<'_>,
    ) -> bool {
        for outlet in self.0.values_mut() {
            if outlet.off_call.take_if(|call| *call == id).is_some() {
                (outlet.next, outlet.due, outlet.call) = (Next::Read, context.now.mono, None);
                return true;
            }
        }
        let is_it = |outlet: &Outlet| outlet.call.as_ref().is_some_and(|call| call.id == id);
        let Some((key, outlet)) = self.0.iter_mut().find(|(_, outlet)| is_it(outlet)) else {
            return false;
        };
        let is_in_charge = context.has_lease || !context.is_led;
        if !outlet.called(result.outcome, is_in_charge, context.now.mono) {
            let key = key.clone();
            self.0.remove(&key);
        }
        true
    }
}

impl FencingCoordinator {
    /// These outlets of a machine should be on and may be off. An `off` may still act on them for `unsettled_ms`.
    pub fn doubt_power(
        &mut self,
        target: &NodeName,
        devices: &[Device],
        unsettled_ms: u64,
        now: Millis,
    ) {
        for device in devices {
            self.outlets
                .doubt(target, device, now, now.plus(unsettled_ms));
        }
    }

    /// A fencing ends, and what it has switched off should be on again.
    pub(super) fn power_on(&mut self, job: &Job, context: &mut Context<'_>) {
        let (target, now) = (&job.request.target, context.now.mono);
        let took_ms = i64::try_from(now.since(job.wanted)).unwrap_or(i64::MAX);
        let wanted = context.now.wall_ms.saturating_sub(took_ms);
        if stays_off(context.state, target, job.request.boot, wanted) {
            return;
        }
        let is_acting = job.phase == Phase::Acting && job.run != 0;
        let own = (is_acting || job.said_off).then(|| job.device());
        // What keeps a node from its storage lets it in on that node alone, when it is back: run by a peer, `fence_scsi` would
        // take that peer's own registration. What a device leaves off after reboots (`pcmk_reboot_action=off`), an operator may want on.
        let is_wanted_on = job.ordered == Some(FenceAction::On);
        let is_switched_back =
            |device: &&Device| device.is_switched_back() || is_wanted_on && device.switches_power();
        let used = job.used.iter().chain(&job.switched_off).chain(own);
        let has_failed = !job.last_error.is_empty();
        let settles = now.plus(if has_failed { AFTER_FAILURE_MS } else { 0 });
        let mut first = Vec::new();
        for device in used.filter(is_switched_back) {
            let outlet = self.outlets.doubt(target, device, now, settles);
            (outlet.tries, outlet.has_answered) = (0, false);
            if is_acting && device == job.device() {
                (outlet.call, outlet.off_call) = (None, Some(job.run));
                (outlet.next, outlet.due, outlet.settles) = (Next::Read, job.overdue, job.overdue);
            } else if !first.contains(&&device.id) {
                outlet.next = Next::SwitchOn;
                first.push(&device.id);
            }
        }
        // The log may not have this fencing yet, so it cannot overrule the first attempt.
        for id in first {
            self.call_outlet(&(target.clone(), id.clone()), context);
        }
    }

    /// Takes the next step for each outlet that is due and should still be on.
    pub(super) fn reconcile_power(&mut self, context: &mut Context<'_>) {
        let (state, now, jobs) = (context.state, context.now.mono, &self.jobs);
        let mut due = Vec::new();
        self.outlets.0.retain(|key, outlet| {
            let (target, id) = key;
            let runner = outlet.call.as_ref().and_then(|call| call.runner.as_ref());
            if outlet.due > now && runner.is_none_or(context.is_reachable) {
                return true;
            }
            if outlet.call.is_some() {
                // No answer will come, and the next runner may do better.
                outlet.called(Outcome::Lost, true, now);
            }
            if was_to_stay_off(state, target) {
                return false;
            }
            // A machine that is being fenced again is not powered on in between. The doubt stays, because that fencing may never reach this outlet.
            if jobs.get(target).is_some_and(|job| job.request.action != FenceAction::On) {
                (outlet.next, outlet.due, outlet.tries) = (Next::Read, now.plus(PAUSE_MS), 0);
                return true;
            }
            // A device that an operator has stopped since ends what it has begun, but need not for a machine that has come back.
            if outlet.has_answered && devices::is_out_of_service(state, id) {
                let text = format!("{id} was stopped before it powered on {target}. {target} has returned; check that all of its power feeds are on.");
                context.out.log(LogLevel::Warn, text);
                return false;
            }
            if outlet.next == Next::SwitchOn && outlet.tries >= TRIES_MAX {
                let text = format!("Could not power on {target} with {id}. Power it on manually.");
                context.out.log(LogLevel::Error, text);
                return false;
            }
            if outlet.next == Next::SwitchOn && outlet.tries == 0 {
                let text = format!("Powering on {target} with {id}: it does not read as on after a fencing.");
                context.out.log(LogLevel::Warn, text);
            }
            due.push(key.clone());
            true
        });
        for key in due {
            self.call_outlet(&key, context);
        }
    }

    fn call_outlet(&mut self, key: &(NodeName, String), context: &mut Context<'_>) {
        let Some(outlet) = self.outlets.0.get_mut(key) else {
            return;
        };
        let (state, own, now) = (context.state, context.own, context.now.mono);
        let (target, id, term) = (&key.0, self.next_run, self.term);
        self.next_run += 1;
        let timeout_ms = devices::timeout_ms(state);
        let call = match outlet.next {
            Next::SwitchOn => outlet.device.power_on_call(target, timeout_ms),
            Next::Read | Next::ReadBack => outlet.device.call(target, "power-status", timeout_ms),
        };
        // The message may get lost, or who runs it.
        outlet.due = now.plus(call.timeout_ms + GRACE_MS);
        if outlet.next == Next::SwitchOn {
            outlet.tries += 1;
            self.switching_on.begins(id, target, outlet.due, now);
        }
        // Not all of them may have access to the device. The one that has switched reads back.
        let runners = devices::runners(state, &key.1, target, own, context.is_reachable);
        let turn = outlet.tries.saturating_sub(1) as usize % runners.len().max(1);
        let runner = runners.into_iter().nth(turn).filter(|runner| runner != own);
        outlet.call = Some(Call {
            id,
            runner: runner.clone(),
        });
        let Some(runner) = runner else {
            return context
                .executor
                .run_device(id, term, Coordinator::Own, call, context.out);
        };
        let message = Message::RunDevice {
            id,
            term,
            call,
            is_sure: true,
            reboots: None,
            is_word: false,
            said_in: Some(context.term),
        };
        context.out.send(To::Node(runner), message);
    }
}
