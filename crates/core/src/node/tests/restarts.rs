//! Daemons that are restarted in a bad moment, as by an upgrade of the package.

use super::*;
use crate::state::OpRecord;

const DATABASE: &str = "\
primitive st1 stonith:external/ipmi params hostname=n1
primitive st2 stonith:external/ipmi params hostname=n2
location db-first db 100: n1
primitive db ocf:heartbeat:mysql op monitor interval=10s";

/// Its order was noted, and its agent not begun: that counted as a failed start, and barred the database from its node.
#[test]
fn a_start_that_the_daemon_did_not_get_to_is_ordered_anew() {
    let mut cluster = Cluster::new(&["n1", "n2", "w"], DATABASE);
    cluster.elect_node("n2");
    cluster.slow.insert("db start".to_owned(), 500);
    cluster.run(400);
    let is_start = |run: &Pending| run.call.resource == "db" && run.call.action == "start";
    assert!(cluster.pending.iter().any(is_start));
    cluster.pending.retain(|run| !is_start(run));
    cluster.restart_daemon("n1");
    cluster.step("n1", Event::Tick);
    cluster.run(5_000);
    assert_eq!(cluster.active_on("n1"), ["db"]);
    let status = &cluster.state().nodes[&NodeName::from("n1")];
    let mut attributes = status.transient.keys();
    assert!(!attributes.any(|name| name.starts_with("fail-count-")));
}

/// The last that the log has of the database.
fn last(cluster: &Cluster) -> &OpRecord {
    let status = &cluster.state().nodes[&NodeName::from("n1")];
    let known = status.resources["db"].operations.values();
    known.max_by_key(|known| known.call_id).expect("a result")
}

/// The next session of the daemon took it for granted that all had been well, and had no news.
#[test]
fn that_a_service_is_well_again_after_a_restart_is_told() {
    let mut cluster = Cluster::new(&["n1", "n2", "w"], &format!("{DATABASE} on-fail=ignore\n"));
    cluster.elect_node("n2");
    cluster.run(1_000);
    assert_eq!(last(&cluster).rc, 0);
    cluster.hosts.get_mut("n1").expect("n1").active.clear();
    cluster.run(15_000);
    assert_eq!(last(&cluster).rc, 7);
    cluster.restart_daemon("n1");
    cluster
        .hosts
        .get_mut("n1")
        .expect("n1")
        .active
        .insert("db".to_owned());
    cluster.run(15_000);
    assert_eq!(last(&cluster).rc, 0);
    // From then on it has no news.
    let told = last(&cluster).call_id;
    cluster.run(60_000);
    assert_eq!(last(&cluster).call_id, told);
}

/// A limit that lies beyond all time ended each leader in turn, as soon as something had failed.
#[test]
fn a_failure_that_is_remembered_for_ever_is_recovered_from() {
    let limit = "meta failure-timeout=999999999999999m op monitor";
    let mut cluster = Cluster::new(&["n1", "n2", "w"], &DATABASE.replace("op monitor", limit));
    cluster.elect_node("n2");
    cluster.run(1_000);
    cluster.hosts.get_mut("n1").expect("n1").active.clear();
    cluster.run(15_000);
    assert_eq!(cluster.active_on("n1"), ["db"]);
}

/// Seed 1798146262142 of pairs: its leader had stood still and did not miss it. What it had begun before its power went was asked for
/// once more, and the database started without its file system.
#[test]
fn what_was_begun_in_an_earlier_boot_is_not_asked_for_again() {
    let text = "\
primitive fs ocf:heartbeat:Filesystem
primitive db ocf:heartbeat:mysql
primitive st1 stonith:external/ipmi params hostname=n1
primitive st2 stonith:external/ipmi params hostname=n2
group all fs db
location all-on-n2 all inf: n2
";
    let mut cluster = Cluster::new(&["n1", "n2", "w"], text);
    cluster.elect_node("n1");
    cluster.slow.insert("db start".to_owned(), 3_000);
    cluster.run(1_500);
    assert_eq!(cluster.active_on("n2"), ["fs"]);
    cluster.engine_of("n1").has_lease = false;
    cluster.cut("n2");
    cluster.power_on("n2");
    cluster.run(2_000);
    cluster.engine_of("n1").has_lease = true;
    cluster.run(10_000);
    assert_eq!(cluster.count("fs start n2"), 2);
    let last = |what: &str| {
        let mut lines = cluster.trace.iter();
        lines.rposition(|line| line.ends_with(what))
    };
    assert!(last("fs start n2") < last("db start n2"));
    assert_eq!(cluster.count("db start n2"), 1);
}

/// Seed 1798259859119: nobody led until its failure had expired. It counted as running, and what comes after it was started.
#[test]
fn what_was_found_dead_is_not_taken_to_run_when_its_failure_has_expired() {
    let text = "primitive fs ocf:sim:Mount meta failure-timeout=5s op monitor interval=1s\n";
    let mut cluster = Cluster::new(&["n1", "n2", "w"], &format!("{text}{NO_DEVICES}\n"));
    cluster.elect_node("n2");
    cluster.run(3_000);
    cluster.lost_orders.insert("fs stop n1".to_owned());
    cluster.hosts.get_mut("n1").expect("n1").active.clear();
    cluster.run(10_000);
    cluster.lost_orders.clear();
    cluster.trace.clear();
    cluster.elect_node("w");
    cluster.run(3_000);
    let told = cluster.trace.join("\n");
    assert_eq!(cluster.active_on("n1"), ["fs"]);
    assert!(!told.contains("FAILED"));
}
