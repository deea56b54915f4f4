//! Drills that are interrupted or over their budget.

use std::cell::RefCell;
use std::os::unix::process::CommandExt;
use std::process::{Command, Stdio};

use crate::cluster::daemons::{single_with_resource, state_of, three, where_is};

/// His session may run over the very address that moves.
#[test]
fn a_drill_that_loses_its_operator_leaves_no_standby() {
    let root = tempfile::tempdir().unwrap();
    let Some((node, _)) = single_with_resource(root.path()) else {
        return;
    };
    let begin = || {
        node.command(&["--yes", "drill", "standby"])
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .process_group(0)
            .spawn()
            .unwrap()
    };
    let drill = RefCell::new(begin());
    node.until("n1 in standby", |s| {
        let is_standby = state_of(s, "n1") == "standby";
        // A drill is refused while the leader has entries on their way into the log, as it may have just after a start.
        if !is_standby && drill.borrow_mut().try_wait().unwrap().is_some() {
            drill.replace(begin()).wait().unwrap();
        }
        is_standby
    });
    let mut drill = drill.into_inner();
    // All that was started at his terminal.
    let group = format!("-{}", drill.id());
    let killed = Command::new("kill").args(["-HUP", "--", &group]).status();
    assert!(killed.unwrap().success());
    assert!(!drill.wait().unwrap().success());
    node.until("n1 online again", |s| state_of(s, "n1") == "online");
}

/// The timeouts would allow two minutes.
#[test]
fn a_failover_much_slower_than_the_last_start_fails_the_drill() {
    if !std::path::Path::new("/usr/lib/ocf/resource.d/heartbeat/Delay").exists() {
        eprintln!("SKIPPED: this test needs the package resource-agents");
        return;
    }
    let root = tempfile::tempdir().unwrap();
    let nodes = three(root.path());
    // The agent's state file is named after the resource.
    let id = format!("slow-{}", std::process::id());
    let text = format!(
        "primitive {id} ocf:heartbeat:Delay params 2: rule #uname eq n1 startdelay=1 \
         params 1: startdelay=6 stopdelay=0 mondelay=0 op start timeout=60s op stop timeout=60s\n\
         location home {id} 100: n1\nrsc_defaults resource-stickiness=200\nproperty stonith-enabled=false\n"
    );
    let file = root.path().join("slow.crm");
    std::fs::write(&file, text).unwrap();
    let node = &nodes[1];
    node.good(&["apply", file.to_str().unwrap(), "--yes", "--wait"]);
    node.until("it runs on n1", |s| {
        where_is(s, &id).as_deref() == Some("n1")
    });
    // It is refused while the cluster is still busy.
    let output = (0..100)
        .map(|_| node.quorate(&["--yes", "--json", "drill", "standby"]))
        .find(|output| String::from_utf8_lossy(&output.stdout).contains("in_budget"))
        .expect("the drill runs");
    node.good(&["stop", &id, "--yes"]);
    node.until("it has stopped", |s| where_is(s, &id).is_none());
    let report: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!(output.status.code(), Some(6), "{report}");
    assert_eq!(report["in_budget"], false, "{report}");
    assert_eq!(report["problem_codes"][0], "over-budget", "{report}");
    let start = &report["budget_phases"][1];
    assert!(
        start["name"] == "start" && start["usual_s"].as_f64() >= Some(1.0),
        "{report}"
    );
    assert!(report["failover_s"].as_f64() >= Some(6.0), "{report}");
}
