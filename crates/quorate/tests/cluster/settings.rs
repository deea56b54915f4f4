//! `node.toml` is changed under a running daemon.

use std::fs;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use quorate_core::api::reason::LogLine;

use crate::cluster::daemons::{LIMIT, Node, single, three};

fn settings(node: &Node) -> PathBuf {
    node.root.join("etc/node.toml")
}

/// Waits until its log has said this so often.
fn until_said(node: &Node, words: &str, times: usize) {
    let begun = Instant::now();
    while node.log().matches(words).count() < times {
        assert!(
            begun.elapsed() < LIMIT,
            "{} never said `{words}` {times} times:\n{}",
            node.name,
            node.log()
        );
        std::thread::sleep(Duration::from_millis(20));
    }
}

/// The daemon ended without reading the file, could not start any more, and its node was fenced.
#[test]
fn a_reload_with_settings_that_cannot_work_is_refused_and_the_daemon_goes_on() {
    let root = tempfile::tempdir().unwrap();
    let mut node = single(root.path());
    let path = settings(&node);
    let file = path.to_str().unwrap().to_owned();
    node.good(&["check", &file]);
    let good = fs::read_to_string(&path).unwrap();

    fs::write(&path, format!("{good}watchdgo = \"/dev/watchdog\"\n")).unwrap();
    let said = node.bad(&["check", &file]);
    assert!(said.contains("watchdgo") && said.contains("line"), "{said}");
    node.signal("-HUP");
    until_said(&node, "Reload rejected", 1);
    assert!(node.log().contains("watchdgo"), "{}", node.log());
    assert_eq!(node.status().unwrap()["leader"], "n1");

    fs::write(&path, format!("{good}watchdog_s = 20\n")).unwrap();
    node.good(&["check", &file]);
    node.signal("-HUP");
    assert_eq!(node.end().code(), Some(75));
    node.start();
    node.until("itself leading", |s| s["leader"] == "n1");
}

/// Its peers kept the address that it had joined with: when the second network had its turn, nobody found anybody.
#[test]
fn a_nodes_addresses_change_one_after_the_other_and_all_at_once_after_a_drain() {
    let root = tempfile::tempdir().unwrap();
    let mut nodes = three(root.path());
    let fresh = Node::new(root.path(), "fresh").addresses.clone();
    let path = settings(&nodes[2]);
    let change = |from: &str, to: &str| {
        let text = fs::read_to_string(&path).unwrap();
        assert!(text.contains(from), "{text}");
        fs::write(&path, text.replace(from, to)).unwrap();
    };
    let old = nodes[2].addresses.clone();
    for link in 0..2 {
        let up = [link, 1 - link].map(|link| {
            LogLine::LinkUp {
                link: link as u64 + 1,
                node: "n3".into(),
            }
            .to_string()
        });
        let before = up.each_ref().map(|up| nodes[0].log().matches(up).count());
        change(&old[link], &fresh[link]);
        nodes[2].signal("-HUP");
        assert_eq!(nodes[2].end().code(), Some(75), "{}", nodes[2].log());
        nodes[2].start();
        // It is the peer that calls: it must have heard of the new address. The other link told it, and was made anew then.
        until_said(&nodes[0], &up[0], before[0] + 1);
        until_said(&nodes[0], &up[1], before[1] + 2);
        nodes[0].sees_online(3);
    }

    change(&fresh[0], &old[0]);
    change(&fresh[1], &old[1]);
    nodes[2].signal("-HUP");
    until_said(&nodes[2], "changing all addresses at once", 1);
    nodes[2].signal("-TERM");
    assert_eq!(nodes[2].end().code(), Some(0), "{}", nodes[2].log());
    nodes[2].start();
    for node in &nodes {
        node.sees_online(3);
    }
}
