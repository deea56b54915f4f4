//! A disk of its own for one controller's database, so that it can fill up or hang while the host stays healthy.

use std::fs;
use std::io::{BufRead, BufReader};
use std::path::PathBuf;
use std::process::Stdio;
use std::time::Duration;

use quorate_lab::run::command;
use quorate_lab::{Host, IoContext, LabError};

use crate::wait::{failure, until};

const DIRECTORY: &str = "/var/lib/mysql";

/// The device has no udev event in a container, so a mount unit would wait for it.
const MOUNT_UNIT: &str = "[Unit]\nDescription=The database's disk\nBefore=quorate.service\n\n\
    [Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart=/bin/mount /dev/shared /var/lib/mysql\n\n\
    [Install]\nWantedBy=multi-user.target\n";

/// Runs outside the host, with a directory and a mark. A process that waits for a frozen file system cannot be killed, so the file system
/// is thawed when the mark is emptied or the host loses power. It refuses a directory that is no mount point.
const FREEZE: &str = r#"trap "" HUP INT TERM PIPE
exec 8<"$1" && [ "$(stat -c %d "$1")" != "$(stat -c %d "$1/..")" ] && fsfreeze --freeze /proc/self/fd/8 || exit 1
echo frozen | tee "$2"
while [ -d "$1" ] && [ -s "$2" ]; do sleep 0.1; done
fsfreeze --unfreeze /proc/self/fd/8; rm -f "$2""#;

/// Mounts the lab's spare disk on the data directory, now and at each boot.
pub fn attach(host: &Host) -> Result<(), LabError> {
    host.write("/etc/systemd/system/data-disk.service", MOUNT_UNIT)?;
    host.shell(&format!(
        "set -e; mkfs.ext4 -q -F -m 0 /dev/shared; mkdir -p {DIRECTORY}; systemctl -q enable --now data-disk; \
         rmdir {DIRECTORY}/lost+found; ! id mysql || chown mysql: {DIRECTORY}; sync -f {DIRECTORY} /root"
    ))
    .map(drop)
}

fn mark(host: &Host) -> PathBuf {
    host.dir().join("stalled")
}

pub(super) fn stall(host: &Host, directory: &str) -> Result<(), LabError> {
    let mut child = command(["setsid", "--fork", "bash", "-c", FREEZE, "freeze"])
        .args([host.path(directory)?, mark(host)])
        .stdout(Stdio::piped())
        .spawn()
        .io("cannot run", "setsid")?;
    let answer = (child.stdout.take()).and_then(|output| BufReader::new(output).lines().next());
    child.wait().io("cannot wait for", "setsid")?;
    (answer.map(drop))
        .ok_or_else(|| failure(format!("cannot freeze {directory} on {}", host.name())))
}

pub(super) fn resume(host: &Host) -> Result<(), LabError> {
    // The mark is gone if the host has lost power.
    let _ = fs::File::options()
        .write(true)
        .truncate(true)
        .open(mark(host));
    let patience = Duration::from_secs(30);
    until("the disk is thawed", patience, 50, || {
        Ok(!mark(host).exists())
    })
}
