//! A node's part in fencings: it runs devices for others, lets its own coordinator work, and tells how a fencing has ended.

use super::Node;
use super::unlogged::{self, Unlogged};
use crate::api::event::AgentCall;
use crate::api::evidence::{Evidence, FenceOutcome};
use crate::api::reason::{DeviceRefusal, FenceCause, Refusal};
use crate::base::ids::{Boot, LogIndex, NodeName, Term};
use crate::base::seeded::{self, Bug};
use crate::manager::executor::Coordinator;
use crate::manager::fencing::{Context, FencingCoordinator, Finished, Waiter};
use crate::manager::outbox::{Outbox, Purpose};
use crate::state::FenceRecord;
use crate::state::entry::Entry;

/// What another node's coordinator wants of a device: the fields of [`crate::api::message::Message::RunDevice`].
pub(super) struct Asked {
    pub run: (u64, Term),
    pub call: AgentCall,
    pub is_sure: bool,
    pub reboots: Option<Boot>,
    pub is_word: bool,
    pub said_in: Option<Term>,
}

impl Node {
    /// Runs a device for another node, unless the reason for that may be over.
    pub(super) fn run_device(&mut self, from: &NodeName, asked: Asked, out: &mut Outbox) {
        let Asked {
            run: (id, term),
            call,
            is_sure,
            reboots,
            is_word,
            said_in,
        } = asked;
        let target = call.target.as_deref().map(NodeName::from);
        let is_up = target.is_some_and(|target| self.is_up(&target));
        let by = Coordinator::Node(from.clone());
        // What it was meant for may have been fenced and powered on since.
        let is_outdated = said_in.is_some_and(|said_in| said_in < self.executor.term())
            && matches!(call.action.as_str(), "off" | "reboot");
        let why_not = match (is_sure, is_up) {
            _ if is_outdated => Some(DeviceRefusal::NewerLeader),
            (false, true) => Some(DeviceRefusal::TargetResponds),
            _ => is_word.then_some(DeviceRefusal::NotStarted),
        };
        let is_refused = why_not.is_some_and(|why| {
            self.executor
                .refuse_device(id, term, &by, &call, &why.stored())
        });
        if let Some(boot) = reboots.filter(|_| !is_refused && !is_word) {
            self.with_fencing(out, |fencing, context| {
                fencing.runs_for(&call, boot, context);
            });
        }
        if !is_refused && call.action == "off" && call.target.as_ref() == Some(&from.0) {
            self.seconds(from, (id, term), &call, reboots.is_some());
        }
        self.executor.run_device(id, term, by, call, out);
    }

    /// A leader has itself switched off by this node. The record is for when it is seen to have booted since.
    fn seconds(&mut self, leader: &NodeName, run: (u64, Term), call: &AgentCall, is_reboot: bool) {
        let record = FenceRecord {
            target: leader.clone(),
            boot: self.state.boot(leader),
            action: if is_reboot { "reboot" } else { "off" }.to_owned(),
            devices: vec![call.resource.clone()],
            by: self.name.clone(),
            reason: FenceCause::Leader.stored(),
            outcome: FenceOutcome::Confirmed(Evidence::Device),
            wall_ms: self.now.wall_ms,
            took_ms: 0,
            is_ordered: false,
        };
        self.unlogged.seconds(unlogged::Seconded { run, record });
    }

    /// A leader has the outlets reconciled that should be on and may be off.
    pub(super) fn doubt_power(&mut self) {
        let (mut doubts, mut is_recovered) = (Vec::new(), self.is_recovered);
        self.with_controller(|controller, world| {
            doubts = controller.power_doubts(&mut is_recovered, world);
        });
        self.is_recovered = is_recovered;
        for it in doubts {
            (self.fencing).doubt_power(&it.target, &it.devices, it.unsettled_ms, self.now.mono);
        }
    }

