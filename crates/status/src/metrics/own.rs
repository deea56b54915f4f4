//! The metrics that only Quorate has.

use quorate_core::api::admin::LocalView;
use quorate_core::api::event::Link;
use quorate_core::api::reason::IncidentEvent;
use quorate_core::base::timing::Timing;

use super::Page;
use crate::galera::Galera;
use crate::links;
use crate::report::Report;

#[allow(clippy::cast_precision_loss, reason = "exact for 285,000 years")]
pub(super) fn seconds(ms: u64) -> f64 {
    ms as f64 / 1000.0
}

fn summary(page: &mut Page, labels: &[(&str, &str)], timing: Timing) {
    page.add_part("_sum", labels, seconds(timing.sum_ms));
    page.add_part("_count", labels, timing.count);
}

pub fn write(page: &mut Page, report: &Report<'_>, local: &LocalView) {
    let picture = &report.picture;
    page.gauge("quorate_info", "The cluster, this node and its version.");
    page.add(
        &[
            ("cluster", &picture.cluster),
            ("node", &local.name),
            ("version", &local.version),
        ],
        1,
    );
    for (name, help, is_true) in [
        (
            "quorate_quorum",
            "Whether this node has quorum.",
            picture.has_quorum,
        ),
        (
            "quorate_leader",
            "Whether this node is the leader.",
            picture.leader.as_ref() == Some(&local.name),
        ),
        (
            "quorate_maintenance",
            "Whether the cluster is in maintenance mode.",
            picture.is_maintenance,
        ),
    ] {
        page.gauge(name, help).add(&[], u8::from(is_true));
    }
    page.gauge("quorate_blocked", "Something that waits for an operator.");
    for blocked in &picture.blocked {
        let what = blocked.subject.to_string();
        page.add(&[("code", blocked.code.as_str()), ("what", &what)], 1);
    }
    page.gauge(
        "quorate_fence_device_healthy",
        "Whether a fence device is started and its last operation succeeded.",
    );
    for line in picture.resources.iter().filter(|line| line.is_fence_device) {
        let is_healthy = line
            .active
            .iter()
            .any(|active| !active.is_failed && !active.is_uncertain);
        page.add(&[("device", &line.id)], u8::from(is_healthy));
    }
    if let Some(end) = local.certificate_ends_s {
        page.gauge(
            "quorate_certificate_expiry_timestamp_seconds",
            "When this node's certificate expires.",
        )
        .add(&[], end);
    }
    galera(page, &picture.galera);
    network(page, local);
    durations(page, report);
}

fn galera(page: &mut Page, clusters: &[Galera]) {
    if clusters.is_empty() {
        return;
    }
    page.gauge(
        "quorate_galera_problem",
        "Something that stops a Galera cluster's writes or reduces its redundancy.",
    );
    for cluster in clusters {
        for problem in &cluster.blocked {
            let effect = match problem.is_critical() {
                true => "writes",
                false => "redundancy",
            };
            let node = problem.node.as_deref().unwrap_or_default();
            let labels = [
                ("code", problem.code.as_str()),
                ("effect", effect),
                ("node", node),
                ("resource", &cluster.resource),
            ];
            page.add(&labels, 1);
        }
    }
    page.gauge(
        "quorate_galera_writer",
        "Whether a Galera member is the writer.",
    );
    for cluster in clusters {
        for member in &cluster.members {
            let is_writer = cluster.writer.as_ref() == Some(&member.node);
            page.add(
                &[("node", &member.node), ("resource", &cluster.resource)],
                u8::from(is_writer),
            );
        }
    }
}

fn network(page: &mut Page, local: &LocalView) {
    page.gauge(
        "quorate_link_up",
        "Whether a peer answers on a heartbeat link.",
    );
    for peer in &local.peers {
        for (number, _) in (0u8..).zip(&peer.links) {
            let is_up = links::is_connected(local, &peer.name, usize::from(number));
            page.add(
                &[("link", &Link(number).to_string()), ("peer", &peer.name.0)],
                u8::from(is_up),
            );
        }
    }
    page.begin(
        "quorate_link_round_trip_seconds",
        "summary",
        "Time from a heartbeat to its answer.",
    );
    for (peer, links) in &local.timings.round_trips {
        for (number, timing) in (0u8..).zip(links) {
            summary(
                page,
                &[("link", &Link(number).to_string()), ("peer", &peer.0)],
                *timing,
            );
        }
    }
    page.begin(
        "quorate_commit_seconds",
        "summary",
        "Time from proposing a log entry to applying it.",
    );
    summary(page, &[], local.timings.commits);
}

fn durations(page: &mut Page, report: &Report<'_>) {
    page.gauge(
        "quorate_operation_duration_seconds",
        "Duration of the last recorded run of an operation.",
    );
    for (node, status) in &report.state.nodes {
        for (resource, record) in &status.resources {
            let mut operations = Vec::from_iter(record.operations.values());
            operations.sort_by_key(|operation| std::cmp::Reverse(operation.call_id));
            for operation in operations {
                let interval = seconds(operation.interval_ms).to_string();
                let labels = [
                    ("interval", &*interval),
                    ("node", &node.0),
                    ("operation", &operation.operation),
                    ("resource", resource),
                ];
                page.add(&labels, seconds(operation.took_ms));
            }
        }
    }
    let Some(last) = report.state.incidents.back() else {
        return;
    };
    let (code, node) = (
        ("code", IncidentEvent::read(&last.what).code()),
        ("node", &*last.node.0),
    );
    page.gauge(
        "quorate_failover_timestamp_seconds",
        "When the last failover began.",
    );
    page.add(&[code, node], last.began_wall_ms / 1000);
    page.gauge(
        "quorate_failover_phase_seconds",
        "Duration of each phase of the last failover, named after how it ended.",
    );
    let mut before = 0;
    for (phase, after_ms) in &last.milestones {
        page.add(
            &[code, node, ("phase", phase)],
            seconds(after_ms.saturating_sub(before)),
        );
        before = *after_ms;
    }
}
