//! Free space, and locks between the processes of one host.

use std::fs::File;
use std::path::Path;

use crate::{Error, Progress, Result, cannot, size};

/// The size of a file system and its free space, in bytes.
pub fn space(path: &Path) -> Result<(u64, u64)> {
    let stat = rustix::fs::statvfs(path).map_err(|error| cannot("examine", path)(error.into()))?;
    let bytes = |blocks: u64| blocks.saturating_mul(stat.f_frsize);
    Ok((bytes(stat.f_blocks), bytes(stat.f_bavail)))
}

/// Fails unless `bytes` can be written and the reserve stays free. The file system may also hold a database or the cluster's store.
pub fn require_room(path: &Path, bytes: u64) -> Result {
    let (total, free) = space(path)?;
    let reserve = crate::plan::reserve(total);
    if free >= bytes.saturating_add(reserve) {
        return Ok(());
    }
    let needed = match bytes {
        0 => String::new(),
        bytes => format!("{} are needed, ", size(bytes)),
    };
    let message = format!(
        "{} is full: {} are free, {needed}and {} must stay free",
        path.display(),
        size(free),
        size(reserve)
    );
    Err(Error::failed(message).help("free some space there, or enlarge the file system"))
}

fn lock_file(directory: &Path, activity: &str) -> Result<File> {
    std::fs::create_dir_all(directory).map_err(cannot("create", directory))?;
    let path = directory.join(format!("{activity}.lock"));
    File::create(&path).map_err(cannot("create", &path))
}

/// Like [`lock`], but waits: for an activity that the cluster also starts, at times that the operator cannot foresee.
pub fn take_turn(directory: &Path, activity: &str, progress: Progress<'_>) -> Result<File> {
    let file = lock_file(directory, activity)?;
    if file.try_lock().is_err() {
        progress(&format!("waiting for another {activity} on this host"));
        file.lock().map_err(cannot("lock", directory))?;
    }
    Ok(file)
}

/// Holds the lock of an activity until the file is dropped.
pub fn lock(directory: &Path, activity: &str) -> Result<File> {
    let file = lock_file(directory, activity)?;
    file.try_lock().map_err(|_| {
        Error::failed(format!("another {activity} is running on this host"))
            .help("try again when it has finished")
    })?;
    Ok(file)
}

/// Removes a directory with its content, if it exists.
pub fn remove_directory(path: &Path) -> Result {
    match std::fs::remove_dir_all(path) {
        Err(error) if error.kind() != std::io::ErrorKind::NotFound => {
            Err(cannot("remove", path)(error))
        }
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Mutex;

    use super::*;

    #[test]
    fn a_second_backup_says_that_it_waits_and_then_has_the_lock() {
        let directory = std::env::temp_dir().join(format!("quorate-turn-{}", std::process::id()));
        let first = Mutex::new(lock(&directory, "backup").ok());
        let end_first = |_: &str| drop(first.lock().unwrap().take());
        let _second = take_turn(&directory, "backup", &end_first).unwrap();
        assert!(lock(&directory, "backup").is_err());
        remove_directory(&directory).unwrap();
    }
}
