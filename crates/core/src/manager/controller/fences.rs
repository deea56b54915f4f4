//! Fencing as the controller asks for it: inside a transition, and ahead of one.

use quorate_scheduler::plan::ActionKind;

use crate::api::admin::FenceAction;
use crate::api::event::LogLevel;
use crate::api::reason::{FenceCause, NodeEvent, Trigger};
use crate::base::ids::{Boot, Millis, NodeName};
use crate::base::seeded::{self, Bug};
use crate::manager::fencing::{FenceRequest, Finished, Waiter};
use crate::manager::orders;
use crate::manager::outbox::{Outbox, Purpose};
use crate::manager::runner::Step;
use crate::manager::world::World;
use crate::state::entry::Entry;
use crate::state::facts::{self, Quorum};
use crate::state::power::{was_ordered_off, was_to_stay_off};
use crate::state::{FenceRecord, Presence};
use crate::state::{cut_off, devices, leases};
use quorate_scheduler::plan::Action;

use super::Controller;
use super::nodes::{is_rival, startup_ms};

impl Controller {
    /// A fencing ended: the record goes into the log, and what waited goes on.
    pub fn fenced(&mut self, finished: &Finished, world: &World<'_>, out: &mut Outbox) {
        let record = &finished.record;
        let target = &record.target;
        self.fencing.remove(target);
        let is_confirmed = record.outcome.is_confirmed();
        let mut is_awaited = false;
        if let Some(runner) = &mut self.runner {
            for waiter in &finished.waiters {
                let Waiter::Action(name) = waiter else {
                    continue;
                };
                let Some(id) = runner.find(name) else {
                    continue;
                };
                is_awaited = true;
                runner.end(id, is_confirmed);
            }
        }
        let purpose = match is_awaited && is_confirmed {
            true => Purpose::Own,
            false => Purpose::Record,
        };
        out.propose(purpose, Entry::Fencing(record.clone()));
        if is_confirmed && record.is_on() {
            self.unfence_after.remove(target);
        } else if is_confirmed {
            self.fence_after.remove(target);
            self.milestone(target, "fenced", world.now.mono, out);
        } else if world
            .answers(target)
            .is_some_and(|life| life.boot != record.boot)
        {
            // It came back while it was being fenced: no device failed. The power-off that was under way may still hit the
            // new boot, and then nothing may hold the next fencing up.
            self.fence_after.remove(target);
        } else {
            self.try_later(record, world, out);
        }
        if !is_awaited || !is_confirmed {
            self.replan(&Trigger::FencingEnded {
                node: target.clone(),
            });
        }
    }

    /// The devices did not do it. After so many attempts only time helps, or an operator: decision 0023.
    fn try_later(&mut self, record: &FenceRecord, world: &World<'_>, out: &mut Outbox) {
        let target = &record.target;
        let retries = devices::retries(world.state);
        let known = world.state.node(target);
        // A former member has no status, but the history has its attempts.
        let history = world.state.fencing.iter().rev();
        let earlier = history.filter(|it| it.target == *target);
        let failed = || earlier.take_while(|it| it.outcome.is_failed()).count();
        let failures = match known {
            Some(status) => status.failures_with(record),
            None => u32::try_from(failed() + 1).unwrap_or(u32::MAX),
        };
        let until = world.now.mono.plus(retries.wait_ms(failures));
        let held = if record.is_on() {
            &mut self.unfence_after
        } else {
            &mut self.fence_after
        };
        held.insert(target.clone(), until);
        if retries.are_spent(failures) {
            let next = retries.told(failures);
            let (what, way_out) = match (record.is_on(), record.devices.first()) {
                (true, Some(device)) => ("Unfencing", format!("run `quorate cleanup {device}`")),
                (true, None) => (
                    "Unfencing",
                    "start or configure its unfencing devices".to_owned(),
                ),
                _ => ("Fencing", format!("run `quorate fence {target}`")),
            };
            let text = format!(
                "{what} {target} has failed {failures} times; {next}. To retry now, {way_out}."
            );
            out.log(LogLevel::Error, text);
        }
    }

    /// Where the failed attempts count no more, nothing holds up the next one.
    pub(super) fn try_anew(&mut self, node: &NodeName, world: &World<'_>) {
        let status = world.state.node(node);
        if status.is_none_or(|status| status.fence_failures == 0) {
            self.fence_after.remove(node);
        }
        if status.is_none_or(|status| status.unfence_failures == 0) {
            self.unfence_after.remove(node);
        }
    }

    /// An operator vouched that it is off while a device was still trying: nothing waits for the device any more.
    pub(super) fn needs_no_device(&mut self, node: &NodeName, world: &World<'_>) {
        if world.state.presence(node) != Some(Presence::Fenced) {
            return;
        }
        // It may have been begun ahead of any transition.
        self.fencing.remove(node);
        let Some(runner) = &mut self.runner else {
            return;
        };
        let is_its_fencing = |action: &Action, _| {
            action.kind == ActionKind::Fence && orders::node_of(world.state, action) == Some(node)
        };
        runner.end_running(Step::Done, is_its_fencing);
    }

    /// No pause after a failure holds it up, and this leader knows more of the loss than the log says: one that leads as
    /// soon as it has started gives the node the time to answer.
    pub(super) fn may_fence(&self, node: &NodeName, world: &World<'_>) -> bool {
        let now = world.now.mono;
        let has_listened = self.was_met(node, world) || now.since(self.began) >= world.detection_ms;
        !is_rival(world, node)
            && has_listened
            && self.fence_after.get(node).is_none_or(|at| *at <= now)
            && self.may_boot_until(node, world).is_none_or(|at| at <= now)
    }

