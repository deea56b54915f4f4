//! Why a step is planned, and why it waits for another.

use super::{Advice, Reasons, because, constraint, plain};
use crate::place;
use crate::plan::Reason;
use crate::resolve::{NodeId, Role, UnitId};
use crate::sequence::{Cause, Claim, Fact, FactId, Phase, Relation, Step, Task, Work};

/// The reason given for resources whose order constraints depend on each other.
pub const CYCLE: &str = "order constraints form a cycle";

impl Reasons<'_> {
    /// Why a step is planned.
    pub fn step(&self, step: &Step) -> Reason {
        match &step.work {
            Work::Task(unit, node, task) => self.task(*unit, *node, task, step.cause),
            Work::Fence(node) | Work::GuestFenced(node) => self.unclean(*node),
            Work::Unfence(node) => plain(format!(
                "{} has not been unfenced with the current device settings",
                self.node(*node)
            )),
            Work::Shutdown(node) => plain(format!("{} is shutting down", self.node(*node))),
            Work::Implied(..) | Work::Barrier => Reason::default(),
        }
    }

    fn task(&self, unit: UnitId, node: NodeId, task: &Task, cause: Cause) -> Reason {
        let phase = match task {
            Task::Change(phase) => *phase,
            Task::MigrateTo(_) => Phase::Stop,
            Task::Monitor(..) if cause != Cause::ParametersChanged => {
                return plain("the operation is configured for the resource's role");
            }
            Task::Cancel(_) => return plain("the operation no longer applies"),
            Task::Notify(..) => return plain("the clone has notify=true"),
            Task::NotifyOwed(..) => return plain("an earlier operation was not announced"),
            Task::DropLock => return plain("the shutdown lock has ended"),
            _ => Phase::Start,
        };
        self.cause(unit, Some(node), phase, cause).reason
    }

    /// Why a unit must pass a phase, or cannot.
    pub(super) fn cause(
        &self,
        unit: UnitId,
        node: Option<NodeId>,
        phase: Phase,
        cause: Cause,
    ) -> Advice {
        let name = self.unit(unit);
        let text = match cause {
            Cause::Placement => return self.placement(unit, phase),
            Cause::Follows(premise, relation) => return self.follows(premise, relation),
            Cause::Unmanaged => return self.unmanaged(unit),
            Cause::Failure => return self.failure(unit, node).into(),
            Cause::ContentFailed(inner) => return self.failure(inner, None).into(),
            Cause::NoQuorum => return self.no_quorum().with_fix(super::blocked::REGAIN_QUORUM),
            Cause::Unclean(node) => return self.unclean(node).into(),
            Cause::Unpaired(at) => return self.term(unit, node, place::Cause::Order(at)),
            Cause::NoInstance(at) => {
                let order = &self.catalog.orders[at];
                let text = format!(
                    "order {} waits for a clone that has no instance to stop or demote",
                    order.id
                );
                return plain(&text).with_fix("make the order optional");
            }
            Cause::Cycle => {
                return plain(CYCLE)
                    .with_fix("remove one of the constraints; `quorate check` names them");
            }
            Cause::MultiplyActive => format!("{name} is active on several nodes"),
            Cause::ParametersChanged => format!("the parameters of {name} have changed"),
            Cause::AgentChanged => format!("the agent of {name} has changed"),
            Cause::Requested => {
                let mut records = self.observed.records(unit).iter();
                let who = records.find_map(|it| it.restart_for.as_deref());
                format!(
                    "{} requested a restart of {name}",
                    who.unwrap_or("an operator")
                )
            }
            Cause::Removed => format!("{name} is no longer configured"),
            Cause::Unfinished => format!("an earlier operation of {name} has not completed"),
            Cause::Unknown => match node {
                Some(node) => format!("the state of {name} on {} is unknown", self.node(node)),
                None => format!("the state of {name} is unknown"),
            },
            Cause::Configured => "the configuration requires it".to_owned(),
            Cause::Expired => format!("the failure of {name} has expired"),
            Cause::Unreachable(node) => format!("{} is offline", self.node(node)),
            Cause::Unfencing(node) => format!("{} must be unfenced", self.node(node)),
            Cause::Shutdown(node) => format!("{} is shutting down", self.node(node)),
        };
        plain(text).into()
    }

    /// Why placement wants a unit in another place or role.
    fn placement(&self, unit: UnitId, phase: Phase) -> Advice {
        let (name, target) = (self.unit(unit), self.decision.desired.unit(unit));
        let now = self.observed.unit(unit).node();
        let is_role_change = matches!(phase, Phase::Promote | Phase::Demote);
        let (text, cause) = match (now, target.node) {
            (_, None) => (format!("{name} cannot run"), target.cause),
            (_, Some(_)) if is_role_change && target.role != Role::Promoted => {
                (format!("{name} is not chosen for promotion"), target.cause)
            }
            (_, Some(_)) if phase == Phase::Promote => {
                (format!("{name} is chosen for promotion"), None)
            }
            (Some(from), Some(to)) if from != to => {
                let (from, to) = (self.node(from), self.node(to));
                (format!("{name} moves from {from} to {to}"), target.cause)
            }
            (_, Some(to)) => (format!("{name} should run on {}", self.node(to)), None),
        };
        let Some(cause) = cause else {
            return plain(text).into();
        };
        let mut advice = match (cause, now) {
            (place::Cause::Unavailable, Some(node))
                if self.observed.node(node).unclean.is_some() =>
            {
                self.unclean(node).into()
            }
            _ => self.term(unit, now, cause),
        };
        if let (place::Cause::Unavailable, Some(node)) = (cause, now) {
            advice.reason.text = advice.reason.text.replacen("the node", self.node(node), 1);
        }
        advice.reason = plain(text).joined(": ", advice.reason);
        advice
    }

    /// The nearest premise, and the cause at the beginning of the chain.
    fn follows(&self, premise: FactId, relation: Relation) -> Advice {
        let fact = |id: FactId| &self.decision.schedule.facts[id.0 as usize];
        let (nearest, origin) = (fact(premise), fact(self.origins[premise.0 as usize]));
        let tie = self.relation(relation);
        let text = format!("{} ({})", self.claim(nearest), tie.text);
        let reason = because(text, tie.because_of);
        let unit = self.catalog.scope(origin.scope).units.first();
        match unit.filter(|_| !matches!(origin.cause, Cause::Follows(..))) {
            Some(unit) => {
                let mut advice = self.cause(*unit, None, origin.phase, origin.cause);
                advice.reason = reason.joined(", because ", advice.reason);
                advice
            }
            None => reason.into(),
        }
    }

    fn claim(&self, fact: &Fact) -> String {
        let name = self.scope(fact.scope);
        let done = match fact.phase {
            Phase::Demote => "demoted",
            Phase::Stop => "stopped",
            Phase::Start => "started",
            Phase::Promote => "promoted",
        };
        match fact.claim {
            Claim::Due | Claim::Passes => format!("{name} is being {done}"),
            Claim::Blocked => format!("{name} cannot be {done}"),
            Claim::Unmet => format!("{name} will not be {done}"),
            Claim::Unconfirmed => format!("the cluster cannot confirm that {name} is {done}"),
            Claim::Interrupted => format!("{name} is interrupted"),
            Claim::Cold => format!("{name} cannot migrate live"),
        }
    }

    /// Why one thing waits for or depends on another.
    pub fn relation(&self, relation: Relation) -> Reason {
        let named = |kind, id: &str| because(format!("{kind} {id}"), constraint(id));
        plain(match relation {
            Relation::Order(at) => return named("order", &self.catalog.orders[at].id),
            Relation::Colocation(at) => {
                return named("colocation", &self.catalog.colocations[at].id);
            }
            Relation::Within(scope) => return plain(format!("part of {}", self.scope(scope))),
            Relation::Lifecycle => "the steps of one resource run in sequence",
            Relation::Host => "one runs inside the other",
            Relation::Probe => "the state of a resource must be known first",
            Relation::Fencing => "the node must be fenced first",
            Relation::Unfencing => "the node must be unfenced first",
            Relation::Capacity => "capacity must be freed first",
            Relation::Notification => "instances are notified before and after each change",
            Relation::Shutdown => "a node shuts down after its resources have stopped",
            Relation::Rename => "a removed resource with the same agent may be the same service",
        })
    }
}
