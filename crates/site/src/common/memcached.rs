//! The name and the port of Memcached, and how to empty it.

use crate::Result;
use crate::host::cmd;
use crate::steps::Run;

pub const UNIT: &str = "memcached";
pub const PORT: u16 = 11211;

/// Empties the cache of every controller.
pub fn flush(run: &Run<'_>) -> Result<()> {
    let flush = cmd!["socat", "-", format!("TCP:127.0.0.1:{PORT}")];
    run.execute_on(
        &run.serving(run.controllers()),
        &flush.with_input("flush_all\n"),
    )
}
