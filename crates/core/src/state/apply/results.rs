//! Results of agents: the history of a node's operations, its fail counts, and who holds what.

use quorate_model::status::CANCELLED;

use super::nodes::device_is_back;
use super::{Change, migrations, owed, void};
use crate::api::event::{Outcome, PROMOTED};
use crate::api::reason::Refusal;
use crate::api::report::{FailureWeight, Report};
use crate::base::bounds::push_bounded;
use crate::base::ids::{Incarnation, NodeName};
use crate::base::seeded::{self, Bug};
use crate::base::shared::Shared;
use crate::state::facts;
use crate::state::{
    Certificate, ClusterState, Holder, NodeStatus, OpRecord, RECENT_MAX, ResourceRecord,
};

pub(crate) fn results(
    state: &mut ClusterState,
    node: NodeName,
    incarnation: Incarnation,
    reports: Vec<Report>,
) -> Vec<Change> {
    let Some(status) = state.nodes.get_mut(&node) else {
        return void(Refusal::Stale);
    };
    if status.incarnation.boot != incarnation.boot {
        return void(Refusal::Stale);
    }
    // One that was on its way all the while may say that something was found running there: it is no more.
    let is_dead = |certificate: &Certificate| certificate.boot == incarnation.boot;
    if status.certificate.as_ref().is_some_and(is_dead) {
        return void(Refusal::Stale);
    }
    let mut last = 0;
    let mut changes = Vec::new();
    for report in reports {
        last = last.max(report.number);
        let Some(status) = state.nodes.get_mut(&node) else {
            break;
        };
        if status.report_session == report.session && report.number <= status.last_report {
            continue;
        }
        status.report_session = report.session;
        status.last_report = report.number;
        if !report.action.is_empty() {
            if status.recent.contains(&report.action) {
                continue;
            }
            push_bounded(&mut status.recent, RECENT_MAX, report.action.clone());
        }
        let mut report = believed(report);
        migrations::correct(state, &node, &mut report);
        let Some(status) = state.nodes.get_mut(&node) else {
            break;
        };
        record_history(status, &report);
        if has_failed(&report, "start") && seeded::has(Bug::FailedStartReleases) {
            record_history(status, &nothing_left(&report));
        }
        migrations::are_earlier(state, &node, &report);
        owed::happened(state, &node, &report);
        record_holder(state, &node, incarnation, &report);
        let is_device = report.class == "stonith" && report.operation == "start";
        if is_device && !has_failed(&report, "start") {
            changes.extend(device_is_back(state, &report.resource));
        }
    }
    changes.push(Change::Results(node, incarnation, last));
    changes
}

fn has_failed(report: &Report, operation: &str) -> bool {
    report.operation == operation && report.result.outcome != Outcome::Exited(0)
}

/// The report, but for a seeded bug that takes a failed stop for one that worked.
fn believed(mut report: Report) -> Report {
    if has_failed(&report, "stop") && seeded::has(Bug::FailedStopReleases) {
        report.result.outcome = Outcome::Exited(0);
    }
    report
}

/// Only a seeded bug believes that of a failed start.
fn nothing_left(start: &Report) -> Report {
    let mut stop = start.clone();
    stop.operation = "stop".to_owned();
    stop.key = format!("{}_stop_0", start.resource);
    stop.failure = FailureWeight::None;
    stop.result.outcome = Outcome::Exited(0);
    stop
}

/// Exit code and status as the history has them.
#[must_use]
pub fn rc_and_status(outcome: Outcome) -> (i32, i32) {
    match outcome {
        Outcome::Exited(rc) => (rc, 0),
        Outcome::TimedOut => (1, 2),
        Outcome::NotRun => (5, 4),
        Outcome::Lost => (193, -1),
    }
}

/// Whether a call ended otherwise than was expected of it.
pub(crate) fn is_failure(outcome: Outcome, expected_rc: i32) -> bool {
    let (rc, status) = rc_and_status(outcome);
    status != 0 || undegraded(rc) != expected_rc
}

/// A service that works, though not as well as it should, has not failed: its agent says so with a code of its own.
pub(crate) fn undegraded(rc: i32) -> i32 {
    match rc {
        190 => 0,
        191 => PROMOTED,
        other => other,
    }
}

