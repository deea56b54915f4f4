//! Turns a decision into the plan that the cluster executes. Step `n` of the schedule becomes action `n`.

use quorate_model::cib::Constraint;
use quorate_model::pattern::Names;

use crate::call::{Call, bare, exit_code_for, set, set_node};
use crate::decision::Decision;
use crate::plan::{Action, ActionId, ActionKind, Placement, Plan, Reason, Warning};
use crate::reasons::Reasons;
use crate::resolve::{NodeId, Role, UnitId};
use crate::score::{self, INF};
use crate::sequence::{Moment, Phase, Step, Task, Work};

impl Decision<'_> {
    /// The plan.
    #[must_use]
    pub fn plan(&self) -> Plan {
        self.plan_with(&Reasons::new(self))
    }

    pub(crate) fn plan_with(&self, reasons: &Reasons<'_>) -> Plan {
        let (catalog, observed) = (&self.situation.catalog, &self.situation.observed);
        let actions = self.schedule.steps.iter().map(|step| {
            let mut action = self.action(step);
            action.inputs = step.after.iter().map(|it| ActionId(it.0.0)).collect();
            action.inputs.dedup();
            action.reason = reasons.step(step);
            if let Some(router) = step.router {
                action.router = Some(self.node_name(router));
            }
            action
        });
        let batch_limit = catalog.cluster.get("batch-limit").map_or(0, score::parse);
        let mut plan = Plan {
            actions: actions.collect(),
            background: Vec::new(),
            blocked: reasons.blocked(),
            warnings: self.warnings(),
            recheck_at: (catalog.recheck_at.into_iter().chain(observed.recheck_at)).min(),
            batch_limit: u32::try_from(batch_limit).unwrap_or(0),
            placements: catalog
                .unit_ids()
                .map(|it| self.placement(it).into())
                .collect(),
        };
        crate::background::separate(&mut plan, catalog, observed);
        plan
    }

    fn node_name(&self, node: NodeId) -> String {
        self.situation.catalog.node(node).name.to_string()
    }

    fn action(&self, step: &Step) -> Action {
        let catalog = &self.situation.catalog;
        let pseudo = |key| bare(ActionKind::Pseudo, key, None);
        let on_node = |kind, key, node| {
            let mut action = bare(kind, key, Some(self.node_name(node)));
            set_node(&mut action, catalog, node);
            action
        };
        let fencing = |kind, node, how: &str| {
            let key = format!("stonith-{}-{how}", self.node_name(node));
            let mut action = on_node(kind, key, node);
            set(&mut action, "stonith_action", how);
            action.timeout_ms = catalog.cluster.fencing_timeout_ms;
            action
        };
        match &step.work {
            Work::Task(unit, node, task) => self.task(step, *unit, *node, task),
            Work::Implied(unit, _, phase) => {
                pseudo(format!("{}_{}_0", catalog.unit(*unit).name, phase.name()))
            }
            Work::Fence(node) => fencing(ActionKind::Fence, *node, &catalog.cluster.fencing_action),
            Work::Unfence(node) => fencing(ActionKind::Unfence, *node, "on"),
            Work::GuestFenced(node) => Action {
                node: None,
                router: None,
                ..fencing(ActionKind::Pseudo, *node, "off")
            },
            Work::Shutdown(node) => {
                let key = format!("do_shutdown-{}", self.node_name(*node));
                on_node(ActionKind::Shutdown, key, *node)
            }
            Work::Barrier => pseudo("barrier".to_owned()),
        }
    }

    fn task(&self, step: &Step, unit: UnitId, node: NodeId, task: &Task) -> Action {
        let (kind, operation, interval_ms) = operation_of(task);
        let call = Call {
            unit,
            node: Some(node),
            operation,
            interval_ms,
        };
        let mut action = call.action(kind, &self.situation);
        let notice = step.notice.map(|at| &self.schedule.notices[at]);
        for (name, value) in notice.iter().flat_map(|it| &it.variables) {
            set(&mut action, name, value);
        }
        self.add_hosts(&mut action, unit, node, task);
        match task {
            Task::Probe(role) | Task::Monitor(_, role) => {
                action.expected_rc = exit_code_for(*role);
                if kind == ActionKind::Probe || action.expected_rc != 0 {
                    set(
                        &mut action,
                        "op_target_rc",
                        exit_code_for(*role).to_string(),
                    );
                }
            }
            Task::Change(Phase::Stop) => {
                let lock = self.situation.observed.unit(unit).lock;
                if let Some((_, since)) = lock.filter(|it| it.0 == node) {
                    set(&mut action, "shutdown-lock", since.to_string());
                }
            }
            Task::MigrateTo(target) => self.add_route(&mut action, node, *target),
            Task::MigrateFrom(source) => self.add_route(&mut action, *source, node),
            Task::Cancel(recurring) => set(&mut action, "operation", &*recurring.name),
            Task::Notify(moment, phase) => announce(&mut action, *moment, *phase),
            Task::NotifyOwed(phase) => {
                announce(&mut action, Moment::Post, *phase);
                set(&mut action, "notify_owed", "true");
            }
            _ => {}
        }
        action
    }

    fn add_route(&self, action: &mut Action, source: NodeId, target: NodeId) {
        set(action, "migrate_source", self.node_name(source));
        set(action, "migrate_target", self.node_name(target));
    }

    /// Names the machine under a container: to what runs in it, and to the connection that is made to the machine's address.
    fn add_hosts(&self, action: &mut Action, unit: UnitId, node: NodeId, task: &Task) {
        let catalog = &self.situation.catalog;
        let host_of = |container: Option<UnitId>| {
            let now = self.situation.observed.unit(container?).node();
            let next = self.desired.unit(container?).node;
            match task {
                Task::Change(Phase::Stop | Phase::Demote) | Task::Cancel(_) => now.or(next),
                _ => next.or(now),
            }
        };
        if let Some(host) = host_of(catalog.node(node).container) {
            set(action, "physical_host", self.node_name(host));
        }
        if let Some(host) = host_of(catalog.unit(unit).container) {
            let is_placeholder = |it: &&mut (String, String)| it.0 == "addr" && it.1 == "#uname";
            if let Some(address) = action.parameters.iter_mut().find(is_placeholder) {
                address.1 = self.node_name(host);
            }
        }
    }

    fn placement(&self, unit: UnitId) -> Placement {
        let (state, target) = (self.situation.observed.unit(unit), self.desired.unit(unit));
        let role_now = if state.active.is_empty() {
            Role::Stopped
        } else {
            state.role
        };
        Placement {
            resource: self.situation.catalog.unit(unit).name.to_string(),
            now: state.active.iter().map(|it| self.node_name(it.0)).collect(),
            role_now: role_now.name(),
            next: target.node.map(|node| self.node_name(node)),
            role_next: target.role.name(),
            reason: Reason::default(),
        }
    }

    fn warnings(&self) -> Vec<Warning> {
        let (catalog, observed) = (&self.situation.catalog, &self.situation.observed);
        let constraints = self.situation.cib.configuration.constraints.iter();
        let unreadable = constraints.filter_map(|constraint| {
            let Constraint::Location(location) = constraint else {
                return None;
            };
            let (id, pattern) = (&location.id, location.pattern.as_deref()?);
            Names::parse(pattern)
                .is_none()
                .then(|| Warning::InvalidPattern {
                    constraint: id.clone(),
                    pattern: pattern.to_owned(),
                })
        });
        let multiple = catalog
            .unit_ids()
            .filter(|it| observed.unit(*it).is_multiple);
        let multiple = multiple.map(|unit| {
            let nodes = observed.unit(unit).active.iter();
            Warning::MultiplyActive {
                resource: catalog.unit(unit).name.to_string(),
                nodes: nodes.map(|it| self.node_name(it.0)).collect(),
            }
        });
        unreadable.chain(multiple).collect()
    }
}

