//! A promotion of what runs already does not wait for other instances to start.
//!
//! Pacemaker orders promotions after all starts of a clone. A host that comes back after its fencing, and whose
//! instance takes long to start, then holds up the service on the hosts that never failed. Here such starts wait for
//! the next transition.

use std::collections::BTreeSet;

use quorate_policy::plan::{Action, ActionId, ActionKind, Plan};

use crate::orders::{meta_of, primitive_of};

/// Takes the starts out that a possible promotion would wait for, with all that waits for them.
pub(super) fn promote_first(mut plan: Plan) -> Plan {
    let of_kind = |kind: ActionKind| -> BTreeSet<(&str, &str)> {
        let all = plan.actions.iter().filter(|action| action.kind == kind);
        all.filter_map(|action| Some((primitive_of(action)?, action.node.as_deref()?)))
            .collect()
    };
    let starts = of_kind(ActionKind::Start);
    let promotes = of_kind(ActionKind::Promote);
    let first: BTreeSet<&str> = promotes.difference(&starts).map(|(id, _)| *id).collect();
    let is_first = |action: &Action| primitive_of(action).is_some_and(|id| first.contains(id));
    let late: Vec<bool> = plan
        .actions
        .iter()
        .map(|action| {
            let tells_of_starts = action.kind == ActionKind::Notify
                && meta_of(action, "notify_operation") == Some("start")
                && meta_of(action, "notify_owed").is_none();
            is_first(action) && (action.kind == ActionKind::Start || tells_of_starts)
        })
        .collect();
    if !late.contains(&true) {
        return plan;
    }
    let starts_late = |action: &Action| {
        let place = primitive_of(action).zip(action.node.as_deref());
        is_first(action) && place.is_some_and(|place| starts.contains(&place))
    };
    let promoting: Vec<bool> = plan
        .actions
        .iter()
        .map(|action| {
            is_first(action) && action.kind == ActionKind::Promote && !starts_late(action)
        })
        .collect();
    // Without its start there is nothing to be promoted, watched or told anything, whatever else would come before that.
    let rests_on_start = |action: &Action| {
        let kinds = [ActionKind::Promote, ActionKind::Monitor, ActionKind::Notify];
        starts_late(action) && kinds.contains(&action.kind)
    };
    let nowhere = vec![false; plan.actions.len()];
    let next = followers(&plan);
    let needed = ancestors(&plan, &promoting, &late);
    let after = descendants(&next, &promoting, &nowhere);
    let behind = descendants(&next, &late, &nowhere);
    let cut: Vec<bool> = (plan.actions.iter().enumerate())
        .map(|(n, action)| late[n] || behind[n] && rests_on_start(action))
        .collect();
    // What else begins on its node after a start may need the instance beside it.
    let may_need = |n: usize| {
        let kinds = [
            ActionKind::Start,
            ActionKind::Promote,
            ActionKind::MigrateFrom,
        ];
        let begins = kinds.contains(&plan.actions[n].kind);
        begins && (after[n] || needed[n]) && behind[n] && !cut[n]
    };
    let may_need: Vec<usize> = (0..plan.actions.len()).filter(|n| may_need(*n)).collect();
    let mut beside = nowhere.clone();
    for (n, start) in plan.actions.iter().enumerate() {
        let is_beside = |then: &&usize| plan.actions[**then].node == start.node;
        if !late[n] || start.kind != ActionKind::Start || !may_need.iter().any(|n| is_beside(&n)) {
            continue;
        }
        let mut only = nowhere.clone();
        only[n] = true;
        let after_it = descendants(&next, &only, &nowhere);
        for then in may_need.iter().filter(is_beside) {
            beside[*then] |= after_it[*then];
        }
    }
    if (0..plan.actions.len()).any(|n| beside[n] && needed[n]) {
        // The promotion needs that, so it has to wait.
        return plan;
    }
    let put_off: Vec<bool> = (0..plan.actions.len())
        .map(|n| behind[n] && !cut[n] && !needed[n] && (!after[n] || beside[n]))
        .collect();
    // What follows the promotion, but something that is put off as well, is put off with that.
    let put_off = descendants(&next, &put_off, &cut);
    let gone: Vec<bool> = cut.iter().zip(&put_off).map(|(a, b)| *a || *b).collect();
    without(&mut plan, &gone);
    plan
}

/// All that `from` waits for, not looking beyond `barrier`.
fn ancestors(plan: &Plan, from: &[bool], barrier: &[bool]) -> Vec<bool> {
    let mut found = from.to_vec();
    let mut work: Vec<usize> = (0..found.len()).filter(|n| found[*n]).collect();
    while let Some(n) = work.pop() {
        for input in &plan.actions[n].inputs {
            let input = input.0 as usize;
            if !found[input] && !barrier[input] {
                found[input] = true;
                work.push(input);
            }
        }
    }
    found
}

/// Of each action, those that wait for it.
fn followers(plan: &Plan) -> Vec<Vec<usize>> {
    let mut next: Vec<Vec<usize>> = vec![Vec::new(); plan.actions.len()];
    for (n, action) in plan.actions.iter().enumerate() {
        for input in &action.inputs {
            next[input.0 as usize].push(n);
        }
    }
    next
}

