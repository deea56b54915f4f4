//! Finds and detaches the loop devices of a lab's disk images.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use crate::error::{IoContext, LabError};
use crate::run::{command, run};

/// Detaches the loop devices of the lab in `dir`. They may be busy until the last mount namespace is gone.
pub(crate) fn detach(dir: &Path) -> Result<(), LabError> {
    for _ in 0..500 {
        let devices = &by_inode(dir)? | &by_path(dir)?;
        if devices.is_empty() {
            return Ok(());
        }
        for device in devices {
            // It may have gone by itself in the meantime.
            let _ = run(command(["losetup", "-d"]).arg(device));
        }
        std::thread::sleep(Duration::from_millis(10));
    }
    Err(LabError::Command {
        command: "losetup -d".to_owned(),
        status: "still busy after 5 s".to_owned(),
        output: dir.display().to_string(),
    })
}

/// The devices of the images that still exist. Their paths are not reliable: once a host's mount namespace has ended,
/// the kernel reports only the part below the mount point.
fn by_inode(dir: &Path) -> Result<BTreeSet<PathBuf>, LabError> {
    let hosts = fs::read_dir(dir).into_iter().flatten().flatten();
    let images = hosts.flat_map(|host| ["disk.img", "shared.img"].map(|it| host.path().join(it)));
    let mut devices = BTreeSet::new();
    for image in images.filter(|image| image.exists()) {
        let list = ["losetup", "--noheadings", "--output=NAME", "--associated"];
        let names = run(command(list).arg(image))?;
        devices.extend(names.split_whitespace().map(PathBuf::from));
    }
    Ok(devices)
}

/// The devices whose image has a path below `dir`. This finds deleted images too.
fn by_path(dir: &Path) -> Result<BTreeSet<PathBuf>, LabError> {
    let is_below = |device: &fs::DirEntry| {
        let image = fs::read_to_string(device.path().join("loop/backing_file"));
        image.is_ok_and(|image| Path::new(image.trim_end()).starts_with(dir))
    };
    let all = fs::read_dir("/sys/block").io("cannot list", "/sys/block")?;
    let own = all.flatten().filter(is_below);
    Ok(own
        .map(|it| Path::new("/dev").join(it.file_name()))
        .collect())
}
