//! The demo: a database that survives its machine, shown by breaking the machine in ten ways.

mod cluster;
mod configuration;
mod drift;
mod fault;
pub(crate) mod galera;
mod journal;
mod meanwhile;
mod mishap;
mod noticed;
mod operator;
mod peer;
mod rabbitmq;
mod report;
mod scenario;
mod storage;
mod timeline;
mod upgrade;
mod watch;

pub use cluster::{Call, Cluster, Milestone, Quorate};
pub use configuration::{Fencing, configuration};
pub use fault::{Expectation, Fault};
pub use galera::{GaleraFault, GaleraScenario};
pub use meanwhile::{Meanwhile, Second};
pub use mishap::{Mishap, Missed};
pub use peer::Peer;
pub use rabbitmq::{BrokerFault, BrokerResult, BrokerScenario};
pub use report::{html, html_of, json};
pub use scenario::{ColdStart, FaultResult, Phases, Scenario};
pub use storage::{StorageFault, StorageScenario};
pub use upgrade::NEXT_VERSION;

/// The database servers of the demo.
pub const SERVERS: [&str; 2] = ["server1", "server2"];

/// The third voter.
pub const WITNESS: &str = "witness";
