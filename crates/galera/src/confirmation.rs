//! Relates a server's primary view to the cluster's log.
//!
//! A polled view can be of any age: the server updates it in order with its transactions, and a paused machine keeps its last one.
//! So whatever concludes that a member is outside the primary component uses a confirmed view. The supervisor notes which members
//! the log shows as absent. It then reads the view with `wsrep_sync_wait`, which succeeds only in the primary component, and only
//! after the server has applied all that was committed before.

use std::collections::BTreeMap;

use crate::cluster::{Cluster, Downtime};
use crate::supervision::Observation;

/// What the log says about a member that does not run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct Absence {
    pub term: u64,
    pub downtime: Option<Downtime>,
}

/// The members that do not run, at one index of the log.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Absences(BTreeMap<String, Absence>);

/// The primary component as it was at a moment after the log had shown some absences.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct ConfirmedView {
    absences: Absences,
    /// Its members' names, sorted.
    pub(crate) names: Vec<String>,
    /// The server had applied every transaction up to that moment, and this is the last one.
    pub(crate) seqno: i64,
}

impl Absences {
    /// Takes the answer to a read with `wsrep_sync_wait` that began after these absences were noted. A view that still has an absent
    /// member confirms nothing.
    #[must_use]
    pub fn confirmed_by(self, mut names: Vec<String>, seqno: i64) -> Option<ConfirmedView> {
        names.sort();
        (!self.includes_any(&names)).then_some(ConfirmedView {
            absences: self,
            names,
            seqno,
        })
    }

    fn includes_any(&self, names: &[String]) -> bool {
        names.iter().any(|name| self.0.contains_key(name))
    }
}

impl ConfirmedView {
    /// What the log said about a member, if it was absent.
    pub(crate) fn absence_of(&self, name: &str) -> Option<Absence> {
        self.absences.0.get(name).copied()
    }
}

impl Cluster {
    /// The absences to confirm, if they or the server's view have changed since the last confirmation.
    #[must_use]
    pub fn absences_to_confirm(&self, server: &Observation) -> Option<Absences> {
        let absent = self.members().filter(|member| !member.phase().is_running());
        let absences = Absences(BTreeMap::from_iter(absent.map(|member| {
            let absence = Absence {
                term: member.record.term,
                downtime: member.downtime,
            };
            (member.name.clone(), absence)
        })));
        let names = server.view_names();
        let is_confirmed = (server.confirmed.as_ref())
            .is_some_and(|confirmed| confirmed.absences == absences && confirmed.names == names);
        // The read would wait until a dead member has been evicted.
        let is_due = server.phase.is_serving() && !is_confirmed && !absences.includes_any(&names);
        is_due.then_some(absences)
    }
}
