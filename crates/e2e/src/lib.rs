//! End-to-end runs on lab hosts: services, workloads, faults, the demos, the soak and the benchmarks.
//!
//! This crate is never shipped. `cargo xtask` starts it, and tests use it. [`Fault`] is the catalogue of faults, and the files in `cases`
//! say what must come of them. Each module of [`scenario`] has a kind of site with its set-up and its checks, and the [`driver`] runs a case on one.

pub mod agents;
pub mod applications;
pub mod backup;
mod bench;
mod case;
mod client;
pub mod cluster;
mod compare;
pub mod connector;
pub mod daemons;
pub mod database;
mod demo;
pub mod dice;
pub mod driver;
mod fault;
pub mod galera;
mod history;
pub mod inbox;
mod judge;
pub mod moving;
mod program;
pub mod publisher;
pub mod rabbitmq;
pub mod releases;
pub mod saved;
pub mod scenario;
mod script;
mod soak;
pub mod suite;
mod wait;
mod workstation;

pub use bench::Bench;
pub use case::{Case, Cases, SiteKind};
pub use client::{Client, Target};
pub use compare::{Compare, Upgrade};
pub use demo::Demo;
pub use driver::{FaultResult, Scenario};
pub use fault::Fault;
pub use history::{History, Outage};
pub use judge::{Counts, Judge, Requests};
pub use quorate_testing::packages;
pub use script::soak_script;
pub use soak::Soak;
pub use workstation::{WayIn, Workstation};
