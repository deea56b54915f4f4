//! The facts about this machine that every change of the configuration is checked against.

pub mod facts;
pub mod job;
mod storage;

/// The host's name.
pub fn host_name() -> String {
    std::fs::read_to_string("/proc/sys/kernel/hostname")
        .map_or_else(|_| "node".to_owned(), |name| name.trim().to_owned())
}
