//! The kinds of sites. Each has a plan with its hosts and its set-up, clients, and checks that hold for all of its cases.

pub mod galera;
pub mod mysql;
pub mod openstack;
pub mod rabbitmq;
mod storage;

pub(crate) use self::storage::StoragePlan;
pub use self::storage::backups::restore_shared_disks;
pub use self::storage::import::import_onto_shared_disks;

/// Names of the database's process.
const DATABASE: &str = "mariadbd mysqld";
