//! One action of a resource as the cluster would have it done on a node, for whoever calls the agent by hand.

use crate::action::{Task, op_key};
use crate::world::{NodeIx, Role, RscIx, World};
use crate::{Options, emit, facts, plan};
use quorate_model::cib::Cib;

/// What an agent gets for an action that the cluster has no reason for now. `action` is the agent's word for it (`start`,
/// `monitor`, `validate-all`); `resource` is a primitive, or an instance of one (`web:1`). A monitor is the recurring one
/// that its role on the node calls for, and a probe where it does not run.
///
/// `None`: there is no such resource.
#[must_use]
pub fn action_by_hand(
    cib: &Cib,
    options: &Options,
    resource: &str,
    action: &str,
    node: Option<&str>,
) -> Option<plan::Action> {
    let mut world = facts::gather(cib, options.now);
    let node = node.and_then(|name| world.find_node(name));
    let r = world.instance_meant(resource, node)?;
    let task = match Task::parse(action) {
        task @ (Task::Monitor
        | Task::Start
        | Task::Stop
        | Task::Promote
        | Task::Demote
        | Task::MigrateTo
        | Task::MigrateFrom
        | Task::Reload
        | Task::Notify) => task,
        _ => Task::Other,
    };
    let role = match node {
        Some(n) if !world.rscs[r].running.contains(&n) => Role::Stopped,
        // A configuration alone: it is meant to run.
        None => Role::Started,
        Some(_) => world.rscs[r].role,
    };
    let interval_ms = match task {
        Task::Monitor => world.monitor_interval_ms(r, role),
        _ => 0,
    };
    let key = op_key(&world.rscs[r].id, action, interval_ms);
    let a = world.action_with_key(r, key, task, interval_ms, node, false);
    match task {
        Task::Monitor if role == Role::Promoted => world.actions[a].target_rc = Some(8),
        Task::Monitor if role == Role::Stopped => world.actions[a].target_rc = Some(7),
        // What the configuration says of it stands under its own name.
        Task::Other => world.actions[a].meta = world.op_meta(r, action, 0).into(),
        _ => {}
    }
    Some(emit::plan_action(&world, a, Vec::new()))
}

impl World<'_> {
    /// The primitive of that name; of several instances the one that the node has, else the first.
    pub(crate) fn instance_meant(&self, name: &str, node: Option<NodeIx>) -> Option<RscIx> {
        let is_meant = |r: &RscIx| {
            let rsc = &self.rscs[*r];
            self.is_primitive(*r)
                && !rsc.removed
                && (rsc.id == name || facts::failcount_base(&rsc.id) == name)
        };
        let is_here = |r: &RscIx| node.is_some_and(|n| self.rscs[*r].running.contains(&n));
        let mut meant = (0..self.rscs.len()).filter(is_meant);
        let first = meant.next()?;
        let here = std::iter::once(first).chain(meant).find(is_here);
        Some(here.unwrap_or(first))
    }
}
