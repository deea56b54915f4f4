//! An operator has moved something by hand, and it is the cluster's again. The harness fails on a second owner.

use super::finds::GROUP;
use super::unfenced::{PROMOTED, applies};
use super::*;

/// Three nodes with this configuration; n2 leads.
pub(super) fn running(text: &str) -> Cluster {
    let mut cluster = Cluster::new(&["n1", "n2", "n3"], text);
    cluster.elect_node("n2");
    cluster.run(3_000);
    cluster
}

/// An operator moves all that runs on n1 to n3.
pub(super) fn moves_by_hand(cluster: &mut Cluster) {
    let moved = std::mem::take(&mut cluster.hosts.get_mut("n1").expect("n1").active);
    cluster.hosts.get_mut("n3").expect("n3").active = moved;
}

/// Its monitor had missed it where it was, and nobody had looked where it is.
#[test]
fn what_was_moved_by_hand_is_found_when_it_is_the_clusters_again() {
    let text = format!("primitive db ocf:sim:Database op monitor interval=10s\n{NO_DEVICES}\n");
    let alone = text.replace("op monitor", "meta is-managed=false op monitor");
    let rests =
        format!("{text}node n1 attributes maintenance=on\nnode n3 attributes maintenance=on\n");
    let maintained = text.replace("op monitor", "meta maintenance=true op monitor");
    for meanwhile in [alone, maintained, rests] {
        let mut cluster = running(&text);
        applies(&mut cluster, &meanwhile);
        moves_by_hand(&mut cluster);
        cluster.run(15_000);
        applies(&mut cluster, &text);
        cluster.run(30_000);
        let active = ["n1", "n2", "n3"].map(|node| cluster.active_on(node));
        assert_eq!(active.concat(), ["db"], "{meanwhile}");
    }
}

/// One node's maintenance is ended after the other one's.
#[test]
fn what_was_moved_away_from_a_node_in_maintenance_is_found_where_it_is() {
    let mut cluster = running(GROUP);
    applies(
        &mut cluster,
        &format!("{GROUP}node n1 attributes maintenance=on\n"),
    );
    moves_by_hand(&mut cluster);
    applies(&mut cluster, GROUP);
    cluster.run(30_000);
    let active = ["n1", "n2", "n3"].map(|node| cluster.active_on(node));
    assert_eq!(active.concat(), ["address", "db", "fs"]);
}

/// It had not looked since, and found it dead when it was running well elsewhere.
#[test]
fn the_monitor_of_what_was_moved_by_hand_ends() {
    let text = format!(
        "primitive db ocf:sim:Database meta resource-stickiness=1 op monitor interval=60s\n{NO_DEVICES}\n"
    );
    let mut cluster = running(&text);
    applies(&mut cluster, &text.replace("meta", "meta is-managed=false"));
    moves_by_hand(&mut cluster);
    applies(&mut cluster, &text);
    cluster.run(130_000);
    assert_eq!(cluster.count("db stop n3"), 0);
}

/// A node's maintenance begins and ends; `text` is the configuration without it.
fn rests_for_a_moment(cluster: &mut Cluster, text: &str, node: &str) {
    applies(
        cluster,
        &format!("{text}node {node} attributes maintenance=on\n"),
    );
    applies(cluster, text);
    cluster.run(15_000);
}

#[test]
fn the_end_of_one_nodes_maintenance_forgives_nothing_on_another() {
    let text = format!(
        "primitive db ocf:sim:Database op monitor interval=10s on-fail=standby\nlocation l db inf: n1\n{NO_DEVICES}\n"
    );
    let mut cluster = running(&text);
    cluster.hosts.get_mut("n1").expect("n1").active.clear();
    cluster.run(15_000);
    assert_eq!(cluster.active_on("n2"), ["db"]);
    rests_for_a_moment(&mut cluster, &text, "n2");
    assert_eq!(cluster.active_on("n2"), ["db"]);
}

#[test]
fn nor_does_it_start_an_instance_that_is_blocked_on_another() {
    let text = format!(
        "primitive {CLONED} ocf:sim:Process op monitor interval=10s on-fail=block\nclone all {CLONED}\n{NO_DEVICES}\n"
    );
    let mut cluster = running(&text);
    cluster.hosts.get_mut("n3").expect("n3").active.clear();
    cluster.run(15_000);
    rests_for_a_moment(&mut cluster, &text, "n1");
    assert!(cluster.active_on("n3").is_empty());
}

