//! The decisions of `ocf:quorate:galera`: which server bootstraps, which one joins, and which members are evicted.
//!
//! Each member keeps a [`Record`] in the cluster's log. Everything here is a function of those records and of what a member
//! observes on its own host. There is no clock and no I/O.
#![forbid(unsafe_code)]

mod cluster;
mod election;
mod position;
mod record;
mod supervision;
#[cfg(test)]
mod tests;

pub use cluster::{Cluster, Host, LastWriter, Member};
pub use election::{Data, Election, Obstacle, Outcome};
pub use position::{Position, with_safe_to_bootstrap};
pub use record::{Bound, History, Phase, Record};
pub use supervision::{Launch, Observation, Step, Trouble};