/// All that waits for `from`, not looking beyond `barrier`.
fn descendants(next: &[Vec<usize>], from: &[bool], barrier: &[bool]) -> Vec<bool> {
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

fn without(plan: &mut Plan, gone: &[bool]) {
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

#[cfg(test)]
pub(super) mod tests {
    use quorate_policy::plan::{Reason, ResourceRef};

    use super::*;

    pub(in super::super) fn action(kind: ActionKind, node: &str, inputs: &[u32]) -> Action {
        let resource = ResourceRef {
            id: "db".to_owned(),
            instance: "db".to_owned(),
            class: "ocf".to_owned(),
            provider: None,
            agent: "galera".to_owned(),
        };
        Action {
            kind,
            key: String::new(),
            resource: Some(resource),
            node: Some(node.to_owned()),
            router: None,
            inputs: inputs.iter().copied().map(ActionId).collect(),
            parameters: Vec::new(),
            meta: Vec::new(),
            timeout_ms: 0,
            interval_ms: 0,
            expected_rc: 0,
            failure_is_harmless: false,
            priority: 0,
            reason: Reason::default(),
        }
    }

    pub(in super::super) fn of(id: &str, mut action: Action) -> Action {
        let resource = action.resource.as_mut().expect("one");
        id.clone_into(&mut resource.id);
        action
    }

    /// Seeds 1798238007420, 1798238017094: the promotion needed another resource, and that was started without the instance beside it.
    #[test]
    fn a_start_is_not_put_off_that_the_promotion_needs_by_way_of_another_resource() {
        for (node, count) in [("n2", 3), ("n3", 2)] {
            let plan = Plan {
                actions: vec![
                    action(ActionKind::Start, "n2", &[]),
                    of("fs", action(ActionKind::Start, node, &[0])),
                    action(ActionKind::Promote, "n1", &[1]),
                ],
                ..Plan::default()
            };
            assert_eq!(promote_first(plan).actions.len(), count, "{node}");
        }
    }

    /// Several are to be promoted, and the instance on n2 has died: its promotion was carried out before it had been started. Whether
    /// it has to wait for the other one (`ordered`) or not.
    #[test]
    fn who_starts_later_is_promoted_later() {
        for of_n2 in [&[0][..], &[0, 1]] {
            let plan = Plan {
                actions: vec![
                    action(ActionKind::Start, "n2", &[]),
                    action(ActionKind::Promote, "n1", &[0]),
                    action(ActionKind::Promote, "n2", of_n2),
                    action(ActionKind::Monitor, "n1", &[1]),
                    action(ActionKind::Monitor, "n2", &[2]),
                ],
                ..Plan::default()
            };
            let plan = promote_first(plan);
            let left: Vec<_> = plan
                .actions
                .iter()
                .map(|left| (left.kind, left.node.as_deref(), &left.inputs[..]))
                .collect();
            let expected = [
                (ActionKind::Promote, Some("n1"), &[][..]),
                (ActionKind::Monitor, Some("n1"), &[ActionId(0)]),
            ];
            assert_eq!(left, expected);
        }
    }

    /// It runs nowhere there by then: RabbitMQ's agent starts the broker when it hears of a promotion.
    #[test]
    fn who_starts_later_hears_of_no_promotion() {
        let plan = Plan {
            actions: vec![
                action(ActionKind::Start, "n2", &[]),
                action(ActionKind::Notify, "n1", &[0]),
                action(ActionKind::Notify, "n2", &[0]),
                action(ActionKind::Promote, "n1", &[1, 2]),
                action(ActionKind::Notify, "n2", &[3]),
            ],
            ..Plan::default()
        };
        let left: Vec<_> = promote_first(plan).actions;
        let left: Vec<_> = left
            .iter()
            .map(|left| (left.kind, left.node.as_deref()))
            .collect();
        let expected = [
            (ActionKind::Notify, Some("n1")),
            (ActionKind::Promote, Some("n1")),
        ];
        assert_eq!(left, expected);
    }

    /// The application needs the database beside it; what needs the application on n2 waits as well, and what is on n1 does not.
    #[test]
    fn what_needs_the_instance_beside_it_starts_after_it() {
        let plan = Plan {
            actions: vec![
                action(ActionKind::Start, "n2", &[]),
                action(ActionKind::Promote, "n1", &[0]),
                action(ActionKind::Promote, "n2", &[0]),
                of("app", action(ActionKind::Start, "n1", &[1, 2])),
                of("app", action(ActionKind::Start, "n2", &[1, 2])),
                of("web", action(ActionKind::Start, "n1", &[4])),
            ],
            ..Plan::default()
        };
        let left: Vec<_> = promote_first(plan).actions;
        let left: Vec<_> = left
            .iter()
            .map(|left| (left.kind, left.node.as_deref(), primitive_of(left)))
            .collect();
        let expected = [
            (ActionKind::Promote, Some("n1"), Some("db")),
            (ActionKind::Start, Some("n1"), Some("app")),
        ];
        assert_eq!(left, expected);
    }

    /// A service needs the promotion and a web server, which needs all databases: it was started before that web server.
    #[test]
    fn what_needs_more_than_the_promotion_waits_for_all_of_it() {
        let plan = Plan {
            actions: vec![
                action(ActionKind::Start, "n2", &[]),
                action(ActionKind::Promote, "n1", &[0]),
                of("web", action(ActionKind::Start, "n1", &[0])),
                of("address", action(ActionKind::Start, "n1", &[1])),
                of("service", action(ActionKind::Start, "n1", &[1, 2])),
            ],
            ..Plan::default()
        };
        let left: Vec<_> = promote_first(plan).actions;
        let left: Vec<_> = left
            .iter()
            .map(|left| (left.kind, primitive_of(left)))
            .collect();
        let expected = [
            (ActionKind::Promote, Some("db")),
            (ActionKind::Start, Some("address")),
        ];
        assert_eq!(left, expected);
    }
}
