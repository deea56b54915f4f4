//! Which instances this host's HAProxy should spare. Its own checks cannot tell: the kernel of a frozen host still accepts connections.

use quorate_core::api::network::Withdrawal;
use quorate_core::api::service::Verdict;
use quorate_core::state::{ClusterState, Presence};
use quorate_status::services::Reports;

/// What an instance gets of the clients.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Share {
    Full,
    /// Few new clients, but all of them at once if the other instances stop.
    Reserve,
    /// No new client. It keeps those that it has.
    Drained,
    /// No new client, and its sessions are closed.
    LeftOut,
}

impl Share {
    /// The answer to HAProxy's agent check. A weight leaves an operator's own settings alone.
    pub fn reply(self) -> &'static str {
        match self {
            Self::Full => "up 100%\n",
            Self::Reserve => "up 1%\n",
            Self::Drained => "up 0%\n",
            Self::LeftOut => "down 100%\n",
        }
    }
}

/// A service on one host.
#[derive(Debug, Clone, Copy)]
pub struct Instance<'a> {
    pub service: &'a str,
    pub host: &'a str,
    /// It answers slowly while its host loads other services.
    pub is_api: bool,
}

/// Whether a host still loads a service that was started there.
fn is_starting(state: &ClusterState, reports: &Reports<'_>, host: &str) -> bool {
    let is_started = |resource: &str| state.holders_of(resource).any(|it| it.0.0 == host);
    let mut services = reports.from(host).into_iter().flat_map(|it| &it.services);
    services.any(|service| {
        service.is_hosted
            && is_started(&service.resource)
            && (service.instance.as_ref()).is_none_or(|it| it.verdict == Verdict::Starting)
    })
}

/// An instance is spared only while another one answers.
pub fn share(
    state: &ClusterState,
    reports: &Reports<'_>,
    own_host: &str,
    instance: Instance<'_>,
) -> Share {
    let Instance { service, host, .. } = instance;
    let answering = reports.answering(service);
    if answering.is_empty() {
        return Share::Full;
    }
    if let Some(node) = state.nodes.get(host)
        && host != own_host
        && matches!(node.presence, Presence::Lost | Presence::Expired)
    {
        // In maintenance, its services may well work.
        return if node.runs_on {
            Share::Drained
        } else {
            Share::LeftOut
        };
    }
    let Some(report) = reports.from(host) else {
        return Share::Full;
    };
    if report.withdrawal == Some(Withdrawal::BadNetwork) && host != own_host {
        return Share::LeftOut;
    }
    let Some(found) = report.service(service) else {
        return Share::Full;
    };
    if (found.instance.as_ref()).is_some_and(|it| it.verdict == Verdict::Fails) {
        Share::Drained
    } else if instance.is_api
        && is_starting(state, reports, host)
        && (answering.iter()).any(|other| !is_starting(state, reports, other))
    {
        Share::Reserve
    } else {
        Share::Full
    }
}

#[cfg(test)]
mod tests {
    use quorate_core::api::service::{Finding, Fitness, HostReport, ServiceReport};
    use quorate_core::state::NodeStatus;
    use quorate_core::state::services::Received;

    use super::*;

    /// The share of the broker on `silent`, which sends no report, while the one on `own` has this verdict.
    fn share_of_silent(node: NodeStatus, own_verdict: Verdict) -> Share {
        let mut state = ClusterState::default();
        state.nodes.insert("silent".into(), node);
        let broker = ServiceReport {
            name: "messages".to_owned(),
            instance: Some(Finding {
                verdict: own_verdict,
                ..Finding::default()
            }),
            ..ServiceReport::default()
        };
        let own = Received {
            report: HostReport {
                fitness: Fitness::Fit,
                services: vec![broker],
                ..HostReport::default()
            },
            boot: NodeStatus::default().incarnation.boot,
            wall_ms: 0,
        };
        let reports = Reports {
            now_ms: 0,
            all: vec![("own", &own)],
        };
        let instance = Instance {
            service: "messages",
            host: "silent",
            is_api: false,
        };
        share(&state, &reports, "own", instance)
    }

    #[test]
    fn a_lost_host_gets_no_clients_while_another_one_answers() {
        let node = |presence, runs_on| NodeStatus {
            presence,
            runs_on,
            ..NodeStatus::default()
        };
        let cases = [
            (
                node(Presence::Lost, false),
                Verdict::Answers,
                Share::LeftOut,
            ),
            (
                node(Presence::Expired, false),
                Verdict::Answers,
                Share::LeftOut,
            ),
            (node(Presence::Lost, true), Verdict::Answers, Share::Drained),
            (node(Presence::Lost, false), Verdict::Fails, Share::Full),
            (node(Presence::Left, false), Verdict::Answers, Share::Full),
            (node(Presence::Online, false), Verdict::Answers, Share::Full),
        ];
        for (node, own_verdict, expected) in cases {
            let presence = node.presence;
            assert_eq!(share_of_silent(node, own_verdict), expected, "{presence:?}");
        }
    }
}
