//! Adds what clients got to what the cluster did.

use quorate_core::api::service::Outage;
use quorate_core::state::ClusterState;
use serde::{Serialize, Serializer};

use super::{Incident, Outcome};
use crate::duration;

/// A probe notices an outage within this time.
const NOTICED_WITHIN_MS: i64 = 6_000;
/// An incident lists this many outages of one service. An overloaded service can have dozens.
const LISTED_MAX: usize = 3;

pub(super) fn as_json<S: Serializer>(all: &[Outage], serializer: S) -> Result<S::Ok, S::Error> {
    let one = |it: &Outage| serde_json::json!({"service": it.service, "began_ms": it.began_wall_ms, "ended_ms": it.ended_wall_ms, "error": it.error});
    Vec::from_iter(all.iter().map(one)).serialize(serializer)
}

fn overlaps(incident: &Incident, outage: &Outage) -> bool {
    let is_running = incident.outcome == Outcome::InProgress;
    incident.outcome != Outcome::NoAction
        && (is_running || outage.began_wall_ms <= incident.end_ms() + NOTICED_WITHIN_MS)
        && outage.ended_wall_ms.is_none_or(|it| it >= incident.at_ms)
}

/// Each outage that no closed incident has goes to the open one that began nearest to it, or becomes an incident itself.
pub(super) fn add(state: &ClusterState, open: &mut Vec<Incident>) {
    let Some(history) = &state.services else {
        return;
    };
    let all = history.availability.values().flat_map(|it| &it.outages);
    let mut all = Vec::from_iter(all.filter(|it| {
        !history
            .closed
            .iter()
            .any(|closed| closed.outages.contains(it))
    }));
    all.sort_by_key(|it| it.began_wall_ms);
    for outage in all {
        let near = (0..open.len()).filter(|it| overlaps(&open[*it], outage));
        let nearest = near.min_by_key(|it| open[*it].at_ms.abs_diff(outage.began_wall_ms));
        let owner = nearest.unwrap_or_else(|| {
            open.push(unexplained(outage));
            open.len() - 1
        });
        open[owner].outages.push(outage.clone());
        for incident in open
            .iter_mut()
            .filter(|it| it.outcome == Outcome::Recovered && overlaps(it, outage))
        {
            postpone_recovery(incident, outage);
        }
    }
    for incident in open {
        incident.details.extend(describe(&incident.outages));
    }
}

fn length_ms(outage: &Outage) -> Option<u64> {
    Some(outage.ended_wall_ms?.abs_diff(outage.began_wall_ms))
}

/// A line for each outage. Those of a service that has had many share one.
fn describe(all: &[Outage]) -> Vec<String> {
    let line = |(index, outage): (usize, &Outage)| {
        let service = &outage.service;
        let Some(own_ms) = length_ms(outage) else {
            return Some(format!("{service} is not served: {}", outage.error));
        };
        let lengths_ms = |some: &[Outage]| {
            let same = some.iter().filter(|it| it.service == *service);
            Vec::from_iter(same.filter_map(length_ms))
        };
        let all_ms = lengths_ms(all);
        if all_ms.len() <= LISTED_MAX {
            let length = duration::brief(own_ms);
            return Some(format!("{service} was not served for {length}"));
        }
        lengths_ms(&all[..index]).is_empty().then(|| {
            format!(
                "{service} was not served {} times, for {} in total; the longest outage was {}",
                all_ms.len(),
                duration::brief(all_ms.iter().sum()),
                duration::brief(all_ms.iter().copied().fold(0, u64::max))
            )
        })
    };
    all.iter().enumerate().filter_map(line).collect()
}

/// Nothing has recovered until clients are served.
fn postpone_recovery(incident: &mut Incident, outage: &Outage) {
    if let Some(end_ms) = outage.ended_wall_ms {
        incident.took_ms = incident.took_ms.max(end_ms.abs_diff(incident.at_ms));
        // Clients may have failed before the cluster knew a cause.
        let began_ms = incident
            .outages
            .iter()
            .fold(incident.at_ms, |ms, it| ms.min(it.began_wall_ms));
        incident.ending = format!(
            "Recovered after {}.",
            duration::brief(incident.end_ms().abs_diff(began_ms))
        );
    } else {
        incident.outcome = Outcome::InProgress;
        incident.ending = format!("Not recovered yet: {} is not served.", outage.service);
    }
}

fn unexplained(outage: &Outage) -> Incident {
    Incident {
        at_ms: outage.began_wall_ms,
        code: "service-not-served".to_owned(),
        text: format!("the probes of {} failed: {}", outage.service, outage.error),
        is_failure: true,
        details: Vec::new(),
        services: Vec::new(),
        milestones: Vec::new(),
        outcome: Outcome::Recovered,
        ending: String::new(),
        took_ms: 0,
        outages: Vec::new(),
        is_closed: false,
        transitions: Vec::new(),
    }
}
