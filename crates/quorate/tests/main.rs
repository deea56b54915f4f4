//! The crate's integration tests, in one executable.

mod check;
mod check_services;
mod cluster;
mod clustercheck_agent;
mod database;
mod drills;
mod guides;
mod simulate;
mod site;
