//! Starts, deaths, drains, and what the verbs do meanwhile.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use crate::cluster::daemons::{
    Node, single, single_with_resource, state_of, three, three_with_resource, where_is,
};

#[test]
fn three_daemons_survive_kill_9_of_one_and_of_all() {
    let root = tempfile::tempdir().unwrap();
    let mut nodes = three(root.path());
    let leader = nodes[1].sees_online(3)["leader"]
        .as_str()
        .unwrap()
        .to_owned();
    let victim = nodes.iter().position(|n| n.name == leader).unwrap();
    nodes[victim].kill();
    let other = (victim + 1) % 3;
    nodes[other].until("the leader lost", |s| {
        state_of(s, &leader) == "UNCLEAN (offline)"
            && s["leader"].is_string()
            && s["leader"] != *leader
    });
    nodes[victim].start();
    for node in &nodes {
        node.sees_online(3);
    }
    for node in &mut nodes {
        node.kill();
    }
    for node in &mut nodes {
        node.start();
    }
    for node in &nodes {
        node.sees_online(3);
    }
}

/// On a host that is busy, or swaps, it answers in time all the same.
#[test]
fn a_daemon_goes_before_others_and_stays_in_memory() {
    let field = |file: &str, name: &str| {
        let text = fs::read_to_string(file).unwrap();
        let line = text.lines().find_map(|line| line.strip_prefix(name));
        line.unwrap().trim().to_owned()
    };
    // To lock memory and to raise a priority: containers often lack both, root or not.
    const NEEDED: u64 = 1 << 14 | 1 << 23;
    let own = u64::from_str_radix(&field("/proc/self/status", "CapEff:"), 16).unwrap();
    if own & NEEDED != NEEDED {
        eprintln!("SKIPPED: this test needs root with CAP_IPC_LOCK and CAP_SYS_NICE");
        return;
    }
    let root = tempfile::tempdir().unwrap();
    let node = single(root.path());
    let daemon = node.daemon.as_ref().unwrap().id();
    assert_ne!(field(&format!("/proc/{daemon}/status"), "VmLck:"), "0 kB");
    // The main thread decides. Its priority is the nineteenth field; the name before it may have blanks.
    let main = fs::read_to_string(format!("/proc/{daemon}/stat")).unwrap();
    let (_, fields) = main.rsplit_once(") ").unwrap();
    assert_eq!(fields.split(' ').nth(16), Some("-15"), "{main}");
}

#[test]
fn hup_restarts_and_term_drains() {
    let root = tempfile::tempdir().unwrap();
    let mut nodes = three(root.path());
    nodes[1].signal("-HUP");
    assert_eq!(nodes[1].end().code(), Some(75));
    nodes[1].start();
    nodes[1].sees_online(3);
    nodes[1].signal("-TERM");
    let status = nodes[1].end();
    assert_eq!(status.code(), Some(0), "{}", nodes[1].log());
    // It left in good order: nobody fences it.
    nodes[0].until("n2 gone in good order", |s| state_of(s, "n2") == "OFFLINE");
}

#[test]
fn a_killed_daemon_finds_its_resource_again_and_a_stopped_one_hands_it_over() {
    let root = tempfile::tempdir().unwrap();
    let Some((mut nodes, home)) = three_with_resource(root.path()) else {
        return;
    };
    let holder = nodes.iter().position(|n| n.name == home).unwrap();
    let state = root.path().join("d1.state");
    let begun = fs::metadata(&state).unwrap().modified().unwrap();

    nodes[holder].kill();
    nodes[holder].start();
    let other = (holder + 1) % 3;
    nodes[holder].sees_online(3);
    nodes[other].sees_online(3);
    let status = nodes[other].until("d1 started", |s| where_is(s, "d1").is_some());
    assert_eq!(where_is(&status, "d1").unwrap(), home);
    assert_eq!(
        fs::metadata(&state).unwrap().modified().unwrap(),
        begun,
        "it was restarted"
    );

    nodes[holder].signal("-TERM");
    assert_eq!(
        nodes[holder].end().code(),
        Some(0),
        "{}",
        nodes[holder].log()
    );
    nodes[other].until("d1 moved", |s| {
        where_is(s, "d1").is_some_and(|node| node != home)
    });
    assert!(fs::metadata(&state).unwrap().modified().unwrap() > begun);

    // The verbs, over the socket.
    nodes[holder].start();
    nodes[other].sees_online(3);
    nodes[other].good(&["standby", &nodes[other].name]);
    nodes[other].until("d1 away", |s| {
        where_is(s, "d1").is_some_and(|n| n != nodes[other].name)
    });
    nodes[other].good(&["online", &nodes[other].name]);
    let said = nodes[other].good(&["move", "d1", &nodes[other].name]);
    assert!(said.contains("quorate clear d1"), "{said}");
    nodes[other].until("d1 here", |s| {
        where_is(s, "d1").is_some_and(|n| n == nodes[other].name)
    });
    nodes[other].good(&["clear", "d1"]);
    assert!(
        nodes[other]
            .good(&["explain", "d1"])
            .contains("d1 (ocf:heartbeat:Dummy): Started on")
    );
    assert!(
        nodes[other]
            .good(&["history", "d1"])
            .contains("d1 moved from")
    );
    every_single_fault_on_paper(&nodes[other]);
    assert!(
        nodes[other]
            .bad(&["explain", "nothing"])
            .contains("the resources are: d1")
    );
}

