//! One node of a cluster as a state machine: consensus, membership, leases, controller, transition runner,
//! fencing coordinator, executor.
//!
//! Architecture invariant: `step(now, event) -> effects` and nothing else. No clock, no randomness that was
//! not given, no I/O, no thread. The daemon and the simulator run the same code.
#![forbid(unsafe_code)]

pub mod admin;
pub mod apply;
pub mod consensus;
pub mod contact;
pub mod controller;
mod cut_off;
pub mod dampening;
pub mod devices;
pub mod document;
pub mod engine;
pub mod entry;
pub mod event;
pub mod executor;
pub mod facts;
pub mod failures;
pub mod fencing;
pub mod ids;
pub mod lease;
pub mod level;
pub mod limits;
pub mod message;
pub mod node;
pub mod orders;
pub mod outbox;
pub mod pair;
pub mod planner;
pub mod reason;
pub mod requests;
pub mod retries;
pub mod rng;
pub mod roster;
pub mod runner;
pub mod running;
pub mod seeded;
pub mod shared;
pub mod start;
pub mod state;
pub mod store;
pub mod timing;
mod told;
pub mod transfer;
pub mod view;
pub mod weight;
pub mod window;
pub mod wire;
pub mod world;
