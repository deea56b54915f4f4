//! Places that keep files by name: a directory, a directory on another host, or a remote of rclone.

mod directory;
mod network;
mod rclone;

use std::collections::BTreeMap;
use std::io::Read;
use std::time::Duration;

pub use network::serve;

use crate::Result;
use crate::config::Destination;

/// The size of each file.
pub type Listing = BTreeMap<String, u64>;

/// A flat set of files.
pub trait Store: Send + Sync {
    /// All files.
    fn list(&self) -> Result<Listing>;
    /// A file's content. A transfer that breaks gives an error, not an early end.
    fn open(&self, name: &str) -> Result<Box<dyn Read + Send>>;
    /// Begins a file. It appears, or replaces the one of this name, only at its commit.
    fn create(&self, name: &str) -> Result<Box<dyn Upload>>;
    /// Removes those of the files that exist, in this order.
    fn remove(&self, names: &[String]) -> Result;
    /// How long transactions are collected for one file.
    fn interval(&self) -> Duration {
        Duration::from_millis(500)
    }
}

/// A file that is being written. Dropping it discards it.
pub trait Upload: Send {
    /// Appends bytes.
    fn write(&mut self, bytes: &[u8]) -> Result;
    /// Makes the file durable and visible.
    fn commit(self: Box<Self>) -> Result;
}

/// The store of a destination. Nothing is contacted yet.
pub fn of(destination: &Destination) -> Result<Box<dyn Store>> {
    Ok(match destination.clone() {
        Destination::Directory { path } => Box::new(directory::Directory(path)),
        Destination::Host {
            name,
            address,
            secret_file,
        } => Box::new(network::Client::new(name, address, &secret_file)?),
        Destination::Rclone {
            remote,
            config_file,
        } => Box::new(rclone::Rclone {
            remote,
            config_file,
        }),
    })
}

/// A name for a file until its commit. The retention removes one that a crash has left.
fn partial_name() -> String {
    crate::catalog::Name::Partial(crate::now_ms(), crate::random_word()).to_string()
}
