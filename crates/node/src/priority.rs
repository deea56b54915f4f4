//! What the daemon takes of its host: threads that carry probes, the log and decisions go before everything else, and its memory is kept.
//!
//! The priority is set per thread, so that agents, which other threads start, do not inherit it.

use std::sync::Once;

const NICE: i32 = -15;
static TOLD: Once = Once::new();

/// Raises the calling thread's priority; where that is not allowed, says so once and goes on.
pub fn raise() {
    let thread = rustix::thread::gettid();
    if let Err(e) = rustix::process::setpriority_process(Some(thread), NICE) {
        TOLD.call_once(|| {
            tracing::info!(
                "Cannot raise the daemon's priority ({e}). On a busy host, use a longer detection time."
            );
        });
    }
}

/// Keeps the daemon's pages in memory; where that is not allowed, says so and goes on.
pub fn lock_memory() {
    use rustix::mm::{MlockAllFlags, mlockall};
    if let Err(e) =
        mlockall(MlockAllFlags::CURRENT | MlockAllFlags::FUTURE | MlockAllFlags::ONFAULT)
    {
        tracing::info!("Cannot lock the daemon's memory ({e}). Swapping may stall the daemon.");
    }
}

/// A quarter of this host's memory: what a peer may fill with what it sends; `most` where the host has plenty or does not say.
pub fn spared_bytes(most: usize) -> usize {
    let text = std::fs::read_to_string("/proc/meminfo").unwrap_or_default();
    quarter_of(&text).map_or(most, |quarter| quarter.min(most))
}

/// A quarter of all memory, by the kernel's own account.
fn quarter_of(meminfo: &str) -> Option<usize> {
    let line = meminfo.lines().find(|line| line.starts_with("MemTotal:"))?;
    let kilobytes: usize = line.split_whitespace().nth(1)?.parse().ok()?;
    Some(kilobytes * 256)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_small_host_spares_a_quarter_of_its_memory() {
        let text = "MemTotal:        2048000 kB\nMemFree:         1000000 kB\n";
        assert_eq!(quarter_of(text), Some(524_288_000));
        assert_eq!(quarter_of(""), None);
        assert!(spared_bytes(1) == 1);
    }
}