/// A simulated daemon always heard first what it had left running; a real one that had a monitor due looked at that first.
#[test]
fn a_stop_that_goes_on_while_the_daemon_is_killed_is_not_begun_again() {
    let root = tempfile::tempdir().unwrap();
    let agent = Path::new("/usr/lib/ocf/resource.d/heartbeat/Delay");
    if !agent.exists() {
        eprintln!("SKIPPED: this test needs the package resource-agents");
        return;
    }
    let mut node = single(root.path());
    let text = "primitive kept ocf:heartbeat:Dummy op monitor interval=1s timeout=20s\n\
                primitive slow ocf:heartbeat:Delay params startdelay=0 mondelay=0 stopdelay=5 \
                op monitor interval=1s timeout=20s\n\
                property stonith-enabled=false\n";
    let file = root.path().join("slow.crm");
    fs::write(&file, text).unwrap();
    node.good(&["apply", file.to_str().unwrap(), "--yes"]);
    for resource in ["kept", "slow"] {
        node.until("it started", |s| where_is(s, resource).is_some());
    }
    node.good(&["ban", "slow", "n1"]);
    node.until("its stop under way", |_| stops_of(&node, "slow") > 0);
    node.kill();
    node.start();
    node.until("itself leading", |s| s["leader"] == "n1");
    assert!(stops_of(&node, "slow") <= 1, "{}", node.log());
    node.until("slow stopped", |s| where_is(s, "slow").is_none());
    node.good(&["clear", "slow"]);
    node.until("slow started", |s| where_is(s, "slow").is_some());
}

/// Stops in the journal of runs: those that run, and those whose results the log does not have yet.
fn stops_of(node: &Node, resource: &str) -> usize {
    let runs = fs::read_dir(node.root.join("run/runs")).unwrap();
    let calls = runs.filter_map(|run| fs::read(run.unwrap().path().join("call")).ok());
    let has = |call: &[u8], word: &str| call.windows(word.len()).any(|w| w == word.as_bytes());
    calls
        .filter(|call| has(call, resource) && has(call, "dstop"))
        .count()
}

/// `check --faults live`: what the running cluster would survive, each fault with the place and the time.
fn every_single_fault_on_paper(node: &Node) {
    let output = node.quorate(&["check", "--faults", "live"]);
    let said = String::from_utf8_lossy(&output.stdout).into_owned();
    assert_eq!(output.status.code(), Some(0), "{said}");
    for words in ["n1", "n2", "n3", "d1"] {
        assert!(said.contains(words), "{words}: {said}");
    }
    let output = node.quorate(&["check", "--faults", "live", "--json"]);
    let matrix: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();
    let rows = matrix["single"]
        .as_array()
        .unwrap_or_else(|| panic!("{matrix:#}"));
    let home = where_is(&node.status().unwrap(), "d1").unwrap();
    for (name, outcome) in ["n1", "n2", "n3"].map(|name| (name, name == home)) {
        let fault = format!("node {name} lost");
        let row = rows
            .iter()
            .find(|row| row["faults"][0] == *fault)
            .unwrap_or_else(|| panic!("{fault}: {matrix:#}"));
        let told = &row["services"][0]["outcome"];
        assert_eq!(told != "untouched", outcome, "{row:#}");
        assert_ne!(row["services"][0]["nodes"][0], *name, "{row:#}");
    }
}

/// What an operator learns without asking: a sentence an event in the log, and his own program with the event.
#[test]
fn events_reach_the_log_and_the_alert_program() {
    let root = tempfile::tempdir().unwrap();
    let Some((node, _)) = single_with_resource(root.path()) else {
        return;
    };
    let (program, told) = (root.path().join("alert"), root.path().join("told"));
    let script = format!(
        "#!/bin/sh\necho \"$CRM_alert_kind $CRM_alert_node $CRM_alert_rsc $CRM_alert_task $CRM_alert_rc\" >> '{}'\n",
        told.display()
    );
    fs::write(&program, script).unwrap();
    fs::set_permissions(&program, fs::Permissions::from_mode(0o755)).unwrap();
    node.good(&[
        "configure",
        "alert",
        "a1",
        program.to_str().unwrap(),
        "--yes",
    ]);

    fs::remove_file(root.path().join("d1.state")).unwrap();
    node.until("the alert", |_| {
        fs::read_to_string(&told).is_ok_and(|told| told.contains("resource n1 d1 monitor 7\n"))
    });
    let log = node.log();
    for sentence in [
        "start of d1 completed in",
        "monitor of d1 FAILED after",
        "Planned (the configuration changed): start d1 on n1.",
        "changed the configuration to revision",
    ] {
        assert!(log.contains(sentence), "{sentence}: {log}");
    }
}
