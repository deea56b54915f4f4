//! The crate's integration tests, in one executable.

mod common;
mod guard;
mod join;
mod links;
mod remote;
mod rotation;
