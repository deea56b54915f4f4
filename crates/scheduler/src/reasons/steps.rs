//! Why a step is planned, and why it waits for another.

use super::{Advice, Code, Reasons, because, constraint, plain};
use crate::place;
use crate::plan::Reason;
use crate::resolve::{NodeId, Role, UnitId};
use crate::sequence::{Cause, Claim, Fact, FactId, Phase, Relation, Step, Task, Work};

impl Reasons<'_> {
    /// Why a step is planned.
    pub fn step(&self, step: &Step) -> Reason {
        match &step.work {
            Work::Task(unit, node, task) => self.task(*unit, *node, task, step.cause),
            Work::Fence(node) | Work::GuestFenced(node) => self.unclean(*node),
            Work::Unfence(node) => plain(
                Code::UnfencingRequired,
                format!(
                    "{} has not been unfenced with the current device settings",
                    self.node(*node)
                ),
            ),
            Work::Shutdown(node) => plain(
                Code::NodeShuttingDown,
                format!("{} is shutting down", self.node(*node)),
            ),
            Work::Implied(..) | Work::Barrier => Reason::default(),
        }
    }

    fn task(&self, unit: UnitId, node: NodeId, task: &Task, cause: Cause) -> Reason {
        let phase = match task {
            Task::Change(phase) => *phase,
            Task::MigrateTo(_) => Phase::Stop,
            Task::Monitor(..) if cause != Cause::ParametersChanged => {
                return plain(
                    Code::MonitorConfigured,
                    "the operation is configured for the resource's role",
                );
            }
            Task::Cancel(_) => {
                return plain(Code::MonitorObsolete, "the operation no longer applies");
            }
            Task::Notify(..) => return plain(Code::Notification, "the clone has notify=true"),
            Task::NotifyOwed(..) => {
                return plain(
                    Code::NotificationOwed,
                    "an earlier operation was not announced",
                );
            }
            Task::DropLock => return plain(Code::ShutdownLockEnded, "the shutdown lock has ended"),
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
        let (code, text) = match cause {
            Cause::Placement => return self.placement(unit, phase),
            Cause::Follows(premise, relation) => return self.follows(premise, relation),
            Cause::Unmanaged => return self.unmanaged(unit),
            Cause::Failure => return self.failure(unit, node).into(),
            Cause::ContentFailed(inner) => return self.failure(inner, None).into(),
            Cause::NoQuorum => return self.no_quorum().with_fix(super::blocked::REGAIN_QUORUM),
            Cause::Unclean(node) => return self.unclean(node).into(),
            Cause::Unpaired(at) => return self.term(unit, node, place::Cause::Order(at)),
            Cause::Cycle => {
                return plain(Code::OrderCycle, "order constraints form a cycle")
                    .with_fix("remove one of the constraints; `quorate check` names them");
            }
            Cause::MultiplyActive => (
                Code::MultiplyActive,
                format!("{name} is active on several nodes"),
            ),
            Cause::ParametersChanged => (
                Code::ParametersChanged,
                format!("the parameters of {name} have changed"),
            ),
            Cause::AgentChanged => (
                Code::AgentChanged,
                format!("the agent of {name} has changed"),
            ),
            Cause::Requested => (Code::RestartRequested, {
                let mut records = self.observed.records(unit).iter();
                let who = records.find_map(|it| it.restart_for.as_deref());
                format!(
                    "{} requested a restart of {name}",
                    who.unwrap_or("an operator")
                )
            }),
            Cause::Removed => (
                Code::NotConfigured,
                format!("{name} is no longer configured"),
            ),
            Cause::Unfinished => (
                Code::OperationPending,
                format!("an earlier operation of {name} has not completed"),
            ),
            Cause::Unknown => (
                Code::StateUnknown,
                match node {
                    Some(node) => format!("the state of {name} on {} is unknown", self.node(node)),
                    None => format!("the state of {name} is unknown"),
                },
            ),
            Cause::Configured => (Code::Configured, "the configuration requires it".to_owned()),
            Cause::Expired => (
                Code::FailureExpired,
                format!("the failure of {name} has expired"),
            ),
            Cause::Unreachable(node) => {
                (Code::NodeOffline, format!("{} is offline", self.node(node)))
            }
            Cause::Unfencing(node) => (
                Code::UnfencingRequired,
                format!("{} must be unfenced", self.node(node)),
            ),
            Cause::Shutdown(node) => (
                Code::NodeShuttingDown,
                format!("{} is shutting down", self.node(node)),
            ),
        };
        plain(code, text).into()
    }

    /// Why placement wants a unit in another place or role.
    fn placement(&self, unit: UnitId, phase: Phase) -> Advice {
        let (name, target) = (self.unit(unit), self.decision.desired.unit(unit));
        let now = self.observed.unit(unit).node();
        let is_role_change = matches!(phase, Phase::Promote | Phase::Demote);
        let (code, text, cause) = match (now, target.node) {
            (_, None) => (Code::NotPlaced, format!("{name} cannot run"), target.cause),
            (_, Some(_)) if is_role_change && target.role != Role::Promoted => (
                Code::NotPromoted,
                format!("{name} is not chosen for promotion"),
                target.cause,
            ),
            (_, Some(_)) if phase == Phase::Promote => (
                Code::Promoted,
                format!("{name} is chosen for promotion"),
                None,
            ),
            (Some(from), Some(to)) if from != to => {
                let (from, to) = (self.node(from), self.node(to));
                (
                    Code::Moved,
                    format!("{name} moves from {from} to {to}"),
                    target.cause,
                )
            }
            (None, Some(_)) => (
                Code::Placed,
                format!("{name} is enabled and not running"),
                None,
            ),
            (_, Some(to)) => (
                Code::Placed,
                format!("{name} is placed on {}", self.node(to)),
                None,
            ),
        };
        let Some(cause) = cause else {
            return plain(code, text).into();
        };
        let mut advice = match (cause, now) {
            (place::Cause::Unavailable, Some(node))
                if self.observed.node(node).unclean.is_some() =>
            {
                self.unclean(node).into()
            }
            (place::Cause::Unavailable, Some(node)) => self.unavailable(node, self.node(node)),
            _ => self.term(unit, now, cause),
        };
        advice.reason = advice.reason.after(&format!("{text}: "));
        advice
    }

    /// The nearest premise, and the cause at the beginning of the chain.
    fn follows(&self, premise: FactId, relation: Relation) -> Advice {
        let fact = |id: FactId| &self.decision.schedule.facts[id.0 as usize];
        let (nearest, origin) = (fact(premise), fact(self.origins[premise.0 as usize]));
        let tie = self.relation(relation);
        let text = format!("{} ({})", self.claim(nearest), tie.text);
        let reason = because(tie.code, text, tie.because_of);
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
        let named = |code, kind, id: &str| because(code, format!("{kind} {id}"), constraint(id));
        let (code, text) = match relation {
            Relation::Order(at) => return named(Code::Order, "order", &self.catalog.orders[at].id),
            Relation::Colocation(at) => {
                return named(
                    Code::Colocation,
                    "colocation",
                    &self.catalog.colocations[at].id,
                );
            }
            Relation::Within(scope) => {
                return plain(Code::Member, format!("part of {}", self.scope(scope)));
            }
            Relation::Lifecycle => (Code::Lifecycle, "the steps of one resource run in sequence"),
            Relation::Host => (Code::Container, "one runs inside the other"),
            Relation::Probe => (
                Code::ProbeFirst,
                "the state of a resource must be known first",
            ),
            Relation::Fencing => (Code::FencingFirst, "the node must be fenced first"),
            Relation::Unfencing => (Code::UnfencingRequired, "the node must be unfenced first"),
            Relation::Capacity => (Code::CapacityFirst, "capacity must be freed first"),
            Relation::Notification => (
                Code::Notification,
                "instances are notified before and after each change",
            ),
            Relation::Shutdown => (
                Code::NodeShuttingDown,
                "a node shuts down after its resources have stopped",
            ),
            Relation::Rename => (
                Code::Renamed,
                "a removed resource with the same agent may be the same service",
            ),
        };
        plain(code, text)
    }
}
