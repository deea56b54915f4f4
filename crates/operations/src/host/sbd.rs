//! Whether this host would obey a message on an SBD device: `quorate-sbd.service` runs, with a watchdog that others may rely on.

use std::fs;
use std::path::Path;

/// The unit's runtime directory, which systemd removes when it stops.
const DIRECTORY: &str = "run/quorate-sbd";

/// The devices that the daemon watches, or why it cannot be relied on. `counts` is `watchdog_counts` from node.toml.
pub fn watched(root: &Path, counts: Option<bool>) -> Result<String, &'static str> {
    let read = |name: &str| fs::read_to_string(root.join(DIRECTORY).join(name)).ok();
    let (devices, pid) = read("devices")
        .zip(read("pid"))
        .ok_or("quorate-sbd.service is not running")?;
    let descriptors = fs::read_dir(root.join("proc").join(pid.trim()).join("fd"));
    let descriptors = descriptors.into_iter().flatten().flatten();
    let mut open = descriptors.filter_map(|entry| fs::read_link(entry.path()).ok());
    let number =
        open.find_map(|path| Some(path.to_str()?.strip_prefix("/dev/watchdog")?.to_owned()));
    let number = number.ok_or("the sbd daemon has no watchdog")?;
    // /dev/watchdog is the first one.
    let identity = format!("sys/class/watchdog/watchdog{number:0>1}/identity");
    let identity = fs::read_to_string(root.join(identity)).unwrap_or_default();
    match counts {
        Some(true) => {}
        Some(false) => return Err("node.toml sets `watchdog_counts = false`"),
        None if identity.trim() == "Software Watchdog" => {
            return Err(
                "its watchdog is software, which stops if the kernel hangs; `watchdog_counts = true` in node.toml accepts that",
            );
        }
        None if quorate_node::virtual_machine::is_virtual(root) => {
            return Err(
                "this host is a virtual machine, and pausing it also pauses the watchdog; `watchdog_counts = true` in node.toml accepts that",
            );
        }
        None => {}
    }
    Ok(devices.trim().to_owned())
}

/// The slot that the daemon watches, and the longest `msgwait` of its disks. The unit of an earlier release watches the host name's slot.
pub fn slot(root: &Path) -> String {
    let read = |path| {
        fs::read_to_string(root.join(path))
            .unwrap_or_default()
            .trim()
            .to_owned()
    };
    match read(format!("{DIRECTORY}/slot")).as_str() {
        "" => read("proc/sys/kernel/hostname".to_owned()),
        slot => format!("{slot} {}", read(format!("{DIRECTORY}/msgwait"))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_daemon_counts_only_with_a_hardware_watchdog_or_the_operators_word() {
        let root = tempfile::tempdir().unwrap();
        let root = root.path();
        let write = |path: &str, text: &str| {
            fs::create_dir_all(root.join(path).parent().unwrap()).unwrap();
            fs::write(root.join(path), text).unwrap();
        };
        assert!(watched(root, Some(true)).is_err());
        write("run/quorate-sbd/devices", "/dev/a;/dev/b\n");
        write("run/quorate-sbd/pid", "       42\n");
        write("proc/42/fd/0", "");
        write("proc/sys/kernel/hostname", "db1.example.org\n");
        assert_eq!(slot(root), "db1.example.org");
        write("run/quorate-sbd/slot", "db1\n");
        write("run/quorate-sbd/msgwait", "120\n");
        assert_eq!(slot(root), "db1 120");
        assert!(watched(root, Some(true)).is_err());
        std::os::unix::fs::symlink("/dev/watchdog", root.join("proc/42/fd/5")).unwrap();
        write("sys/class/watchdog/watchdog0/identity", "iTCO_wdt\n");
        assert_eq!(watched(root, None).as_deref(), Ok("/dev/a;/dev/b"));
        assert!(watched(root, Some(false)).is_err());
        write(
            "sys/class/watchdog/watchdog0/identity",
            "Software Watchdog\n",
        );
        assert!(watched(root, None).is_err());
        assert!(watched(root, Some(true)).is_ok());
    }
}
