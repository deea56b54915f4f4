//! Galera's files in the data directory.

use std::path::{Path, PathBuf};
use std::time::SystemTime;

use quorate_galera::{Position, with_safe_to_bootstrap};

use crate::ocf::call::{Call, Failure, Outcome, cannot, remove_file};
use crate::ocf::server;

fn grastate_file(call: &Call) -> PathBuf {
    call.path("datadir").join("grastate.dat")
}

/// The text of `grastate.dat`; empty if there is none.
fn grastate(call: &Call) -> Outcome<String> {
    let path = grastate_file(call);
    match std::fs::read(&path) {
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(String::new()),
        read => Ok(String::from_utf8_lossy(&read.map_err(cannot("read", &path))?).into_owned()),
    }
}

/// The position, if the server has shut down cleanly.
pub fn saved_position(call: &Call) -> Option<Position> {
    Position::of_grastate(&grastate(call).ok()?)
}

/// The position of a stopped server. After a crash this runs the storage engine's recovery.
pub fn position(call: &Call) -> Outcome<Position> {
    let grastate = grastate(call)?;
    if let Some(position) = Position::of_grastate(&grastate) {
        return Ok(position);
    }
    let mut command = server::command(call);
    let output = command
        .args(["--wsrep-recover", "--skip-log-error"])
        .output()
        .map_err(cannot("run", &call.path("binary")))?;
    let log = String::from_utf8_lossy(&output.stderr);
    Position::recovered(&grastate, &log).ok_or_else(|| {
        let error = log
            .lines()
            .find(|line| line.contains("[ERROR]"))
            .unwrap_or_default();
        Failure::error(format!(
            "--wsrep-recover found no position ({}): {error}",
            output.status
        ))
    })
}

/// Galera refuses to bootstrap a server that was not the last one to stop.
pub fn permit_bootstrap(call: &Call) -> Outcome {
    let (path, text) = (grastate_file(call), grastate(call)?);
    if text.is_empty() {
        return Ok(());
    }
    // In place and without truncating, so that it keeps its owner and survives a power cut.
    let write = || {
        let mut file = std::fs::OpenOptions::new().write(true).open(&path)?;
        std::io::Write::write_all(&mut file, with_safe_to_bootstrap(&text).as_bytes())?;
        file.sync_all()
    };
    write().map_err(cannot("write", &path))
}

/// Makes the next start a full state transfer.
pub fn discard(call: &Call) -> Outcome {
    remove_file(&grastate_file(call))
}

/// Makes the next process a new member. The others reject an evicted member's UUID, and a saved view could restore a primary component
/// beside the elected one.
pub fn forget_membership(call: &Call) -> Outcome {
    remove_file(&call.path("datadir").join("gvwstate.dat"))
}

/// A state transfer does not flush the files that it writes.
pub fn flush(call: &Call) -> Outcome {
    let path = call.path("datadir");
    let sync = || Ok(rustix::fs::syncfs(std::fs::File::open(&path)?)?);
    sync().map_err(cannot("flush", &path))
}

/// The total size and the latest change of the files in a directory. It differs as long as data arrives.
pub fn fingerprint(directory: &Path) -> (u64, Option<SystemTime>) {
    let entries = std::fs::read_dir(directory).into_iter().flatten().flatten();
    let each = entries.filter_map(|entry| {
        let metadata = entry.metadata().ok()?;
        Some(if metadata.is_dir() {
            fingerprint(&entry.path())
        } else {
            (metadata.len(), metadata.modified().ok())
        })
    });
    each.fold((0, None), |(size, latest), (more, changed)| {
        (size + more, latest.max(changed))
    })
}
