//! The crate's integration tests, in one executable.

mod bad_days;
mod bmc;
mod common;
mod mysql;
mod platforms;
mod priority;
mod real_agents;
mod sbd;
mod secrets;
mod systemd;
mod watch;
