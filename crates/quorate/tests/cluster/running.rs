//! Stopping, starting and restarting by hand, under both names, by an operator on a server and by one elsewhere.

use std::fs;
use std::time::SystemTime;

use crate::cluster::daemons::{Node, one_resource, single, where_is};

/// A node that listens on the address that `localhost` has.
fn on_localhost(cluster: &std::path::Path) -> Node {
    let mut node = Node::new(cluster, "n1");
    for address in &mut node.addresses {
        let port = address.rsplit(':').next().unwrap();
        *address = format!("127.0.0.1:{port}");
    }
    node.init();
    node.start();
    node.until("itself leading", |s| s["leader"] == "n1");
    node
}

#[test]
fn a_resource_is_stopped_started_and_restarted_with_what_depends_on_it() {
    let root = tempfile::tempdir().unwrap();
    let Some(file) = one_resource(root.path()) else {
        return;
    };
    let mut text = fs::read_to_string(&file).unwrap();
    let (first, second) = (root.path().join("d1.state"), root.path().join("d2.state"));
    text += &format!(
        "primitive d2 ocf:heartbeat:Dummy params state=\"{}\" op monitor interval=5s timeout=20s\norder o d1 d2\n",
        second.display()
    );
    fs::write(&file, &text).unwrap();
    let node = single(root.path());
    node.good(&["apply", file.to_str().unwrap(), "--yes", "--wait"]);
    let begun = || [&first, &second].map(|state| fs::metadata(state).unwrap().modified().unwrap());
    let since: [SystemTime; 2] = begun();

    // Without a word nothing that runs is interrupted.
    assert_eq!(node.error_code(&["stop", "d1"]), "not-confirmed");
    assert_eq!(begun(), since);

    let said = node.good(&["stop", "d1", "--yes"]);
    assert!(
        said.contains("d2 stops on n1") && said.contains("quorate start d1"),
        "{said}"
    );
    assert!(!first.exists() && !second.exists(), "{said}");
    assert!(node.good(&["backup", "--list"]).contains(".crm"));
    let said = node.good(&["start", "d1"]);
    assert!(said.contains("d1 is running on n1"), "{said}");
    assert_eq!(node.good(&["show"]), text);
    node.until("d2 started", |s| where_is(s, "d2").is_some());

    let before = begun();
    let said = node.good(&["restart", "d1", "--yes"]);
    assert!(
        said.contains("d1 was restarted and is running on n1"),
        "{said}"
    );
    let after = begun();
    assert!(after[0] > before[0] && after[1] > before[1], "{said}");
    assert!(node.good(&["history"]).contains("restart of d1 on n1"));

    // What runbooks say.
    let crm = |words: &[&str]| node.good(&[&["tool", "crm", "resource"], words].concat());
    crm(&["restart", "d2"]);
    assert_eq!(begun()[0], after[0]);
    assert!(begun()[1] > after[1]);
    crm(&["cleanup", "d2", "n1"]);
    // It is looked at anew.
    node.until("d2 found", |s| where_is(s, "d2").is_some());
    // Nothing is banned: scripts clear beforehand.
    crm(&["clear", "d2"]);
    assert_eq!(crm(&["status", "d2"]), "resource d2 is running on: n1\n");
    node.good(&["tool", "crm", "-w", "resource", "stop", "d2"]);
    assert!(!second.exists());
    let said = node.bad(&["restart", "d2", "--yes"]);
    assert!(said.contains("quorate start d2"), "{said}");
    crm(&["start", "d2"]);
    node.until("d2 started", |s| where_is(s, "d2").is_some());

    node.good(&["maintenance", "on"]);
    assert_eq!(node.error_code(&["restart", "d2", "--yes"]), "unmanaged");
    let said = node.good(&["standby", "n1"]);
    assert!(said.contains("stays until"), "{said}");
    assert!(first.exists() && second.exists());
    node.good(&["online", "n1"]);
    node.good(&["maintenance", "off"]);
    // There is nowhere else to go: a script is told, and goes on.
    let output = node.quorate(&["standby", "n1"]);
    let said = String::from_utf8_lossy(&output.stderr).into_owned();
    assert!(output.status.success(), "{said}");
    assert!(
        said.contains("d1") && said.contains("no node can run"),
        "{said}"
    );
}

