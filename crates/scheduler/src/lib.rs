//! The scheduler: decides where resources run, and which steps lead there.
//!
//! Five pure stages, [`resolve`], [`observe`], [`place`], [`diff`] and [`sequence`], each take values and return a new one.
//! [`decision`] puts them together, and [`schedule`] returns the [`plan::Plan`] that the cluster executes.
//!
//! Architecture invariant: no clock, no randomness, no I/O and no global state. Equal input gives an equal plan.
#![forbid(unsafe_code)]

mod background;
pub mod budget;
mod call;
pub mod configured;
pub mod conflict;
pub mod converge;
pub mod decision;
pub mod definition;
pub mod diff;
pub mod digest;
pub mod duration;
mod emit;
pub mod event;
pub mod explain;
pub mod faults;
mod memory;
pub mod nowhere;
pub mod observe;
mod options;
pub mod outage;
pub mod pacemaker;
pub mod place;
pub mod plan;
pub mod play;
mod reasons;
pub mod resolve;
mod rest;
pub mod score;
pub mod sequence;
mod settle;
pub mod source;
pub mod standing;
pub mod time;

use quorate_model::cib::Cib;

pub use configured::action_by_hand;
pub use digest::of as digest_of;
pub use memory::Memory;
pub use options::{Options, Owed, ToProbe};

/// Decides what has to happen.
#[must_use]
pub fn schedule(cib: &Cib, options: &Options) -> plan::Plan {
    let catalog = resolve::resolve(&cib.configuration, options.now);
    let situation = decision::Situation::new(&catalog, cib, options);
    situation.decide().plan()
}
