//! What the first release (`eec151df`) stored opens whole.
//!
//! `released/` holds the store and the identity of a one-node cluster of that release. Its daemon applied a configuration, set the node
//! attribute `rack`, banned `d2` from the node, and was then killed. The keys are not part of it: each test makes new ones.

mod slow;

use std::fs;
use std::path::Path;
use std::process::Command;

use serde_json::Value;

use crate::cluster::daemons::{LIMIT, Node, can_verify, where_is};

/// A running node with the released store; `None` where the agents of its configuration are not installed.
fn upgraded(root: &Path) -> Option<Node> {
    if !Path::new("/usr/lib/ocf/resource.d/heartbeat/Dummy").exists() {
        eprintln!("SKIPPED: this test needs the package resource-agents");
        return None;
    }
    let released = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/cluster/released");
    let mut node = Node::new(root, "n1");
    node.init();
    let store = Command::new("gzip")
        .arg("-dc")
        .arg(released.join("store.redb.gz"))
        .output()
        .unwrap();
    assert!(store.status.success());
    fs::write(node.root.join("var/store.redb"), store.stdout).unwrap();
    fs::copy(released.join("identity"), node.root.join("var/identity")).unwrap();
    node.start();
    node.sees_online(1);
    Some(node)
}

fn wait_for_level(node: &Node, level: u64) {
    let started = std::time::Instant::now();
    loop {
        let version: Value = serde_json::from_str(&node.good(&["version", "--json"])).unwrap();
        if version["level"] == level {
            return;
        }
        assert!(started.elapsed() < LIMIT, "{version}\n{}", node.log());
        std::thread::sleep(std::time::Duration::from_millis(50));
    }
}

fn assert_nothing_is_lost(node: &Node) {
    let configuration = node.good(&["show"]);
    for text in ["# Written by the first release.", "primitive d2"] {
        assert!(configuration.contains(text), "{text}: {configuration}");
    }
    let rack = node.good(&[
        "tool",
        "crm_attribute",
        "-N",
        "n1",
        "-n",
        "rack",
        "-G",
        "-q",
    ]);
    assert_eq!(rack.trim(), "7");
    let history = node.good(&["history", "--operations", "-n", "200"]);
    for text in ["the start of d2", "the stop of d2", "root@n1"] {
        assert!(history.contains(text), "{text}: {history}");
    }
    let cib = node.good(&["tool", "cibadmin", "-Q"]);
    assert!(cib.contains("cli-ban-d2-on-n1"), "{cib}");
}

#[test]
fn a_store_of_the_first_release_is_upgraded_and_can_be_taken_back() {
    let root = tempfile::tempdir().unwrap();
    let Some(mut node) = upgraded(root.path()) else {
        return;
    };
    wait_for_level(&node, 4);
    assert_nothing_is_lost(&node);

    node.good(&["version", "--hold", "1"]);
    node.kill();
    node.start();
    node.sees_online(1);
    wait_for_level(&node, 1);
    assert_nothing_is_lost(&node);

    node.good(&["version", "--release"]);
    wait_for_level(&node, 4);
    node.good(&["clear", "d2"]);
    node.until("d2 started", |s| where_is(s, "d2").is_some());
    node.good(&["stop", "d2", "--yes"]);
    node.until("d2 stopped", |s| where_is(s, "d2").is_none());
}

#[test]
fn an_error_that_the_first_release_accepted_is_a_warning_in_its_cluster() {
    if !can_verify() {
        return;
    }
    let root = tempfile::tempdir().unwrap();
    let Some(node) = upgraded(root.path()) else {
        return;
    };
    let path = root.path().join("site.crm");
    let file = path.to_str().unwrap();
    let changed = node.good(&["show"]).replace("interval=60s", "interval=70s");
    fs::write(&path, &changed).unwrap();
    let checked = node.good(&["check", "--no-host", file]);
    assert!(checked.contains("warning[needs-corosync]"), "{checked}");
    node.good(&["apply", "--no-host", "--yes", file]);
    assert!(node.good(&["show"]).contains("interval=70s"));
    node.good(&["tool", "crm_verify", "-L"]);
    node.good(&["tool", "crm", "configure", "verify"]);

    fs::write(&path, changed + "primitive dlm2 ocf:pacemaker:controld\n").unwrap();
    let refused = node.quorate(&["apply", "--no-host", "--yes", file]);
    assert_eq!(refused.status.code(), Some(3));
}
