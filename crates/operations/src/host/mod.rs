//! Facts about this machine, for `check` and for the daemon to publish.

mod fence_reports;
pub mod host_facts;
pub mod incidents;
pub mod option_files;
mod sbd;
