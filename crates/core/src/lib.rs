//! One node of a cluster as a state machine: consensus, membership, leases, controller, transition runner,
//! fencing coordinator, executor.
//!
//! Architecture invariant: `step(now, event) -> effects` and nothing else. No clock, no randomness that was
//! not given, no I/O, no thread. The daemon and the simulator run the same code.
//!
//! The layers are `base`, `api`, `engine`, `state`, `manager` and `node`. Each uses only earlier ones; `tests/cluster/layers.rs` has the exact rule.
#![forbid(unsafe_code)]

pub mod api;
pub mod base;
pub mod engine;
pub mod manager;
pub mod node;
pub mod state;
