//! A disk of its own for one controller's database, so that it can fill up or hang while the host stays healthy.

use std::io::{BufRead, BufReader};
use std::process::{Child, Stdio};

use quorate_lab::run::command;
use quorate_lab::{Host, IoContext, LabError};

const DIRECTORY: &str = "/var/lib/mysql";

/// The device has no udev event in a container, so a mount unit would wait for it.
const MOUNT_UNIT: &str = "[Unit]\nDescription=The database's disk\nBefore=quorate.service\n\n\
    [Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart=/bin/mount /dev/shared /var/lib/mysql\n\n\
    [Install]\nWantedBy=multi-user.target\n";

/// Runs outside the host. A process that waits for a frozen file system cannot be killed, so the file system is thawed when standard
/// input closes or the host loses power. It refuses a directory that is no mount point.
const FREEZE: &str = r#"trap "" HUP INT TERM PIPE
exec 8<"$1" && [ "$(stat -c %d "$1")" != "$(stat -c %d "$1/..")" ] && fsfreeze --freeze /proc/self/fd/8 || exit 1
echo frozen
while [ -d "$1" ] && { read -r -t 0.1; [ $? -gt 128 ]; }; do :; done
fsfreeze --unfreeze /proc/self/fd/8"#;

/// Mounts the lab's spare disk on the data directory, now and at each boot.
pub fn attach(host: &Host) -> Result<(), LabError> {
    host.write("/etc/systemd/system/data-disk.service", MOUNT_UNIT)?;
    host.shell(&format!(
        "set -e; mkfs.ext4 -q -F -m 0 /dev/shared; mkdir -p {DIRECTORY}; systemctl -q enable --now data-disk; \
         rmdir {DIRECTORY}/lost+found; ! id mysql || chown mysql: {DIRECTORY}; sync -f {DIRECTORY} /root"
    ))
    .map(drop)
}

/// Trouble with the disk, which ends when this is dropped.
#[derive(Debug)]
pub enum Trouble {
    Full(Host),
    Hung(Child),
}

impl Trouble {
    pub fn fill(host: &Host) -> Result<Self, LabError> {
        let trouble = Self::Full(host.clone());
        host.shell(&format!(
            "mountpoint -q {DIRECTORY} && {{ cat /dev/zero >{DIRECTORY}/filler 2>/dev/null; true; }}"
        ))?;
        Ok(trouble)
    }

    pub fn hang(host: &Host) -> Result<Self, LabError> {
        let mut child = command(["bash", "-c", FREEZE, "freeze"])
            .arg(host.path(DIRECTORY)?)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .io("cannot run", "bash")?;
        let answer = (child.stdout.take()).and_then(|it| BufReader::new(it).lines().next());
        let trouble = Self::Hung(child);
        match answer {
            Some(Ok(_)) => Ok(trouble),
            _ => Err(LabError::Client {
                what: format!("cannot freeze {DIRECTORY} on {}", host.name()),
            }),
        }
    }
}

impl Drop for Trouble {
    fn drop(&mut self) {
        match self {
            Self::Full(host) => drop(host.shell(&format!("rm -f {DIRECTORY}/filler"))),
            // This closes its standard input first.
            Self::Hung(child) => drop(child.wait()),
        }
    }
}
