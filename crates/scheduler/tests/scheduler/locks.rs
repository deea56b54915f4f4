//! Shutdown locks: what ran on a node that was shut down in good order waits for it.

use crate::cluster::{Cluster, NOW, absent, dummy, history, op, pair, runs};

fn waiting(rsc: &str, since: i64) -> String {
    history(rsc, &op(rsc, "stop", 0, 3, 0)).replacen(
        '>',
        &format!(" shutdown-lock=\"{since}\">"),
        1,
    )
}

fn locking(limit: &str) -> Cluster {
    let mut cluster = Cluster::new();
    cluster.options += &(pair("shutdown-lock", "true") + &pair("shutdown-lock-limit", limit));
    cluster
}

fn leaving() -> String {
    let asked = pair("shutdown", &(NOW - 10).to_string());
    format!(r#"<instance_attributes id="leaving">{asked}</instance_attributes>"#)
}

#[test]
fn a_resource_stops_with_its_node_and_starts_nowhere_else() {
    let cluster = locking("0")
        .node("a", "", &leaving(), &[runs("p")])
        .node("b", "", "", &[absent("p")])
        .resources(&dummy("p", ""));
    cluster.says("* Stop p ( a ) due to node availability");
    cluster.never_says("start on b");
}

#[test]
fn it_waits_for_the_node_and_starts_there() {
    let cluster = |up: bool| {
        let first = locking("0").node("a", "", "", &[waiting("p", NOW - 500)]);
        let first = if up { first } else { first.down() };
        first
            .node("b", "", "", &[absent("p")])
            .resources(&dummy("p", ""))
    };
    cluster(false).says("* p (ocf:x:D): Stopped a (LOCKED)");
    cluster(false).never_says("Start p");
    cluster(true).says("* Start p ( a )");
}

#[test]
fn it_waits_no_longer_than_the_limit() {
    let cluster = locking("5min")
        .node("a", "", "", &[waiting("p", NOW - 500)])
        .down()
        .node("b", "", "", &[absent("p")])
        .resources(&dummy("p", ""));
    cluster.says("* Start p ( b )");
    cluster.says("* Cluster action: lrm_delete for p on a");
}

#[test]
fn a_lock_of_what_runs_elsewhere_is_given_up() {
    let cluster = locking("0")
        .node("a", "", "", &[waiting("p", NOW - 500)])
        .down()
        .node("b", "", "", &[runs("p")])
        .resources(&dummy("p", ""));
    cluster.says("* p (ocf:x:D): Started b");
    cluster.says("* Cluster action: lrm_delete for p on a");
}

#[test]
fn clones_are_never_locked() {
    let clone = format!(r#"<clone id="c">{}</clone>"#, dummy("p", ""));
    let cluster = locking("0")
        .node("a", "", &leaving(), &[runs("p")])
        .node("b", "", "", &[absent("p")])
        .resources(&clone);
    cluster.says("* Resource action: p start on b");
}
