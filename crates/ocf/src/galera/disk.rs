//! Watches the data disk: its free space, and whether a write to it finishes.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use quorate_galera::Disk;

use super::worker::{Pending, Worker};

const CHECK_EVERY: Duration = Duration::from_secs(1);

pub struct DiskWatch {
    /// It keeps the file for the test write.
    worker: Worker<Option<File>>,
    directory: PathBuf,
    socket: PathBuf,
    pending: Option<Pending<Disk>>,
    checked_at: Option<Instant>,
    last: Disk,
}

impl DiskWatch {
    pub fn new(directory: PathBuf, socket: PathBuf) -> Self {
        Self {
            worker: Worker::new(None),
            directory,
            socket,
            pending: None,
            checked_at: None,
            last: Disk::default(),
        }
    }

    /// The latest state; it never waits. Only the disk of a serving server is written to: a state transfer needs the directory for
    /// itself, and an operator may want to unmount a stopped server's disk.
    pub fn poll(&mut self, is_serving: bool) -> Disk {
        if let Some(disk) = (self.pending.as_ref()).and_then(|it| it.wait(Duration::ZERO)) {
            (self.last, self.pending) = (disk, None);
        }
        if self.pending.is_none() && self.checked_at.is_none_or(|at| at.elapsed() >= CHECK_EVERY) {
            let (directory, socket) = (self.directory.clone(), self.socket.clone());
            self.checked_at = Some(Instant::now());
            self.pending =
                Some((self.worker).submit(move |file| check(&directory, socket, file, is_serving)));
        }
        Disk {
            directory: self.directory.display().to_string(),
            pending_ms: self.pending.as_ref().map_or(0, Pending::age_ms),
            ..self.last.clone()
        }
    }
}

fn check(directory: &Path, socket: PathBuf, file: &mut Option<File>, is_serving: bool) -> Disk {
    let written = (file.take(), is_serving);
    let error = match written {
        (kept, true) => write(directory, kept).map(|it| *file = Some(it)).err(),
        (_, false) => None,
    };
    let space = rustix::fs::statvfs(directory).ok();
    Disk {
        free_inodes: space
            .as_ref()
            .filter(|space| space.f_files > 0)
            .map(|space| space.f_favail),
        space: space.map(|it| (it.f_bavail * it.f_frsize, it.f_blocks * it.f_frsize)),
        lost: [directory.join("mysql"), socket]
            .iter()
            .find(|it| is_serving && it.is_absolute() && matches!(it.try_exists(), Ok(false)))
            .map(|it| it.display().to_string()),
        error: error.map(|it| it.to_string()),
        ..Disk::default()
    }
}

/// The file has no name, so that no backup or state transfer copies it.
fn write(directory: &Path, kept: Option<File>) -> io::Result<File> {
    let create = || {
        let path = directory.join(".quorate-disk-check");
        // The directory belongs to the server's user, so an existing file or link is not opened.
        let _ = std::fs::remove_file(&path);
        let file = File::create_new(&path)?;
        std::fs::remove_file(&path).map(|()| file)
    };
    let file = kept.map_or_else(create, Ok)?;
    file.write_all_at(&[0; 512], 0)?;
    file.sync_data()?;
    Ok(file)
}
