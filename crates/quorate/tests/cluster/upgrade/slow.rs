//! A running cluster of each release is upgraded node by node, and taken back.

use std::fmt::Write as _;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use quorate_e2e::releases::Release;
use serde_json::{Value, json};

use super::wait_for_level;
use crate::cluster::daemons::{Node, form, one_resource, state_of, where_is};

/// With one of five lost and one restarting, the others keep quorum.
const NODES: [&str; 5] = ["n1", "n2", "n3", "n4", "n5"];
/// Each resource with the node that it prefers.
const RESOURCES: [(&str, &str); 5] = [
    ("a", "n1"),
    ("b", "n2"),
    ("failed", "n3"),
    ("banned", "n4"),
    ("stranded", "n5"),
];

/// The file that exists while `Dummy` runs the resource on that node.
fn state_file(root: &Path, node: &str, resource: &str) -> PathBuf {
    root.join(format!("{resource}-on-{node}"))
}

fn configuration(root: &Path) -> String {
    let mut text = "# Written by an earlier release.\nproperty stonith-enabled=false\n".to_owned();
    for (resource, home) in RESOURCES {
        write!(text, "primitive {resource} ocf:heartbeat:Dummy").unwrap();
        for node in NODES {
            let file = state_file(root, node, resource);
            write!(
                text,
                " params rule #uname eq {node} state={}",
                file.display()
            )
            .unwrap();
        }
        text += " op monitor interval=2s timeout=20s op stop timeout=5s\n";
        writeln!(text, "location {resource}-home {resource} 100: {home}").unwrap();
    }
    text + "rsc_defaults resource-stickiness=1000\n"
}

/// Every running copy, with the time of its start.
fn copies(root: &Path) -> Vec<(PathBuf, SystemTime)> {
    let files = RESOURCES
        .into_iter()
        .flat_map(|(resource, _)| NODES.map(|node| state_file(root, node, resource)));
    let started = |file: PathBuf| Some((file.clone(), fs::metadata(file).ok()?.modified().ok()?));
    files.filter_map(started).collect()
}

/// What the cluster knows, in the terms that both versions share.
fn knowledge(node: &Node) -> Value {
    let status = node.until("quorum", |s| s["has_quorum"] == true);
    let tool = |line: &str| node.good(&line.split(' ').collect::<Vec<_>>());
    // The release also lists a probe that found a healthy resource.
    let failures = status["failures"].as_array().unwrap().iter();
    let failures = failures.filter(|it| it["rc"] != 0);
    json!({
        "configuration": tool("show"),
        "places": RESOURCES.map(|(resource, _)| where_is(&status, resource)),
        "failures": Vec::from_iter(failures.map(|it| [&it["key"], &it["node"], &it["at_ms"], &it["exit_reason"]])),
        "rack": tool("tool crm_attribute -N n2 -n rack -G -q"),
        "ban": tool("tool cibadmin -Q").contains("cli-ban-banned-on-n4"),
    })
}

/// Replaces the program and restarts the daemon, as the package does.
fn install(node: &mut Node, program: &Path) {
    node.kill();
    program.clone_into(&mut node.program);
    node.start();
    node.until("the leader again", |s| {
        s["has_quorum"] == true && state_of(s, &node.name) == "online"
    });
    // This commits only when the node has caught up.
    node.good(&["tool", "attrd_updater", "-n", "installed", "-U", "1"]);
}

/// The order that the manual gives, which needs only one election.
fn leader_last(nodes: &mut [Node]) -> Vec<&mut Node> {
    let status = nodes[0].until("a leader", |s| s["leader"].is_string());
    let mut nodes = Vec::from_iter(nodes);
    nodes.sort_by_key(|node| status["leader"] == *node.name);
    nodes
}

