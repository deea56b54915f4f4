//! A lab releases its loop devices.

use quorate_lab::run::{command, run};
use quorate_lab::{Lab, LabOptions};

const STATE: &str = "/var/tmp/quorate-lab-own-mount";

/// A tmpfs at [`STATE`].
struct Mount;

impl Mount {
    fn new() -> Option<Self> {
        let mount = ["mount", "--mkdir", "--types", "tmpfs", "tmpfs", STATE];
        run(&mut command(mount)).ok().map(|_| Self)
    }

    /// Counts the loop devices whose image is on this file system.
    fn loop_devices(&self) -> usize {
        let own = run(&mut command(["mountpoint", "--fs-devno", STATE])).unwrap();
        let list = ["losetup", "--noheadings", "--output", "BACK-MAJ:MIN"];
        let all = run(&mut command(list)).unwrap();
        all.lines().filter(|line| line.trim() == own.trim()).count()
    }
}

impl Drop for Mount {
    fn drop(&mut self) {
        let _ = run(&mut command(["umount", "--lazy", STATE]));
        let _ = std::fs::remove_dir(STATE);
    }
}

#[test]
fn a_lab_on_its_own_file_system_leaves_none_attached() {
    let Some(mount) = Mount::new() else {
        return eprintln!("SKIPPED: cannot mount a tmpfs");
    };
    let mut options = LabOptions::new("test-own-mount", &["n1", "n2"]);
    options.state = STATE.into();
    let lab = match Lab::up(&options) {
        Err(error) if error.is_about_the_machine() => return eprintln!("SKIPPED: {error}"),
        other => other.unwrap(),
    };
    assert_eq!(mount.loop_devices(), 4, "each host has two disks");
    lab.hosts()[0].power_off().unwrap();
    assert_eq!(mount.loop_devices(), 2, "only the other host has disks");
    drop(lab);
    assert_eq!(mount.loop_devices(), 0);
}
