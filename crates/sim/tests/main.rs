//! The crate's integration tests, in one executable.

mod command;
mod disk;
mod quiet;
mod seeds;
