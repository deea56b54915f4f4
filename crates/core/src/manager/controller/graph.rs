//! Walking and editing the action graph of a plan. A set of actions is one flag for each action.

use quorate_scheduler::plan::{Action, ActionId, Plan};

/// All that `from` waits for, not looking beyond `barrier`.
pub(super) fn ancestors(plan: &Plan, from: &[bool], barrier: &[bool]) -> Vec<bool> {
    let inputs = |action: &Action| action.inputs.iter().map(|id| id.0 as usize).collect();
    let earlier: Vec<Vec<usize>> = plan.actions.iter().map(inputs).collect();
    descendants(&earlier, from, barrier)
}

/// Of each action, those that wait for it.
pub(super) fn followers(plan: &Plan) -> Vec<Vec<usize>> {
    let mut next: Vec<Vec<usize>> = vec![Vec::new(); plan.actions.len()];
    for (n, action) in plan.actions.iter().enumerate() {
        for input in &action.inputs {
            next[input.0 as usize].push(n);
        }
    }
    next
}

/// All that waits for `from`, not looking beyond `barrier`.
pub(super) fn descendants(next: &[Vec<usize>], from: &[bool], barrier: &[bool]) -> Vec<bool> {
    let mut found = from.to_vec();
    let mut work: Vec<usize> = (0..found.len()).filter(|n| found[*n]).collect();
    while let Some(n) = work.pop() {
        for then in &next[n] {
            if !found[*then] && !barrier[*then] {
                found[*then] = true;
                work.push(*then);
            }
        }
    }
    found
}

/// Removes actions; those that waited for them no longer do.
pub(super) fn without(plan: &mut Plan, gone: &[bool]) {
    let mut position = vec![None; gone.len()];
    let mut next = 0_u32;
    for (n, is_gone) in gone.iter().enumerate() {
        if !is_gone {
            position[n] = Some(ActionId(next));
            next += 1;
        }
    }
    let mut n = 0;
    plan.actions.retain(|_| {
        n += 1;
        !gone[n - 1]
    });
    for action in &mut plan.actions {
        action.inputs = action
            .inputs
            .iter()
            .filter_map(|input| position[input.0 as usize])
            .collect();
    }
}

/// Makes each `then` action wait for each `first` action, unless that would close a cycle.
pub(super) fn order(
    plan: &mut Plan,
    is_first: impl Fn(&Action) -> bool,
    is_then: impl Fn(&Action) -> bool,
) {
    let then: Vec<bool> = plan.actions.iter().map(is_then).collect();
    let later = descendants(&followers(plan), &then, &vec![false; then.len()]);
    let first: Vec<ActionId> = (0..)
        .map(ActionId)
        .zip(&plan.actions)
        .filter(|(id, action)| is_first(action) && !later[id.0 as usize])
        .map(|(id, _)| id)
        .collect();
    for (action, is_then) in plan.actions.iter_mut().zip(then) {
        if is_then {
            action.inputs.extend(&first);
        }
    }
}
