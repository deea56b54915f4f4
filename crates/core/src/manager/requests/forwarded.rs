//! Requests that only the leader can answer. It may die before it does, and messages get lost: whoever asked hears of that.
//!
//! They are not asked for again by themselves: a second fencing would hit a node that has just come back from the first.

use super::Requests;
use crate::api::admin::{Request, Response};
use crate::api::message::Message;
use crate::api::reason::Refusal;
use crate::base::ids::{Boot, LogIndex, Millis, NodeName};
use crate::manager::outbox::{Outbox, To};
use crate::manager::world::World;
use crate::state::devices;
use crate::state::facts;

/// Detection times in which a leader answers: a change of the members waits for two entries, each for ten at most.
const ANSWER_PATIENCE: u64 = 30;
/// So many times its timeout a fencing may take: devices, attempts, readings.
const FENCE_PATIENCE: u64 = 10;
/// When a member was admitted that the node which passes its removal on does not know: no member's time.
const NEVER: i64 = -1;

impl Requests {
    pub(super) fn forward(
        &mut self,
        id: u64,
        mut request: Request,
        world: &World<'_>,
        out: &mut Outbox,
    ) {
        if let Request::Remove {
            node,
            admitted_wall_ms,
            ..
        } = &mut request
        {
            admitted_wall_ms.get_or_insert_with(|| admission(world, node));
        }
        if let Request::Fence { node, boot, .. } | Request::ConfirmFenced { node, boot, .. } =
            &mut request
        {
            boot.get_or_insert_with(|| present_boot(world, node));
        }
        let patience = match &request {
            Request::Fence { .. } => devices::timeout_ms(world.state) * FENCE_PATIENCE,
            _ => world.detection_ms * ANSWER_PATIENCE,
        };
        if matches!(request, Request::Transfer { .. }) {
            self.transfers.insert(id);
        }
        self.forwarded.insert(id, world.now.mono.plus(patience));
        out.send(To::Leader, Message::Request { id, request });
    }

    /// Another one leads, or nobody is known to: the answers to those who wait for the one before. Who is removed loses its
    /// leader by that, and who asked for another one waits for that one.
    pub fn leader_changed(&mut self, has_leader: bool) -> Vec<(u64, Response)> {
        let waits_for_one = |id: &u64| self.leaves.contains(id) || self.transfers.contains(id);
        let is_over = |id: &u64| has_leader || !waits_for_one(id);
        let over: Vec<u64> = self.forwarded.keys().copied().filter(is_over).collect();
        let (done, lost) = over.into_iter().partition(|id| self.transfers.contains(id));
        let mut answers = self.give_up(lost, &Refusal::LeaderChanged);
        answers.extend(self.hand_over_ended(done));
        answers
    }

    /// The answers to those who have waited for too long.
    pub fn overdue(&mut self, now: Millis) -> Vec<(u64, Response)> {
        let late = self.forwarded.iter().filter(|(_, until)| **until <= now);
        let late = late.map(|(id, _)| *id).collect();
        self.give_up(late, &Refusal::TimedOut)
    }

    /// The one that led has handed over, and was heard no more.
    fn hand_over_ended(&mut self, transfers: Vec<u64>) -> Vec<(u64, Response)> {
        let answer = |id| {
            self.forwarded.remove(&id);
            let text = "leadership was transferred".to_owned();
            let index = LogIndex(0);
            (id, Response::Done { text, index })
        };
        transfers.into_iter().map(answer).collect()
    }

    fn give_up(&mut self, requests: Vec<u64>, why: &Refusal) -> Vec<(u64, Response)> {
        let answer = |id| {
            self.forwarded.remove(&id);
            (id, why.clone().into())
        };
        requests.into_iter().map(answer).collect()
    }

    /// When the next of them has waited for too long.
    #[must_use]
    pub fn deadline(&self) -> Millis {
        let next = self.forwarded.values().min();
        next.copied().unwrap_or(Millis(u64::MAX))
    }
}

/// Only a leader is asked. One that was frozen, or that the message reached late, may have had successors: whoever asked has been told that
/// nobody knows whether this was carried out, and may have had it done by another one.
pub(super) fn may_answer(world: &World<'_>) -> bool {
    world.leads.is_some() && world.may_dispatch()
}

fn present_boot(world: &World<'_>, node: &NodeName) -> Boot {
    let name = facts::member_named(world.state, &node.0);
    world.state.boot(name.unwrap_or(node))
}

/// A fencing, or an operator's word in its place, may reach the leader late, when its target has been fenced and is back: that boot stays.
pub(super) fn still_runs(
    world: &World<'_>,
    node: &NodeName,
    boot: Option<Boot>,
) -> Result<(), Box<Response>> {
    if boot.is_none_or(|boot| boot == present_boot(world, node)) {
        return Ok(());
    }
    Err(Refusal::NodeRebooted { node: node.clone() }.into())
}

/// Tells a member from another one that has its name later. Its number would not: it gets that after its admission.
fn admission(world: &World<'_>, node: &NodeName) -> i64 {
    let name = facts::member_named(world.state, &node.0);
    let member = name.and_then(|name| world.state.members.get(name));
    member.map_or(NEVER, |member| member.joined_wall_ms)
}

/// A removal may reach the leader late, when its member is gone and another machine has the name: that one stays.
pub(super) fn still_means(
    world: &World<'_>,
    node: &NodeName,
    admitted_wall_ms: Option<i64>,
) -> Result<(), Box<Response>> {
    if admitted_wall_ms.is_none_or(|admitted| admitted == admission(world, node)) {
        return Ok(());
    }
    Err(Refusal::NodeReplaced { node: node.clone() }.into())
}
