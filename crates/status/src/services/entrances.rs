//! The entrances of a site: the ports at which each server takes clients at its own address.

use quorate_core::api::service::{Finding, ServiceReport};
use quorate_core::state::ClusterState;
use quorate_model::ENTRANCE_RESOURCE;

use super::Reports;

/// Whether the cluster has opened a host's entrance.
pub fn is_entrance_open(state: &ClusterState, host: &str) -> bool {
    state
        .holders_of(ENTRANCE_RESOURCE)
        .any(|(holder, _)| holder.0 == host)
}

/// One open entrance to one service.
pub(super) struct Entrance<'s> {
    pub host: &'s str,
    /// Why no other host is served there, and for how long.
    pub failure: Option<(&'s Finding, u64)>,
}

/// `None` if the site has no entrances. A host's probe of its own entrance crosses no network, so it counts only if there is no other.
pub(super) fn open<'s>(
    state: &ClusterState,
    reports: &Reports<'s>,
    service: &ServiceReport,
) -> Option<Vec<Entrance<'s>>> {
    service.at_entrances.as_ref()?;
    let hosts = reports
        .all
        .iter()
        .map(|(host, _)| *host)
        .filter(|host| is_entrance_open(state, host));
    let entrance = |host: &'s str| {
        let findings = reports
            .about(&service.name)
            .filter_map(|(from, received, own)| {
                let finding = own.at_entrances.as_ref()?.get(host)?;
                Some((from == host, finding, reports.age_ms(received, finding)))
            });
        let (inside, outside): (Vec<_>, Vec<_>) = findings.partition(|(is_inside, ..)| *is_inside);
        let counted = if outside.is_empty() { inside } else { outside };
        let all_fail = counted.iter().all(|(_, finding, _)| finding.is_failure());
        let latest = counted
            .into_iter()
            .map(|(_, finding, age_ms)| (finding, age_ms))
            .min_by_key(|(_, age_ms)| *age_ms);
        Entrance {
            host,
            failure: latest.filter(|_| all_fail),
        }
    };
    Some(hosts.map(entrance).collect())
}
