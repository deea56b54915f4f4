//! Power states of a node, read for an operator from where its fencing would be carried out.

use std::collections::BTreeMap;

use crate::api::admin::{Reader, Response};
use crate::api::event::{AgentCall, AgentResult, Outcome};
use crate::api::message::Message;
use crate::api::reason::{DeviceRefusal, Refusal};
use crate::base::ids::{Millis, NodeName, Term};
use crate::manager::executor::Coordinator;
use crate::manager::outbox::{Outbox, To};
use crate::state::devices;

use super::Node;

/// Runs of readings belong to this term, apart from the coordinator's.
const CHECK_TERM: Term = Term(u64::MAX);
/// Between two askings of another node: messages get lost.
const ASK_MS: u64 = 1_000;
/// The answer may take so long beyond the device's own timeout.
const GRACE_MS: u64 = 5_000;

/// Readings for one request.
#[derive(Debug)]
pub(super) struct Check {
    request: u64,
    /// By run.
    waiting: BTreeMap<u64, Reading>,
    said: Vec<(String, String)>,
    readers: Vec<Reader>,
}

#[derive(Debug)]
struct Reading {
    call: AgentCall,
    reader: Reader,
    /// When its reader is asked again; never where that is this node.
    again: Millis,
    until: Millis,
}

impl Check {
    fn say(&mut self, device: String, state: String, reader: Reader) {
        self.said.push((device, state));
        self.readers.push(reader);
    }
}

impl Node {
    /// Reads the power state of a node by each of its devices. What another machine can reach proves nothing.
    pub(super) fn check_power(&mut self, request: u64, node: &NodeName, out: &mut Outbox) {
        let target = crate::state::facts::member_named(&self.state, &node.0).cloned();
        let target = target.unwrap_or_else(|| node.clone());
        let levels = devices::levels(&self.state, &target);
        if levels.is_empty() {
            let why = devices::why_none(&self.state, &target);
            return out.answer(request, Refusal::NotFenceable { node: target, why });
        }
        let mut check = Check {
            request,
            waiting: BTreeMap::new(),
            said: Vec::new(),
            readers: Vec::new(),
        };
        let now = self.now.mono;
        let devices = levels.into_iter().flatten();
        for device in devices.filter(|device| !device.is_precondition()) {
            let mut runners = self.readers(&device.id, &target).into_iter();
            let reader = Reader {
                node: runners.next(),
                others: runners.collect(),
            };
            let Some(runner) = reader.node.clone() else {
                let why = "no online node is allowed to run it".to_owned();
                check.say(device.id, why, reader);
                continue;
            };
            // Other nodes remember runs of this one's earlier sessions.
            let run = (self.incarnation.session.0 >> 1).wrapping_add(self.tag().0);
            let call = device.call(&target, "power-status", devices::timeout_ms(&self.state));
            let reading = Reading {
                until: now.plus(call.timeout_ms + GRACE_MS),
                again: match runner == self.name {
                    true => Millis(u64::MAX),
                    false => now.plus(ASK_MS),
                },
                call,
                reader,
            };
            if runner == self.name {
                let call = reading.call.clone();
                self.executor
                    .run_device(run, CHECK_TERM, Coordinator::Own, call, out);
            } else {
                ask(run, runner, &reading.call, out);
            }
            check.waiting.insert(run, reading);
        }
        self.checks.insert(request, check);
        self.answer_check(request, out);
    }

    /// Who would run a device against a target, the first one first. Without a quorum nobody else is asked.
    fn readers(&self, device: &str, target: &NodeName) -> Vec<NodeName> {
        let Some(leader) = &self.leader else {
            return vec![self.name.clone()];
        };
        let is_there = |node: &NodeName| *node == self.name || self.is_up(node);
        devices::runners(&self.state, device, target, leader, &is_there)
    }

    /// Whether a device's run was one of a check.
    pub(super) fn check_done(
        &mut self,
        id: u64,
        term: Term,
        result: &AgentResult,
        out: &mut Outbox,
    ) -> bool {
        if term != CHECK_TERM {
            return false;
        }
        let said = match result.outcome {
            Outcome::Exited(0) => "on".to_owned(),
            Outcome::Exited(2) => "off".to_owned(),
            Outcome::Exited(rc) if result.exit_reason.is_empty() => format!("exit code {rc}"),
            Outcome::Exited(_) => DeviceRefusal::read(&result.exit_reason).to_string(),
            Outcome::TimedOut => "timed out".to_owned(),
            Outcome::NotRun => format!("cannot read the power state: {}", result.exit_reason),
            Outcome::Lost => "unknown".to_owned(),
        };
        self.has_read(id, &said, out);
        true
    }

    fn has_read(&mut self, run: u64, said: &str, out: &mut Outbox) {
        let found = self.checks.iter_mut().find_map(|(request, check)| {
            let reading = check.waiting.remove(&run)?;
            check.say(reading.call.resource, said.to_owned(), reading.reader);
            Some(*request)
        });
        if let Some(request) = found {
            self.answer_check(request, out);
        }
    }

    fn answer_check(&mut self, request: u64, out: &mut Outbox) {
        let is_over = |check: &Check| check.waiting.is_empty();
        if self.checks.get(&request).is_some_and(is_over)
            && let Some(check) = self.checks.remove(&request)
        {
            let answer = Response::Power(check.said, check.readers);
            out.answer(check.request, answer);
        }
    }

    /// Asks again, and gives up who does not answer.
    pub(super) fn check_tick(&mut self, out: &mut Outbox) {
        let now = self.now.mono;
        let mut late = Vec::new();
        for check in self.checks.values_mut() {
            for (run, reading) in &mut check.waiting {
                let Some(runner) = reading.reader.node.clone() else {
                    continue;
                };
                if reading.until <= now {
                    late.push((*run, format!("{runner} did not respond in time")));
                } else if reading.again <= now {
                    reading.again = now.plus(ASK_MS);
                    ask(*run, runner, &reading.call, out);
                }
            }
        }
        for (run, why) in late {
            self.has_read(run, &why, out);
        }
    }

    /// When the next of them is due.
    pub(super) fn check_deadline(&self) -> Millis {
        let readings = self
            .checks
            .values()
            .flat_map(|check| check.waiting.values());
        let next = readings
            .map(|reading| reading.again.min(reading.until))
            .min();
        next.unwrap_or(Millis(u64::MAX))
    }
}

fn ask(id: u64, runner: NodeName, call: &AgentCall, out: &mut Outbox) {
    let message = Message::RunDevice {
        said_in: None,
        id,
        term: CHECK_TERM,
        call: call.clone(),
        // Nothing is switched off.
        is_sure: true,
        reboots: None,
        is_word: false,
    };
    out.send(To::Node(runner), message);
}