/// Adds the result of an operation to a node's history and fail counts.
pub fn record_history(status: &mut NodeStatus, report: &Report) {
    if matches!(
        report.operation.as_str(),
        "notify" | "meta-data" | "validate-all"
    ) {
        return;
    }
    if report.operation == "cancel" {
        if let Some(resource) = status.resources.get_mut(&report.resource) {
            resource.operations.remove(&report.key);
            // Its failure stays, and would pass for a monitor that has to be cancelled.
            let failure = format!("{}_last_failure_0", report.resource);
            if let Some(failure) = resource.operations.get_mut(&failure)
                && failure.key == report.key
            {
                failure.migration = vec![(CANCELLED.to_owned(), "true".to_owned())];
            }
        }
        return;
    }
    let (rc, op_status) = rc_and_status(report.result.outcome);
    let has_failed = is_failure(report.result.outcome, report.expected_rc);
    status.next_call += 1;
    let call_id = status.next_call;
    if let Some(name) = failure_name(report) {
        let key = format!("fail-count-{name}");
        let count = match report.failure {
            FailureWeight::Infinite => "INFINITY".to_owned(),
            _ => add_score(status.transient.get(&key).map(String::as_str), 1),
        };
        status.transient.insert(key, count);
        let when = (report.wall_ms / 1_000).to_string();
        status
            .transient
            .insert(format!("last-failure-{name}"), when);
    }
    let resource = status.resources.entry(report.resource.clone()).or_default();
    let is_absent =
        report.operation == "monitor" && report.interval_ms == 0 && (rc, op_status) == (7, 0);
    if std::mem::take(&mut resource.is_outdated) && is_absent && !has_failed {
        // It is as the history says. In the place of its stop this would take the failure's consequences away.
        return;
    }
    resource.class.clone_from(&report.class);
    resource.provider.clone_from(&report.provider);
    resource.agent.clone_from(&report.agent);
    let id = &report.resource;
    let (operation, key) = match report.operation.as_str() {
        // It stands for the start or promotion that it saves: what changes from now on is compared with it.
        "reload" | "reload-agent" if !has_failed => {
            let last = resource.operations.get(&format!("{id}_last_0"));
            let is_promoted = last.is_some_and(|last| {
                last.operation == "promote"
                    || last.operation == "monitor" && undegraded(last.rc) == PROMOTED
            });
            let operation = if is_promoted { "promote" } else { "start" };
            (operation.to_owned(), format!("{id}_{operation}_0"))
        }
        operation => (operation.to_owned(), report.key.clone()),
    };
    let record = OpRecord {
        key,
        operation,
        call_id,
        rc,
        status: op_status,
        interval_ms: report.interval_ms,
        transition_key: report.transition_key.clone(),
        exit_reason: report.result.exit_reason.clone(),
        changed_wall_ms: report.wall_ms,
        took_ms: report.result.took_ms,
        digests: report.result.digests.clone(),
        output: if has_failed {
            report.result.output.clone()
        } else {
            String::new()
        },
        migration: report.migration.clone(),
    };
    let record = Shared::from(record);
    keep_start(resource, report, has_failed);
    let other_role = match report.operation.as_str() {
        "demote" => Some(PROMOTED),
        "promote" => Some(0),
        _ => None,
    };
    if let Some(other_role) = other_role {
        // The node has ended its monitors: if it has that role again, they are ordered again.
        let failure = format!("{id}_last_failure_0");
        resource.operations.retain(|key, operation| {
            operation.interval_ms == 0 || operation.rc != other_role || *key == failure
        });
    }
    if matches!(report.operation.as_str(), "stop" | "start") && !has_failed {
        resource.restart_for = None;
    }
    if report.operation == "stop" && !has_failed {
        // Its monitors have ended; what failed is still to be told. Where it has migrated to, the holders say.
        let failure = format!("{id}_last_failure_0");
        resource.operations.retain(|key, operation| {
            let is_well = matches!(undegraded(operation.rc), 0 | PROMOTED);
            let is_over =
                operation.interval_ms > 0 && is_well || operation.operation.starts_with("migrate_");
            !is_over || *key == failure
        });
    }
    if is_absent {
        // No stop will follow here, which would take it away: the migration would count as broken off wherever the resource runs.
        let departure = format!("{id}_migrate_to_0");
        if resource.operations.contains_key(&departure) && !seeded::has(Bug::DepartureKept) {
            resource.operations.remove(&departure);
        }
    }
    if has_failed {
        let key = format!("{id}_last_failure_0");
        resource.operations.insert(key, record.clone());
        if report.interval_ms == 0 {
            resource.operations.insert(format!("{id}_last_0"), record);
        }
    } else if report.interval_ms > 0 || report.operation.starts_with("migrate_") {
        resource.operations.insert(report.key.clone(), record);
        // A failure that counts no more was kept only as the last thing that was known.
        let key = format!("{id}_last_failure_0");
        let is_forgiven = resource.operations.get(&key).is_some_and(|failure| {
            let operation = format!("{}_{}", failure.operation, failure.interval_ms);
            let count = format!("fail-count-{id}#{operation}");
            failure.key == report.key && !status.transient.contains_key(&count)
        });
        if is_forgiven {
            resource.operations.remove(&key);
        }
    } else {
        resource.operations.insert(format!("{id}_last_0"), record);
    }
}

