//! Everyday work with Debian's agents: corrected parameters, probes, waiting, many resources.

use std::path::Path;

use serde_json::Value;

use crate::cluster::daemons::{Node, one_resource, single, single_with_resource, three, where_is};

fn apply(node: &Node, text: &str) -> String {
    let file = node.root.join("site.crm");
    std::fs::write(&file, format!("{text}property stonith-enabled=false\n")).unwrap();
    node.good(&["apply", file.to_str().unwrap(), "--yes", "--force"])
}

fn wait(node: &Node) {
    node.good(&["tool", "crm_resource", "--wait", "--timeout", "600s"]);
}

fn blocked<'s>(status: &'s Value, words: &str) -> Option<&'s Value> {
    let mut all = status["blocked"].as_array()?.iter();
    all.find(|it| it["why"].as_str().is_some_and(|why| why.contains(words)))
}

/// The agents refuse the probe with "invalid parameter", and the probe and the stop with "not configured".
#[test]
fn a_resource_starts_when_its_parameters_are_corrected() {
    let root = tempfile::tempdir().unwrap();
    if one_resource(root.path()).is_none() {
        return;
    }
    let node = single(root.path());
    let (here, quick) = (root.path().display(), "stopdelay=0 mondelay=0");
    let cases = [
        (
            format!("Delay params {quick} startdelay="),
            ["x", "0"],
            "Some of the instance parameters are invalid",
        ),
        (
            format!("symlink params link={here}/link target="),
            ["\"\"", "/"],
            "Mandatory parameter target is unset",
        ),
    ];
    for (number, (agent, [wrong, right], reason)) in cases.iter().enumerate() {
        let id = format!("daily{}-{number}", std::process::id());
        apply(
            &node,
            &format!("primitive {id} ocf:heartbeat:{agent}{wrong}\n"),
        );
        node.until("the agent's reason", |s| blocked(s, reason).is_some());
        wait(&node);
        assert_eq!(node.quorate(&["status"]).status.code(), Some(6), "{agent}");
        let told = apply(
            &node,
            &format!("primitive {id} ocf:heartbeat:{agent}{right}\n"),
        );
        assert!(told.contains(&format!("{id} starts on n1")), "{told}");
        assert!(!told.contains("current parameters"), "{told}");
        node.until("it started", |s| {
            where_is(s, &id).is_some() && s["failures"] == serde_json::json!([])
        });
        node.good(&["stop", &id, "--yes"]);
    }
}

#[test]
fn a_resource_starts_when_its_agent_is_corrected() {
    let root = tempfile::tempdir().unwrap();
    if one_resource(root.path()).is_none() {
        return;
    }
    let node = single(root.path());
    let state = root.path().join("state");
    let text = |agent| {
        format!(
            "primitive d ocf:heartbeat:{agent} params state={}\n",
            state.display()
        )
    };
    apply(&node, &text("Dumy"));
    node.until("it blocked", |s| {
        s["blocked"][0]["code"] == "no-eligible-node"
    });
    apply(&node, &text("Dummy"));
    node.until("it started", |s| where_is(s, "d").is_some());
}

#[test]
fn a_probe_that_finds_the_service_running_is_not_listed() {
    let root = tempfile::tempdir().unwrap();
    let Some((node, _)) = single_with_resource(root.path()) else {
        return;
    };
    node.good(&["maintenance", "on"]);
    for command in [
        &["maintenance", "off"][..],
        &["reprobe"],
        &["cleanup", "d1"],
    ] {
        node.good(command);
        wait(&node);
        let status = node.until("d1 found", |s| where_is(s, "d1").is_some());
        assert_eq!(status["failures"], serde_json::json!([]), "{command:?}");
    }
}

#[test]
fn every_node_waits_for_a_start_and_a_delayed_attribute_moves_nothing() {
    let root = tempfile::tempdir().unwrap();
    if one_resource(root.path()).is_none() {
        return;
    }
    let nodes = three(root.path());
    let id = format!("daily{}", std::process::id());
    apply(
        &nodes[0],
        &format!(
            "primitive {id} ocf:heartbeat:Delay params startdelay=4 stopdelay=0 mondelay=0 op start timeout=90s\n\
                  location l {id} rule -inf: #uname ne n1 or reach eq 0\n"
        ),
    );
    for node in nodes.iter().rev() {
        wait(node);
        assert_eq!(
            where_is(&node.status().unwrap(), &id).as_deref(),
            Some("n1")
        );
    }
    let updater = |arguments: &str| {
        let words = ["tool", "attrd_updater"]
            .into_iter()
            .chain(arguments.split(' '));
        nodes[0].good(&words.collect::<Vec<_>>())
    };
    updater("-n reach -B 0 -d 1h");
    assert!(updater("-n reach -Q").contains("value=\"0\""));
    wait(&nodes[1]);
    assert!(where_is(&nodes[0].status().unwrap(), &id).is_some());
    updater("-R");
    nodes[0].until("it stopped", |s| where_is(s, &id).is_none());
}

mod slow {
    use std::fmt::Write as _;
    use std::time::{Duration, Instant};

    use super::*;

    const COUNT: usize = 1_000;

    fn active(status: &Value) -> usize {
        let resources = status["resources"].as_array().into_iter().flatten();
        resources.filter(|it| it["active"][0].is_object()).count()
    }

    #[test]
    fn a_thousand_resources_start_once_each_without_a_failure() {
        if !Path::new("/usr/lib/ocf/resource.d/heartbeat/Dummy").exists() {
            eprintln!("SKIPPED: this test needs the package resource-agents");
            return;
        }
        let root = tempfile::tempdir().unwrap();
        let nodes = three(root.path());
        let mut text = String::new();
        for number in 0..COUNT {
            let state = root.path().join(format!("r{number}.state"));
            let state = state.display();
            writeln!(text, "primitive r{number} ocf:heartbeat:Dummy params state={state} op monitor interval=60s").unwrap();
        }
        let began = Instant::now();
        apply(&nodes[0], &text);
        let mut slowest = Duration::ZERO;
        for node in nodes.iter().cycle() {
            let asked = Instant::now();
            let status = node.status().expect("the daemon answers");
            slowest = slowest.max(asked.elapsed());
            assert_eq!(status["failures"], serde_json::json!([]));
            if active(&status) == COUNT {
                break;
            }
            assert!(began.elapsed().as_secs() < 1_800, "{}", nodes[0].log());
            std::thread::sleep(Duration::from_secs(2));
        }
        let took = began.elapsed();
        wait(&nodes[2]);
        let logs: String = nodes.iter().map(Node::log).collect();
        let count = |words: &str| logs.lines().filter(|line| line.contains(words)).count();
        eprintln!("{COUNT} resources ran after {took:.1?}; the slowest status took {slowest:.2?}");
        assert_eq!(count(" start of r"), COUNT);
        assert_eq!(count(" stop of r") + count("FAILED"), 0);
    }
}
