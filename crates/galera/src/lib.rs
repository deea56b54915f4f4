//! The decisions of `ocf:quorate:galera`: which server bootstraps, which one joins, which may be the writer, and which members are evicted.
//!
//! Each member keeps a [`Record`] in the cluster's log. Everything here is a function of those records and of what a member
//! observes on its own host. There is no clock and no I/O.
#![forbid(unsafe_code)]

mod backlog;
mod cluster;
mod confirmation;
pub mod contents;
pub mod damage;
mod diagnosis;
pub mod drain;
mod election;
pub mod gcache;
mod health;
mod keeper;
mod position;
mod problems;
mod record;
mod retries;
mod session;
mod supervision;
mod survivor;
#[cfg(test)]
mod tests;
pub mod verdict;
mod writer;

pub use backlog::QUEUE_MAX;
pub use cluster::{Cluster, Downtime, Host, LastWriter, Member};
pub use confirmation::{Absences, ConfirmedView};
pub use diagnosis::{Diagnosis, Disk, Findings, Role, Sample, is_on};
pub use election::{Data, Election, Obstacle, Outcome};
pub use health::{Health, Inspection, Kind, Symptom};
pub use keeper::RecordKeeper;
pub use position::{Grastate, Position, with_safe_to_bootstrap};
pub use record::{Bound, History, Phase, Record};
pub use retries::{Ending, Retries};
pub use session::{SET_READ_ONLY, Session};
pub use supervision::{Launch, Limits, Observation, Step, Trouble};
pub use writer::{Candidacy, Offer};