/// A cluster with a failure, a ban and an attribute. n5 is lost, and still runs a resource that was unmanaged at the time.
fn cluster_with_a_past(root: &Path, program: &Path) -> Vec<Node> {
    let mut nodes = Vec::from(NODES.map(|name| Node::new(root, name)));
    for node in &mut nodes {
        program.clone_into(&mut node.program);
    }
    form(&mut nodes, Node::start);
    let (file, text) = (root.join("site.crm"), configuration(root));
    let apply = |node: &Node, text: &str| {
        fs::write(&file, text).unwrap();
        node.good(&["apply", file.to_str().unwrap(), "--yes"]);
    };
    apply(&nodes[0], &text);
    nodes[0].until("all started", |s| {
        RESOURCES
            .iter()
            .all(|(id, home)| where_is(s, id).as_deref() == Some(home))
    });
    nodes[0].good(&["tool", "crm_attribute", "-N", "n2", "-n", "rack", "-v", "7"]);
    nodes[0].good(&["ban", "banned", "n4", "--yes"]);
    let failed = state_file(root, "n3", "failed");
    fs::remove_file(&failed).unwrap();
    nodes[0].until("the ban and the recovery", |s| {
        where_is(s, "banned").is_some_and(|node| node != "n4")
            && s["failures"][0].is_object()
            && failed.exists()
            && where_is(s, "failed").is_some()
    });
    let agent = "stranded ocf:heartbeat:Dummy";
    apply(
        &nodes[0],
        &text.replace(agent, &format!("{agent} meta is-managed=false")),
    );
    nodes[4].kill();
    nodes[0].until("the loss", |s| is_blocked(s, "stranded"));
    apply(&nodes[0], &text);
    nodes
}

fn is_blocked(status: &Value, resource: &str) -> bool {
    status["blocked"].to_string().contains(resource)
}

#[test]
fn a_running_cluster_of_the_first_release_is_upgraded_and_taken_back_without_a_restart() {
    upgrade_and_take_back(Release::FIRST);
}

#[test]
fn a_running_cluster_of_the_second_release_is_upgraded_and_taken_back_without_a_restart() {
    upgrade_and_take_back(Release::SECOND);
}

#[test]
fn a_running_cluster_of_version_1_0_is_upgraded_and_taken_back_without_a_restart() {
    upgrade_and_take_back(Release::THIRD);
}

#[test]
fn a_running_cluster_of_version_1_1_is_upgraded_and_taken_back_without_a_restart() {
    upgrade_and_take_back(Release::FOURTH);
}

fn upgrade_and_take_back(release: Release) {
    let root = tempfile::tempdir().unwrap();
    let root = root.path();
    let build = |_| release.program(env!("CARGO_TARGET_TMPDIR"));
    let Some(released) = one_resource(root).and_then(build) else {
        return;
    };
    let current = Path::new(env!("CARGO_BIN_EXE_quorate"));
    let mut nodes = cluster_with_a_past(root, &released);
    let (running, known) = (copies(root), knowledge(&nodes[0]));
    assert_eq!(running.len(), RESOURCES.len(), "{running:?}");
    // The new program previews the upgrade against the running daemon.
    current.clone_into(&mut nodes[0].program);
    let preview = nodes[0].good(&["plan"]);
    assert!(preview.contains("would change nothing"), "{preview}");
    for node in leader_last(&mut nodes[..4]) {
        install(node, current);
        assert_eq!(knowledge(node), known, "{}", node.name);
        node.until("the lost node's resource", |s| is_blocked(s, "stranded"));
        assert_eq!(copies(root), running, "{}", node.log());
    }
    wait_for_level(&nodes[0], release.level);

    current.clone_into(&mut nodes[4].program);
    nodes[4].start();
    wait_for_level(&nodes[0], 4);
    nodes[0].until("its resource on n5", |s| {
        state_of(s, "n5") == "online" && where_is(s, "stranded").as_deref() == Some("n5")
    });
    let known = knowledge(&nodes[0]);
    assert_eq!(copies(root), running, "{}", nodes[4].log());

    nodes[0].good(&["version", "--hold", &release.level.to_string()]);
    for node in leader_last(&mut nodes) {
        wait_for_level(node, release.level);
        install(node, &released);
        assert_eq!(knowledge(node), known, "{}", node.name);
        assert_eq!(copies(root), running, "{}", node.log());
    }
    nodes[0].good(&["stop", "a", "--yes"]);
    nodes[0].until("a stopped", |_| !state_file(root, "n1", "a").exists());
}
