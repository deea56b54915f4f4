//! The hosts' reports that count at one moment.

use quorate_core::api::admin::LocalView;
use quorate_core::api::service::{ConditionKind, Finding, HostReport, Redundancy, ServiceReport};
use quorate_core::state::ClusterState;
use quorate_core::state::services::{self, Received};

/// The reports that have not expired, of hosts that are online.
#[derive(Debug, Clone, Default)]
pub struct Reports<'s> {
    /// The time on the leader's clock.
    pub now_ms: i64,
    /// Each with its host.
    pub all: Vec<(&'s str, &'s Received)>,
}

impl<'s> Reports<'s> {
    /// Without quorum there are none, because none can arrive.
    pub fn of(state: &'s ClusterState, local: &LocalView) -> Self {
        Self::at(state, local, local.wall_ms)
    }

    /// The same at a later time on this host's clock.
    pub fn at(state: &'s ClusterState, local: &LocalView, wall_ms: i64) -> Self {
        let own = state
            .node(&local.name.as_str().into())
            .and_then(|it| it.last_report());
        let now_ms = wall_ms.saturating_sub(own.map_or(0, Received::offset_ms));
        let all = services::current(state, now_ms).filter(|_| local.has_quorum);
        Self {
            now_ms,
            all: all.map(|(name, it)| (name.0.as_str(), it)).collect(),
        }
    }

    /// A host's report.
    pub fn from(&self, host: &str) -> Option<&'s HostReport> {
        self.all
            .iter()
            .find(|it| it.0 == host)
            .map(|it| &it.1.report)
    }

    /// The service network between these hosts.
    pub fn network(&self) -> super::Network<'s> {
        super::Network::new(
            self.all
                .iter()
                .map(|(host, received)| (*host, &received.report)),
        )
    }

    /// What each host says about a service.
    pub fn about(
        &self,
        service: &str,
    ) -> impl Iterator<Item = (&'s str, &'s Received, &'s ServiceReport)> {
        self.all
            .iter()
            .filter_map(move |(host, it)| Some((*host, *it, it.report.service(service)?)))
    }

    /// The hosts whose instances answer, and can be reached.
    pub fn answering(&self, service: &str) -> Vec<&'s str> {
        let linked = self.about(service).filter(|it| it.1.report.is_reachable());
        linked
            .filter(|it| it.2.instance.as_ref().is_some_and(Finding::answers))
            .map(|it| it.0)
            .collect()
    }

    /// Whether a host has lost the files of a resource. Its instance may still answer from memory.
    pub fn lacks_data(&self, host: &str, resource: &str) -> bool {
        let mut conditions = self.from(host).into_iter().flat_map(|it| &it.conditions);
        conditions.any(|it| it.kind == ConditionKind::DataMissing && it.subject == resource)
    }

    /// Whether any host reports that this host's instance has not rejoined the others.
    pub fn is_split_off(&self, host: &str, service: &str) -> bool {
        let mut conditions = self.all.iter().flat_map(|it| &it.1.report.conditions);
        conditions.any(|it| {
            it.kind == ConditionKind::SplitOff && it.subject == host && it.detail == service
        })
    }

    /// The hosts whose instances answer and could take over another's work.
    pub fn complete_copies(&self, service: &ServiceReport) -> Vec<&'s str> {
        let lacks_replicas = |host: &str| {
            let mut conditions = self.all.iter().flat_map(|it| &it.1.report.conditions);
            service.redundancy == Redundancy::Majority
                && conditions
                    .any(|it| it.kind == ConditionKind::ReplicasStopped && it.subject == host)
        };
        let mut hosts = self.answering(&service.name);
        hosts.retain(|host| {
            !(self.lacks_data(host, &service.resource)
                || self.is_split_off(host, &service.name)
                || lacks_replicas(host))
        });
        hosts
    }

    /// For how long a finding of that report has been so.
    pub fn age_ms(&self, received: &Received, finding: &Finding) -> u64 {
        let on_host_ms = self.now_ms.saturating_add(received.offset_ms());
        u64::try_from(on_host_ms.saturating_sub(finding.since_wall_ms)).unwrap_or(0)
    }
}

/// The hosts that are set up to run a service, by their last reports, however old.
pub fn hosts_of<'s>(state: &'s ClusterState, service: &str) -> Vec<&'s str> {
    let all = state
        .nodes
        .iter()
        .filter_map(|(name, node)| Some((name, node.received.as_ref()?.report.service(service)?)));
    all.filter(|it| it.1.is_hosted)
        .map(|it| it.0.0.as_str())
        .collect()
}
