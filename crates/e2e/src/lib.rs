//! End-to-end runs on lab hosts: services, workloads, faults, the demos, the soak and the benchmarks.
//!
//! This crate is never shipped. `cargo xtask` starts it, and tests use it. [`Fault`] lists every fault, each module of [`scenario`] has a
//! service with its set-up, its workload and its checks, and the [`driver`] runs a fault on a scenario.

pub mod agents;
pub mod applications;
pub mod backup;
mod bench;
mod client;
pub mod cluster;
mod compare;
pub mod daemons;
pub mod database;
mod demo;
pub mod dice;
pub mod driver;
mod fault;
pub mod galera;
mod judge;
pub mod moving;
mod program;
pub mod publisher;
pub mod rabbitmq;
pub mod releases;
pub mod saved;
pub mod scenario;
mod soak;
pub mod suite;
mod wait;
mod workstation;

pub use bench::Bench;
pub use client::{Client, Outage, Target};
pub use compare::{Compare, Upgrade};
pub use demo::Demo;
pub use driver::{FaultResult, Scenario};
pub use fault::Fault;
pub use judge::{Counts, Judge, Requests};
pub use quorate_testing::packages;
pub use soak::{Soak, soak_script};
pub use workstation::Workstation;