/// A promotion or a demotion takes the place of the start in the history, and is called with what is configured by then. What the service
/// runs with is compared all the same: it may have been changed just before. So it is with a live migration that has failed: when that
/// failure has expired the service counts as running, as it was started.
fn keep_start(resource: &mut ResourceRecord, report: &Report, has_failed: bool) {
    let id = &report.resource;
    let key = format!("{id}_start_0");
    match (report.operation.as_str(), has_failed) {
        ("promote" | "demote", _) | ("migrate_to", true) => {
            let last = resource.operations.get(&format!("{id}_last_0")).cloned();
            let is_well = |last: &Shared<OpRecord>| {
                let runs = last.operation != "stop" && matches!(undegraded(last.rc), 0 | PROMOTED);
                last.status == 0 && runs
            };
            if let Some(mut last) = last.filter(is_well) {
                if last.operation != "start" {
                    // A probe has found it, or it was reloaded while promoted: either stands for the start.
                    last.key.clone_from(&key);
                    last.operation = "start".to_owned();
                    last.rc = 0;
                    last.transition_key = "0:0:0:kept".to_owned();
                }
                resource.operations.entry(key).or_insert(last);
            }
        }
        (_, false) if report.interval_ms == 0 => {
            resource.operations.remove(&key);
        }
        _ => {}
    }
}

fn failure_name(report: &Report) -> Option<String> {
    if report.failure == FailureWeight::None {
        return None;
    }
    let (resource, operation, interval) = (&report.resource, &report.operation, report.interval_ms);
    Some(format!("{resource}#{operation}_{interval}"))
}

/// A failure whose count is taken back keeps the resource away no longer. What is the last that is known of it stays:
/// a resource that was found dead must not look alive. Tells whether something was forgotten.
pub(super) fn forgive(status: &mut NodeStatus, counted: &str) -> bool {
    let name = counted.strip_prefix("fail-count-");
    let Some((id, operation)) = name.and_then(|name| name.rsplit_once('#')) else {
        return false;
    };
    let Some(resource) = status.resources.get_mut(id) else {
        return false;
    };
    let key = format!("{id}_last_failure_0");
    let last = resource.operations.get(&format!("{id}_last_0"));
    let is_over = resource.operations.get(&key).is_some_and(|failure| {
        let again = resource.operations.get(&failure.key);
        let mut later = last.into_iter().chain(again);
        format!("{}_{}", failure.operation, failure.interval_ms) == operation
            && later.any(|later| later.call_id > failure.call_id)
    });
    if is_over {
        resource.operations.remove(&key);
    }
    is_over
}

/// Adds to a number as node attributes hold it; infinity stays.
#[must_use]
pub fn add_score(value: Option<&str>, add: i64) -> String {
    const INFINITE: i64 = 1_000_000;
    let now = match value {
        Some("INFINITY" | "+INFINITY") => INFINITE,
        Some("-INFINITY") => -INFINITE,
        Some(text) => text.parse().unwrap_or(0),
        None => 0,
    };
    match now.saturating_add(add) {
        sum if sum >= INFINITE => "INFINITY".to_owned(),
        sum if sum <= -INFINITE => "-INFINITY".to_owned(),
        sum => sum.to_string(),
    }
}

