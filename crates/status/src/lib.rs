//! What operators see of a cluster: the picture of one moment, explanations, history and metrics, as data and as text.
//!
//! Everything is a function of one `State` response or of a configuration's text. There is no clock, environment or I/O: the time
//! and its zone are arguments.
#![forbid(unsafe_code)]

#[macro_use]
mod named;

pub mod activity;
pub mod backup;
pub mod causes;
pub mod credentials;
pub mod database;
pub mod duration;
pub mod events;
pub mod explanation;
pub mod failed;
pub mod forecast;
pub mod galera;
pub mod history;
pub mod import;
pub mod incidents;
pub mod inputs;
pub mod instances;
pub mod lines;
pub mod links;
pub mod logins;
pub mod matrix;
pub mod metrics;
pub mod operation;
pub mod outdated;
pub mod pairing;
pub mod picture;
mod problems;
mod promotion_scores;
pub mod report;
pub mod resources;
pub mod second_site;
pub mod sections;
pub mod services;
pub mod site;
#[cfg(test)]
mod tests;
pub mod text;
pub mod treatment;
pub mod unrecorded;
mod watchdog;
pub mod when;

pub use problems::procedures::{REPAIR_PREFIX, RESTORE_PREFIX};
