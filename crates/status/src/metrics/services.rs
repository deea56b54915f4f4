//! What the probes have measured.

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
        "quorate_clock_offset_seconds",
        "By how much a node's clock is ahead of the median.",
    );
    for (host, ms) in clock_offsets(reports) {
        page.add(&[("node", host)], ms as f64 / 1000.0);
    }
}