/// A stop or a probe that finds nothing ends the holding; whatever else was found running begins it.
fn record_holder(
    state: &mut ClusterState,
    node: &NodeName,
    incarnation: Incarnation,
    report: &Report,
) {
    if report.class == "stonith" || matches!(report.operation.as_str(), "cancel" | "notify") {
        return;
    }
    let (rc, op_status) = rc_and_status(report.result.outcome);
    let is_probe = report.operation == "monitor" && report.interval_ms == 0;
    let is_stopped =
        op_status == 0 && ((report.operation == "stop" && rc == 0) || (is_probe && rc == 7));
    let is_believed = has_failed(report, "start") && seeded::has(Bug::FailedStartReleases);
    let is_promoted =
        op_status == 0 && report.operation == "monitor" && matches!(rc, PROMOTED | 9 | 191);
    migrations::source_has_spoken(state, node, report);
    if migrations::is_too_early(state, node, report) {
        return;
    }
    let nodes = state.holders.entry(report.resource.clone()).or_default();
    if is_stopped || is_believed {
        nodes.remove(node);
    } else if let Some(holder) = nodes.get_mut(node) {
        // A probe that found it answers what an intent that was never begun left open.
        if holder.action == report.action || is_probe {
            holder.is_open = false;
            holder.source = None;
        }
        // A recurring monitor may be wrong, and is not believed that it is not.
        let is_unpromoted =
            (op_status, undegraded(rc)) == (0, 0) && (is_probe || report.operation == "demote");
        holder.may_be_promoted =
            is_promoted || holder.may_be_promoted && (holder.is_open || !is_unpromoted);
    } else if is_probe && !facts::cannot_look(rc) {
        let holder = Holder {
            boot: incarnation.boot,
            action: "probe".to_owned(),
            index: state.applied,
            may_be_promoted: is_promoted,
            ..Holder::default()
        };
        nodes.insert(node.clone(), holder);
    }
    if nodes.is_empty() {
        state.holders.remove(&report.resource);
    }
}

#[cfg(test)]
mod tests {
    use super::super::forget;
    use super::*;
    use crate::api::event::{AgentResult, Digests};
    use crate::base::ids::{LogIndex, Session};
    use crate::state::Presence;
    use crate::state::entry::Intent;
    use crate::state::marks::OF_NOBODY;

    fn report(operation: &str, interval_ms: u64, rc: i32, digest: &str) -> Report {
        Report {
            number: 0,
            action: String::new(),
            resource: "db".to_owned(),
            class: "ocf".to_owned(),
            provider: None,
            agent: "Dummy".to_owned(),
            key: format!("db_{operation}_{interval_ms}"),
            operation: operation.to_owned(),
            interval_ms,
            transition_key: String::new(),
            expected_rc: rc,
            result: AgentResult {
                outcome: Outcome::Exited(rc),
                exit_reason: String::new(),
                output: String::new(),
                took_ms: 1,
                digests: Some(Digests {
                    all: digest.to_owned(),
                    ..Digests::default()
                }),
            },
            wall_ms: 0,
            failure: FailureWeight::None,
            migration: Vec::new(),
            session: Session(1),
        }
    }

    /// The plan doubts a failure that has expired, and has the monitor run again: when that is well nothing is left to be doubted.
    #[test]
    fn a_failure_that_counts_no_more_ends_with_the_next_success() {
        let count = "fail-count-db#monitor_10000";
        for is_forgiven_first in [true, false] {
            let mut status = NodeStatus::default();
            record_history(&mut status, &report("start", 0, 0, ""));
            let mut failed = report("monitor", 10_000, 7, "");
            failed.expected_rc = 0;
            failed.failure = FailureWeight::One;
            record_history(&mut status, &failed);
            let has_failed = |status: &NodeStatus| {
                let operations = &status.resources["db"].operations;
                operations.contains_key("db_last_failure_0")
            };
            let forgives = |status: &mut NodeStatus| {
                status.transient.remove(count).expect("it was counted");
                forgive(status, count);
            };
            if is_forgiven_first {
                forgives(&mut status);
                assert!(has_failed(&status), "it must not look alive");
            }
            record_history(&mut status, &report("monitor", 10_000, 0, ""));
            if !is_forgiven_first {
                assert!(has_failed(&status), "it counts");
                forgives(&mut status);
            }
            assert!(!has_failed(&status));
        }
    }

