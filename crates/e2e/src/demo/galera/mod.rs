//! The second demo: Galera under its agent, broken in turn.

mod bank;
mod fault;
mod scenario;

pub use fault::GaleraFault;
pub use scenario::GaleraScenario;

pub(crate) use bank::SCHEMA as BANK_SCHEMA;
