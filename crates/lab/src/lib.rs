//! Hosts on one machine: for the demo, for integration tests and for an operator's rehearsal.
//!
//! Each host boots a real systemd over the machine's own root or over a bare [`Distribution`], has two heartbeat links, a service network,
//! its own path to a shared disk, and a BMC whose power-off kills it as a power loss does. In a lab of [virtual machines](vm), each also has its own kernel.
//!
//! ```no_run
//! use quorate_lab::{Lab, LabOptions};
//! let lab = Lab::up(&LabOptions::new("example", &["n1", "n2"]))?;
//! lab.host("n1")?.run(["hostname"])?;
//! lab.host("n2")?.power_off()?;
//! # Ok::<(), quorate_lab::LabError>(())
//! ```

/// Prints a line to standard error. Unlike `eprintln!`, it does not panic when that fails, so the clean-up after it still happens.
macro_rules! report {
    ($($argument:tt)*) => {{
        use std::io::Write as _;
        let _ = writeln!(std::io::stderr(), $($argument)*);
    }};
}

mod bmc;
mod cable;
mod cache;
mod cgroup;
pub mod diagnosis;
mod disk;
mod disk_trouble;
mod distribution;
pub mod drill;
mod error;
pub mod example;
mod host;
mod interrupt;
mod lab;
mod layout;
mod loop_devices;
mod net;
pub mod run;
mod saved;
pub mod vm;
mod zone;

pub use bmc::BmcMode;
pub use cable::Wear;
pub use disk_trouble::Stalls;
pub use distribution::{DISTRIBUTIONS, Distribution, own_distribution};
pub use error::{IoContext, LabError};
pub use host::Host;
pub use interrupt::{down_after, down_on_interrupt, park_if_interrupted};
pub use lab::{HostStatus, Lab, LabOptions, state_dir};
pub use layout::{
    BMC_PASSWORD, BMC_USER, HOSTS_MAX, LAB_ADDRESS, Link, SHARED_DIRECTORY, STATE_DEFAULT,
    STRANGER_ADDRESS, VIRTUAL_ADDRESS, address, bmc_address, ipv6,
};
pub use net::inside;
pub use saved::Saved;
pub use zone::{Zone, Zones};