    /// The scheduler compares parameters with those of starts and promotions, not of reloads.
    #[test]
    fn a_reload_stands_for_what_it_saves() {
        for (before, key) in [("start", "db_start_0"), ("promote", "db_promote_0")] {
            let mut status = NodeStatus::default();
            record_history(&mut status, &report(before, 0, 0, "old"));
            record_history(&mut status, &report("reload-agent", 0, 0, "new"));
            let last = &status.resources["db"].operations["db_last_0"];
            let digest = last.digests.as_ref().map(|digests| digests.all.as_str());
            assert_eq!(
                (last.operation.as_str(), last.key.as_str(), digest),
                (before, key, Some("new"))
            );
        }
        // A look that found it promoted says so as well.
        let mut status = NodeStatus::default();
        record_history(&mut status, &report("monitor", 0, 8, "old"));
        record_history(&mut status, &report("reload-agent", 0, 0, "new"));
        assert_eq!(
            status.resources["db"].operations["db_last_0"].operation,
            "promote"
        );
    }

    /// Seed 954: its parameters were changed, it was demoted for that, and then the leader lost the node for a moment. The next plan saw a
    /// demotion, called with what was configured, and had it promoted again with what it was started with.
    #[test]
    fn what_it_was_started_with_is_known_until_it_is_started_anew() {
        let known = |status: &NodeStatus| {
            let start = status.resources["db"].operations.get("db_start_0")?;
            Some(start.digests.clone()?.all)
        };
        let mut status = NodeStatus::default();
        record_history(&mut status, &report("start", 0, 0, "old"));
        for (operation, digest) in [("promote", "old"), ("demote", "new"), ("promote", "new")] {
            record_history(&mut status, &report(operation, 0, 0, digest));
            assert_eq!(known(&status).as_deref(), Some("old"), "{operation}");
        }
        for operation in ["reload-agent", "stop", "start"] {
            let mut status = status.clone();
            record_history(&mut status, &report(operation, 0, 0, "new"));
            assert_eq!(known(&status), None, "{operation}");
        }
    }

    /// Seed 1798254662739: the failure expired, and it migrated with its old parameters, of which nobody knew any more.
    #[test]
    fn a_failed_migration_leaves_what_it_was_started_with() {
        let mut status = NodeStatus::default();
        record_history(&mut status, &report("start", 0, 0, "old"));
        let mut failed = report("migrate_to", 0, 1, "new");
        failed.expected_rc = 0;
        record_history(&mut status, &failed);
        let start = &status.resources["db"].operations["db_start_0"];
        assert_eq!(start.digests.as_ref().expect("digests").all, "old");
    }

    /// A probe found it promoted, or it was reloaded meanwhile: what it runs with is compared in the same way.
    #[test]
    fn what_was_found_running_counts_as_started() {
        for before in [
            &[("monitor", 8)][..],
            &[("promote", 0), ("reload-agent", 0)],
        ] {
            let mut status = NodeStatus::default();
            for (operation, rc) in before {
                record_history(&mut status, &report(operation, 0, *rc, "old"));
            }
            record_history(&mut status, &report("demote", 0, 0, "new"));
            let start = &status.resources["db"].operations["db_start_0"];
            let digest = start.digests.as_ref().map(|digests| digests.all.as_str());
            assert_eq!((start.operation.as_str(), start.rc), ("start", 0));
            assert_eq!(digest, Some("old"));
        }
    }

