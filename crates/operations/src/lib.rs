//! The procedures behind the verbs that take several steps on a running cluster, and the daemon's reports about its host.
//!
//! This crate parses no command line. It asks and reports progress through a [`Context`](quorate_client::context::Context).
#![forbid(unsafe_code)]

// Its `eprint!` and `eprintln!` replace the standard ones.
#[cfg(not(test))]
#[macro_use]
extern crate quorate_client;

pub mod database;
pub mod drill;
pub mod fence_check;
pub mod host;
pub mod readiness;
pub mod reboot;
mod remote;
pub mod ticker;
pub mod workstation;