/// Its history there said that it had stopped, and was kept for the failure in it.
#[test]
fn what_was_moved_by_hand_to_where_it_once_failed_is_found() {
    let clone = "clone dbs db meta clone-max=1";
    let unique = format!("{clone} globally-unique=true");
    for (more, id) in [("", "db"), (clone, "db"), (&unique, "db:0")] {
        let whole = if more.is_empty() { "db" } else { "dbs" };
        let text = format!(
            "primitive db ocf:sim:Database meta migration-threshold=1 op monitor interval=10s\n{more}\n\
             location l {whole} 100: n3\n{NO_DEVICES}\n"
        );
        let mut cluster = running(&text);
        cluster.hosts.get_mut("n3").expect("n3").active.clear();
        cluster.run(15_000);
        assert_eq!(cluster.active_on("n1"), [id], "{more}");
        applies(
            &mut cluster,
            &text.replacen("meta", "meta is-managed=false", 1),
        );
        moves_by_hand(&mut cluster);
        applies(&mut cluster, &text);
        cluster.run(30_000);
        let active = ["n1", "n2", "n3"].map(|node| cluster.active_on(node));
        assert_eq!(active.concat(), [id], "{more}");
        assert!(crate::state::probes::to_probe(cluster.state(), &[]).is_empty());
    }
}

/// Only the node whose maintenance had ended was looked at.
#[test]
fn what_was_promoted_by_hand_is_found() {
    for resting in [&["n1"][..], &["n1", "n3"]] {
        let with = |nodes: &[&str]| {
            let nodes = nodes.iter();
            let nodes = nodes.map(|node| ["node ", node, " attributes maintenance=on\n"].concat());
            PROMOTED.to_owned() + &nodes.collect::<String>()
        };
        let mut cluster = running(PROMOTED);
        applies(&mut cluster, &with(resting));
        cluster.run(1_000);
        let promoted = [8].into();
        cluster.scripted.insert("web monitor n3".into(), promoted);
        applies(&mut cluster, &with(&resting[1..]));
        cluster.run(5_000);
        let told = cluster.trace.join("\n");
        // n1 may have the role again when n3 has given it up.
        let again = cluster.count("web promote n1") - 1;
        assert!(again <= cluster.count("web demote n3"), "{resting:?}{told}");
    }
}

/// By the rule it counted as left alone before and after.
#[test]
fn a_rule_that_does_not_hold_hides_no_handiwork() {
    let text = format!(
        "primitive db ocf:sim:Database op monitor interval=10s\n\
         rsc_defaults rule date lt 2001-01-01 is-managed=false\n{NO_DEVICES}\n"
    );
    let mut cluster = running(&text);
    applies(
        &mut cluster,
        &text.replace("op monitor", "meta is-managed=false op monitor"),
    );
    moves_by_hand(&mut cluster);
    applies(&mut cluster, &text);
    cluster.run(30_000);
    let active = ["n1", "n2", "n3"].map(|node| cluster.active_on(node));
    assert_eq!(active.concat(), ["db"]);
}

#[test]
fn what_is_left_alone_is_what_the_scheduler_leaves_alone() {
    let db = "primitive db ocf:sim:Database";
    let now = "rsc_defaults a: 9: rule date gt 2001-01-01 is-managed=true";
    for (text, is_alone) in [
        (
            format!("{db} meta is-managed=true meta is-managed=false"),
            true,
        ),
        (
            format!("{db} meta 9: is-managed=true meta is-managed=false"),
            false,
        ),
        (
            format!("{db}\n{now}\nrsc_defaults b: is-managed=false").replace("gt", "lt"),
            true,
        ),
    ] {
        let cluster = running(&format!("{text}\n{NO_DEVICES}\n"));
        let alone = crate::state::facts::left_alone(&cluster.state().configuration);
        assert_eq!(alone.contains("db"), is_alone, "{text}");
        assert_eq!(cluster.active_on("n1").is_empty(), is_alone, "{text}");
    }
}
