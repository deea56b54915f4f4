//! An orderly end: everything is moved away or stopped first, then the log says that this node left.

use crate::api::event::{Effect, LogLevel};
use crate::api::reason::{ChangeEvent, Halt};
use crate::base::ids::{Millis, NodeName, base};
use crate::manager::controller::votes;
use crate::manager::outbox::{Outbox, Purpose};
use crate::state::Presence;
use crate::state::entry::{AttributeChange, Entry};
use crate::state::facts;

use super::Node;

/// Between two attempts to tell the cluster.
const RETRY_MS: u64 = 1_000;
/// How long a leader waits for another to take over before it stops.
const HANDOVER_MS: u64 = 2_000;

/// How long a voter that would be missed waits for its vote to be taken back before it stops (beside an election).
const DEMOTION_MS: u64 = 3_000;

/// A drain under way.
#[derive(Debug)]
pub(super) struct Drain {
    began: Millis,
    asked: Option<Millis>,
    /// It has been told that it may go, and has nothing left to say.
    is_ready: bool,
    left_at: Option<Millis>,
    requests: Vec<u64>,
}

impl Node {
    /// Begins to drain (once).
    pub(super) fn begin_drain(&mut self, request: Option<u64>, out: &mut Outbox) {
        if self.drain.is_none() {
            out.log(LogLevel::Info, "Shutting down: draining this node first.");
            self.executor.drain();
        }
        let began = self.now.mono;
        let drain = self.drain.get_or_insert_with(|| Drain {
            began,
            asked: None,
            is_ready: false,
            left_at: None,
            requests: Vec::new(),
        });
        drain.requests.extend(request);
    }

    /// Goes on draining.
    pub(super) fn drain_on(&mut self, out: &mut Outbox) {
        let Some(mut drain) = self.drain.take() else {
            return;
        };
        let now = self.now.mono;
        let status = self.state.node(&self.name);
        let has_left = status.is_some_and(|status| {
            status.presence == Presence::Left && status.incarnation == self.incarnation
        });
        let holds_nothing = self.held_here().is_empty();
        let is_ready = self.is_ready_to_leave();
        // Every plan lets it go once more until it has.
        let was_ready = std::mem::replace(&mut drain.is_ready, is_ready);
        let is_just_ready = is_ready && !was_ready;
        let is_due = drain.asked.is_none_or(|at| now.since(at) >= RETRY_MS);
        let is_alone =
            self.leader.is_none() && now.since(drain.began) >= 3 * self.settings.detection_ms;
        if has_left {
            self.end_drain(&mut drain, out);
        } else if now.since(drain.began) >= self.timing.drain_ms {
            self.halt(&drain, Halt::DrainTimeout, false, out);
        } else if is_alone && holds_nothing && self.executor.is_idle() {
            self.halt(&drain, Halt::Idle, true, out);
        } else if self.leader.is_some() && (is_due || is_just_ready) {
            drain.asked = Some(now);
            self.ask_to_leave(out);
        }
        self.drain = Some(drain);
    }

    fn is_ready_to_leave(&self) -> bool {
        self.executor.may_leave && self.executor.is_idle() && self.executor.is_reported()
    }

    fn ask_to_leave(&mut self, out: &mut Outbox) {
        let status = self.state.node(&self.name);
        let is_asked = status.is_some_and(|status| status.transient.contains_key("shutdown"));
        let wall_ms = self.now.wall_ms;
        if !is_asked {
            // What it was told before it was lost and came back holds no more: things may have begun here since.
            self.executor.may_leave = false;
            self.look_for_handiwork(out);
            out.propose(
                Purpose::Record,
                Entry::Attributes {
                    changes: vec![AttributeChange {
                        node: self.name.clone(),
                        name: "shutdown".to_owned(),
                        value: Some((wall_ms / 1_000).max(1).to_string()),
                        is_permanent: false,
                        is_private: false,
                    }],
                    who: self.name.0.clone(),
                    what: ChangeEvent::Shutdown {
                        node: self.name.clone(),
                    }
                    .stored(),
                    wall_ms,
                },
            );
        } else if self.is_ready_to_leave() {
            out.propose(
                Purpose::Record,
                Entry::NodeLeft {
                    node: self.name.clone(),
                    incarnation: self.incarnation,
                    wall_ms,
                },
            );
        }
    }