    /// With leases, a node that has never answered is declared lost before `dc-deadtime` has passed. It is not fenced until then.
    fn may_boot_until(&self, node: &NodeName, world: &World<'_>) -> Option<Millis> {
        let may_boot = !self.was_met(node, world) && !leases::resources(world.state).is_empty();
        may_boot.then(|| self.began.plus(startup_ms(world.state)))
    }

    /// Begins or repeats the fencings that no transition waits for.
    pub(super) fn fence_in_background(&mut self, world: &World<'_>, out: &mut Outbox) {
        if !world.is_outstanding {
            self.fence_due(&self.background.clone(), world, out);
        }
    }

    /// Who answers this leader was lost to an earlier one: it is taken back in, not fenced along with another one.
    fn is_due(&self, name: &NodeName, world: &World<'_>) -> bool {
        world.state.node(name).is_some_and(|node| {
            node.presence == Presence::Lost
                && (world.answers(name).is_none()
                    || !node.distrusted.is_empty()
                    || seeded::has(Bug::AnsweringFenced))
        }) && !self.fencing.contains(name)
            && self.may_fence(name, world)
            && cut_off::reset_after_ms(world.state, name, world.detection_ms).is_none()
    }

    fn fence_due(&mut self, actions: &[Action], world: &World<'_>, out: &mut Outbox) {
        for action in actions.iter().filter(|it| it.kind == ActionKind::Fence) {
            if let Some(target) =
                orders::node_of(world.state, action).filter(|it| self.is_due(it, world))
            {
                self.fencing.insert(target.clone());
                let waiter = Waiter::Action(String::new());
                out.fences
                    .push(fence_request(action, target, waiter, world));
            }
        }
    }

    /// Until when a planned fencing is held back: after a failure, or while the node's watchdog is awaited. No device can fence such a
    /// node, so an attempt would only be recorded as a failure. The plan is replaced when the watchdog's time has passed.
    pub(super) fn fence_hold(&self, node: &NodeName, world: &World<'_>) -> Option<Millis> {
        let wait_ms = cut_off::reset_after_ms(world.state, node, world.detection_ms);
        let reset = wait_ms.map(|wait_ms| world.now.mono.plus(wait_ms.saturating_mul(2)));
        reset
            .max(self.fence_after.get(node).copied())
            .max(self.may_boot_until(node, world))
    }

    /// Powers off the machines that `quorate recover` gave up, with the same retries as for members.
    pub(super) fn fence_former_members(&mut self, world: &World<'_>, out: &mut Outbox) {
        for target in world.former_members {
            let is_paused = self.fence_after.get(target) > Some(&world.now.mono);
            if !world.is_outstanding && !is_paused && self.fencing.insert(target.clone()) {
                out.fences.push(FenceRequest {
                    target: target.clone(),
                    boot: Boot(0),
                    action: FenceAction::Off,
                    reason: FenceCause::FormerMember.stored(),
                    waiter: Waiter::Action(String::new()),
                    yields_ms: 0,
                });
            }
        }
    }

    /// Fencing does not wait for a transition to end, nor for older leases.
    pub(super) fn fence_ahead(&mut self, world: &World<'_>, out: &mut Outbox) {
        let mut nodes = world.state.nodes.iter();
        let is_fencing_due =
            nodes.any(|(name, node)| node.presence == Presence::Lost && self.is_due(name, world));
        if !is_fencing_due || world.is_outstanding || !facts::is_fencing_enabled(world.state) {
            return;
        }
        let cib = facts::cib(world.state, Quorum::Has, world.now.wall_ms);
        let (options, is_aside) = (Self::options(world), world.plans_are_long);
        let Some(plan) = self.fence_plans.recent(&cib, &options, is_aside, out) else {
            return;
        };
        self.fence_due(&plan.actions, world, out);
        self.fence_due(&plan.background, world, out);
    }
}

pub(super) fn fence_request(
    action: &quorate_scheduler::plan::Action,
    target: &NodeName,
    waiter: Waiter,
    world: &World<'_>,
) -> FenceRequest {
    let wanted = orders::meta_of(action, "stonith_action").unwrap_or("reboot");
    let how = match (action.kind, wanted) {
        (ActionKind::Unfence, _) | (_, "on") => FenceAction::On,
        (_, "off" | "poweroff") => FenceAction::Off,
        // Whoever doubts that it is off has that made sure, and no more.
        _ if was_to_stay_off(world.state, target) => FenceAction::Off,
        _ if was_ordered_off(world.state, target) => FenceAction::Off,
        _ => FenceAction::Reboot,
    };
    // The policy knows only that it is gone; who recorded the loss knows more.
    let lost = world
        .state
        .node(target)
        .filter(|node| node.presence == Presence::Lost && !node.reason.is_empty());
    FenceRequest {
        target: target.clone(),
        boot: world.state.boot(target),
        action: how,
        reason: lost.map_or_else(
            || action.reason.text.clone(),
            |node| {
                FenceCause::Lost {
                    event: NodeEvent::read(&node.reason),
                }
                .stored()
            },
        ),
        waiter,
        yields_ms: 0,
    }
}
