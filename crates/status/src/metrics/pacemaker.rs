//! The names, labels and values of `ha_cluster_exporter`, so that its dashboards and alerts keep working.

use std::collections::BTreeMap;

use quorate_core::state::Presence;
use quorate_model::cib::{Constraint, SetKind};
use quorate_model::crm::mask_attribute;

use super::Page;
use crate::activity::Role;
use crate::instances::{self, Item};
use crate::picture::NodeState;
use crate::report::Report;
use crate::resources::Kind;

/// The score that stands for infinity.
const INFINITY: i32 = 1_000_000;

fn score(value: i32) -> String {
    match value {
        INFINITY.. => "+Inf".to_owned(),
        _ if value <= -INFINITY => "-Inf".to_owned(),
        _ => value.to_string(),
    }
}

pub fn write(page: &mut Page, report: &Report<'_>) {
    let picture = &report.picture;
    page.gauge(
        "ha_cluster_corosync_quorate",
        "Whether this node has quorum.",
    )
    .add(&[], u8::from(picture.has_quorum));
    page.gauge(
        "ha_cluster_pacemaker_stonith_enabled",
        "Whether fencing is enabled.",
    )
    .add(&[], u8::from(!picture.is_unprotected));
    page.begin(
        "ha_cluster_pacemaker_config_last_change",
        "counter",
        "When the configuration last changed.",
    );
    page.add(&[], report.last_change().0 / 1000);
    nodes(page, report);
    attributes(page, report);
    page.gauge(
        "ha_cluster_pacemaker_resources",
        "Whether a resource has a status.",
    );
    for item in instances::all(picture) {
        resources(page, &item, "", "");
    }
    let histories = report.histories();
    let histories = || {
        histories
            .iter()
            .flat_map(|(node, all)| all.iter().map(move |history| (*node, history)))
    };
    page.gauge(
        "ha_cluster_pacemaker_fail_count",
        "Failures of a resource on a node.",
    );
    for (node, history) in histories() {
        page.add(
            &[("node", node), ("resource", history.id)],
            score(history.fail_count.map_or(0, |it| it.count)),
        );
    }
    page.gauge(
        "ha_cluster_pacemaker_migration_threshold",
        "Failures after which a resource leaves a node.",
    );
    for (node, history) in histories() {
        page.add(
            &[("node", node), ("resource", history.id)],
            history.threshold.max(0),
        );
    }
    locations(page, report);
}

fn nodes(page: &mut Page, report: &Report<'_>) {
    page.gauge("ha_cluster_pacemaker_nodes", "Whether a node has a status.");
    for line in &report.picture.nodes {
        let presence = report
            .state
            .nodes
            .get(line.name.as_str())
            .map(|node| node.presence);
        let kind = if line.is_remote { "remote" } else { "member" };
        for (status, has) in [
            ("dc", report.picture.leader.as_ref() == Some(&line.name)),
            (
                "expected_up",
                matches!(presence, Some(Presence::Online | Presence::Lost)),
            ),
            ("maintenance", line.modes.is_maintenance),
            ("online", line.is_online),
            ("pending", line.state == NodeState::Pending),
            ("shutdown", line.modes.is_shutting_down),
            ("standby", line.modes.is_standby),
            ("standby_onfail", line.modes.is_standby_on_fail),
            ("unclean", line.is_unclean),
        ] {
            page.add(
                &[("node", &line.name), ("status", status), ("type", kind)],
                u8::from(has),
            );
        }
    }
}

fn attributes(page: &mut Page, report: &Report<'_>) {
    page.gauge("ha_cluster_pacemaker_node_attributes", "A node attribute.");
    let is_internal = |name: &str| {
        ["#", "fail-count-", "last-failure-"]
            .iter()
            .any(|start| name.starts_with(start))
            || ["shutdown", "terminate", "standby"].contains(&name)
    };
    for line in report.picture.nodes.iter().filter(|line| line.is_online) {
        let configured = report
            .state
            .configuration
            .nodes
            .iter()
            .filter(|node| node.uname == line.name);
        let pairs = configured
            .flat_map(|node| &node.sets)
            .filter(|set| set.kind == SetKind::Instance)
            .flat_map(|set| &set.pairs);
        let mut all =
            BTreeMap::from_iter(pairs.filter_map(|pair| Some((&pair.name, pair.value.as_ref()?))));
        let status = report.state.nodes.get(line.name.as_str()).into_iter();
        all.extend(status.flat_map(|status| status.permanent.iter().chain(&status.transient)));
        for (name, value) in all.into_iter().filter(|(name, _)| !is_internal(name)) {
            let value = &mask_attribute(name, value);
            page.add(&[("name", name), ("node", &line.name), ("value", value)], 1);
        }
    }
}

fn resources(page: &mut Page, item: &Item<'_>, group: &str, clone: &str) {
    for child in &item.children {
        match item.line.kind {
            Kind::Group => resources(page, child, &item.id, clone),
            _ => resources(page, child, group, &item.id),
        }
    }
    if item.line.kind != Kind::Primitive {
        return;
    }
    let (management, active) = (item.management(), item.active.first());
    let role = active.map_or(Role::Stopped, |active| active.role);
    let role = role.to_string().to_lowercase();
    for (status, has) in [
        ("active", active.is_some()),
        ("blocked", management.is_blocked),
        ("failed", item.is_failed()),
        ("failure_ignored", management.is_failure_ignored),
        ("orphaned", item.is_orphan),
    ] {
        let labels = [
            ("agent", item.line.spec.as_str()),
            ("clone", clone),
            ("group", group),
            (
                "managed",
                if management.is_managed {
                    "true"
                } else {
                    "false"
                },
            ),
            ("node", active.map_or("", |active| &active.node)),
            ("resource", &item.id),
            ("role", &role),
            ("status", status),
        ];
        page.add(&labels, u8::from(has));
    }
}

fn locations(page: &mut Page, report: &Report<'_>) {
    page.gauge(
        "ha_cluster_pacemaker_location_constraints",
        "The score of a location constraint.",
    );
    for constraint in &report.cib().configuration.constraints {
        let Constraint::Location(location) = constraint else {
            continue;
        };
        let text = |value: &Option<String>| value.clone().unwrap_or_default();
        let value = match text(&location.score).to_lowercase().trim_start_matches('+') {
            "infinity" | "inf" => INFINITY,
            "-infinity" | "-inf" => -INFINITY,
            number => number.parse().unwrap_or(0),
        };
        let labels = [
            ("constraint", &*location.id),
            ("node", &text(&location.node)),
            ("resource", &text(&location.resource)),
            ("role", &text(&location.role).to_lowercase()),
        ];
        page.add(&labels, score(value));
    }
}
