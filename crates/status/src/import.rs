//! An import of databases that has not ended.

use quorate_core::state::ClusterState;
use quorate_problem::{Code, Fix, Problem, Subject, fix};
use serde::{Deserialize, Serialize};

use crate::picture::NodeLine;

/// How far it is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Phase {
    /// The data is copied and compared.
    Copying,
    /// The source serves, and the site applies its changes.
    Following,
    /// A cutover stops the source's writes.
    Freezing,
    /// That is being undone.
    Thawing,
    /// The site has taken over, and admits the clients.
    Opening,
    /// The copy is being removed.
    Cancelling,
}

/// A server's report. It is JSON: add fields only with a default, and rename nothing.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Import {
    /// The server or the file.
    pub source: String,
    /// Their names in the site.
    pub databases: Vec<String>,
    /// How far it is.
    pub phase: Phase,
    /// By how much the site is behind the source.
    pub lag_s: Option<u64>,
    /// Why it does not advance.
    pub error: Option<String>,
    /// What to do about that.
    pub fix: Option<String>,
}

impl Import {
    /// After a switchover, only the former writer knows that the command still runs.
    pub(crate) fn of(state: &ClusterState, nodes: &[NodeLine]) -> Option<Self> {
        let online = nodes.iter().filter(|it| it.is_online);
        online
            .filter_map(|it| crate::sections::IMPORT.on(state.nodes.get(it.name.as_str())))
            .min_by_key(|it| it.error.is_some())
    }

    pub(crate) fn problem(&self) -> Option<Problem> {
        let why = format!(
            "the import from {} does not advance: {}",
            self.source,
            self.error.as_ref()?
        );
        let usual = fix!("it continues when the cause is gone; to give it up, run {} on the database's writer", LastResort "quorate database import --cancel");
        let fix = self.fix.clone().map_or(usual, Fix::from);
        Some(Problem::new(Code::ImportStopped, Subject::Import, why, fix))
    }

    pub(crate) fn summary(&self) -> String {
        let state = match (self.phase, self.lag_s) {
            _ if self.error.is_some() => "STOPPED".to_owned(),
            (Phase::Copying, _) => "copying".to_owned(),
            (Phase::Cancelling, _) => "being removed".to_owned(),
            (_, Some(lag_s)) => format!("following, {lag_s} s behind"),
            _ => "cutting over".to_owned(),
        };
        let names = quorate_galera::contents::some_of(&self.databases).unwrap_or_default();
        format!(
            "Import from {}: {state}; closed to clients: {names}\n\n",
            self.source
        )
    }
}
