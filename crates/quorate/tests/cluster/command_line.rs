//! The command line itself: help, and output that cannot be written.

use std::fs::{self, File};

use crate::cluster::daemons::{Node, single, where_is};

#[test]
fn the_tool_command_has_help() {
    let root = tempfile::tempdir().unwrap();
    let node = Node::new(root.path(), "n1");
    let help = node.good(&["--help"]);
    assert!(
        help.lines().any(|line| line.trim().starts_with("tool ")),
        "{help}"
    );
    assert!(node.good(&["tool", "--help"]).contains("crm_mon"));
    assert!(
        node.good(&["tool", "--list"])
            .lines()
            .any(|line| line == "cibadmin")
    );
    let mistyped = node.quorate(&["tool", "crm_mom", "-1"]);
    assert_eq!(mistyped.status.code(), Some(2));
    assert!(String::from_utf8_lossy(&mistyped.stderr).contains("unknown tool `crm_mom`"));
}

#[test]
fn unwritable_standard_error_changes_neither_the_work_nor_the_exit_code() {
    let root = tempfile::tempdir().unwrap();
    let node = single(root.path());
    let exit_code = |arguments: &[&str]| {
        let full = File::options().write(true).open("/dev/full").unwrap();
        let output = node.command(arguments).stderr(full).output().unwrap();
        output.status.code()
    };
    for arguments in [
        &["explain", "missing"][..],
        &["check", "/missing.crm"],
        &["statsu"],
        &["tool", "missing"],
        &["tool", "crm_resource", "--missing"],
        &["tool", "crm", "missing"],
    ] {
        let usual = node.quorate(arguments);
        assert!(!usual.stderr.is_empty(), "{arguments:?}");
        assert_eq!(exit_code(arguments), usual.status.code(), "{arguments:?}");
    }

    // Warnings are printed before the change is made.
    let Some(file) = crate::cluster::daemons::one_resource(root.path()) else {
        return;
    };
    assert!(
        fs::read_to_string(&file)
            .unwrap()
            .contains("stonith-enabled=false")
    );
    assert_eq!(
        exit_code(&["apply", file.to_str().unwrap(), "--yes"]),
        Some(0)
    );
    node.until("d1 started", |s| where_is(s, "d1").is_some());
}
