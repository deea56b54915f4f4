//! The crate's integration tests, in one executable.

mod applications;
mod client;
mod clients;
mod common;
mod connector;
mod database_site;
mod first_site;
mod galera;
mod galera_site;
mod memcached;
mod native_agents;
mod promotable;
mod rabbitmq;
mod readme;
mod served;
mod watchdog;
