//! What every front end needs to work with a cluster: the connection (the local socket, TLS or a CIB file), errors and exit codes,
//! reading an operator's files, editing the configuration, and the actions that several front ends offer.
//!
//! This crate parses no command line. `quorate`, `compat`, `console` and `ocf` build on it.
#![forbid(unsafe_code)]

// First, so that its macros replace the standard ones in all other modules.
#[macro_use]
pub mod output;

pub mod action;
pub mod agent;
pub mod cib_file;
pub mod clock;
pub mod configure;
pub mod connection;
pub mod context;
pub mod error;
pub mod explain;
pub mod fence;
pub mod host;
pub mod inputs;
pub mod live_cib;
pub mod power;
mod progress;
pub mod reader;
pub mod readings;
pub mod switchover;
