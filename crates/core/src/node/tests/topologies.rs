//! Which devices a node's fencing takes: what a topology means, and what an operator has taken out of service.

use super::fencing::{presence, with};
use super::*;
use crate::api::admin::Switch;
use crate::state::Presence;

/// Nobody knows which nodes it means; that each outlet alone would do is the one thing that it does not say.
#[test]
fn a_pattern_that_cannot_be_read_fences_nobody_and_the_log_says_why() {
    let mut cluster = with("fencing_topology pattern:n[1-2 left,right\n");
    cluster.cut("n1");
    cluster.run(20_000);
    assert_eq!(cluster.count("left off n2"), 0);
    assert_eq!(presence(&cluster, "n1"), Presence::Lost);
    assert!(cluster.active_on("n2").is_empty());
    let record = cluster.state().fencing.back().expect("a record");
    let why = format!("{:?}", record.outcome);
    assert!(why.contains("`n[1-2`"), "{why}");
}

/// The levels of its own name and those of a pattern were put together: n1 lived on the right outlet when it counted as off.
#[test]
fn a_pattern_adds_nothing_to_what_a_node_has_of_its_own() {
    let mut cluster = with("fencing_topology n1: left,right pattern:n.* left\n");
    cluster.dead_bmcs.insert("right".to_owned());
    cluster.cut("n1");
    cluster.run(20_000);
    assert!(cluster.count("right off n2") >= 1);
    assert_eq!(presence(&cluster, "n1"), Presence::Lost);
    assert!(cluster.active_on("n2").is_empty());
}

fn stop(resource: &str) -> Request {
    Request::Run {
        resource: resource.to_owned(),
        switch: Switch::Off,
        who: "ann".to_owned(),
    }
}

/// Whoever repairs a board, or knows that it lies, takes it out of service: it was asked all the same, and believed.
#[test]
fn a_stopped_device_is_not_asked_and_fences_nobody() {
    for topology in ["", "fencing_topology n1: left,right\n"] {
        let mut cluster = with(topology);
        let devices = match topology {
            "" => &["ipmi", "left", "right"][..],
            _ => &["right"],
        };
        for device in devices {
            let reply = cluster.ask("n2", stop(device));
            assert!(matches!(reply, Some(Response::Done { .. })), "{reply:?}");
        }
        cluster.cut("n1");
        cluster.run(20_000);
        let told = cluster.trace.join("\n");
        for device in ["ipmi", "left", "right"] {
            assert_eq!(cluster.count(&format!("{device} off n2")), 0);
            assert_eq!(cluster.count(&format!("{device} off w")), 0);
        }
        assert_eq!(presence(&cluster, "n1"), Presence::Lost);
        assert!(cluster.active_on("n2").is_empty());
        assert!(told.contains("stopped"));
    }
}

/// Its second attempt went on with a device that an operator had stopped during the first one.
#[test]
fn a_device_that_is_stopped_meanwhile_switches_nothing_off_any_more() {
    let mut cluster = Cluster::new(&["n1", "n2", "w"], super::attempts::DATABASE);
    cluster.run(500);
    cluster.elect_node("n2");
    cluster.slow.insert("st1 off".to_owned(), 5_000);
    cluster.dead_bmcs.insert("st1".to_owned());
    cluster.cut("n1");
    cluster.run(2_000);
    let reply = cluster.ask("n2", stop("st1"));
    assert!(matches!(reply, Some(Response::Done { .. })), "{reply:?}");
    cluster.run(30_000);
    let asked = cluster.count("st1 off n2") + cluster.count("st1 off w");
    assert_eq!(asked, 1);
    assert_eq!(presence(&cluster, "n1"), Presence::Lost);
}

/// Seed 1798122171422: what such a device had switched off would have stayed off until an operator started the device again.
#[test]
fn a_device_that_is_stopped_meanwhile_ends_what_it_has_begun() {
    let mut cluster = Cluster::new(&["n1", "n2", "w"], super::attempts::DATABASE);
    cluster.run(500);
    cluster.elect_node("n2");
    cluster.comes_back = true;
    cluster.slow.insert("st1 off".to_owned(), 5_000);
    cluster.cut("n1");
    cluster.run(2_000);
    let reply = cluster.ask("n2", stop("st1"));
    assert!(matches!(reply, Some(Response::Done { .. })), "{reply:?}");
    cluster.run(20_000);
    assert_eq!(cluster.count("st1 on n2"), 1);
    assert_eq!(presence(&cluster, "n1"), Presence::Online);
}

#[test]
fn a_stopped_gate_lets_nobody_in() {
    let text = "\
primitive db ocf:heartbeat:mysql op monitor interval=10s
primitive ipmi stonith:external/ipmi params hostname=n1
primitive san stonith:fence_scsi params pcmk_host_list=n1 meta provides=unfencing target-role=Stopped
location db-first db inf: n1
";
    let mut cluster = Cluster::new(&["n1", "n2", "w"], text);
    cluster.run(5_000);
    let told = cluster.trace.join("\n");
    assert_eq!(cluster.count("san on n1"), 0);
    assert_eq!(cluster.count("db start n1"), 0);
    assert!(told.contains("quorate start san"));
}

