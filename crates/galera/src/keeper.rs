//! Keeps a member's record up to date while its server runs.

use crate::cluster::{Cluster, Member};
use crate::position::Position;
use crate::record::{History, Phase, Record};
use crate::supervision::{Launch, Observation};

/// What one run of a server has still to record.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct RecordKeeper {
    name: String,
    /// What a bootstrapping server records when it first serves.
    new_history: Option<History>,
    has_served: bool,
}

impl RecordKeeper {
    /// For the server of `name`, which starts at `position` as it was decided on `cluster`.
    #[must_use]
    pub fn new(cluster: &Cluster, name: &str, launch: &Launch, position: &Position) -> Self {
        Self {
            name: name.to_owned(),
            new_history: (*launch == Launch::Bootstrap)
                .then(|| cluster.history_after_bootstrap(name, position.seqno)),
            has_served: false,
        }
    }

    /// Whether a request for a full state transfer, which names the record's current term, is still open. Until this run has served,
    /// that term is the previous run's, and the launch has already met the request.
    #[must_use]
    pub fn needs_copy(&self, is_requested: bool) -> bool {
        is_requested && self.has_served
    }

    /// The record that replaces `before`. Its term rises when the server first serves; the server's files must be on the disk
    /// before that is published.
    #[must_use]
    pub fn next(&mut self, before: &Record, cluster: &Cluster, server: &Observation) -> Record {
        let mut record = before.clone();
        // The others may have continued without it, so a primary component that it reports need not be the cluster's.
        if cluster.member(&self.name).is_some_and(Member::is_fenced) {
            record.phase = Phase::NonPrimary;
            return record;
        }
        record.phase = server.phase;
        let Some(position) = (server.position.as_ref()).filter(|_| server.phase.is_serving())
        else {
            return record;
        };
        if !std::mem::replace(&mut self.has_served, true) {
            record.term += 1;
        }
        record.view = server.view_names();
        if let Some(history) = self.new_history.take() {
            record.history = History {
                uuid: position.uuid.clone(),
                ..history
            };
        }
        // Until its own new epoch is in the log, the log's history is out of date.
        let history = cluster.history_in_view(server.confirmed.as_ref());
        if history.epoch >= record.history.epoch {
            record.history = history;
        }
        record
    }
}
