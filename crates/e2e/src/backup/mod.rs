//! Backups: the demo on lab hosts, and a single server on this machine for the tests and the benchmark.

mod administrator;
pub(crate) mod bench;
pub(crate) mod demo;
mod risk;
mod standalone;

pub use administrator::Administrator;
pub use standalone::Standalone;