/// He is shown masks instead of passwords, and none of them gets into the configuration.
#[test]
fn who_may_operate_may_stop_and_start_from_elsewhere() {
    let root = tempfile::tempdir().unwrap();
    let Some(file) = one_resource(root.path()) else {
        return;
    };
    let text = format!(
        "node n1 attributes my_password=tiger\n{}",
        fs::read_to_string(&file).unwrap()
    );
    fs::write(&file, &text).unwrap();
    let node = on_localhost(root.path());
    node.good(&["apply", file.to_str().unwrap(), "--yes", "--wait"]);
    let credentials = root.path().join("ann.pem");
    let credentials = credentials.to_str().unwrap();
    node.good(&[
        "client",
        "add",
        "ann",
        "--role",
        "operate",
        "--out",
        credentials,
    ]);
    // By the name of the host, as the documentation has it.
    let port = node.addresses[0].rsplit(':').next().unwrap();
    let address = format!("localhost:{port}");
    let elsewhere = ["--remote", &address, "--credentials", credentials, "--yes"];
    let ann = |words: &[&str]| node.good(&[&elsewhere[..], words].concat());

    ann(&["stop", "d1"]);
    assert!(where_is(&node.status().unwrap(), "d1").is_none());
    let shown = node.good(&["show", "--secrets"]);
    assert!(
        shown.contains("my_password=tiger") && shown.contains("target-role=Stopped"),
        "{shown}"
    );
    ann(&["start", "d1"]);
    ann(&["restart", "d1"]);
    assert_eq!(node.good(&["show", "--secrets"]), text);
    assert_eq!(
        node.error_code(&[
            "--remote",
            "no.such.name.invalid",
            "--credentials",
            credentials,
            "status",
        ]),
        "unknown-host"
    );
}

/// The change was made: a script must not make it again because a disk is full.
#[test]
fn a_change_that_cannot_be_told_is_no_failure() {
    let root = tempfile::tempdir().unwrap();
    let node = single(root.path());
    let full = fs::File::options().write(true).open("/dev/full").unwrap();
    let output = std::process::Command::new(env!("CARGO_BIN_EXE_quorate"))
        .args(["standby", "n1"])
        .env("QUORATE_SOCKET", node.root.join("run/socket"))
        .stdout(full)
        .stderr(std::process::Stdio::piped())
        .spawn()
        .unwrap()
        .wait_with_output()
        .unwrap();
    let said = String::from_utf8_lossy(&output.stderr).into_owned();
    assert_eq!(output.status.code(), Some(0), "{said}");
    assert!(
        said.starts_with("the command succeeded, but its output cannot be written (No space left"),
        "{said}"
    );
    node.until("n1 in standby", |s| s["nodes"][0]["state"] == "standby");
}

#[test]
fn start_promotes_a_demoted_clone_and_online_names_the_failure_that_holds_a_node() {
    let root = tempfile::tempdir().unwrap();
    let Some(file) = one_resource(root.path()) else {
        return;
    };
    let role = root.path().join("store.state");
    let text = fs::read_to_string(&file)
        .unwrap()
        .replace("interval=5s", "interval=1s on-fail=standby")
        + &format!(
            "primitive store ocf:heartbeat:Stateful params state={} op monitor interval=10s role=Promoted op monitor interval=11s role=Unpromoted\n\
             clone stores store meta promotable=true\n",
            role.display()
        );
    fs::write(&file, text).unwrap();
    let node = single(root.path());
    node.good(&["apply", file.to_str().unwrap(), "--yes", "--wait"]);
    let becomes = |role: &str| {
        node.until(role, |status| {
            let mut resources = status["resources"].as_array().into_iter().flatten();
            resources.any(|it| it["id"] == "store" && it["active"][0]["role"] == role)
        })
    };
    becomes("Promoted");
    for (verb, role) in [("demote", "Unpromoted"), ("start", "Promoted")] {
        node.good(&["tool", "crm", "resource", verb, "stores"]);
        becomes(role);
    }

    fs::remove_file(root.path().join("d1.state")).unwrap();
    node.until("standby", |it| it["nodes"][0]["is_standby_on_fail"] == true);
    let answer = node.good(&["online"]);
    assert!(answer.contains("on-fail=standby"), "{answer}");
    node.good(&["cleanup", "d1"]);
    node.until("d1 started", |it| where_is(it, "d1").is_some());
    assert!(node.good(&["online"]).contains("nothing changed"));
}
