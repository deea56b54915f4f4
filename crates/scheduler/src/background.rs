//! Takes the fencing of a node out of a plan if its lease has ended and nothing waits for it, so that the transition can end.

use crate::observe::{Observed, Presence};
use crate::plan::{ActionKind, Plan};
use crate::resolve::Catalog;

/// Moves such actions to [`Plan::background`]. An ordering point takes the place of each.
pub(crate) fn separate(plan: &mut Plan, catalog: &Catalog, observed: &Observed) {
    let released = catalog.node_ids().filter(|it| {
        let node = observed.node(*it);
        node.is_fenced && node.presence == Presence::Offline && !node.leased.is_empty()
    });
    let released = Vec::from_iter(released.map(|it| catalog.node(it).name.as_str()));
    if released.is_empty() {
        return;
    }
    let mut is_awaited = vec![false; plan.actions.len()];
    let executed = plan
        .actions
        .iter()
        .filter(|it| !matches!(it.kind, ActionKind::Pseudo | ActionKind::Fence));
    let mut inputs = Vec::from_iter(executed.flat_map(|it| &it.inputs));
    while let Some(input) = inputs.pop() {
        if !std::mem::replace(&mut is_awaited[input.0 as usize], true) {
            inputs.extend(&plan.actions[input.0 as usize].inputs);
        }
    }
    for (action, is_awaited) in plan.actions.iter_mut().zip(is_awaited) {
        let is_released = action
            .node
            .as_deref()
            .is_some_and(|it| released.contains(&it));
        if action.kind == ActionKind::Fence && is_released && !is_awaited {
            plan.background.push(action.clone());
            action.kind = ActionKind::Pseudo;
        }
    }
}
