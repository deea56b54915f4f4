//! An incident is derived from records that later events overwrite. So once it is over, the leader stores it.

use quorate_core::api::service::ClosedIncident;
use quorate_core::state::ClusterState;
use quorate_core::state::services::CLOSED_MAX;

use super::{Incident, Outcome, Service};
use crate::history::Milestone;

/// An incident is over when nothing has been added for this long. The probes have reported by then.
const QUIET_MS: i64 = 20_000;
/// The lines and resources that are stored of one incident, so that it fits a record.
const LINES_MAX: usize = 100;

pub(super) fn stored(state: &ClusterState) -> impl Iterator<Item = &ClosedIncident> {
    state.services.iter().flat_map(|it| &it.closed)
}

/// Whether a derived incident is stored already, or is what remains of a stored one.
pub(super) fn covers(state: &ClusterState, incident: &Incident) -> bool {
    let has_plan = |it: &ClosedIncident| {
        incident
            .transitions
            .first()
            .is_some_and(|first| it.transitions.contains(first))
    };
    stored(state)
        .any(|it| (it.began_wall_ms, &it.code) == (incident.at_ms, &incident.code) || has_plan(it))
}

/// Whether it was stored, and has had to make room.
pub(super) fn is_forgotten(state: &ClusterState, incident: &Incident) -> bool {
    let closings = || stored(state).map(|it| it.closed_wall_ms);
    closings().count() >= CLOSED_MAX
        && incident
            .over_at_ms()
            .is_some_and(|over_ms| closings().all(|it| over_ms <= it))
}

impl Incident {
    fn over_at_ms(&self) -> Option<i64> {
        let ends = self.outages.iter().try_fold(self.end_ms(), |end_ms, it| {
            Some(end_ms.max(it.ended_wall_ms?))
        });
        ends.filter(|_| self.outcome != Outcome::InProgress)
            .map(|it| it + QUIET_MS)
    }

    /// Its stored form, if it is open and over.
    pub fn close(self, now_ms: i64) -> Option<ClosedIncident> {
        if self.is_closed || self.over_at_ms()? > now_ms {
            return None;
        }
        let left_out = self.details.len().saturating_sub(LINES_MAX)
            + self.services.len().saturating_sub(LINES_MAX);
        let note = (left_out > 0).then(|| format!("{left_out} more lines are not stored"));
        Some(ClosedIncident {
            began_wall_ms: self.at_ms,
            closed_wall_ms: now_ms,
            code: self.code,
            text: self.text,
            is_failure: self.is_failure,
            details: self
                .details
                .into_iter()
                .take(LINES_MAX)
                .chain(note)
                .collect(),
            effects: self
                .services
                .into_iter()
                .take(LINES_MAX)
                .map(Service::into_stored)
                .collect(),
            milestones: self
                .milestones
                .into_iter()
                .map(|it| (it.name, it.after_ms))
                .collect(),
            outcome: self.outcome.to_string(),
            ending: self.ending,
            took_ms: self.took_ms,
            transitions: self.transitions,
            outages: self.outages,
        })
    }

    pub(super) fn from_stored(stored: ClosedIncident) -> Self {
        let outcomes = [Outcome::NoAction, Outcome::Recovered, Outcome::Unresolved];
        Self {
            at_ms: stored.began_wall_ms,
            code: stored.code,
            text: stored.text,
            is_failure: stored.is_failure,
            details: stored.details,
            services: stored
                .effects
                .into_iter()
                .map(Service::from_stored)
                .collect(),
            milestones: stored
                .milestones
                .into_iter()
                .map(|(name, after_ms)| Milestone { name, after_ms })
                .collect(),
            outcome: outcomes
                .into_iter()
                .find(|it| it.to_string() == stored.outcome)
                .unwrap_or(Outcome::Finished),
            ending: stored.ending,
            took_ms: stored.took_ms,
            outages: stored.outages,
            is_closed: true,
            transitions: stored.transitions,
        }
    }
}
