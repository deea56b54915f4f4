//! Saving a lab, and restoring it.

use std::fs;

use quorate_lab::{Lab, LabOptions, Saved};

#[test]
fn a_restored_lab_has_the_saved_disks_and_the_new_program() {
    let lab = match Lab::up(&LabOptions::new("test-save", &["n1", "n2"])) {
        Err(error) if error.is_about_the_machine() => return eprintln!("SKIPPED: {error}"),
        other => other.unwrap(),
    };
    let on_shared = |lab: &Lab, host: &str, script: &str| {
        let script = format!("set -e; mount /dev/shared /mnt; {script}; umount /mnt");
        lab.host(host).unwrap().shell(&script).unwrap()
    };
    on_shared(
        &lab,
        "n1",
        "echo own >/root/file; echo shared >/mnt/file; cp /bin/false /usr/sbin/program",
    );
    fs::write(lab.dir().join("site.toml"), "site").unwrap();
    Saved::create(&lab, "test-save", "tag").unwrap();
    drop(lab);

    let saved = Saved::open("test-save").unwrap();
    assert_eq!(saved.tag(), "tag");
    let mut options = LabOptions::new("test-restore", &[]);
    options.install = vec![("/usr/sbin/program".into(), "/bin/true".into())];
    // The first lab's changes must not reach the second.
    for _ in 0..2 {
        let lab = saved.restore(&options).unwrap();
        let script = "program; cat /root/file /mnt/file; echo new | tee /root/file >/mnt/file";
        assert_eq!(on_shared(&lab, "n1", script), "own\nshared\n");
        assert_eq!(on_shared(&lab, "n2", "cat /mnt/file"), "new\n");
        assert_eq!(
            fs::read_to_string(lab.dir().join("site.toml")).unwrap(),
            "site"
        );
    }

    assert!(
        Saved::open("test-safe")
            .unwrap_err()
            .to_string()
            .contains("test-save")
    );
    fs::remove_file(saved.directory().join("files/n2/disk.img")).unwrap();
    assert!(
        Saved::open("test-save")
            .unwrap_err()
            .to_string()
            .contains("n2")
    );
    fs::remove_dir_all(saved.directory()).unwrap();
}
