//! The crate's integration tests, in one executable.

mod common;
mod join;
mod links;
mod remote;
mod rotation;
