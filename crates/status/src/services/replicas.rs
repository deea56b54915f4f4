//! The input of the guard of planned stops.

use std::collections::{BTreeMap, BTreeSet};

use quorate_core::api::service::{Redundancy, Verdict};
use quorate_core::state::{ClusterState, MemberRole, devices, facts};
use quorate_model::services::replicas::Replicas;

use super::{Reports, hosts_of};
use crate::galera::roster::Roster;
use crate::picture::Picture;

/// The cluster's own voters, of which those that are online work.
pub fn votes(state: &ClusterState, picture: &Picture) -> Replicas {
    let voters = state
        .members
        .iter()
        .filter(|(_, member)| member.role == MemberRole::Voter)
        .map(|(name, _)| name);
    let is_online = |name: &&String| {
        picture
            .nodes
            .iter()
            .any(|node| node.name == **name && node.is_online)
    };
    let names = voters.clone().map(|name| &name.0);
    let mut votes = Replicas::new(names.clone(), names.filter(is_online));
    if votes.voters.len() == 2 && facts::is_fencing_enabled(state) {
        let fenceable = voters.filter(|name| !devices::levels(state, name).is_empty());
        votes.fenceable.extend(fenceable.map(|name| name.0.clone()));
    }
    votes
}

/// How many hosts a service can lose if it works on these. `None` if they are too few, or if it has no copies.
pub fn spare_copies<'a>(
    state: &'a ClusterState,
    service: &str,
    redundancy: Redundancy,
    working: impl IntoIterator<Item = &'a str>,
) -> Option<usize> {
    let voters = match redundancy {
        Redundancy::Copies => Vec::new(),
        Redundancy::Majority => hosts_of(state, service),
        Redundancy::Failover => return None,
    };
    Replicas::new(voters, working).spare_hosts()
}

/// The replicated services, by resource.
pub fn replicas(state: &ClusterState, reports: &Reports<'_>) -> BTreeMap<String, Replicas> {
    let mut all = BTreeMap::<String, Replicas>::new();
    for (host, received) in &reports.all {
        for service in received
            .report
            .services
            .iter()
            .filter(|it| it.is_hosted && it.redundancy != Redundancy::Failover)
        {
            let replicas = all.entry(service.resource.clone()).or_default();
            let works = service
                .instance
                .as_ref()
                .is_some_and(|it| !matches!(it.verdict, Verdict::Fails | Verdict::Starting));
            if works
                && received.report.is_reachable()
                && state
                    .holders_of(&service.resource)
                    .any(|it| it.0.0 == *host)
            {
                replicas.working.insert((*host).to_owned());
                replicas
                    .voters
                    .extend(service.members.iter().flatten().cloned());
            }
            if service.redundancy == Redundancy::Majority {
                replicas.voters.extend(
                    hosts_of(state, &service.name)
                        .into_iter()
                        .map(str::to_owned),
                );
            }
        }
    }
    for roster in Roster::all(state) {
        let serving = roster
            .servers
            .iter()
            .filter(|it| roster.member(state, it).is_serving());
        let (serving, replicas) = (
            BTreeSet::from_iter(serving.cloned()),
            all.entry(roster.id.clone()).or_default(),
        );
        replicas.working.retain(|it| serving.contains(it));
        // Without an answered probe, the last copy is still protected.
        if replicas.working.is_empty() {
            replicas.working = serving;
        }
    }
    all
}

pub(crate) fn serialize<S: serde::Serializer>(
    all: &BTreeMap<String, Replicas>,
    serializer: S,
) -> Result<S::Ok, S::Error> {
    serializer.collect_map(all.iter().map(|(id, it)| {
        (
            id,
            serde_json::json!({"voters": it.voters, "working": it.working}),
        )
    }))
}
