//! The free bytes and inodes of every file system that a service writes to.

use std::collections::BTreeSet;
use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use quorate_core::api::service::{Condition, ConditionKind, Figure, FigureKind};

use crate::board::{Board, condition};
use crate::host::{entries, is_in_unit, processes};

/// A file system is nearly full below a twentieth of its bytes or inodes, unless that is more than this.
const AMPLE_BYTES: u64 = 10 << 30;
const AMPLE_INODES: u64 = 100_000;
/// A server opens its logs and temporary files before its tables.
const DESCRIPTORS_MAX: usize = 4096;

/// A directory, and a path that leads to its file system from here. A service can have its own mounts.
struct Place {
    directory: String,
    path: PathBuf,
}

/// The places of the files that a process has open for writing, also deleted ones.
fn written_by(process: &Path) -> impl Iterator<Item = Place> + use<> {
    let descriptors = entries(&process.join("fd")).take(DESCRIPTORS_MAX);
    descriptors.filter_map(|path| {
        let is_written = fs::symlink_metadata(&path).ok()?.mode() & 0o200 != 0;
        let directory = fs::read_link(&path).ok()?.parent()?.display().to_string();
        (is_written && path.is_file()).then_some(Place { directory, path })
    })
}

pub fn check(board: &Board) -> Vec<Condition> {
    let settings = &board.settings;
    let is_service = |process: &PathBuf| {
        let mut units = settings.services.iter().map(|service| &service.resource);
        // The cluster starts the database itself, so that has no unit.
        fs::read_to_string(process.join("comm")).is_ok_and(|name| name == "mariadbd\n")
            && settings.database.is_some()
            || units.any(|unit| is_in_unit(process, unit))
    };
    let configured = settings.disks.iter().map(|path| Place {
        directory: path.display().to_string(),
        path: path.clone(),
    });
    let found = processes()
        .filter(is_service)
        .flat_map(|process| written_by(&process));
    let (mut devices, mut conditions, mut figures) = (BTreeSet::new(), Vec::new(), Vec::new());
    for (position, Place { directory, path }) in configured.chain(found).enumerate() {
        // A shared disk is mounted on one server only.
        let Ok(is_new) = fs::metadata(&path).map(|file| devices.insert(file.dev())) else {
            continue;
        };
        let is_shown = is_new || position < settings.disks.len();
        let Some(space) = is_shown
            .then(|| rustix::fs::statvfs(&path).ok())
            .flatten()
            .filter(|space| space.f_blocks > 0)
        else {
            continue;
        };
        let (free, size) = (
            space.f_bavail * space.f_frsize,
            space.f_blocks * space.f_frsize,
        );
        let (free_inodes, inodes) = (space.f_favail, space.f_files);
        let shortage = if free < AMPLE_BYTES.min(size / 20) {
            Some(format!("only {} of {} MiB free", free >> 20, size >> 20))
        } else {
            (free_inodes < AMPLE_INODES.min(inodes / 20))
                .then(|| format!("only {free_inodes} of {inodes} inodes free"))
        };
        conditions.extend(
            shortage
                .filter(|_| is_new)
                .map(|text| condition(ConditionKind::DiskFull, &directory, &text)),
        );
        figures.push(Figure {
            kind: FigureKind::FreeBytes,
            subject: directory.clone(),
            value: free,
            free_inodes: (inodes > 0).then_some(free_inodes),
        });
    }
    board.notes().figures.insert("all disks", figures);
    conditions
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_deleted_file_that_is_open_for_writing_counts_and_one_that_is_read_does_not() {
        let [written, read] = [(); 2].map(|()| tempfile::tempdir().unwrap());
        fs::write(read.path().join("file"), "").unwrap();
        let _open = (
            tempfile::tempfile_in(&written),
            fs::File::open(read.path().join("file")),
        );
        let found = Vec::from_iter(
            written_by("/proc/self".as_ref()).map(|place| PathBuf::from(place.directory)),
        );
        assert!(found.contains(&written.path().into()) && !found.contains(&read.path().into()));
    }
}
