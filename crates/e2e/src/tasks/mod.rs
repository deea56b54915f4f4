//! `cargo xtask demo`, and what it shares with the soak and the benchmarks.

pub(crate) mod agents;
pub(crate) mod demo;
pub(crate) mod demo_galera;
pub(crate) mod demo_openstack;
pub(crate) mod demo_rabbitmq;
pub(crate) mod demo_storage;
pub(crate) mod demo_web;
pub(crate) mod diagnosis;
