//! The daemon around `quorate_core`: links with mutual TLS, the durable store's thread, agents, the local socket.
//!
//! Architecture invariant: nothing here decides what the cluster does. This crate carries bytes, time and
//! results to the core and carries out its effects.
#![forbid(unsafe_code)]

pub mod alert;
pub mod boot;
pub mod clock;
pub mod config;
pub mod daemon;
mod dead_peer;
pub mod driver;
pub mod files;
pub mod guard;
mod identity;
pub mod join;
pub mod link;
mod load;
pub mod local;
pub mod log;
mod patience;
pub mod pki;
mod planning;
pub mod priority;
mod program;
pub mod remote;
pub mod renewal;
mod rescue;
mod reserve;
pub mod rotation;
pub mod storage;
pub mod virtual_machine;
mod waiting;
pub mod watchdog;
mod world;
