//! Decides where resources run and which steps lead there.
//!
//! Five pure stages: [`resolve`], [`observe`], [`place`], [`diff`] and [`sequence`]. Each takes values and returns a new
//! one. None reads a clock or does I/O.

pub mod diff;
pub mod observe;
pub mod pacemaker;
pub mod place;
pub mod resolve;
pub mod sequence;