    /// Seed 1798306484483: the clone was configured again before it had stopped, and nobody heard of that promotion.
    #[test]
    fn what_happens_to_a_deleted_clone_is_owed_to_its_other_instances() {
        let plain = "primitive db ocf:heartbeat:mysql\nclone all db\n";
        for (text, runs_on, is_owed) in [("", "n2", true), ("", "n1", false), (plain, "n2", false)]
        {
            let mut state = ClusterState {
                configuration: crate::state::document::derive(text),
                ..ClusterState::default()
            };
            let found = report("monitor", 0, 0, "old");
            record_holder(&mut state, &runs_on.into(), Incarnation::default(), &found);
            owed::happened(&mut state, &"n1".into(), &report("promote", 0, 0, "old"));
            assert_eq!(state.owed.len(), usize::from(is_owed), "{text} {runs_on}");
        }
    }

    #[test]
    fn the_end_of_a_node_is_owed_to_a_deleted_clone_until_that_is_configured_without_notify() {
        let plain = "primitive db ocf:heartbeat:mysql\nclone all db\n";
        let told = "primitive db ocf:heartbeat:mysql\nclone all db meta notify=true\n";
        for (text, is_awaited) in [("", true), (told, true), (plain, false)] {
            let mut state = ClusterState::default();
            for node in ["n1", "n2"] {
                let found = report("monitor", 0, 0, "old");
                state.nodes.insert(node.into(), NodeStatus::default());
                record_holder(&mut state, &node.into(), Incarnation::default(), &found);
            }
            owed::ended(&mut state, &"n1".into(), &std::collections::BTreeSet::new());
            let notice = state.owed.first().expect("its stop").clone();
            state.configuration = crate::state::document::derive(text);
            owed::heard(&mut state, notice);
            assert_eq!(state.owed.len(), usize::from(is_awaited), "{text}");
        }
    }

    #[test]
    fn what_is_owed_to_a_deleted_clone_leaves_room_for_others() {
        let mut state = ClusterState::default();
        let found = report("monitor", 0, 0, "old");
        record_holder(&mut state, &"n0".into(), Incarnation::default(), &found);
        for number in 1..=600 {
            let node = NodeName(format!("n{number}"));
            owed::happened(&mut state, &node, &report("start", 0, 0, "old"));
        }
        assert_eq!(state.owed.len(), 500);
        owed::happened(&mut state, &"n1".into(), &report("stop", 0, 0, "old"));
        let of_first = state.owed.iter().filter(|owed| owed.node.0 == "n1");
        let told: Vec<&str> = of_first.map(|owed| owed.operation.as_str()).collect();
        assert_eq!(told, ["stop"], "its start is no news any more");
    }

    /// Seed 1798122170273: its parameters changed while it was on its way, and it ran on with the old ones for good. Seed 5003272: a probe had
    /// found it running before. Seeds 1798226010695, 5300: its source was cleaned up, or fenced, while it was on its way.
    #[test]
    fn what_has_migrated_runs_with_what_it_was_started_with() {
        for begun in ["start", "monitor"] {
            for found in ["migrate_from", "monitor"] {
                arrives_with_old_parameters(begun, found);
            }
        }
    }

    /// Seed 1798226441583: its target was fenced, and its source looked at. It was restarted for ever.
    #[test]
    fn a_departure_is_forgotten_where_nothing_is_found_any_more() {
        for (found, is_known) in [(0, true), (7, false)] {
            let mut home = NodeStatus::default();
            record_history(&mut home, &report("migrate_to", 0, 0, "same"));
            record_history(&mut home, &report("monitor", 0, found, "same"));
            let known = &home.resources["db"].operations;
            assert_eq!(known.contains_key("db_migrate_to_0"), is_known);
        }
    }

    #[test]
    #[should_panic = "assertion"]
    fn a_careless_version_keeps_the_departure() {
        let _bug = crate::base::seeded::Careless::with(crate::base::seeded::Bug::DepartureKept);
        a_departure_is_forgotten_where_nothing_is_found_any_more();
    }

