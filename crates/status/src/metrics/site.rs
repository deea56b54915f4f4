//! The metrics of a site's services.

use super::Page;
use super::own::seconds;
use crate::galera::{FlowControl, Galera, MemberLine};
use crate::site::{BackEndState, Readings};

pub fn write(page: &mut Page, clusters: &[Galera], readings: &Readings) {
    if !clusters.is_empty() {
        galera(page, clusters);
    }
    let sources = [
        ("haproxy", readings.back_ends.as_ref().map(Result::is_ok)),
        ("rabbitmq", readings.alarms.as_ref().map(Result::is_ok)),
    ];
    if sources.iter().any(|(_, is_read)| is_read.is_some()) {
        page.gauge(
            "quorate_service_readable",
            "Whether a service on this node answered the query for its figures.",
        );
    }
    for (service, is_read) in sources {
        if let Some(is_read) = is_read {
            page.add(&[("service", service)], u8::from(is_read));
        }
    }
    if let Some(Ok(back_ends)) = &readings.back_ends {
        page.gauge(
            "quorate_backend_state",
            "The state of a server in this node's HAProxy.",
        );
        for it in back_ends {
            for state in [
                BackEndState::Up,
                BackEndState::Down,
                BackEndState::Draining,
                BackEndState::Disabled,
            ] {
                let labels = [
                    ("server", &*it.server),
                    ("service", &it.service),
                    ("state", &state.to_string()),
                ];
                page.add(&labels, u8::from(it.state == state));
            }
        }
        page.gauge(
            "quorate_backend_sessions",
            "Open sessions of a server in this node's HAProxy.",
        );
        for it in back_ends {
            page.add(
                &[("server", &it.server), ("service", &it.service)],
                it.sessions,
            );
        }
    }
    if let Some(Ok(alarms)) = &readings.alarms {
        page.gauge(
            "quorate_rabbitmq_alarms",
            "The number of resource alarms on all brokers.",
        )
        .add(&[], alarms.len());
        page.gauge(
            "quorate_rabbitmq_alarm",
            "A resource alarm, which blocks all publishers.",
        );
        for alarm in alarms {
            page.add(&[("kind", &alarm.kind), ("node", &alarm.node)], 1);
        }
    }
}

fn galera(page: &mut Page, clusters: &[Galera]) {
    let each = |page: &mut Page, value: &dyn Fn(&MemberLine) -> Option<String>| {
        for cluster in clusters {
            for member in &cluster.members {
                if let Some(value) = value(member) {
                    page.add(
                        &[("node", &member.node), ("resource", &cluster.resource)],
                        value,
                    );
                }
            }
        }
    };
    page.gauge(
        "quorate_galera_member_state",
        "The state of a Galera member.",
    );
    for cluster in clusters {
        for member in &cluster.members {
            page.add(
                &[
                    ("node", &member.node),
                    ("resource", &cluster.resource),
                    ("state", &member.state_name()),
                ],
                1,
            );
        }
    }
    page.gauge(
        "quorate_galera_receive_queue",
        "Transactions that a Galera server has received and not yet applied.",
    );
    each(page, &|it| Some(it.load?.queue.to_string()));
    page.gauge(
        "quorate_galera_flow_control_requested",
        "Whether a Galera server is pausing the cluster through flow control.",
    );
    each(page, &|it| {
        Some(u8::from(it.flow_control? == FlowControl::Requested).to_string())
    });
    page.begin(
        "quorate_galera_flow_control_paused_seconds_total",
        "counter",
        "Time for which flow control has paused a Galera server.",
    );
    each(page, &|it| Some(seconds(it.load?.paused_ms).to_string()));
}
