//! When a promotion may begin.
//!
//! A promotion follows all probes and starts of its clone, because each of them may set a promotion score. There is one exception. A
//! host that comes back from its fencing, and whose instance takes long to start, would hold up the service on the hosts that never
//! failed. Its start waits for the next transition, as if the host had come back a moment later.

use std::collections::BTreeSet;

use quorate_scheduler::plan::{Action, ActionKind, Plan};

use super::graph::{ancestors, descendants, followers, order, without};
use super::related::{Related, Top};
use crate::api::event::NOT_RUNNING;
use crate::base::ids::base;
use crate::manager::orders::{is_promotable, meta_of, primitive_of};
use crate::state::ClusterState;
use crate::state::facts::member_named;

/// Takes the starts on returning hosts out that a promotion would wait for, with all that waits for them.
pub(super) fn promote_first(plan: Plan, state: &ClusterState) -> Plan {
    defer_starts(plan, |start, candidates| {
        returns_from_fencing(start, candidates, state)
    })
}

/// `may_wait` judges a start, given the nodes whose running instances are to be promoted. All starts of a clone wait, or none.
fn defer_starts(mut plan: Plan, may_wait: impl Fn(&Action, &[&str]) -> bool) -> Plan {
    let of_kind = |kind: ActionKind| -> BTreeSet<(&str, &str)> {
        let all = plan.actions.iter().filter(|action| action.kind == kind);
        all.filter_map(|action| Some((primitive_of(action)?, action.node.as_deref()?)))
            .collect()
    };
    let starts = of_kind(ActionKind::Start);
    let promotes = of_kind(ActionKind::Promote);
    let mut first: BTreeSet<&str> = promotes.difference(&starts).map(|(id, _)| *id).collect();
    first.retain(|clone| {
        let candidates = promotes.difference(&starts).filter(|(id, _)| id == clone);
        let candidates: Vec<&str> = candidates.map(|(_, node)| *node).collect();
        let all = plan.actions.iter();
        all.filter(|it| it.kind == ActionKind::Start && primitive_of(it) == Some(clone))
            .all(|start| may_wait(start, &candidates))
    });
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
    super::notices::announce_only_planned(&mut plan);
    plan
}

/// Whether a start may wait for a promotion: it is the first one on a host that was fenced while the candidates were already running.
fn returns_from_fencing(start: &Action, candidates: &[&str], state: &ClusterState) -> bool {
    let last_change = |node: &str| {
        let status = state.node(member_named(state, node)?)?;
        let records = status.resources.iter();
        let records = records.filter(|(id, _)| Some(base(id)) == primitive_of(start));
        let operations = records.flat_map(|(_, record)| record.operations.values());
        let is_probe_of_stopped = |operation: &str, rc| operation == "monitor" && rc == NOT_RUNNING;
        operations
            .filter(|it| it.interval_ms == 0 && !is_probe_of_stopped(&it.operation, it.rc))
            .map(|it| it.changed_wall_ms)
            .max()
    };
    let Some(node) = start.node.as_deref() else {
        return false;
    };
    let mut fencings = state.fencing.iter().rev();
    let fenced = fencings.find(|record| {
        Some(&record.target) == member_named(state, node)
            && record.action != "on"
            && record.outcome.is_confirmed()
    });
    fenced.is_some_and(|fenced| {
        let ran_before = |node: &&str| last_change(node).is_some_and(|at| at < fenced.wall_ms);
        last_change(node).is_none() && candidates.iter().all(ran_before)
    })
}

/// A promotion waits for the probes of its clone: a probe may set a promotion score, or find an instance that is promoted.
pub(super) fn after_probes(plan: &mut Plan, related: &Related<'_>) {
    let clone_of = |action: &Action| related.top_of(primitive_of(action)?);
    let of_kind = |kind: ActionKind| -> BTreeSet<Top> {
        let all = plan.actions.iter().filter(|action| action.kind == kind);
        all.filter(|it| is_promotable(it))
            .filter_map(clone_of)
            .collect()
    };
    for clone in &of_kind(ActionKind::Probe) & &of_kind(ActionKind::Promote) {
        let is_its = |action: &Action| clone_of(action) == Some(clone);
        let promotes = |action: &Action| {
            action.kind == ActionKind::Promote
                || action.kind == ActionKind::Notify
                    && meta_of(action, "notify_type") == Some("pre")
                    && meta_of(action, "notify_operation") == Some("promote")
        };
        order(
            plan,
            |first| first.kind == ActionKind::Probe && is_its(first),
            |then| promotes(then) && is_its(then),
        );
    }
}

#[cfg(test)]
pub(super) mod tests {
    use quorate_scheduler::plan::{ActionId, Reason, ResourceRef};

    use super::*;

    fn promote_first(plan: Plan) -> Plan {
        defer_starts(plan, |_, _| true)
    }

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
