//! Decides where resources run and which steps lead there.
//!
//! Five pure stages: [`resolve`], [`observe`], [`place`], [`diff`] and [`sequence`]. Each takes values and returns a new
//! one. None reads a clock or does I/O.
#![forbid(unsafe_code)]

pub mod budget;
pub mod definition;
pub mod diff;
pub mod digest;
pub mod observe;
mod options;
pub mod outage;
pub mod pacemaker;
pub mod place;
pub mod plan;
pub mod resolve;
pub mod score;
pub mod sequence;
pub mod source;
pub mod time;

pub use digest::of as digest_of;
pub use options::{Options, Owed, ToProbe};
