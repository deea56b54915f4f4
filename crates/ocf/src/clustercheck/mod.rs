//! A load balancer's HTTP health check for the database on this host, with the options of the Galera clustercheck daemons.
//!
//! It asks the database and answers. It runs as a process of its own, so that the daemon stays small.

pub mod check;
pub mod server;