/// The kind of action, the name of the operation and its interval.
fn operation_of(task: &Task) -> (ActionKind, &str, u64) {
    let (kind, name) = match task {
        Task::Monitor(it, _) => return (ActionKind::Monitor, &it.name, it.interval_ms),
        Task::Cancel(it) => return (ActionKind::Cancel, &it.name, it.interval_ms),
        Task::Probe(_) => (ActionKind::Probe, "monitor"),
        Task::Change(Phase::Start) => (ActionKind::Start, "start"),
        Task::Change(Phase::Stop) => (ActionKind::Stop, "stop"),
        Task::Change(Phase::Promote) => (ActionKind::Promote, "promote"),
        Task::Change(Phase::Demote) => (ActionKind::Demote, "demote"),
        Task::MigrateTo(_) => (ActionKind::MigrateTo, "migrate_to"),
        Task::MigrateFrom(_) => (ActionKind::MigrateFrom, "migrate_from"),
        Task::Reload => (ActionKind::Reload, "reload-agent"),
        Task::Notify(..) | Task::NotifyOwed(..) => (ActionKind::Notify, "notify"),
        Task::Forget => (ActionKind::Delete, "delete"),
        Task::ClearFailures => (ActionKind::ClearFailcount, "clear_failcount"),
        Task::DropLock => (ActionKind::DropLock, "lrm_delete"),
    };
    (kind, name, 0)
}

/// Says what a notification is about. Its failure holds up nothing, and one that reports a completed operation goes first.
fn announce(action: &mut Action, moment: Moment, phase: Phase) {
    let (when, subject) = match (moment, phase) {
        (Moment::Pre, _) => ("pre", phase.name()),
        (Moment::Post, Phase::Start) => ("post", "running"),
        (Moment::Post, Phase::Stop) => ("post", "stopped"),
        (Moment::Post, Phase::Promote) => ("post", "promoted"),
        (Moment::Post, Phase::Demote) => ("post", "demoted"),
    };
    set(action, "notify_type", when);
    set(action, "notify_operation", phase.name());
    set(action, "notify_key_type", when);
    set(action, "notify_key_operation", subject);
    if let Some(resource) = &action.resource {
        action.key = format!("{}_{when}_notify_{}_0", resource.id, phase.name());
    }
    action.failure_is_harmless = true;
    if moment == Moment::Post {
        action.priority = INF;
    }
}
