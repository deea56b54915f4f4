//! Fence devices that another node is asked to run, and what becomes of the fencing when that node is lost.

use super::fencing::presence;
use super::finds::{answers, silent};
use super::*;
use crate::state::Presence;

/// Who is switching n1 off.
fn at_it(cluster: &Cluster) -> Vec<&str> {
    let is_it = |run: &&Pending| {
        let call = (run.call.resource.as_str(), run.call.action.as_str());
        call == ("st1", "off") && run.boot == cluster.hosts[&run.host].boot
    };
    let runs = cluster.pending.iter().filter(is_it);
    let powered = runs.filter(|run| cluster.hosts[&run.host].is_powered);
    powered.map(|run| run.host.as_str()).collect()
}

/// The board of n1 takes its time, and n2 asks it for a leader that may not.
fn asked() -> Cluster {
    let text = "\
primitive db ocf:heartbeat:mysql op monitor interval=10s
primitive st1 stonith:external/ipmi params hostname=n1
primitive st2 stonith:external/ipmi params hostname=n2
primitive st3 stonith:external/ipmi params hostname=n3
location db-first db 100: n2
location st1-first st1 100: n2
location st1-not-here st1 -inf: w
";
    let mut cluster = Cluster::new(&["n1", "n2", "n3", "n4", "w"], text);
    cluster.slow.insert("st1 off".to_owned(), 50_000);
    cluster.run(1_000);
    cluster.elect_node("w");
    cluster.run(1_000);
    assert_eq!(cluster.active_on("n2"), ["db"]);
    silent(&mut cluster, "n1");
    cluster.run(1_000);
    assert_eq!(at_it(&cluster), ["n2"]);
    cluster
}

/// Seed 1798123427388: the leader waited for the answer of a machine that it had had fenced meanwhile, and nothing was started or
/// monitored anywhere before the device's time was over.
#[test]
fn who_is_back_does_not_wait_for_a_runner_that_is_dead() {
    let mut cluster = asked();
    answers(&mut cluster, "n1");
    cluster.cut("n2");
    cluster.run(5_000);
    assert!(at_it(&cluster).is_empty());
    let places = ["n1", "n3", "n4"].map(|node| cluster.active_on(node));
    assert!(places.concat().contains(&"db"));
}

#[test]
fn another_one_is_asked_as_soon_as_the_runner_is_fenced() {
    let mut cluster = asked();
    cluster.cut("n2");
    cluster.run(5_000);
    assert_eq!(presence(&cluster, "n2"), Presence::Fenced);
    assert_eq!(at_it(&cluster).len(), 1);
}

/// It was back before anybody had missed it.
#[test]
fn another_one_is_asked_as_soon_as_the_runner_has_booted_anew() {
    let mut cluster = asked();
    cluster.cut("n2");
    cluster.power_on("n2");
    cluster.run(2_000);
    assert_eq!(presence(&cluster, "n2"), Presence::Online);
    assert_eq!(at_it(&cluster).len(), 1);
}
