//! Backups: the demo on lab hosts, and a single server on this machine for the tests and the benchmark.

pub(crate) mod bench;
pub(crate) mod demo;
mod risk;
mod standalone;

pub use standalone::Standalone;
