//! The crate's integration tests, in one executable.

mod abandoned;
mod hosts;
mod loop_devices;
mod networks;
mod saved;