    fn arrives_with_old_parameters(begun: &str, found: &str) {
        let (source, target) = (NodeName::from("n1"), NodeName::from("n2"));
        let mut state = ClusterState::default();
        let mut home = NodeStatus {
            presence: Presence::Online,
            ..NodeStatus::default()
        };
        let incarnation = home.incarnation;
        state.nodes.insert(target.clone(), home.clone());
        record_history(&mut home, &report(begun, 0, 0, "old"));
        state.nodes.insert(source.clone(), home);
        let intent = Intent {
            action: "2.1.1".to_owned(),
            resource: "db".to_owned(),
            node: target.clone(),
            boot: incarnation.boot,
            is_exclusive: true,
            source: Some(source.clone()),
            is_source_done: false,
            may_be_promoted: false,
        };
        let term = crate::base::ids::Term(2);
        super::super::intents_stand(&mut state, LogIndex(1), term, term, vec![intent]);
        state.nodes.remove(&source);
        let steps = [
            (found, "old"),
            ("monitor", "old"),
            ("monitor", OF_NOBODY),
            ("reload", "new"),
            ("monitor", "new"),
        ];
        for (number, (operation, digest)) in (1..).zip(steps) {
            let said = if digest == OF_NOBODY { digest } else { "new" };
            let mut told = report(operation, 0, 0, said);
            (told.number, told.action) = (number, format!("2.1.{number}"));
            results(&mut state, target.clone(), incarnation, vec![told]);
            // It has arrived: whatever becomes of n1 says nothing of it any more.
            let holder = &state.holders["db"][&target];
            assert_eq!((holder.is_open, &holder.source), (false, &None));
            let known = state.nodes[&target].resources["db"].operations.values();
            let last = known.max_by_key(|known| known.call_id).expect("a result");
            assert_eq!(last.digests.as_ref().expect("digests").all, digest);
        }
    }

    /// Seed 1798141303395: its parameters were changed, and its failures cleaned up. The monitor that ran on spoke before anybody had looked, and
    /// was all that plans went by: it ran on with the old parameters for good.
    #[test]
    fn after_a_cleanup_a_monitor_alone_is_no_look() {
        let node = NodeName::from("n1");
        for what in [None, Some("db".to_owned())] {
            let mut state = ClusterState::default();
            let home = NodeStatus {
                presence: Presence::Online,
                ..NodeStatus::default()
            };
            state.nodes.insert(node.clone(), home);
            let says = |state: &mut ClusterState, number, interval_ms| {
                let mut report = report("monitor", interval_ms, 0, "old");
                report.number = number;
                results(state, node.clone(), Incarnation::default(), vec![report]);
                crate::state::probes::to_probe(state, &[]).len()
            };
            assert_eq!(says(&mut state, 1, 0), 0);
            let all = [(node.clone(), what)];
            forget(&mut state, LogIndex(1), &all, String::new(), 0);
            assert_eq!(says(&mut state, 2, 10_000), 1);
            assert_eq!(says(&mut state, 3, 0), 0);
        }
    }

    /// Its agent says that it works, though not as well as it should.
    #[test]
    fn a_degraded_service_is_no_failure_in_the_history() {
        let mut status = NodeStatus::default();
        let mut found = report("monitor", 10_000, 0, "");
        found.result.outcome = Outcome::Exited(190);
        record_history(&mut status, &found);
        let operations = &status.resources["db"].operations;
        assert!(!operations.contains_key("db_last_failure_0"));
        assert_eq!(operations["db_monitor_10000"].rc, 190);
    }

    #[test]
    fn a_demotion_leaves_the_monitors_of_the_other_role() {
        let mut status = NodeStatus::default();
        record_history(&mut status, &report("monitor", 10_000, 8, ""));
        record_history(&mut status, &report("monitor", 11_000, 0, ""));
        record_history(&mut status, &report("demote", 0, 0, ""));
        let left: Vec<&String> = status.resources["db"].operations.keys().collect();
        assert_eq!(left, ["db_last_0", "db_monitor_11000"]);
    }

    /// Seed 1798071745493 of pairs: it counted as promoted after its next start, since a monitor had once found it so, and was never
    /// promoted again.
    #[test]
    fn nothing_tells_of_a_role_after_a_stop() {
        let mut status = NodeStatus::default();
        let done = [("promote", 0, 0), ("monitor", 10_000, 8), ("stop", 0, 0)];
        for (operation, interval_ms, rc) in done {
            record_history(&mut status, &report(operation, interval_ms, rc, ""));
        }
        let left: Vec<&String> = status.resources["db"].operations.keys().collect();
        assert_eq!(left, ["db_last_0"]);
    }
}
