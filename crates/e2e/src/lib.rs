//! End-to-end runs on lab hosts: services, workloads, faults, the demos, the soak and the benchmarks.
//!
//! This crate is never shipped. `cargo xtask` starts it, and tests use it.

pub mod agents;
mod bench;
mod client;
pub mod database;
pub mod demo;
pub mod dice;
pub mod galera;
pub mod openstack;
pub mod packages;
pub mod publisher;
pub mod rabbitmq;
mod soak;
mod tasks;
mod workstation;

pub use bench::Bench;
pub use client::{Client, Outage, Target};
pub use soak::Soak;
pub use tasks::demo::Demo;
pub use workstation::Workstation;
