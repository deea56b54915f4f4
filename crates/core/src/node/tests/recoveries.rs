//! An operator has one node go on alone, and those that he took for gone come back.

use super::finds::{GROUP, loses_quorum};
use super::*;
use crate::engine::Blocked;

fn hears_another_lineage(cluster: &mut Cluster, node: &str, peer: &str) {
    let blocked = vec![Blocked::OtherLineage { peer: peer.into() }];
    cluster.inject(node, EngineOutput::Blocked(blocked));
}

#[track_caller]
fn is_refused(cluster: &mut Cluster, node: &str, lost: &[&str], why: &str) {
    let lost = lost.iter().map(|name| NodeName::from(*name)).collect();
    let who = String::new();
    let reply = cluster.ask(node, Request::Recover { lost, who });
    let says_why = matches!(&reply, Some(Response::Refused { reason, .. }) if reason.contains(why));
    assert!(says_why, "{reply:?}");
}

/// Their room had power again. They had the survivor rebooted and started all; when that was back it started all, too.
#[test]
fn a_majority_that_was_given_up_does_not_fence_the_survivor() {
    let mut cluster = Cluster::new(&["n1", "n2", "n3"], GROUP);
    cluster.elect_node("n2");
    cluster.run(3_000);
    hears_another_lineage(&mut cluster, "n2", "n1");
    cluster.cut("n1");
    cluster.run(120_000);
    let told = cluster.trace.join("\n");
    assert!(!told.contains("st1 off"), "{told}");
    assert!(cluster.active_on("n2").is_empty(), "{told}");
}

#[test]
fn who_answers_from_another_lineage_is_not_off() {
    let mut cluster = Cluster::new(&["n1", "n2"], NO_DEVICES);
    cluster.cut("n2");
    cluster.run(2_000);
    loses_quorum(&mut cluster, "n1");
    hears_another_lineage(&mut cluster, "n1", "n2");
    is_refused(&mut cluster, "n1", &["n2"], "another lineage");
}

/// It has no key to sign for a new server with.
#[test]
fn a_witness_does_not_go_on_alone() {
    let mut cluster = Cluster::new(&["n1", "n2", "w"], NO_DEVICES);
    cluster.cut("n1");
    cluster.cut("n2");
    cluster.run(2_000);
    loses_quorum(&mut cluster, "w");
    is_refused(&mut cluster, "w", &["n1", "n2"], "witness");
}
