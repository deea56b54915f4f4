//! The crate's integration tests, in one executable.

mod abandoned;
mod hosts;
mod networks;
mod saved;
