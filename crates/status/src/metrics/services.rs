//! What the probes have measured.

use quorate_core::api::database::ServerLoad;
use quorate_core::api::service::FigureKind;
use quorate_core::state::ClusterState;

use super::Page;
use super::own::seconds;
use crate::services::{Reports, ServiceLine, Serving, clock_offsets};

pub fn write(page: &mut Page, state: &ClusterState, reports: &Reports<'_>, lines: &[ServiceLine]) {
    page.gauge(
        "quorate_service_served",
        "Whether a new client is served. Absent while that is unknown.",
    );
    for line in lines.iter().filter(|it| it.state != Serving::Unknown) {
        page.add(
            &[("service", &line.name)],
            u8::from(line.state == Serving::Served),
        );
    }
    page.gauge(
        "quorate_service_spare_hosts",
        "How many more hosts a service can lose.",
    );
    for (line, spare) in lines.iter().filter_map(|it| Some((it, it.spare_hosts?))) {
        page.add(&[("service", &line.name)], spare);
    }
    let measured = || state.services.iter().flat_map(|it| &it.availability);
    page.begin(
        "quorate_service_outages_total",
        "counter",
        "Outages that the probes have measured.",
    );
    measured().for_each(|(name, it)| page.add(&[("service", name)], it.count));
    page.begin(
        "quorate_service_outage_seconds_total",
        "counter",
        "The duration of the outages that are over.",
    );
    measured().for_each(|(name, it)| page.add(&[("service", name)], seconds(it.total_ms)));
    let figures = |kind| {
        let all = reports
            .all
            .iter()
            .flat_map(|(host, it)| it.report.figures.iter().map(move |it| (*host, it)));
        all.filter(move |(_, it)| it.kind == kind)
    };
    page.gauge(
        "quorate_probe_duration_seconds",
        "The duration of a node's latest probe through the virtual address.",
    );
    figures(FigureKind::ProbeMs).for_each(|(host, it)| {
        page.add(
            &[("node", host), ("service", &it.subject)],
            seconds(it.value),
        );
    });
    page.gauge(
        "quorate_disk_free_bytes",
        "The free space for a service's data.",
    );
    figures(FigureKind::FreeBytes)
        .for_each(|(host, it)| page.add(&[("node", host), ("path", &it.subject)], it.value));
    page.gauge(
        "quorate_disk_free_inodes",
        "The free inodes for a service's data.",
    );
    for (host, figure) in figures(FigureKind::FreeBytes) {
        figure
            .free_inodes
            .into_iter()
            .for_each(|count| page.add(&[("node", host), ("path", &figure.subject)], count));
    }
    let network = reports.network();
    let paths = network
        .paths()
        .filter(|(_, path)| path.round_trip_us > 0 || path.loss_percent > 0);
    page.gauge(
        "quorate_service_path_loss_ratio",
        "The share of a node's pings to a peer's service address that get no answer.",
    );
    for (host, path) in paths.clone() {
        page.add(
            &[("node", host), ("peer", &path.peer)],
            f64::from(path.loss_percent) / 100.0,
        );
    }
    page.gauge(
        "quorate_service_path_round_trip_seconds",
        "The shortest round trip of those pings in the last seconds.",
    );
    for (host, path) in paths.filter(|(_, path)| path.round_trip_us > 0) {
        page.add(
            &[("node", host), ("peer", &path.peer)],
            f64::from(path.round_trip_us) / 1e6,
        );
    }
    database(page, reports);
    page.gauge(
        "quorate_clock_offset_seconds",
        "By how much a node's clock is ahead of the median.",
    );
    for (host, ms) in clock_offsets(reports) {
        page.add(&[("node", host)], ms as f64 / 1000.0);
    }
}

fn database(page: &mut Page, reports: &Reports<'_>) {
    let loads = Vec::from_iter(
        crate::database::reports(reports).filter_map(|(host, report)| Some((host, report.load?))),
    );
    let mut gauge = |name, help, figure: fn(&ServerLoad) -> Option<f64>| {
        page.gauge(name, help);
        loads
            .iter()
            .filter_map(|(host, load)| Some((host, figure(load)?)))
            .for_each(|(host, value)| page.add(&[("node", host)], value));
    };
    gauge(
        "quorate_database_queries_per_second",
        "The queries of a database server in the last seconds, with Quorate's own.",
        |load| Some(load.queries_per_s as f64),
    );
    gauge(
        "quorate_database_commit_seconds",
        "The time of one small commit on the writer. Absent while no client commits.",
        |load| Some(load.commit_us? as f64 / 1e6),
    );
    gauge(
        "quorate_database_connections",
        "The open connections of a database server.",
        |load| Some(load.connections as f64),
    );
    gauge(
        "quorate_database_disk_used_ratio",
        "The used share of the file system with a database server's data.",
        |load| (load.disk_bytes > 0).then(|| load.disk_used_bytes as f64 / load.disk_bytes as f64),
    );
}