/// A lost node that does not know that its device was stopped feeds its watchdog: nobody may count on that.
#[test]
fn nobody_counts_on_a_watchdog_because_the_device_was_stopped() {
    let text = format!("{NO_DEVICES} but this one\n{}", super::attempts::DATABASE);
    let mut cluster = Cluster::new(&["n1", "n2", "w"], &text);
    cluster.run(500);
    cluster.elect_node("n2");
    cluster.dead_bmcs.insert("st1".to_owned());
    let failing_stop = "db stop n1".to_owned();
    cluster.scripted.insert(failing_stop, [1; 99].into());
    cluster.engine_of("n1").has_lease = false;
    let term = Term(cluster.term);
    super::finds::silent(&mut cluster, "n1");
    cluster.inject("n1", EngineOutput::NoLeader { term });
    cluster.run(10_000);
    let reply = cluster.ask("n2", stop("st1"));
    assert!(matches!(reply, Some(Response::Done { .. })), "{reply:?}");
    // The harness ends the test where a resource is active twice.
    cluster.run(60_000);
    assert!(cluster.active_on("n2").is_empty());
    assert_eq!(presence(&cluster, "n1"), Presence::Lost);
}

/// Its board has a fixed address: another machine went off, and was read as off.
#[test]
fn a_level_is_not_gone_through_whose_device_is_for_another_node() {
    let mut cluster = with("fencing_topology pattern:n.* st2 ipmi\n");
    cluster.cut("n1");
    cluster.run(20_000);
    let told = cluster.trace.join("\n");
    assert!(!told.contains("st2 off"));
    assert_eq!(cluster.active_on("n2"), ["db"]);
}

/// n1 has joined and has no `node` line. It lived on the right outlet when it counted as off.
#[test]
fn a_topology_without_a_target_is_for_those_without_a_line_too() {
    for (more, is_stopped) in [("", false), ("", true), (" n2: st2", false)] {
        let mut cluster = with(&format!(
            "node n2\nnode w\nfencing_topology left,right{more}\n"
        ));
        cluster.dead_bmcs.insert("right".to_owned());
        if is_stopped {
            cluster.ask("n2", stop("right"));
        }
        cluster.cut("n1");
        cluster.run(20_000);
        assert_eq!(
            presence(&cluster, "n1"),
            Presence::Lost,
            "{more} {is_stopped}"
        );
    }
}

/// The operator remembers the second outlet while the first one is being switched off.
#[test]
fn a_fencing_does_not_count_whose_level_was_corrected_meanwhile() {
    let mut cluster = with("fencing_topology n1: left\n");
    cluster.slow.insert("left off".to_owned(), 5_000);
    cluster.dead_bmcs.insert("right".to_owned());
    cluster.cut("n1");
    cluster.run(3_000);
    let text = cluster
        .state()
        .document
        .text
        .replace("n1: left", "n1: left,right");
    super::unfenced::applies(&mut cluster, &text);
    cluster.run(20_000);
    assert_eq!(presence(&cluster, "n1"), Presence::Lost);
}

/// Each confirmation made the other one trusted again.
#[test]
fn two_devices_that_lie_are_not_asked_in_turns_for_ever() {
    let mut cluster = with("fencing_topology n1: left right\n");
    cluster
        .lying_bmcs
        .extend(["left", "right"].map(str::to_owned));
    // The lies would have it started twice.
    cluster.ask("n2", stop("db"));
    cluster.run(1_000);
    super::finds::silent(&mut cluster, "n1");
    for _ in 0..6 {
        cluster.run(20_000);
        if presence(&cluster, "n1") == Presence::Fenced {
            let (target, boot) = ("n1".into(), cluster.incarnation("n1").boot);
            cluster.inject("n2", EngineOutput::FencingDisproved { target, boot });
        }
    }
    let is_n1 = |line: &LogLine| matches!(line, LogLine::Fenced { node, .. } if node.0 == "n1");
    assert_eq!(cluster.logged().filter(is_n1).count(), 2);
}

/// It had a lease all the time, and kept its address beside the one that the others had started.
#[test]
fn who_is_fenced_and_has_power_still_stops_what_it_runs() {
    let text = "\
primitive db ocf:heartbeat:mysql op monitor interval=10s
primitive gate stonith:fence_scsi meta provides=unfencing
location only db -inf: n2
property no-quorum-policy=ignore
";
    let mut cluster = Cluster::new(&["n1", "n2", "w"], text);
    cluster.elect_node("n2");
    cluster.run(3_000);
    assert_eq!(cluster.active_on("n1"), ["db"]);
    cluster.lying_bmcs.insert("gate".to_owned());
    super::finds::silent(&mut cluster, "n1");
    cluster.run(20_000);
    assert_eq!(presence(&cluster, "n1"), Presence::Fenced);
    assert!(cluster.active_on("n1").is_empty());
}
