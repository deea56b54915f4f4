//! Turns the replicated state into running services: the controller, the transition runner, the executor and fencing.
//!
//! This layer uses `base`, `api` and `state`, and only the types that `engine` exports at its top.

pub mod controller;
pub mod executor;
pub mod fencing;
pub mod orders;
pub mod outbox;
pub mod planner;
pub mod requests;
pub mod runner;
pub(crate) mod told;
pub mod window;
pub mod world;