    /// What is left alone an operator may have started here by hand. Nobody looks for it when this node has left, nor fences that: so it is
    /// looked for now, and what is found is held.
    fn look_for_handiwork(&self, out: &mut Outbox) {
        let ids = match facts::is_resting(&self.state, &self.name) {
            true => vec![None],
            false => {
                let mut alone = facts::left_alone(&self.state.configuration);
                // Those of a `globally-unique` clone are known by their numbers.
                let own = self.state.node(&self.name).into_iter();
                let known = own.flat_map(|own| own.resources.keys());
                let instances = known.chain(self.state.holders.keys()).map(String::as_str);
                let instances: Vec<&str> =
                    instances.filter(|id| alone.contains(base(id))).collect();
                alone.extend(instances);
                alone.into_iter().map(|id| Some(id.to_owned())).collect()
            }
        };
        if !ids.is_empty() && facts::takes_part(&self.state, &self.name) {
            let what = ids.into_iter().map(|id| (self.name.clone(), id)).collect();
            let (who, wall_ms) = (String::new(), self.now.wall_ms);
            out.propose(Purpose::Record, Entry::Forget { what, who, wall_ms });
        }
    }

    /// The log says that it left. A leader hands over; a voter without whom the others have no majority waits until its
    /// vote is taken back.
    fn end_drain(&mut self, drain: &mut Drain, out: &mut Outbox) {
        let now = self.now.mono;
        if drain.left_at.is_none() {
            drain.asked = None;
        }
        let since = *drain.left_at.get_or_insert(now);
        if self.controller.is_none() {
            let waited = now.since(since);
            let is_missed = votes::next_to_give_up(&self.world()).is_some();
            if !is_missed || waited >= DEMOTION_MS + 2 * self.settings.detection_ms {
                self.halt(drain, Halt::Drained, true, out);
            }
            return;
        }
        match self.successor() {
            Some(next) if now.since(since) < HANDOVER_MS + 2 * self.settings.detection_ms => {
                if drain
                    .asked
                    .is_none_or(|at| now.since(at) >= HANDOVER_MS / 4)
                {
                    drain.asked = Some(now);
                    out.transfer = Some(next);
                }
            }
            _ => self.halt(drain, Halt::Drained, true, out),
        }
    }

    /// Who leads next: a voter that answers, a server rather than a witness, and who stays rather than one that leaves, too.
    fn successor(&self) -> Option<NodeName> {
        let is_other = |name: &NodeName| *name != self.name && self.is_up(name);
        let voters = self.state.voters().filter(|(name, _)| is_other(name));
        let leaves = |name: &NodeName| {
            self.state.node(name).is_some_and(|node| {
                node.presence == Presence::Left || node.transient.contains_key("shutdown")
            })
        };
        let next = voters.min_by_key(|(name, member)| (leaves(name), member.is_witness));
        next.map(|(name, _)| name.clone())
    }

    fn halt(&mut self, drain: &Drain, reason: Halt, clean: bool, out: &mut Outbox) {
        if self.engine.take().is_none() {
            return;
        }
        for request in &drain.requests {
            let Some(crate::manager::requests::Origin::Client(client)) =
                self.requests.close(*request)
            else {
                continue;
            };
            let response = crate::api::admin::Response::Done {
                text: reason.to_string(),
                index: self.state.applied,
            };
            out.effect(Effect::Reply { client, response });
        }
        out.effect(Effect::Halt { reason, clean });
    }
}