    /// Lets the fencing coordinator work with what this node sees.
    pub(super) fn with_fencing<R>(
        &mut self,
        out: &mut Outbox,
        work: impl FnOnce(&mut FencingCoordinator, &mut Context<'_>) -> R,
    ) -> R {
        let has_lease = self.world().may_dispatch();
        let contacts = &self.contacts;
        let is_reachable =
            |node: &NodeName| contacts.get(node).is_some_and(|contact| contact.is_up);
        let mut context = Context {
            state: &self.state,
            own: &self.name,
            is_reachable: &is_reachable,
            is_led: self.leader.is_some(),
            has_lease,
            term: self.term,
            now: self.now,
            executor: &mut self.executor,
            out,
        };
        work(&mut self.fencing, &mut context)
    }

    /// The same for a step in which fencings may end.
    pub(super) fn step_fencing<R: IntoIterator<Item = Finished>>(
        &mut self,
        out: &mut Outbox,
        work: impl FnOnce(&mut FencingCoordinator, &mut Context<'_>) -> R,
    ) {
        for finished in self.with_fencing(out, work) {
            self.fenced(finished, out);
        }
    }

    pub(super) fn device_done(
        &mut self,
        id: u64,
        term: Term,
        result: &crate::api::event::AgentResult,
        out: &mut Outbox,
    ) {
        if self.check_done(id, term, result, out) {
            return;
        }
        self.step_fencing(out, |fencing, context| {
            fencing.device_done(id, term, result, context)
        });
    }

    /// A fencing ended: tells all who waited, and the log.
    fn fenced(&mut self, mut finished: Finished, out: &mut Outbox) {
        let outcome = &mut finished.record.outcome;
        let is_off = finished.has_ended_boot;
        let is_for_a_pair = |waiter: &Waiter| matches!(waiter, Waiter::Pair(_));
        if !is_off && finished.waiters.iter().any(is_for_a_pair) {
            // This node did not go on alone, so the other one may have: a record that counts later, when both speak again,
            // would start here what runs there.
            if let FenceOutcome::Confirmed(_) = outcome {
                let why =
                    "the target may still be running: no device confirmed that its power is off";
                *outcome = FenceOutcome::Failed(why.to_owned());
            }
        }
        for waiter in &finished.waiters {
            match waiter {
                Waiter::Pair(request) => {
                    out.verdicts.push((*request, is_off));
                    if is_off {
                        self.local.peer_is_off(self.now.mono);
                    }
                }
                Waiter::Request(id) => out.answers.push((*id, answer(&finished.record))),
                Waiter::Action(_) => {}
            }
        }
        Unlogged::remember(&finished.record, out);
        if self.controller.is_some() {
            self.with_controller(|controller, world| controller.fenced(&finished, world, out));
        } else if !seeded::has(Bug::FencingUntold) {
            self.unlogged.keep(finished.record);
            self.log_fencings(out);
        }
    }

    /// What this node has fenced belongs into the log, whoever leads now: the machine would be powered off once more.
    pub(super) fn log_fencings(&mut self, out: &mut Outbox) {
        if self.leader.is_none() {
            return;
        }
        for record in self.unlogged.take() {
            let contact = self.contacts.get(&record.target);
            let life = contact.filter(|contact| contact.is_up);
            let life = life.and_then(|contact| contact.incarnation);
            if !unlogged::is_void(&record, life.map(|life| life.boot)) {
                out.propose(Purpose::Record, Entry::Fencing(record));
            }
        }
    }
}

/// What whoever asked for a fencing is told.
fn answer(record: &FenceRecord) -> crate::api::admin::Response {
    let (done, doing) = match record.is_on() {
        true => ("powered on", "powering on"),
        false => ("fenced", "fencing"),
    };
    match &record.outcome {
        FenceOutcome::Confirmed(_) => crate::api::admin::Response::Done {
            text: format!("{} is {done}", record.target),
            index: LogIndex(0),
        },
        FenceOutcome::Failed(why) => {
            let (node, why) = (record.target.clone(), why.clone());
            match record.devices.is_empty() {
                true => Refusal::NoUsableDevice { doing, node, why }.into(),
                false => Refusal::FencingFailed { doing, node, why }.into(),
            }
        }
        FenceOutcome::Refuted => Refusal::FencingRefuted {
            node: record.target.clone(),
        }
        .into(),
    }
}
